//! The steps of withdrawals, with a caller's rights, limits and texts.

use tributary_client::{AccountId, Amount, AssetId, OutcomeCode, reference_of};
use tributary_reports::withdrawals::{
    PLANNED_AGAIN, Step, Withdrawal, WithdrawalError, WithdrawalFilter, WithdrawalId,
    WithdrawalPage, WithdrawalRequest, Withdrawals, recall_advice,
};

use super::{Annotation, checked_text};
use crate::access::api_keys::Scope;
use crate::access::caller::{Caller, not_its_merchant};
use crate::payments::submit::{Identity, Submission};
use crate::problem::catalogue::Code;
use crate::problem::{Problem, unanswered};

impl Caller {
    /// A merchant's key gets only its own.
    pub async fn withdrawals(&self, filter: WithdrawalFilter) -> Result<WithdrawalPage, Problem> {
        for account in [filter.account, filter.after.map(WithdrawalId::account)] {
            self.check_reader(account)?;
        }
        let filter =
            WithdrawalFilter { account: self.only_merchant()?.or(filter.account), ..filter };
        let page = self.withdrawals_by(&self.client()).list(filter).await;
        page.map_err(|error| match error {
            WithdrawalError::Unknown(_) => Code::InvalidRequest.because(error).at("cursor"),
            _ => error.into(),
        })
    }

    pub async fn withdrawal(&self, id: WithdrawalId) -> Result<Withdrawal, Problem> {
        self.check_reader(Some(id.account()))?;
        Ok(self.withdrawals_by(&self.client()).get(id).await?)
    }

    pub async fn withdraw(
        &self,
        account: AccountId,
        amount: Amount,
        asset: AssetId,
        reference: Option<&str>,
        key: &str,
    ) -> Result<Withdrawal, Problem> {
        self.require(Scope::Withdraw)?;
        let id = WithdrawalId::new(account, &checked_text(key, "key")?.unquoted());
        let text = reference.map(|it| checked_text(it, "reference")).transpose()?;
        let reference = reference.map(reference_of).unwrap_or_default();
        let wanted = WithdrawalRequest { id, amount, asset, reference };
        let redeem = self.plan_withdrawal(&wanted, Identity::derived(None)).await?;
        self.request_withdrawal(&wanted, redeem, |it| it.with_texts(text.as_ref(), None, None))
            .await
    }

    pub async fn mark_withdrawal_sent(
        &self,
        id: WithdrawalId,
        bank_reference: Option<&str>,
    ) -> Result<Withdrawal, Problem> {
        self.require(Scope::Withdraw)?;
        Ok(self.withdrawals_by(&self.client()).mark_sent(id, bank_reference).await?)
    }

    pub async fn mark_withdrawal_already_sent(
        &self,
        id: WithdrawalId,
        bank_reference: Option<&str>,
    ) -> Result<Withdrawal, Problem> {
        self.require(Scope::Withdraw)?;
        Ok(self.withdrawals_by(&self.client()).mark_already_sent(id, bank_reference).await?)
    }

    pub async fn return_withdrawal(
        &self,
        id: WithdrawalId,
        must_be_unsent: bool,
    ) -> Result<Withdrawal, Problem> {
        self.return_withdrawal_with(id, must_be_unsent, &Annotation::default()).await
    }

    pub async fn rebook_withdrawal(&self, id: WithdrawalId) -> Result<Withdrawal, Problem> {
        self.require(Scope::Withdraw)?;
        with_second_plan(|| async move {
            let step = self.withdrawals_by(&self.client()).plan_rebooking(id).await?;
            let advice = recall_advice(&step);
            let redeem = self.submission_of(step, Identity::derived(None)).await?;
            self.book(id, redeem).await.map_err(|problem| match advice {
                Some(it) if has_code(&problem, OutcomeCode::InsufficientFunds) => problem.and(it),
                _ => problem,
            })
        })
        .await
    }

