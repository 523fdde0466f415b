//! Cover, windows and reserves by command: with and without a charter, and after a restore.

use super::*;
use crate::backup::Vault;
use crate::statements::check_schema;

impl Member<'_> {
    /// On a busy machine, a recall can take longer than one command waits.
    fn gets_headroom_for(&self, line: &str) {
        let words = [vec!["--cluster", &self.directory], line.split(' ').collect()].concat();
        wait_until(line, LIMIT, || {
            let output = self.cluster.run_raw(&words);
            let said = text(&output.stdout) + &text(&output.stderr);
            assert!(output.status.success() || said.contains("no_headroom"), "{said}");
            output.status.success()
        });
    }
}

#[test]
fn the_examples_of_the_page_work_and_a_restore_waits_for_the_lost_wires() {
    let cluster = Cluster::in_directory(scratch());
    let folder = cluster.path().parent().unwrap();
    run_examples(
        &cluster,
        "docs/consortium/clearing.md",
        &["## Try it", "## Assets with one issuer"],
        "",
    );
    check_schema(&folder.join("window-1.xml"), "consortium/iso20022/pacs.009.001.08.xsd");
    let xml = std::fs::read_to_string(folder.join("window-1.xml")).unwrap();
    assert_eq!(xml.matches(r#"<IntrBkSttlmAmt Ccy="CHF">300.00<"#).count(), 2, "{xml}");
    for part in ["<BICFI>BRAVCHZZ<", "<IBAN>CH9300762011623852957<", "<Id>100-3<"] {
        assert!(xml.contains(part), "{xml}");
    }

    let [alpha, bravo, charlie] = Member::all(&cluster);
    let reserves = format!("reserves X-GOLD --statement {}/vault.json", shown(folder));
    charlie.says(&format!("records show vault --proof {}/record.json", shown(folder)), 0, &[]);
    bravo.says("pay issuer ben 60.00", 0, &[]);
    alpha.says(
        &format!("{reserves} --record-proof {}/record.json", shown(folder)),
        1,
        &["10.00 X-GOLD short"],
    );
    bravo.says(&format!("records add own {}/vault.json", shown(folder)), 0, &[]);
    bravo.says(&format!("{reserves} --record own"), 1, &["no institution but the issuer"]);
    alpha.gets_headroom_for("clearing supply 810.00 --currency X-GOLD");
    bravo.says(
        "clearing cover bravo --add 1.00 --key own",
        1,
        &["only the asset's settlement agent"],
    );
    bravo.gets_headroom_for("pay ann charlie/shop 450.00");
    bravo.says("books", 0, &["CHF bravo 9,000.00 CHF 0.00 CHF -450.00 CHF"]);
    assert!(!charlie.json("books").to_string().contains("bravo"));

    let holding = "holds create ann charlie/shop 1.00 --idempotency-key h";
    bravo.gets_headroom_for(holding);
    let hold = bravo.id_of(holding);
    let vault = Vault::new(&cluster);
    let backup = vault.create(&cluster);
    alpha.says("clearing close --output csv", 0, &["bravo,45000,0,0,-45000,1,0,due"]);
    alpha.says("clearing settle 2 bravo --key w1", 0, &[]);
    let cluster = vault.restore_elsewhere(cluster, &backup);
    let [alpha, bravo, charlie] = Member::all(&cluster);
    let capture = format!("holds capture {hold} --dry-run --cluster {}", charlie.directory);
    cluster.says_in_time(&capture, &["allowed"], 1, &["no_headroom"]);
    charlie.says(&format!("holds void {hold}"), 0, &[]);
    for line in ["clearing close", "clearing cover bravo --remove 1.00 --key w2"] {
        alpha.says(line, 1, &["enter the wires since the backup"]);
    }
    let totals = "--paid-in 1250.00 --paid-out 300.00 --last-window 2";
    let resume = |year: u16| format!("clearing resume --since {year}-01-01T00:00:00Z {totals}");
    alpha.says(&resume(2020), 1, &["more was paid in than the ledger has"]);
    alpha.says(&resume(2200), 1, &["begin too late"]);
    alpha.says("clearing carry bravo --paid-in 450.00 --key w1", 0, &[]);
    alpha.says("clearing carry bravo --paid-in 450.00 --key w1", 0, &["nothing has changed"]);
    alpha.says("clearing windows 1 --output pacs.009", 1, &["may have been wired already"]);
    alpha.says("clearing resume", 1, &["--last-window"]);
    alpha.says(&resume(2020), 0, &["Members can pay each other"]);
    check_next_window(&alpha, &bravo);
}

/// It nets the wire of the lost one.
fn check_next_window(alpha: &Member<'_>, bravo: &Member<'_>) {
    alpha.says("clearing schedule --every 1s", 0, &["The next window closes"]);
    wait_until("the clock closes a window", LIMIT, || {
        bravo.json("clearing windows")[0]["window"] == 3
    });
    alpha.says(
        "clearing windows 3 --output pacs.009",
        0,
        &["must not be wired", "nothing is written"],
    );
    wait_until("it is released", LIMIT, || {
        alpha.json("clearing release 3").to_string().contains("released")
    });
    alpha.says("clearing release 3", 0, &["450.00 CHF 0.00 CHF 1 0 none", "released"]);
    alpha.gets_headroom_for("clearing cover bravo --remove 500.00 --key w2");
    bravo.says("clearing log", 0, &["500.00 CHF of cover removed w2", "headroom is low"]);
}

#[test]
fn no_member_alone_names_an_agent_or_enforces() {
    let cluster = Cluster::up(&[&SMALL[..], &["--charter", "2"]].concat());
    let [alpha, bravo, charlie] = Member::all(&cluster);
    for line in [
        "assets add CHF --agent charlie",
        "clearing agent charlie --currency GBP",
        "clearing enforce --currency GBP",
    ] {
        alpha.resolves(line, &bravo);
    }
    charlie.says("clearing close", 2, &["give --currency"]);
    charlie.says("propose -- clearing close --currency GBP", 2, &["only changes"]);
    wait_until("all chains enforce", LIMIT, || {
        cluster.run(&["clearing", "positions"]).contains("GBP is charlie. Cover is enforced.")
    });
    alpha.resolves("charter suspend charlie", &bravo);
    charlie.says("clearing cover charlie --add 1.00 --currency GBP --key k", 1, &["suspended"]);
}
