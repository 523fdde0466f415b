//! The double signatures of validators, verified by the gateway, and their proofs.

use std::time::Duration;

use futures_util::future::join_all;
use maud::{Markup, html};
use tributary_client::{ChainEngine, Offence};

use crate::cell::{self, Tone};
use crate::table::Table;
use crate::visit::Visit;

/// A chain that stands still must not hold up the page.
const VERIFY_WAIT: Duration = Duration::from_secs(1);

pub async fn offences(visit: &Visit, engines: &[ChainEngine]) -> Vec<Offence> {
    let client = visit.client.with_deadline(VERIFY_WAIT);
    let all = join_all(engines.iter().map(|it| client.admin().evidence(it))).await;
    all.into_iter().flat_map(|it| it.offences).collect()
}

/// Empty without evidence.
pub async fn section(visit: &Visit, engines: &[ChainEngine]) -> Markup {
    let columns =
        ["Chain", "Validator", "~Status", "Signed", "~>Height", "~>Round", "~Key", ">Proof"];
    let mut table = Table::new("Double signatures", &columns);
    for Offence { proof, is_member, .. } in offences(visit, engines).await {
        let pair = proof.evidence;
        let (chain, validator, kind) = (pair.scope.chain, pair.validator(), pair.kind());
        table.push([
            cell::chain(chain),
            cell::text(validator),
            match is_member {
                true => cell::state(Tone::Bad, "still votes"),
                false => cell::state(Tone::Quiet, "has left"),
            },
            cell::text(format!("two {kind}s")),
            cell::number(pair.height().get()),
            cell::or_none(pair.round(), cell::text),
            cell::id(pair.key),
            cell::text("Download")
                .linked(&format!("/app/proofs/chains/{chain}/evidence/{validator}/{kind}")),
        ]);
    }
    html! { @if !table.is_empty() { section {
        h2 { "Double signatures" }
        p { "These validators lie, or their keys are in use twice. Anyone can check that: " (cell::command("tributary proofs verify evidence.json")) }
        (table)
    } } }
}
