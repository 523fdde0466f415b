//! Whether a chain may execute an item once slots move. The item's slot must be here, and every former
//! owner that can have seen the id must have answered that it is unused.

use std::collections::BTreeMap;

use tributary_routing::routing_account;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, ChainId, OutcomeCode, PaymentId, SlotRange, TimeMs,
};

use super::Note;
use crate::model::chain::{Chain, Refused};
use crate::model::ids::Content;

/// Most messages with questions to one chain without an answer.
const UNANSWERED_MAX: usize = 16;

/// A payment or operation of a user.
#[derive(Debug, Clone, Copy)]
pub struct Item<'a> {
    pub id: PaymentId,
    pub content: &'a Content,
    /// The account whose slot decides the chain.
    pub account: AccountId,
    /// The user that a transfer, refund or payout pays.
    pub payee: Option<AccountId>,
    pub has_new_key: bool,
    pub further_legs: usize,
}

/// One hand-over of slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FormerOwner {
    /// With the chain that gave them.
    slots: SlotRange,
    /// Of that chain's route table.
    version: u64,
    /// That chain has not used or forgotten any later id.
    newest_id: TimeMs,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    to: ChainId,
    version: u64,
    id: PaymentId,
    content: Content,
}

/// Of several answers, the first in this order decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Answer {
    SameContent,
    NotYet,
    Expired,
    OtherContent,
    Unused,
}

impl<'a> Item<'a> {
    pub fn of_payment(payment: &Payment, content: &'a Content) -> Self {
        let (debit, credit) = (payment.debit, payment.credit);
        let is_paid = credit.class() == AccountClass::User && debit.class() != AccountClass::Issuer;
        let item = Self::new(payment.id, content, routing_account(debit, credit));
        Self { payee: is_paid.then_some(credit), ..item }
    }

    pub const fn new(id: PaymentId, content: &'a Content, account: AccountId) -> Self {
        Self { id, content, account, payee: None, has_new_key: false, further_legs: 0 }
    }
}

impl Chain {
    /// Once an item waits, the later items of its users in the batch wait too.
    pub(in crate::model) fn check_ownership(&mut self, item: Item<'_>) -> Result<(), Refused> {
        if !self.shape.has_moves {
            return Ok(());
        }
        let is_old = self.shape.former_owners.iter().any(|it| item.id.time() <= it.newest_id);
        let known = self.ids.earlier_outcome(item.id, item.content, self.block.time, &self.rules);
        match known.map_err(|refused| refused.code) {
            Ok(Some(_)) => return Ok(()),
            Err(OutcomeCode::Expired) => return self.check_slot(item.account),
            Err(OutcomeCode::FromFuture) if !is_old => return self.check_slot(item.account),
            _ => self.check_slot(item.account)?,
        }
        let users = [Some(item.account), item.payee].into_iter().flatten();
        let must_wait =
            users.clone().any(|user| self.block.waiting.contains(&user)) || self.is_postponed(item);
        let mut answer = self.ask_former_owners(item.id, item);
        for number in (1..).take(item.further_legs) {
            answer = answer.min(match self.ask_former_owners(item.id.leg(number), item) {
                (Answer::SameContent, chain) => (Answer::OtherContent, chain),
                other => other,
            });
        }
        match answer {
            (Answer::SameContent, chain) if !item.has_new_key => Err(self.try_at(chain)),
            (Answer::SameContent | Answer::OtherContent, _) => Err(OutcomeCode::IdReused.into()),
            (Answer::Expired, _) => {
                Err(Refused { code: OutcomeCode::Expired, detail: self.block.time.get().into() })
            }
            (Answer::Unused, _) if !must_wait => Ok(()),
            (Answer::Unused | Answer::NotYet, _) => {
                self.block.waiting.extend(users);
                Err(self.try_at(self.id))
            }
        }
    }

    /// Refuses a user of another chain.
    pub(in crate::model) fn check_slot(&self, account: AccountId) -> Result<(), Refused> {
        self.elsewhere(account).map_or(Ok(()), |owner| Err(self.try_at(owner)))
    }

    fn try_at(&self, chain: ChainId) -> Refused {
        let (chain, version) = (u128::from(chain.get()), u128::from(self.shape.routes.version()));
        Refused { code: OutcomeCode::Moved, detail: (1 << 80) + (chain << 64) + version }
    }

