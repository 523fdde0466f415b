//! What one dishonest validator can do to a Raft chain, and cannot do under BFT. The same attack runs
//! against both engines, without any other fault.

use tributary_sim::profile::Profile;
use tributary_sim::run::{Report, run};
use tributary_sim::scenario::{Attack, Engine, Overrides, Scenario};
use tributary_sim::world::World;

/// An attack must have had its chance within so many seeds.
const SEEDS: u64 = 10;

fn scenarios(
    engine: Engine,
    (byzantine, replicas): (u16, u16),
    attack: Attack,
) -> impl Iterator<Item = Scenario> {
    let given = Overrides {
        engine,
        replicas: Some(replicas),
        byzantine: Some(byzantine),
        attacks: vec![attack],
        chains: Some(2),
        profile: Some(Profile::none()),
        faulty_ms: Some(15_000),
        growth: Some(false),
        sealing: Some(false),
        ..Overrides::default()
    };
    (1..=SEEDS).map(move |seed| Scenario {
        clients: 2,
        order_every_ms: 300,
        ..Scenario::draw(seed, &given)
    })
}

fn reports(engine: Engine, replicas: u16, attack: Attack) -> impl Iterator<Item = Report> {
    scenarios(engine, (1, replicas), attack).map(|it| run(&it, false).unwrap())
}

#[track_caller]
fn breaks_raft(attack: Attack, checker: &str, words: &str) {
    let mut violations =
        reports(Engine::Raft, 3, attack).filter_map(|it| Some(it.failure?.violation));
    assert!(violations.any(|it| it.checker == checker && it.text.contains(words)));
}

/// The line of the tally shows that the attack was made and met.
#[track_caller]
fn fails_under_bft(attack: Attack, line: &str) {
    let mut survived = reports(Engine::Bft, 4, attack).inspect(|it| assert_eq!(it.failure, None));
    assert!(survived.any(|it| it.tally.of(line) > 0), "no seed reaches {line:?}");
}

#[track_caller]
fn twins_get_two_certificates(engine: Engine, sizes: (u16, u16)) {
    let fork = scenarios(engine, sizes, Attack::Twins).find_map(|scenario| {
        let mut world = World::new(scenario, false).unwrap();
        world.run().err().filter(|violation| violation.checker == "agreement")?;
        Some((world.run_to_conflicting_certificates()?, world))
    });
    let ([one, other], world) = fork.unwrap();
    assert_eq!((one.header.chain, one.header.height), (other.header.chain, other.header.height));
    assert_ne!(one.header, other.header);
    let cluster = &world.context().cluster;
    for it in [one, other] {
        let set = cluster.set(it.header.chain).unwrap();
        it.certificate.verify_descent(&cluster.hash, &it.header, &[], set).unwrap();
    }
}

#[test]
fn only_a_raft_leader_can_censor() {
    breaks_raft(Attack::Censor, "censorship", "lacks a batch");
    fails_under_bft(Attack::Censor, "byzantine: censored batch executed");
}

#[test]
fn only_a_raft_leader_can_push_block_time_forward() {
    breaks_raft(Attack::Clock, "time", "ms ahead");
    fails_under_bft(Attack::Clock, "bft: body refused for its time");
}

#[test]
fn only_a_raft_leader_can_execute_what_was_reported_as_not_executed() {
    breaks_raft(Attack::Deny, "reported", "not executed has paid");
    fails_under_bft(Attack::Deny, "byzantine: denied batch paid");
}

#[test]
fn only_a_raft_validator_can_get_two_conflicting_certificates() {
    twins_get_two_certificates(Engine::Raft, (1, 3));
    fails_under_bft(Attack::Twins, "evidence: two votes or proposals");
}

#[test]
fn one_twin_too_many_forks_a_bft_chain() {
    twins_get_two_certificates(Engine::Bft, (2, 4));
    twins_get_two_certificates(Engine::Bft, (3, 7));
}
