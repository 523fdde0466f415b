//! Screening by command, and its queue by command, HTTP and page.

use serde_json::{Value, json};

use super::{Api, new_key};
use crate::cluster::{Cluster, SMALL, text};

fn entry(remarks: &str) -> String {
    format!(
        "7,\"KOVALENKO, Boris\",\"individual\",\"TEST\"{},\"{remarks}\"\r\n\x1a",
        ",-0- ".repeat(7)
    )
}

#[test]
fn a_person_decides_each_hit_and_a_dismissed_one_stays_away_until_its_entry_changes() {
    let cluster = Cluster::up(SMALL);
    let write = |name: &str, text: &str| std::fs::write(cluster.path().join(name), text).unwrap();
    write("sdn.csv", &entry("DOB 1960 <b>"));
    write("alt.csv", "7,1,\"aka\",\"MANSUR, Karim\",-0- \r\n\x1a");
    write("new.csv", "id,name\n=1+1,Kareem Mansour\nk2,Jane Doe\nk3,--\n");
    let mut api = Api::start(&cluster, &[]);
    for (name, shown) in [("c1", "Борис Коваленко"), ("c2", "Ann Miller")] {
        let new = json!({"name": name, "currency": "GBP", "display_name": shown});
        api.post("/v1/customers", "", &new).is(201, &json!({}));
    }
    let dir = cluster.dir();
    let screen =
        |names: &str| format!("screen {names} --list {dir}/sdn.csv --aliases {dir}/alt.csv");
    cluster.says(&screen("--customers"), 1, &["Борис Коваленко", "2 names", "1 of them new"]);
    cluster.says(&screen("--customers"), 1, &["0 of them new"]);
    cluster.says(&screen("--name Boris-Kowalenko --no-queue"), 1, &["KOVALENKO, Boris"]);
    cluster.says(&screen("--name Jane-Doe"), 0, &["0 hits"]);
    cluster.says(
        &format!("screen --customers --list {dir}/alt.csv"),
        1,
        &["row 1", "sdn.csv has 12"],
    );

    api.get("/v1/screening-hits").has_problem(403, "forbidden");
    api.key = new_key(&cluster, "--scopes", "compliance");
    let list = |api: &Api, query: &str| -> Value {
        api.get(&format!("/v1/screening-hits?{query}")).is(200, &json!({})).json
    };
    let hit = list(&api, "state=open")["data"][0].clone();
    assert_eq!((&hit["customer"], &hit["listed"]["entry"]), (&json!("c1"), &json!(7)));
    let id = hit["id"].as_str().unwrap();
    let decide = |state: &str, reason: &str| {
        api.post(
            &format!("/v1/screening-hits/{id}/decisions"),
            "",
            &json!({"state": state, "reason": reason}),
        )
    };
    decide("dismissed", " ").blames("reason", "one line");
    let dismissed = decide("dismissed", "born in 1990").is(201, &json!({"state": "dismissed"}));
    assert_eq!(decide("dismissed", "again").json, dismissed.json);
    decide("confirmed", "no").blames("state", "dismissed already");
    cluster.says(&screen("--customers"), 0, &["1 dismissed before"]);
    another_list_leaves_it_dismissed(&cluster, &screen("--customers"));
    cluster.says(&format!("hits show {id}"), 0, &["by key ", "born in 1990", "DOB 1960"]);

    an_officer_reopens_it_on_the_pages(&api, id);
    cluster.says(
        &format!("hits confirm {id} --reason passport --by eve"),
        0,
        &["command line (eve)"],
    );
    cluster.says(&format!("hits dismiss {id} --reason no"), 1, &["confirmed already"]);
    cluster.says("people log", 0, &["dismiss a hit", "reopen a hit", "confirm a hit", "screen"]);

    write("sdn.csv", &entry("DOB 1990"));
    cluster.says(&screen("--customers"), 1, &["1 of them new"]);
    cluster.says(&screen(&format!("{dir}/new.csv")), 1, &["MANSUR", "line 4 is not screened"]);
    assert!(
        text(&cluster.run_raw(&["hits", "list", "--output", "csv"]).stdout).contains(",'=1+1,")
    );
    let first = list(&api, "limit=2");
    assert_eq!(api.get(first["next"].as_str().unwrap()).json["data"][0]["id"], id);

    api.key = new_key(&cluster, "--scopes", "admin,read");
    assert!(api.browser().page("screening").contains("Not allowed"));
    cluster.says("accounts erase c1", 0, &[]);
    assert!(!cluster.run(&["hits", "list", "--state", "confirmed"]).contains("Борис"));
}

fn another_list_leaves_it_dismissed(cluster: &Cluster, screen: &str) {
    let folder = cluster.path().join("more");
    let un = include_str!("../../../crates/screening/tests/forms/un.xml");
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(folder.join("un.xml"), un).unwrap();
    std::fs::write(folder.join("comments.csv"), "7,more remarks\n").unwrap();
    let screen = format!("{screen} --list {}", folder.display());
    cluster.says(&screen, 0, &["UN un: 1 entries", "4 listed ones", "1 dismissed before"]);
}

fn an_officer_reopens_it_on_the_pages(api: &Api, id: &str) {
    let officer = api.browser();
    assert!(officer.page("screening?state=dismissed").contains("Борис Коваленко"));
    assert!(officer.page(&format!("screening/{id}")).contains("DOB 1960 &lt;b&gt;"));
    assert!(officer.page(&format!("screening/{id}/open")).contains("name=\"reason\""));
    assert!(officer.act(&format!("screening/{id}/open?reason=%3Ci%3E")).contains("&lt;i&gt;"));
}
