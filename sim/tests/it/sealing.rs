//! Runs with tiny sealed pages reach what they are there for.

use tributary_sim::scenario::Overrides;

use crate::coverage::reach;

fn sealing(growth: bool) -> Overrides {
    Overrides { growth: Some(growth), sealing: Some(true), ..Overrides::default() }
}

#[test]
fn pages_answer_and_take_room_until_they_are_dropped() {
    let wanted = [
        "sealed: page of keys",
        "sealed: page of references",
        "sealed: page of refunded sums",
        "sealed: page dropped",
        "sealed: a key answers",
        "sealed: a reference answers",
        "sealed: a key is new although a page has it",
        "sealed: a refunded sum counts",
        "sealed: the newest of several sums counts",
        "sealed: no room until a page is dropped",
        "sealed: room only because references are apart",
    ];
    reach(&wanted, 1..=30, |_| sealing(false));
}

#[test]
fn slots_with_pages_leave_and_return_and_their_moves_are_repeated() {
    let wanted = [
        "sealed: keys are copied for a move",
        "sealed: refunded sums are copied for a move",
        "sealed: a key answers after a move",
        "sealed: a slot returned to its old pages",
        "sealed: a group stays after its copy",
        "sealed: a copied sum replaces an older one",
        "sealed: a key of older rules answers",
        "growth: order aborted",
    ];
    reach(&wanted, [17, 22, 23].into_iter().chain(1..=30), |_| sealing(true));
}
