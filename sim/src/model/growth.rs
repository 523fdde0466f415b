//! A cluster that grows: what a chain knows of the shape, and the messages about it.

mod former_owners;
mod greetings;
mod hand_over;
mod orders;
mod placement;

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::epoch::Epoch;
use tributary_chain::placement::PlacementEntry;
use tributary_chain::set_rules::TermLimits;
use tributary_chain::{Header, ValidatorSet};
use tributary_routing::RouteTable;
use tributary_types::{
    AccountId, AssetId, ChainId, PaymentId, PaymentRecord, Slot, SlotRange, TimeMs,
};

use self::former_owners::{Answer, FormerOwner};
pub(crate) use self::former_owners::{Item, Question};
use self::hand_over::{Parcel, Row};
pub(super) use self::orders::Plan;
use super::chain::Chain;
use super::channel::Channel;
use super::choices::Told;
use super::consortium::Known;
use super::credit::Line;
use super::difference::{Difference, expect};
use super::terms::{Hold, Key, Refunded};
use crate::features::charter::model::Notice;
use crate::features::clearing::model::{Party, Report, Scheme, ShareOrder};
use crate::features::compliance::model::{Executed, Update};

#[derive(Debug, Clone)]
pub(super) struct Shape {
    pub(super) routes: RouteTable,
    /// Whether this is a user chain that was added, or has heard of a move.
    pub(super) has_moves: bool,
    /// A chain that has moves and no slots keeps no floats.
    pub(super) keeps_floats: bool,
    placement: Vec<PlacementEntry>,
    /// The number and the slots of the group that the HF chain wants handed over.
    giving: Option<(u64, SlotRange)>,
    /// Whether rows of that group were sent.
    has_copied: bool,
    /// What has left with slots, and is in no message yet.
    parcel: Option<Parcel>,
    former_owners: Vec<FormerOwner>,
    /// The questions to former owners, with their answers.
    asked: Vec<(Question, Answer)>,
    /// One entry for each message with questions that has no answer.
    unanswered: Vec<ChainId>,
    /// Payments of these slots up to this time were too old for refunds on an earlier chain.
    refund_floors: Vec<(SlotRange, TimeMs)>,
    /// The slots that had sealed entries when they left.
    left_sealed: BTreeSet<Slot>,
    has_given_slots: bool,
    /// The versions with which other chains have greeted.
    peer_rules: BTreeMap<ChainId, u32>,
}

/// The meaning of a message about the shape. Accounts and holds are the model's own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Note {
    Chain(ChainId, ValidatorSet),
    Limits(TermLimits),
    /// With the sender's version of the rules.
    Greeting(u32),
    Charter(Notice),
    /// With the version of the first charter that a user chain got.
    CharterTaken(u64),
    Consortium(Known),
    Scheme(Scheme),
    Shares(AssetId, Vec<(Party, ShareOrder)>),
    Positions(Report),
    Paused(Vec<(AssetId, Party)>),
    Epochs(Vec<Epoch>),
    /// With the HF chain's version of the rules.
    Compliance(Update, u64),
    Routes(RouteTable),
    GivenUp(Vec<ChainId>),
    Placement(PlacementEntry),
    Give {
        number: u64,
        slots: SlotRange,
        routes: RouteTable,
    },
    Accounts(Vec<(AccountId, Row)>),
    Holds(Vec<Hold>),
    CreditLines(Vec<(AccountId, Line)>),
    Orders(BTreeMap<AccountId, Vec<Executed>>),
    Refunded(Vec<Refunded>),
    /// With the slots of the group.
    Keys(SlotRange, Vec<Key>),
    HandOver(Box<Parcel>),
    Questions(Vec<Question>),
    Answers(Vec<(Question, Answer)>),
    /// The payee of this transfer is on that chain.
    TransferMoved(PaymentId, ChainId),
    /// The id of an exchange, its payer, and its last leg.
    ExchangeLeg(PaymentId, AccountId, PaymentRecord),
}

impl Shape {
    pub(crate) fn new(routes: RouteTable, is_added: bool) -> Self {
        let (placement, giving, parcel, former_owners, asked, unanswered) = Default::default();
        let (refund_floors, left_sealed) = Default::default();
        Self {
            routes,
            has_moves: is_added,
            keeps_floats: !is_added,
            placement,
            giving,
            has_copied: false,
            has_given_slots: false,
            peer_rules: BTreeMap::new(),
            parcel,
            former_owners,
            asked,
            unanswered,
            refund_floors,
            left_sealed,
        }
    }
}

impl Chain {
    /// Payments of the chosen slots up to this time are too old for refunds.
    pub(super) fn refund_cutoff_of(&self, is_chosen: impl Fn(SlotRange) -> bool) -> TimeMs {
        let floors = self.shape.refund_floors.iter().filter(|(slots, _)| is_chosen(*slots));
        floors.map(|(_, floor)| *floor).fold(self.refund_cutoff(), Ord::max)
    }

