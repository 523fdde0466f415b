//! The rows of `outcomes`, each with its movements. A row has all of its record and receipt.

use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    Amount, AssetId, BlockHeight, Encode as _, ExchangeStep, InstitutionId, Link, OutcomeCode,
    PaymentKind, PaymentRecord, Position, Receipt,
};

use super::movements::{self, Effect};
use super::place::Place;
use crate::batch::{Cell, Row, Sink};
use crate::features::exchange::{LegPlace, is_returned};
use crate::table::Table;
use crate::text;

/// `DECIMAL(38,0)` holds the amounts below this.
const DECIMAL_END: u128 = 10_u128.pow(38);

const KINDS: [(PaymentKind, &str); 6] = [
    (PaymentKind::Payment, "payment"),
    (PaymentKind::Refund, "refund"),
    (PaymentKind::Payout, "payout"),
    (PaymentKind::Transfer, "transfer"),
    (PaymentKind::Issue, "issue"),
    (PaymentKind::Redeem, "redeem"),
];
const STAGES: [(Stage, &str); 5] = [
    (Stage::Submitted, "submitted"),
    (Stage::Leg, "leg"),
    (Stage::Decided, "decided"),
    (Stage::Arrived, "arrived"),
    (Stage::Credited, "credited"),
];
const STEPS: [(ExchangeStep, &str); 4] = [
    (ExchangeStep::Accepted, "accepted"),
    (ExchangeStep::Credited, "credited"),
    (ExchangeStep::Arrived, "arrived"),
    (ExchangeStep::Confirmed, "confirmed"),
];

/// Why a block has an outcome. A receipt does not tell that, and what `committed` moves depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The payment is in the block's body.
    Submitted,
    /// It is a further leg of a request, a fee, a seizure, a loan or a repayment.
    Leg,
    /// It was pending on this chain. A committed transfer moves nothing here, because it has arrived.
    Decided,
    /// It is a transfer from another chain, or the last leg of that chain's exchange.
    Arrived,
    /// It was in transit, and has no arrival: its payee is a dealer, or has moved to this chain.
    Credited,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// Its index among the outcomes of its block, operations included.
    pub(crate) ordinal: u32,
    pub(crate) record: PaymentRecord,
    pub(crate) receipt: Receipt,
    pub(crate) stage: Stage,
}

impl Stage {
    /// The stage of a leg of an exchange. `None` for other outcomes, and for a leg between dealers that comes back:
    /// that one looks like a transfer.
    pub(crate) fn in_exchange(payment: &Payment, receipt: &Receipt) -> Option<Self> {
        match receipt.exchange_step() {
            Some(ExchangeStep::Accepted) if receipt.is_added_leg(payment.id) => Some(Self::Leg),
            Some(ExchangeStep::Accepted) => Some(Self::Submitted),
            Some(ExchangeStep::Credited) => Some(Self::Credited),
            Some(ExchangeStep::Arrived) => Some(Self::Arrived),
            Some(ExchangeStep::Confirmed) => Some(Self::Decided),
            None => (payment.kind != PaymentKind::Transfer && is_returned(receipt))
                .then_some(Self::Decided),
        }
    }
}

impl Outcome {
    /// With `member`, only that institution's accounts get movements.
    #[inline]
    pub(crate) fn render(&self, place: Place, member: Option<InstitutionId>, to: &mut impl Sink) {
        let Ok(payment) = self.record.parse() else {
            return self.push(place, [Cell::Null; 7], None, to);
        };
        let (id, mut digits) = (text::id(payment.id), [0; 32]);
        let accounts = [payment.debit, payment.credit];
        let texts = accounts.map(|account| account.to_ascii());
        let asset = Cell::unsigned(payment.asset.get());
        let of_payment = [
            Cell::Text(&id),
            name_in(&KINDS, payment.kind),
            Cell::Text(&texts[0]),
            Cell::Text(&texts[1]),
            decimal(payment.amount).unwrap_or(Cell::Null),
            asset,
            Cell::Text(text::reference(&payment.reference, &mut digits)),
        ];
        let leg = self.receipt.exchange_step().map(|_| LegPlace::of(&payment));
        self.push(place, of_payment, leg, to);

        let effect = self.effect(payment.kind);
        let [chain, height, ordinal, time] = place.cells(self.ordinal);
        for (side, sign) in effect.signs().into_iter().enumerate() {
            if sign == 0 || member.is_some_and(|it| it != accounts[side].institution()) {
                continue;
            }
            let (account, other) = (Cell::Text(&texts[side]), Cell::Text(&texts[1 - side]));
            let [class, institution] = movements::holder(accounts[side]);
            // No total of the ledger exceeds 2^127 - 1.
            let amount = Cell::Amount(payment.amount.get().cast_signed().wrapping_mul(sign));
            let kind = movements::kind(effect, accounts[side], &payment, &self.receipt);
            let id = Cell::Text(&id);
            #[rustfmt::skip]
            to.push(Table::Movements, &[
                chain, height, ordinal, time, account, class, institution, amount, asset, other, kind, id,
            ]);
        }
    }

