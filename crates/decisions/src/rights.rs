//! The rights to read and to write.
//!
//! A query that names an account is decided by the id alone, so a denial does not tell whether the
//! account exists. A query that names a payment is decided by the two accounts in its answer.

use std::fmt;

use tributary_chain::clearing::ClearingChange;
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::record::Record;
use tributary_chain::resolution::AdminAction;
use tributary_chain::{Action, Operation};
use tributary_ledger::clearing::Viewer;
use tributary_ledger::proof::OutcomeSubject;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, Detail, InstitutionId, OutcomeCode, Receipt,
};
use tributary_wire::query::{AnswerValue, HistoryEntry, PaymentFound, Query, Readers};
use tributary_wire::router::RouterRequest;

use crate::sdk::verdict::is_refused_unchecked;

/// Whether an institution can get this refusal, which a chain remembers, for any payer that it names.
#[must_use]
pub const fn needs_no_right(code: OutcomeCode) -> bool {
    is_refused_unchecked(code)
        || matches!(code, OutcomeCode::UnknownAsset | OutcomeCode::AmountOverflow)
}

/// For whom a query is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reader {
    Unrestricted,
    Institution(InstitutionId),
    Merchant(AccountId),
    /// Owns no account.
    Public,
}

impl Reader {
    /// Whether a router serves this request of a front-end. Only an institution writes.
    #[must_use]
    pub const fn may_request(self, request: &RouterRequest) -> bool {
        match request {
            RouterRequest::Hello
            | RouterRequest::Query { .. }
            | RouterRequest::QueryOfChains { .. }
            | RouterRequest::Cluster
            | RouterRequest::Clock
            | RouterRequest::Engines
            | RouterRequest::SentBatch { .. }
            | RouterRequest::KnownRules => true,
            RouterRequest::Salvage(_) => false,
            RouterRequest::Pay { .. }
            | RouterRequest::PayWithTerms { .. }
            | RouterRequest::Operate(_)
            | RouterRequest::Message(_)
            | RouterRequest::GatewayRuns { .. }
            | RouterRequest::ForgetGateways
            | RouterRequest::ValidatorKey { .. }
            | RouterRequest::Forward(_) => matches!(self, Self::Institution(_)),
        }
    }

    /// Rules before version 6 restrict only merchants.
    #[must_use]
    pub const fn under_rules(self, restricts_reads: bool) -> Self {
        if restricts_reads || matches!(self, Self::Merchant(_)) { self } else { Self::Unrestricted }
    }

    #[must_use]
    pub fn covers(self, account: AccountId) -> bool {
        match self {
            Self::Unrestricted => true,
            Self::Institution(own) => {
                account.institution() == own && account.class() != AccountClass::Control
            }
            Self::Merchant(own) => account == own,
            Self::Public => false,
        }
    }

    /// A party of one document reads the whole record, or it could not tell that none is left out.
    #[must_use]
    pub fn covers_record(self, record: &Record) -> bool {
        record.parties().any(|party| self.covers_institution(Some(party)))
    }

    /// The one of `succeeded` whose accounts the query names, or else this reader.
    #[must_use]
    pub fn or_succeeded(self, succeeded: &[Self], query: &Query) -> Self {
        let is_named = |other: &Self| match query {
            Query::Signers(account) => other.covers(*account),
            _ => other.check(query).is_ok() && self.check(query).is_err(),
        };
        succeeded.iter().copied().find(is_named).unwrap_or(self)
    }

    /// # Errors
    /// What the query names and this reader may not read.
    pub fn check(self, query: &Query) -> Result<(), String> {
        match query.info().readers {
            Readers::OfAccount(account) if self.covers(account) => Ok(()),
            Readers::OfAccount(account) => Err(format!("account {account}")),
            Readers::OfAccounts(all) => match all.iter().find(|it| !self.covers(**it)) {
                Some(account) => Err(format!("account {account}")),
                None => Ok(()),
            },
            Readers::OfInstitution(own) if self.covers_institution(Some(own)) => Ok(()),
            Readers::OfInstitution(other) => Err(format!("the accounts of institution {other}")),
            Readers::OfKeys(scopes) => {
                let mut owners = scopes.iter().map(|scope| scope.institution);
                match owners.find(|owner| !self.covers_institution(Some(*owner))) {
                    Some(other) => Err(format!("the keys of institution {other}")),
                    None => Ok(()),
                }
            }
            Readers::Institutions => match self {
                Self::Unrestricted | Self::Institution(_) => Ok(()),
                Self::Merchant(_) | Self::Public => Err("what is only for institutions".to_owned()),
            },
            // `narrow` decides, or the node filters a list before it cuts it into pages.
            Readers::Concerned => Ok(()),
            Readers::All => Ok(()),
        }
    }

