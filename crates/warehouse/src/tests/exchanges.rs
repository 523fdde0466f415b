//! Each leg of an exchange moves its money once, and a forged stage of a leg is found.

use std::collections::BTreeMap;

use tributary_chain::Action;
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::operation::{FloatPolicy, OpenAccount, OpenMerchant};
use tributary_chain::quote::{DealerKey, Quote, QuoteSide};
use tributary_chain::terms::{ExchangeTerms, Purpose, Terms};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, OutcomeCode, PaymentKind, Reference, Slot,
};

use super::cluster::{BANK, GBP, HF, ONE, TWO, key};
use super::site::{Site, feed};
use super::tampering::with_stages;
use super::workload::Workload;
use crate::{Completed, Stage, Table, Warehouse, completed_payments};

const EUR: AssetId = AssetId::new(2);
const FLOAT: u128 = 1_000;

struct Desk {
    run: Workload,
    /// The dealer's accounts for pounds and euros.
    dealer: [AccountId; 2],
    nonce: u64,
}

impl Desk {
    fn new() -> Self {
        let mut run = Workload::new(0);
        let (pounds, name) = (run.open_merchant("pounds"), "euros".parse().unwrap());
        let euros = AccountId::named(AccountClass::Hf, BANK, &name, Slot::new(5).unwrap());
        let float = FloatPolicy { target: Amount::new(FLOAT), low_mark: Amount::new(FLOAT) };
        let open = OpenMerchant { account: euros, name, asset: EUR, float };
        run.cluster.act((HF, BANK), Action::OpenMerchant(open));
        let deposit = Payment {
            id: run.cluster.id(),
            kind: PaymentKind::Issue,
            debit: AccountId::issuer(BANK, EUR, HF),
            credit: euros,
            amount: Amount::new(9 * FLOAT),
            asset: EUR,
            reference: Reference::default(),
        };
        assert!(run.cluster.pay((HF, BANK), (&deposit).into(), None).code.is_committed());
        let signer = key(0_u16, 7).public();
        for (accounts, key) in [(vec![], None), (vec![pounds, euros], Some(signer))] {
            let change = ComplianceChange::SetDealerKey(DealerKey { accounts, key });
            run.cluster.act((HF, BANK), Action::ChangeCompliance(Box::new(change)));
        }
        run.settle();
        Self { run, dealer: [pounds, euros], nonce: 0 }
    }

    /// A customer with euros, in the slot of the workload's customer with this number.
    fn customer(&self, beside: usize, name: &str) -> AccountId {
        let slot = self.run.users[beside].slot().unwrap();
        AccountId::named(AccountClass::User, BANK, &name.parse().unwrap(), slot)
    }

    /// The first customer pays 10 pence, and the payee gets 12 cents.
    fn exchange(&mut self, payee: AccountId) -> OutcomeCode {
        let (cluster, payer) = (&mut self.run.cluster, self.run.users[0]);
        let side = |account, asset, it| QuoteSide { account, asset, amount: Amount::new(it) };
        let (takes, gives) = (side(self.dealer[0], GBP, 10), side(self.dealer[1], EUR, 12));
        self.nonce += 1;
        let expires = cluster.now.plus_ms(60_000);
        let quote = Quote { nonce: self.nonce, payer, payee, takes, gives, expires };
        let quotes = vec![quote.signed(&cluster.genesis.hash(), &key(0_u16, 7))];
        let terms = ExchangeTerms { quotes, refund: None };
        let first = terms.submitted(cluster.id(), Reference::default()).unwrap();
        let terms = Terms::new(None, Purpose::Exchange(Box::new(terms)));
        cluster.pay((ONE, BANK), (&first).into(), Some(terms)).code
    }
}

