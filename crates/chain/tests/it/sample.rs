//! Fixed sample values: one for every kind of operation and message.

use tributary_chain::batch::OwnerSignature;
use tributary_chain::charter::{Adoption, CharterChange, Member, MemberKeys, Requirements};
use tributary_chain::clearing::{
    AgentOrder, AgentStep, Backing, ClearingChange, Wire, WirePurpose,
};
use tributary_chain::compliance::{ComplianceChange, InstitutionQuota, QuotaChange};
use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms, WriteOff};
use tributary_chain::message::{Fund, FundRequest, MerchantNotice, Transfer, TransferOutcome};
use tributary_chain::operation::{
    AssetEntry, FloatPolicy, InstitutionEntry, InstitutionKey, OpenAccount, OpenMerchant,
    RegistryChange, SetFloat, SetStatus,
};
use tributary_chain::placement::{PlaceAccount, ReserveName};
use tributary_chain::policy::profile::ProfileChange;
use tributary_chain::policy::release::{Canary, Release, Scope};
use tributary_chain::policy::rule::{Conditions, Consequence, FeeRate, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::quote::DealerKey;
use tributary_chain::record::{AddDocument, AnswerDocument, DocumentFingerprint, RecordSubject};
use tributary_chain::regulator::{Measure, Order, OrderName, Regulator, SignedOrder};
use tributary_chain::resolution::{AdminAction, Ballot, Resolution};
use tributary_chain::set_rules::{SetRules, SetSettlement};
use tributary_chain::shape::{ShapeBytes, ShapeChange};
use tributary_chain::signers::{KeyReset, KeySignature, Signers, SignersChange, SignersOrder};
use tributary_chain::succession::{
    ChangeValidators, NewValidator, ValidatorChange, ValidatorOrder,
};
use tributary_chain::topology::{ListedProcess, ListedReplica, ProcessKind, TopologyChange};
use tributary_chain::trust::{Assignment, Auditor, CaCertificate};
use tributary_chain::{
    AccountStatus, Action, Batch, Counters, Message, Operation, Statement, StatementRow,
};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, BlockHeight, ChainId, Domain, Hash, InstitutionId,
    OutcomeCode, PaymentId, PaymentKind, PaymentRecord, Reference, Slot, TimeMs,
};

use crate::{cluster, signing_key, validator_set};

const ASSET: AssetId = AssetId::new(1);
const BANK: InstitutionId = InstitutionId::new(7);
const START: TimeMs = TimeMs::new(1_700_000_000_000);

pub fn user() -> AccountId {
    let slot = Slot::new(42).unwrap();
    AccountId::named(AccountClass::User, BANK, &"c17850".parse().unwrap(), slot)
}

pub fn merchant() -> AccountId {
    let slot = Slot::new(9_000).unwrap();
    AccountId::named(AccountClass::Hf, BANK, &"m85123A".parse().unwrap(), slot)
}

pub fn payment_id(number: u8) -> PaymentId {
    PaymentId::new(START, [number; 10])
}

/// A payment from a user to a merchant. Its amount in pence is its number.
pub fn record(number: u8) -> PaymentRecord {
    PaymentRecord::from(&Payment {
        id: payment_id(number),
        kind: PaymentKind::Payment,
        debit: user(),
        credit: merchant(),
        amount: Amount::new(u128::from(number)),
        asset: ASSET,
        reference: Reference::from_text("536365-1").unwrap(),
    })
}

fn float() -> FloatPolicy {
    FloatPolicy { target: Amount::new(10_000), low_mark: Amount::new(2_000) }
}

/// One of every variant of [`RegistryChange`], in order of their tags.
pub fn registry_changes() -> Vec<RegistryChange> {
    let key = |seed| InstitutionKey { institution: BANK, key: signing_key(seed).public() };
    vec![
        RegistryChange::Asset(AssetEntry { id: ASSET, code: "GBP".parse().unwrap(), scale: 2 }),
        RegistryChange::Institution(InstitutionEntry {
            id: BANK,
            name: "bank-seven".parse().unwrap(),
            keys: vec![signing_key(40).public(), signing_key(41).public()],
            operator: true,
        }),
        RegistryChange::AddKey(key(42)),
        RegistryChange::RevokeKey(key(40)),
    ]
}

