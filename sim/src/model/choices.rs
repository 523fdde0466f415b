//! What the model takes from the ledger instead of predicting it: when a step of a move happens, which
//! entries are sealed, how headroom is spread, and when a chain reports its positions. It checks that
//! each choice is allowed, and predicts all that follows.

use std::collections::BTreeMap;

use tributary_chain::Message;
use tributary_routing::RouteTable;
use tributary_types::{
    AssetId, ChainId, InstitutionId, OutcomeCode, PaymentId, Receipt, SlotRange, TimeMs,
};

use super::chain::{Block, Chain};
use super::channel::Sent;
use super::difference::{Difference, expect};
use super::growth::Note;
use super::terms::Refunded;

/// The ledger's choices in one block.
#[derive(Debug, Clone)]
pub struct Choices {
    /// They tell only whether an item had to wait for a step of a move, or for a silent chain.
    pub(super) receipts: Vec<Receipt>,
    /// The new messages to each chain, with the meaning of those about the shape.
    pub(super) sent: BTreeMap<ChainId, Vec<(Message, Option<Told>)>>,
    /// The table after the block.
    pub(super) routes: RouteTable,
    /// The numbers of the orders that the HF chain still has.
    pub(super) open_moves: Vec<u64>,
    /// Whether a group is moving.
    pub(super) has_step: bool,
    /// The number and the slots of that group, once its hand-over is ordered.
    pub(super) in_flight: Option<(u64, SlotRange)>,
    pub(super) sealed: Vec<SealedRows>,
    /// The assets for which the chain wants opening positions.
    pub(crate) uncounted: Vec<AssetId>,
    /// The assets in which members cannot pay each other after a restore.
    pub(super) paused: Vec<(AssetId, Option<InstitutionId>)>,
}

/// A message about the shape, as far as the model reads it.
#[derive(Debug, Clone)]
pub(super) enum Told {
    /// The model must have sent the same.
    Predicted(Note),
    /// The HF chain chooses when to send it.
    Order(Note),
    /// This and the next have the number of their entries.
    Questions(usize),
    Answers(usize),
    /// The sender has handed the group of this number over, or declined it.
    Report(u64),
    /// With the sender's version of the rules. The ledger chooses the moment.
    Greeting(u64),
    Positions(AssetId),
    Accounts,
    Holds,
    Escrows,
    CreditLines,
    Orders,
    Refunded(Vec<Refunded>),
    Keys(Vec<KeyRow>),
    HandOver,
    /// It changes no outcome.
    Other,
}

/// A key in a message or a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct KeyRow {
    pub(super) tag: u128,
    pub(crate) institution: InstitutionId,
    pub(crate) id: PaymentId,
    pub(crate) code: OutcomeCode,
    pub(super) until: TimeMs,
}

/// A new sealed page.
#[derive(Debug, Clone)]
pub(super) enum SealedRows {
    Keys(Vec<KeyRow>),
    References(Vec<KeyRow>),
    Refunded(Vec<Refunded>),
}

impl Block {
    /// Whether the ledger's receipt for the current item has this code.
    pub(crate) fn is_chosen(&self, code: OutcomeCode) -> bool {
        self.chosen_receipts.get(self.receipts.len()).is_some_and(|it| it.code == code)
    }
}

impl Chain {
    /// Replaces the messages that the model has sent in this block by those of the ledger. These must
    /// be the same, with messages about steps between them.
    pub(super) fn adopt_messages(&mut self, choices: &Choices) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        // The report to the HF chain ends a step, so it comes after the step's rows.
        let mut peers: Vec<_> = self.channels.keys().copied().collect();
        peers.sort_by_key(|peer| *peer == self.rules.hf_chain);
        for peer in peers {
            let before = self.block.sent_before.get(&peer).copied().unwrap_or(0);
            let predicted = self.channels.get_mut(&peer).map(|it| it.take_after(before));
            let mut predicted = predicted.unwrap_or_default().into_iter();
            // What a joining chain is sent depends on how much it has acknowledged.
            let is_copy = !self.plan.is_active(peer) && !self.plan.given_up.contains(&peer);
            for (message, told) in choices.sent.get(&peer).into_iter().flatten() {
                self.check_tag(peer, message)?;
                let note = match told {
                    None if is_copy => None,
                    Some(Told::Predicted(note)) if is_copy => Some(note.clone()),
                    None | Some(Told::Predicted(_) | Told::Questions(_) | Told::Answers(_)) => {
                        let own = predicted.next();
                        if !own.as_ref().is_some_and(|own| is_same(own, message, told.as_ref())) {
                            let what = format!("a message to chain {peer}");
                            return Err(self.differs(what, own, (message, told)));
                        }
                        own.and_then(|own| own.note)
                    }
                    Some(Told::Positions(asset)) => {
                        Some(Note::Positions(self.report(*asset, choices)?))
                    }
                    Some(told) => self.note_of(peer, told)?,
                };
                if !self.plan.is_active(peer) {
                    self.copy_to(peer, message, note.as_ref());
                }
                if let Some(channel) = self.channels.get_mut(&peer) {
                    channel.send(Sent { message: message.clone(), note });
                }
            }
            let what = format_args!("a further message to chain {peer}");
            expect(here, what, &predicted.next(), &None)?;
        }
        Ok(())
    }
}

fn is_same(own: &Sent, message: &Message, told: Option<&Told>) -> bool {
    match (&own.note, told) {
        (None, None) => own.message == *message,
        (Some(own), Some(Told::Predicted(note))) => own == note,
        (Some(Note::Questions(own)), Some(Told::Questions(count))) => own.len() == *count,
        (Some(Note::Answers(own)), Some(Told::Answers(count))) => own.len() == *count,
        _ => false,
    }
}
