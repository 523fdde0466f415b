//! Holders of certificates ask for their own and for foreign things, and try to write. The
//! production code decides, as in a node and a router.
//!
//! A question takes no time. It goes to any running replica, also one that is behind.

use std::ops::Range;

use tributary_chain::Batch;
use tributary_chain::batch::SealedBatch;
use tributary_decisions::rights::Reader;
use tributary_ledger::sealed::Search;
use tributary_ledger::{KeyScope, Ledger};
use tributary_routing::route_account;
use tributary_types::{AccountId, Detail, InstitutionId};
use tributary_wire::Canonical;
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::RouterRequest;

use crate::archive::{Archive, ArchivedPayment};
use crate::check::rights::{Holder, Topic};
use crate::cluster::{BANK, SHOPS};
use crate::context::Context;
use crate::node::Node;
use crate::orders::Item;
use crate::runtime::prng::{Chance, Prng};
use crate::workload::every_merchant;

/// A merchant's certificate is for an account of the payment that the question is about.
const IS_PARTY: Chance = Chance::percent(50);
const WRITES: Chance = Chance::percent(10);
/// In a run with policies, an institution asks for the newest refusal by a rule between two of them.
const ABOUT_RULE: Chance = Chance::percent(60);
/// Numbers of the kinds in [`Readers::some_question`].
const ANY_QUESTION: Range<u64> = 0..12;
const ABOUT_OUTCOME: Range<u64> = 7..11;
/// Questions are about the newest payments, whose holds and refunds are still kept.
const RECENT_MAX: usize = 16;

pub struct Readers {
    prng: Prng,
    merchants: Vec<AccountId>,
}

/// A query with the answer that a node finds before it applies the rights.
struct Question {
    query: Query,
    value: AnswerValue,
    topic: Topic,
}

