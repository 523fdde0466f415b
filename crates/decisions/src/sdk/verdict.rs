//! The status of one id, computed from the answers of all chains.
//!
//! The chain that executes a payment decides its outcome. Another chain can know the same id too:
//! as the payee's chain of a transfer, or because it refused the payment.
//!
//! An id that no chain knows can still execute while the block time of any chain is within the id's
//! window. The block time of an idle chain stands still. So the status depends on the chains' own
//! clocks, never on this machine's.
//!
//! An id is unique on one chain only. An institution that knows an id can submit another payment
//! under it on another chain. So the status of a payment is found by its content, not only by its
//! id. If only the id is known, a payment that moved money comes first, and the report lists the
//! others.

use serde::{Serialize, Serializer};
use tributary_routing::{RouteTable, route, route_account, routing_account};
use tributary_types::payment::Payment;
use tributary_types::{ChainId, OutcomeClass, OutcomeCode, PaymentId, Position, Receipt, TimeMs};
use tributary_wire::query::PaymentFound;

/// The answer of one chain about an id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainAnswer {
    /// The chain that answered.
    pub chain: ChainId,
    /// The chain's block time at the answer.
    pub time: TimeMs,
    /// The payment and its outcome; `None` if the chain has none.
    pub found: Option<PaymentFound>,
}

/// An outcome and its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LocatedOutcome {
    /// The chain that has the outcome.
    pub chain: ChainId,
    /// Block and index of the outcome.
    pub position: Position,
    /// Time of the block.
    pub time: TimeMs,
    /// The outcome itself.
    pub receipt: Receipt,
}

impl LocatedOutcome {
    /// The outcome that a chain has found.
    #[must_use]
    pub const fn new(chain: ChainId, found: &PaymentFound) -> Self {
        Self { chain, position: found.position, time: found.time, receipt: found.receipt }
    }
}

/// The old name of [`LocatedOutcome`].
#[deprecated(note = "renamed: use `LocatedOutcome`")]
pub type Located = LocatedOutcome;

/// The status of a payment or operation.
///
/// These five cases are all that there are. Match them without `_`: then the compiler checks that
/// each one is handled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "verdict")]
pub enum Verdict {
    /// Executed. This is final.
    Committed(LocatedOutcome),
    /// Refused. This is final: no money moved, or it came back.
    Refused(LocatedOutcome),
    /// Not final yet: it waits for the merchant's money, or is on its way to another chain.
    Pending(LocatedOutcome),
    /// It was never executed and never will be: no chain knows it, and its id has expired on every
    /// chain.
    NeverExecuted,
    /// No chain knows it yet. It can still execute on `chains` until their block time is later than
    /// `until`.
    NotSeen {
        /// The last block time at which it can execute.
        until: TimeMs,
        /// The chains that have not passed that time.
        chains: Vec<ChainId>,
    },
}

impl Verdict {
    /// The outcome, if a chain has one.
    #[must_use]
    pub const fn outcome(&self) -> Option<&LocatedOutcome> {
        match self {
            Self::Committed(at) | Self::Refused(at) | Self::Pending(at) => Some(at),
            Self::NeverExecuted | Self::NotSeen { .. } => None,
        }
    }
}

/// A [`Verdict`] and the payment that it is about.
///
/// As JSON it has the field `verdict`, with the fields of the [`LocatedOutcome`] beside it. If the
/// verdict is [`Verdict::NeverExecuted`], it also has `"never_executed": true`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PaymentReport {
    /// The id that was asked about.
    pub id: PaymentId,
    /// The payment; `None` if no chain knows it, or if the id is of an operation.
    pub payment: Option<Payment>,
    /// The status of the payment or operation.
    #[serde(flatten, serialize_with = "with_never_executed")]
    pub verdict: Verdict,
    /// Other payments with the same id, on other chains.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Payment>,
    /// Only the id was asked for, and another institution has sent this payment. So the verdict says
    /// nothing about a payment that you have sent under the id.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_foreign: bool,
}

impl PaymentReport {
    /// A report with these fields.
    #[must_use]
    pub const fn new(
        id: PaymentId,
        payment: Option<Payment>,
        verdict: Verdict,
        others: Vec<Payment>,
    ) -> Self {
        Self { id, payment, verdict, others, is_foreign: false }
    }
}

/// Writes the verdict, and beside it `never_executed: true` if that is certain.
fn with_never_executed<S: Serializer>(verdict: &Verdict, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Fields<'a> {
        #[serde(flatten)]
        verdict: &'a Verdict,
        #[serde(skip_serializing_if = "Option::is_none")]
        never_executed: Option<bool>,
    }
    let never_executed = matches!(verdict, Verdict::NeverExecuted).then_some(true);
    Fields { verdict, never_executed }.serialize(serializer)
}

