//! The agent's orders: wires, and windows with their transfers.

use std::collections::BTreeMap;

use tributary_chain::clearing::{
    AgentOrder, AgentStep, Backing, Schedule, Wire, WireKey, WirePurpose,
};
use tributary_types::OutcomeCode::{
    AmountOverflow, AmountZero, InsufficientFunds, KeyReused, LimitReached, Malformed,
    RegistryConflict, StatusConflict, Unauthorized,
};
use tributary_types::{Amount, AssetId, InstitutionId, TimeMs};

use super::require;
use crate::model::chain::{Chain, Refused};
use crate::model::rules::PAYMENT_MAX;

const PERIOD_MS_MIN: u64 = 1_000;
const PERIOD_MS_MAX: u64 = 366 * 24 * 3_600_000;
const LOST_WINDOWS_MAX: u64 = 256;

#[derive(Debug, Clone, Default)]
pub(crate) struct AgentBooks {
    members: BTreeMap<InstitutionId, Member>,
    wires: BTreeMap<WireKey, (InstitutionId, WirePurpose)>,
    pub windows: u64,
    /// By window and member. None is zero.
    transfers: BTreeMap<(u64, InstitutionId), Transfer>,
    /// With the next closing time.
    pub schedule: Option<(Schedule, TimeMs)>,
    is_closing: bool,
    /// From a restore until the agent resumes.
    pub(super) awaits_wires: bool,
    /// The number of payments in all closed windows.
    payments_closed: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Member {
    cover: i128,
    /// Its opening position and its wires for lost windows, until a window has them.
    pub(super) carried: i128,
    /// The net of its payments in all closed windows.
    closed: i128,
}

#[derive(Debug, Clone, Copy)]
struct Transfer {
    /// What the agent owes the member.
    net: i128,
    is_released: bool,
    is_settled: bool,
}

impl AgentBooks {
    pub(super) fn member(&mut self, member: InstitutionId) -> &mut Member {
        self.members.entry(member).or_default()
    }

    fn transfer(&mut self, window: u64, member: InstitutionId) -> Result<&mut Transfer, Refused> {
        self.transfers.get_mut(&(window, member)).ok_or(RegistryConflict.into())
    }
}

impl Chain {
    pub(crate) fn take_agents_order(
        &mut self,
        by: InstitutionId,
        order: &AgentOrder,
    ) -> Result<(), Refused> {
        let (asset, now, epoch) = (order.asset, self.block.time, self.epoch);
        let backing = self.clearing.schemes.get(&asset).map(|it| it.backing);
        if backing != Some(Backing::Agent(by)) || self.governance.is_suspended(by) {
            return self.tally(Err((Unauthorized, "clearing: refused, not the agent")));
        }
        let needs_totals = self.version().pauses_clearing;
        let books = &mut self.books(asset).agent;
        match order.step {
            AgentStep::Confirm(ref wire) => {
                self.confirm(asset, wire)?;
                if self.figures(asset, Some(wire.member)).share < 0 {
                    self.books(asset).covered_since = None;
                }
            }
            AgentStep::Close(window) if (1..=books.windows).contains(&window) => {}
            AgentStep::Close(_) | AgentStep::Release(_) if books.awaits_wires => {
                return Err(StatusConflict.into());
            }
            AgentStep::Release((window, member)) => return self.release(asset, window, member),
            AgentStep::Close(window) => {
                require(window == books.windows + 1, RegistryConflict)?;
                books.is_closing = true;
            }
            AgentStep::Schedule(None) => books.schedule = None,
            AgentStep::Schedule(Some(new)) => {
                require(
                    (PERIOD_MS_MIN..=PERIOD_MS_MAX).contains(&new.period_ms)
                        && new.offset_ms < new.period_ms,
                    Malformed,
                )?;
                books.schedule = books
                    .schedule
                    .filter(|(old, _)| *old == new)
                    .or(Some((new, next_closing(new, now))));
            }
            AgentStep::Resume(named) | AgentStep::Reconciled((named, _))
                if epoch != Some(named) =>
            {
                return Err(RegistryConflict.into());
            }
            AgentStep::Resume(_) if needs_totals => require(!books.awaits_wires, StatusConflict)?,
            AgentStep::Resume(_) => books.awaits_wires = false,
            AgentStep::Reconciled((_, last)) => {
                require(books.awaits_wires || last <= books.windows, StatusConflict)?;
                require(last <= books.windows + LOST_WINDOWS_MAX, LimitReached)?;
                (books.windows, books.awaits_wires) = (books.windows.max(last), false);
            }
        }
        Ok(())
    }

    fn release(
        &mut self,
        asset: AssetId,
        window: u64,
        member: InstitutionId,
    ) -> Result<(), Refused> {
        let Transfer { net, is_released, is_settled } =
            *self.books(asset).agent.transfer(window, member)?;
        if is_released {
            return Ok(());
        }
        require(net > 0 && !is_settled, RegistryConflict)?;
        self.check_withdrawal(asset, Some(member), net)?;
        self.books(asset).agent.transfer(window, member)?.is_released = true;
        self.clearing.row(asset, Some(member)).granted -= net;
        self.tally(Ok("clearing: claim released"))
    }

