//! Checks a plain payment's chain, authority and amount on a user chain, and chooses its [`Plan`].

use tributary_types::Receipt;

use crate::execute::block::Block;
use crate::execute::movement::{UserMovement, user_chain_of};
use crate::execute::payment::PaymentContext;
use crate::execute::permit::{Permit, Plan};
use crate::refusal::Refusal;
use crate::state::Core;
use crate::user::UserChain;

impl UserChain {
    /// Executes a payment whose format and id were checked.
    ///
    /// # Errors
    /// [`Refusal`]. No money has moved.
    pub(crate) fn pay(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        movement: UserMovement,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        // Once slots have migrated, the chain is checked earlier, before the lookup of the id.
        if !core.shape.has_moves() {
            movement.check_chain(context.payment, &core.rules)?;
        }
        context.check_authority(core)?;
        context.check_amount(core)?;
        match movement {
            UserMovement::UserToProxy if core.compliance.policies().is_empty() => {
                let permit = Permit::without_policies(self, core, context)?;
                Ok(self.book(core, block, permit))
            }
            UserMovement::UserToProxy => self.move_money(core, block, Plan::ToMerchant(context)),
            UserMovement::ProxyToUser => self.move_money(core, block, Plan::FromMerchant(context)),
            UserMovement::UserToUser => {
                let payee_chain = user_chain_of(context.payment.credit, &core.rules.routes);
                match payee_chain.filter(|chain| *chain != core.rules.chain) {
                    Some(peer) => self.move_money(core, block, Plan::Outgoing(context, peer)),
                    None => self.pay_locally(core, block, context),
                }
            }
            UserMovement::IssuerToUser | UserMovement::UserToIssuer => {
                if core.shape.has_moves() {
                    core.open_issuer_of(context.payment)?;
                }
                self.pay_locally(core, block, context)
            }
        }
    }

    #[inline(never)]
    fn pay_locally(
        &mut self,
        core: &mut Core,
        block: &mut Block,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        self.move_money(core, block, Plan::Local(context))
    }
}
