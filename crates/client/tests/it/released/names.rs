//! Every module, and the items that programs import from one.

#![expect(unused_imports, reason = "the imports are the check")]

use tributary_client::accounts::{HistoryPages, MerchantPages, MerchantReport};
use tributary_client::chains::ChainOverview;
use tributary_client::client::{AsOf, Client};
use tributary_client::draft::PaymentDraft;
use tributary_client::error::{
    AskError, CheckBooksError, ConnectError, FinalError, ResolveError, SettledError,
};
use tributary_client::id::{new_payment_id, new_payment_ids, wall_clock};
use tributary_client::operations::operation;
use tributary_client::proofs::{verify_balance, verify_outcome};
use tributary_client::settings::{ClientConfig, ConfigError, DEADLINE_DEFAULT, load_genesis};
use tributary_client::undecided::{ItemError, ItemResult};
use tributary_client::verdict::{ChainAnswer, Located, PaymentReport, Verdict, judge};
use tributary_client::{
    accounts, books, chains, client, draft, error, id, names, operations, payments, proofs,
    settings, settled, submit, undecided, verdict,
};
