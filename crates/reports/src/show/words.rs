//! What people call currencies, payments and sums.

use tributary_client::{
    AccountClass, AccountId, AssetId, Balance, Client, LegRole, Link, MerchantTotals, Money,
    MovementKind, MovementSums, OutcomeCode, Payment, PaymentId, Receipt,
};

use crate::ISSUER;

const LABEL_WIDTH_MIN: usize = 18;

/// The code of an asset, or its number if the cluster does not tell the code.
pub fn currency(client: &Client, asset: AssetId) -> String {
    client.asset_by_id(asset).map_or_else(|| asset.to_string(), |entry| entry.code.to_string())
}

/// The word for a kind or a status.
pub fn word(value: impl std::fmt::Debug) -> String {
    format!("{value:?}").to_lowercase()
}

/// The one word for each movement of money, on pages, in tables and in the field `movement`.
pub const fn movement_word(kind: MovementKind) -> &'static str {
    match kind {
        MovementKind::Payment => "payment",
        MovementKind::Refund => "refund",
        MovementKind::Payout => "payout",
        MovementKind::Withdrawal => "withdrawal",
        MovementKind::Deposit => "deposit",
        MovementKind::Transfer => "transfer",
    }
}

/// The field `role`.
pub const fn role_word(link: Option<Link>) -> Option<&'static str> {
    match link {
        Some(Link::PartOf(_)) => Some("leg"),
        Some(Link::ReversalIn(_)) => Some("reversal"),
        Some(Link::Loan(_)) => Some("loan"),
        Some(Link::Repayment(_)) => Some("repayment"),
        _ => None,
    }
}

/// For a requested leg of a transaction. The balance of `account` changes by the gross minus the fee.
/// A leg with the label `fee` or `fee-…` is a fee for its payer, and its reversal is a negative fee.
pub fn gross_and_fee(
    account: AccountId,
    payment: &Payment,
    role: LegRole,
) -> Option<(Balance, Balance)> {
    let LegRole::Requested { label, reverses, .. } = role else { return None };
    let (amount, zero) = (Balance::from(payment.amount), Balance::default());
    let change = if payment.debit == account { amount.negated() } else { amount };
    let charged = if reverses.is_some() { payment.credit } else { payment.debit };
    let is_fee = charged == account && label.as_str().split('-').next() == Some("fee");
    Some(if is_fee { (zero, change.negated()) } else { (change, zero) })
}

/// What one payment is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PaymentWords {
    pub kind: MovementKind,
    /// The field `movement`.
    pub movement: &'static str,
    /// What people read: the movement, or which sort of payment it is.
    pub shown: &'static str,
    /// The field `type`. It has the ledger's words for deposits and withdrawals.
    pub type_field: &'static str,
    /// The refunded payment, the hold, the split, the transaction or the exchange. For a fee it is its payment, and for a seizure the
    /// operation with the order.
    pub belongs_to: Option<PaymentId>,
}

impl PaymentWords {
    pub fn of(payment: &Payment, receipt: &Receipt) -> Self {
        Self::of_kind(MovementKind::of(payment, receipt.code, receipt.link()), payment, receipt)
    }

    /// For an entry in the history of `account`. A dealer's legs are transfers there.
    pub fn for_account(account: AccountId, payment: &Payment, receipt: &Receipt) -> Self {
        Self::of_kind(MovementKind::for_account(account, payment, receipt), payment, receipt)
    }

    fn of_kind(kind: MovementKind, payment: &Payment, receipt: &Receipt) -> Self {
        let (movement, role) = (movement_word(kind), role_word(receipt.link()));
        let (shown, belongs_to) = match receipt.link() {
            Some(Link::RefundOf(id)) if kind == MovementKind::Transfer => ("return", Some(id)),
            Some(Link::RefundOf(id) | Link::PartOf(id)) => (movement, Some(id)),
            Some(Link::ReversalIn(id)) => (role.unwrap_or(movement), Some(id)),
            Some(Link::Loan(id) | Link::Repayment(id)) => {
                (role.unwrap_or(movement), (id != payment.id).then_some(id))
            }
            Some(Link::CaptureOf(id)) => ("capture", Some(id)),
            Some(Link::LegOf(id)) => ("split", Some(id)),
            Some(Link::FeeOf(id)) => ("fee", Some(id)),
            Some(Link::SeizedBy(id)) => ("seizure", Some(id)),
            Some(Link::ExchangeOf(id)) => ("exchange", Some(id)),
            _ if is_returned_leg(payment, receipt) => ("exchange", None),
            _ if receipt.code == OutcomeCode::Held => ("hold", None),
            _ if receipt.code == OutcomeCode::Voided => ("void", None),
            _ => (movement, None),
        };
        let type_field = match kind {
            MovementKind::Withdrawal => "redeem",
            MovementKind::Deposit => "issue",
            _ if receipt.code.is_hold_or_void() || role.is_some() => movement,
            _ => shown,
        };
        Self { kind, movement, shown, type_field, belongs_to }
    }
}

