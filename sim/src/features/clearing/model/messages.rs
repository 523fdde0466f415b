//! Schemes and orders for shares go to the user chains, and reports come back.

use std::collections::BTreeMap;

use tributary_chain::clearing::Backing;
use tributary_chain::operation::{AssetEntry, RegistryChange};
use tributary_chain::set_rules::SetRules;
use tributary_types::{AssetId, ChainId};

use super::{Figures, Party};
use crate::model::chain::Chain;
use crate::model::choices::Choices;
use crate::model::difference::Difference;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Scheme {
    pub asset: AssetEntry,
    pub backing: Backing,
    pub is_enforced: bool,
    /// The HF chain's version.
    pub rules: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShareOrder {
    Add(i128),
    Keep(i128),
}

/// It has every party, so it shows if the ledger's report leaves out a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Report {
    asset: AssetId,
    pub(super) is_enforced: bool,
    pub(super) needs_opening: bool,
    pub(super) figures: BTreeMap<Party, Figures>,
    returned: Vec<(Party, i128)>,
}

impl Chain {
    /// A scheme registers its asset, and brings the rules that count.
    pub(crate) fn take_scheme(&mut self, scheme: &Scheme) {
        if !self.version().has_clearing {
            self.block.new_rules.push(SetRules {
                chain: self.id,
                version: scheme.rules,
                limits: None,
            });
            self.block.authority.scheme_arrived_with = Some(scheme.rules);
        }
        self.change_registry(&RegistryChange::Asset(scheme.asset.clone()));
        self.clearing.schemes.insert(scheme.asset.id, scheme.clone());
    }

    /// The HF chain may give only what it has, to an active chain that has answered its last order.
    pub(crate) fn send_shares(
        &mut self,
        to: ChainId,
        asset: AssetId,
        orders: &[(Party, ShareOrder)],
    ) -> Result<(), Difference> {
        for &(party, order) in orders {
            let given = if let ShareOrder::Add(amount) = order { amount } else { 0 };
            let allowed = 0..=self.figures(asset, party).share.max(0);
            if !allowed.contains(&given) {
                return Err(self.differs("the headroom that a chain is given", allowed, given));
            }
            if self.books(asset).unanswered.insert((party, to), given).is_some()
                || !self.plan.is_active(to)
            {
                return Err(self.differs(
                    format!("an order for a share of chain {to}"),
                    "none",
                    order,
                ));
            }
            self.clearing.row(asset, party).granted -= given;
        }
        Ok(())
    }

    /// The HF chain gets what a lost chain has reported, and what was on its way there.
    pub(crate) fn take_shares_back(&mut self, chain: ChainId) {
        for (asset, books) in &mut self.clearing.books {
            let figures = books.reports.get_mut(&chain).into_iter().flat_map(|it| &mut it.figures);
            let reported = figures.map(|(party, it)| (*party, std::mem::take(&mut it.share)));
            let sent = books.unanswered.extract_if(.., |(_, to), _| *to == chain);
            for (party, amount) in reported.chain(sent.map(|((party, _), it)| (party, it))) {
                self.clearing.rows.entry((*asset, party)).or_default().granted += amount;
            }
        }
    }

    pub(crate) fn take_shares(&mut self, asset: AssetId, orders: &[(Party, ShareOrder)]) {
        for &(party, order) in orders {
            let (given, returned) = match order {
                ShareOrder::Add(amount) => (amount, 0),
                ShareOrder::Keep(most) => (0, (self.figures(asset, party).share - most).max(0)),
            };
            let row = self.clearing.row(asset, party);
            row.granted += given - returned;
            row.returned = Some(returned);
        }
    }

    /// The ledger may ask for opening positions that turn out to be zero, but must miss none.
    pub(crate) fn report(
        &mut self,
        asset: AssetId,
        choices: &Choices,
    ) -> Result<Report, Difference> {
        let needs_opening = choices.uncounted.contains(&asset);
        if self.clearing.uncounted.contains(&asset) && !needs_opening {
            return Err(self.differs(
                "the assets that were paid before the count",
                asset,
                &choices.uncounted,
            ));
        }
        let figures =
            self.parties_of(asset).into_iter().map(|it| (it, self.figures(asset, it))).collect();
        let rows = self.clearing.rows.iter_mut().filter(|((of, _), _)| *of == asset);
        let returned =
            rows.filter_map(|((_, party), row)| Some((*party, row.returned.take()?))).collect();
        Ok(Report {
            asset,
            is_enforced: self.clearing.is_enforced(asset),
            needs_opening,
            figures,
            returned,
        })
    }

    pub(crate) fn take_report(&mut self, source: ChainId, report: Report) {
        for &(party, returned) in &report.returned {
            self.books(report.asset).unanswered.remove(&(party, source));
            self.clearing.row(report.asset, party).granted += returned;
            self.block.seen.extend((returned > 0).then_some("clearing: headroom recalled"));
        }
        self.books(report.asset).reports.insert(source, report);
    }

    /// Those that the asset's scheme limits.
    pub(super) fn parties_of(&self, asset: AssetId) -> Vec<Party> {
        match self.clearing.issuer(asset) {
            Some(_) => vec![None],
            None => self.registry.institutions.keys().copied().map(Some).collect(),
        }
    }
}