    /// What this reader may see of the answer to a checked query; `None` for nothing. For an
    /// outcome, `submitter` is the institution that signed its batch.
    // tidy: long-function, it lists every kind of answer, so that none is forgotten
    #[must_use]
    pub fn narrow(
        self,
        mut value: AnswerValue,
        submitter: Option<InstitutionId>,
    ) -> Option<AnswerValue> {
        let either = |one, other| self.covers(one) || self.covers(other);
        let is_readable = match &mut value {
            AnswerValue::Payment(Some(found)) => self.narrow_found(found, submitter),
            AnswerValue::OutcomeProof(Some(proof)) => match &proof.subject {
                OutcomeSubject::Payment(record) if let Ok(payment) = record.parse() => {
                    (either(payment.debit, payment.credit) || self.covers_institution(submitter))
                        && !self.would_learn_too_much(&payment, &proof.receipt)
                }
                // Any institution can submit an order, and the account's own must be able to prove it.
                OutcomeSubject::Operation(Operation {
                    action: Action::Enforce(signed), ..
                }) if self == Self::Institution(signed.order.account.institution()) => true,
                _ => self.covers_institution(submitter),
            },
            AnswerValue::Events(events) | AnswerValue::EventsWithOlderLinks(events, _) => {
                events.entries.iter_mut().for_each(|entry| self.hide_detail(entry));
                true
            }
            AnswerValue::StuckSlots(stuck) => {
                // An id shows nothing: its payment is read by the reader's own rights.
                for slot in &mut stuck.slots {
                    slot.account.take_if(|account| !self.covers(*account));
                }
                true
            }
            AnswerValue::Signers(found) => {
                // An owner must not depend on its own institution to learn of a reset.
                let is_institution = matches!(self, Self::Institution(_));
                found.take_if(|it| {
                    !(self.covers(it.account) || is_institution && it.reset.is_some())
                });
                true
            }
            AnswerValue::Governance(view) => {
                self.hide_from_outsiders(
                    view.proposals.iter_mut().flat_map(|it| &mut it.0.resolution.actions),
                );
                true
            }
            AnswerValue::Acts(acts) => {
                self.hide_from_outsiders(acts.iter_mut().map(|it| &mut it.action));
                true
            }
            AnswerValue::Hold(Some(hold)) => either(hold.payer, hold.merchant),
            AnswerValue::Refunded(Some(payment)) => either(payment.payer, payment.merchant),
            AnswerValue::DocumentProof(proof) => {
                proof.take_if(|it| !either(it.payment.debit, it.payment.credit));
                true
            }
            AnswerValue::ExchangeProof(proof) => {
                proof.take_if(|it| {
                    !it.legs().any(|leg| either(leg.payment.debit, leg.payment.credit))
                });
                true
            }
            AnswerValue::Payment(None)
            | AnswerValue::Clearing(_)
            | AnswerValue::ClearingProof(_)
            | AnswerValue::Compliance(_)
            | AnswerValue::Records(_)
            | AnswerValue::RecordProof(_)
            | AnswerValue::OutcomeProof(None)
            | AnswerValue::Hold(None)
            | AnswerValue::Refunded(None)
            | AnswerValue::Status(_)
            | AnswerValue::Committee(_)
            | AnswerValue::Engine(_)
            | AnswerValue::Account(_)
            | AnswerValue::Proxy(_)
            | AnswerValue::Merchant(_)
            | AnswerValue::Merchants(_)
            | AnswerValue::History(_)
            | AnswerValue::Totals(_)
            | AnswerValue::AccountIds(_)
            | AnswerValue::Books(_)
            | AnswerValue::Channels(_)
            | AnswerValue::Settlement(_)
            | AnswerValue::StateProof(_)
            | AnswerValue::RoutesProof(_)
            | AnswerValue::Shape(_)
            | AnswerValue::Validators(_)
            | AnswerValue::Epochs(_)
            | AnswerValue::ShapeProof(_)
            | AnswerValue::TopologyProof(_)
            | AnswerValue::Blocks(_)
            | AnswerValue::BlockProof(_)
            | AnswerValue::ReceiptPath(_)
            | AnswerValue::Assets(_)
            | AnswerValue::Institutions(_)
            | AnswerValue::KnownRules(_)
            | AnswerValue::Rules(_)
            | AnswerValue::SettlementInterval(_)
            | AnswerValue::Inventory(_)
            | AnswerValue::Needed(_)
            | AnswerValue::Holds(_)
            | AnswerValue::Key(_)
            | AnswerValue::Keys(_)
            | AnswerValue::RefundedExchange(_)
            | AnswerValue::SlotCounts(_)
            | AnswerValue::VoidedHolds(_)
            | AnswerValue::Transactions(_)
            | AnswerValue::Escrows(_)
            | AnswerValue::CreditLines(_)
            | AnswerValue::MerchantProfiles(_)
            | AnswerValue::Withheld => true,
        };
        is_readable.then_some(value)
    }

