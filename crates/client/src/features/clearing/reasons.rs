//! The operations of clearing have no outcome codes of their own, so this says what a code means for them.

use crate::{Action, AgentStep, ClearingChange, OutcomeCode, Wire, WirePurpose};

pub(crate) fn explain(action: &Action, code: OutcomeCode) -> Option<&'static str> {
    match action {
        Action::Clear(order) => of_step(&order.step, code),
        Action::ChangeClearing(change) => of_change(change, code),
        _ => None,
    }
}

const fn of_change(change: &ClearingChange, code: OutcomeCode) -> Option<&'static str> {
    use ClearingChange::{AddAsset, Enforce, EnterOpening, SetBacking};
    use OutcomeCode::{InsufficientFunds, Malformed, NoHeadroom, RegistryConflict, StatusConflict};
    Some(match (code, change) {
        (RegistryConflict, AddAsset(_)) => {
            "the asset exists on other terms; an existing asset can only be given an agent"
        }
        (RegistryConflict, SetBacking(_)) => {
            "an asset has its one issuer from the start and for good, or never"
        }
        (RegistryConflict, Enforce(_)) => "the asset has no settlement agent",
        (RegistryConflict, EnterOpening(_)) => {
            "one of its chains is entered already, or one of its assets is enforced"
        }
        (StatusConflict, SetBacking(_)) => "slots are moving: pause the move, or wait for its end",
        (StatusConflict, Enforce(_)) => {
            "the opening positions are not entered, or a chain has not reported yet"
        }
        (InsufficientFunds, _) => "a member's cover does not meet its debts and open holds",
        (NoHeadroom, _) => {
            "more than that is outstanding, or a chain with a share of the supply is down"
        }
        (Malformed, AddAsset(_) | SetBacking(_)) => {
            "the institution is not registered, or has left"
        }
        _ => return None,
    })
}

const fn of_step(step: &AgentStep, code: OutcomeCode) -> Option<&'static str> {
    use AgentStep::{Close, Confirm, Reconciled, Release, Resume};
    use OutcomeCode::{
        InsufficientFunds, KeyReused, LimitReached, Malformed, NoHeadroom, RegistryConflict,
        StatusConflict, Unauthorized,
    };
    Some(match (code, step) {
        (Unauthorized, _) => {
            "only the asset's settlement agent can do that, and not while it is suspended"
        }
        (StatusConflict, Confirm(Wire { is_lost: true, .. })) => {
            "lost wires are taken only after a restore, until the agent resumes"
        }
        (StatusConflict, Resume(_)) => {
            "an omitted wire would be wired twice, so give the totals of your bank's statement: run \
             `tributary clearing resume --currency CODE --since TIME --paid-in AMOUNT --paid-out AMOUNT \
             --last-window N`, or call `Clearing::reconcile`"
        }
        (StatusConflict, Reconciled(_)) => "the agent has resumed already",
        (LimitReached, Reconciled(_)) => {
            "too many windows would close, or the journal is full: check the last window's number. A lower one only reuses numbers"
        }
        (StatusConflict, _) => {
            "the cluster was restored: enter the wires since the backup again, with `--lost` (`is_lost`), \
             and then resume. New wires out must wait until then"
        }
        (KeyReused, _) => "the key belongs to another wire",
        (InsufficientFunds, _) => "the member has less cover than that",
        (NoHeadroom, _) => {
            "the member needs this cover for its debts and open holds, or a chain with a share of it is down"
        }
        (LimitReached, _) => "the journal of clearing is full",
        (RegistryConflict, Confirm(Wire { is_lost: true, .. })) => {
            "the window has no open transfer of this member. If the restore has lost the window itself, \
             enter the wire with `tributary clearing carry`"
        }
        (RegistryConflict, Confirm(_) | Release(_)) => {
            "the window has no open transfer of this member, or its payout is not released"
        }
        (RegistryConflict, Close(_)) => "that is not the open window",
        (RegistryConflict, Resume(_) | Reconciled(_)) => "that is not the present epoch",
        (
            Malformed,
            Confirm(Wire {
                is_lost: false,
                purpose: WirePurpose::PaidIn(_) | WirePurpose::PaidOut(_),
                ..
            }),
        ) => "only a wire that a restore has lost can be without its window",
        (Malformed, Confirm(_)) => "the member is not registered",
        (Malformed, AgentStep::Schedule(_)) => {
            "a window lasts from 1 second to 366 days, and its offset is shorter"
        }
        _ => return None,
    })
}