/// Determines the status of an id, or of the payment `wanted` under that id. `answers` must have an
/// answer of every chain. `window_back_ms` is the parameter `id_window_back_ms` of the genesis.
#[must_use]
pub fn judge(
    id: PaymentId,
    wanted: Option<&Payment>,
    answers: &[ChainAnswer],
    routes: &RouteTable,
    window_back_ms: u64,
) -> PaymentReport {
    let known_outcome = |answer: &ChainAnswer| {
        answer.found.clone().map(|found| KnownOutcome { chain: answer.chain, found })
    };
    let mut known: Vec<KnownOutcome> = answers.iter().filter_map(known_outcome).collect();
    known.retain(|it| !it.is_stray(answers, routes, id.time().plus_ms(window_back_ms)));
    let is_wanted =
        |known: &&KnownOutcome| wanted.is_none_or(|it| known.found.payment == Some(*it));
    // Ranks compare only outcomes of the same content, because the payer may have migrated. An execution
    // beats a refusal: the new chain may have refused, for wrong terms, what the old one executed.
    let decides = |it: &&KnownOutcome| {
        let mut same = known.iter().filter(|other| other.found.payment == it.found.payment);
        let code = |of: &KnownOutcome| of.found.receipt.code;
        let is_executed =
            same.clone().map(code).any(|code| code.is_committed() || code.is_hold_or_void());
        let rank = |of: &KnownOutcome| (is_executed && code(of).is_refused(), of.rank(routes));
        same.all(|other| rank(it) <= rank(other))
    };
    let order = |it: &&KnownOutcome| {
        (it.found.payment.is_none() || it.found.receipt.code.is_refused(), it.rank(routes))
    };
    let decisive = known.iter().filter(is_wanted).filter(decides).min_by_key(order);
    let payment = decisive.and_then(|decisive| decisive.found.payment);
    let mut others: Vec<Payment> = Vec::new();
    for other in known.iter().filter_map(|known| known.found.payment) {
        if Some(other) != payment && !others.contains(&other) {
            others.push(other);
        }
    }
    let Some(decisive) = decisive else {
        let verdict = judge_unknown(id, answers, window_back_ms);
        return PaymentReport::new(id, payment, verdict, others);
    };
    // A transfer in transit is committed once the payee's chain has credited it.
    let credited = known.iter().find(|other| {
        let in_transit = decisive.found.receipt.code == OutcomeCode::InTransit;
        in_transit && other.found.payment == payment && other.found.receipt.code.is_committed()
    });
    let KnownOutcome { chain, found } = credited.unwrap_or(decisive);
    let located = LocatedOutcome::new(*chain, found);
    let verdict = match located.receipt.code.class() {
        OutcomeClass::Committed => Verdict::Committed(located),
        OutcomeClass::Pending => Verdict::Pending(located),
        OutcomeClass::Refused | OutcomeClass::Expired | OutcomeClass::NotAccepted(_) => {
            Verdict::Refused(located)
        }
        // Neither pays anything.
        OutcomeClass::Held | OutcomeClass::Voided => Verdict::Refused(located),
    };
    PaymentReport::new(id, payment, verdict, others)
}

/// Whether a chain remembers this refusal without a check of the sender or the chain. So any
/// institution can get it for a copy of another's payment.
#[must_use]
pub const fn is_refused_unchecked(code: OutcomeCode) -> bool {
    matches!(code, OutcomeCode::AmountZero | OutcomeCode::KindMismatch | OutcomeCode::SameAccount)
}

/// What one chain knows about the id.
struct KnownOutcome {
    chain: ChainId,
    found: PaymentFound,
}

impl KnownOutcome {
    /// Whether this is a refusal that any institution can get for the payment on any chain, while the
    /// payment's own chain can still execute it. `until` is the end of the id's window.
    fn is_stray(&self, answers: &[ChainAnswer], routes: &RouteTable, until: TimeMs) -> bool {
        let own = self
            .found
            .payment
            .map(|it| route_account(routing_account(it.debit, it.credit), routes));
        is_refused_unchecked(self.found.receipt.code)
            && answers
                .iter()
                .any(|it| Some(it.chain) == own && it.found.is_none() && it.time <= until)
    }

