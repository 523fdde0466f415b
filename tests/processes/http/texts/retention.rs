//! A gateway deletes the texts that are older than `texts_retention_days`.

use std::time::Duration;

use serde_json::json;
use tributary_client::{new_payment_id, wall_clock};

use super::{Api, market, order, read, reference, shown, with};
use crate::cluster::{Cluster, wait_until};

const SETTINGS: &str = "client = 'client.toml'\napi_keys = 'api-keys'\nlisten = '127.0.0.1:0'\n\
                        texts_retention_days = 3\n[index]\nenabled = false";

#[test]
fn a_gateway_deletes_texts_after_their_retention() {
    let (api, mut cluster) = market();
    let old = api.pay("old", &order("old")).field("id");

    let Some(later) = start_after_hours(&mut cluster, 2) else { return };
    // The cluster takes only ids of its own time. A reference has the time of the database.
    let young = later.pay("", &with(order("young"), &json!({"id": new_payment_id()}))).field("id");
    read(&api, &old).is(200, &shown("old"));

    let _last = start_after_hours(&mut cluster, 73);
    let is_deleted = || read(&api, &old).json["description"].is_null();
    wait_until("the texts are deleted", Duration::from_secs(60), is_deleted);
    let bare = json!({"reference_text": null, "metadata": null, "texts_erased": null, "texts_missing": null});
    read(&api, &old).is(200, &with(bare, &json!({"status": "committed"})));
    read(&api, &young).is(200, &json!({"reference_text": reference("young")}));
}

fn start_after_hours(cluster: &mut Cluster, hours: u64) -> Option<Api> {
    let file = format!("{}/gateway.toml", cluster.dir());
    std::fs::write(&file, SETTINGS).unwrap();
    let is_set = cluster.set_clock(wall_clock().get() / 1_000 + hours * 3_600);
    is_set.then(|| Api::serve(cluster, cluster.command(&["run", "gateway", "--config", &file])))
}
