//! Policies and orders. The bank is the operator, and has the customers. The other institution has a café.

mod charges;
mod corrections;
mod credit;
mod desk;
mod escrow;
mod exchanges;
mod fees;
mod limits;
mod orders;
mod quotes;
mod releases;
mod reversals;
mod strangers;
mod transactions;

use tributary_chain::compliance::ComplianceChange;
use tributary_chain::operation::OpenMerchant;
use tributary_chain::policy::profile::ProfileChange;
use tributary_chain::policy::release::{Release, Scope};
use tributary_chain::policy::rule::{Conditions, Consequence, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::signers::{KeySignature, Signers};
use tributary_ledger::clearing::Viewer;
use tributary_ledger::compliance::{AccountCompliance, ComplianceAnswer, ComplianceQuery};
use tributary_types::{Amount, Hash, RuleId};

use super::*;
use crate::harness::owner_key;

pub struct Wallets {
    world: World,
    /// Both have 1,000. Ann is in slot 0 of chain one, and Ben on chain two.
    ann: AccountId,
    ben: AccountId,
    shop: AccountId,
    cafe: AccountId,
}

fn of_cluster(name: &str) -> PolicyId {
    PolicyId { owner: None, name: name.parse().unwrap() }
}

fn of_bank(name: &str) -> PolicyId {
    PolicyId { owner: Some(BANK), ..of_cluster(name) }
}

fn pounds() -> Conditions {
    Conditions { asset: Some(GBP), ..Conditions::default() }
}

fn some(minor: u128) -> Option<Amount> {
    Some(amount(minor))
}

fn rule(tests: Tested, when: Conditions, then: Consequence) -> Rule {
    Rule { name: "a rule".parse().unwrap(), tests, when, then }
}

fn refusing(tests: Tested, when: Conditions) -> Rule {
    rule(tests, when, Consequence::Refuse)
}

fn daily_limit(minor: u128) -> Rule {
    refusing(Tested::Payer, Conditions { today_above: some(minor), ..pounds() })
}

fn two_of(keys: [u8; 3]) -> Signers {
    Signers {
        keys: keys.map(|it| owner_key(it).public()).into(),
        threshold: 2,
        reset_delay_ms: None,
    }
}

fn signatures(keys: &[u8], message: &Hash) -> Vec<KeySignature> {
    keys.iter().map(|it| KeySignature::new(&owner_key(*it), message)).collect()
}

fn holding() -> Option<Terms> {
    terms(Purpose::Hold { duration_ms: 3 * DAY_MS })
}

fn release_of(policy: PolicyId, version: u32) -> Release {
    Release { policy, scope: Scope::default(), version: Some(version), canary: None }
}

fn rule_in(receipt: Receipt) -> Option<RuleId> {
    if let Detail::Rule(rule) = receipt.detail() { Some(rule) } else { None }
}

impl Wallets {
    /// Only the HF chain has version 8. Its first notice raises the others.
    fn new() -> Self {
        Self::with_version_8(&[HF])
    }

    fn with_version_8(chains: &[ChainId]) -> Self {
        let parameters = Parameters { time_step_ms_max: DAY_MS, ..Parameters::default() };
        let mut world = World::upgraded(3, parameters);
        chains.iter().for_each(|chain| world.upgrade(*chain, 8));
        let (ann, ben) = (world.open("ann", ONE, 1_000), world.open("ben", TWO, 1_000));
        let name = "cafe".parse().unwrap();
        let account = AccountId::named(AccountClass::Hf, OTHER, &name, Slot::new(5).unwrap());
        let open = OpenMerchant { account, name, asset: GBP, float: float(0, 0) };
        assert_eq!(world.act_as(HF, OTHER, Action::OpenMerchant(open)), Committed);
        let shop = world.open_merchant("shop", float(0, 0));
        Self { world, ann, ben, shop, cafe: account }
    }

    fn under(rules: Vec<Rule>) -> Self {
        let mut it = Self::new();
        it.enact(of_cluster("limits"), rules);
        it
    }

    fn change_as(&mut self, sender: InstitutionId, change: ComplianceChange) -> OutcomeCode {
        let code = self.world.act_as(HF, sender, Action::ChangeCompliance(Box::new(change)));
        self.world.relay();
        code
    }

    fn change(&mut self, change: ComplianceChange) -> OutcomeCode {
        self.change_as(change.owner().unwrap_or(BANK), change)
    }

    fn publish(&mut self, policy: PolicyId, version: u32, mut rules: Vec<Rule>) -> OutcomeCode {
        (0..).zip(&mut rules).for_each(|(it, rule)| rule.name = format!("{it}").parse().unwrap());
        self.change(ComplianceChange::Publish(PolicyVersion { policy, version, rules }))
    }

    fn release(&mut self, release: Release) -> OutcomeCode {
        self.change(ComplianceChange::Release(release))
    }

    fn enact(&mut self, policy: PolicyId, rules: Vec<Rule>) {
        assert_eq!(self.publish(policy, 1, rules), Committed);
        assert_eq!(self.release(release_of(policy, 1)), Committed);
    }

    /// The chain that has this customer now, or the HF chain.
    fn home(&self, account: AccountId) -> ChainId {
        let mut chains = self.world.chains().into_iter().filter(|chain| *chain != HF);
        let is_home = |chain: &ChainId| {
            let ledger = self.world.ledger(*chain);
            account.is_user() && !ledger.is_elsewhere(account) && ledger.account(&account).is_some()
        };
        chains.find(is_home).unwrap_or(HF)
    }

    fn payment(&mut self, from: AccountId, to: AccountId, minor: u128) -> Payment {
        self.world.payment(PaymentKind::between(from, to), from, to, minor)
    }

    /// Repeats while the chain asks a former owner about the id.
    fn send(&mut self, payment: &Payment, terms: &Option<Terms>) -> Receipt {
        let user = if payment.debit.is_user() { payment.debit } else { payment.credit };
        let payer = if terms.as_ref().is_some_and(|it| it.purpose.named_hold().is_some()) {
            payment.credit
        } else {
            payment.debit
        };
        let (chain, sender) = (self.home(user), payer.institution());
        let first = self.world.send_as(sender, chain, payment, terms);
        if first.code != Moved {
            return first;
        }
        self.world.relay();
        self.world.send_as(sender, chain, payment, terms)
    }

    fn pay_with(
        &mut self,
        from: AccountId,
        to: AccountId,
        minor: u128,
        terms: &Option<Terms>,
    ) -> Receipt {
        let payment = self.payment(from, to, minor);
        self.send(&payment, terms)
    }

    fn pay(&mut self, from: AccountId, to: AccountId, minor: u128) -> OutcomeCode {
        self.pay_with(from, to, minor, &None).code
    }

    fn ann_pays(&mut self, minor: u128) -> OutcomeCode {
        self.pay(self.ann, self.shop, minor)
    }

    fn has(&self, account: AccountId) -> u128 {
        match self.home(account) {
            HF => self.world.available(account),
            chain => self.world.balance(chain, account).parse().unwrap(),
        }
    }

    fn set_profile(&mut self, account: AccountId, level: Option<u8>, tags: &[&str]) -> OutcomeCode {
        let add_tags = tags.iter().map(|tag| tag.parse().unwrap()).collect();
        let change =
            ProfileChange { account, level, add_tags, remove_tags: Vec::new(), evidence: None };
        self.world.act(self.home(account), Action::ChangeProfile(Box::new(change)))
    }

    fn read(&self, viewer: Viewer, account: AccountId) -> Option<AccountCompliance> {
        let ledger = self.world.ledger(self.home(account));
        match ledger.read_compliance(viewer, &ComplianceQuery::Account(account)) {
            ComplianceAnswer::Account(found) => found,
            other => panic!("{other:?}"),
        }
    }

    fn pass_days(&mut self, days: u64) {
        for _ in 0..days {
            self.world.advance(DAY_MS);
            self.world.chains().into_iter().for_each(|chain| drop(self.world.tick(chain)));
        }
    }

    /// Every chain comes back from its pages, and the books balance.
    fn finish(&mut self) {
        self.world.settle();
        self.world.chains().into_iter().for_each(|chain| self.world.restart(chain));
        self.world.books();
    }
}