    pub(crate) async fn return_withdrawal_with(
        &self,
        id: WithdrawalId,
        must_be_unsent: bool,
        texts: &Annotation,
    ) -> Result<Withdrawal, Problem> {
        self.require(Scope::Withdraw)?;
        // Planning already keeps it from being sent, so a limit must be checked before.
        if !self.key().limits.is_empty() {
            let found = self.withdrawals_by(&self.client()).get(id).await?;
            self.check_amount(found.amount, self.currency(found.asset).await?)?;
        }
        with_second_plan(|| async move {
            let step = self.withdrawals_by(&self.client()).plan_return(id, must_be_unsent).await?;
            let issue = self.submission_of(step, Identity::derived(None)).await?;
            let booked = self.book(id, issue.map(|it| texts.add_to(it))).await;
            booked.map_err(|problem| match problem.0.kind.status {
                402 => problem.and("the money is owed to the account until a repetition books it"),
                _ => problem,
            })
        })
        .await
    }

    /// `None` if it is booked already.
    pub(crate) async fn plan_withdrawal(
        &self,
        wanted: &WithdrawalRequest,
        identity: Identity,
    ) -> Result<Option<Submission>, Problem> {
        self.check_amount(wanted.amount, self.currency(wanted.asset).await?)?;
        let step = self.withdrawals_by(&self.client()).plan_request(wanted).await?;
        self.submission_of(step, identity).await
    }

    pub(crate) async fn request_withdrawal(
        &self,
        wanted: &WithdrawalRequest,
        redeem: Option<Submission>,
        with_texts: impl FnOnce(Submission) -> Submission,
    ) -> Result<Withdrawal, Problem> {
        let is_new = self.withdrawals_by(&self.client()).store_request(wanted).await?;
        self.book(wanted.id, if is_new { redeem.map(with_texts) } else { redeem }).await
    }

    async fn submission_of(
        &self,
        step: Step,
        identity: Identity,
    ) -> Result<Option<Submission>, Problem> {
        let Some(request) = step else { return Ok(None) };
        let currency = self.currency(request.payment().asset).await?;
        Ok(Some(Submission::new(request, currency, identity)))
    }

    async fn book(
        &self,
        id: WithdrawalId,
        step: Option<Submission>,
    ) -> Result<Withdrawal, Problem> {
        let with_url = |mut problem: Problem| {
            problem.0.url = problem.0.url.as_ref().map(|_| format!("/v1/withdrawals/{id}"));
            problem
        };
        let replayed = match step {
            Some(it) => Box::pin(it.send(self)).await.map_err(with_url)?.replayed == Some(true),
            None => true,
        };
        Ok(self.withdrawals_by(&self.client()).confirm(id, replayed).await?)
    }

    fn check_reader(&self, account: Option<AccountId>) -> Result<(), Problem> {
        match self.only_merchant()?.zip(account) {
            Some((own, other)) if own != other => Err(not_its_merchant()),
            _ => Ok(()),
        }
    }

    fn withdrawals_by<'a>(&'a self, client: &'a tributary_client::Client) -> Withdrawals<'a> {
        Withdrawals { client, database: &self.api.database }
    }
}

async fn with_second_plan<F>(plan_and_book: impl Fn() -> F) -> Result<Withdrawal, Problem>
where
    F: Future<Output = Result<Withdrawal, Problem>>,
{
    match Box::pin(plan_and_book()).await {
        Err(problem) if PLANNED_AGAIN.iter().any(|code| has_code(&problem, *code)) => {
            Box::pin(plan_and_book()).await
        }
        booked => booked,
    }
}

fn has_code(problem: &Problem, code: OutcomeCode) -> bool {
    problem.0.kind.code == code.as_str()
}

impl From<WithdrawalError> for Problem {
    fn from(error: WithdrawalError) -> Self {
        use WithdrawalError as E;
        match error {
            E::Unknown(_) => Code::NotFound.because(error),
            E::OtherContent(_) => Self::new(OutcomeCode::KeyReused, error),
            E::Lost | E::Returned | E::SentOtherwise | E::MayBeSent | E::AccountFrozen => {
                Code::WrongState.because(error)
            }
            E::NotReturnable(code) => Self::new(code, error),
            E::TooLate(_) => Code::ReturnPeriodOver.because(error),
            E::BankReference => Code::InvalidRequest.because(error).at("bank_reference"),
            E::Unconfirmed(_) | E::Pay(_) => unanswered(Code::Unavailable, &error),
            E::Ask(error) => error.into(),
            E::Database(error) => error.into(),
        }
    }
}
