//! `--dry-run`: prints what the ledger would say about a request now.

use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow};
use serde_json::{Value, json};
use tributary_client::compliance::{NamedRule, RuleId, Ruling};
use tributary_client::{AssetId, Client, OutcomeCode, Payment};
use tributary_reports::actions::{Checks, Prediction, escrow_words};

use super::submission::{Prepared, Submission};
use crate::accounts::names::HurriedLabels;
use crate::commands::currency;
use crate::connect::connect_within;
use crate::exit::tell;
use crate::features::compliance::policy::effects::rule_json;
use crate::features::exchange::amounts::Amounts;
use crate::output::{Format, Rows, cells, print};

/// The fees and approvals of a ruling, for people and as JSON.
struct Demands {
    lines: Vec<String>,
    fees: Vec<Value>,
    approvals: Vec<Value>,
}

impl Submission<'_> {
    /// The exit code is 1 if the request would be refused. A dry run collects no approvals, so it only lists them.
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
        let document = self.options.document.fingerprint()?;
        let request = &self.with_terms(client, prepared.request.clone(), document).await?;
        let Payment { asset, amount, .. } = request.sent();
        let exchange = Amounts::of_request(client, request);
        let total = if exchange.is_some() { amount.into() } else { request.total() };
        let checks = Checks { accounts: true, merchant_orders: true, approvals: false };
        let found = Prediction::read(client, request, checks).await?;
        let (by_policy, rule) = found.policy_refusal.unzip();
        let (rule, ruling) = match rule.flatten() {
            Some(id) => (Some(name(client, id).await?), Ruling::default()),
            None => (None, found.ruling),
        };
        let Demands { mut lines, fees, mut approvals } =
            self.demands(client, &ruling, asset).await?;
        for escrow in &found.escrows {
            let (threshold, keys) = (escrow.signers.threshold, &escrow.signers.keys);
            lines.push(format!("The escrow demands the approval of {}.", escrow_words(escrow)));
            approvals.push(json!({ "rule": null, "threshold": threshold, "keys": keys }));
        }
        let sum = ruling.fee_sum();
        let reason = found.refusal.map(|code| match (code, found.rule.and(rule.as_ref())) {
            (_, Some(rule)) => rule.reason(code),
            (OutcomeCode::FeeAboveMaximum, _) => {
                let sum = client.money(sum, asset).decimal();
                format!("the payer has not agreed to the fees: give --fee-max {sum}")
            }
            _ => code.reason().to_owned(),
        });
        let unrefused = if approvals.is_empty() { "allowed" } else { "needs_approval" };
        let verdict = by_policy.map_or(unrefused, OutcomeCode::as_str);
        let (refusal, rule) =
            (found.refusal.map(OutcomeCode::as_str), rule.as_ref().map(rule_json));
        let result = refusal.unwrap_or(unrefused);
        let [payer, payee] = prepared.read_names(client, self.root).await?;
        let code = currency(client, asset);
        let mut document = json!({
            "submitted": false, "policies": verdict, "amount": total, "fee": sum,
            "currency": code, "payer": payer, "payee": payee, "reason": reason, "rule": rule,
            "fees": fees, "approvals": approvals, "refusal": refusal, "result": result,
        });
        if let Some(exchange) = exchange {
            document["exchange"] = exchange.json();
            lines.insert(0, exchange.sentence(&payer, &payee));
        }
        let mut rows =
            Rows::new(&["policies", "amount", "fee", "currency", "payer", "payee", "result"])
                .in_table(&["result", "amount", "fee", "payer", "payee"]);
        let (amount, fee) = (client.money(total, asset), client.money(sum, asset));
        rows.push(cells![verdict, amount, fee, code, payer, payee, result]);
        print(self.format, &rows, &document)?;
        lines.iter().filter(|_| self.format == Format::Table).for_each(|line| tell(line));
        reason.iter().for_each(|reason| tell(&format!("It would not be accepted: {reason}.")));
        tell(
            "Nothing was submitted. A dry run does not check a quote, or the funds of a merchant or a transaction.",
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
}

async fn name(client: &Client, id: RuleId) -> Result<NamedRule> {
    client.compliance().name_rule(id).await?.context("the HF chain does not have the policy")
}
