//! After the last order the messages stop. Then the chains together have exactly the headroom that the
//! outcomes give, and a chain without slots has none of it.

use std::collections::BTreeMap;

use tributary_chain::clearing::Backing;
use tributary_ledger::clearing::{Scheme, Viewer};
use tributary_ledger::{Balance, Ledger};
use tributary_types::{AssetId, ChainId, InstitutionId, TimeMs};

use super::{ClearingChecks, schemes};
use crate::context::Context;
use crate::runtime::tally::Tally;

/// It is longer than every settlement interval.
const SILENCE_MS: u64 = 2_500;

type Ledgers = BTreeMap<ChainId, Ledger>;

impl ClearingChecks {
    pub(super) fn note_messages(&mut self, ledger: &Ledger, now: TimeMs) {
        let count = ledger.channel_status().iter().map(|it| it.sent).sum();
        let last = self.sent.entry(ledger.chain()).or_default();
        if last.0 != count {
            *last = (count, now);
        }
    }

    /// `None` once all is reported, and no chain has sent a message for a while.
    pub fn under_way(&self, context: &Context) -> Option<String> {
        let since = context.true_time().minus_ms(SILENCE_MS);
        if let Some((chain, _)) = self.sent.iter().find(|(_, (_, last))| *last > since) {
            return Some(format!("chain {chain} still sends messages"));
        }
        let hf = context.checks.ledger(context.cluster.hf)?;
        for Scheme { asset, chains, .. } in schemes(hf) {
            for (chain, ledger) in
                context.checks.predicted.ledgers().iter().filter(|it| context.is_active(*it.0))
            {
                let mut paused = ledger.paused_payers().iter().filter(|it| it.0 == asset.id);
                if paused.any(|it| it.1.is_none() || !hf.paused_payers().contains(it))
                    && !self.books[&asset.id].awaits_wires
                {
                    return Some(format!("chain {chain} still pauses asset {}", asset.id));
                }
                let needed = ledger.positions(Viewer::Public, asset.id).complete_report;
                if !chains.iter().any(|it| it.chain == *chain && it.height >= needed) {
                    return Some(format!(
                        "chain {chain} has not reported all of asset {}",
                        asset.id
                    ));
                }
            }
        }
        None
    }

    /// The cluster has recovered.
    pub fn finish(&self, ledgers: &Ledgers, tally: &mut Tally) -> Result<(), String> {
        for (hf, scheme) in
            ledgers.values().flat_map(|hf| schemes(hf).into_iter().map(move |it| (hf, it)))
        {
            let (asset, books) = (scheme.asset.id, &self.books[&scheme.asset.id]);
            if let Some(Backing::Issuer((_, most))) = books.backing {
                if Balance::of(scheme.issued, scheme.redeemed) != books.supply {
                    return Err(format!(
                        "the outcomes give a supply of {}, the ledger has {scheme:?}",
                        books.supply
                    ));
                }
                check_shares(
                    ledgers,
                    hf,
                    (asset, None),
                    [Balance::from(most).minus(books.supply), Balance::ZERO],
                    tally,
                )?;
                continue;
            }
            let turnovers = self.payments.turnovers(asset, |it| it.is_counted);
            let mut is_enough = true;
            for member in hf.registry().institutions().map(|it| it.id) {
                let own = books.members.get(&member).copied().unwrap_or_default();
                let net = turnovers
                    .get(&member)
                    .map_or(Balance::ZERO, |it| Balance::of(it.received, it.paid));
                let reserved = self.payments.reserved(asset, member);
                let headroom =
                    own.cover.plus(own.opening).plus(own.settled).plus(net).minus(reserved);
                check_shares(ledgers, hf, (asset, Some(member)), [headroom, reserved], tally)?;
                if !headroom.is_negative() && hf.paused_payers().contains(&(asset, Some(member))) {
                    return Err(format!("{member} has cover in asset {asset}, and stays paused"));
                }
                is_enough &= !headroom.is_negative();
            }
            if is_enough && scheme.is_enforced && scheme.covered_since.is_none() {
                return Err(format!(
                    "asset {asset} has enough cover, and its enforcement does not end"
                ));
            }
        }
        Ok(())
    }
}

/// `expected` has the headroom and the reservations of a member, or of the supply.
fn check_shares(
    ledgers: &Ledgers,
    hf: &Ledger,
    (asset, member): (AssetId, Option<InstitutionId>),
    expected: [Balance; 2],
    tally: &mut Tally,
) -> Result<(), String> {
    let mut found = [Balance::ZERO; 2];
    for (chain, ledger) in ledgers.iter().filter(|it| !hf.is_inactive(*it.0)) {
        let all = ledger.positions(Viewer::Auditor, asset);
        let own = all
            .positions
            .iter()
            .find(|it| Some(it.institution) == member)
            .copied()
            .unwrap_or_default();
        let share = if member.is_some() { own.share } else { all.supply_share };
        found = [found[0].plus(share), found[1].plus(own.reserved)];
        if *chain != hf.chain() && hf.routes().user_ranges().iter().all(|it| it.chain != *chain) {
            // A debt stays there while no cover meets it.
            if share > Balance::ZERO || share.is_negative() && !expected[0].is_negative() {
                return Err(format!(
                    "chain {chain} has no slots, and a share of {share} for {member:?} in asset {asset}"
                ));
            }
            if own.turnover.payments_made > 0 {
                tally.count("clearing: a drained chain has no share");
            }
        }
    }
    if found == expected {
        return Ok(());
    }
    Err(format!(
        "{member:?} in asset {asset}: shares and reservations are {found:?}, the outcomes give {expected:?}"
    ))
}
