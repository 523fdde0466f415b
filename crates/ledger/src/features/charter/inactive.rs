//! What a suspension or a departure means for the accounts of that institution.
//!
//! No row changes, so either takes one message however many accounts there are. Money that is under
//! way still arrives or returns, and other members' merchants can still capture their holds.

use serde::{Deserialize, Serialize};
use tributary_chain::AccountStatus;
use tributary_chain::policy::rule::{Facts, Tested};
use tributary_chain::policy::ruling::{Relief, Ruling};
use tributary_types::{AccountClass, AccountId, InstitutionId, OutcomeCode, PaymentKind};

use crate::ledger::Ledger;
use crate::refusal::Refusal;
use crate::state::Core;
use crate::terms::Hold;
use crate::view::AccountView;

/// One page of an inventory looks at this many rows of each table.
const ROWS_PER_PAGE: usize = 65_536;

/// One page of what an institution has on a user chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    /// Its customers' accounts that are not closed.
    pub accounts: Vec<AccountView>,
    /// The open holds of its customers, and those for its merchants.
    pub holds: Vec<Hold>,
    /// Where the next page begins. A page can be empty and have a next one.
    pub next: Option<u32>,
}

impl Core {
    #[inline(always)]
    pub(crate) fn is_suspended(&self, institution: InstitutionId) -> bool {
        self.governance.get().charter.as_ref().is_some_and(|it| it.is_suspended(institution))
    }

    pub(crate) fn has_left(&self, institution: InstitutionId) -> bool {
        self.governance.get().charter.as_ref().is_some_and(|it| it.departure(institution).is_some())
    }

    /// What the policies say of a payment. The pay-out of a leaver's account is spared some of them.
    #[inline(always)]
    pub(crate) fn rule(
        &self,
        facts: &Facts<'_>,
        can_receive: &dyn Fn(AccountId) -> bool,
    ) -> Ruling {
        if facts.legs[0].kind == PaymentKind::Redeem
            && let Some(relief) = self.relief(facts)
        {
            return Ruling::of_pay_out(self.compliance.policies(), facts, can_receive, relief);
        }
        Ruling::of(self.compliance.policies(), facts, can_receive)
    }

    /// A pay-out redeems a leaver's money at its successor, or at the issuer of a token.
    #[cold]
    fn relief(&self, facts: &Facts<'_>) -> Option<Relief> {
        let [payment] = facts.legs else { return None };
        let leaver = payment.debit.institution();
        let successor = self.governance.get().charter.as_ref()?.departure(leaver)?.successor;
        let is_pay_out = self.rules.version.frees_leavers
            && facts.tested != Tested::Payee
            && (payment.credit.institution() == successor || self.credits_token_issuer(payment));
        let is_waived = self.consortium.get().waived.contains(&leaver);
        is_pay_out.then_some(if is_waived { Relief::Limits } else { Relief::OwnRules })
    }

    /// Checks that `sender` sponsors the account and is not suspended.
    #[inline(always)]
    pub(crate) fn check_sponsor(
        &self,
        sender: InstitutionId,
        account: AccountId,
    ) -> Result<(), Refusal> {
        if account.institution() == sender && !self.is_suspended(sender) {
            Ok(())
        } else {
            Err(OutcomeCode::Unauthorized.into())
        }
    }

    /// As [`Core::check_sponsor`], for what a successor may do too. It never issues in the leaver's name.
    #[inline(always)]
    pub(crate) fn check_sponsor_or_successor(
        &self,
        sender: InstitutionId,
        account: AccountId,
    ) -> Result<(), Refusal> {
        self.check_sponsor(sender, account)
            .or_else(|refusal| self.succeeds(sender, account).then_some(()).ok_or(refusal))
    }

    #[cold]
    fn succeeds(&self, sender: InstitutionId, account: AccountId) -> bool {
        let charter = self.governance.get().charter.as_ref().filter(|it| !it.is_suspended(sender));
        let departure = charter.and_then(|it| it.departure(account.institution()));
        departure.is_some_and(|it| it.successor == sender)
            && account.class() != AccountClass::Issuer
    }
}

impl Ledger {
    /// The page that begins at row `from`. It ends once it has `limit` accounts and holds.
    #[must_use]
    pub fn inventory(&self, institution: InstitutionId, from: u32, limit: usize) -> Inventory {
        let (accounts, holds) = (self.core.accounts.rows(), self.core.terms.holds.table.rows());
        let (mut page, from) = (Inventory::default(), from as usize);
        let is_own = |id: AccountId| id.institution() == institution;
        for row in from..accounts.len().max(holds.len()) {
            if row - from == ROWS_PER_PAGE || page.accounts.len() + page.holds.len() >= limit {
                page.next = u32::try_from(row).ok();
                break;
            }
            let user =
                accounts.get(row).filter(|it| it.id.class() == AccountClass::User && is_own(it.id));
            page.accounts
                .extend(user.filter(|it| it.status != AccountStatus::Closed).map(|it| it.view()));
            let hold = holds.get(row).copied().flatten();
            page.holds.extend(hold.filter(|it| is_own(it.payer) || is_own(it.merchant)));
        }
        page
    }
}
