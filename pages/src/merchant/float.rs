//! A merchant's money on the user chains: what is on its way, what is ready for refunds, and alerts.

use maud::{Markup, Render, html};
use tributary_client::{AccountStatus, AsOf, Balance, ProxyView, TimeMs, wall_clock};
use tributary_reports::word;

use super::{Shop, no_such_merchant};
use crate::cell::{self, Tone};
use crate::frame::{self, Live};
use crate::table::Table;
use crate::visit::{Outcome, Visit};

/// After the settlement interval, a relay usually needs less than this.
const DELIVERY_MS: u64 = 1_000;
/// Money is late if it takes this much longer than it should.
const LATE_MS: u64 = 5_000;

/// With more payments on their way from one chain, the age of its channel stands for theirs.
const READ_ENTRIES_MAX: usize = 64;

pub struct Float {
    pub proxies: Vec<AsOf<ProxyView>>,
    /// Payments less refunds.
    on_its_way: Balance,
    /// Refunds and payouts that wait for money.
    waiting: Option<Balance>,
    /// The oldest that was found of the payments on their way.
    since: Option<TimeMs>,
    /// How long money is usually on its way.
    usual_ms: u64,
}

impl Float {
    /// Also renews the shop's view, so that all figures of a page belong together.
    pub async fn read(shop: &mut Shop<'_>) -> Outcome<Self> {
        let client = &shop.visit.client;
        let report = client.merchant(shop.view.account).await?.ok_or_else(no_such_merchant)?;
        shop.view = report.merchant.value.clone();
        let (view, mut since) = (&shop.view, None);
        for proxy in &report.proxies {
            let (chain, open) = (proxy.chain, report.unsettled(proxy).payments);
            if open > 0 {
                let count = usize::try_from(open).unwrap_or(usize::MAX);
                let entries =
                    client.history(chain, view.account).take(count.min(READ_ENTRIES_MAX)).await?;
                let watch = &shop.visit.site.watch;
                let older = watch
                    .waiting_since(chain, client.genesis().hf_chain())
                    .filter(|_| count > entries.len());
                since =
                    since.into_iter().chain(entries.last().map(|it| it.time)).chain(older).min();
            }
        }
        let (on_its_way, waiting) = (report.on_its_way(), report.waiting());
        let hf_chain = client.genesis().hf_chain();
        let usual_ms = client.admin().settlement_interval_ms(hf_chain).await? + DELIVERY_MS;
        Ok(Self { on_its_way, waiting, proxies: report.proxies, since, usual_ms })
    }

    pub fn is_at_rest(&self) -> bool {
        self.since.is_none() && self.waiting.is_none()
    }

    pub fn on_its_way(&self, shop: &Shop<'_>) -> Markup {
        html! { @match self.since {
            None => span.quiet { "Nothing is on its way." },
            Some(since) => {
                (cell::change(&shop.money(self.on_its_way))) " on its way, "
                @if self.late_since().is_some() { "since " (cell::time(since)) }
                @else { "here by " (cell::clock(wall_clock().plus_ms(self.usual_ms))) }
            }
        } }
    }

    pub fn alerts(&self, shop: &Shop<'_>) -> Markup {
        let all = self.alert_list(shop);
        html! { ul.alerts aria-label="Alerts" aria-live="polite" { @for (tone, title, text) in all {
            li { (cell::state(tone, title)) " " (text) }
        } } }
    }

    fn alert_list(&self, shop: &Shop<'_>) -> Vec<(Tone, &'static str, Markup)> {
        let mut all = Vec::new();
        let status = shop.blocked.status(shop.view.status);
        if status != AccountStatus::Open {
            let text = html! { "This account is " (word(status)) ". Ask your provider." };
            all.push((Tone::Bad, "No payments", text));
        }
        if self.late_since().is_some() {
            let text = html! { "Money on its way takes longer than usual. It is yours, and it arrives by itself." };
            all.push((Tone::Waiting, "Late", text));
        }
        if let Some(waiting) = self.waiting {
            let sum = shop.money(waiting);
            let text = html! { (cell::money(&sum)) " in refunds and payouts waits for money from your balance." };
            all.push((Tone::Waiting, "Waiting", text));
        }
        let is_low = |it: &AsOf<ProxyView>| it.value.balance < it.value.float.low_mark;
        if self.proxies.iter().any(is_low) && shop.view.available < shop.view.float.low_mark {
            let text =
                html! { "Your balance is too small to fill it. Refunds may be slow or refused." };
            all.push((Tone::Waiting, "Low float", text));
        }
        all
    }

    fn late_since(&self) -> Option<TimeMs> {
        self.since.filter(|since| wall_clock().since_ms(*since) > self.usual_ms + LATE_MS)
    }
}

pub async fn page(visit: Visit) -> Outcome {
    let mut shop = Shop::open(&visit).await?;
    let (float, policy) = (Float::read(&mut shop).await?, shop.view.float);
    let mut table =
        Table::new("Float on each chain", &["Chain", ">Ready", "~>Refunds waiting", "State"]);
    for AsOf { chain, value: proxy, .. } in &float.proxies {
        let state = match proxy {
            _ if proxy.waiting > 0 => cell::state(Tone::Waiting, "refunds wait"),
            _ if proxy.balance < proxy.float.low_mark => cell::state(Tone::Waiting, "low"),
            _ if proxy.float.target.is_zero() => cell::state(Tone::Quiet, "no float"),
            _ => cell::state(Tone::Good, "enough"),
        };
        let [ready, waiting] =
            [proxy.balance, proxy.waiting_amount].map(|it| cell::money(&shop.money(it)));
        table.push([cell::text(format!("Chain {chain}")), ready, waiting, state]);
    }
    let content = html! {
        (float.alerts(&shop))
        p.lead {
            "The float is a part of your balance that stays close to your customers. A refund from it is \
             final at once. Without it, a refund waits a moment for the money. It cannot be \
             withdrawn. Your provider sets it."
        }
        (frame::facts(&[
            ("Float", cell::money(&shop.money(shop.funds().float)).render()),
            ("Kept on each chain", cell::money(&shop.money(policy.target)).render()),
            ("Filled again below", cell::money(&shop.money(policy.low_mark)).render()),
            ("Alerts", html! { (match float.alert_list(&shop).len() { 0 => "None".to_owned(), count => count.to_string() }) }),
        ]))
        (table.or("The chains learn of this merchant in a moment."))
    };
    shop.show("Float", Live::Always, Some(&table), &content)
}
