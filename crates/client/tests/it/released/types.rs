//! Constants, fields and variants.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tributary_chain::batch::OwnerSignature;
use tributary_chain::certificate::{DescentError, ValidatorSetError, Vote};
use tributary_chain::channel::RotationError;
use tributary_chain::merkle::TreeCommitment;
use tributary_chain::message::{Fund, FundRequest, MerchantNotice, Transfer, TransferOutcome};
use tributary_chain::operation::{OpenAccount, OpenMerchant, SetStatus};
use tributary_chain::{
    Body, Certificate, CertificateError, ChannelLeaf, ClockReport, Counters, Delivery, Header,
    InboxError, MerklePath, Message, Statement, StatementRow, ValidatorSet,
};
use tributary_client::settings::DEADLINE_DEFAULT;
use tributary_client::verdict::ChainAnswer;
use tributary_client::*;
use tributary_ledger::account::Account;
use tributary_ledger::books::{AssetBooks, AssetSummary, CarriedMoney, ChannelBooks};
use tributary_ledger::merchant::{Merchant, MerchantChain, MerchantChains};
use tributary_ledger::proof::{OutcomeSubject, ProvedLeaf};
use tributary_ledger::proxy::{FundsRequested, Proxy};
use tributary_ledger::registry::RegistryError;
use tributary_ledger::roots::StateParts;
use tributary_ledger::{
    Balance, BlockOutcomes, GenesisError, PageKey, QueueCommitment, RestoreError,
};
use tributary_routing::{
    PlacementRule, RouteError, RouteTable, RouteTableError, SlotRange, SlotSpace,
};
use tributary_transport::{CredentialsError, Identity, IdentityError, Outside, Role, RoleKind};
use tributary_types::payment::{PaymentIdError, RecordError};
use tributary_types::{AccountIdError, DecodeError, Domain, PaymentRecord, Signature, Slot};
use tributary_wire::query::PaymentFound;

use super::any;

constants! {
    AccountName::BYTES_MAX: usize;
    Amount::ZERO: Amount;
    Balance::ZERO: Balance;
    DEADLINE_DEFAULT: Duration;
    Hash::ZERO: Hash;
    InstitutionId::MAX: InstitutionId;
    OutcomeCode::ALL: &[OutcomeCode];
    PaymentRecord::BYTES: usize;
    Position::NONE: Position;
    Position::INDEX_LIMIT: u32;
    Receipt::BYTES: usize;
    Slot::COUNT: u16;
}

