//! What policies have done to a payment, as `pay` and `payments show` tell it. Without a policy they add nothing.

use std::time::Duration;

use serde_json::{Value, json};
use tributary_client::compliance::NamedRule;
use tributary_client::{AskError, ChainId, Client, Link, Payment, PaymentKind, Receipt};
use tributary_reports::is_returned_leg;

use crate::accounts::names::HurriedLabels;
use crate::exit::tell;
use crate::payments::pay::related::Leg;

/// The HF chain has the names of rules, and a payment is reported also while that is down.
const READ_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct PolicyEffects {
    pub rule: Option<NamedRule>,
    pub fees: Vec<Leg>,
}

impl PolicyEffects {
    /// `chain` has the receipt. The outcome stands without the effects, so a failure is only a warning.
    pub async fn read(
        client: &Client,
        labels: &mut HurriedLabels,
        payment: &Payment,
        (chain, receipt): (ChainId, &Receipt),
    ) -> Self {
        let client = &client.with_deadline(READ_WAIT_MAX.min(client.deadline() / 4));
        let rule = client.compliance().rule_of(payment, chain, receipt);
        let (rule, paid) = tokio::join!(rule, fees(client, payment, chain, receipt));
        let mut fees = Vec::new();
        for fee in or_warn(paid, "fees") {
            let payee = labels.without_database(fee.credit).await;
            fees.push(Leg { id: fee.id, payee, amount: client.money(fee.amount, fee.asset) });
        }
        Self { rule: or_warn(rule, "rule"), fees }
    }

    /// Sets the fields `rule` and `fees`, if there are such.
    pub fn add_to(&self, document: &mut Value) {
        if let Some(rule) = &self.rule {
            document["rule"] = rule_json(rule);
        }
        if !self.fees.is_empty() {
            document["fees"] = Leg::json(&self.fees);
        }
    }

    pub fn fee_lines(&self) -> impl Iterator<Item = String> {
        self.fees.iter().map(|it| format!("   fee {}: {} to {}", it.id, it.amount, it.payee))
    }
}

pub fn rule_json(NamedRule { policy, version, name, .. }: &NamedRule) -> Value {
    json!({ "policy": policy.name, "owner": policy.owner, "version": version, "name": name })
}

async fn fees(
    client: &Client,
    payment: &Payment,
    chain: ChainId,
    receipt: &Receipt,
) -> Result<Vec<Payment>, AskError> {
    // A transfer or an exchange that comes back has paid its fees, and the payee's chain can have its receipt.
    let (code, is_transfer) = (receipt.code, payment.kind == PaymentKind::Transfer);
    let is_accepted = code.is_committed() || code.is_pending() || code.is_hold_or_void();
    // The receipt of a retry does not tell whether it has come back.
    let has_come_back =
        (is_transfer || receipt.replay) && code.is_refused() || is_returned_leg(payment, receipt);
    // The fees of a transaction can be another payer's. `transactions show` has them.
    let is_leg = matches!(receipt.link(), Some(Link::PartOf(_) | Link::ReversalIn(_)));
    if is_leg || !payment.debit.is_user() || !(is_accepted || has_come_back) {
        return Ok(Vec::new());
    }
    let (fees, own) =
        (client.compliance().fees(chain, payment.id).await?, client.chain_of(payment.debit));
    match fees.is_empty() && is_transfer && own != chain {
        true => client.compliance().fees(own, payment.id).await,
        false => Ok(fees),
    }
}

/// Older programs have no policies, and a merchant's certificate reads none.
fn or_warn<T: Default>(read: Result<T, AskError>, what: &str) -> T {
    read.unwrap_or_else(|error| {
        if !matches!(error, AskError::Refused(_) | AskError::Denied(_)) {
            tell(&format!("warning: its {what} cannot be read just now: {error}"));
        }
        T::default()
    })
}