/// One of every variant of [`Action`], in order of their tags.
pub fn actions() -> Vec<Action> {
    let owner = Some(signing_key(50).public());
    let (amount, written_off_before) = (Amount::new(500), Amount::new(7));
    vec![
        Action::OpenAccount(OpenAccount { account: user(), asset: ASSET, owner }),
        Action::SetAccountStatus(SetStatus { account: user(), status: AccountStatus::Frozen }),
        Action::OpenMerchant(OpenMerchant {
            account: merchant(),
            name: "m85123A".parse().unwrap(),
            asset: ASSET,
            float: float(),
        }),
        Action::SetMerchantStatus(SetStatus { account: merchant(), status: AccountStatus::Closed }),
        Action::SetFloat(SetFloat { account: merchant(), float: float() }),
        Action::Register(registry_changes().remove(0)),
        Action::SetRules(SetRules { chain: ChainId::new(2), version: 6, limits: None }),
        Action::ChangeShape(ShapeChange::AbortMove(3)),
        Action::PlaceAccount(PlaceAccount {
            open: OpenAccount { account: user(), asset: ASSET, owner: None },
            purpose: Some("payroll".parse().unwrap()),
            is_reserved: true,
        }),
        Action::ChangeValidators(ChangeValidators {
            chain: ChainId::new(2),
            order: ValidatorOrder::Change(ValidatorChange {
                add: Some(NewValidator { number: 3, key: signing_key(4).public() }),
                remove: Some(1),
            }),
        }),
        Action::ChangeCharter(Box::new(adoption())),
        Action::Vote(Box::new(ballot())),
        Action::AddDocument(AddDocument {
            subject: subject(),
            document: DOCUMENT,
            needs: vec![InstitutionId::new(8)],
        }),
        Action::AnswerDocument(AnswerDocument {
            subject: subject(),
            document: DOCUMENT,
            confirms: true,
        }),
        Action::ChangeSigners(Box::new(signers_order())),
        new_token(),
        cover(),
        topology_change(),
        stated_nodes(),
        set_settlement(2_000),
        change_credit(CreditChange::Set(CreditTerms { lender: merchant(), limit: amount })),
        change_credit(CreditChange::WriteOff(WriteOff { amount, written_off_before })),
        Action::ReserveName(ReserveName {
            open: OpenAccount { account: user(), asset: ASSET, owner },
            slot: Slot::new(43).unwrap(),
        }),
    ]
}

pub fn actions_of_version_9() -> Vec<Action> {
    actions().into_iter().filter(|it| it.first_rules() == 9).collect()
}

fn change_credit(change: CreditChange) -> Action {
    Action::ChangeCredit(ChangeCredit { account: user(), change })
}

pub fn set_settlement(interval_ms: u64) -> Action {
    Action::SetSettlement(SetSettlement { chain: ChainId::new(2), interval_ms })
}

fn stated_nodes() -> Action {
    Action::StateNodes(vec![(signing_key(1).public(), "delta-shard".parse().unwrap())])
}

pub fn topology_change() -> Action {
    let (key, address) =
        (signing_key(1).public(), |text: &str| text.to_owned().try_into().unwrap());
    let node = ListedProcess {
        name: "delta-shard".parse().unwrap(),
        kind: ProcessKind::ShardNode,
        address: Some(address("delta.example:7001")),
        http: address("10.0.0.4:8001"),
        institution: None,
        batch_key: None,
        replicas: vec![ListedReplica {
            chain: tributary_types::ChainId::new(2),
            validator: 3,
            key,
            is_new: true,
        }],
    };
    let institution = Some(InstitutionId::new(7));
    let router = ListedProcess {
        kind: ProcessKind::Router,
        institution,
        batch_key: Some(key),
        replicas: Vec::new(),
        ..node.clone()
    };
    let (put, remove_processes) = (vec![node, router], vec!["bravo-hf".parse().unwrap()]);
    let remove_replicas = vec![(tributary_types::ChainId::new(2), 1)];
    Action::ChangeTopology(Box::new(TopologyChange {
        member: institution,
        uses_bft: true,
        remove_processes,
        remove_replicas,
        put,
    }))
}

pub const DOCUMENT: DocumentFingerprint = DocumentFingerprint::from_bytes([0xd0; 32]);

