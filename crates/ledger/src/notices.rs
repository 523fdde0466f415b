//! The control messages between chains, such as those that add a chain or move slots.

use tributary_chain::Message;
use tributary_chain::epoch::{Epoch, ShortId};
use tributary_chain::placement::PlacementEntry;
use tributary_chain::set_rules::TermLimits;
use tributary_chain::shape::ShapeBytes;
use tributary_routing::RouteTable;
use tributary_types::codec::{Encode as _, decode_exact};
use tributary_types::{
    AccountId, AssetId, ChainId, InstitutionId, PaymentId, PaymentRecord, Slot, TimeMs, canonical,
    canonical_enum,
};

use crate::credit::CreditLine;
use crate::features::charter::{CharterNotice, ConsortiumNotice};
use crate::features::clearing::{PositionReport, SchemeNotice, ShareOrders};
use crate::features::compliance::{ComplianceNotice, ExecutedOrder, ProfileRow};
use crate::refusal::RuleBroken;
use crate::resharding::former_owners::{FormerOwner, IdQuestion};
use crate::shape::{AddedChain, Group, IdUse, Obstacle};
use crate::signers::AccountSigners;
use crate::state::account::Account;
use crate::terms::{Hold, KeptKey, MovingEscrow, RefundedPayment};

#[derive(Debug, Clone)]
pub(crate) enum ShapeMessage {
    // From the HF chain.
    Chain(AddedChain),
    Limits(TermLimits),
    Routes(RouteTable),
    Placement(PlacementEntry),
    /// To a joining chain, if the cluster was ever restored.
    Epochs(Vec<Epoch>),
    /// From the adoption on.
    Charter(CharterNotice),
    /// This and the next one: once an asset has an agent or one issuer.
    Scheme(SchemeNotice),
    Shares(ShareOrders),
    /// From the first release, regulator, quota or dealer on.
    Compliance(ComplianceNotice),
    /// All lost chains, and the number of active ones.
    GivenUp((Vec<ChainId>, u64)),
    /// After a restore: its epoch, and who cannot pay others in which asset. `None` means all.
    Paused((ShortId, Vec<(AssetId, Option<InstitutionId>)>)),
    /// This and `Give` have the table before the step.
    Expect((Group, RouteTable)),
    Give((Group, RouteTable)),

    // To the HF chain. Each begins with the number of the group.
    Ready(u64),
    Declined((u64, Obstacle)),
    /// With the last slot, and the number of accounts.
    Given((u64, (Slot, u32))),
    Taken((u64, Slot)),

    /// To the HF chain, with the version of the first charter: no validator changes without the members.
    CharterTaken(u64),

    /// From or to the HF chain, under a charter.
    Consortium(ConsortiumNotice),

    /// To the HF chain, after a `Scheme`.
    Positions(PositionReport),

    // From giver to receiver, in this order. Accounts ascend.
    Accounts(Vec<Account>),
    /// Holds with their keys. `Holds` has only the others.
    Escrows(Vec<MovingEscrow>),
    Holds(Vec<Hold>),
    Refunded(Vec<RefundedPayment>),
    Keys(Vec<KeptKey>),
    /// This and the next two: only after a `Room`, which shows that the receiver has version 8 of the rules.
    Signers(Vec<AccountSigners>),
    Profiles(Vec<ProfileRow>),
    Orders(Vec<ExecutedOrder>),
    CreditLines(Vec<CreditLine>),
    HandOver(HandOver),
    /// The receiver's answer to `Keys` without keys: the number of the group, and the further holds
    /// that it can take. It has room for as many rows as at first.
    Room((u64, u64)),

    // Between user chains.
    IdQuestions(Vec<IdQuestion>),
    IdAnswers(Vec<(IdQuestion, IdUse)>),
    TransferMoved(TransferMoved),
    /// Once a dealer has a key. It is answered like a transfer.
    ExchangeLeg(ExchangeLeg),

    /// Between any chains, with the version of the set. Only its acknowledgement matters.
    /// With the highest bit set it is a [greeting](crate::greetings).
    NewValidators(u64),
}

