//! Suspended members and those that have left: who acts for their accounts, and what reaches them.

use tributary_chain::charter::{ActionClass, Charter, Requirement, Requirements};
use tributary_chain::membership::Departure;
use tributary_types::OutcomeCode::{CreditAccountClosed, CreditAccountFrozen, Unauthorized};
use tributary_types::payment::Payment;
use tributary_types::{AccountClass, AccountId, InstitutionId, PaymentKind};

use super::Governance;
use crate::model::chain::{Chain, Refused};

/// What an institution does with an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Business {
    /// It opens the account, or makes a hold.
    New,
    Existing,
    /// It voids a hold, which frees the money of a customer.
    Release,
}

impl Governance {
    pub(crate) fn is_suspended(&self, member: InstitutionId) -> bool {
        self.charter.iter().any(|it| it.inactive.suspended.contains(&member))
    }

    pub(crate) fn successor_of(&self, leaver: InstitutionId) -> Option<InstitutionId> {
        let mut departed = self.charter.iter().flat_map(|it| &it.inactive.departed);
        departed.find(|it| it.institution == leaver).map(|it| it.successor)
    }
}

impl Chain {
    /// Checks that the institution may act for the account.
    pub(crate) fn check_sender(
        &mut self,
        by: InstitutionId,
        account: AccountId,
        business: Business,
    ) -> Result<(), Refused> {
        let (sponsor, governance) = (account.institution(), &self.governance);
        let line = match governance.successor_of(sponsor) {
            None if by != sponsor => return Err(Unauthorized.into()),
            None if governance.is_suspended(by) && business != Business::Release => {
                "members: refused, suspended"
            }
            None => return Ok(()),
            Some(successor) if by != successor => "members: refused, no successor",
            _ if governance.is_suspended(by) => "members: refused, suspended successor",
            _ if account.class() == AccountClass::Issuer => "members: refused, successor issues",
            _ if business == Business::New => "members: refused, successor opens or holds",
            _ => {
                self.block.authority.successors.push((by, sponsor));
                return self.tally(Ok("members: successor acts"));
            }
        };
        self.tally(Err((Unauthorized, line)))
    }

    pub(crate) fn check_sponsor_of_payee(&mut self, payment: &Payment) -> Result<(), Refused> {
        let sponsor = payment.credit.institution();
        let refusal = if self.governance.successor_of(sponsor).is_some() {
            (CreditAccountClosed, "members: refused, payee has left")
        } else if self.governance.is_suspended(sponsor) {
            (CreditAccountFrozen, "members: refused, payee suspended")
        } else {
            return Ok(());
        };
        let goes_back = [PaymentKind::Refund, PaymentKind::Redeem].contains(&payment.kind);
        self.tally(if goes_back { Ok("members: money may go back") } else { Err(refusal) })
    }
}

/// `None` unless it is a member in good standing.
pub(super) fn suspend(mut charter: Charter, member: InstitutionId) -> Option<Charter> {
    is_active(&charter, member).then_some(())?;
    charter.inactive.suspended.push(member);
    Some(charter)
}

pub(super) fn reinstate(mut charter: Charter, member: InstitutionId) -> Option<Charter> {
    charter.inactive.suspended.extract_if(.., |it| *it == member).next()?;
    Some(charter)
}

/// `None` if it changes nothing, or if the successor could not act.
pub(super) fn remove(mut charter: Charter, new: Departure) -> Option<Charter> {
    let Departure { institution: leaver, successor, .. } = new;
    charter.members.retain(|it| it.institution != leaver);
    charter.trust.members.retain(|it| it.institution != leaver);
    charter.trust.assignments.retain(|it| it.institution != leaver);
    charter.inactive.suspended.retain(|it| *it != leaver);
    if !is_active(&charter, successor) || charter.inactive.departed.contains(&new) {
        return None;
    }
    let others = charter.inactive.departed.iter().filter(|it| it.institution != leaver);
    let passed_on =
        |it: &Departure| if it.successor == leaver { Departure { successor, ..*it } } else { *it };
    charter.inactive.departed = others.map(passed_on).chain([new]).collect();
    let count = u16::try_from(charter.members.len()).ok()?;
    charter.requirements = Requirements::new(|class| {
        let Requirement { threshold, delay_ms } = charter.requirements.of(class);
        let most = if class == ActionClass::Recovery { (count - 1).max(2) } else { count };
        Requirement { threshold: threshold.min(most), delay_ms }
    });
    Some(charter)
}

/// Whether the members that are not suspended can meet the thresholds in which only they count.
pub(super) fn has_enough_voters(charter: &Charter) -> bool {
    use ActionClass::{Assets, Rules, Slots, Validators};
    let active = charter.members.iter().filter(|it| is_active(charter, it.institution)).count();
    let needed = [Rules, Validators, Slots, Assets].map(|it| charter.requirements.of(it).threshold);
    needed.into_iter().all(|threshold| usize::from(threshold) <= active)
}

fn is_active(charter: &Charter, member: InstitutionId) -> bool {
    charter.members.iter().any(|it| it.institution == member)
        && !charter.inactive.suspended.contains(&member)
}
