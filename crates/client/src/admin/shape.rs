//! Reads and changes the shape of the cluster: its chains, and which of them has which slots.

use std::sync::Arc;

use tributary_chain::Action;
use tributary_chain::shape::ShapeChange;
use tributary_ledger::ShapeProof;
use tributary_ledger::shape::{ShapeView, StuckSlots};
use tributary_types::{ChainId, SlotRange};
use tributary_wire::query::{AnswerValue, Query};

use crate::connect::shape::KnownShape;
use crate::{Admin, AsOf, AskError, OperationError, operation};

impl Admin<'_> {
    /// Chains, slots and the changes under way; `None` before version 7 of the rules.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. Older programs refuse the request.
    pub async fn shape(self) -> Result<Option<AsOf<ShapeView>>, AskError> {
        let chain = self.client.genesis().hf_chain();
        let answer = self.client.read_as(chain, Query::Shape, "the shape", |value| match value {
            AnswerValue::Shape(shape) => Some(shape.map(|shape| *shape)),
            _ => None,
        });
        Ok(answer.await?.transpose())
    }

    /// Gives the HF chain an order. Only an operator may do so. `Ok` means that it is recorded: the
    /// chains carry it out by themselves, and [`Admin::shape`] shows how far they are.
    ///
    /// Call [`Admin::upgrade_rules`] first: the channel to a chain with older rules would stall.
    /// Before slots move to an added chain, call [`Admin::upgrade_added_chains`].
    ///
    /// # Errors
    /// [`OperationError`].
    pub async fn change_shape(self, change: ShapeChange) -> Result<(), OperationError> {
        self.commit_operation(operation(Action::ChangeShape(change))).await.map(drop)
    }

    /// One page of those slots that `giver` cannot hand over, however long an order waits.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer. Older programs refuse the request.
    pub async fn stuck_slots(
        self,
        giver: ChainId,
        slots: SlotRange,
    ) -> Result<StuckSlots, AskError> {
        let query = Query::StuckSlots(slots);
        let answer = self.client.read_as(giver, query, "stuck slots", |value| match value {
            AnswerValue::StuckSlots(stuck) => Some(stuck),
            _ => None,
        });
        Ok(answer.await?.value)
    }

    /// The verified proof of the current chains and slots, which the client uses from then on. `None`
    /// before version 7 of the rules.
    ///
    /// # Errors
    /// [`AskError`] if the HF chain does not answer. Older programs refuse the request.
    pub async fn prove_shape(self) -> Result<Option<Box<ShapeProof>>, AskError> {
        let (genesis, wrong) =
            (self.client.genesis(), AskError::OtherAnswer { asked: "a proved shape" });
        let mut proof =
            match self.client.read_once(genesis.hf_chain(), Query::ProveShape).await?.value {
                AnswerValue::ShapeProof(None) => return Ok(None),
                AnswerValue::ShapeProof(Some(proof)) => proof,
                _ => return Err(wrong),
            };
        let routes = &mut proof.routes;
        routes.certificate.successions =
            self.client.successions(&routes.header, &routes.descendants, None).await?;
        proof.verify(genesis).map_err(|_| wrong)?;
        let new = KnownShape::new(genesis, proof.routes.routes.clone(), Some(proof.clone()));
        self.client.latest_shape().send_modify(|known| {
            if known.height() < new.height() {
                *known =
                    Arc::new(KnownShape { has_moves: known.has_moves || new.has_moves, ..new });
            }
        });
        Ok(Some(proof))
    }
}