    /// The outcome with the lowest rank decides.
    ///
    /// - The chain that executes the payment comes first. If several chains have different payments
    ///   under the id, each can be such a chain. Then one that did not refuse comes first.
    /// - For an operation, or if the routes have changed since, no chain is known to execute it.
    ///   Then the order is: committed, pending, refused.
    /// - A chain that only refused the payment as that of another chain comes last.
    fn rank(&self, routes: &RouteTable) -> (u8, bool) {
        let code = self.found.receipt.code;
        let payment = self.found.payment.as_ref();
        let executes = payment
            .and_then(|payment| route(payment, routes).ok())
            .is_some_and(|chain| chain == self.chain);
        let rank = match code {
            OutcomeCode::Moved | OutcomeCode::WrongChain => 4,
            _ if executes => 0,
            _ if code.is_committed() => 1,
            _ if code.is_pending() => 2,
            _ => 3,
        };
        (rank, !code.is_committed() && !code.is_pending())
    }
}

fn judge_unknown(id: PaymentId, answers: &[ChainAnswer], window_back_ms: u64) -> Verdict {
    let until = id.time().plus_ms(window_back_ms);
    let open = answers.iter().filter(|answer| answer.time <= until);
    let chains: Vec<ChainId> = open.map(|answer| answer.chain).collect();
    if chains.is_empty() { Verdict::NeverExecuted } else { Verdict::NotSeen { until, chains } }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tributary_types::{
        AccountClass, AccountId, AccountName, Amount, AssetId, BlockHeight, InstitutionId,
        PaymentKind, Reference, Slot,
    };

    const ID_TIME: TimeMs = TimeMs::new(1_000_000);
    const WINDOW_BACK_MS: u64 = 600_000;

    fn id() -> PaymentId {
        PaymentId::new(ID_TIME, [1; 10])
    }

    fn routes() -> RouteTable {
        RouteTable::even(1, &[ChainId::new(1), ChainId::new(2)], ChainId::new(9)).unwrap()
    }

    /// A transfer from a payer on chain 1 to a payee on chain 2.
    fn transfer() -> Payment {
        let account = |name: &str, slot| {
            let name: AccountName = name.parse().unwrap();
            let slot = Slot::new(slot).unwrap();
            AccountId::named(AccountClass::User, InstitutionId::new(1), &name, slot)
        };
        Payment {
            id: id(),
            kind: PaymentKind::Transfer,
            debit: account("payer", 0),
            credit: account("payee", Slot::COUNT - 1),
            amount: Amount::new(5),
            asset: AssetId::new(1),
            reference: Reference::default(),
        }
    }

    fn check(codes: [Option<OutcomeCode>; 3], time: u64) -> (Option<u16>, Verdict) {
        let chains = [1, 2, 9].map(ChainId::new);
        let answers = chains.into_iter().zip(codes).map(|(chain, code)| {
            let found = code.map(|code| PaymentFound {
                payment: Some(transfer()),
                receipt: Receipt::refused(code, Amount::ZERO),
                position: Position::new(BlockHeight::new(3), 0).unwrap(),
                time: TimeMs::new(time),
            });
            ChainAnswer { chain, time: TimeMs::new(time), found }
        });
        let report = judge(id(), None, &answers.collect::<Vec<_>>(), &routes(), WINDOW_BACK_MS);
        let chain = match &report.verdict {
            Verdict::Committed(at) | Verdict::Refused(at) | Verdict::Pending(at) => {
                Some(at.chain.get())
            }
            Verdict::NeverExecuted | Verdict::NotSeen { .. } => None,
        };
        (chain, report.verdict)
    }

    #[test]
    fn json_says_never_executed_only_where_that_is_certain() {
        let routes = routes();
        let json = |time| {
            let answer = ChainAnswer { chain: ChainId::new(1), time, found: None };
            let report = judge(id(), None, &[answer], &routes, WINDOW_BACK_MS);
            serde_json::to_value(report).unwrap()
        };
        let until = ID_TIME.plus_ms(WINDOW_BACK_MS);
        let expected = serde_json::json!({
            "id": id(), "payment": null, "verdict": "never_executed", "never_executed": true,
        });
        assert_eq!(json(until.plus_ms(1)), expected);
        let expected = serde_json::json!({
            "id": id(), "payment": null, "verdict": "not_seen", "until": until, "chains": [1],
        });
        assert_eq!(json(until), expected);
    }

    #[test]
    fn the_executing_chain_decides() {
        use OutcomeCode::{Committed, InsufficientFunds, Moved};
        let (chain, verdict) = check([Some(InsufficientFunds), Some(Moved), None], 0);
        assert!(matches!((chain, verdict), (Some(1), Verdict::Refused(_))));
        let (chain, verdict) = check([Some(Moved), Some(Committed), None], 0);
        assert!(matches!((chain, verdict), (Some(2), Verdict::Committed(_))));
    }

    #[test]
    fn a_refusal_by_the_payers_present_chain_does_not_hide_that_its_former_chain_has_paid() {
        use OutcomeCode::{Committed, KindMismatch};
        let (chain, verdict) = check([Some(KindMismatch), Some(Committed), None], 0);
        assert!(matches!((chain, verdict), (Some(2), Verdict::Committed(_))));
    }

    #[test]
    fn a_refused_copy_on_another_chain_is_not_final_while_the_payment_can_execute() {
        let (copy, until) = (Some(OutcomeCode::KindMismatch), ID_TIME.get() + WINDOW_BACK_MS);
        assert!(matches!(check([None, copy, None], until).1, Verdict::NotSeen { .. }));
        assert!(matches!(check([None, copy, None], until + 1).1, Verdict::Refused(_)));
        assert!(matches!(check([copy, None, None], until).1, Verdict::Refused(_)));
    }

    #[test]
    fn a_transfer_in_transit_is_committed_once_the_payees_chain_has_credited_it() {
        use OutcomeCode::{Committed, InTransit, UnknownCreditAccount};
        let (chain, verdict) = check([Some(InTransit), Some(Committed), None], 0);
        assert!(matches!((chain, verdict), (Some(2), Verdict::Committed(_))));
        let (chain, verdict) = check([Some(InTransit), Some(UnknownCreditAccount), None], 0);
        assert!(matches!((chain, verdict), (Some(1), Verdict::Pending(_))));
        let (chain, verdict) = check([Some(InTransit), None, None], 0);
        assert!(matches!((chain, verdict), (Some(1), Verdict::Pending(_))));
    }

    /// The report about a payment, or about its id alone, after another payment under the same id
    /// was refused on a chain with a lower number.
    fn judge_beside_another(wanted: Option<Payment>, code: Option<OutcomeCode>) -> PaymentReport {
        let (payment, other) = shadowed();
        let found = |payment, code| PaymentFound {
            payment: Some(payment),
            receipt: Receipt::refused(code, Amount::ZERO),
            position: Position::new(BlockHeight::new(3), 0).unwrap(),
            time: ID_TIME,
        };
        let time = ID_TIME.plus_ms(WINDOW_BACK_MS + 1);
        let answer = |chain, found| ChainAnswer { chain: ChainId::new(chain), time, found };
        let answers = [
            answer(1, Some(found(other, OutcomeCode::AmountZero))),
            answer(2, code.map(|code| found(payment, code))),
            answer(9, None),
        ];
        judge(id(), wanted.as_ref(), &answers, &routes(), WINDOW_BACK_MS)
    }

    /// A payment on chain 2, and another one with its id on chain 1.
    fn shadowed() -> (Payment, Payment) {
        let Payment { debit, credit, .. } = transfer();
        let payment = Payment { debit: credit, credit: debit, ..transfer() };
        (payment, Payment { amount: Amount::ZERO, ..transfer() })
    }

    #[test]
    fn another_payment_under_the_same_id_does_not_change_the_status() {
        let (payment, other) = shadowed();
        for wanted in [None, Some(payment)] {
            let report = judge_beside_another(wanted, Some(OutcomeCode::Committed));
            assert!(matches!(&report.verdict, Verdict::Committed(at) if at.chain.get() == 2));
            assert_eq!((report.payment, report.others), (Some(payment), vec![other]));
        }
        let report = judge_beside_another(Some(payment), None);
        assert_eq!((report.verdict, report.payment), (Verdict::NeverExecuted, None));
    }

    #[test]
    fn another_payment_under_the_same_id_does_not_complete_a_transfer() {
        let found = |payment, code| PaymentFound {
            payment: Some(payment),
            receipt: Receipt::refused(code, Amount::ZERO),
            position: Position::new(BlockHeight::new(3), 0).unwrap(),
            time: ID_TIME,
        };
        let other = Payment { amount: Amount::new(1), ..transfer() };
        let outcomes =
            [found(transfer(), OutcomeCode::InTransit), found(other, OutcomeCode::Committed)];
        let answers = (1..).zip(outcomes).map(|(chain, found)| ChainAnswer {
            chain: ChainId::new(chain),
            time: ID_TIME,
            found: Some(found),
        });
        let answers: Vec<_> = answers.collect();
        let report = judge(id(), Some(&transfer()), &answers, &routes(), WINDOW_BACK_MS);
        assert!(matches!(report.verdict, Verdict::Pending(at) if at.chain.get() == 1));
    }

    #[test]
    fn an_unknown_id_never_executes_once_it_has_expired_on_every_chain() {
        let until = ID_TIME.plus_ms(WINDOW_BACK_MS);
        let (_, verdict) = check([None; 3], until.get());
        let chains = [1, 2, 9].map(ChainId::new).to_vec();
        assert_eq!(verdict, Verdict::NotSeen { until, chains });
        assert_eq!(check([None; 3], until.get() + 1).1, Verdict::NeverExecuted);
    }
}
