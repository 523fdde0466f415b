//! A user chain applies messages about the shape.

use tributary_routing::RouteTable;
use tributary_types::{ChainId, SlotRange};

use super::ShapeMessage;
use crate::execute::block::Block;
use crate::refusal::RuleBroken;
use crate::shape::{AddedChain, Group, Obstacle};
use crate::state::Core;
use crate::state::rules::RulesState;
use crate::user::UserChain;

impl UserChain {
    /// # Errors
    /// [`RuleBroken`]. Then no money has moved.
    // tidy: long-function, one exhaustive match, so that a new message cannot be forgotten
    pub(crate) fn receive_shape(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        message: ShapeMessage,
    ) -> Result<(), RuleBroken> {
        if source == core.rules.hf_chain {
            return self.receive_order(core, block, message);
        }
        let (version, time) = (core.rules.version, block.time);
        match message {
            ShapeMessage::Accounts(rows) => core.take_rows(source, rows, time),
            ShapeMessage::Holds(rows) => core.take_rows(source, rows, time),
            ShapeMessage::Refunded(rows) => core.take_rows(source, rows, time),
            ShapeMessage::Keys(rows) if rows.is_empty() && version.has_sealed_pages => {
                core.take_request_for_room(source)
            }
            ShapeMessage::Room((number, holds)) if version.has_sealed_pages => {
                core.take_room(source, number, holds);
                Ok(())
            }
            ShapeMessage::Escrows(rows) if version.has_escrows => {
                core.take_escrows(source, rows, time)
            }
            ShapeMessage::Signers(rows) if version.has_signers => {
                core.take_rows(source, rows, time)
            }
            ShapeMessage::Profiles(rows) if version.has_compliance => {
                core.take_rows(source, rows, time)
            }
            ShapeMessage::Orders(rows) if version.has_compliance => {
                core.take_rows(source, rows, time)
            }
            ShapeMessage::CreditLines(rows) if version.has_transactions => {
                core.take_rows(source, rows, time)
            }
            ShapeMessage::Room(_)
            | ShapeMessage::CreditLines(_)
            | ShapeMessage::Escrows(_)
            | ShapeMessage::Signers(_)
            | ShapeMessage::Profiles(_)
            | ShapeMessage::Orders(_) => Err(RuleBroken("malformed message about the shape")),
            ShapeMessage::Keys(rows) => core.take_rows(source, rows, time),
            ShapeMessage::HandOver(hand_over) => {
                core.take_slots(source, hand_over, time)?;
                self.follow_slots(core, block);
                Ok(())
            }
            ShapeMessage::IdQuestions(asked) => core.answer_questions(source, &asked, time),
            ShapeMessage::IdAnswers(answers) => core.record_answers(source, &answers),
            ShapeMessage::TransferMoved(moved) => self.follow_payee(core, block, source, moved),
            ShapeMessage::ExchangeLeg(leg) => self.exchange_in(core, block, source, leg),
            ShapeMessage::Chain(_)
            | ShapeMessage::Limits(_)
            | ShapeMessage::Routes(_)
            | ShapeMessage::Placement(_)
            | ShapeMessage::Epochs(_)
            | ShapeMessage::Charter(_)
            | ShapeMessage::CharterTaken(_)
            | ShapeMessage::Consortium(_)
            | ShapeMessage::Scheme(_)
            | ShapeMessage::Shares(_)
            | ShapeMessage::GivenUp(_)
            | ShapeMessage::Paused(_)
            | ShapeMessage::Compliance(_)
            | ShapeMessage::Positions(_)
            | ShapeMessage::Expect(_)
            | ShapeMessage::Give(_)
            | ShapeMessage::Ready(_)
            | ShapeMessage::Declined(_)
            | ShapeMessage::Given(_)
            | ShapeMessage::Taken(_)
            | ShapeMessage::NewValidators(_) => {
                Err(RuleBroken("message that user chains never send to each other"))
            }
        }
    }

