//! Machines come and go in a consortium that runs BFT under a charter, as docs/operate/machines.md says.

use super::commands;
use super::machine::{Machine, Site};
use super::machines::{PAGE, PROCEDURE_COMMANDS_MAX};

const MEMBERS: [&str; 4] = ["alpha", "bravo", "charlie", "delta"];
/// More than any command here needs.
const PROPOSALS_MAX: usize = 12;

fn id_in(said: &str) -> &str {
    let after = said.split_once("tributary approve ").expect("a proposal").1;
    after.split('`').next().expect("an id")
}

/// Proposes the command until it has run. Returns the number of its proposals.
fn pass(proposer: &mut Machine<'_>, approver: &mut Machine<'_>, command: &str) -> usize {
    for count in 0..PROPOSALS_MAX {
        let said = proposer.says(&format!("tributary propose -- {command}"), 0, "");
        if said.contains("needed no further approval") {
            return count;
        }
        approver.says(&format!("tributary approve {}", id_in(&said)), 0, "");
    }
    panic!("{command} does not end");
}

fn set_up(site: &Site) -> [Machine<'_>; 4] {
    let mut all = MEMBERS.map(|name| site.machine(name));
    for machine in &mut all {
        machine.says(
            &format!("tributary deploy init {} --address 10.20.1.10 --chains 1", machine.name),
            0,
            "",
        );
    }
    let files = |suffix| MEMBERS.map(|name| format!("{name}{suffix}")).join(" ");
    all[0].says(
        &format!("tributary deploy create {} --currency GBP --engine bft", files(".json")),
        0,
        "",
    );
    all.iter_mut().for_each(|it| drop(it.says("tributary deploy join bundle.json --start", 0, "")));
    all[0].says("tributary status --wait 60", 0, "");
    all[0].says("tributary rules upgrade", 0, "");
    all.iter_mut().for_each(|it| drop(it.says("tributary charter init", 0, "")));
    let said = all[0].says(
        &format!("tributary charter adopt {} --threshold 2", files(".member.json")),
        0,
        "",
    );
    all[1..]
        .iter_mut()
        .for_each(|it| drop(it.says(&format!("tributary approve {}", id_in(&said)), 0, "")));
    all
}

#[test]
fn under_a_charter_a_member_adds_machines_alone_and_validators_move_by_resolutions() {
    let site = Site::new();
    let [mut alpha, mut bravo, mut charlie, _delta] = set_up(&site);
    alpha.says("tributary accounts open ann --currency GBP", 0, "");
    alpha.says("tributary pay issuer ann 10.00", 0, "committed");
    alpha.says("tributary machines publish", 1, "needs 2 members");
    assert_eq!(pass(&mut alpha, &mut bravo, "machines publish"), 1);

    let mut second = site.machine("alpha-2");
    second.says("tributary deploy init alpha-2 --address 10.20.5.10 --join", 0, "");
    alpha.says("tributary deploy admit alpha-2.json --roles nodes,relay", 0, "alpha-2 shard-node");
    second.says("tributary deploy join bundle.json --start", 0, "The charter's anchor is");
    bravo.says("tributary machines set-address alpha-2 10.30.0.1", 1, "needs 2 members");
    alpha.says("tributary machines spread --dry-run", 0, "1 0 alpha-shard alpha-2-shard");
    alpha.says("tributary propose -- machines spread --dry-run", 0, "nothing was proposed");
    alpha.says("tributary machines spread", 1, "needs 2 members");
    assert_eq!(pass(&mut alpha, &mut bravo, "machines spread"), 2);
    alpha.says("tributary pay issuer ann 1.00", 0, "committed");

    // The chain returns to a node that still has its old votes, and is needed there at once.
    assert_eq!(pass(&mut alpha, &mut bravo, "machines remove alpha-2"), 2);
    second.stop();
    alpha.says("tributary validator list --chain 1", 0, "5 voting");

    let lines = commands(PAGE, "### A new member");
    let [_, init, propose, join, publish] = &lines[..PROCEDURE_COMMANDS_MAX] else {
        panic!("{lines:?}")
    };
    let mut india = site.machine("india");
    india.says(&init.0, 0, "");
    let said = alpha.says(&propose.0, 0, "bundle.json");
    bravo.says(&format!("tributary approve {}", id_in(&said)), 0, "");
    india.says(&join.0, 0, "india has joined");
    india.says(&publish.0, 0, "india router");
    india.says("tributary accounts open ida --currency GBP", 0, "");
    india.assert_secrets_stayed();
    bravo.says("tributary machines list", 0, "india relay");

    charlie.stop();
    alpha.restart();
    alpha.says("tributary pay issuer ann 1.00", 0, "committed");
    alpha.says("tributary account ann", 0, "12.00 GBP");
}
