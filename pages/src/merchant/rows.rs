//! A merchant's movements as a table. A page has a shop's words, and a file keeps the ledger's.

use maud::Markup;
use tributary_client::{AccountId, Balance, ChainId, HistoryEntry, LegRole, MovementKind};
use tributary_reports::{PaymentWords, gross_and_fee};

use super::Shop;
use crate::cell::{self, Cell, Tone};
use crate::download;
use crate::payments::{self, Order, transaction};
use crate::table::Table;

/// Deposits and transfers to the merchant, in addresses and in the column `kind` of CSV.
const PAID_IN: &str = "paid in";
const SALES_COLUMNS: [&str; 6] = ["Time", "Order", "~Customer", "~Kind", "~State", ">Amount"];
/// For a list without sales.
const OTHER_COLUMNS: [&str; 6] = ["Time", "Reference", "~From or to", "~Kind", "~State", ">Amount"];
const FILE_COLUMNS: [&str; 14] = [
    "Time",
    "Reference",
    "Kind",
    "From or to",
    "State",
    "Amount",
    "Id",
    "+Movement",
    "+Reference text",
    "+Description",
    "+Gross",
    "+Fee",
    "+Refunded",
    "+Label",
];

struct Row {
    order: Order,
    role: Option<LegRole>,
    other: AccountId,
    change: Cell,
    is_settled: bool,
}

/// The movement's word, and its value in the column `kind` of CSV.
pub fn kinds(shop: &Shop<'_>, entry: &HistoryEntry) -> [&'static str; 2] {
    let words = PaymentWords::for_account(shop.view.account, &entry.payment, &entry.receipt);
    let is_credited = entry.payment.credit == shop.view.account || entry.receipt.code.is_refused();
    let is_paid_in = is_credited && words.kind != MovementKind::Payment;
    [words.movement, if is_paid_in { PAID_IN } else { words.movement }]
}

/// With the line that says how far the marks of refunds reach.
pub async fn table(shop: &Shop<'_>, entries: Vec<(ChainId, HistoryEntry)>) -> (Table, Markup) {
    let roles = transaction::roles(shop.visit, &entries).await;
    let (chains, entries): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
    let (mut orders, coverage) = Order::all(shop.visit, entries).await;
    for order in orders.iter_mut().filter(|it| !is_own_sale(shop, it)) {
        (order.legs, order.refunded) = (Vec::new(), None);
    }
    let has_sales = orders.iter().any(|it| is_own_sale(shop, it));
    let is_file = download::is_csv_wanted(shop.visit);
    let columns: &[_] = match (is_file, has_sales) {
        (true, _) => &FILE_COLUMNS,
        (false, true) => &SALES_COLUMNS,
        (false, false) => &OTHER_COLUMNS,
    };
    let mut table = Table::new("Payments", columns);
    for ((chain, order), role) in chains.into_iter().zip(orders).zip(roles) {
        let row = Row::new(shop, chain, order, role);
        table.push(if is_file { row.in_file(shop).await } else { row.on_page(shop).await });
    }
    (table, payments::reach("Refunds are marked", coverage.filter(|_| has_sales)))
}

/// A dealer's history has the legs with which it pays the sales of others.
fn is_own_sale(shop: &Shop<'_>, order: &Order) -> bool {
    order.is_sale() && order.entry.payment.credit == shop.view.account
}

impl Row {
    fn new(shop: &Shop<'_>, chain: ChainId, order: Order, role: Option<LegRole>) -> Self {
        let (payment, view) = (&order.entry.payment, &shop.view);
        let (amount, height) = (Balance::from(payment.amount), order.entry.position.height());
        let (change, other) = match payment.debit == view.account {
            // A dealer's leg has come back.
            true if order.entry.receipt.code.is_refused() => (amount, payment.credit),
            true => (amount.negated(), payment.credit),
            false => (amount, payment.debit),
        };
        let is_settled = chain == shop.visit.client.genesis().hf_chain()
            || view.chains.iter().any(|it| it.chain == chain && it.as_of_height >= height);
        Self { order, role, other, change: cell::change(&shop.money(change)), is_settled }
    }

    async fn on_page(self, shop: &Shop<'_>) -> Vec<Cell> {
        let Self { order, role, other, change, is_settled } = self;
        let on_its_way = (!is_settled).then(|| cell::state(Tone::Waiting, "on its way"));
        let kind = transaction::kind_with_label(order.kind(), role);
        let unusual = order.refund_mark().or(on_its_way);
        let unusual = unusual.or_else(|| crate::withdrawals::mark(&order.texts));
        let usual =
            cell::state(Tone::Quiet, if is_own_sale(shop, &order) { "paid" } else { "booked" });
        vec![
            cell::time(order.entry.time),
            order.link().with_notes([Some(kind.clone()), unusual.clone()]),
            shop.visit.party(other).await,
            kind,
            unusual.unwrap_or(usual),
            change,
        ]
    }

    async fn in_file(self, shop: &Shop<'_>) -> Vec<Cell> {
        let Self { order, role, other, change, is_settled } = self;
        let [movement, kind] = kinds(shop, &order.entry);
        let money = |sum: Balance| cell::money(&shop.money(sum));
        let of_leg = role.and_then(|it| gross_and_fee(shop.view.account, &order.entry.payment, it));
        let of_sale = order.gross().map(|it| (Balance::from(it), Balance::default()));
        let (gross, fee) = of_leg.or(of_sale).unzip();
        vec![
            cell::time(order.entry.time),
            cell::text(order.entry.payment.reference),
            cell::text(kind),
            shop.visit.account(other).await,
            cell::text(if is_settled { "in the balance" } else { "on its way" }),
            change,
            cell::text(order.entry.payment.id),
            cell::text(movement),
            cell::or_none(order.texts.reference_text.as_ref(), cell::text),
            cell::or_none(order.texts.description.as_ref(), |it| cell::text(it.as_str())),
            cell::or_none(gross, money),
            cell::or_none(fee, money),
            cell::or_none(order.refunded.map(Balance::from), money),
            cell::or_none(transaction::label(role), cell::text),
        ]
    }
}
