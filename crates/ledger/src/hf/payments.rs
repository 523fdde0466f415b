//! Payments on the HF chain: between merchants, and to and from issuers.

use tributary_types::{Receipt, TimeMs};

use crate::execute::movement::HfMovement;
use crate::execute::payment::PaymentContext;
use crate::hf::HfChain;
use crate::refusal::Refusal;
use crate::state::Core;

impl HfChain {
    /// Executes a payment whose format and id were checked.
    ///
    /// # Errors
    /// [`Refusal`]. No money has moved.
    pub(crate) fn pay(
        &mut self,
        core: &mut Core,
        time: TimeMs,
        movement: HfMovement,
        context: &PaymentContext<'_>,
    ) -> Result<Receipt, Refusal> {
        movement.check_chain(context.payment, &core.rules)?;
        context.check_authority(core)?;
        context.check_amount(core)?;
        let permit = self.permit(core, time, movement, context)?;
        Ok(self.book(core, permit))
    }
}
