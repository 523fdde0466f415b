//! A gateway runs on while its cluster is restored, twice from the same backup.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{LOOPBACK, Receiver, amounts};
use crate::backup::Vault;
use crate::cluster::{Cluster, SMALL};
use crate::http::{Api, payment};

#[test]
fn events_go_on_from_the_cut_and_no_id_cursor_or_bank_reference_comes_twice() {
    let cluster = Cluster::up(SMALL);
    cluster.open_market();
    let (api, vault) = (Api::start(&cluster, LOOPBACK), Vault::new(&cluster));
    let [receiver, strict] = [(); 2].map(|()| Receiver::start());
    for url in [&receiver.url, &strict.url] {
        api.post("/v1/webhooks", "", &json!({"url": url, "merchant": "shop"})).is(201, &json!({}));
    }
    let pay = |amount: u64| api.pay(&amount.to_string(), &payment(amount)).is(201, &json!({}));
    pay(1);
    let backup = vault.create(&cluster);
    pay(2);
    let (kept, mut taken) = (receiver.taken(2)[0].clone(), receiver.taken(2));
    let mut references = bank_references(&cluster);
    strict.taken(2);
    // It does not know the notice.
    strict.reply_with(&[400; 3]);

    for amount in [3, 4] {
        let lost = taken.last().unwrap()["cursor"].as_str().unwrap().to_owned();
        cluster.stop();
        vault.restore_over(&cluster, &backup);
        cluster.start(&[]);
        let notice = receiver.taken(taken.len() + 1).pop().unwrap();
        assert_eq!(notice["type"], "cluster.restored");
        assert_eq!(notice["restore"]["backup"], json!(backup));
        pay(amount);
        taken = receiver.taken(taken.len() + 2);
        let new = taken.last().unwrap();
        assert_eq!(new["restore"]["epoch"], notice["restore"]["epoch"]);
        if amount == 3 {
            assert_eq!(amounts(&strict.taken(3)), [1, 2, 3]);
        }

        let refused = api.get(&format!("/v1/events?merchant=shop&after={lost}"));
        let refused = refused.is(400, &json!({"restore": notice["restore"]}));
        let after = |cursor: &str| api.events(&format!("merchant=shop&after={cursor}")).0;
        for cursor in [&refused.field("resume"), kept["cursor"].as_str().unwrap()] {
            assert_eq!(ids(&after(cursor)), ids(std::slice::from_ref(new)));
        }
        assert_eq!(after(new["cursor"].as_str().unwrap()), [] as [Value; 0]);
        assert_eq!(ids(&api.events("merchant=shop").0), ids(&[kept.clone(), new.clone()]));
        let found = bank_references(&cluster);
        assert_eq!((found.len(), found.intersection(&references).count()), (2, 1), "{found:?}");
        references.extend(found);
    }
    assert_eq!(BTreeSet::from_iter(ids(&taken)).len(), 6);
}

fn ids(events: &[Value]) -> Vec<String> {
    events.iter().map(|event| event["id"].to_string()).collect()
}

fn bank_references(cluster: &Cluster) -> BTreeSet<String> {
    let xml = cluster.run(&["statement", "shop", "--output", "camt.053"]);
    let references = xml.split("<AcctSvcrRef>").skip(1);
    references.map(|rest| rest.split_once('<').unwrap().0.to_owned()).collect()
}
