//! Three institutions adopt a charter, and none of them acts alone afterwards.

mod cas;
mod cover;
mod forged;
mod leaving;
mod policies;
mod signers;

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::cluster::{Cluster, program, scratch, shown, text, wait_until};
use crate::data::code_blocks;
use crate::readme::{examples, is_excerpt};

const NAMES: [&str; 3] = ["alpha", "bravo", "charlie"];
const SMALL: [&str; 6] =
    ["--chains", "1", "--relays", "1", "--institutions", "alpha,bravo,charlie"];
const NEEDS_TWO: &[&str] = &["nothing was changed", "needs 2 members"];
const LIMIT: Duration = Duration::from_secs(60);

struct Member<'a> {
    cluster: &'a Cluster,
    directory: String,
}

impl<'a> Member<'a> {
    fn all(cluster: &'a Cluster) -> [Self; 3] {
        NAMES.map(|name| Self {
            cluster,
            directory: format!("{}/institutions/{name}", cluster.dir()),
        })
    }

    fn says(&self, line: &str, code: i32, parts: &[&str]) {
        self.cluster.says(&format!("--cluster {} {line}", self.directory), code, parts);
    }

    fn json(&self, line: &str) -> Value {
        let line = format!("--cluster {} --output json {line}", self.directory);
        serde_json::from_str(&self.cluster.run(&line.split(' ').collect::<Vec<_>>())).expect("JSON")
    }

    fn id_of(&self, line: &str) -> String {
        self.json(line)["id"].as_str().expect("an id").to_owned()
    }

    /// Returns the file and the public key.
    fn new_key(&self, name: &str) -> (String, String) {
        let file = format!("{}/{name}", self.directory);
        let key = self.json(&format!("institutions new-key {file}"))["key"]
            .as_str()
            .expect("a key")
            .to_owned();
        (file, key)
    }

    /// The command is refused for this member alone, and carried out with the other one.
    fn resolves(&self, line: &str, other: &Self) {
        self.says(line, 1, NEEDS_TWO);
        let id = self.id_of(&format!("propose -- {line}"));
        assert_eq!(self.id_of(&format!("propose -- {line}")), id);
        self.says(&format!("proposals enact {id}"), 1, &["cannot be carried out now"]);
        assert_eq!(other.json(&format!("approve {id}"))["status"], "done");
    }
}

/// Runs the commands of one section beside the cluster's directory, each with these options.
fn run_example(cluster: &Cluster, (page, heading): (&str, &str), options: &str) {
    run_examples(cluster, page, &[heading], options);
}

fn run_examples(cluster: &Cluster, page: &str, headings: &[&str], options: &str) {
    let blocks: Vec<_> = headings.iter().flat_map(|heading| code_blocks(page, heading)).collect();
    let (commands, outputs): (Vec<_>, Vec<_>) =
        examples(blocks.iter().map(String::as_str)).into_iter().unzip();
    let script = format!(
        "exec 2>&1\ntributary() {{ '{}' {options} \"$@\"; }}\n{}",
        shown(&program()),
        commands.join("\n")
    );
    let mut shell = cluster.shell();
    shell.args(["-c", &script]);
    let printed = text(&shell.output().expect("bash runs").stdout);
    assert!(is_excerpt(&outputs.join("\n"), &printed), "{printed}");
}

