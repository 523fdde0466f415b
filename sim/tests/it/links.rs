//! Work goes on while the link between two machines is broken.

use tributary_sim::profile::Profile;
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