pub fn compliance_actions() -> Vec<Action> {
    let (name, amount) = (|text: &str| text.parse().unwrap(), |it| Some(Amount::new(it)));
    let (bank, signers) = (InstitutionId::new(7), Signers::single(signing_key(1).public()));
    let policy = PolicyId { owner: Some(bank), name: name("limits") };
    let when = Conditions {
        kinds: [tributary_types::PaymentKind::Transfer].into_iter().collect(),
        asset: Some(ASSET),
        level_min: 1,
        level_max: Some(2),
        amount_above: amount(3),
        amount_at_most: amount(4),
        today_above: amount(5),
        month_above: amount(6),
        balance_above: amount(7),
        balance_below: amount(9),
        tags: vec![name("minor")],
        without_tags: vec![name("staff")],
        payer_institutions: vec![bank],
        payee_institutions: vec![InstitutionId::new(8)],
        between_institutions: Some(true),
    };
    let fee = FeeRate { merchant: merchant(), fixed: Amount::new(1), rate: 2, most: amount(3) };
    let rules = [
        ("a", Tested::Payee, when, Consequence::Refuse),
        ("b", Tested::Merchant, Conditions::default(), Consequence::Approval(signers.clone())),
        ("c", Tested::Payer, Conditions::default(), Consequence::Fee(fee)),
    ];
    let rules = rules.map(|(name, tests, when, then)| Rule {
        name: name.parse().unwrap(),
        tests,
        when,
        then,
    });
    let slots = tributary_types::Slot::new(1).zip(tributary_types::Slot::new(2));
    let scope = Scope { asset: Some(ASSET), institution: Some(bank), slots };
    let canary = Some(Canary { version: 2, share: 500 });
    let quota = Some(InstitutionQuota { per_second: 100, burst: 200 });
    let changes = [
        ComplianceChange::Publish(PolicyVersion { policy, version: 2, rules: rules.into() }),
        ComplianceChange::Release(Release { policy, scope, version: Some(1), canary }),
        ComplianceChange::Appoint(Regulator {
            name: name("court"),
            signers,
            institutions: vec![bank],
        }),
        ComplianceChange::SetQuota(QuotaChange { institution: Some(bank), quota }),
        ComplianceChange::SetDealerKey(DealerKey {
            accounts: vec![merchant()],
            key: Some(signing_key(1).public()),
        }),
    ];
    let (add_tags, remove_tags) = (vec![name("minor")], vec![name("staff")]);
    let profile = ProfileChange {
        account: user(),
        level: Some(2),
        add_tags,
        remove_tags,
        evidence: Some(DOCUMENT),
    };
    let changes = changes.map(|change| Action::ChangeCompliance(Box::new(change)));
    [&changes[..], &[Action::ChangeProfile(Box::new(profile))], &orders()].concat()
}

fn orders() -> [Action; 4] {
    let name = OrderName { regulator: "court".parse().unwrap(), id: "27-113".parse().unwrap() };
    let (amount, expires) = (Amount::new(5), tributary_types::TimeMs::new(1_000));
    let seizure = Measure::Seize { amount, to: merchant() };
    [Measure::Block, Measure::BlockAmount(amount), seizure, Measure::Lift(name)].map(|measure| {
        let order = Order { name, account: user(), measure, document: DOCUMENT, expires };
        let signature = tributary_chain::signers::KeySignature::new(
            &signing_key(1),
            &order.signing_hash(&cluster()),
        );
        Action::Enforce(Box::new(SignedOrder { order, signatures: vec![signature] }))
    })
}

fn new_token() -> Action {
    let asset = AssetEntry { id: AssetId::new(3), code: "X-TEA".parse().unwrap(), scale: 0 };
    Action::ChangeClearing(Box::new(ClearingChange::AddAsset((
        asset,
        Backing::Issuer((InstitutionId::new(7), Amount::new(9))),
    ))))
}

fn cover() -> Action {
    let wire = Wire {
        key: "wire 881".parse().unwrap(),
        member: InstitutionId::new(8),
        purpose: WirePurpose::AddCover(Amount::new(500)),
        is_lost: false,
    };
    Action::Clear(Box::new(AgentOrder { asset: AssetId::new(1), step: AgentStep::Confirm(wire) }))
}

