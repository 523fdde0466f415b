//! Every module of release 0.2, and the items that programs import from one.

#![expect(unused_imports, reason = "the imports are the check")]

use tributary_client::access::{self, Access};
use tributary_client::account_statement::{self, AccountStatement, Movement, StatementError};
use tributary_client::accounts::{self, HistoryPages, MerchantPages, MerchantReport};
use tributary_client::blocks;
use tributary_client::books;
use tributary_client::chains::{self, ChainOverview};
use tributary_client::client::{self, AsOf, Client};
use tributary_client::clock::{self, ClockOffset};
use tributary_client::draft::{self, PaymentDraft};
use tributary_client::error::{
    self, AskError, ChannelWaitError, CheckBooksError, ConnectError, FinalError, OperationError,
    ResolveError, SettledError,
};
use tributary_client::events::{self, EventCursor, EventFilter, EventPage};
use tributary_client::execute::{self, Done};
use tributary_client::holds::{self, HoldReport};
use tributary_client::id::{self, new_payment_id, new_payment_ids, wall_clock};
use tributary_client::instruction::{self, EmptyKey, Instruction, KEY_KEPT_MIN, Key};
use tributary_client::money::{self, AmountText, AmountTextError, Money};
use tributary_client::named_router::{self, NamedRouter, NamedRouterError};
use tributary_client::names::{self, NewUser};
use tributary_client::operations::{self, operation, status_change};
use tributary_client::order::{self, Order, reference_of};
use tributary_client::paid::{self, Paid, PayError};
use tributary_client::payment_list::{self, InvalidCursor, PaymentCursor, PaymentPage};
use tributary_client::payments;
use tributary_client::proofs::{self, verify_balance, verify_outcome};
use tributary_client::refunds::{self, Refundable};
use tributary_client::registry;
use tributary_client::rules::{self, RulesChanged, RulesError, UnreadyReplica};
use tributary_client::settings::{self, ClientConfig, ConfigError, DEADLINE_DEFAULT, load_genesis};
use tributary_client::settled;
use tributary_client::submit;
use tributary_client::totals::{self, MerchantTotals};
use tributary_client::undecided::{self, ItemError, ItemResult};
use tributary_client::validators;
