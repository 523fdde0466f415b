//! Compares turnovers, reservations and shares, and what the HF chain knows of all chains.

use tributary_ledger::clearing::{ClearingAnswer, ClearingQuery, Scheme, Turnover, Viewer};
use tributary_ledger::{Balance, Ledger};
use tributary_types::Amount;

use crate::features::clearing::model::{Books, Figures};
use crate::model::Difference;
use crate::model::chain::Chain;
use crate::model::difference::expect;

impl Chain {
    pub(crate) fn compare_clearing(&self, ledger: &Ledger) -> Result<(), Difference> {
        let here = (self.id, self.block.height);
        for asset in self.registry.assets.keys().copied().filter(|_| self.version().has_clearing) {
            let found = ledger.positions(Viewer::Auditor, asset);
            let supply = Balance::from_signed(self.figures(asset, None).share);
            expect(
                here,
                format_args!("the share of the supply of {asset}"),
                &supply,
                &found.supply_share,
            )?;
            for found in found.positions {
                let Figures { paid, received, reserved, share } =
                    self.figures(asset, Some(found.institution));
                let turnover = Turnover {
                    paid: amount(paid.amount),
                    received: amount(received.amount),
                    payments_made: paid.count,
                    payments_received: received.count,
                };
                let own = (turnover, [reserved, share].map(Balance::from_signed));
                let what = format_args!(
                    "turnover, reservation and share of {} in {asset}",
                    found.institution
                );
                expect(here, what, &own, &(found.turnover, [found.reserved, found.share]))?;
            }
        }
        let Some(ClearingAnswer::Schemes(found)) =
            ledger.read_clearing(Viewer::Auditor, &ClearingQuery::Schemes)
        else {
            return expect(here, "whether it keeps the schemes", &self.is_hf(), &false);
        };
        expect(here, "schemes", &self.clearing.schemes.len(), &found.len())?;
        for found in &found {
            let own =
                self.clearing.schemes.get(&found.asset.id).map(|it| (it.backing, it.is_enforced));
            expect(here, "a scheme", &own, &Some((found.backing, found.is_enforced)))?;
            self.compare_books(&self.clearing.books[&found.asset.id], found, ledger)?;
        }
        Ok(())
    }

    fn compare_books(
        &self,
        books: &Books,
        found: &Scheme,
        ledger: &Ledger,
    ) -> Result<(), Difference> {
        let (here, asset) = ((self.id, self.block.height), found.asset.id);
        expect(here, "since when an asset is covered", &books.covered_since, &found.covered_since)?;
        expect(here, "windows", &books.agent.windows, &found.windows)?;
        expect(here, "a schedule", &books.agent.schedule, &found.schedule.zip(found.next_closing))?;
        let sum =
            |party, part: fn(&Figures) -> i128| books.reported(party).map(|(_, it)| part(it)).sum();
        let supply = [sum(None, |it| it.paid.amount), sum(None, |it| it.received.amount)];
        expect(here, "issued and redeemed", &supply.map(amount), &[found.issued, found.redeemed])?;
        let answer =
            ledger.read_clearing(Viewer::Auditor, &ClearingQuery::Headroom { asset, member: None });
        let Some(ClearingAnswer::Headroom(members)) = answer else {
            return Err(self.differs("the headroom of the members", "a list", answer));
        };
        members.iter().try_for_each(|found| {
            let party = Some(found.member);
            let own = [self.headroom(asset, party), sum(party, |it| it.reserved)]
                .map(Balance::from_signed);
            let what =
                format_args!("reported headroom and reservations of {} in {asset}", found.member);
            expect(here, what, &own, &[found.level.headroom, found.reserved])
        })
    }
}

const fn amount(sum: i128) -> Amount {
    Amount::new(sum.cast_unsigned())
}
