//! A queue of frames for a stream, with limits on frames and on bytes.
//!
//! Only payloads count as bytes. A frame is accepted while the bytes already queued are within the
//! limit. So a single frame of any size always passes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Notify, mpsc};

use crate::frame::Frame;

/// A frame with the few bytes that are sent before its payload, as a part of it.
pub(crate) type Prefixed = (Vec<u8>, Frame);

/// Why a frame was not queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotQueued {
    /// Too many frames or bytes are queued.
    Full,
    /// The writer has ended.
    Closed,
}

/// The sending end. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct FrameSender {
    frames: mpsc::Sender<Prefixed>,
    queued: Arc<Queued>,
    bytes_max: usize,
}

/// The receiving end, for the writer.
#[derive(Debug)]
pub(crate) struct FrameReceiver {
    frames: mpsc::Receiver<Prefixed>,
    queued: Arc<Queued>,
}

/// The state that both ends share.
#[derive(Debug, Default)]
struct Queued {
    bytes: AtomicUsize,
    /// Notified when a frame leaves the queue, and when the writer ends.
    frame_taken: Notify,
}

/// Creates a queue with these limits.
pub(crate) fn frame_queue(frames_max: usize, bytes_max: usize) -> (FrameSender, FrameReceiver) {
    let (sender, receiver) = mpsc::channel(frames_max);
    let queued = Arc::new(Queued::default());
    let sending = FrameSender { frames: sender, queued: Arc::clone(&queued), bytes_max };
    (sending, FrameReceiver { frames: receiver, queued })
}

impl FrameSender {
    /// Appends a frame, unless the queue is full.
    pub(crate) fn try_send(&self, frame: Frame) -> Result<(), NotQueued> {
        self.try_send_prefixed((Vec::new(), frame))
    }

    pub(crate) fn try_send_prefixed(&self, (prefix, frame): Prefixed) -> Result<(), NotQueued> {
        let bytes = frame.payload.len();
        // Before the frame is queued, so that the receiver never subtracts more than was added.
        if self.queued.bytes.fetch_add(bytes, Ordering::Relaxed) > self.bytes_max {
            self.queued.bytes.fetch_sub(bytes, Ordering::Relaxed);
            return Err(NotQueued::Full);
        }
        self.frames.try_send((prefix, frame)).map_err(|error| {
            self.queued.bytes.fetch_sub(bytes, Ordering::Relaxed);
            match error {
                TrySendError::Full(_) => NotQueued::Full,
                TrySendError::Closed(_) => NotQueued::Closed,
            }
        })
    }

    /// Waits until the queue may hold one more frame of any size, and appends it. If the writer has
    /// ended, the frame is dropped.
    pub(crate) async fn send(&self, frame: Frame) {
        if let Ok(place) = self.frames.reserve().await {
            self.queued.bytes.fetch_add(frame.payload.len(), Ordering::Relaxed);
            place.send((Vec::new(), frame));
        }
    }

    /// Waits until the queued bytes are within the limit, or the writer has ended. Only one task
    /// may wait at a time.
    pub(crate) async fn wait_for_space(&self) {
        while self.queued.bytes.load(Ordering::Relaxed) > self.bytes_max && !self.frames.is_closed()
        {
            self.queued.frame_taken.notified().await;
        }
    }
}

impl Drop for FrameReceiver {
    fn drop(&mut self) {
        self.frames.close();
        self.queued.frame_taken.notify_one();
    }
}

impl FrameReceiver {
    /// The next frame; `None` once all senders are dropped.
    pub(crate) async fn recv(&mut self) -> Option<Prefixed> {
        let frame = self.frames.recv().await?;
        Some(self.taken(frame))
    }

    /// The next frame, if one is queued.
    pub(crate) fn try_recv(&mut self) -> Option<Prefixed> {
        let frame = self.frames.try_recv().ok()?;
        Some(self.taken(frame))
    }

    fn taken(&self, (prefix, frame): Prefixed) -> Prefixed {
        self.queued.bytes.fetch_sub(frame.payload.len(), Ordering::Relaxed);
        self.queued.frame_taken.notify_one();
        (prefix, frame)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::frame::FrameKind;

    fn frame(bytes: usize) -> Frame {
        Frame { kind: FrameKind::Message, number: 0, payload: Bytes::from(vec![0; bytes]) }
    }

    #[tokio::test]
    async fn frames_and_bytes_are_bounded_each() {
        let (sender, mut receiver) = frame_queue(3, 100);
        sender.try_send(frame(60)).unwrap();
        sender.try_send(frame(60)).unwrap();
        assert_eq!(sender.try_send(frame(1)), Err(NotQueued::Full), "bytes");
        receiver.recv().await.unwrap();
        for _ in 0..2 {
            sender.try_send(frame(0)).unwrap();
        }
        assert_eq!(sender.try_send(frame(0)), Err(NotQueued::Full), "frames");
        while receiver.try_recv().is_some() {}
        sender.try_send(frame(1_000)).unwrap();
        drop(receiver);
        assert_eq!(sender.queued.bytes.load(Ordering::Relaxed), 1_000);
    }

    #[tokio::test]
    async fn waiting_ends_when_bytes_leave_the_queue_or_the_writer_ends() {
        let (sender, mut receiver) = frame_queue(3, 100);
        sender.wait_for_space().await;
        for is_written in [true, false] {
            sender.try_send(frame(101)).unwrap();
            let waiter = sender.clone();
            let waiting = tokio::spawn(async move { waiter.wait_for_space().await });
            tokio::task::yield_now().await;
            assert!(!waiting.is_finished());
            if is_written {
                receiver.recv().await.unwrap();
            } else {
                receiver.frames.close();
                receiver.queued.frame_taken.notify_one();
            }
            waiting.await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_queue_without_a_writer_is_closed() {
        let (sender, receiver) = frame_queue(1, 100);
        drop(receiver);
        assert_eq!(sender.try_send(frame(1)), Err(NotQueued::Closed));
        sender.send(frame(1)).await;
    }
}
