//! Compares policies, regulators and orders, and each account's profile, totals and versions.

use std::collections::BTreeMap;

use tributary_chain::policy::profile::Profile;
use tributary_ledger::Ledger;
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::{
    AccountCompliance, ComplianceAnswer, ComplianceQuery, ComplianceView, ExecutedOrder,
    Restriction, Totals,
};
use tributary_types::{AccountClass, AccountId, Amount, AssetId};

use crate::features::compliance::model::{Counters, Executed};
use crate::model::Difference;
use crate::model::chain::Chain;
use crate::model::difference::expect;

impl Chain {
    pub(crate) fn compare_compliance(&self, ledger: &Ledger) -> Result<(), Difference> {
        let (here, own) = ((self.id, self.block.height), &self.compliance);
        let read = |query| ledger.read_compliance(Viewer::Auditor, &query);
        let newest = own.versions.values().filter_map(|all| all.last());
        let view = ComplianceView {
            published: newest.map(|it| (it.policy, it.version)).collect(),
            releases: own.in_force.releases.values().map(|(release, _)| *release).collect(),
            regulators: own.in_force.regulators.clone(),
            quotas: Vec::new(),
            dealers: own.in_force.dealers.clone().into_iter().collect(),
        };
        let found = read(ComplianceQuery::InForce);
        expect(here, "what is in force", &ComplianceAnswer::InForce(view), &found)?;
        if !own.in_force.has_begun {
            return Ok(());
        }
        // The profiles of a slot that is arriving may still be on their way.
        let is_here =
            |id: AccountId| id.class() == AccountClass::User && self.elsewhere(id).is_none();
        let customers = self.accounts.iter().filter(|(id, _)| is_here(**id));
        let customers = customers.map(|(id, it)| (*id, it.asset, it.profile.clone(), it.counters));
        let merchants =
            self.merchants.iter().map(|(id, it)| (*id, it.asset, Profile::default(), None));
        for (id, asset, profile, counters) in customers.chain(merchants) {
            let expected =
                ComplianceAnswer::Account(Some(self.standing(id, asset, profile, counters)));
            let found = read(ComplianceQuery::Account(id));
            expect(here, format_args!("the standing of {id}"), &expected, &found)?;
        }
        let (mut found, mut from) = (Vec::new(), None);
        loop {
            let ComplianceAnswer::Orders(page) = read(ComplianceQuery::Orders { from }) else {
                return Err(self.differs("the orders", "a page", "another answer"));
            };
            found.extend(page.orders);
            from = page.next;
            if from.is_none() {
                break;
            }
        }
        let found = found.into_iter().map(|it: ExecutedOrder| {
            let ExecutedOrder { order, chain, operation, time, is_lifted } = it;
            Executed { order, chain, operation, time, is_lifted }
        });
        expect(
            here,
            "the orders",
            &by_name(own.orders.values().flatten().copied()),
            &by_name(found),
        )
    }

    fn standing(
        &self,
        id: AccountId,
        asset: AssetId,
        profile: Profile,
        counters: Option<Counters>,
    ) -> AccountCompliance {
        let totals = counters.map(|it| it.at(self.block.time)).map(|it| Totals {
            paid_today: Amount::new(it.paid_today),
            paid_this_month: Amount::new(it.paid_this_month),
            received_today: Amount::new(it.received_today),
            received_this_month: Amount::new(it.received_this_month),
        });
        let (is_blocked, amount) = (self.is_blocked(id), Amount::new(self.blocked_amount(id)));
        let versions = self.compliance.in_force.versions_of(id, asset);
        let policies = versions.map(|(_, it)| (it.policy, it.version)).collect();
        AccountCompliance {
            profile,
            totals,
            restriction: Restriction { is_blocked, amount },
            policies,
        }
    }
}

fn by_name(orders: impl Iterator<Item = Executed>) -> Vec<Executed> {
    let key = |it: &Executed| (it.order.account, it.order.name.regulator, it.order.name.id);
    orders.map(|it| (key(&it), it)).collect::<BTreeMap<_, _>>().into_values().collect()
}
