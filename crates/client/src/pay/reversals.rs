//! Makes the request that reverses a transaction, or some of its legs.
//!
//! A leg for "the rest" names the sum that was reversed before it, and a leg for a given amount does not. So a
//! retry has the content of its first submission, while a key that was used for a part gets `key_reused`.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use thiserror::Error;
use tributary_chain::terms::{ProvedPayment, Reversal, ReversedLeg};
use tributary_ledger::reversible;

use super::refunds::NO_PROOF;
use super::transactions::{READS_AT_ONCE, anchor_of};
use crate::{
    AccountId, AccountName, Amount, AskError, BookedLeg, BookedTransaction, ChainId, Client,
    Funding, Key, LegRole, LookupError, Payment, PaymentId, Request, TransactionError,
    TransactionLeg, TransactionTerms,
};

/// Names legs of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LegChoice {
    /// All legs with this label.
    Label(AccountName),
    /// The leg with this id.
    Id(PaymentId),
}

/// What [`Client::reversal`] is to reverse. The default is the rest of every requested leg.
#[derive(Debug, Clone, Default)]
pub struct NewReversal {
    /// Each with an amount, or `None` for its rest. If it is empty, all but loans and the fees of policies.
    pub legs: Vec<(LegChoice, Option<Amount>)>,
    /// Whether those who pay back may use their credit lines.
    pub on_credit: bool,
    /// It must differ from the key of the original.
    pub key: Option<Key>,
    /// A new one by default.
    pub id: Option<PaymentId>,
}

/// No reversal was made. Nothing was submitted.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReversalError {
    /// The text says what to send instead.
    #[error("{0}")]
    Invalid(String),
    /// The original was not found.
    #[error(transparent)]
    Lookup(#[from] LookupError),
}

impl From<AskError> for ReversalError {
    fn from(error: AskError) -> Self {
        Self::Lookup(error.into())
    }
}

/// One leg to reverse.
#[derive(Debug, Clone, Copy)]
struct Chosen {
    /// Its index in the booked legs.
    number: usize,
    original: Payment,
    label: AccountName,
    /// Without one it is the rest, or the whole leg after [`with_rests`].
    amount: Option<Amount>,
    refunded_before: Option<Amount>,
}

impl Client {
    /// The request that reverses a transaction, split, payment, payout, transfer or top-up, all legs or none.
    /// `payer` is as for [`Client::find_transaction`]. For a retry, call this again with the same key.
    ///
    /// # Errors
    /// [`ReversalError`].
    pub async fn reversal(
        &self,
        of: PaymentId,
        payer: Option<AccountId>,
        wanted: &NewReversal,
    ) -> Result<Request, ReversalError> {
        let (chain, booked) = self.find_transaction(of, payer).await?;
        let (Some(account), Some(anchor)) = (booked.account, anchor_of(&booked)) else {
            return invalid(
                "this certificate may not read the transaction's submitted leg: send a refund or a new payment",
            );
        };
        let mut chosen = choose(&booked, of, &wanted.legs)?;
        if chosen.iter().any(|it| it.amount.is_none()) {
            // In this order, a first use that the sums include is always found.
            let sums = self.reversed_sums(&booked).await?;
            let first_use = self.legs_of_first_use(account, wanted).await?;
            chosen = with_rests(chosen, &sums, &first_use);
        }
        let mut reversal =
            Reversal { anchor: self.prove_reversible(chain, anchor).await?, originals: Vec::new() };
        let funding = if wanted.on_credit { Funding::Credit } else { Funding::Balance };
        let mut legs = Vec::new();
        for part in chosen.chunks(READS_AT_ONCE) {
            let reads =
                try_join_all(part.iter().map(|it| self.prove_reversible(chain, it.original)));
            for (ProvedPayment { record, receipt, path, .. }, it) in
                reads.await?.into_iter().zip(part)
            {
                let Chosen { original, label, refunded_before, .. } = *it;
                let (payer, payee, amount) =
                    (original.credit, original.debit, it.amount.unwrap_or(original.amount));
                legs.push(TransactionLeg { label, payer, payee, amount, funding });
                reversal.originals.push(ReversedLeg { record, receipt, path, refunded_before });
            }
        }
        let terms = TransactionTerms { account, legs, reversal: Some(Box::new(reversal)) };
        let request = match Request::of_transaction(terms, anchor.asset) {
            Ok(request) => request.with_reference(anchor.reference),
            Err(TransactionError::TwoShards(_)) => {
                return invalid(
                    "its customers are in two slots: return this transfer with a refund",
                );
            }
            Err(error) => return invalid(error.to_string()),
        };
        let request = wanted.key.into_iter().fold(request, Request::with_key);
        Ok(wanted.id.into_iter().fold(request, Request::with_id))
    }

