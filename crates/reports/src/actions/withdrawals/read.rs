//! Reads withdrawals: each row is compared with the ledger, and corrected by it.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tributary_client::{
    AccountId, AskError, Attempts, KeptKey, Payment, PaymentDraft, PaymentId, Request, TimeMs,
    wall_clock,
};
use tributary_database::withdrawals::{WithdrawalContent, WithdrawalRow, WithdrawalSelection};
use tributary_types::millis;

use super::{
    KEYS_KEPT, Result, Withdrawal, WithdrawalError, WithdrawalFilter, WithdrawalId, WithdrawalPage,
    WithdrawalState, Withdrawals,
};

const READS_AT_ONCE_MAX: usize = 16;
/// A read begins again if another process changes the row meanwhile.
const READ_ROUNDS_MAX: usize = 16;
/// Far more than the clock of a front-end that can pay differs from block time.
const CLOCK_MARGIN_MS: u64 = 3_600_000;

/// A withdrawal with the keys that its chain keeps.
pub(super) struct Checked {
    /// `None` if it was never booked.
    pub withdrawal: Option<Withdrawal>,
    pub redeems: Attempts,
    /// `None` unless the chain keeps the key of a committed `redeem`.
    pub returns: Option<Attempts>,
}

impl Withdrawals<'_> {
    pub async fn get(self, id: WithdrawalId) -> Result<Withdrawal> {
        self.check(id).await?.withdrawal.ok_or(WithdrawalError::Unknown(id))
    }

    /// Newest first. The state `requested` selects what a bank may get: none that is lost, recovered
    /// or owed.
    pub async fn list(self, filter: WithdrawalFilter) -> Result<WithdrawalPage> {
        let Some(selection) = self.selection(filter).await? else { return Ok(Default::default()) };
        let limit = u32::try_from(filter.limit).unwrap_or(u32::MAX).saturating_add(1);
        let rows = self.database.withdrawals(&selection, limit).await?;
        let mut ids = parsed(rows.into_iter().map(|it| it.id))?;
        let has_more = ids.len() > filter.limit;
        ids.truncate(filter.limit);
        let next = ids.last().copied().filter(|_| has_more);
        let all = self.check_all(ids).await?;
        let is_for_bank = !filter.only_lost
            && !filter.only_owed
            && filter.state == Some(WithdrawalState::Requested);
        let wanted = all.into_iter().filter_map(|it| it.withdrawal).filter(|it| {
            filter.state.is_none_or(|state| state == it.state)
                && (it.is_owed || !filter.only_owed)
                && if is_for_bank {
                    !it.is_lost && !it.is_recovered && !it.is_owed
                } else {
                    it.is_lost || !filter.only_lost
                }
        });
        Ok(WithdrawalPage { withdrawals: wanted.collect(), next })
    }

    /// `None` if no row can match.
    async fn selection(self, filter: WithdrawalFilter) -> Result<Option<WithdrawalSelection>> {
        if self.database.is_absent() {
            return Ok(None);
        }
        let mut selection = WithdrawalSelection {
            account: filter.account,
            only_owed: filter.only_owed,
            from: filter.from,
            before: filter.before,
            ..Default::default()
        };
        if let Some(id) = filter.after {
            let row = self.row(id).await?.ok_or(WithdrawalError::Unknown(id))?;
            selection.after = Some((row.requested, row.id));
        }
        if !filter.only_lost {
            return Ok(Some(WithdrawalSelection { state: filter.state, ..selection }));
        }
        let epochs = self.client.epochs(self.client.genesis().hf_chain()).await?;
        let cut = epochs.begun.iter().flat_map(|it| &it.restore.cuts).map(|it| it.time).min();
        let since = cut.unwrap_or_default().minus_ms(self.id_window_ms() + CLOCK_MARGIN_MS);
        selection.booked_since = Some(since);
        Ok(Some(selection).filter(|_| !epochs.is_empty()))
    }

    pub(super) async fn check_all(self, ids: Vec<WithdrawalId>) -> Result<Vec<Checked>> {
        let reads: Vec<_> = ids.into_iter().map(|id| self.check(id)).collect();
        stream::iter(reads).buffered(READS_AT_ONCE_MAX).try_collect().await
    }

    pub(super) async fn check(self, id: WithdrawalId) -> Result<Checked> {
        // An observer that is behind would make a booked withdrawal seem lost, or a returned one open.
        if self.client.observer().is_some() {
            let reason = "withdrawals need the newest state: ask a router, not an observer";
            return Err(tributary_client::AskError::Denied(reason.to_owned()).into());
        }
        for _ in 0..READ_ROUNDS_MAX {
            if let Some(checked) = Box::pin(self.check_once(id)).await? {
                return Ok(checked);
            }
        }
        Err(WithdrawalError::Unconfirmed("other requests keep changing it".to_owned()))
    }

    /// The row is read first. So only a restore explains a payment that it has and the ledger lacks.
    /// `None` if the row has changed since.
    async fn check_once(self, id: WithdrawalId) -> Result<Option<Checked>> {
        let (account, stored) = (id.account(), self.row(id).await?);
        // The payee is no part of this key, and without a row its asset is not known.
        let redeems = self.client.attempts(format!("redeem {id}"), account, account).await?;
        let Some(old) = stored else {
            let Some(kept) = redeems.accepted() else {
                return Ok(Some(Checked { withdrawal: None, redeems, returns: None }));
            };
            let content = self.content_of(account, kept.id).await?;
            self.database
                .add_withdrawal(&id.to_string(), account, content, kept.id.time(), true)
                .await?;
            return Ok(None);
        };
        let (mut row, mut returns) = (old.clone(), None);
        if let Some(kept) = redeems.accepted() {
            let stated = Request::from(self.redeem(account, row.content));
            if !stated.with_key(redeems.last_key()).repeats(&kept) {
                row.content = self.content_of(account, kept.id).await?;
            }
            let issuer = self.client.issuer_of(account, row.content.asset);
            returns = Some(self.client.attempts(format!("return {id}"), issuer, account).await?);
        }
        let redeem = self.committed(account, redeems.accepted(), row.payment).await?;
        let kept_return = returns.as_ref().and_then(Attempts::accepted);
        let issue = self.committed(account, kept_return, row.return_payment).await?;
        (row.payment, row.return_payment) = (redeem.or(row.payment), issue.or(row.return_payment));
        row.first_payment = row.first_payment.or(redeem);
        let [first_refusal, last_refusal] = returns
            .as_ref()
            .map_or([None; 2], |it| [it.first, it.last])
            .map(|attempt| attempt.filter(|it| it.code.is_refused()));
        row.refused = row.refused.or(first_refusal.map(|it| it.id.time()));
        if last_refusal.is_some() && !row.is_returning {
            // A restored database has lost the mark.
            self.database.begin_return(&row.id, false).await?;
            return Ok(None);
        }
        let withdrawal = self.describe(id, &row, (redeem, issue), redeems.first);
        let withdrawal = withdrawal.map(|it| Withdrawal {
            return_refusal: last_refusal.map(|it| it.code),
            rebooking_refusal: redeems
                .last
                .map(|it| it.code)
                .filter(|code| it.is_lost && code.is_refused()),
            ..it
        });
        let may_come = redeems.last.is_none()
            && wall_clock() < row.requested.plus_ms(self.id_window_ms() + CLOCK_MARGIN_MS);
        row.state = withdrawal.as_ref().map(|it| it.state).or(row.state.filter(|_| may_come));
        let is_stored = row == old || self.database.update_withdrawal(&old, &row).await?;
        Ok(is_stored.then_some(Checked { withdrawal, redeems, returns }))
    }

    /// The two ids are those that the ledger has committed.
    fn describe(
        self,
        id: WithdrawalId,
        row: &WithdrawalRow,
        (payment, return_payment): (Option<PaymentId>, Option<PaymentId>),
        first_key: Option<KeptKey>,
    ) -> Option<Withdrawal> {
        // If a restore has lost both payments, the account has its money, as after the return.
        let returned = return_payment.or(row.return_payment.filter(|_| payment.is_none()));
        let end = row.requested.plus_ms(millis(KEYS_KEPT));
        let end: TimeMs = first_key.map_or(end, |key| key.until.min(end));
        Some(Withdrawal {
            id,
            account: id.account(),
            amount: row.content.amount,
            asset: row.content.asset,
            reference: row.content.reference,
            state: match (returned, row.sent) {
                (Some(_), _) => WithdrawalState::Returned,
                (None, Some(_)) => WithdrawalState::Sent,
                (None, None) => WithdrawalState::Requested,
            },
            is_lost: returned.is_none() && (payment.is_none() || row.return_payment.is_some()),
            is_recovered: row.is_recovered,
            is_owed: row.is_returning && payment.is_some() && returned.is_none(),
            return_refusal: None,
            rebooking_refusal: None,
            requested: row.requested,
            sent: row.sent,
            returned: returned.map(|id| id.time()),
            bank_reference: row.bank_reference.clone(),
            payment,
            return_payment,
            first_payment: self.first_payment(row)?,
            // An earlier id expires before any key of the withdrawal does, whatever the clocks say.
            returnable_until: end.minus_ms(self.id_window_ms()),
            replayed: false,
        })
    }

    /// Finds the payment by its key, or by its id after the chain has forgotten the key.
    async fn committed(
        self,
        account: AccountId,
        kept: Option<KeptKey>,
        seen: Option<PaymentId>,
    ) -> Result<Option<PaymentId>> {
        let (None, Some(id)) = (kept, seen) else { return Ok(kept.map(|it| it.id)) };
        let found = self.client.payment_at(account, id).await?;
        Ok(found.filter(|it| it.1.receipt.code.is_committed()).map(|_| id))
    }

    async fn content_of(self, account: AccountId, id: PaymentId) -> Result<WithdrawalContent> {
        let found = self.client.payment_at(account, id).await?;
        let (Payment { amount, asset, reference, .. }, _) =
            found.ok_or(AskError::OtherAnswer { asked: "the payment of a withdrawal" })?;
        Ok(WithdrawalContent { amount, asset, reference })
    }

    async fn row(self, id: WithdrawalId) -> Result<Option<WithdrawalRow>> {
        if self.database.is_absent() {
            return Ok(None);
        }
        Ok(self.database.withdrawal(&id.to_string()).await?)
    }

    /// `None` if it was never booked.
    pub fn first_payment(self, row: &WithdrawalRow) -> Option<Payment> {
        Some(Payment { id: row.first_payment?, ..self.redeem(row.account, row.content) })
    }

    /// Under a new id.
    pub(super) fn redeem(self, account: AccountId, content: WithdrawalContent) -> Payment {
        let issuer = self.client.issuer_of(account, content.asset);
        let draft = PaymentDraft::between(account, issuer, content.amount, content.asset);
        *draft.with_reference(content.reference).payment()
    }

    fn id_window_ms(self) -> u64 {
        self.client.genesis().parameters.id_window_back_ms
    }
}

pub(super) fn parsed(stored: impl IntoIterator<Item = String>) -> Result<Vec<WithdrawalId>> {
    let parse = |id: String| id.parse().map_err(|_| tributary_database::Error::Damaged(id).into());
    stored.into_iter().map(parse).collect()
}
