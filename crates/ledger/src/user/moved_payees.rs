//! A transfer or an exchange follows a payee whose slot has moved.
//!
//! The asked chain takes no money and names the payee's chain. The payer's chain sends the transfer
//! there. While the payee is in a channel, two chains name each other. That ends with the id's
//! window: the payer then gets the money back.

use tributary_types::{ChainId, OutcomeCode, Position};

use super::UserChain;
use crate::execute::block::Block;
use crate::execute::payment::moved;
use crate::features::exchange::remote::LastLeg;
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::TransferMoved;
use crate::state::Core;

impl UserChain {
    /// Applies this reply to the oldest unanswered transfer to `source`.
    pub(crate) fn follow_payee(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        reply: TransferMoved,
    ) -> Result<(), RuleBroken> {
        let legs = self.oldest_legs(source, reply.id)?;
        let (payment, payer_of_exchange) =
            (legs[legs.len() - 1], legs.get(1).map(|_| legs[0].debit));
        if payer_of_exchange.is_some() {
            self.check_end(core, source, &legs)?;
        }
        let owner = core.owner_of(payment.credit);
        let credited = if owner == core.rules.chain {
            self.credit_transfer(core, block, source, &payment, payer_of_exchange)
        } else {
            let end = payment.id.time().plus_ms(core.rules.parameters.id_window_back_ms);
            let late = Some(owner).filter(|owner| *owner != source);
            let next = if block.time <= end && !core.is_given_up(reply.to) {
                [Some(reply.to), Some(source)]
            } else {
                [late, None]
            };
            for peer in next.into_iter().flatten() {
                if self.send_on(core, source, peer, &legs).is_some() {
                    return Ok(());
                }
            }
            Err(Refusal::from(OutcomeCode::TooManyWaiting))
        };
        if payer_of_exchange.is_some() {
            let end = credited.map_or_else(|it| LastLeg::Refused(it.code), LastLeg::Credited);
            return self.end_exchange(core, block, source, &legs, end);
        }
        let receipt = match credited {
            Ok(previous_credit) => moved(OutcomeCode::Committed, Position::NONE, previous_credit),
            Err(Refusal { code, .. }) => {
                moved(code, self.return_money(core, block, source, &payment)?, Position::NONE)
            }
        };
        self.transfers.pop(source);
        core.decide(block, &payment, receipt);
        self.end_charge(core, block, &payment, receipt.code.is_committed());
        Ok(())
    }
}