impl Readers {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { prng: Prng::new(seed).fork("readers"), merchants: every_merchant().collect() }
    }

    /// One holder sends one request.
    pub fn act(&mut self, nodes: &[Node], context: &mut Context) -> Option<()> {
        let Archive { paid, holds, unpaid, others, .. } = &context.archive;
        let list = *self.prng.pick(&[paid, holds, unpaid, others])?;
        let mut about = self.prng.pick(&list[list.len().saturating_sub(RECENT_MAX)..])?.clone();
        let mut holder = self.some_holder(&about)?;
        let mut kinds = ANY_QUESTION;
        if context.scenario.policies && self.prng.happens(ABOUT_RULE) {
            let mut newest = self.prng.pick(&[unpaid, others])?.iter().rev();
            let names_rule = |it: &&ArchivedPayment| {
                matches!(it.receipt.detail(), Detail::Rule(_))
                    && !it.payment.debit.has_sponsor_of(it.payment.credit)
            };
            about = newest.find(names_rule)?.clone();
            (holder, kinds) =
                (Holder::Institution(*self.prng.pick(&[BANK, SHOPS])?), ABOUT_OUTCOME);
        }
        let reader = match holder {
            Holder::Institution(institution) => Reader::Institution(institution),
            Holder::Merchant(account) => Reader::Merchant(account),
            Holder::Auditor => Reader::Unrestricted,
        };
        if self.prng.happens(WRITES) {
            let is_served = reader.may_request(&self.some_write(context)?);
            context.checks.wrote(holder, is_served);
            return Some(());
        }
        // Where the payer is now, or where the merchant has its proxy or its balance.
        let account = *self.prng.pick(&[about.payment.debit, about.payment.credit])?;
        let hosted = nodes.iter().flat_map(|node| node.hosted.values());
        let ledgers = hosted.map(|it| it.replica.ledger()).filter(|it| has(it, account));
        let ledgers = ledgers.filter(|it| !it.has_missing_sealed());
        let ledger = *self.prng.pick(&ledgers.collect::<Vec<_>>())?;
        let Question { query, value, mut topic } =
            self.some_question(kinds, &about, account, ledger)?;
        topic.has_moved = ledger.account(&account).is_some()
            && route_account(account, &context.cluster.genesis.routes) != ledger.chain();
        let request = RouterRequest::Query { chain: ledger.chain(), query: query.clone() };
        let is_served = reader.may_request(&request);
        let reader = reader.under_rules(ledger.restricts_reads());
        let may_ask = is_served && reader.check(&query).is_ok();
        let shown = may_ask.then(|| reader.narrow(value, topic.submitter)).flatten();
        context.checks.was_shown(holder, ledger.rules().version, &topic, &query, shown.as_ref());
        Some(())
    }

    fn some_holder(&mut self, about: &ArchivedPayment) -> Option<Holder> {
        let parties = [about.payment.debit, about.payment.credit];
        let party = parties.into_iter().find(|it| self.merchants.contains(it));
        let party = party.filter(|_| self.prng.happens(IS_PARTY));
        let merchant = party.or_else(|| self.prng.pick(&self.merchants).copied())?;
        let institution = *self.prng.pick(&[BANK, SHOPS, InstitutionId::MAX])?;
        let holders = [Holder::Institution(institution), Holder::Merchant(merchant)];
        Some(
            self.prng
                .pick(&holders)
                .copied()
                .filter(|_| self.prng.below(5) > 0)
                .unwrap_or(Holder::Auditor),
        )
    }

    /// The newest order of a front-end, in one of the requests that can carry it.
    fn some_write(&mut self, context: &Context) -> Option<RouterRequest> {
        let order =
            context.orders.get(u32::try_from(context.orders.len()).ok()?.checked_sub(1)?)?;
        let mut batch = Batch::empty(order.chain, order.institution);
        match &order.item {
            Item::Pay(record, _) => batch.payments.push(*record),
            Item::Do(operation) => batch.operations.push(operation.clone()),
        }
        let sealed = SealedBatch::from(&batch);
        let (payments, owner_signatures) = (Canonical(batch.payments), Canonical(Vec::new()));
        Some(match self.prng.below(3) {
            0 => RouterRequest::Forward(Canonical(sealed)),
            _ if payments.0.is_empty() => RouterRequest::Operate(Canonical(batch.operations)),
            1 => RouterRequest::Pay { payments, owner_signatures },
            _ => RouterRequest::PayWithTerms {
                payments,
                owner_signatures,
                terms: Canonical(batch.terms),
            },
        })
    }

    /// A question about a payment or one of its accounts. `None` if there is nothing to find.
    fn some_question(
        &mut self,
        kinds: Range<u64>,
        about: &ArchivedPayment,
        account: AccountId,
        ledger: &Ledger,
    ) -> Option<Question> {
        let (id, debit, credit) = (about.payment.id, about.payment.debit, about.payment.credit);
        let of_payment = Topic::of_payment(&about.payment, &about.receipt, about.submitter());
        let (query, value, topic) = match kinds.start + self.prng.below(kinds.end - kinds.start) {
            0..3 => {
                let (query, value) = balance(account, ledger);
                (query, value, Topic::of_accounts(&[account]))
            }
            3 => {
                let value = AnswerValue::Holds(ledger.holds_of(account, None, RECENT_MAX));
                (Query::Holds { account, after: None }, value, Topic::of_accounts(&[account]))
            }
            4 | 5 => match (ledger.hold(debit, id), in_memory(&ledger.search_refunded(debit, id))?)
            {
                (Some(hold), _) => {
                    let topic = Topic::of_accounts(&[debit, hold.merchant]);
                    (Query::Hold(debit, id), AnswerValue::Hold(Some(hold)), topic)
                }
                (_, refunded) => {
                    let topic = Topic::of_accounts(&[debit, refunded?.merchant]);
                    (Query::Refunded(debit, id), AnswerValue::Refunded(refunded), topic)
                }
            },
            6 => {
                let (institution, hash) = about.key()?;
                let scope = KeyScope { institution, debit, credit, hash };
                let topic = Topic { submitter: Some(institution), ..Topic::of_accounts(&[]) };
                (Query::Key(scope), AnswerValue::Key(in_memory(&ledger.search_key(&scope))?), topic)
            }
            7..9 => (Query::Outcome(id), AnswerValue::Payment(about.found()), of_payment),
            9..11 => {
                let proof = Box::new(about.outcome_proof()?);
                (Query::ProveOutcome(id), AnswerValue::OutcomeProof(Some(proof)), of_payment)
            }
            _ => (Query::Books, AnswerValue::Books(Box::new(ledger.books())), Topic::public()),
        };
        Some(Question { query, value, topic })
    }
}

/// The result of a search that needs no read from disk. Who may see it does not depend on that.
fn in_memory<T: Copy>(search: &Search<T>) -> Option<Option<T>> {
    search.finish(&[]).ok()
}

fn has(ledger: &Ledger, account: AccountId) -> bool {
    ledger.account(&account).is_some()
        || ledger.proxy(&account).is_some()
        || ledger.merchant(&account).is_some()
}

fn balance(account: AccountId, ledger: &Ledger) -> (Query, AnswerValue) {
    match (ledger.proxy(&account), ledger.merchant(&account)) {
        (None, None) => (Query::Account(account), AnswerValue::Account(ledger.account(&account))),
        (None, merchant) => (Query::Merchant(account), AnswerValue::Merchant(merchant)),
        (proxy, _) => (Query::Proxy(account), AnswerValue::Proxy(proxy)),
    }
}
