//! The agent's orders: cover comes and goes, and windows are closed and settled.
//!
//! Money leaves the agent only after it was taken from the HF chain's own share. A reported position is
//! not enough, because the member may have spent it since.

use tributary_chain::clearing::{AgentOrder, AgentStep, Wire, WirePurpose};
use tributary_types::OutcomeCode::{
    AmountOverflow, AmountZero, InsufficientFunds, KeyReused, LimitReached, Malformed, NoHeadroom,
    RegistryConflict, StatusConflict, Unauthorized,
};
use tributary_types::{Amount, AssetId, InstitutionId, TimeMs};

use super::house::ClearingHouse;
use super::journal::{EntryKey, Stage};
use super::{ClearingEvent, Holder, Scheme, ensure, signed};
use crate::limits::{LOST_WINDOWS_MAX, PAYMENT_AMOUNT_MAX};
use crate::refusal::Refusal;
use crate::state::Core;

/// What a wire adds to the fields of a member's account.
#[derive(Clone, Copy, Default)]
struct Booking {
    cover: i128,
    settled: i128,
    carried: i128,
}

impl ClearingHouse {
    /// # Errors
    /// [`Refusal`]. Then no cover, position or window is changed.
    pub(crate) fn take_order(
        &mut self,
        core: &mut Core,
        sender: InstitutionId,
        order: &AgentOrder,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let (asset, number) = (order.asset, self.schemes.find(&order.asset).ok_or(Unauthorized)?);
        let scheme = self.schemes.row(number);
        ensure(scheme.backing.agent() == Some(sender), Unauthorized)?;
        let awaits_wires = core.awaits_wires(scheme);
        match order.step {
            AgentStep::Confirm(ref wire) => {
                self.confirm(core, asset, wire, awaits_wires, time)?;
                if core.own_share(asset, Some(wire.member)) < 0 {
                    self.schemes.row_mut(number).covered_since = None;
                }
            }
            AgentStep::Close(window) if (1..=scheme.windows).contains(&window) => {}
            AgentStep::Close(_) | AgentStep::Release(_) if awaits_wires => {
                return Err(StatusConflict.into());
            }
            AgentStep::Close(window) => {
                ensure(window == scheme.windows + 1, RegistryConflict)?;
                ensure(self.has_room_beside_wires(asset), LimitReached)?;
                self.closing.insert(number);
            }
            AgentStep::Release((window, member))
                if self.has_reached(asset, window, member, Stage::Released) => {}
            AgentStep::Release((window, member)) => {
                let net = self.open_net(asset, window, member)?;
                ensure(net > 0, RegistryConflict)?;
                ensure(self.has_room_for_wire(asset), LimitReached)?;
                self.check_own_share(core, asset, Some(member), net)?;
                self.book(core, asset, member, Booking { settled: -net, ..Booking::default() });
                self.record(asset, Some(member), time, ClearingEvent::Released(window));
            }
            AgentStep::Schedule(schedule) if schedule == scheme.schedule => {}
            AgentStep::Schedule(schedule) => {
                let next = schedule.map(|it| it.next_after(time).ok_or(Malformed)).transpose()?;
                let scheme = self.schemes.row_mut(number);
                (scheme.schedule, scheme.next_closing) = (schedule, next);
            }
            AgentStep::Reconciled((epoch, last)) => {
                ensure(core.epochs().present() == Some(epoch), RegistryConflict)?;
                if last > scheme.windows {
                    ensure(awaits_wires, StatusConflict)?;
                    ensure(last - scheme.windows <= LOST_WINDOWS_MAX, LimitReached)?;
                    ensure(self.has_room_beside_wires(asset), LimitReached)?;
                    self.close_lost(number, sender, last, time);
                }
                self.schemes.row_mut(number).epoch = Some(epoch);
            }
            AgentStep::Resume(epoch) => {
                ensure(core.epochs().present() == Some(epoch), RegistryConflict)?;
                ensure(!awaits_wires || !core.rules.version.pauses_clearing, StatusConflict)?;
                self.schemes.row_mut(number).epoch = Some(epoch);
            }
        }
        Ok(())
    }

