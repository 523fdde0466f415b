//! Step 3 in the router: checks the form of each payment and operation, and finds its chain.
//!
//! The router refuses only what no chain could read or own: a record that does not parse, an
//! account that belongs to no chain, an operation on the wrong class of account. Whether a payment
//! is allowed is the ledger's decision, and a block records it.

use tributary_chain::batch::{BATCH_TERMS_BYTES_MAX, OwnerSignature};
use tributary_chain::operation::Target;
use tributary_chain::terms::{PaymentTerms, TermsSummary, TransactionTerms};
use tributary_chain::{Action, Operation};
use tributary_routing::{RouteError, RouteTable, route, route_account};
use tributary_types::payment::RecordError;
use tributary_types::{AccountClass, AccountId, ChainId, PaymentRecord};
use tributary_wire::router::{REQUEST_OPERATIONS_MAX, REQUEST_PAYMENTS_MAX, RouterError};

/// Checks the size of a payment request, and its owner signatures.
///
/// # Errors
/// [`RouterError::Malformed`] if there are too many payments, or if an owner signature is out of
/// order or belongs to no payment.
pub fn check_payments(
    payments: &[PaymentRecord],
    signatures: &[OwnerSignature],
) -> Result<(), RouterError> {
    check_count("payments", payments.len(), REQUEST_PAYMENTS_MAX)?;
    if let Some(pair) = signatures.windows(2).find(|pair| pair[0].payment >= pair[1].payment) {
        let (first, second) = (pair[0].payment, pair[1].payment);
        let rule = format!("payment {second} follows payment {first}, must ascend strictly");
        return Err(malformed("owner_signatures", rule));
    }
    match signatures.last() {
        Some(last) if last.payment as usize >= payments.len() => {
            let (found, limit) = (last.payment, payments.len());
            let rule = format!("payment {found} does not exist, the request has {limit}");
            Err(malformed("owner_signatures", rule))
        }
        _ => Ok(()),
    }
}

/// Checks the terms of a request with `payments` payments.
///
/// # Errors
/// [`RouterError::Malformed`] if they are out of order, too large, or have too many legs.
pub fn check_terms(payments: usize, list: &[PaymentTerms]) -> Result<(), RouterError> {
    check_and_count_legs(payments, list).map(drop)
}

/// As [`check_terms`], and returns the number of payments and legs.
///
/// # Errors
/// As [`check_terms`].
pub fn check_and_count_legs(payments: usize, list: &[PaymentTerms]) -> Result<usize, RouterError> {
    let terms = TermsSummary::of(list, payments);
    if !terms.is_in_order {
        let rule = format!("must ascend strictly, and belong to the {payments} payments");
        return Err(malformed("terms", rule));
    }
    check_count("bytes of terms", terms.bytes_max, BATCH_TERMS_BYTES_MAX)?;
    check_count("payments and legs", payments + terms.further_legs, REQUEST_PAYMENTS_MAX)?;
    Ok(payments + terms.further_legs)
}

/// Checks the size of an operation request.
///
/// # Errors
/// [`RouterError::Malformed`] if there are too many operations.
pub fn check_operations(operations: &[Operation]) -> Result<(), RouterError> {
    check_count("operations", operations.len(), REQUEST_OPERATIONS_MAX)
}

/// Finds the chain of a payment. Returns the debit account too: it selects the batch queue.
///
/// # Errors
/// [`RouterError::Malformed`] with the field and the rule that it breaks.
pub fn chain_of_payment(
    record: &PaymentRecord,
    routes: &RouteTable,
) -> Result<(ChainId, AccountId), RouterError> {
    let payment = record.parse().map_err(record_error)?;
    let chain = route(&payment, routes).map_err(|error| match error {
        RouteError::DebitControl(account) => control_account("debit", account),
        RouteError::CreditControl(account) => control_account("credit", account),
    })?;
    Ok((chain, payment.debit))
}

/// As [`chain_of_payment`], by the transaction's `account`. Its record can be between two merchants,
/// though a customer's chain executes it.
#[inline(never)]
pub(super) fn chain_of_transaction(
    record: &PaymentRecord,
    terms: &TransactionTerms,
    routes: &RouteTable,
) -> Result<(ChainId, AccountId), RouterError> {
    terms.check().map_err(|error| malformed("legs", error.to_string()))?;
    record.parse().map_err(record_error)?;
    Ok((route_account(terms.account, routes), terms.account))
}

/// Finds the chain of an operation: that of its account, or the HF chain for registry operations.
///
/// # Errors
/// [`RouterError::Malformed`] if the operation does not apply to this class of account.
pub fn chain_of_operation(
    operation: &Operation,
    routes: &RouteTable,
    hf_chain: ChainId,
) -> Result<ChainId, RouterError> {
    if let Some(chain) = operation.action.named_chain() {
        return Ok(chain);
    }
    let Some((account, class)) = account_of_operation(&operation.action) else {
        return Ok(hf_chain);
    };
    if account.class() == class {
        return Ok(route_account(account, routes));
    }
    let found = account.class();
    let rule = format!("{account} is of class {found:?}, must be of class {class:?}");
    Err(malformed("account", rule))
}

/// The account of an operation, and the class that this account must have. `None` for changes of
/// the registry or the rules.
#[must_use]
pub fn account_of_operation(action: &Action) -> Option<(AccountId, AccountClass)> {
    match action.info().target {
        Target::User(account) | Target::OwnAccount(account) => Some((account, AccountClass::User)),
        Target::Merchant(account) => Some((account, AccountClass::Hf)),
        Target::Cluster
        | Target::Chain(_)
        | Target::Proposals(_)
        | Target::Record
        | Target::Scheme
        | Target::OwnPolicy(_)
        | Target::SupervisedMerchant => None,
    }
}

fn check_count(field: &str, found: usize, limit: usize) -> Result<(), RouterError> {
    if found <= limit {
        return Ok(());
    }
    Err(malformed(field, format!("{found} in one request, at most {limit} are allowed")))
}

fn record_error(error: RecordError) -> RouterError {
    match error {
        RecordError::Id(error) => malformed("id", error.to_string()),
        RecordError::Debit(error) => malformed("debit", error.to_string()),
        RecordError::Credit(error) => malformed("credit", error.to_string()),
        RecordError::Kind(kind) => malformed("kind", format!("{kind} is not a payment kind")),
        RecordError::Reserved => malformed("reserved", "must be zero".to_owned()),
    }
}

fn control_account(field: &str, account: AccountId) -> RouterError {
    malformed(field, format!("{account} is a control account, which takes part in no payment"))
}

fn malformed(field: &str, rule: String) -> RouterError {
    RouterError::Malformed { field: field.to_owned(), rule }
}
