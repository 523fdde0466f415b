//! A read that is repeated every second, and sooner if a request asks for it.

use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};

const PAUSE_MAX: Duration = Duration::from_secs(1);
/// However many requests ask, the database gets at most 20 reads a second.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(10);
const FIRST_WAIT_MAX: Duration = Duration::from_secs(2);

pub struct Refresh {
    subject: &'static str,
    wanted: Notify,
    last: watch::Sender<Option<Round>>,
}

#[derive(Clone, Copy)]
struct Round {
    began: Instant,
    is_ok: bool,
}

impl Refresh {
    pub fn new(subject: &'static str) -> Self {
        Self { subject, wanted: Notify::new(), last: watch::Sender::new(None) }
    }

    /// Waits for a round that begins after this call. `false` if that fails or is late.
    pub async fn next(&self) -> bool {
        let (asked, mut last) = (Instant::now(), self.last.subscribe());
        self.wanted.notify_one();
        let round =
            timeout(WAIT_MAX, last.wait_for(|it| it.is_some_and(|it| it.began >= asked))).await;
        matches!(round, Ok(Ok(round)) if round.is_some_and(|it| it.is_ok))
    }

    /// Waits only in a gateway that has just started, and not for long.
    pub async fn first(&self) {
        drop(timeout(FIRST_WAIT_MAX, self.last.subscribe().wait_for(Option::is_some)).await);
    }

    /// Logs only the beginning and the end of an outage.
    pub async fn run_and_pause(&self, round: impl Future<Output = anyhow::Result<()>>) {
        let (began, result) = (Instant::now(), round.await);
        let before = self.last.send_replace(Some(Round { began, is_ok: result.is_ok() }));
        match (before.is_none_or(|it| it.is_ok), result) {
            (true, Err(error)) => {
                tracing::error!("{} cannot be refreshed: {error:#}", self.subject)
            }
            (false, Ok(())) => tracing::info!("{} are current again", self.subject),
            _ => {}
        }
        sleep(PAUSE_MIN).await;
        tokio::select! { () = sleep(PAUSE_MAX - PAUSE_MIN) => {}, () = self.wanted.notified() => {} }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn waiting_requests_share_one_round_and_take_no_earlier_one() {
        let refresh = Refresh::new("keys");
        refresh.wanted.notify_one();
        refresh.run_and_pause(async { anyhow::bail!("down") }).await;
        let requests = join_all((0..20).map(|_| refresh.next()));
        let (answers, ()) = tokio::join!(requests, refresh.run_and_pause(async { Ok(()) }));
        assert_eq!(answers, [true; 20]);
    }
}
