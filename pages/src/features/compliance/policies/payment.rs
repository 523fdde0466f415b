//! What a payment's page says about its fees, its rule and its policies.

use maud::{Markup, html};
use tributary_client::compliance::PolicyId;
use tributary_client::{ChainId, Payment, PaymentFound};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::policies::PolicyOwner;

use super::version_links;
use crate::cell;
use crate::payments::is_seizure;
use crate::visit::Visit;

/// Empty for a merchant, and where no policy has touched the payment.
pub async fn facts(
    visit: &Visit,
    payment: &Payment,
    (chain, found): &(ChainId, PaymentFound),
) -> Vec<(&'static str, Markup)> {
    let (caller, receipt, mut all) = (&visit.caller, &found.receipt, Vec::new());
    let (fees, rule) = tokio::join!(
        caller.recorded_fees(payment, *chain, receipt),
        caller.rule_of(payment, *chain, receipt)
    );
    for fee in fees.fees.iter().flatten() {
        let amount = cell::money(&visit.money(fee.amount, payment.asset).await);
        let amount = amount.linked(&cell::payment_url(fee.id, payment.debit));
        all.push(("Charged besides", html! { (amount) " to " (visit.party(fee.payee).await) }));
    }
    all.extend(fees.is_missing.map(|_| ("Charged besides", html! { "not known just now" })));
    all.extend(rule.map(|it| {
        let policy = format!("{}@{}", it.policy.name, it.version);
        ("Rule", html! { "“" bdi { (it.name.as_str()) } "” of " (policy) })
    }));
    if visit.require(Scope::Compliance).is_err() {
        return all;
    }
    if is_seizure(receipt) {
        let url = format!("/app/orders?account={}", payment.debit);
        all.push(("Seized by", html! { a href=(url) { "a regulator’s order" } }));
    }
    if receipt.is_added_leg(payment.id) && receipt.exchange_step().is_none() {
        return all;
    }
    let Ok(applied) =
        caller.policies_of(payment, (*chain, found.position), receipt, found.time).await
    else {
        all.push(("Policies", html! { "not known just now" }));
        return all;
    };
    let sides = [
        ("Policies of the payer", payment.debit, applied.payer),
        ("Policies of the payee", payment.credit, applied.payee),
    ];
    for (name, account, versions) in sides {
        let Some(versions) = versions.filter(|it| !it.is_empty()) else { continue };
        let ids = versions.iter().map(|it| {
            let owner = (it.owner == PolicyOwner::Institution).then(|| account.institution());
            (PolicyId { owner, name: it.policy }, it.version)
        });
        all.push((name, version_links(ids)));
    }
    all
}
