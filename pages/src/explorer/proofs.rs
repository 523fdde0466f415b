//! The files that `tributary proofs verify` reads. The API has the proof of a payment.

use serde_json::{Value, json};
use tributary_client::{AccountId, BlockHeight};
use tributary_gateway::Account;

use super::{chain_in_path, evidence};
use crate::download;
use crate::visit::{Failure, Outcome, Visit};

pub async fn of_account(visit: Visit) -> Outcome {
    let account: AccountId = visit.segment("account")?;
    if visit.caller.only_merchant()?.is_some() {
        visit.caller.readable_merchant(Account::Id(account)).await?;
    }
    let proof = visit.client.prove_balance(account).await?;
    file("proof", proof.map(|proof| json!({"balance": proof})))
}

pub async fn of_block(visit: Visit) -> Outcome {
    let (chain, height) =
        (chain_in_path(&visit).await?, BlockHeight::new(visit.segment("height")?));
    let proof = visit.client.admin().prove_block(chain, height).await?;
    file("proof", proof.map(|proof| json!({"block": proof})))
}

pub async fn of_offence(visit: Visit) -> Outcome {
    let chain = chain_in_path(&visit).await?;
    let (validator, kind): (u16, String) = (visit.segment("validator")?, visit.segment("kind")?);
    let engine = visit.client.admin().engine(chain).await?;
    let mut proofs = evidence::offences(&visit, &[engine]).await.into_iter().map(|it| it.proof);
    let proof =
        proofs.find(|it| it.evidence.validator() == validator && it.evidence.kind() == kind);
    file("evidence", proof.map(|proof| json!({"evidence": proof})))
}

pub async fn genesis(visit: Visit) -> Outcome {
    visit.caller.only_merchant()?;
    file("genesis", Some(json!(visit.client.genesis())))
}

fn file(name: &str, content: Option<Value>) -> Outcome {
    let content = content.ok_or_else(|| Failure::not_found("There is nothing to prove."))?;
    Ok(download::file("application/json", &[name], "json", format!("{content:#}\n")))
}
