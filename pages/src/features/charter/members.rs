//! The members of the charter, and how many must agree to each class of actions.

use maud::html;
use tributary_client::ActionClass;
use tributary_reports::charter::words;
use tributary_reports::times::period_text;

use super::{no_charter, read_chains, show, warnings};
use crate::cell;
use crate::frame::Live;
use crate::table::Table;
use crate::visit::{Outcome, Visit};

pub async fn page(visit: Visit) -> Outcome {
    let chains = read_chains(&visit).await?;
    let Some(charter) = chains.charter() else {
        return show(&visit, "Members", Live::Slowly, None, &no_charter());
    };
    let mut members = Table::new("Members", &["Member", "~Number", "Governing key"]);
    for it in &charter.members {
        let key = it.governing_key.to_string();
        let key = cell::Cell::new(&key, html! { code.prose { (key) } });
        members.push([cell::text(it.name), cell::text(it.institution), key]);
    }
    let mut classes = Table::new("Classes", &["Class", "~Covers", ">Approvals", ">Delay"]);
    for class in ActionClass::ALL {
        let needed = charter.requirements.of(class);
        classes.push([
            cell::text(class.name()),
            cell::prose(covers(class)),
            cell::text(format!("{} of {}", needed.threshold, charter.members.len())),
            cell::text(if needed.delay_ms > 0 {
                period_text(needed.delay_ms)
            } else {
                "none".into()
            }),
        ]);
    }
    let mut cas = Table::new("Certificate authorities", &["Certifies", "Fingerprint"]);
    let trust = &charter.trust;
    let own = trust.members.iter().flat_map(|it| it.cas.iter().map(|ca| (it.name.to_string(), ca)));
    let auditors = trust.auditors.iter().map(|it| (format!("the auditor {}", it.name), &it.ca));
    for (holder, ca) in own.chain(auditors) {
        let ca = ca.to_string();
        cas.push([cell::text(holder), cell::Cell::new(&ca, html! { code.prose { (ca) } })]);
    }
    let doubts = match chains.views.get(&visit.client.genesis().hf_chain()) {
        Some(view) => view.value.unapproved.iter().copied().map(words::unapproved).collect(),
        None => vec!["The HF chain does not answer. This is a user chain’s copy.".to_owned()],
    };
    let content = html! {
        (warnings(doubts))
        @for line in words::inactive(charter) { p { (line) } }
        (members)
        section {
            h2 { "Who must agree" }
            (classes)
            p.quiet { "Each member changes its own keys and CAs alone." }
        }
        section {
            h2 { "Certificate authorities" }
            (cas)
        }
    };
    show(&visit, "Members", Live::Slowly, Some(&members), &content)
}

const fn covers(class: ActionClass) -> &'static str {
    match class {
        ActionClass::Rules => "Versions and limits of the rules, and placement rules",
        ActionClass::Validators => "Changes of validators, and new chains",
        ActionClass::Slots => "Moves of accounts between approved chains",
        ActionClass::Assets => "New currencies and other assets",
        ActionClass::Members => "Who is a member or an auditor, and this table",
        ActionClass::Recovery => "New keys for a member that has lost its own",
    }
}