    fn receive_order(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        message: ShapeMessage,
    ) -> Result<(), RuleBroken> {
        let own = core.rules.chain;
        match message {
            ShapeMessage::Chain(added) => self.add_chain(core, added)?,
            ShapeMessage::Limits(limits) if !core.shape.keeps_floats() => {
                core.rules.set_state(RulesState { limits, ..*core.rules.state.get() });
            }
            ShapeMessage::Charter(notice) => core.learn_charter(notice, block)?,
            ShapeMessage::Scheme(notice) => core.learn_scheme(notice, block)?,
            ShapeMessage::Compliance(notice) => core.learn_compliance(notice, block)?,
            ShapeMessage::Shares(orders) => core.change_shares(orders)?,
            ShapeMessage::GivenUp(notice) => core.learn_given_up(notice)?,
            ShapeMessage::Paused((epoch, assets)) => core.learn_pause(epoch, assets),
            ShapeMessage::Placement(entry) => core.learn_placement(entry)?,
            ShapeMessage::Routes(routes) => self.learn_routes(core, block, &routes),
            ShapeMessage::Expect((group, routes)) if group.slots.chain == own => {
                if self.agrees(core, block, group, &routes)? {
                    core.expect_group(group);
                }
            }
            ShapeMessage::Give((group, routes)) if group.giver == own => {
                if self.agrees(core, block, group, &routes)? {
                    core.begin_leaving(group, block);
                }
            }
            _ => return Err(RuleBroken("message that the HF chain never sends to this chain")),
        }
        Ok(())
    }

    fn add_chain(&mut self, core: &mut Core, added: AddedChain) -> Result<(), RuleBroken> {
        if core.rules.user_chains.contains(&added.id) {
            return Ok(());
        }
        if !core.can_add(added.id) {
            return Err(RuleBroken("chain that is out of order, or one too many"));
        }
        self.transfers.add_peer(added.id);
        core.add_chain(added);
        Ok(())
    }

    /// Whether this chain has the table that the step starts from. Otherwise it declines.
    fn agrees(
        &mut self,
        core: &mut Core,
        block: &Block,
        group: Group,
        routes: &RouteTable,
    ) -> Result<bool, RuleBroken> {
        let is_possible = group.slots.first <= group.slots.last
            && routes.misplaced(&[group.slots]).eq([(group.giver, group.slots)])
            && core.rules.user_chains.contains(&group.slots.chain)
            && core.shape.slots.get().leaving.is_none()
            && core.giving().is_none()
            && core.channels.can_send_reply(core.rules.hf_chain);
        if !is_possible {
            return Err(RuleBroken("step that cannot be carried out"));
        }
        self.learn_routes(core, block, routes);
        let agrees = core.rules.routes == *routes;
        if !agrees {
            core.tell_hf_chain(ShapeMessage::Declined((group.number, Obstacle::Contradiction)));
        }
        Ok(agrees)
    }

    /// A table tells only where the slots of other chains are. Own ones change by a hand-over.
    fn learn_routes(&mut self, core: &mut Core, block: &Block, routes: &RouteTable) {
        let known = &core.rules.routes;
        let own = |table: &RouteTable| -> Vec<SlotRange> {
            table.user_ranges().iter().copied().filter(|it| it.chain == core.rules.chain).collect()
        };
        if routes.version() > known.version()
            && own(routes) == own(known)
            && routes.hf_ranges() == known.hf_ranges()
        {
            core.set_routes(routes.clone());
        }
        self.follow_slots(core, block);
    }

    /// A chain that lost its last slot returns its floats. One that got its first requests them.
    pub(super) fn follow_slots(&mut self, core: &mut Core, block: &Block) {
        let is_empty = !core.rules.routes.user_chains().contains(&core.rules.chain);
        let slots = core.shape.slots.change();
        slots.has_moves = true;
        if std::mem::replace(&mut slots.is_empty, is_empty) == is_empty {
            return;
        }
        for number in (0..).take(self.proxies.rows().len()) {
            if !self.proxies.row(number).float.target.is_zero() {
                self.unsettled_mut(number, block);
            }
        }
    }
}
