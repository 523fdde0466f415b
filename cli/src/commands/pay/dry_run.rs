//! `--dry-run`: what the policies would say about a payment, hold, split or exchange now.

use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow};
use serde_json::{Value, json};
use tributary_client::compliance::{NamedRule, RuleId, Ruling};
use tributary_client::{AccountId, Amount, AssetId, Client, OutcomeCode, Payment, Request};

use super::exchange::Amounts;
use super::submission::{Prepared, Submission};
use crate::commands::currency;
use crate::connect::connect_within;
use crate::exit::tell;
use crate::names::HurriedLabels;
use crate::output::{Format, Rows, cells, print};
use crate::policy::effects::rule_json;

/// The fees and approvals of a ruling, for people and as JSON.
struct Demands {
    lines: Vec<String>,
    fees: Vec<Value>,
    approvals: Vec<Value>,
}

impl Submission<'_> {
    /// The exit code is 1 if a rule refuses, or if the fees are above the maximum.
    pub(super) async fn dry_run(
        &self,
        prepare: impl AsyncFnOnce(&Client) -> Result<Prepared>,
    ) -> Result<ExitCode> {
        let timeout = self.options.timeout;
        let asked = tokio::time::timeout(timeout, async {
            let client = connect_within(self.root, timeout).await?.with_deadline(timeout);
            self.predict(&client, prepare(&client).await?).await
        });
        asked.await.map_err(|_| anyhow!("no answer in time: see `tributary status`"))?
    }

    async fn predict(&self, client: &Client, prepared: Prepared) -> Result<ExitCode> {
        let request = &prepared.request;
        let Payment { debit, credit, asset, amount, .. } = request.sent();
        let exchange = Amounts::of_request(client, request);
        let total = if exchange.is_some() { amount.into() } else { request.total() };
        let (mut ruling, mut code) =
            (ruling_on(client, debit, request).await?, OutcomeCode::PolicyRefused);
        if ruling.refusal.is_none() && credit.is_user() {
            (ruling.refusal, code) = (
                ruling_on(client, credit, request).await?.refusal,
                OutcomeCode::CreditAccountFrozen,
            );
        }
        let (mut rule, mut refusal) = (None, None);
        if let Some(id) = ruling.refusal {
            let named = name(client, id).await?;
            (rule, refusal, ruling) =
                (Some(rule_json(&named)), Some((code, named.reason(code))), Ruling::default());
        }
        let Demands { mut lines, fees, approvals } = self.demands(client, &ruling, asset).await?;
        let sum = ruling.fee_sum();
        if !sum.is_zero() && self.agreed_fee(client, request).await?.is_some_and(|most| sum > most)
        {
            let reason = format!("the payer has not agreed to the fees: give --fee-max {sum}");
            refusal = Some((OutcomeCode::FeeAboveMaximum, reason));
        }
        let verdict = match &refusal {
            Some((code, _)) => code.as_str(),
            None if approvals.is_empty() => "allowed",
            None => "needs_approval",
        };
        let [payer, payee] = match exchange {
            // A quote has only the ids.
            Some(_) => prepared.read_names(client, self.root).await?,
            None => [prepared.payer, prepared.payees.join(",")],
        };
        let code = currency(client, asset);
        let reason = refusal.map(|it| it.1);
        let mut document = json!({
            "submitted": false, "policies": verdict, "amount": total, "fee": sum,
            "currency": code, "payer": payer, "payee": payee, "reason": reason, "rule": rule,
            "fees": fees, "approvals": approvals,
        });
        if let Some(exchange) = exchange {
            document["exchange"] = exchange.json();
            lines.insert(0, exchange.sentence(&payer, &payee));
        }
        let mut rows = Rows::new(&["policies", "amount", "fee", "currency", "payer", "payee"])
            .in_table(&["policies", "amount", "fee", "payer", "payee"]);
        let (amount, fee) = (client.money(total, asset), client.money(sum, asset));
        rows.push(cells![verdict, amount, fee, code, payer, payee]);
        print(self.format, &rows, &document)?;
        lines.iter().filter(|_| self.format == Format::Table).for_each(|line| tell(line));
        reason.iter().for_each(|reason| tell(&format!("It would not be accepted: {reason}.")));
        tell(
            "Nothing was submitted. A dry run checks the policies of your accounts, and nothing else.",
        );
        Ok(if reason.is_some() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
    }

    async fn demands(&self, client: &Client, ruling: &Ruling, asset: AssetId) -> Result<Demands> {
        let (mut labels, mut lines) = (HurriedLabels::new(client, self.root), Vec::new());
        let (mut fees, mut approvals) = (Vec::new(), Vec::new());
        for fee in &ruling.fees {
            let (rule, payee) = (name(client, fee.rule).await?, labels.of(fee.merchant).await);
            lines
                .push(format!("The {rule} takes {} for {payee}.", client.money(fee.amount, asset)));
            fees.push(json!({ "payee": payee, "amount": fee.amount, "rule": rule_json(&rule) }));
        }
        for (id, signers) in &ruling.approvals {
            let (rule, threshold) = (name(client, *id).await?, signers.threshold);
            let keys: String = signers.keys.iter().map(|key| format!("\n  {key}")).collect();
            lines.push(format!(
                "The {rule} demands the approval of {threshold} of these keys:{keys}"
            ));
            approvals.push(
                json!({ "rule": rule_json(&rule), "threshold": threshold, "keys": signers.keys }),
            );
        }
        Ok(Demands { lines, fees, approvals })
    }

    /// `None` if the payer pays any fee.
    async fn agreed_fee(&self, client: &Client, request: &Request) -> Result<Option<Amount>> {
        Ok(match self.fee_max(client, request).await? {
            None => client.admin().signers(request.sent().debit).await?.map(|_| Amount::ZERO),
            given => given,
        })
    }
}

async fn ruling_on(client: &Client, account: AccountId, request: &Request) -> Result<Ruling> {
    if !client.access().covers(account) {
        return Ok(Ruling::default());
    }
    Ok(client.compliance().ruling(account, request).await?.unwrap_or_default())
}

async fn name(client: &Client, id: RuleId) -> Result<NamedRule> {
    client.compliance().name_rule(id).await?.context("the HF chain does not have the policy")
}