/// Whether it is a leg of an exchange that comes back. Its receipt has no link, but it is an entry of the payer's
/// history. The only other such refusal is that of a transfer between customers.
pub fn is_returned_leg(payment: &Payment, receipt: &Receipt) -> bool {
    let has_dealer = payment.debit.is_merchant() || payment.credit.is_merchant();
    has_dealer && receipt.code.is_refused() && !receipt.previous_debit.is_none()
}

/// The fields `payer_type` and `payee_type`.
pub fn party_word(account: AccountId) -> &'static str {
    match account.class() {
        AccountClass::User => "customer",
        AccountClass::Hf => "merchant",
        _ => ISSUER,
    }
}

/// One part of the sum that explains a merchant's balance.
#[derive(Debug, Clone, Copy)]
pub struct Term {
    /// With `+ ` or `- ` in front.
    label: &'static str,
    /// Never negative.
    pub amount: Balance,
    pub remark: &'static str,
}

impl Term {
    /// Those of a list of movements, such as a statement.
    pub fn of_movements(sums: &MovementSums) -> [Self; 7] {
        [
            Self::new("+ received", sums.payments, "from customers: payments, captures and splits"),
            Self::new("- refunds", sums.refunds, "to customers, naming a payment"),
            Self::new("- payouts", sums.payouts, "to customers, naming no payment"),
            Self::new("- withdrawals", sums.withdrawals, "to a bank"),
            Self::new("- transfers out", sums.transfers_out, "to other merchants"),
            Self::new("+ deposits", sums.deposits, "opening money, or from a bank"),
            Self::new("+ transfers in", sums.transfers_in, "from other merchants"),
        ]
    }

    /// Those that the chains keep. They do not tell the two parts of a total apart.
    pub fn of_totals(totals: &MerchantTotals) -> [Self; 4] {
        let to = "to customers, or to merchants in customers' transactions";
        let from = "opening money, from a bank or from other merchants";
        [
            Self::new("+ received", totals.received, "from customers, or in their transactions"),
            Self::new("- refunds and payouts", totals.refunded, to),
            Self::new(
                "- withdrawals and transfers out",
                totals.paid_out,
                "to a bank or to other merchants",
            ),
            Self::new("+ deposits and transfers in", totals.paid_in, from),
        ]
    }

    /// As [`Self::of_totals`], but legs to other merchants count as transfers, if their sum is known.
    pub fn of_merchant(totals: &MerchantTotals, transferred: Option<Balance>) -> [Self; 4] {
        let [received, mut refunded, mut paid_out, paid_in] = Self::of_totals(totals);
        if let Some(sum) = transferred {
            (refunded.amount, refunded.remark) = (refunded.amount.minus(sum), "to customers");
            paid_out.amount = paid_out.amount.plus(sum);
        }
        [received, refunded, paid_out, paid_in]
    }

    pub fn name(&self) -> &'static str {
        &self.label[2..]
    }

    /// What it adds to the balance.
    pub fn change(&self) -> Balance {
        if self.label.starts_with('-') { self.amount.negated() } else { self.amount }
    }

    /// For [`sum_lines`].
    pub fn line<'a>(&self, money: impl Fn(Balance) -> Money) -> (&'a str, Money, &'a str) {
        (self.label, money(self.amount), self.remark)
    }

    const fn new(label: &'static str, amount: Balance, remark: &'static str) -> Self {
        Self { label, amount, remark }
    }
}

/// Lines of a sum: a label, an amount and a remark each, with the amounts aligned.
pub fn sum_lines(lines: &[(&str, Money, &str)]) -> String {
    let labels = lines.iter().map(|(label, ..)| label.len()).fold(LABEL_WIDTH_MIN, usize::max);
    let width = lines.iter().map(|(_, money, _)| money.to_string().len()).max().unwrap_or(0);
    let lines = lines.iter().map(|(label, money, remark)| {
        format!(" {label:<labels$} {money:>width$}  {remark}").trim_end().to_owned() + "\n"
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use tributary_client::{Amount, Funding, InstitutionId, PaymentDraft, Slot};

    use super::*;

    #[test]
    fn a_label_makes_a_leg_a_fee_only_for_the_account_that_is_charged() {
        let [payer, payee] = ["a", "b"].map(|name| {
            let (name, slot) = (name.parse().unwrap(), Slot::new(1).unwrap());
            AccountId::named(AccountClass::Hf, InstitutionId::new(1), &name, slot)
        });
        let leg = *PaymentDraft::between(payer, payee, Amount::new(5), AssetId::new(1)).payment();
        for (label, reverses, expected) in [
            ("feed", None, ["-5 0", "5 0"]),
            ("fee", None, ["0 5", "5 0"]),
            ("fee-card", None, ["0 5", "5 0"]),
            ("fee", Some(leg.id), ["-5 0", "0 -5"]),
            ("tip", Some(leg.id), ["-5 0", "5 0"]),
        ] {
            let (label, funding) = (label.parse().unwrap(), Funding::Balance);
            let role = LegRole::Requested { label, funding, reverses };
            let found = [payer, payee].map(|it| gross_and_fee(it, &leg, role).unwrap());
            assert_eq!(found.map(|(gross, fee)| format!("{gross} {fee}")), expected);
        }
        assert_eq!(gross_and_fee(payer, &leg, LegRole::Loan), None);
    }
}
