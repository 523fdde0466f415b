//! What a valid proof proves, in lines for people.

use tributary_chain::epoch::Epochs;
use tributary_chain::operation::InstitutionEntry;
use tributary_chain::record::Record;
use tributary_chain::regulator::SignedOrder;
use tributary_chain::{Action, Operation};
use tributary_ledger::clearing::WindowReport;
use tributary_ledger::proof::{ClearingProof, EvidenceProof, OutcomeProof, OutcomeSubject};
use tributary_ledger::{Genesis, is_remembered};

use crate::money::Money;
use crate::proof::{Proof, needs_epochs};
use crate::words::{self, iso};

/// Appends them to `text`, because a second copy of a long record would cost memory.
#[inline]
pub fn write(
    text: &mut String,
    proof: &Proof,
    genesis: &Genesis,
    epochs: &Epochs,
) -> serde_json::Result<()> {
    let institutions = &genesis.institutions;
    match proof {
        Proof::Block(proof) => *text += &serde_json::to_string(&proof.header)?,
        Proof::Balance(proof) => *text += &serde_json::to_string(&proof.leaf)?,
        Proof::Outcome(proof) => *text += &outcome(proof)?,
        Proof::Payment(proof) => {
            *text += &outcome(&proof.outcome)?;
            *text += &format!("\nIt carries the fingerprint {}.", proof.document.fingerprint);
        }
        Proof::Clearing(proof) => *text += &clearing(proof, institutions),
        Proof::Evidence(proof) => *text += &offence(proof, genesis, epochs),
        Proof::Record(proof) => write_entries(text, &proof.record, institutions),
    }
    Ok(())
}

pub fn order_of(proof: &OutcomeProof) -> Option<&SignedOrder> {
    match &proof.subject {
        OutcomeSubject::Operation(Operation { action: Action::Enforce(signed), .. }) => {
            Some(signed)
        }
        _ => None,
    }
}

#[inline]
fn outcome(proof: &OutcomeProof) -> serde_json::Result<String> {
    let (subject, code) = (serde_json::to_string(&proof.subject)?, proof.receipt.code);
    let attempt = if is_remembered(code) { "" } else { ", this attempt at least" };
    if let Some(SignedOrder { order, signatures }) = order_of(proof) {
        let mut text = format!("{code}{attempt}: {}", words::order(order));
        if code.is_committed() {
            text.extend(signatures.iter().map(|it| format!("\nIt is signed by {}.", it.key)));
            text += "\nThe proof does not show whether a later order has lifted a block.";
        }
        return Ok(text);
    }
    let link = proof.receipt.link().map(|link| format!("\n{}", serde_json::json!(link)));
    Ok(format!("{code}{attempt}: {subject}{}", link.unwrap_or_default()))
}

fn offence(proof: &EvidenceProof, genesis: &Genesis, epochs: &Epochs) -> String {
    let pair = &proof.evidence;
    let mut text = format!("{pair}\nIts key is {}.", pair.key);
    let first = genesis.chain(pair.scope.chain).map_or(0, |it| it.validators.len());
    if usize::from(pair.validator()) >= first {
        text += " It is not in the genesis, so go by this key and not by its number.";
    }
    if needs_epochs(proof) && epochs.is_empty() {
        text +=
            "\nThis is an offence only if the cluster was never restored. Otherwise give --epochs.";
    }
    text
}

fn write_entries(text: &mut String, record: &Record, institutions: &[InstitutionEntry]) {
    let name = |id| words::institution(id, institutions);
    let (owner, subject) = (name(record.subject.owner), record.subject.name);
    *text += &format!("These are all entries of {owner}/{subject} up to that block:");
    for it in &record.entries {
        *text +=
            &format!("\n{} {} {} by {}", iso(it.time), it.document, it.kind.as_str(), name(it.by));
        if !it.needs.is_empty() {
            *text +=
                &format!(", needs {}", words::institutions(&it.needs, institutions).join(", "));
        }
    }
}

fn clearing(proof: &ClearingProof, institutions: &[InstitutionEntry]) -> String {
    let (scheme, asset) = (proof.scheme(), &proof.scheme().asset);
    let Some(WindowReport { window, closed, transfers, .. }) = proof.window() else {
        let blocks =
            scheme.chains.iter().map(|it| format!("block {} of chain {}", it.height, it.chain));
        let blocks = blocks.collect::<Vec<_>>().join(", ");
        return format!("{}\nThat counts up to {blocks}.", words::scheme(scheme, institutions));
    };
    let mut text = format!(
        "Window {} of {} closed at {}. This has {} of its {} lines:",
        window.number,
        asset.code,
        iso(closed),
        transfers.len(),
        window.members
    );
    for it in transfers {
        let [paid, received] =
            [it.line.turnover.paid, it.line.turnover.received].map(|it| Money::new(it, asset));
        text += &format!(
            "\n{} paid {paid} and received {received}; net {}",
            words::institution(it.member, institutions),
            Money::new(it.line.net(), asset)
        );
        text.extend(it.settled.map(|(_, wire)| format!("; settled by {:?}", wire.key.as_str())));
    }
    text
}
