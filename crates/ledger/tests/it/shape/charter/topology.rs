//! What a member changes alone in the topology, and what needs a resolution.

use tributary_chain::topology::{ListedProcess, MEMBER_PROCESSES_MAX, ProcessKind, TopologyChange};
use tributary_types::OutcomeCode::Unauthorized;

use super::*;
use crate::shape::topology::{process, shard};

#[test]
fn a_member_lists_its_own_processes_alone_but_gives_them_no_validator() {
    let mut world = World::chartered();
    let own = |change| AdminAction::from(TopologyChange { member: Some(OTHER), ..change });
    assert_eq!(world.resolve(&own(world.first_topology()), &[OTHER]), Unauthorized);
    assert_eq!(world.resolve(&world.first_topology().into(), &[BANK]), Unauthorized);
    assert_eq!(world.resolve(&world.first_topology().into(), &[BANK, THIRD]), Committed);

    let router = process("other-router", ProcessKind::Router, &[]);
    let relay = |number| process(&format!("other-{number}"), ProcessKind::Relay, &[]);
    for refused in [
        world.putting(&[shard("other-2-shard", &[(ONE, 3)])], &[]),
        world.putting(&[shard("bank-shard", &[])], &[]),
        world.putting(&[ListedProcess { institution: Some(BANK), ..router.clone() }], &[]),
        TopologyChange { uses_bft: true, ..world.putting(&[], &[]) },
        world.putting(&(0..MEMBER_PROCESSES_MAX).map(relay).collect::<Vec<_>>(), &[]),
        world.putting(&[], &["hf"]),
        TopologyChange { remove_replicas: vec![(HF, 0)], ..TopologyChange::default() },
    ] {
        assert_ne!(world.resolve(&own(refused), &[OTHER]), Committed);
        assert_eq!(world.topology().serial, 1);
    }
    let added = own(world.putting(&[router, shard("other-2-shard", &[])], &[]));
    assert_eq!(world.try_proposing(BANK, &added), Unauthorized);
    assert_eq!(world.resolve(&added, &[OTHER]), Committed);
    let placed = world.putting(&[shard("other-2-shard", &[(ONE, 3)])], &[]);
    let placed = AdminAction::from(TopologyChange { remove_replicas: vec![(ONE, 0)], ..placed });
    world.propose(&placed, &[BANK, THIRD]);
    let moved = ListedProcess {
        http: "elsewhere:1".to_owned().try_into().unwrap(),
        ..shard("other-shard", &[])
    };
    assert_eq!(world.resolve(&own(world.putting(&[moved], &[])), &[OTHER]), Committed);
    assert_eq!(world.enact(&placed), Committed, "a member's own change spoils no resolution");
    assert_eq!(world.resolve(&own(world.putting(&[], &["other-router"])), &[OTHER]), Committed);
}