    pub(crate) fn parse(row: Row<'_>) -> Option<Self> {
        let [_, _, ordinal, _, id, kind, debit, credit, amount, asset, reference, rest @ ..] =
            row.cells::<22>();
        let [code, replay, stage, link, link_id, _, step, rest @ ..] = rest;
        let [detail, previous_debit, previous_credit, raw] = rest;
        let (ordinal, stage) = (ordinal.number()?, value_in(&STAGES, stage)?);
        if let Some(raw) = raw.text() {
            let (record, receipt) = decode_exact(&hex::decode(raw).ok()?).ok()?;
            return Some(Self { ordinal, record, receipt, stage });
        }
        let payment = Payment {
            id: id.parse()?,
            kind: value_in(&KINDS, kind)?,
            debit: debit.account()?,
            credit: credit.account()?,
            amount: Amount::new(amount.amount()?.cast_unsigned()),
            asset: AssetId::new(asset.number()?),
            reference: text::parse_reference(reference.text()?)?,
        };
        let detail = match link.text() {
            Some("refund_of") => Link::RefundOf(link_id.parse()?).to_detail(),
            Some("capture_of") => Link::CaptureOf(link_id.parse()?).to_detail(),
            Some("leg_of") => Link::LegOf(link_id.parse()?).to_detail(),
            Some("fee_of") => Link::FeeOf(link_id.parse()?).to_detail(),
            Some("seized_by") => Link::SeizedBy(link_id.parse()?).to_detail(),
            Some("exchange_of") => value_in(&STEPS, step)?.to_detail(link_id.parse()?),
            _ => Amount::new(detail.amount().unwrap_or(0).cast_unsigned()),
        };
        let receipt = Receipt {
            code: *OutcomeCode::ALL.iter().find(|it| code == Cell::word(it.as_str()))?,
            replay: replay == Cell::Number(1),
            detail,
            previous_debit: parse_position(previous_debit)?,
            previous_credit: parse_position(previous_credit)?,
        };
        Some(Self { ordinal, record: PaymentRecord::from(&payment), receipt, stage })
    }

    /// Whether it is the first outcome of a payment that the chain has not refused.
    pub(crate) const fn is_accepted(&self) -> bool {
        !self.receipt.replay && !self.receipt.code.is_refused()
    }

    pub(crate) fn effect(&self, kind: PaymentKind) -> Effect {
        let was_in_transit = kind == PaymentKind::Transfer
            || self.receipt.exchange_step().is_some()
            || is_returned(&self.receipt);
        match (self.stage, self.receipt.code) {
            _ if self.receipt.replay => Effect::None,
            (Stage::Decided, OutcomeCode::Committed) if was_in_transit => Effect::None,
            (Stage::Decided, _) if was_in_transit => Effect::Return,
            (Stage::Arrived | Stage::Credited, OutcomeCode::Committed) => Effect::Credit,
            (_, OutcomeCode::Committed) => Effect::Both,
            (_, OutcomeCode::InTransit) => Effect::Debit,
            _ => Effect::None,
        }
    }

    #[inline]
    fn push(
        &self,
        place: Place,
        of_payment: [Cell<'_>; 7],
        leg: Option<LegPlace>,
        to: &mut impl Sink,
    ) {
        let receipt = &self.receipt;
        let link = match receipt.link() {
            Some(Link::RefundOf(id)) => Some(("refund_of", text::id(id))),
            Some(Link::CaptureOf(id)) => Some(("capture_of", text::id(id))),
            Some(Link::LegOf(id)) => Some(("leg_of", text::id(id))),
            Some(Link::FeeOf(id)) => Some(("fee_of", text::id(id))),
            Some(Link::SeizedBy(id)) => Some(("seized_by", text::id(id))),
            Some(Link::ExchangeOf(id)) => Some(("exchange_of", text::id(id))),
            // Newer links stay in `detail`, because release 0.3 cannot parse a new word.
            _ => None,
        };
        let has_detail = link.is_none() && !receipt.detail.is_zero();
        let detail = if has_detail { decimal(receipt.detail) } else { Some(Cell::Null) };
        let is_whole = detail.is_some() && !of_payment.contains(&Cell::Null);
        let raw = (!is_whole).then(|| hex::encode((self.record, *receipt).to_bytes()));
        let mut cells = [Cell::Null; 22];
        cells[..4].copy_from_slice(&place.cells(self.ordinal));
        cells[4..11].copy_from_slice(&of_payment);
        cells[11..].copy_from_slice(&[
            Cell::word(receipt.code.as_str()),
            Cell::unsigned(receipt.replay),
            name_in(&STAGES, self.stage),
            link.as_ref().map_or(Cell::Null, |(kind, _)| Cell::word(kind)),
            link.as_ref().map_or(Cell::Null, |(_, id)| Cell::Text(id)),
            leg.map_or(Cell::Null, |it| Cell::word(it.as_str())),
            receipt.exchange_step().map_or(Cell::Null, |it| name_in(&STEPS, it)),
            detail.unwrap_or(Cell::Null),
            position(receipt.previous_debit),
            position(receipt.previous_credit),
            raw.as_deref().map_or(Cell::Null, Cell::word),
        ]);
        to.push(Table::Outcomes, &cells);
    }
}

fn decimal(amount: Amount) -> Option<Cell<'static>> {
    (amount.get() < DECIMAL_END).then_some(Cell::Amount(amount.get().cast_signed()))
}

fn position(position: Position) -> Cell<'static> {
    let limit = u64::from(Position::INDEX_LIMIT);
    Cell::unsigned(position.height().get() * limit + u64::from(position.index()))
}

fn parse_position(cell: Cell<'_>) -> Option<Position> {
    let (number, limit) = (cell.number::<u64>()?, u64::from(Position::INDEX_LIMIT));
    Position::new(BlockHeight::new(number / limit), (number % limit).try_into().ok()?)
}

fn name_in<T: PartialEq>(names: &[(T, &'static str)], value: T) -> Cell<'static> {
    names.iter().find(|(it, _)| *it == value).map_or(Cell::Null, |(_, name)| Cell::word(name))
}

fn value_in<T: Copy>(names: &[(T, &str)], cell: Cell<'_>) -> Option<T> {
    names.iter().find(|(_, name)| cell == Cell::word(name)).map(|(value, _)| *value)
}