    /// What was booked under the key, or else under the id.
    async fn legs_of_first_use(
        &self,
        account: AccountId,
        wanted: &NewReversal,
    ) -> Result<Vec<BookedLeg>, AskError> {
        let kept = match wanted.key {
            Some(key) => self.kept_key(key, account, account).await?,
            None => None,
        };
        let Some(id) = kept.map(|kept| kept.id).or(wanted.id) else { return Ok(Vec::new()) };
        Ok(self.transaction_of(account, id, None).await?.map(|it| it.legs).unwrap_or_default())
    }

    async fn prove_reversible(
        &self,
        chain: ChainId,
        leg: Payment,
    ) -> Result<ProvedPayment, ReversalError> {
        let proved = self.proved_payment(chain, leg.id).await?.ok_or(NO_PROOF)?;
        match reversible(&proved.record, &proved.receipt) {
            Some(_) => Ok(proved),
            None => invalid(
                "refunds, reversals, loans, repayments and withdrawals cannot be reversed: send a new payment",
            ),
        }
    }
}

fn invalid<T>(reason: impl Into<String>) -> Result<T, ReversalError> {
    Err(ReversalError::Invalid(reason.into()))
}

/// The legs to reverse, last first. `named` is the id by which the caller found the transaction.
fn choose(
    of: &BookedTransaction,
    named: PaymentId,
    wanted: &[(LegChoice, Option<Amount>)],
) -> Result<Vec<Chosen>, ReversalError> {
    let requested = of.legs.iter().enumerate().filter_map(|(number, leg)| {
        let LegRole::Requested { label, .. } = leg.role else { return None };
        Some(Chosen { number, original: leg.payment, label, amount: None, refunded_before: None })
    });
    match wanted {
        [] if named != of.id => {
            return invalid(format!(
                "{named} is one leg of {}: choose the legs, or reverse that id",
                of.id
            ));
        }
        [] if !of.is_complete => {
            return invalid("this certificate may not read all legs: choose the legs");
        }
        [] => return Ok(requested.rev().collect()),
        _ => {}
    }
    let mut chosen = BTreeMap::new();
    for &(choice, amount) in wanted {
        let all = requested.clone();
        let (name, legs): (_, Vec<_>) = match choice {
            LegChoice::Label(label) => {
                (label.to_string(), all.filter(|it| it.label == label).collect())
            }
            LegChoice::Id(id) => (id.to_string(), all.filter(|it| it.original.id == id).collect()),
        };
        if legs.is_empty() {
            return invalid(format!("{} has no leg {name}: read it for its labels and ids", of.id));
        }
        if legs.len() > 1 && amount.is_some() {
            return invalid(format!(
                "several legs have the label {name}: give the amount with a leg's id"
            ));
        }
        for leg in legs {
            if chosen.insert(leg.number, Chosen { amount, ..leg }).is_some() {
                return invalid(format!("the leg {name} is chosen twice: name it once"));
            }
        }
    }
    Ok(chosen.into_values().rev().collect())
}

