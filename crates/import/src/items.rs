//! The payments that rows and opening money stand for.

use tributary_client::{
    AccountId, Amount, AssetId, Client, Hash, Payment, PaymentId, PaymentKind, Reference, TimeMs,
    reference_of,
};
use tributary_types::{Domain, Encode as _, PaymentRecord};

use crate::accounts::Account;
use crate::rows::{Former, Row, RowKind, Rows};

/// Before a row's reference in the journal.
pub const ROW: &str = "row/";
/// Between a row's reference and its identity, if another booking has the key of that reference.
pub const SECOND_KEY: char = '#';
/// Before the reference of opening money, which ends in `/` and the account's name.
pub const OPENING: &str = "opening/";

/// A payment, and the reference that stands for it.
#[derive(Debug, Clone)]
pub struct Item {
    /// Of its row or account.
    pub index: usize,
    pub reference: String,
    /// Digest of the payment without its id. It shows when a reference is used for another payment.
    /// It has the accounts' usual ids, which are known before they are opened.
    pub content: Hash,
    /// It gets its id when it is submitted.
    pub payment: Payment,
    /// How often the cluster has refused this reference. Each attempt has a key of its own.
    pub attempt: u16,
    /// The id of an earlier submission that can still execute.
    pub open_id: Option<PaymentId>,
    /// The payment that this refund names.
    pub original: Option<Original>,
    /// Whether a later refund names this payment.
    pub is_named: bool,
}

#[derive(Debug, Clone, Copy)]
pub enum Original {
    Paid(PaymentId),
    /// An earlier item of the same submission.
    Index(usize),
}

impl Item {
    /// `references` are that of the key, and that of the payment.
    pub fn of_row(
        index: usize,
        row: &Row,
        references: (&str, Reference),
        accounts: &[Account],
    ) -> Self {
        let usual = usual_payment(row, references.1, accounts);
        let (debit, credit) = (accounts[row.payer()].id, accounts[row.payee()].id);
        Self::new(index, [ROW, references.0].concat(), &usual, (debit, credit))
    }

    pub fn of_former(index: usize, former: &Former, rows: &Rows, accounts: &[Account]) -> Self {
        let reference = rows.formers.reference(former);
        Self::of_row(index, &former.row, (reference, reference_of(reference)), accounts)
    }

    pub fn of_opening(
        client: &Client,
        (index, account): (usize, &Account),
        reference: String,
        amount: Amount,
    ) -> Self {
        let sides = |id| (client.issuer_of(id, account.asset), id);
        let text = reference_of("opening");
        let usual = payment(PaymentKind::Issue, sides(account.usual), amount, account.asset, text);
        Self::new(index, reference, &usual, sides(account.id))
    }

    fn new(
        index: usize,
        reference: String,
        usual: &Payment,
        sides: (AccountId, AccountId),
    ) -> Self {
        Self {
            index,
            reference,
            content: content_of(usual),
            payment: Payment { debit: sides.0, credit: sides.1, ..*usual },
            attempt: 0,
            open_id: None,
            original: None,
            is_named: false,
        }
    }
}

/// The [`Item::content`] of a row.
pub fn content_of_row(row: &Row, reference: Reference, accounts: &[Account]) -> Hash {
    content_of(&usual_payment(row, reference, accounts))
}

fn usual_payment(row: &Row, reference: Reference, accounts: &[Account]) -> Payment {
    let (payer, payee) = (&accounts[row.payer()], &accounts[row.payee()]);
    let kind = match row.kind {
        RowKind::Payment => PaymentKind::Payment,
        RowKind::Refund => PaymentKind::Refund,
    };
    payment(kind, (payer.usual, payee.usual), row.amount, payer.asset, reference)
}

fn payment(
    kind: PaymentKind,
    (debit, credit): (AccountId, AccountId),
    amount: Amount,
    asset: AssetId,
    reference: Reference,
) -> Payment {
    let id = PaymentId::new(TimeMs::new(0), [0; 10]);
    Payment { id, kind, debit, credit, amount, asset, reference }
}

fn content_of(payment: &Payment) -> Hash {
    let after_id = &PaymentRecord::from(payment).to_bytes()[16..];
    Domain::Content.hash(after_id)
}