structs! {
    Account { id: AccountId, asset: AssetId, status: AccountStatus, debits: Amount, credits: Amount,
        last: Position, owner: Option<PublicKey> }
    AccountView { account: AccountId, class: AccountClass, asset: AssetId, status: AccountStatus,
        owner: Option<PublicKey>, debits: Amount, credits: Amount, balance: Balance,
        last: Position }
    AsOf<u8> { chain: ChainId, height: BlockHeight, time: TimeMs, value: u8 }
    AssetBooks { asset: AssetId, debits: Balance, credits: Balance, users: Balance,
        proxies: Balance, merchants: Balance, issuers: Balance, control: Balance }
    AssetEntry { id: AssetId, code: AssetCode, scale: u8 }
    AssetSummary { asset: AssetId, issued: Balance, users: Balance, proxies: Balance,
        merchants: Balance, in_flight: Balance }
    Batch { chain: ChainId, institution: InstitutionId, key: PublicKey, operations: Vec<Operation>,
        payments: Vec<PaymentRecord>, owner_signatures: Vec<OwnerSignature>, signature: Signature }
    BlockOutcomes { receipts: Vec<Receipt>, late: Vec<(PaymentRecord, Receipt)> }
    Body { clocks: Vec<ClockReport>, deliveries: Vec<Delivery>, batches: Vec<Batch> }
    BooksReport { chain: ChainId, height: BlockHeight, time: TimeMs, assets: Vec<AssetBooks>,
        channels: Vec<ChannelBooks> }
    BooksSummary { assets: Vec<AssetSummary> }
    CarriedMoney { sequence: u64, asset: AssetId, amount: Amount }
    Certificate { votes: Vec<Vote> }
    ChainAnswer { chain: ChainId, time: TimeMs, found: Option<PaymentFound> }
    ChainOverview { chain: ChainId, kind: ChainKind, leader: Option<u16>, term: u64,
        height: BlockHeight, time: TimeMs, certified: BlockHeight,
        replicas: Vec<(u16, Option<AsOf<ReplicaStatus>>)> }
    ChainSpec { id: ChainId, kind: ChainKind, validators: Vec<PublicKey> }
    ChannelBooks { peer: ChainId, sent: u64, acknowledged: u64, received: u64,
        control: Vec<(AssetId, Balance)>, carried: Vec<CarriedMoney>,
        transfers: Vec<(AssetId, Amount)>, answers: Vec<(u64, bool)> }
    ChannelLeaf { peer: ChainId, sent_sequence: u64, sent_digest: Hash, received_sequence: u64 }
    ChannelStatus { peer: ChainId, sent: u64, acknowledged: u64, received: u64,
        frozen: Option<BlockHeight> }
    ClientConfig { routers: Vec<SocketAddr>, credentials: Credentials, genesis: Genesis,
        signing_key: Option<SigningKey>, placement: Vec<PlacementRule>, deadline: Duration }
    ClockReport { validator: u16, time: TimeMs }
    Counters { received: Amount, refunded: Amount, funded: Amount, swept: Amount, payments: u64 }
    Delivery { first_sequence: u64, messages: Vec<Message>, tail: Vec<Hash>, leaf: ChannelLeaf,
        path: MerklePath, channels: TreeCommitment, header: Header, certificate: Certificate }
    FloatPolicy { target: Amount, low_mark: Amount }
    Fund { account: AccountId, asset: AssetId, requested: Amount, granted: Amount }
    FundRequest { account: AccountId, asset: AssetId, amount: Amount }
    FundsRequested { amount: Amount, covered: u64 }
    Genesis { cluster: String, created: TimeMs, chains: Vec<ChainSpec>, assets: Vec<AssetEntry>,
        institutions: Vec<InstitutionEntry>, routes: RouteTable, parameters: Parameters }
    Header { chain: ChainId, height: BlockHeight, parent: Hash, time: TimeMs, validator_set: Hash,
        body_root: Hash, receipts_root: Hash, state_root: Hash, channels_root: Hash }
    HistoryEntry { position: Position, time: TimeMs, payment: Payment, receipt: Receipt }
    Identity { role: Role, name: String }
    InstitutionEntry { id: InstitutionId, name: AccountName, keys: Vec<PublicKey>, operator: bool }
    InstitutionKey { institution: InstitutionId, key: PublicKey }
    Located { chain: ChainId, position: Position, time: TimeMs, receipt: Receipt }
    Merchant { id: AccountId, name: AccountName, asset: AssetId, status: AccountStatus,
        float: FloatPolicy, debits: Amount, credits: Amount, received: Amount, refunded: Amount,
        payments: u64, last: Position, chains: MerchantChains }
    MerchantChain { chain: ChainId, counters: Counters, funds_sent: Amount, epoch: u64,
        as_of_height: BlockHeight, as_of_time: TimeMs }
    MerchantNotice { account: AccountId, asset: AssetId, status: AccountStatus, float: FloatPolicy }
    MerchantReport { merchant: AsOf<MerchantView>, proxies: Vec<AsOf<ProxyView>> }
    MerchantView { account: AccountId, name: AccountName, asset: AssetId, status: AccountStatus,
        float: FloatPolicy, debits: Amount, credits: Amount, available: Amount, balance: Balance,
        received: Amount, refunded: Amount, payments: u64, chains: Vec<MerchantChain>,
        last: Position }
    MerklePath { index: u64, siblings: Vec<Hash> }
    OpenAccount { account: AccountId, asset: AssetId, owner: Option<PublicKey> }
    OpenMerchant { account: AccountId, name: AccountName, asset: AssetId, float: FloatPolicy }
    Operation { id: PaymentId, action: Action }
    Outcome { chain: ChainId, position: Position, receipt: Receipt }
    OutcomeProof { header: Header, descendants: Vec<Header>, certificate: Certificate,
        subject: OutcomeSubject, receipt: Receipt, tree: TreeCommitment, path: MerklePath }
    OwnerSignature { payment: u32, signature: Signature }
    PageKey { section: u8, number: u32 }
    Parameters { rules: u64, settlement_interval_ms: u64, id_window_back_ms: u64,
        id_window_ahead_ms: u64, time_step_ms_max: u64, statements_unacknowledged_max: u64,
        waiting_refunds_max: u64 }
    Payment { id: PaymentId, kind: PaymentKind, debit: AccountId, credit: AccountId, amount: Amount,
        asset: AssetId, reference: Reference }
    PaymentFound { payment: Option<Payment>, receipt: Receipt, position: Position, time: TimeMs }
    PaymentReport { id: PaymentId, payment: Option<Payment>, verdict: Verdict,
        others: Vec<Payment> }
    PlacementRule { institution: Option<InstitutionId>, asset: Option<AssetId>,
        class: Option<AccountClass>, name: Option<AccountName>, valid_from: TimeMs,
        valid_until: Option<TimeMs>, first: Slot, last: Slot }
    Proxy { id: AccountId, asset: AssetId, status: AccountStatus, unsettled: bool, asking: bool,
        float: FloatPolicy, counters: Counters, last: Position,
        request: Option<Box<FundsRequested>>, waiting: Option<Box<QueueCommitment>> }
    ProxyView { account: AccountId, asset: AssetId, status: AccountStatus, float: FloatPolicy,
        counters: Counters, balance: Amount, requested: Option<Amount>, waiting: u64,
        waiting_amount: Amount, unsettled: bool, last: Position }
    QueueCommitment { before: Hash, after: Hash, count: u64 }
    Receipt { code: OutcomeCode, replay: bool, detail: Amount, previous_debit: Position,
        previous_credit: Position }
    Reference { 0: [u8; 16] }
    ReplicaStatus { validator: u16, leader: Option<u16>, term: u64, certified: BlockHeight }
    RoutesProof { header: Header, descendants: Vec<Header>, certificate: Certificate,
        parts: StateParts, routes: RouteTable }
    SetFloat { account: AccountId, float: FloatPolicy }
    SetStatus { account: AccountId, status: AccountStatus }
    SettlementStatus { unsettled_since: Option<BlockHeight>, unsettled_rows: u64, last_epoch: u64,
        last_statement_height: BlockHeight, sent_sequence_to_hf: u64 }
    SlotRange { first: Slot, last: Slot, chain: ChainId }
    StateParts { accounts: TreeCommitment, proxies: TreeCommitment, merchants: TreeCommitment,
        registry: Hash, routes: Hash, id_window: Hash, channels: Hash, transfers: Hash,
        settlement: Hash }
    StateProof { header: Header, descendants: Vec<Header>, certificate: Certificate,
        parts: StateParts, leaf: ProvedLeaf, path: MerklePath }
    Statement { epoch: u64, first_height: BlockHeight, last_height: BlockHeight, time: TimeMs,
        previous: Hash, rows: Vec<StatementRow> }
    StatementRow { account: AccountId, asset: AssetId, counters: Counters }
    Transfer { payment: PaymentRecord }
    TransferOutcome { id: PaymentId, code: OutcomeCode }
    TreeCommitment { root: Hash, count: u64 }
    Vote { validator: u16, signature: Signature }
}