    /// A chain that is to hand a slot over may postpone what could stay pending there.
    fn is_postponed(&self, item: Item<'_>) -> bool {
        let may_stay_pending = |payee| payee == item.account || self.elsewhere(payee).is_some();
        let chosen = self.block.chosen_receipts.get(self.block.receipts.len());
        self.shape.giving.is_some_and(|(_, slots)| slots.has_user(item.account))
            && item.payee.is_some_and(may_stay_pending)
            && chosen == Some(&self.try_at(self.id).receipt())
    }

    fn ask_former_owners(&mut self, id: PaymentId, item: Item<'_>) -> (Answer, ChainId) {
        let mut deciding = (Answer::Unused, self.id);
        for former in &self.shape.former_owners {
            if id.time() <= former.newest_id && former.slots.has_user(item.account) {
                let (to, content) = (former.slots.chain, item.content.clone());
                let question = Question { to, version: former.version, id, content };
                let known = self.shape.asked.iter().find(|(asked, _)| *asked == question);
                deciding = deciding.min((known.map_or(Answer::NotYet, |it| it.1), to));
                if known.is_none() && !self.block.questions.contains(&question) {
                    self.block.questions.push(question);
                }
            }
        }
        deciding
    }

    pub(in crate::model) fn send_questions(&mut self) {
        let mut by_chain = BTreeMap::<_, Vec<_>>::new();
        for question in std::mem::take(&mut self.block.questions) {
            by_chain.entry(question.to).or_default().push(question);
        }
        for (to, questions) in by_chain {
            let open = self.shape.unanswered.iter().filter(|chain| **chain == to).count();
            if let Some(channel) = self.channels.get_mut(&to).filter(|_| open < UNANSWERED_MAX) {
                self.shape.asked.extend(questions.iter().map(|it| (it.clone(), Answer::NotYet)));
                self.shape.unanswered.push(to);
                channel.send(Note::Questions(questions));
            }
        }
    }

    pub(super) fn answer_questions(&mut self, source: ChainId, questions: &[Question]) {
        let answer = |question: &Question| match self.ids.content_of(question.id) {
            _ if question.id.time() < self.oldest_id() => Answer::Expired,
            Some(content) if *content == question.content => Answer::SameContent,
            Some(_) => Answer::OtherContent,
            None => Answer::Unused,
        };
        let answers = questions.iter().map(|it| (it.clone(), answer(it))).collect();
        if let Some(channel) = self.channels.get_mut(&source) {
            channel.send(Note::Answers(answers));
        }
    }

    pub(super) fn take_answers(&mut self, source: ChainId, answers: &[(Question, Answer)]) {
        if let Some(place) = self.shape.unanswered.iter().position(|chain| *chain == source) {
            self.shape.unanswered.remove(place);
        }
        for (question, known) in &mut self.shape.asked {
            *known = answers.iter().find(|it| it.0 == *question).map_or(*known, |it| it.1);
        }
    }

    /// The owners that these slots have had, this chain last.
    pub(super) fn owners_of(&self, slots: SlotRange) -> Vec<FormerOwner> {
        let earlier = self.shape.former_owners.iter();
        let earlier =
            earlier.filter_map(|it| Some(FormerOwner { slots: it.slots.within(slots)?, ..*it }));
        let own = FormerOwner {
            slots: SlotRange { chain: self.id, ..slots },
            version: self.shape.routes.version(),
            newest_id: self.ids.iter().map(|(id, _)| id.time()).fold(self.oldest_id(), Ord::max),
        };
        earlier.chain([own]).collect()
    }

    /// A later hand-over by one chain stands for its earlier ones of the same slots.
    pub(super) fn add_former_owners(&mut self, owners: &[FormerOwner]) {
        let stands_for = |later: &FormerOwner, earlier: &FormerOwner| {
            later.slots.chain == earlier.slots.chain
                && later.version >= earlier.version
                && earlier.slots.within(later.slots) == Some(earlier.slots)
        };
        let known = &mut self.shape.former_owners;
        for new in owners.iter().filter(|new| new.slots.chain != self.id) {
            if !known.iter().any(|old| stands_for(old, new)) {
                known.retain(|old| !stands_for(new, old));
                known.push(*new);
            }
        }
    }

    pub(in crate::model) fn forget_former_owners(&mut self) {
        let oldest = self.oldest_id();
        self.shape.former_owners.retain(|former| former.newest_id >= oldest);
        self.shape.asked.retain(|(question, _)| question.id.time() >= oldest);
    }

    /// The time of the oldest id that can execute.
    pub(in crate::model) fn oldest_id(&self) -> TimeMs {
        self.block.time.minus_ms(self.rules.id_window_back_ms)
    }
}
