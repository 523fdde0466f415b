//! Work goes on while the link between two machines is broken.

use tributary_sim::profile::{Fault, Profile};
use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};
use tributary_sim::tally::Tally;

#[test]
fn work_goes_on_around_every_kind_of_cut() {
    let (profile, growth) = (Profile::named("links"), Some(false));
    let given = Overrides { profile, growth, faulty_ms: Some(15_000), ..Overrides::default() };
    let mut tally = Tally::default();
    for (seed, replicas) in (1..).zip([3, 3, 3, 3, 5, 5]) {
        let given = Overrides { replicas: Some(replicas), sealing: Some(false), ..given.clone() };
        let report = run(&Scenario::draw(seed, &given), false).unwrap();
        assert_eq!(report.failure, None, "seed {seed}");
        tally.add(&report.tally);
    }
    for what in ["cut one way", "cut both ways", "a third node lies", "a message has waited"] {
        assert!(tally.of(&format!("link: {what}")) > 0, "{what}");
    }
}

#[test]
fn a_cut_is_not_blamed_for_the_downtime_of_a_restore() {
    let (profile, chains) = (Profile::named("links"), Some(2));
    let given = Overrides { profile, chains, restores: true, ..Overrides::default() };
    let mut scenario = Scenario::draw(1, &given);
    // One cut follows the other at once: before the restore, during it and after it.
    scenario.profile.faults = vec![(Fault::BrokenLink, 10)];
    (scenario.quiet_ms, scenario.backup_at_ms, scenario.faulty_ms) = (0, Some(4_500), 20_000);
    let report = run(&scenario, false).unwrap();
    assert_eq!((report.failure, report.tally.of("restore: all nodes")), (None, 1));
}