    /// Whether this is a refusal that a stranger has caused with no right over the payer. The reader
    /// could take it for the outcome of a payment of its own.
    #[must_use]
    pub fn ignores(self, payment: &Payment, code: OutcomeCode, submitter: InstitutionId) -> bool {
        let is_own = match self {
            Self::Merchant(own) => own.institution() == submitter,
            _ => self.covers_institution(Some(submitter)),
        };
        // Anybody can cancel a record as a capture or exchange of its own, since those terms are unchecked.
        let is_unchecked = needs_no_right(code) || code == OutcomeCode::RegistryConflict;
        is_unchecked && !is_own && submitter != payment.debit.institution()
    }

    /// Returns whether this reader may see the outcome at all.
    fn narrow_found(self, found: &mut PaymentFound, submitter: Option<InstitutionId>) -> bool {
        let Some(payment) = &found.payment else { return self.covers_institution(submitter) };
        if submitter.is_some_and(|it| self.ignores(payment, found.receipt.code, it)) {
            return false;
        }
        if self.would_learn_too_much(payment, &found.receipt) {
            found.receipt = Receipt::repeating(found.receipt.code, found.position);
        }
        self.covers(payment.debit)
            || self.covers(payment.credit)
            || self.covers_institution(submitter)
    }

    fn covers_institution(self, institution: Option<InstitutionId>) -> bool {
        self == Self::Unrestricted || Some(self) == institution.map(Self::Institution)
    }

    /// Members vote on all opening positions and on the rules of policies, so only they and auditors see them.
    fn hide_from_outsiders<'a>(self, actions: impl Iterator<Item = &'a mut AdminAction>) {
        for action in actions.filter(|_| matches!(self, Self::Merchant(_) | Self::Public)) {
            if let AdminAction::ChangeClearing(change) = action
                && let ClearingChange::EnterOpening(opening) = &mut **change
            {
                opening.assets.clear();
            }
            if let AdminAction::ChangeCompliance(change) = action
                && let ComplianceChange::Publish(version) = &mut **change
            {
                version.rules.clear();
            }
        }
    }

    fn hide_detail(self, HistoryEntry { payment, receipt, .. }: &mut HistoryEntry) {
        if self.would_learn_too_much(payment, receipt) {
            receipt.detail = Amount::ZERO;
        }
    }

    /// Whether the detail is the balance, the rule or the fee of an account that this reader may not read.
    fn would_learn_too_much(self, payment: &Payment, receipt: &Receipt) -> bool {
        match (receipt.detail(), receipt.code) {
            (Detail::Rule(_), OutcomeCode::CreditAccountFrozen) => !self.covers(payment.credit),
            (Detail::Available(_) | Detail::Rule(_) | Detail::Fee(_), _) => {
                !self.covers(payment.debit)
            }
            _ => false,
        }
    }
}

impl From<Reader> for Viewer {
    fn from(reader: Reader) -> Self {
        match reader {
            Reader::Unrestricted => Self::Auditor,
            Reader::Institution(own) => Self::Institution(own),
            Reader::Merchant(_) | Reader::Public => Self::Public,
        }
    }
}

impl fmt::Display for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unrestricted => f.write_str("an auditor"),
            Self::Institution(institution) => write!(f, "institution {institution}"),
            Self::Merchant(account) => write!(f, "merchant {account}"),
            Self::Public => f.write_str("a node or relay"),
        }
    }
}

#[cfg(test)]
mod tests {
    use tributary_ledger::{Hold, KeyScope, RefundedPayment};
    use tributary_types::{AssetId, PaymentId, PaymentKind, Position, Reference, Slot, TimeMs};

    use super::*;