canonical_enum!(ShapeMessage, "shape message", {
    1 => Chain(AddedChain),
    2 => Limits(TermLimits),
    3 => Routes(RouteTable),
    4 => Expect((Group, RouteTable)),
    5 => Give((Group, RouteTable)),
    6 => Ready(u64),
    7 => Declined((u64, Obstacle)),
    8 => Given((u64, (Slot, u32))),
    9 => Taken((u64, Slot)),
    10 => Accounts(Vec<Account>),
    11 => Holds(Vec<Hold>),
    12 => Refunded(Vec<RefundedPayment>),
    13 => Keys(Vec<KeptKey>),
    14 => HandOver(HandOver),
    15 => IdQuestions(Vec<IdQuestion>),
    16 => IdAnswers(Vec<(IdQuestion, IdUse)>),
    17 => TransferMoved(TransferMoved),
    18 => Placement(PlacementEntry),
    19 => NewValidators(u64),
    20 => Room((u64, u64)),
    21 => Charter(CharterNotice),
    22 => CharterTaken(u64),
    23 => Signers(Vec<AccountSigners>),
    24 => Scheme(SchemeNotice),
    25 => Shares(ShareOrders),
    26 => Positions(PositionReport),
    27 => Compliance(ComplianceNotice),
    28 => Profiles(Vec<ProfileRow>),
    29 => Orders(Vec<ExecutedOrder>),
    30 => ExchangeLeg(ExchangeLeg),
    31 => Consortium(ConsortiumNotice),
    32 => GivenUp((Vec<ChainId>, u64)),
    33 => Paused((ShortId, Vec<(AssetId, Option<InstitutionId>)>)),
    34 => CreditLines(Vec<CreditLine>),
    37 => Escrows(Vec<MovingEscrow>),
    64 => Epochs(Vec<Epoch>),
});

/// The first version of the rules that takes messages with this tag. Release 0.3 takes all of its
/// tags under version 7. A later tag may go only to a peer that has greeted with its version.
pub(crate) const fn first_rules(tag: u8) -> Option<u64> {
    match tag {
        1..=30 | 64 => Some(7),
        31..=34 | 37 => Some(9),
        _ => None,
    }
}

pub(crate) fn tag_of(message: &Message) -> Option<u8> {
    if let Message::Shape(bytes) = message { bytes.0.first().copied() } else { None }
}

/// Whether it is that of `Charter`, `Scheme` or `Compliance`.
pub(crate) const fn is_notice(tag: u8) -> bool {
    matches!(tag, 21 | 24 | 27)
}

/// All rows are sent. The receiver owns the group's slots up to `last`.
#[derive(Debug, Clone)]
pub(crate) struct HandOver {
    pub(crate) last: Slot,
    /// The giver, and the chains before it.
    pub(crate) former_owners: Vec<FormerOwner>,
    /// The giver has forgotten the refunds of payments up to this time.
    pub(crate) refund_cutoff: TimeMs,
}

canonical!(HandOver { last: Slot, former_owners: Vec<FormerOwner>, refund_cutoff: TimeMs });

/// The reply to a transfer whose payee is on another chain. No money was taken.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TransferMoved {
    pub(crate) id: PaymentId,
    pub(crate) to: ChainId,
}

canonical!(TransferMoved { id: PaymentId, to: ChainId });

/// The last leg of an exchange, already debited on the sending chain.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExchangeLeg {
    pub(crate) exchange: PaymentId,
    /// The payee's policies test it.
    pub(crate) payer: AccountId,
    pub(crate) leg: PaymentRecord,
}

canonical!(ExchangeLeg { exchange: PaymentId, payer: AccountId, leg: PaymentRecord });

impl ShapeMessage {
    /// Whether a message is [`ShapeMessage::IdAnswers`], without decoding it.
    pub(crate) fn is_answers(message: &Message) -> bool {
        let Message::Shape(bytes) = message else { return false };
        bytes.0.first() == Self::IdAnswers(Vec::new()).to_bytes().first()
    }

    pub(crate) fn of(bytes: &ShapeBytes) -> Result<Self, RuleBroken> {
        decode_exact(&bytes.0).map_err(|_| RuleBroken("malformed message about the shape"))
    }
}

impl From<ShapeMessage> for Message {
    fn from(message: ShapeMessage) -> Self {
        Self::Shape(ShapeBytes(message.to_bytes()))
    }
}
