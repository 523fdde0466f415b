//! `charter wind-down --returned`: a bank has sent a pay-out back, so the leaver's account gets it again.
//!
//! The request has no idempotency key. It always brings the pay-out's proof, so the chain books it once.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use tributary_client::{
    AccountId, AccountName, Client, OutcomeCode, PayError, Payment, PaymentDraft, PaymentId,
    Request,
};
use tributary_reports::currency;

use super::wind_down::{append, departure};
use crate::exit::{OutcomeUnknown, tell};

pub async fn run(client: &Client, name: AccountName, journal: &Path, id: PaymentId) -> Result<()> {
    let (file, start) = (journal.display(), format!("{id},"));
    let text = std::fs::read_to_string(journal).with_context(|| format!("cannot read {file}"))?;
    let lines: Vec<_> = text.lines().filter_map(|it| it.strip_prefix(start.as_str())).collect();
    let account = lines.iter().find_map(|it| it.split(',').next()?.parse::<AccountId>().ok());
    let account = account.with_context(|| format!("{file} has no pay-out {id}"))?;
    // Any other `redeem` may be a withdrawal, whose plain return has left no sum.
    let view = client.admin().governance(client.genesis().hf_chain()).await?.value;
    let leaver = departure(view.charter.as_ref(), name)?.institution;
    ensure!(account.institution() == leaver, "{id} is no pay-out of {name}");
    let proof = client.proved_redeem(account, id).await?;
    let proof = proof.with_context(|| format!("the ledger has no committed pay-out {id}"))?;
    let Payment { credit: issuer, amount, asset, .. } = proof.record.parse()?;
    ensure!(
        issuer.institution() == client.institution(),
        "only the institution whose issuer got the pay-out returns it"
    );
    let record = |status: &str| {
        if lines.iter().any(|it| it.rsplit(',').next() == Some(status)) {
            return Ok(());
        }
        let line = format!("{id},{account},{amount},{},{status}\n", currency(client, asset));
        append(journal, &line).with_context(|| format!("cannot add the status {status} to {file}"))
    };
    record("owed")?;
    ensure!(
        client.has_corrections(account).await?,
        "no money moved: run `rules upgrade`, then repeat the command"
    );
    let issue = *PaymentDraft::between(issuer, account, amount, asset).payment();
    match Box::pin(client.send(Request::correction(issue, proof))).await {
        Ok(_) => tell(&format!(
            "{account} has the money back. Reopen it if it is frozen, then pay it out again."
        )),
        Err(PayError::Refused { code: OutcomeCode::RefundExceedsPayment, outcome, .. })
            if outcome.receipt.detail.is_zero() =>
        {
            tell("This was done before, and was not done again.")
        }
        Err(error @ (PayError::Pending { .. } | PayError::Unknown { .. })) => {
            let advice = "no answer: the same command is safe to repeat";
            return Err(error).context(OutcomeUnknown(advice.to_owned()));
        }
        Err(error) => return Err(error).context("no money moved, and the pay-out stays owed"),
    }
    record("returned")
}
