//! The traits that each type has.

use std::fmt::{Debug, Display};
use std::str::FromStr;
use std::{error, hash};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tributary_chain::batch::OwnerSignature;
use tributary_chain::certificate::{DescentError, ValidatorSetError, Vote};
use tributary_chain::channel::RotationError;
use tributary_chain::merkle::TreeCommitment;
use tributary_chain::message::{Fund, FundRequest, MerchantNotice, Transfer, TransferOutcome};
use tributary_chain::operation::{OpenAccount, OpenMerchant, SetStatus};
use tributary_chain::{
    Body, Certificate, CertificateError, ChannelLeaf, ClockReport, Counters, Delivery, DenseTree,
    Header, InboxError, MerklePath, Message, SealedBatch, Statement, StatementRow, ValidatorSet,
};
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

traits! {
    MerchantChains => [Clone + Debug + Default + DeserializeOwned + Eq + From<Vec<MerchantChain>> +
        Send + Serialize + Sync];
    BlockOutcomes, Body => [Clone + Debug + Default + Eq + Send + Sync];
    DenseTree => [Clone + Debug + Default + Send + Sync];
    Account, AccountView, Action, AssetBooks, AssetEntry, AssetSummary, BooksReport, BooksSummary,
        Certificate, ChainSpec, ChannelBooks, Genesis, Header, HistoryEntry, InstitutionEntry,
        Merchant, MerchantView, MerklePath, Message, OpenAccount, OpenMerchant, Operation,
        OutcomeProof, OutcomeSubject, PaymentFound, PlacementRule, ProvedLeaf, Proxy, ProxyView,
        RegistryChange, ReplicaStatus, RouteTable, RoutesProof, StateProof, Statement, ValidatorSet
        => [Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync];
    Identity => [Clone + Debug + Display + Eq + FromStr + hash::Hash + Send + Sync];
    AsOf<u8>, ChainOverview, Located, PaymentReport, Verdict => [Clone + Debug + Eq + Send +
        Serialize + Sync];
    Batch, ChainAnswer, Delivery, MerchantReport, SealedBatch => [Clone + Debug + Eq + Send + Sync];
    SigningKey => [Clone + Debug + FromStr + Send + Sync];
    Client, ClientConfig, Credentials => [Clone + Debug + Send + Sync];
    FinalError, ResolveError, SettledError => [Clone + Eq + error::Error + From<AskError> + Send +
        Sync];
    DescentError, InboxError => [Clone + Eq + error::Error + From<CertificateError> + Send + Sync];
    RestoreError => [Clone + Eq + error::Error + From<GenesisError> + Send + Sync];
    RecordError => [Clone + Eq + error::Error + From<PaymentIdError> + Send + Sync];
    GenesisError => [Clone + Eq + error::Error + From<RegistryError> + Send + Sync];
    RotationError => [Clone + Eq + error::Error + From<ValidatorSetError> + Send + Sync];
    AccountIdError, AskError, BooksError, CertificateError, DecodeError, IdentityError, ItemError,
        PaymentIdError, RegistryError, RouteTableError, ValidatorSetError => [Clone + Eq +
        error::Error + Send + Sync];
    Balance => [Copy + Debug + Default + DeserializeOwned + Display + Eq + From<Amount> + FromStr +
        hash::Hash + Send + Serialize + Sync];
    Amount, AssetId, BlockHeight, ChainId, Hash, TimeMs => [Copy + Debug + Default +
        DeserializeOwned + Display + FromStr + hash::Hash + Ord + Send + Serialize + Sync];
    InstitutionId => [Copy + Debug + Default + DeserializeOwned + Display + FromStr + hash::Hash +
        Ord + Send + Serialize + Sync + TryFrom<u32>];
    Counters, FloatPolicy, Parameters, SettlementStatus, StateParts => [Copy + Debug + Default +
        DeserializeOwned + Eq + Send + Serialize + Sync];
    Position => [Copy + Debug + Default + DeserializeOwned + hash::Hash + Ord + Send + Serialize +
        Sync];
    Reference => [Copy + Debug + Default + Display + Eq + hash::Hash + Send + Sync];
    Signature => [Copy + Debug + DeserializeOwned + Display + Eq + FromStr + hash::Hash + Send +
        Serialize + Sync];
    AccountId, AccountName, AssetCode, PaymentId, PublicKey => [Copy + Debug + DeserializeOwned +
        Display + FromStr + hash::Hash + Ord + Send + Serialize + Sync];
    OutcomeCode => [Copy + Debug + DeserializeOwned + Display + hash::Hash + Ord + Send + Serialize
        + Sync];
    Slot => [Copy + Debug + DeserializeOwned + Display + hash::Hash + Ord + Send + Serialize + Sync
        + TryFrom<u16>];
    AccountStatus, CarriedMoney, ChannelLeaf, ChannelStatus, ClockReport, Fund, FundRequest,
        FundsRequested, InstitutionKey, MerchantChain, MerchantNotice, Outcome, OwnerSignature,
        Payment, QueueCommitment, Receipt, SetFloat, SetStatus, SlotRange, StatementRow, Transfer,
        TransferOutcome, TreeCommitment, Vote => [Copy + Debug + DeserializeOwned + Eq + Send +
        Serialize + Sync];
    ChainKind => [Copy + Debug + DeserializeOwned + Eq + hash::Hash + Send + Serialize + Sync];
    AccountClass, PaymentKind => [Copy + Debug + DeserializeOwned + hash::Hash + Ord + Send +
        Serialize + Sync];
    Outside, SlotSpace => [Copy + Debug + Display + Eq + Send + Sync];
    RoleKind => [Copy + Debug + Display + Eq + hash::Hash + Send + Sync];
    PaymentDraft => [Copy + Debug + Eq + From<Payment> + Send + Sync];
    Domain, PaymentRecord => [Copy + Debug + Eq + Send + Sync];
    Role => [Copy + Debug + Eq + hash::Hash + Send + Sync];
    PageKey => [Copy + Debug + hash::Hash + Ord + Send + Sync];
    RouteError => [Copy + Eq + error::Error + Send + Sync];
    HistoryPages, MerchantPages => [Send + Sync];
    CheckBooksError => [error::Error + From<AskError> + From<BooksError> + Send + Sync];
    ConnectError => [error::Error + From<AskError> + From<RoutesError> + Send + Sync];
    ProofError => [error::Error + From<CertificateError> + Send + Sync];
    CredentialsError => [error::Error + From<IdentityError> + Send + Sync];
    RoutesError => [error::Error + From<ProofError> + Send + Sync];
    ConfigError => [error::Error + Send + Sync];
}

const _: fn(ItemResult) -> Result<Outcome, ItemError> = |same| same;
