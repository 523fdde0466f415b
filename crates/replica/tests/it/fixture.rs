//! A genesis, its keys, and batches to submit.

use tributary_chain::operation::{Action, OpenAccount, Operation};
use tributary_chain::{Batch, EngineKind};
use tributary_ledger::Genesis;
use tributary_ledger::rules_version::RULES_WITH_BFT;
use tributary_replica::{Limits, ReplicaConfig};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, ChainId, InstitutionId, PaymentId,
    PaymentKind, PaymentRecord, Reference, SigningKey, Slot, TimeMs,
};

pub const CHAIN: ChainId = ChainId::new(1);
pub const HF_CHAIN: ChainId = ChainId::new(2);
pub const BANK: InstitutionId = InstitutionId::new(7);
pub const POUND: AssetId = AssetId::new(1);
/// The wall clock at virtual time zero.
pub const START: TimeMs = TimeMs::new(1_800_000_000_000);

pub fn validator_key(validator: u16) -> SigningKey {
    let mut seed = [1; 32];
    seed[..2].copy_from_slice(&validator.to_le_bytes());
    SigningKey::from_seed(seed)
}

pub fn bank_key() -> SigningKey {
    SigningKey::from_seed([2; 32])
}

/// A user chain with this many validators, and an HF chain with one.
pub fn genesis(validators: u16) -> Genesis {
    let keys = |chain: ChainId| {
        let count = if chain == HF_CHAIN { 1 } else { validators };
        (0..count).map(|index| validator_key(index).public()).collect()
    };
    let bank = tributary_testing::institution(BANK, "bank", bank_key().public());
    Genesis { created: START, ..tributary_testing::genesis(&[CHAIN], HF_CHAIN, keys, vec![bank]) }
}

/// The same, but the user chain begins under BFT.
pub fn bft_genesis(validators: u16) -> Genesis {
    let mut genesis = genesis(validators);
    genesis.parameters.rules = RULES_WITH_BFT;
    genesis.chains.iter_mut().find(|it| it.id == CHAIN).unwrap().engine = EngineKind::Bft;
    genesis
}

pub fn bft_config(validator: u16) -> ReplicaConfig {
    ReplicaConfig { streams_snapshots: true, election_ticks: 30, ..config(validator) }
}

pub fn config(validator: u16) -> ReplicaConfig {
    let limits = Limits { checkpoint_after_blocks: u64::MAX, ..Limits::default() };
    ReplicaConfig {
        tick_ms: 10,
        heartbeat_ticks: 2,
        election_ticks: 10,
        limits,
        ..ReplicaConfig::new(CHAIN, validator, validator_key(validator))
    }
}

/// A customer with an account, by number.
pub fn customer(number: u64) -> AccountId {
    let name: AccountName = format!("c{number}").parse().unwrap();
    AccountId::named(AccountClass::User, BANK, &name, Slot::new(1).unwrap())
}

/// The id of the payment that issues money to a new customer.
pub fn issue_id(number: u64, at: TimeMs) -> PaymentId {
    id(number, at, 1)
}

/// An id that is unique for its number, time and purpose.
pub fn id(number: u64, at: TimeMs, purpose: u8) -> PaymentId {
    let mut random = [purpose; 10];
    random[2..].copy_from_slice(&number.to_be_bytes());
    PaymentId::new(at, random)
}

/// Opens the customer's account and issues 10 pounds to it.
pub fn open_and_issue(genesis: &Genesis, number: u64, at: TimeMs) -> Batch {
    let account = customer(number);
    let open = OpenAccount { account, asset: POUND, owner: None };
    let operation = Operation { id: id(number, at, 2), action: Action::OpenAccount(open) };
    let payment = Payment {
        id: issue_id(number, at),
        kind: PaymentKind::Issue,
        debit: AccountId::issuer(BANK, POUND, CHAIN),
        credit: account,
        amount: Amount::new(1_000),
        asset: POUND,
        reference: Reference::default(),
    };
    let records = vec![PaymentRecord::from(&payment)];
    Batch::sign(&genesis.hash(), CHAIN, BANK, &bank_key(), vec![operation], records, vec![])
}

/// A merchant, by number.
pub fn merchant(number: u64) -> AccountId {
    let name = merchant_name(number);
    AccountId::named(AccountClass::Hf, BANK, &name, Slot::new(1).unwrap())
}

pub fn merchant_name(number: u64) -> AccountName {
    format!("m{number}").parse().unwrap()
}

/// A payment of this many pence from a customer to a merchant.
pub fn pay(genesis: &Genesis, customer_number: u64, to: u64, pence: u128, at: TimeMs) -> Batch {
    let payment = Payment {
        id: id(customer_number, at, 4),
        kind: PaymentKind::Payment,
        debit: customer(customer_number),
        credit: merchant(to),
        amount: Amount::new(pence),
        asset: POUND,
        reference: Reference::default(),
    };
    let records = vec![PaymentRecord::from(&payment)];
    Batch::sign(&genesis.hash(), CHAIN, BANK, &bank_key(), vec![], records, vec![])
}