/// Gives each leg without an amount what `first_use` has reversed of it, or else its rest. `sums` has an entry
/// for each booked leg.
fn with_rests(
    chosen: Vec<Chosen>,
    sums: &[Option<Amount>],
    first_use: &[BookedLeg],
) -> Vec<Chosen> {
    let open = chosen.iter().filter_map(|&leg| {
        if leg.amount.is_some() {
            return Some(leg);
        }
        let Payment { id, amount: whole, .. } = leg.original;
        let first = first_use.iter().find(
            |it| matches!(it.role, LegRole::Requested { reverses, .. } if reverses == Some(id)),
        );
        let rest = whole.checked_sub(sums[leg.number].unwrap_or_default());
        let amount = first.map(|it| it.payment.amount).or(rest).filter(|it| !it.is_zero())?;
        Some(Chosen { amount: Some(amount), refunded_before: whole.checked_sub(amount), ..leg })
    });
    let open: Vec<_> = open.collect();
    // With the whole amounts the chain says that nothing is left.
    if open.is_empty() { chosen } else { open }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AccountClass, AssetId, InstitutionId, PaymentDraft, Position, Slot, TimeMs};

    fn name(text: &str) -> AccountName {
        text.parse().expect("a name")
    }

    fn leg(label: &str, amount: u128, reverses: Option<PaymentId>) -> BookedLeg {
        let (label, slot) = (name(label), Slot::new(1).expect("a slot"));
        let [ann, dan] = [AccountClass::User, AccountClass::Hf]
            .map(|class| AccountId::named(class, InstitutionId::new(1), &label, slot));
        let payment =
            *PaymentDraft::between(ann, dan, Amount::new(amount), AssetId::new(1)).payment();
        let role = LegRole::Requested { label, funding: Funding::Balance, reverses };
        BookedLeg { position: Position::NONE, payment, role }
    }

    fn booked(legs: Vec<BookedLeg>) -> BookedTransaction {
        let (id, time) = (legs[0].payment.id, TimeMs::new(1));
        BookedTransaction { id, account: None, time, is_complete: true, legs }
    }

    #[test]
    fn each_requested_leg_is_chosen_at_most_once_and_the_last_comes_first() {
        let loan = BookedLeg { role: LegRole::Loan, ..leg("loan", 1, None) };
        let of = booked(vec![leg("fare", 9, None), leg("tip", 2, None), leg("tip", 3, None), loan]);
        let id = |number: usize| of.legs[number].payment.id;
        let [fare, tip] = ["fare", "tip"].map(|it| LegChoice::Label(name(it)));
        for (named, wanted, expected) in [
            (0, vec![], "[2, 1, 0]"),
            (1, vec![(tip, None), (fare, None)], "[2, 1, 0]"),
            (1, vec![], "is one leg of"),
            (0, vec![(LegChoice::Id(id(3)), None)], "has no leg"),
            (0, vec![(tip, Some(Amount::new(1)))], "several legs"),
            (0, vec![(tip, None), (LegChoice::Id(id(2)), None)], "twice"),
        ] {
            let numbers = choose(&of, id(named), &wanted)
                .map(|all| Vec::from_iter(all.iter().map(|it| it.number)));
            assert!(format!("{numbers:?}").contains(expected), "{wanted:?}: {numbers:?}");
        }
    }

    #[test]
    fn only_a_retry_of_the_rest_has_the_content_of_its_first_use() {
        let of = booked(vec![leg("fare", 9, None), leg("tip", 2, None)]);
        let back = |number: usize, amount| leg("back", amount, Some(of.legs[number].payment.id));
        // The sums of fare and tip, the first use, and the amount and earlier sum of each new leg.
        for (case, sums, first_use, expected) in [
            ("new", [4, 2], vec![], vec![Some((5, 4))]),
            ("retry", [9, 2], vec![back(0, 5)], vec![Some((5, 4))]),
            ("key of a part, which named no sum", [4, 2], vec![back(0, 4)], vec![Some((4, 5))]),
            ("key of the tip", [0, 2], vec![back(1, 2)], vec![Some((2, 0)), Some((9, 0))]),
            ("nothing left", [9, 2], vec![], vec![None, None]),
        ] {
            let sums = sums.map(|it| Some(Amount::new(it)));
            let legs = with_rests(choose(&of, of.id, &[]).unwrap(), &sums, &first_use);
            let made = legs.iter().map(|it| Some((it.amount?.get(), it.refunded_before?.get())));
            assert_eq!(Vec::from_iter(made), expected, "{case}");
        }
    }
}
