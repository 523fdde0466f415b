//! An agent keeps cover scarce, closes and settles windows, and repeats its orders. Others try the same.

use tributary_chain::Action;
use tributary_chain::clearing::{AgentOrder, AgentStep, Schedule, Wire, WirePurpose};
use tributary_chain::epoch::ShortId;
use tributary_ledger::Ledger;
use tributary_ledger::clearing::{ClearingAnswer, ClearingQuery, Scheme, Viewer};
use tributary_ledger::rules_version::RULES_WITH_RECOVERY;
use tributary_types::{Amount, AssetId, InstitutionId};

use super::DEBTOR;
use crate::cluster::{BANK, SHOPS, THIRD};
use crate::context::Context;
use crate::features::clearing::check::last_windows;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::Workload;

/// A member with fewer pence of headroom may bring more cover.
const LOW: i128 = 40;
const TOPS_UP: Chance = Chance::percent(30);
const WRONG_SENDER: Chance = Chance::percent(8);
/// In one round after a restore.
const RESUMES: Chance = Chance::percent(10);
const STEPS_PER_ROUND: usize = 2;

/// By the last reports.
pub(super) fn headroom(hf: &Ledger, asset: AssetId, member: InstitutionId) -> i128 {
    let query = ClearingQuery::Headroom { asset, member: Some(member) };
    let Some(ClearingAnswer::Headroom(found)) = hf.read_clearing(Viewer::Auditor, &query) else {
        return 0;
    };
    found.first().and_then(|it| it.level.headroom.to_signed()).unwrap_or(0)
}

impl Workload {
    pub(super) fn agent_orders(
        &mut self,
        scheme: &Scheme,
        hf: &Ledger,
        context: &Context,
    ) -> Vec<Order> {
        let Some(agent) = scheme.backing.agent() else { return Vec::new() };
        let (asset, mut steps) = (scheme.asset.id, Vec::new());
        for member in [BANK, SHOPS, THIRD] {
            let lack =
                if (asset, member) == DEBTOR { 1 } else { LOW } - headroom(hf, asset, member);
            if lack > 0 && self.prng.happens(TOPS_UP) {
                let amount = Amount::new(lack.unsigned_abs() + self.pence(0, 300).get());
                steps.extend(
                    self.wire(member, WirePurpose::AddCover(amount)).map(AgentStep::Confirm),
                );
            }
        }
        steps.extend((0..STEPS_PER_ROUND).filter_map(|_| self.some_step(scheme, hf)));
        if let Some(epoch) = hf.epochs().present().filter(|it| scheme.epoch != Some(*it)) {
            steps.extend(self.lost_wire(scheme).map(AgentStep::Confirm));
            if hf.rules().version >= RULES_WITH_RECOVERY && self.prng.happens(RESUMES) {
                steps.push(AgentStep::Reconciled((epoch, scheme.windows + self.prng.below(3))));
            }
            steps.extend(self.prng.happens(RESUMES).then_some(AgentStep::Resume(epoch)));
        }
        let order = |step| {
            let order = AgentOrder { asset, step };
            self.clearing.given.push(order.clone());
            let sender = if self.prng.happens(WRONG_SENDER) { self.some_sender() } else { agent };
            self.operation(context, hf.chain(), sender, Action::Clear(Box::new(order)))
        };
        steps.into_iter().map(order).collect()
    }

    fn some_step(&mut self, scheme: &Scheme, hf: &Ledger) -> Option<AgentStep> {
        let (asset, member) = (scheme.asset.id, self.some_sender());
        Some(match self.prng.below(30) {
            0..2 => AgentStep::Close(scheme.windows + 1),
            2 => {
                let schedule = Schedule {
                    period_ms: self.prng.between(800, 4_000),
                    offset_ms: self.prng.below(1_200),
                };
                AgentStep::Schedule((self.prng.below(4) > 0).then_some(schedule))
            }
            3..7 => {
                let part = headroom(hf, asset, member) / *self.prng.pick(&[1, 1, 2, 10])?;
                AgentStep::Confirm(
                    self.wire(member, WirePurpose::RemoveCover(Amount::new(part.unsigned_abs())))?,
                )
            }
            7..13 => self.earlier_step(asset)?,
            13..16 => self.wrong_step(scheme, member)?,
            _ => {
                let windows = last_windows(hf, asset, 4);
                let open: Vec<_> =
                    windows.iter().flat_map(|it| &it.transfers).filter(|it| it.is_open()).collect();
                let transfer = self.prng.pick(&open)?;
                let (window, member) = (transfer.line.window, transfer.member);
                match self.prng.below(10) {
                    0 | 1 => {
                        AgentStep::Confirm(self.wire(member, WirePurpose::SettleByCover(window))?)
                    }
                    3.. if transfer.awaits_release() => AgentStep::Release((window, member)),
                    _ => AgentStep::Confirm(self.wire(member, WirePurpose::Settle(window))?),
                }
            }
        })
    }

    fn earlier_step(&mut self, asset: AssetId) -> Option<AgentStep> {
        let reach = *self.prng.pick(&[4, 10, 100])?;
        let mut own = self.clearing.given.iter().rev().filter(|it| it.asset == asset);
        Some(own.nth(self.prng.index(reach))?.step.clone())
    }

    /// Most of these are refused.
    fn wrong_step(&mut self, scheme: &Scheme, member: InstitutionId) -> Option<AgentStep> {
        let window = self.prng.below(scheme.windows + 3);
        let wire = match self.prng.below(10) {
            0 => return Some(AgentStep::Close(window)),
            1 => return Some(AgentStep::Release((window, member))),
            2 => return Some(AgentStep::Resume(ShortId(1))),
            3 => self.wire(member, WirePurpose::Settle(window))?,
            4 => self.wire(member, WirePurpose::AddCover(Amount::new(u128::MAX)))?,
            5 => self.wire(InstitutionId::new(999), WirePurpose::AddCover(Amount::new(1)))?,
            6 => Wire { is_lost: self.prng.below(2) == 0, ..self.lost_wire(scheme)? },
            _ => {
                let AgentStep::Confirm(earlier) = self.earlier_step(scheme.asset.id)? else {
                    return None;
                };
                Wire { member, ..earlier }
            }
        };
        Some(AgentStep::Confirm(wire))
    }

    fn lost_wire(&mut self, scheme: &Scheme) -> Option<Wire> {
        use WirePurpose::{AddCover, PaidIn, PaidOut, RemoveCover, Settle};
        let (member, amount) = (self.some_sender(), self.pence(1, 30));
        let purposes = [
            AddCover(amount),
            RemoveCover(amount),
            PaidIn(amount),
            PaidOut(amount),
            Settle(scheme.windows),
        ];
        let purpose = *self.prng.pick(&purposes)?;
        Some(Wire { is_lost: true, ..self.wire(member, purpose)? })
    }

    fn wire(&mut self, member: InstitutionId, purpose: WirePurpose) -> Option<Wire> {
        Some(Wire {
            key: format!("wire {}", self.prng.bits()).parse().ok()?,
            member,
            purpose,
            is_lost: false,
        })
    }
}