    fn confirm(
        &mut self,
        core: &mut Core,
        asset: AssetId,
        wire: &Wire,
        awaits_wires: bool,
        time: TimeMs,
    ) -> Result<(), Refusal> {
        let Wire { member, purpose, is_lost, .. } = *wire;
        if let Some(known) = self.journal.get(&EntryKey::Wire(asset, wire.key.clone())) {
            let is_same = matches!(&known.event, ClearingEvent::WireConfirmed(it) if (it.member, it.purpose) == (member, purpose));
            return ensure(is_same, KeyReused);
        }
        ensure(core.registry.get().institution(member).is_some(), Malformed)?;
        ensure(awaits_wires || !is_lost, StatusConflict)?;
        let booking = self.booking_of(asset, wire)?;
        ensure(is_lost || !awaits_wires || booking.cover >= 0, StatusConflict)?;
        let cover = self.accounts.get(&(asset, Some(member))).map_or(0, |it| it.cover);
        ensure(cover + booking.cover >= 0, InsufficientFunds)?;
        ensure(self.has_room_for_wire(asset), LimitReached)?;
        let leaving = -(booking.cover + booking.settled);
        if leaving > 0 && !is_lost {
            self.check_own_share(core, asset, Some(member), leaving)?;
        }
        self.book(core, asset, member, booking);
        self.record(asset, Some(member), time, ClearingEvent::WireConfirmed(wire.clone()));
        Ok(())
    }

    fn booking_of(&self, asset: AssetId, wire: &Wire) -> Result<Booking, Refusal> {
        let checked = |amount: Amount| {
            ensure(!amount.is_zero(), AmountZero)?;
            ensure(amount.get() <= PAYMENT_AMOUNT_MAX, AmountOverflow).map(|()| signed(amount))
        };
        let carried = |settled| Booking { cover: 0, settled, carried: settled };
        Ok(match wire.purpose {
            WirePurpose::AddCover(amount) => {
                Booking { cover: checked(amount)?, ..Booking::default() }
            }
            WirePurpose::RemoveCover(amount) => {
                Booking { cover: -checked(amount)?, ..Booking::default() }
            }
            WirePurpose::PaidIn(_) | WirePurpose::PaidOut(_) if !wire.is_lost => {
                return Err(Malformed.into());
            }
            WirePurpose::PaidIn(amount) => carried(checked(amount)?),
            WirePurpose::PaidOut(amount) => carried(-checked(amount)?),
            WirePurpose::Settle(window) | WirePurpose::SettleByCover(window) => {
                let net = self.open_net(asset, window, wire.member)?;
                let is_released = self.has_reached(asset, window, wire.member, Stage::Released);
                let is_wired = wire.purpose == WirePurpose::Settle(window);
                ensure(net < 0 || is_released || wire.is_lost || !is_wired, RegistryConflict)?;
                Booking {
                    cover: if is_wired { 0 } else { net },
                    settled: if is_released { 0 } else { -net },
                    carried: 0,
                }
            }
        })
    }

    fn book(&mut self, core: &mut Core, asset: AssetId, member: InstitutionId, booking: Booking) {
        let account = self.account_mut(asset, Some(member));
        account.cover += booking.cover;
        account.settled += booking.settled;
        account.carried += booking.carried;
        self.change_own_share(core, asset, Some(member), booking.cover + booking.settled);
    }

    /// The member's amount in a closed window, if that is still to be settled.
    fn open_net(
        &self,
        asset: AssetId,
        window: u64,
        member: InstitutionId,
    ) -> Result<i128, Refusal> {
        let entry = self.journal.get(&EntryKey::Window(asset, window, Some(member), Stage::Closed));
        let Some(ClearingEvent::WindowLine(line)) = entry.map(|it| &it.event) else {
            return Err(RegistryConflict.into());
        };
        ensure(
            !line.net().is_zero() && !self.has_reached(asset, window, member, Stage::Settled),
            RegistryConflict,
        )?;
        line.net().to_signed().ok_or(AmountOverflow.into())
    }

    fn has_reached(
        &self,
        asset: AssetId,
        window: u64,
        member: InstitutionId,
        stage: Stage,
    ) -> bool {
        self.journal.find(&EntryKey::Window(asset, window, Some(member), stage)).is_some()
    }

    /// If the amount is on other chains, the refusal recalls it.
    pub(super) fn check_own_share(
        &self,
        core: &mut Core,
        asset: AssetId,
        holder: Holder,
        amount: i128,
    ) -> Result<(), Refusal> {
        let headroom = self.accounts.get(&(asset, holder)).map_or(0, |it| it.headroom(core));
        if amount <= headroom.min(core.own_share(asset, holder)) {
            return Ok(());
        }
        core.tallies.change(asset, holder).want(amount);
        Err(NoHeadroom.into())
    }

    pub(super) fn change_own_share(
        &mut self,
        core: &mut Core,
        asset: AssetId,
        holder: Holder,
        amount: i128,
    ) {
        core.tallies.change(asset, holder).share += amount;
        self.account_mut(asset, holder).chain_mut(core.rules.chain).meet_demand(-amount.min(0));
    }
}

impl Core {
    /// Whether a restore may have lost wires that the agent has not entered again.
    pub(super) fn awaits_wires(&self, scheme: &Scheme) -> bool {
        scheme.epoch != self.epochs().present()
    }
}
