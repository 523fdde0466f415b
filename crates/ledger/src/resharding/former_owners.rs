//! Asks the former owners of a slot whether they have used an id.
//!
//! A hand-over names the newest time in any id that the giver has used or forgotten. Later ids need
//! no question. An earlier one executes only after every former owner has answered that it is
//! unused. That answer stays true, because the former owner refuses the slot. If the slot returns
//! there and leaves again, that is another hand-over with questions of its own.
//!
//! A former owner answers `Expired` by its own clock. So a receiver whose clock is behind never
//! executes an id that the giver has forgotten.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tributary_types::{ChainId, InstitutionId, PaymentId, SlotRange, TimeMs, canonical};

use super::{Item, ShapeMessage};
use crate::collections::expiring::{Entry, TableKey};
use crate::execute::block::Block;
use crate::limits::{EXPIRED_PER_BLOCK_MAX, ID_ANSWERS_MAX};
use crate::refusal::RuleBroken;
use crate::shape::IdUse;
use crate::state::Core;
use crate::user::UserChain;

const QUESTIONS_PER_MESSAGE_MAX: usize = 4_096;
/// To one peer. This bounds the bytes of both outboxes.
const MESSAGES_UNANSWERED_MAX: usize = 16;
/// So one institution cannot take the room of all.
pub(crate) const ANSWERS_OF_INSTITUTION_MAX: u64 = ID_ANSWERS_MAX as u64 / 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FormerOwner {
    /// With the chain that gave them away.
    pub(super) slots: SlotRange,
    /// The version of the route table before the hand-over, which identifies it.
    version: u64,
    pub(super) newest_id: TimeMs,
}

canonical!(FormerOwner { slots: SlotRange, version: u64, newest_id: TimeMs });

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IdQuestion {
    id: PaymentId,
    /// The fingerprint.
    content: u64,
    /// Of the [`FormerOwner`].
    version: u64,
}

canonical!(IdQuestion { id: PaymentId, content: u64, version: u64 });

/// Kept until the id leaves the window.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct IdAnswer {
    chain: ChainId,
    question: IdQuestion,
    institution: InstitutionId,
    answer: IdUse,
}

canonical!(IdAnswer {
    chain: ChainId,
    question: IdQuestion,
    institution: InstitutionId,
    answer: IdUse
});

impl TableKey for (ChainId, IdQuestion) {
    fn words(self) -> (u128, u128) {
        (self.0.get().into(), self.1.id.get())
    }
}

impl Entry for IdAnswer {
    type Key = (ChainId, IdQuestion);
    const COUNT_MAX: usize = ID_ANSWERS_MAX;

    fn key(&self) -> Self::Key {
        (self.chain, self.question)
    }

    fn time(&self) -> TimeMs {
        self.question.id.time()
    }

    fn institution(&self) -> InstitutionId {
        self.institution
    }
}

/// The questions of one block for each chain, in order of execution.
pub(crate) type NewQuestions = BTreeMap<ChainId, Vec<IdAnswer>>;

impl Core {
    /// The deciding answer about an item, and its chain. Notes the questions that were not asked.
    pub(super) fn use_elsewhere(&self, block: &mut Block, item: &Item) -> (IdUse, ChainId) {
        let Item { id, account, institution, .. } = *item;
        let all = self.shape.slots.get().former_owners.iter();
        let possible = all.take_while(|former| id.time() <= former.newest_id);
        let answers = possible.filter(|former| former.slots.has_user(account)).map(|former| {
            let chain = former.slots.chain;
            let question = IdQuestion { id, content: item.content.bits(), version: former.version };
            let new = IdAnswer { chain, question, institution, answer: IdUse::Unanswered };
            let known = self.shape.answers.get(new.key());
            if known.is_none() {
                block.questions.entry(chain).or_default().push(new);
            }
            (known.unwrap_or(&new).answer, chain)
        });
        answers.min().unwrap_or((IdUse::Unused, self.rules.chain))
    }