    fn confirm(&mut self, asset: AssetId, wire: &Wire) -> Result<(), Refused> {
        let Wire { member, purpose, .. } = *wire;
        match self.books(asset).agent.wires.get(&wire.key) {
            Some(known) if *known == (member, purpose) => {
                return self.tally(Ok("clearing: wire repeated"));
            }
            Some(_) => {
                return self.tally(Err((KeyReused, "clearing: refused, key of another wire")));
            }
            None => {}
        }
        require(self.registry.institutions.contains_key(&member), Malformed)?;
        let awaits_wires = self.books(asset).agent.awaits_wires;
        require(awaits_wires || !wire.is_lost, StatusConflict)?;
        let (cover, headroom, line) = self.effect_of(asset, wire)?;
        require(cover >= 0 || awaits_wires == wire.is_lost, StatusConflict)?;
        require(self.books(asset).agent.member(member).cover + cover >= 0, InsufficientFunds)?;
        if !wire.is_lost {
            self.check_withdrawal(asset, Some(member), -headroom)?;
        }

        let books = &mut self.books(asset).agent;
        if let WirePurpose::Settle(window) | WirePurpose::SettleByCover(window) = purpose {
            books.transfer(window, member)?.is_settled = true;
        }
        if let WirePurpose::PaidIn(_) | WirePurpose::PaidOut(_) = purpose {
            books.member(member).carried += headroom;
        }
        books.member(member).cover += cover;
        books.wires.insert(wire.key.clone(), (member, purpose));
        self.clearing.row(asset, Some(member)).granted += headroom;
        self.tally(Ok(line))
    }

    /// What a wire adds to the cover and to the headroom, and its line of the tally.
    fn effect_of(
        &mut self,
        asset: AssetId,
        wire: &Wire,
    ) -> Result<(i128, i128, &'static str), Refused> {
        let of_cover = |amount: Amount, sign: i128, line| {
            require(amount.get() > 0, AmountZero)?;
            require(amount.get() <= PAYMENT_MAX, AmountOverflow)?;
            let change = sign * amount.get().cast_signed();
            Ok::<_, Refused>((change, change, line))
        };
        let of_lost_window = |amount, sign| {
            require(wire.is_lost, Malformed)?;
            of_cover(amount, sign, "clearing: wire of a lost window").map(|it| (0, it.1, it.2))
        };
        let (window, is_by_cover) = match wire.purpose {
            WirePurpose::AddCover(amount) => return of_cover(amount, 1, "clearing: cover added"),
            WirePurpose::RemoveCover(amount) => {
                return of_cover(amount, -1, "clearing: cover removed");
            }
            WirePurpose::PaidIn(amount) => return of_lost_window(amount, 1),
            WirePurpose::PaidOut(amount) => return of_lost_window(amount, -1),
            WirePurpose::Settle(window) => (window, false),
            WirePurpose::SettleByCover(window) => (window, true),
        };
        let Transfer { net, is_released, is_settled } =
            *self.books(asset).agent.transfer(window, wire.member)?;
        require(!is_settled, RegistryConflict)?;
        match (is_by_cover, is_released) {
            (true, true) => Ok((net, net, "clearing: released claim added to the cover")),
            (true, false) => Ok((net, 0, "clearing: settled by cover")),
            (false, true) => Ok((0, 0, "clearing: creditor paid")),
            (false, false) if net < 0 => Ok((0, -net, "clearing: debtor has paid")),
            (false, false) if wire.is_lost => Ok((0, -net, "clearing: creditor paid")),
            (false, false) => Err(RegistryConflict.into()),
        }
    }

    /// The clock closes no empty window.
    pub(super) fn close_if_due(&mut self, asset: AssetId) {
        let (now, members) = (self.block.time, self.parties_of(asset));
        let books = self.books(asset);
        let payments =
            books.reports.values().flat_map(|it| it.figures.values()).map(|it| it.paid.count).sum();
        let agent = &mut books.agent;
        let is_empty =
            payments == agent.payments_closed && agent.members.values().all(|it| it.carried == 0);
        let due = agent.schedule.filter(|(_, next)| *next <= now);
        agent.schedule = due.map(|(it, _)| (it, next_closing(it, now))).or(agent.schedule);
        let line = match std::mem::take(&mut agent.is_closing) {
            true => "clearing: window closed by order",
            false if due.is_some() && !is_empty && !agent.awaits_wires => {
                "clearing: window closed by the clock"
            }
            false => return,
        };
        (agent.windows, agent.payments_closed) = (agent.windows + 1, payments);
        for member in members.into_iter().flatten() {
            let all: i128 = books
                .reported(Some(member))
                .map(|(_, it)| it.received.amount - it.paid.amount)
                .sum();
            let own = books.agent.member(member);
            let net = all - own.closed + own.carried;
            (own.closed, own.carried) = (all, 0);
            if net != 0 {
                let transfer = Transfer { net, is_released: false, is_settled: false };
                books.agent.transfers.insert((books.agent.windows, member), transfer);
            }
        }
        self.block.seen.push(line);
    }
}

const fn next_closing(Schedule { period_ms, offset_ms }: Schedule, now: TimeMs) -> TimeMs {
    let in_this_period = now.get() / period_ms * period_ms + offset_ms;
    TimeMs::new(if in_this_period > now.get() {
        in_this_period
    } else {
        in_this_period + period_ms
    })
}
