//! Applies messages from other chains on a user chain.

use tributary_chain::message::MerchantNotice;
use tributary_chain::{AccountStatus, Message};
use tributary_types::{AccountClass, ChainId};

use crate::execute::block::Block;
use crate::refusal::RuleBroken;
use crate::state::Core;
use crate::state::proxy::Proxy;
use crate::user::UserChain;

impl UserChain {
    /// Applies one message. The caller handles those about validators and the shape.
    ///
    /// # Errors
    /// [`RuleBroken`]. Then nothing is changed.
    pub(crate) fn receive(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        source: ChainId,
        message: &Message,
    ) -> Result<(), RuleBroken> {
        let of_hf_chain = source == core.rules.hf_chain;
        match message {
            Message::Fund(fund) if of_hf_chain => self.receive_fund(core, block, fund),
            Message::Merchant(notice) if of_hf_chain => self.notice(core, block, notice),
            Message::Registry(change) if of_hf_chain => {
                core.change_registry(change);
                Ok(())
            }
            Message::Transfer(transfer) if !of_hf_chain => {
                self.transfer_in(core, block, source, transfer)
            }
            Message::TransferOutcome(outcome) if !of_hf_chain => {
                self.apply_transfer_reply(core, block, source, outcome)
            }
            _ => Err(RuleBroken("message that its source never sends to a user chain")),
        }
    }

    /// Opens or updates a proxy.
    fn notice(
        &mut self,
        core: &mut Core,
        block: &Block,
        notice: &MerchantNotice,
    ) -> Result<(), RuleBroken> {
        if notice.account.class() != AccountClass::Hf {
            return Err(RuleBroken("merchant notice about another class of account"));
        }
        if core.registry.get().asset(notice.asset).is_none() {
            return Err(RuleBroken("merchant notice with an unregistered asset"));
        }
        match self.proxies.find(notice.account) {
            None => {
                if !self.proxies.has_room() {
                    return Err(RuleBroken("too many merchants"));
                }
                let (id, asset) = (notice.account, notice.asset);
                let proxy = Proxy::open(id, asset, notice.status, notice.float);
                let number = self.proxies.insert(proxy);
                if !notice.float.low_mark.is_zero() && core.shape.keeps_floats() {
                    self.unsettled_mut(number, block);
                }
            }
            Some(number) => {
                let proxy = self.proxies.row(number);
                if proxy.asset != notice.asset
                    || proxy.status == AccountStatus::Closed
                        && notice.status != AccountStatus::Closed
                {
                    return Err(RuleBroken("merchant notice that contradicts an earlier one"));
                }
                // A new float takes effect at the next settlement.
                let float_changed = proxy.float != notice.float && core.shape.keeps_floats();
                let proxy = if float_changed {
                    self.unsettled_mut(number, block)
                } else {
                    self.proxy_mut(number)
                };
                proxy.status = notice.status;
                let before = std::mem::replace(&mut proxy.float, notice.float);
                self.follow_mode(core, block, number, before);
            }
        }
        Ok(())
    }
}