enums! {
    AccountClass { User, Hf, Issuer, Control }
    AccountIdError { Class(u8), Slot(u16), Text(String) }
    AccountStatus { Open, Frozen, Closed }
    Action { OpenAccount(OpenAccount), SetAccountStatus(SetStatus), OpenMerchant(OpenMerchant),
        SetMerchantStatus(SetStatus), SetFloat(SetFloat), Register(RegistryChange) }
    AskError { Unreachable { waited_ms: u64, last: String }, Refused(String),
        OtherAnswer { asked: &'static str } }
    BooksError { Inconsistent { chain: ChainId, height: BlockHeight, peer: ChainId },
        Missing(ChainId), Duplicate(ChainId), Unbalanced { chain: ChainId, asset: AssetId,
        debits: Balance, credits: Balance }, Control { first: ChainId, second: ChainId,
        asset: AssetId, control: Balance, in_flight: Balance }, Conservation { asset: AssetId,
        difference: Balance } }
    CertificateError { WrongSet { expected: Hash, found: Hash },
        NoQuorum { found: usize, needed: usize }, NotAscending(u16), UnknownValidator(u16),
        WrongSignature(u16) }
    ChainKind { User, Hf }
    CheckBooksError { Ask(AskError), Books(BooksError) }
    ConfigError { Unreadable { path: String, source: io::Error },
        Malformed { path: String, reason: String }, Credentials(String) }
    ConnectError { NoRouter, NoFrontEnd(Identity), Endpoint(String), Ask(AskError),
        OtherCluster { expected: Hash, found: Hash }, Routes(RoutesError) }
    CredentialsError { Unreadable { path: String, source: io::Error },
        NotPem { path: String, what: &'static str, reason: String },
        OutOfDate { whose: String, outside: Outside },
        OtherAuthority { identity: Identity, reason: String }, Identity(IdentityError), Key(String),
        OtherIdentity { expected: Identity, found: Identity } }
    DecodeError { Truncated { what: &'static str, needed: usize, left: usize },
        Invalid { what: &'static str, value: u64 },
        TooMany { what: &'static str, found: usize, limit: usize }, Trailing(usize) }
    DescentError { TooMany(usize), NotAChild(BlockHeight), Certificate(CertificateError) }
    Domain { Genesis, Header, Body, Batch, Payment, Outcome, Account, Proxy, Merchant, Channel,
        Empty, Node, State, StatePart, IdBucket, Message, Statement, ValidatorSet, AccountName,
        Content, IndexKey, Routes, Page }
    FinalError { Deadline { id: PaymentId, chain: ChainId, code: OutcomeCode, waited_ms: u64 },
        Unknown { id: PaymentId, chain: ChainId }, Ask(AskError) }
    GenesisError { ClusterName(usize), TooManyChains(usize),
        ChainOrder { previous: ChainId, found: ChainId }, HfChains(usize),
        Validators { chain: ChainId, error: ValidatorSetError },
        Route { chain: ChainId, kind: ChainKind }, Registry(RegistryError), NoOperator,
        Parameter { name: &'static str, found: u64, min: u64, max: u64 }, UnknownChain(ChainId) }
    IdentityError { Count(usize), Form(String), Certificate(String) }
    InboxError { UnknownSource(ChainId), Frozen(BlockHeight),
        WrongDestination { expected: ChainId, found: ChainId }, Gap { expected: u64, found: u64 },
        Length { first: u64, end: u64, certified: u64 }, Certificate(CertificateError), WrongPath,
        WrongDigest, Equivocation(BlockHeight), BrokenRule { sequence: u64, rule: String } }
    ItemError { Malformed { field: String, rule: String }, Refused(String),
        Unanswered { attempts: u32, last: String, may_have_executed: bool } }
    Message { Statement(Statement), FundRequest(FundRequest), Fund(Fund), Transfer(Transfer),
        TransferOutcome(TransferOutcome), Merchant(MerchantNotice), Registry(RegistryChange),
        ValidatorSet(ValidatorSet) }
    OutcomeCode { Committed, AwaitingFunds, InTransit, AmountZero, AmountOverflow, AssetMismatch,
        UnknownAsset, SameAccount, KindMismatch, UnknownDebitAccount, UnknownCreditAccount,
        DebitAccountFrozen, CreditAccountFrozen, DebitAccountClosed, CreditAccountClosed,
        InsufficientFunds, TooManyWaiting, IdReused, Expired, FromFuture, Unauthorized,
        OwnerSignatureMissing, OwnerSignatureInvalid, UnknownKey, Moved, WrongChain, Malformed,
        AccountExists, AccountNotEmpty, RegistryConflict, LimitReached, StatusConflict, WeakKey }
    OutcomeSubject { Payment(PaymentRecord), Operation(Operation) }
    Outside { Expired(_), NotYetValid(_) }
    PaymentKind { Payment, Refund, Payout, Transfer, Issue, Redeem }
    ProofError { Json(serde_json::Error), NotCanonical, UnknownChain(ChainId),
        Certificate(CertificateError), Descent(DescentError),
        StateRoot { expected: Hash, found: Hash }, WrongChain { expected: ChainId, found: ChainId },
        Routes { expected: Hash, found: Hash }, ReceiptsRoot { expected: Hash, found: Hash },
        Replay { first: Position }, Path }
    ProvedLeaf { Account(Account), Proxy(Proxy), Merchant(Box<Merchant>) }
    RecordError { Id(PaymentIdError), Debit(AccountIdError), Credit(AccountIdError), Kind(u8),
        Reserved }
    RegistryChange { Asset(AssetEntry), Institution(InstitutionEntry), AddKey(InstitutionKey),
        RevokeKey(InstitutionKey) }
    RegistryError { AssetConflict(AssetId), CodeTaken(AssetCode),
        InstitutionConflict(InstitutionId), UnknownInstitution(InstitutionId), KeyTaken(PublicKey),
        WeakKey(PublicKey), LastOperatorKey(PublicKey), Limit { what: &'static str, limit: usize } }
    ResolveError { Unknown(AccountName), Ask(AskError) }
    RestoreError { Genesis(GenesisError), WrongChain { expected: ChainId, found: ChainId },
        Height(BlockHeight), Page { key: PageKey, height: BlockHeight, reason: String },
        Root { what: &'static str, height: BlockHeight, expected: Hash, found: Hash } }
    Role { Node, Relay, Router(InstitutionId), Institution(InstitutionId) }
    RoleKind { Node, Relay, Router, Institution }
    RotationError { Version { current: u64, found: u64 }, Keys(ValidatorSetError) }
    RouteError { DebitControl(AccountId), CreditControl(AccountId) }
    RouteTableError { NoUserChain, TooManyChains { found: usize }, DuplicateChain(ChainId),
        BothSpaces(ChainId), Backwards { space: SlotSpace, first: Slot, last: Slot },
        Start { space: SlotSpace, expected: u16, found: u16 },
        End { space: SlotSpace, expected: u16, found: u16 },
        Unmerged { space: SlotSpace, slot: Slot, chain: ChainId } }
    RoutesError { Proof(ProofError), Stale { known: u64, found: u64 }, Forged(u64) }
    SettledError { Deadline { chain: ChainId, waited_ms: u64, missing: String }, Ask(AskError) }
    SlotSpace { User, Hf }
    ValidatorSetError { Size(usize), Duplicate(PublicKey), WeakKey(PublicKey) }
    Verdict { Committed(Located), Refused(Located), Pending(Located), NeverExecuted,
        NotSeen { until: TimeMs, chains: Vec<ChainId> } }
}