    /// What a message that the ledger chose to send means for its receiver.
    pub(super) fn note_of(&mut self, to: ChainId, told: &Told) -> Result<Option<Note>, Difference> {
        let here = (self.id, self.block.height);
        match told {
            Told::Order(Note::Limits(limits)) => {
                expect(here, "the limits of a new chain", &self.current.limits, limits)?;
                let awaited = self.governance.unconfirmed.get(&to);
                expect(here, "the missing confirmation of a new chain", &None, &awaited)?;
                self.check_copy(to)?;
                self.plan.activate(to);
                Ok(Some(Note::Limits(*limits)))
            }
            Told::Order(note @ Note::Paused(payers)) => {
                expect(here, "the paused payers", &self.clearing.pause.payers, payers)?;
                Ok(Some(note.clone()))
            }
            Told::Order(note @ Note::Shares(asset, orders)) => {
                self.send_shares(to, *asset, orders)?;
                Ok(Some(note.clone()))
            }
            Told::Order(note @ Note::GivenUp(chains)) => {
                expect(here, "the lost chains", &self.plan.given_up, chains)?;
                Ok(Some(note.clone()))
            }
            Told::Order(note @ Note::Consortium(known)) => {
                self.governance.consortium.told.insert(to, known.clone());
                Ok(Some(note.clone()))
            }
            Told::Order(note) => Ok(Some(note.clone())),
            Told::Report(number) => {
                let ended = self.shape.giving.take_if(|(own, _)| own == number);
                let has_slots = |slots: SlotRange| self.shape.routes.owns(self.id, slots.first);
                if ended.is_some_and(|(_, slots)| has_slots(slots) && self.shape.has_copied) {
                    self.block.seen.push("sealed: a group stays after its copy");
                }
                Ok(None)
            }
            Told::Greeting(version) => self.greeting(*version).map(Some),
            Told::Other => Ok(None),
            rows => self.note_of_rows(to, rows),
        }
    }

    /// Fails if the message cannot be right.
    pub(super) fn take_note(&mut self, header: &Header, note: &Note) -> Result<(), Difference> {
        let source = header.chain;
        match note {
            Note::Chain(id, validators) => self.add_peer(*id, validators),
            Note::Greeting(version) => self.take_greeting(source, *version),
            Note::Charter(notice) => self.take_charter(notice),
            Note::CharterTaken(_) => self.take_confirmation(header),
            Note::Consortium(known) => self.governance.consortium.learn(source, known),
            Note::Scheme(scheme) => self.take_scheme(scheme),
            Note::Shares(asset, orders) => self.take_shares(*asset, orders),
            Note::Paused(payers) => self.clearing.pause.set(payers),
            Note::Epochs(epochs) => self.learn_epochs(epochs),
            Note::Positions(report) => self.take_report(source, report.clone()),
            Note::Compliance(update, rules) => self.take_update(update, *rules),
            Note::Limits(_) if self.shape.keeps_floats => {}
            Note::Limits(limits) => self.current.limits = *limits,
            Note::Routes(routes) => self.learn_routes(routes),
            Note::GivenUp(chains) => self.plan.given_up.clone_from(chains),
            Note::Placement(entry) => self.store_placement(entry.clone()),
            Note::Give { number, slots, routes } => {
                self.learn_routes(routes);
                (self.shape.giving, self.shape.has_copied) = (Some((*number, *slots)), false);
            }
            Note::Accounts(rows) => return self.take_accounts(source, rows),
            Note::Holds(holds) => self.take_holds(holds),
            Note::CreditLines(lines) => {
                self.credit_lines.extend(lines.clone());
                lines.iter().for_each(|(id, _)| self.note_income(*id));
                self.block.seen.push("credit: lines moved");
            }
            Note::Orders(orders) => {
                self.compliance.orders.extend(orders.clone());
                self.block.seen.push("orders: moved");
            }
            Note::Refunded(sums) => self.take_sums(sums),
            Note::Keys(_, keys) if keys.is_empty() && !self.version().has_signers => {
                self.block.seen.push("signers: a chain with older rules is asked for room");
            }
            Note::Keys(slots, keys) => self.take_keys(*slots, keys),
            Note::HandOver(parcel) => return self.take_slots(parcel),
            Note::Questions(questions) => self.answer_questions(source, questions),
            Note::Answers(answers) => self.take_answers(source, answers),
            Note::TransferMoved(id, to) => {
                let followed = self.follow_payee(source, *id, *to);
                return followed.ok_or_else(|| self.differs("a moved transfer", "the oldest", id));
            }
            Note::ExchangeLeg(id, payer, leg) => {
                let taken = self.take_leg(source, (*id, *payer), leg);
                return taken.ok_or_else(|| self.differs("a last leg", "well-formed", leg));
            }
        }
        Ok(())
    }

    fn add_peer(&mut self, id: ChainId, validators: &ValidatorSet) {
        if id != self.id {
            self.channels.entry(id).or_insert_with(|| Channel::new(validators.clone()));
            self.open_own_accounts();
        }
    }

    /// A table tells only where the slots of other chains are.
    fn learn_routes(&mut self, routes: &RouteTable) {
        let own = |table: &RouteTable| -> Vec<SlotRange> {
            table.user_ranges().iter().copied().filter(|it| it.chain == self.id).collect()
        };
        let known = &self.shape.routes;
        if routes.version() > known.version() && own(routes) == own(known) {
            self.shape.routes = routes.clone();
        }
        self.follow_slots();
    }

    /// The next settlement returns the floats after the last slot, and requests them after the first.
    fn follow_slots(&mut self) {
        let has_slots = self.shape.routes.user_ranges().iter().any(|it| it.chain == self.id);
        self.shape.has_moves = true;
        if std::mem::replace(&mut self.shape.keeps_floats, has_slots) != has_slots {
            for id in self.in_order_of_opening(|_, _, proxy| proxy.float.target.get() > 0) {
                self.mark_unsettled(id);
            }
        }
    }
}
