//! Brings rows up to date for those who read payments and events.
//!
//! A row learns of a payment only after the ledger has committed it. A reader can be faster than that,
//! and the process that has paid can crash in between.

use futures_util::future::BoxFuture;
use tokio::time::timeout;
use tributary_client::wall_clock;
use tributary_database::texts::{Subject, Texts};

use super::read::parsed;
use super::{Result, Withdrawals};
use crate::stores::texts::READ_TIME_MAX;

const CHECK_INTERVAL_MS: u64 = 5_000;
const CHECKS_PER_TURN_MAX: u32 = 16;

impl<'a> Withdrawals<'a> {
    /// Call it before the texts of these payments are read. After `false`, they may lack their withdrawal.
    pub async fn confirm_bookings(self, payments: &'a [Subject]) -> bool {
        !payments.iter().any(has_issuer)
            || self.catch_up(Box::pin(self.database.unconfirmed_withdrawals(payments))).await
    }

    /// Whether a failure of [`Self::confirm_bookings`] can have left these texts incomplete. That is no
    /// outage of the database, so no reader may wait for its end: behind an observer it has none.
    pub fn may_lack_link(payment: &Subject, texts: &Texts) -> bool {
        has_issuer(payment) && texts.withdrawal.is_none()
    }

    /// Checks some of the withdrawals that wait for a booking. After a failure, they get another turn.
    pub async fn confirm_some(self) {
        let now = wall_clock();
        let due = self.database.withdrawals_to_check(
            now.minus_ms(CHECK_INTERVAL_MS),
            now,
            CHECKS_PER_TURN_MAX,
        );
        self.catch_up(Box::pin(due)).await;
    }

    fn catch_up(
        self,
        ids: BoxFuture<'a, tributary_database::Result<Vec<String>>>,
    ) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            if self.database.is_down() {
                return false;
            }
            let check = async { self.check_all(parsed(ids.await?)?).await };
            let late = || tributary_database::Error::Late(READ_TIME_MAX).into();
            let checked: Result<_> =
                timeout(READ_TIME_MAX, check).await.unwrap_or_else(|_| Err(late()));
            checked
                .inspect_err(|error| tracing::debug!(%error, "withdrawals were not checked"))
                .is_ok()
        })
    }
}

fn has_issuer(payment: &Subject) -> bool {
    payment.payer.class().may_be_negative() || payment.payee.class().may_be_negative()
}