fn signers_order() -> SignersOrder {
    let signers = Signers { reset_delay_ms: Some(9), ..Signers::single(signing_key(6).public()) };
    let change = SignersChange::RequestReset(KeyReset { signers, document: DOCUMENT });
    let order = SignersOrder { account: user(), version: 2, change, signatures: Vec::new() };
    let signatures = vec![KeySignature::new(&signing_key(5), &order.signing_hash(&cluster()))];
    SignersOrder { signatures, ..order }
}

fn subject() -> RecordSubject {
    RecordSubject { owner: InstitutionId::new(7), name: "deal".parse().unwrap() }
}

fn adoption() -> CharterChange {
    let (institution, governing_key) = (InstitutionId::new(7), signing_key(5).public());
    let member = Member { institution, name: "bank".parse().unwrap(), governing_key };
    let ca = CaCertificate { der: vec![0x30, 0] };
    CharterChange::Adopt(Adoption {
        members: vec![MemberKeys {
            member,
            batch_keys: vec![signing_key(6).public()],
            cas: vec![ca.clone()],
        }],
        requirements: Requirements::usual(2, 3),
        validators: vec![(ChainId::new(2), Hash::ZERO)],
        assignments: vec![Assignment { process: "a".parse().unwrap(), institution }],
        auditors: vec![Auditor { name: "b".parse().unwrap(), key: Hash::ZERO, ca }],
    })
}

fn ballot() -> Ballot {
    let actions = vec![AdminAction::ChangeShape(ShapeChange::PauseMove(4))];
    let resolution = Resolution {
        actions,
        charter: 1,
        epoch: None,
        drafted: TimeMs::new(7),
        expires: TimeMs::new(8),
        nonce: 9,
    };
    Ballot::sign(&Hash::ZERO, ChainId::new(2), resolution, true, &signing_key(5))
}

/// Those of the first release, so that the golden batch stays the same.
pub fn operations() -> Vec<Operation> {
    let numbered = (100_u8..106).zip(actions());
    numbered.map(|(number, action)| Operation { id: payment_id(number), action }).collect()
}

pub fn batch() -> Batch {
    let payment = record(1);
    let signature = signing_key(50).sign(&payment.signing_hash(&cluster()));
    Batch::sign(
        &cluster(),
        ChainId::new(1),
        BANK,
        &signing_key(40),
        operations().into_iter().take(1).collect(),
        vec![record(2), payment],
        vec![OwnerSignature { payment: 1, signature }],
    )
}

fn row(account: AccountId, received: u128) -> StatementRow {
    let counters = Counters {
        received: Amount::new(received),
        refunded: Amount::new(30),
        funded: Amount::new(20),
        swept: Amount::new(10),
        payments: 4,
    };
    StatementRow { account, asset: ASSET, counters }
}

pub fn statement() -> Statement {
    let other = AccountId::named(
        AccountClass::Hf,
        BANK,
        &"m22423".parse().unwrap(),
        Slot::new(9_001).unwrap(),
    );
    Statement {
        epoch: 3,
        first_height: BlockHeight::new(5),
        last_height: BlockHeight::new(9),
        time: START,
        previous: Domain::Statement.hash(b"epoch 2"),
        rows: vec![row(merchant(), 100), row(other, 200)],
    }
}

/// One of every variant of [`Message`], in order of their tags.
pub fn messages() -> Vec<Message> {
    let (account, asset) = (merchant(), ASSET);
    let amount = Amount::new(500);
    vec![
        Message::Statement(statement()),
        Message::FundRequest(FundRequest { account, asset, amount }),
        Message::Fund(Fund { account, asset, requested: amount, granted: Amount::new(400) }),
        Message::Transfer(Transfer { payment: record(3) }),
        Message::TransferOutcome(TransferOutcome {
            id: payment_id(3),
            code: OutcomeCode::CreditAccountClosed,
        }),
        Message::Merchant(MerchantNotice {
            account,
            asset,
            status: AccountStatus::Open,
            float: float(),
        }),
        Message::Registry(registry_changes().remove(2)),
        Message::ValidatorSet(validator_set(1, &[1, 2, 4])),
        Message::Shape(ShapeBytes(vec![6, 1])),
    ]
}