/// Exchanges to a customer of this chain, to one of another, to nobody, and to one that moves to this chain.
fn four_exchanges() -> (Desk, [AccountId; 3]) {
    let mut desk = Desk::new();
    let payees = [(0, ONE), (3, TWO), (4, TWO)].map(|(beside, chain)| {
        let account = desk.customer(beside, "bob");
        let open = OpenAccount { account, asset: EUR, owner: None };
        desk.run.cluster.act((chain, BANK), Action::OpenAccount(open));
        account
    });
    assert_eq!(desk.exchange(payees[0]), OutcomeCode::Committed);
    for payee in [payees[1], desk.customer(3, "nobody")] {
        assert_eq!(desk.exchange(payee), OutcomeCode::InTransit);
    }
    desk.run.settle();
    assert_eq!(desk.exchange(payees[2]), OutcomeCode::InTransit);
    desk.run.move_user(payees[2], ONE);
    for (from, to) in [(HF, ONE), (ONE, HF), (HF, TWO), (TWO, ONE), (ONE, TWO), (TWO, ONE)] {
        desk.run.cluster.deliver(to, desk.run.cluster.delivery(from, to, 0));
    }
    desk.run.settle();
    (desk, payees)
}

#[test]
fn each_leg_is_debited_once_and_credited_or_returned_once() {
    let (mut desk, payees) = four_exchanges();
    let (site, payer) = (Site::new(&desk.run.cluster.genesis), desk.run.users[0]);
    let mut writer = site.writer();
    feed(&mut writer, &mut desk.run.cluster);
    let sums = site.sums();
    assert_eq!(payees.map(|it| sums[&it]), [12; 3]);
    assert_eq!([payer, desk.dealer[0], desk.dealer[1]].map(|it| sums[&it]), [4_970, 30, 8_964]);
    assert_eq!(site.verify_intact().transfers_under_way, 0);
    let mut kinds = site.select(Table::Movements, |row| {
        let is_dealers = desk.dealer.contains(&row.get("account").account().unwrap());
        is_dealers.then(|| row.get("kind").to_string())
    });
    kinds.sort();
    kinds.dedup();
    assert_eq!(Vec::from_iter(kinds.iter().flatten()), ["'deposit'", "'return'", "'transfer'"]);
    let mut steps = BTreeMap::<_, u32>::new();
    site.select(Table::Outcomes, |row| {
        if row.get("exchange_leg").text() == Some("last") {
            *steps.entry(row.get("exchange_step").text().unwrap().to_owned()).or_default() += 1;
        }
    });
    let expected = r#"{"accepted": 4, "arrived": 1, "confirmed": 1, "credited": 1}"#;
    assert_eq!(format!("{steps:?}"), expected);

    let blocks = desk.run.cluster.blocks.values().flatten();
    let completed = blocks.flat_map(|it| {
        completed_payments((&it.header, &it.body, &it.outcomes), &site.genesis.hash()).unwrap()
    });
    let completed = Vec::from_iter(completed);
    let mut history = Warehouse::open(&site.store).unwrap().history().unwrap();
    let stored = std::iter::from_fn(|| history.next_block().unwrap());
    let stored = Vec::from_iter(stored.flat_map(|it| it.completed()));
    assert!(stored.len() == completed.len() && completed.iter().all(|it| stored.contains(it)));
    let seen = completed.into_iter().filter_map(|it| match it {
        Completed::Exchange { sent, received } => Some((sent.debit, received.credit)),
        Completed::Payment(it) => (it.kind != PaymentKind::Issue).then_some((it.debit, it.credit)),
    });
    assert_eq!(Vec::from_iter(seen), payees.map(|payee| (payer, payee)));

    assert_eq!(desk.exchange(payees[1]), OutcomeCode::InTransit);
    feed(&mut writer, &mut desk.run.cluster);
    assert_eq!(site.verify_intact().transfers_under_way, 1);
}

#[test]
fn a_false_stage_of_a_leg_is_found() {
    let (mut desk, _) = four_exchanges();
    for (real, forged) in [
        (Stage::Decided, Stage::Credited),
        (Stage::Credited, Stage::Decided),
        (Stage::Arrived, Stage::Leg),
        (Stage::Leg, Stage::Arrived),
    ] {
        let site = with_stages(&mut desk.run, |it| if it == real { forged } else { it });
        let findings = format!("{:?}", site.verify().findings);
        assert!(findings.contains("cannot have its stage"), "{real:?} as {forged:?}: {findings}");
    }
}
