//! Runs with growth reach what they are there for.

use tributary_sim::scenario::Overrides;

use crate::coverage::reach;

#[test]
fn the_operator_completes_every_kind_of_order() {
    let given = Overrides { growth: Some(true), ..Overrides::default() };
    let lines = [
        "growth: birth completed",
        "growth: chain added that never comes up",
        "growth: move completed",
        "growth: split completed",
        "growth: drain completed",
        "growth: order paused",
        "growth: order aborted",
        "growth: account moved",
        "growth: delivery in parts",
        "growth: hold moved",
        "growth: key moved",
        "moved: sent on",
        "placement: opened by a rule",
        "rights: institution denied",
        "rights: merchant allowed",
        "rights: merchant denied",
        "rights: auditor's write denied",
        "rights: moved, allowed",
        "validators: addition completed",
        "validators: replacement completed",
        "validators: removal completed",
        "validators: change aborted",
        "validators: never comes",
        "validators: switched off",
    ];
    reach(&lines, 201..=220, |_| given.clone());
}
