//! Why a chain has refused a policy, a profile, an appointment, a quota or an order.

use tributary_chain::Action;
use tributary_chain::regulator::REGULATORS_MAX;
use tributary_ledger::limits::{
    ORDERS_OF_ACCOUNT_MAX, POLICY_VERSIONS_OF_OWNER_MAX, RELEASED_BYTES_OF_OWNER_MAX,
    RELEASED_OF_OWNER_MAX, RELEASES_OF_OWNER_MAX,
};
use tributary_types::OutcomeCode;

use super::{ComplianceChange, Measure, RegulatorOrder, TAGS_MAX};

/// `None` if the code's own reason says it.
pub(crate) fn explain(action: &Action, code: OutcomeCode) -> Option<String> {
    match (action, code) {
        (Action::ChangeCompliance(change), _) => of_change(change, code),
        (Action::Enforce(signed), _) => of_order(&signed.order, code),
        (Action::ChangeProfile(_), OutcomeCode::Malformed) => {
            Some(format!("an account has at most {TAGS_MAX} tags"))
        }
        (Action::ChangeProfile(_), _) => of_account(code).map(str::to_owned),
        _ => None,
    }
}

fn of_change(change: &ComplianceChange, code: OutcomeCode) -> Option<String> {
    use ComplianceChange::{Appoint, Publish, Release, SetQuota};
    use OutcomeCode::{LimitReached, Malformed, RegistryConflict, Unauthorized};
    Some(match (change, code) {
        (_, Unauthorized) if change.owner().is_some() => {
            "an institution changes only its own policies, and not while it is suspended. Without a \
             charter, the operator must first release a policy, appoint a regulator or set a quota"
                .to_owned()
        }
        (_, Unauthorized) => {
            "only the operator may do this, or under a charter a resolution that has passed"
                .to_owned()
        }
        (Publish(version), Malformed) => version.validate().err()?.to_string(),
        (Publish(it), RegistryConflict) => format!(
            "{} is not the next version of {}: another may have been published meanwhile",
            it.version, it.policy.name
        ),
        (Publish(_), LimitReached) => format!(
            "an owner has at most {POLICY_VERSIONS_OF_OWNER_MAX} versions, or the cluster has no \
             room for more"
        ),
        (Release(_), Malformed) => {
            "a canary is another version for more than 0 % and less than 100 %, slots ascend, and an \
             institution's policy binds only its own accounts"
                .to_owned()
        }
        (Release(it), RegistryConflict) if it.versions().next().is_none() => {
            format!("{} is not in force", it.policy.name)
        }
        (Release(_), RegistryConflict) => {
            "the version is not published, or the institution is not registered".to_owned()
        }
        (Release(_), LimitReached) => format!(
            "an owner has at most {RELEASED_OF_OWNER_MAX} policies of {RELEASED_BYTES_OF_OWNER_MAX} \
             bytes in force, and {RELEASES_OF_OWNER_MAX} releases in all. Or the cluster has no room \
             for more, or a user chain is far behind"
        ),
        (Appoint(regulator), Malformed) => match regulator.signers.validate() {
            Err(error) => error.to_string(),
            Ok(()) => "a regulator's institutions ascend, and its keys have no reset".to_owned(),
        },
        (Appoint(_), LimitReached) => format!(
            "a cluster has at most {REGULATORS_MAX} regulators, or a user chain is far behind"
        ),
        (SetQuota(_), Malformed) => "a quota's rate and burst are above zero".to_owned(),
        (Appoint(_) | SetQuota(_), RegistryConflict) => {
            "it names an institution that is not registered".to_owned()
        }
        _ => return None,
    })
}

fn of_order(order: &RegulatorOrder, code: OutcomeCode) -> Option<String> {
    let (regulator, id) = (order.name.regulator, order.name.id);
    Some(match (order.measure, code) {
        (Measure::Lift(lifted), OutcomeCode::Unauthorized) if lifted.regulator != regulator => {
            format!(
                "{regulator} does not supervise the account's institution, or {} still does",
                lifted.regulator
            )
        }
        (_, OutcomeCode::Unauthorized) => {
            format!("{regulator} is no regulator of the account's institution")
        }
        (_, OutcomeCode::OwnerSignatureMissing) => {
            format!("too few of the keys of {regulator} have signed")
        }
        (_, OutcomeCode::OwnerSignatureInvalid) => {
            format!("the order has expired, or a signature is not by a present key of {regulator}")
        }
        (Measure::Lift(lifted), OutcomeCode::RegistryConflict) => format!(
            "{} is no block in force on this account, or the account has another order {id}",
            lifted.id
        ),
        (_, OutcomeCode::RegistryConflict) => {
            format!("the account has another order {id} of {regulator}: choose another id")
        }
        (Measure::Seize { .. }, OutcomeCode::InsufficientFunds) => {
            "the account has less than that, without what is held, in a merchant's floats, or blocked \
             by another regulator"
                .to_owned()
        }
        (Measure::Seize { .. }, OutcomeCode::KindMismatch) => {
            "seized money goes to a merchant of the account's own institution".to_owned()
        }
        (_, OutcomeCode::LimitReached) => format!(
            "an account has at most {ORDERS_OF_ACCOUNT_MAX} orders, or its chain has no room for more"
        ),
        _ => of_account(code)?.to_owned(),
    })
}

const fn of_account(code: OutcomeCode) -> Option<&'static str> {
    match code {
        OutcomeCode::DebitAccountClosed => Some("the account is closed"),
        OutcomeCode::UnknownDebitAccount => Some("the account does not exist"),
        _ => None,
    }
}
