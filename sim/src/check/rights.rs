//! Each holder of a certificate sees all that concerns it and nothing else, and only institutions
//! write. This follows the table "Who may read" of the reference, without the production code.

use tributary_types::payment::Payment;
use tributary_types::{AccountId, Detail, InstitutionId, OutcomeCode, Receipt};
use tributary_wire::query::{AnswerValue, Query};

use super::Checks;

/// The first version of the rules that restricts institutions.
const RESTRICTING_RULES: u64 = 6;
const REFUSALS_BEFORE_RIGHTS: [OutcomeCode; 6] = [
    OutcomeCode::AmountZero,
    OutcomeCode::AmountOverflow,
    OutcomeCode::KindMismatch,
    // Cancelling a capture or an exchange needs no right over the debited account.
    OutcomeCode::RegistryConflict,
    OutcomeCode::SameAccount,
    OutcomeCode::UnknownAsset,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Institution(InstitutionId),
    Merchant(AccountId),
    Auditor,
}

/// Whom an answer concerns.
#[derive(Debug, Clone, Default)]
pub struct Topic {
    pub is_public: bool,
    pub accounts: Vec<AccountId>,
    pub submitter: Option<InstitutionId>,
    /// The account whose balance, rule or fee a refusal states, with the tally's line for hiding that.
    pub secret_of: Option<(AccountId, &'static str)>,
    /// Whether it is a refusal that another institution than the payer's gets without any right.
    pub is_strangers_refusal: bool,
    /// Whether the account is on another chain than at first. Only for the tally.
    pub has_moved: bool,
}

impl Topic {
    #[must_use]
    pub fn public() -> Self {
        Self { is_public: true, ..Self::default() }
    }

    #[must_use]
    pub fn of_accounts(accounts: &[AccountId]) -> Self {
        Self { accounts: accounts.to_vec(), ..Self::default() }
    }

    #[must_use]
    pub fn of_payment(payment: &Payment, receipt: &Receipt, by: Option<InstitutionId>) -> Self {
        let secret_of = match receipt.detail() {
            Detail::Available(_) => Some((payment.debit, "rights: payer's balance hidden")),
            Detail::Rule(_) if receipt.code == OutcomeCode::CreditAccountFrozen => {
                Some((payment.credit, "rights: payee's rule hidden"))
            }
            Detail::Rule(_) | Detail::Fee(_) => {
                Some((payment.debit, "rights: payer's rule hidden"))
            }
            _ => None,
        };
        let is_strangers_refusal = REFUSALS_BEFORE_RIGHTS.contains(&receipt.code)
            && by.is_some_and(|it| it != payment.debit.institution());
        Self {
            submitter: by,
            secret_of,
            is_strangers_refusal,
            ..Self::of_accounts(&[payment.debit, payment.credit])
        }
    }
}

impl Holder {
    /// A status by id shows a stranger's refusal only within the institution that has caused it.
    fn is_spared(self, topic: &Topic, rules: u64) -> bool {
        let own = match self {
            Self::Merchant(own) => own.institution(),
            Self::Institution(own) if rules >= RESTRICTING_RULES => own,
            Self::Institution(_) | Self::Auditor => return false,
        };
        topic.is_strangers_refusal && topic.submitter != Some(own)
    }

    fn may_see(self, topic: &Topic, rules: u64) -> bool {
        topic.is_public
            || match self {
                Self::Auditor => true,
                Self::Merchant(own) => topic.accounts.contains(&own),
                Self::Institution(own) => {
                    rules < RESTRICTING_RULES
                        || topic.submitter == Some(own)
                        || topic.accounts.iter().any(|account| account.institution() == own)
                }
            }
    }
}

impl Checks {
    /// A chain with this version of the rules has answered a query. `shown` is `None` for a denial.
    pub fn was_shown(
        &mut self,
        holder: Holder,
        rules: u64,
        topic: &Topic,
        query: &Query,
        shown: Option<&AnswerValue>,
    ) {
        let may_see_secret =
            topic.secret_of.map(|(it, _)| holder.may_see(&Topic::of_accounts(&[it]), rules));
        let is_hidden = match query {
            Query::ProveOutcome(_) => may_see_secret == Some(false),
            _ => holder.is_spared(topic, rules),
        };
        let may_see = holder.may_see(topic, rules) && !is_hidden;
        let mut is_right = shown.is_some() == may_see;
        if let Some(AnswerValue::Payment(Some(found))) = shown {
            is_right &= states_secret(&found.receipt) == (may_see_secret == Some(true));
            if let Some((_, line)) = topic.secret_of.filter(|_| may_see_secret == Some(false)) {
                self.tally.count(line);
            }
        }
        if !is_right {
            let text =
                format!("{holder:?} asks {query:?} of {topic:?} by rules {rules}: {shown:?}");
            return self.violate("rights", text);
        }
        self.tally.count(match (holder, may_see) {
            (Holder::Institution(_), true) => "rights: institution allowed",
            (Holder::Institution(_), false) => "rights: institution denied",
            (Holder::Merchant(_), true) => "rights: merchant allowed",
            (Holder::Merchant(_), false) => "rights: merchant denied",
            (Holder::Auditor, _) => "rights: auditor allowed",
        });
        if topic.has_moved {
            self.tally.count(if may_see {
                "rights: moved, allowed"
            } else {
                "rights: moved, denied"
            });
        }
    }

    /// A router has decided whether it serves a write.
    pub fn wrote(&mut self, holder: Holder, is_served: bool) {
        match (holder, is_served) {
            (Holder::Institution(_), true) => self.tally.count("rights: institution writes"),
            (Holder::Merchant(_), false) => self.tally.count("rights: merchant's write denied"),
            (Holder::Auditor, false) => self.tally.count("rights: auditor's write denied"),
            _ => self.violate("rights", format!("a write of {holder:?}: served is {is_served}")),
        }
    }
}

fn states_secret(receipt: &Receipt) -> bool {
    matches!(receipt.detail(), Detail::Available(_) | Detail::Rule(_) | Detail::Fee(_))
}