#[test]
fn the_example_of_the_page_works_and_each_class_needs_its_members() {
    let cluster = Cluster::in_directory(scratch());
    run_example(&cluster, ("docs/consortium/governance.md", "## Try it"), "");

    let [alpha, bravo, charlie] = Member::all(&cluster);
    let earlier = alpha.id_of("propose -- assets add SEK");
    bravo.resolves("assets add NOK", &charlie);
    bravo.says(&format!("approve {earlier}"), 0, &["as asset 5", "It is carried out"]);
    bravo.resolves("rules set --holds-max 77", &charlie);
    assert_eq!(alpha.json("rules show").to_string().matches(r#""holds_max":77"#).count(), 3);
    charlie.resolves("placement add --purpose payroll --slots 7", &alpha);
    alpha.resolves("chain add --nodes 1", &bravo);
    alpha.says("chain add --nodes 1", 0, &["Chain 4 is active"]);
    let to_weaker = "chain move --slots 0-9 --to 4";
    bravo.says(to_weaker, 1, &["may tolerate fewer faults"]);
    bravo.resolves(to_weaker, &charlie);
    wait_until("the slots have moved", LIMIT, || bravo.json("operations list") == json!([]));
    charlie.says("chain move --slots 5-9 --to 1", 0, &["4 active 5 0-4"]);
    alpha.says("validator add --chain 4", 1, NEEDS_TWO);
    let [governing, batch] = ["a", "b"].map(|name| alpha.new_key(name).1);
    alpha.says(&format!("institutions add delta --key {batch}"), 1, &["charter admit"]);
    let ca = format!("{}/delta", cluster.dir());
    alpha.says(&format!("certificates new-ca delta --ca {ca}"), 0, &[]);
    alpha.resolves(
        &format!(
            "charter admit delta --governing-key {governing} --batch-key {batch} --ca {ca}/ca.pem"
        ),
        &bravo,
    );
    alpha.says("propose -- charter amend members=5", 1, &["from 1 to 4, not 5"]);
    alpha.resolves("charter amend slots=2", &charlie);
    charlie.says("chain move --slots 0-9 --to 1", 1, NEEDS_TWO);
    alpha.says("propose -- pay issuer ann 1", 2, &["are proposed"]);
    bravo.says(
        "charter log",
        0,
        &["bravo, charlie Move the slots 0-9 to chain 4", "alpha, bravo Admit delta"],
    );
    cluster.run(&["cluster", "renew"]);
    bravo.says("books", 0, &[]);
}

#[test]
fn a_running_cluster_adopts_a_charter_and_its_members_own_their_keys() {
    let cluster = Cluster::up(&SMALL);
    let all @ [alpha, bravo, charlie] = &Member::all(&cluster);
    bravo.says("status --wait 20s", 0, &["has no charter"]);
    alpha.says("propose -- assets add CHF", 1, &["nothing was proposed"]);
    let (_, planted) = alpha.new_key("planted");
    alpha.says(&format!("institutions add-key bravo {planted}"), 0, &[]);
    let files = NAMES.map(|name| format!("{}/{name}.json", cluster.dir()));
    for (member, file) in all.iter().zip(&files) {
        member.says(&format!("charter init --out {file}"), 0, &[]);
    }
    let adopt = format!("charter adopt {} --threshold 2 --require recovery=2:1s", files.join(" "));
    alpha.says(&adopt.replace(&format!(" {}", files[2]), ""), 1, &["charlie has keys"]);
    bravo.says(&adopt, 1, &["only an operator"]);
    let honest = alpha.id_of(&adopt);
    let mut forged: Value = serde_json::from_slice(&std::fs::read(&files[1]).unwrap()).unwrap();
    forged["batch_keys"].as_array_mut().unwrap().push(json!(planted));
    std::fs::write(&files[1], forged.to_string()).unwrap();
    bravo.says(&format!("approve {}", alpha.id_of(&adopt)), 1, &["other keys for bravo"]);
    bravo.says(&format!("approve {honest}"), 0, &["The validators of chain 1", "Further members"]);
    charlie.says(&format!("approve {honest}"), 0, &["It is carried out"]);

    let keys = bravo.json("institutions keys bravo");
    assert!(keys.as_array().unwrap().len() == 2 && !keys.to_string().contains(&planted));
    let own = keys[0]["key"].as_str().unwrap();
    alpha.says(&format!("institutions revoke-key bravo {own}"), 1, &["governing key of bravo"]);
    alpha.says(&format!("propose -- institutions add-key bravo {planted}"), 1, &["has no vote"]);
    alpha.says("validator remove 1 --chain 1", 1, NEEDS_TWO);
    bravo.says(&format!("institutions add-key bravo {planted}"), 0, &[&planted]);
    let (file, governing) = bravo.new_key("new");
    bravo.says(&format!("charter replace-key {file}"), 0, &[&governing]);
    let revoke = format!("institutions revoke-key bravo {planted}");
    bravo.says(&revoke, 1, &["governing key of bravo"]);
    bravo.says(&format!("propose --key {file} -- {revoke}"), 0, &["It is carried out"]);

    let (_, recovered) = bravo.new_key("recovered");
    // The router signs with one of the two, and their order is random.
    let kept = format!("--batch-key {own} --batch-key {}", keys[1]["key"].as_str().unwrap());
    let recover = format!("propose -- charter recover bravo --governing-key {recovered} {kept}");
    let vetoed = alpha.id_of(&recover);
    wait_until("status warns", LIMIT, || {
        text(&cluster.run_raw(&["status"]).stdout).contains("all keys of bravo")
    });
    bravo.says(&format!("proposals object {vetoed} --key {file}"), 0, &["rejected"]);
    charlie.says(&format!("approve {vetoed}"), 0, &["can no longer pass"]);
    let wanted = alpha.id_of(&recover);
    charlie.says(&format!("approve {wanted}"), 0, &[]);
    wait_until("the delay is over", LIMIT, || {
        cluster.run_raw(&["proposals", "enact", &wanted]).status.success()
    });
    bravo.says("charter show", 0, &[&recovered]);
    bravo.says("accounts open ann --currency GBP", 0, &[]);
    charlie.says("merchants open shop --currency GBP", 0, &[]);
    bravo.says("pay issuer ann 3.00", 0, &[]);
    bravo.says("pay ann charlie/shop 2.00", 0, &["committed"]);
}

#[test]
fn a_validator_is_replaced_while_the_hf_chain_is_down() {
    let cluster = Cluster::up(&[&SMALL[..], &["--charter", "2"]].concat());
    let [_, bravo, charlie] = Member::all(&cluster);
    let stopped = ["alpha-hf-1", "bravo-hf-2"];
    stopped.iter().for_each(|name| cluster.signal(name, Signal::SIGSTOP));
    let replace = "validator replace 0 --chain 1 --no-wait";
    let id = bravo.id_of(&format!("propose -- {replace}"));
    charlie.says(&format!("approve {id}"), 0, &["then remove validator 0", "It is ordered"]);
    bravo.says(replace, 0, &["Validator 3 of chain 1 is starting"]);
    wait_until("validator 0 has left", LIMIT, || {
        bravo.json("validator list --chain 1")[0]["validator"] == 1
    });
    stopped.iter().for_each(|name| cluster.signal(name, Signal::SIGCONT));
    bravo.says("validator replace 0 --chain 1", 0, &["3 voting"]);
}

#[test]
fn a_consortium_that_cannot_work_is_not_created() {
    let cluster = Cluster::in_directory(scratch());
    for (options, reason) in [
        ("a,b,a", "has a twice"),
        ("a,b,c,d", "it has 4 and --replicas is"),
        ("a,../b", "--institutions"),
        ("a,b,c --charter 4", "from 1 to 3, not 4"),
    ] {
        cluster.says(&format!("cluster up --institutions {options}"), 2, &[reason]);
    }
    assert!(!cluster.path().exists());
}
