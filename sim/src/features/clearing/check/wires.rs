//! Only the agent confirms wires, and each counts once. After a restore no money leaves until the agent has
//! entered the lost wires. Only an asset's one issuer changes its supply.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::clearing::{AgentStep, Backing, OpeningPosition, Wire, WireKey, WirePurpose};
use tributary_ledger::clearing::Viewer;
use tributary_ledger::rules_version::RULES_WITH_RECOVERY;
use tributary_ledger::{Balance, Ledger};
use tributary_types::payment::Payment;
use tributary_types::{AssetId, BlockHeight, ChainId, InstitutionId, PaymentKind};

use crate::runtime::tally::Tally;

/// One asset, by the outcomes.
#[derive(Debug, Default)]
pub(super) struct Books {
    pub(super) backing: Option<Backing>,
    pub(super) is_covered: bool,
    pub(super) awaits_wires: bool,
    paused: BTreeSet<InstitutionId>,
    pub(super) supply: Balance,
    pub(super) members: BTreeMap<InstitutionId, Member>,
    /// The number of the last window, and its last blocks.
    pub(super) windows: u64,
    pub(super) heights: BTreeMap<ChainId, BlockHeight>,
    /// What the agent owes, by window and member.
    pub(super) unsettled: BTreeMap<(u64, InstitutionId), Balance>,
    released: BTreeSet<(u64, InstitutionId)>,
    wires: BTreeMap<WireKey, (InstitutionId, WirePurpose)>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Member {
    pub(super) cover: Balance,
    pub(super) opening: Balance,
    /// What it has paid the agent for windows, less what the agent may have paid it.
    pub(super) settled: Balance,
    /// What its next line has beside payments.
    pub(super) carried: Balance,
    /// What left by wires that a restore has lost. Its debt can exceed its cover by so much.
    pub(super) lost: Balance,
}

impl Books {
    /// The payment is committed.
    pub(super) fn count_supply(&mut self, payment: &Payment) -> Result<(), String> {
        let Some(Backing::Issuer((issuer, _))) = self.backing else { return Ok(()) };
        let (account, supply) = match payment.kind {
            PaymentKind::Issue => (payment.debit, self.supply.plus(payment.amount.into())),
            PaymentKind::Redeem => (payment.credit, self.supply.minus(payment.amount.into())),
            _ => return Ok(()),
        };
        self.supply = supply;
        if account.institution() == issuer {
            Ok(())
        } else {
            Err(format!("only {issuer} may commit {payment:?}"))
        }
    }

    pub(super) fn enter_opening(&mut self, positions: &[OpeningPosition]) {
        for position in positions {
            let (own, net) = (
                self.members.entry(position.institution).or_default(),
                Balance::of(position.received, position.paid),
            );
            (own.opening, own.carried) = (own.opening.plus(net), own.carried.plus(net));
        }
    }

    /// The order is committed. The error tells why it must not be.
    pub(super) fn ordered(
        &mut self,
        sender: Option<InstitutionId>,
        step: &AgentStep,
        ledger: &Ledger,
        tally: &mut Tally,
    ) -> Result<(), &'static str> {
        require(self.backing == sender.map(Backing::Agent), "its sender is not the agent")?;
        match *step {
            AgentStep::Confirm(ref wire) => {
                match self.wires.insert(wire.key.clone(), (wire.member, wire.purpose)) {
                    Some(first) => {
                        require(first == (wire.member, wire.purpose), "another wire has its key")?
                    }
                    None => self.book(wire, tally)?,
                }
            }
            AgentStep::Release(line) if self.released.insert(line) => {
                require(!self.awaits_wires, "the lost wires are not entered")?;
                let claim = self
                    .unsettled
                    .get(&line)
                    .filter(|it| !it.is_negative())
                    .ok_or("no claim is open")?;
                let own = self.members.entry(line.1).or_default();
                own.settled = own.settled.minus(*claim);
            }
            AgentStep::Resume(epoch) | AgentStep::Reconciled((epoch, _)) => {
                require(ledger.epochs().present() == Some(epoch), "it names another epoch")?;
                let rules = ledger.rules();
                if let AgentStep::Reconciled((_, last)) = *step {
                    require(self.awaits_wires || last <= self.windows, "no restore has lost them")?;
                    self.windows = self.windows.max(last);
                } else if rules.version >= RULES_WITH_RECOVERY
                    && rules.since < ledger.header().height
                {
                    require(!self.awaits_wires, "the bank's totals were not compared")?;
                }
                if std::mem::take(&mut self.awaits_wires) {
                    tally.count("clearing: resumed after a restore");
                }
            }
            AgentStep::Release(_) | AgentStep::Close(_) | AgentStep::Schedule(_) => {}
        }
        Ok(())
    }

    fn book(&mut self, wire: &Wire, tally: &mut Tally) -> Result<(), &'static str> {
        let own = self.members.entry(wire.member).or_default();
        let before = *own;
        match wire.purpose {
            WirePurpose::AddCover(amount) => own.cover = own.cover.plus(amount.into()),
            WirePurpose::RemoveCover(amount) => own.cover = own.cover.minus(amount.into()),
            WirePurpose::PaidIn(amount) => own.carried = own.carried.plus(amount.into()),
            WirePurpose::PaidOut(amount) => own.carried = own.carried.minus(amount.into()),
            WirePurpose::Settle(window) | WirePurpose::SettleByCover(window) => {
                let net =
                    self.unsettled.remove(&(window, wire.member)).ok_or("no transfer is open")?;
                if !self.released.contains(&(window, wire.member)) {
                    own.settled = own.settled.minus(net);
                }
                if wire.purpose == WirePurpose::SettleByCover(window) {
                    own.cover = own.cover.plus(net);
                }
            }
        }
        own.settled = own.settled.plus(own.carried).minus(before.carried);
        require(!own.cover.is_negative(), "it takes more cover than there is")?;
        if !wire.is_lost {
            return require(
                !self.awaits_wires || own.cover >= before.cover,
                "the lost wires are not entered",
            );
        }
        let gone = before.cover.plus(before.settled).minus(own.cover).minus(own.settled);
        own.lost = own.lost.plus(gone.max(Balance::ZERO));
        tally.count("clearing: lost wire entered");
        require(self.awaits_wires, "no restore has lost it")
    }

    /// A member's pause ends only when its cover meets all shares and holds on other chains.
    pub(super) fn check_recall(&mut self, asset: AssetId, hf: &Ledger) -> Result<(), String> {
        for own in hf.positions(Viewer::Auditor, asset).positions {
            if hf.is_payer_paused(asset, own.institution) {
                self.paused.insert(own.institution);
            } else if self.paused.remove(&own.institution) && own.share.is_negative() {
                return Err(format!("the pause of asset {asset} ends before the recall: {own:?}"));
            }
        }
        Ok(())
    }

    pub(super) fn compare(&self, asset: AssetId, hf: &Ledger) -> Result<(), String> {
        for found in hf.positions(Viewer::Auditor, asset).positions {
            let own = self.members.get(&found.institution).copied().unwrap_or_default();
            if (own.cover, own.opening, own.settled) != (found.cover, found.opening, found.settled)
            {
                return Err(format!(
                    "the wires of asset {asset} give {own:?}, the ledger has {found:?}"
                ));
            }
        }
        Ok(())
    }
}

fn require(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    holds.then_some(()).ok_or(otherwise)
}