    fn account(class: AccountClass, name: &str) -> AccountId {
        let slot = Slot::new(1).unwrap();
        AccountId::named(class, InstitutionId::new(1), &name.parse().unwrap(), slot)
    }

    /// Which of these pass: the accounts' institution, another one, the shop, another merchant, a
    /// relay, an auditor.
    fn allowed(passes: impl Fn(Reader) -> bool) -> String {
        let [shop, other] = ["shop", "other"].map(|name| account(AccountClass::Hf, name));
        let readers = [
            Reader::Institution(shop.institution()),
            Reader::Institution(InstitutionId::MAX),
            Reader::Merchant(shop),
            Reader::Merchant(other),
            Reader::Public,
            Reader::Unrestricted,
        ];
        readers.into_iter().map(|reader| if passes(reader) { 'y' } else { '-' }).collect()
    }

    #[test]
    fn each_reader_gets_what_concerns_it() {
        let (payer, merchant) =
            (account(AccountClass::User, "ann"), account(AccountClass::Hf, "shop"));
        let key =
            KeyScope { institution: payer.institution(), debit: payer, credit: merchant, hash: 1 };
        let foreign_key = KeyScope { institution: InstitutionId::MAX, ..key };
        for (query, before_upgrade, after) in [
            (Query::Account(payer), "yy--yy", "y----y"),
            (Query::Holds { account: payer, after: None }, "yy--yy", "y----y"),
            (Query::Key(key), "yy--yy", "y----y"),
            (Query::Keys(vec![key]), "yy--yy", "y----y"),
            (Query::Keys(vec![key, foreign_key]), "yy--yy", "-----y"),
            (Query::Proxy(merchant), "yyy-yy", "y-y--y"),
            (Query::Totals { merchant, times: vec![], last: <_>::default() }, "yyy-yy", "y-y--y"),
            (Query::CreditLines(vec![merchant, payer]), "yy--yy", "y----y"),
            (Query::AccountIds(vec![merchant, payer]), "yy--yy", "y----y"),
            (
                Query::SlotCounts { from: <_>::default(), before: <_>::default() },
                "yy--yy",
                "yy---y",
            ),
            (Query::Channels, "yyyyyy", "yyyyyy"),
        ] {
            let under = |rules| allowed(|reader| reader.under_rules(rules).check(&query).is_ok());
            assert_eq!([under(false), under(true)], [before_upgrade, after], "{query:?}");
        }
        let time = TimeMs::new(1);
        let (id, amount, asset) = (PaymentId::new(time, [1; 10]), Amount::new(5), AssetId::new(1));
        let hold = Hold { id, payer, merchant, asset, amount, remaining: amount, until: time };
        let refunded = RefundedPayment { id, payer, merchant, refunded: amount, paid: time };
        for value in [AnswerValue::Hold(Some(hold)), AnswerValue::Refunded(Some(refunded))] {
            assert_eq!(allowed(|reader| reader.narrow(value.clone(), None).is_some()), "y-y--y");
        }
    }

    #[test]
    fn a_refusal_that_a_stranger_has_caused_is_not_shown_to_the_parties_that_it_names() {
        let (debit, credit) =
            (account(AccountClass::User, "ann"), account(AccountClass::Hf, "shop"));
        let (time, amount, asset) = (TimeMs::new(1), Amount::new(5), AssetId::new(1));
        let (id, kind, reference) =
            (PaymentId::new(time, [1; 10]), PaymentKind::Payment, Reference::default());
        let payment = Some(Payment { id, kind, debit, credit, amount, asset, reference });
        for (code, submitter, expected) in [
            (OutcomeCode::KindMismatch, debit.institution(), "y-y--y"),
            (OutcomeCode::KindMismatch, InstitutionId::MAX, "-y---y"),
            (OutcomeCode::UnknownAsset, InstitutionId::MAX, "-y---y"),
            (OutcomeCode::RegistryConflict, debit.institution(), "y-y--y"),
            (OutcomeCode::RegistryConflict, InstitutionId::MAX, "-y---y"),
            (OutcomeCode::DebitAccountFrozen, InstitutionId::MAX, "yyy--y"),
        ] {
            let (receipt, position) = (Receipt::refused(code, Amount::ZERO), Position::NONE);
            let value =
                AnswerValue::Payment(Some(PaymentFound { payment, receipt, position, time }));
            assert_eq!(
                allowed(|it| it.narrow(value.clone(), Some(submitter)).is_some()),
                expected,
                "{code}"
            );
        }
    }
}
