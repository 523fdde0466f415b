//! Keeps rare events out of a busy task's way.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

/// Polls the future only after its own wake-ups. `select!` alone polls every branch whenever the task
/// runs, which for a connection is several times per request.
pub async fn when_woken<T>(future: impl Future<Output = T>) -> T {
    let mut alone = FuturesUnordered::from_iter([future]);
    alone.select_next_some().await
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::poll_fn;
    use std::pin::{Pin, pin};

    use futures_util::FutureExt as _;
    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn other_polls_of_the_task_do_not_reach_the_future() {
        let ((sender, mut receiver), polls) = (oneshot::channel(), Cell::new(0));
        let mut rare = pin!(when_woken(poll_fn(|context| {
            polls.set(polls.get() + 1);
            Pin::new(&mut receiver).poll(context)
        })));
        for _ in 0..5 {
            assert_eq!(rare.as_mut().now_or_never(), None);
        }
        sender.send(7).unwrap();
        assert_eq!((rare.now_or_never(), polls.get()), (Some(Ok(7)), 2));
    }
}