    pub(super) fn answer_questions(
        &mut self,
        source: ChainId,
        questions: &[IdQuestion],
        time: TimeMs,
    ) -> Result<(), RuleBroken> {
        let unacknowledged = self.channels.outbox(source).into_iter().flat_map(|it| it.pending());
        if questions.len() > QUESTIONS_PER_MESSAGE_MAX
            || !self.channels.can_send_reply(source)
            || unacknowledged.filter(|it| ShapeMessage::is_answers(it)).count()
                >= MESSAGES_UNANSWERED_MAX
        {
            return Err(RuleBroken("too many questions about ids"));
        }
        let answer = |question: &IdQuestion| match self.window.content_of(question.id) {
            _ if question.id.time() < self.oldest_id(time) => IdUse::Expired,
            Some(content) if content.bits() == question.content => IdUse::SameContent,
            Some(_) => IdUse::OtherContent,
            None => IdUse::Unused,
        };
        let answers = questions.iter().map(|question| (*question, answer(question))).collect();
        self.channels.send(source, ShapeMessage::IdAnswers(answers).into());
        Ok(())
    }

    pub(super) fn record_answers(
        &mut self,
        source: ChainId,
        answers: &[(IdQuestion, IdUse)],
    ) -> Result<(), RuleBroken> {
        let place = self.shape.slots.get().asked.iter().position(|chain| *chain == source);
        let place = place.ok_or(RuleBroken("answers without questions"))?;
        self.shape.slots.change().asked.remove(place);
        for (question, answer) in answers {
            if let Some(entry) = self.shape.answers.get_mut((source, *question)) {
                entry.answer = *answer;
            }
        }
        Ok(())
    }

    /// Number of messages with questions that `peer` has not answered.
    pub(crate) fn open_questions(&self, peer: ChainId) -> usize {
        self.shape.slots.get().asked.iter().filter(|chain| **chain == peer).count()
    }

    /// For the hand-over of these slots: this chain, and the owners before it.
    pub(super) fn former_owners_of(&self, slots: SlotRange, time: TimeMs) -> Vec<FormerOwner> {
        let own = FormerOwner {
            slots: SlotRange { chain: self.rules.chain, ..slots },
            version: self.rules.routes.version(),
            newest_id: self.window.newest().unwrap_or_default().max(self.oldest_id(time)),
        };
        let earlier = self.shape.slots.get().former_owners.iter();
        let earlier =
            earlier.filter_map(|it| Some(FormerOwner { slots: it.slots.within(slots)?, ..*it }));
        earlier.chain([own]).collect()
    }

    /// This chain's own window covers the times when it owned the slots itself.
    pub(super) fn add_former_owners(&mut self, new: Vec<FormerOwner>) {
        let known = &mut self.shape.slots.change().former_owners;
        for new in new.into_iter().filter(|new| new.slots.chain != self.rules.chain) {
            // A later hand-over by the same chain covers all ids of an earlier one.
            let covers = |later: &FormerOwner, earlier: &FormerOwner| {
                later.version >= earlier.version
                    && later.slots.within(earlier.slots) == Some(earlier.slots)
            };
            if !known.iter().any(|old| covers(old, &new)) {
                known.retain(|old| !covers(&new, old));
                known.push(new);
            }
        }
        known.sort_by_key(|former| Reverse(former.newest_id));
    }

    /// Forgets what concerns only ids that have left the window.
    pub(crate) fn expire_former_owners(&mut self, time: TimeMs) {
        let oldest = self.oldest_id(time);
        self.shape.answers.expire(oldest.minus_ms(1), EXPIRED_PER_BLOCK_MAX);
        while self.shape.slots.get().former_owners.last().is_some_and(|it| it.newest_id < oldest) {
            self.shape.slots.change().former_owners.pop();
        }
    }

    const fn oldest_id(&self, time: TimeMs) -> TimeMs {
        time.minus_ms(self.rules.parameters.id_window_back_ms)
    }
}

impl UserChain {
    /// Questions without room are dropped. They come again when their payments are repeated.
    pub(crate) fn send_questions(&self, core: &mut Core, block: &mut Block) {
        for (chain, entries) in std::mem::take(&mut block.questions) {
            if core.open_questions(chain) >= MESSAGES_UNANSWERED_MAX || !self.can_ask(core, chain) {
                continue;
            }
            let (answers, mut questions) = (&mut core.shape.answers, Vec::new());
            for entry in entries {
                if questions.len() < QUESTIONS_PER_MESSAGE_MAX
                    && answers.get(entry.key()).is_none()
                    && answers.has_room(entry.institution, ANSWERS_OF_INSTITUTION_MAX)
                {
                    answers.insert(entry);
                    questions.push(entry.question);
                }
            }
            if !questions.is_empty() {
                core.shape.slots.change().asked.push(chain);
                core.channels.send(chain, ShapeMessage::IdQuestions(questions).into());
            }
        }
    }
}
