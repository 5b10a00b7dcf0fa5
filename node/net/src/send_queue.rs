//! The bounded queue of frames to one peer.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{event::SendError, frame::MAX_FRAME_BYTES};

/// The size of one peer's send queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Queued {
    /// Frames not yet taken by the writer.
    pub frames: usize,
    /// Bytes of those, and of the batch being written.
    pub bytes: usize,
}

/// The frames on their way to one peer during one session. Dropped with the session, so that no frame of an old
/// session leaks into the next.
pub(super) struct SendQueue {
    state: Mutex<Queue>,
    filled: Notify,
    max_frames: usize,
    max_bytes: usize,
}

#[derive(Default)]
struct Queue {
    frames: VecDeque<Vec<u8>>,
    /// Bytes of the queued frames and of those taken but not yet written.
    bytes: usize,
}

impl SendQueue {
    pub(super) fn new(max_frames: usize, max_bytes: usize) -> Self {
        Self { state: Mutex::default(), filled: Notify::new(), max_frames, max_bytes }
    }

    /// Queues a frame without waiting.
    pub(super) fn push(&self, frame: Vec<u8>) -> Result<(), SendError> {
        if frame.is_empty() {
            return Err(SendError::Empty);
        }
        if frame.len() > MAX_FRAME_BYTES {
            return Err(SendError::TooLarge(frame.len()));
        }
        {
            let mut queue = self.state.lock();
            let bytes = queue.bytes.saturating_add(frame.len());
            if queue.frames.len() >= self.max_frames || bytes > self.max_bytes {
                return Err(SendError::Full);
            }
            queue.bytes = bytes;
            queue.frames.push_back(frame);
        }
        self.filled.notify_one();
        Ok(())
    }

    pub(super) fn queued(&self) -> Queued {
        let queue = self.state.lock();
        Queued { frames: queue.frames.len(), bytes: queue.bytes }
    }

    /// Waits for frames and takes them, oldest first: at least one, and more as long as `batch_bytes` is not passed.
    /// Their bytes count as queued until [`SendQueue::written`].
    pub(super) async fn take(&self, batch_bytes: usize) -> Vec<Vec<u8>> {
        loop {
            {
                let mut queue = self.state.lock();
                let mut batch = Vec::new();
                let mut bytes = 0usize;
                while let Some(next) = queue.frames.front() {
                    bytes = bytes.saturating_add(next.len());
                    if !batch.is_empty() && bytes > batch_bytes {
                        break;
                    }
                    batch.extend(queue.frames.pop_front());
                }
                if !batch.is_empty() {
                    return batch;
                }
            }
            // `notify_one` stores a permit, so a push between the look and the wait is not missed.
            self.filled.notified().await;
        }
    }

    /// Releases the capacity of `bytes` that have been written.
    pub(super) fn written(&self, bytes: usize) {
        let mut queue = self.state.lock();
        queue.bytes = queue.bytes.saturating_sub(bytes);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_queue_is_full_by_count_and_by_bytes() {
        let link = SendQueue::new(2, 100);
        assert_eq!(link.push(vec![1; 10]), Ok(()));
        assert_eq!(link.push(vec![1; 91]), Err(SendError::Full));
        assert_eq!(link.push(vec![2; 90]), Ok(()));
        let link = SendQueue::new(2, 100);
        assert_eq!(link.push(vec![1]), Ok(()));
        assert_eq!(link.push(vec![2]), Ok(()));
        assert_eq!(link.push(vec![3]), Err(SendError::Full));
    }

    #[test]
    fn room_comes_back_only_when_frames_are_written() {
        let link = SendQueue::new(10, 100);
        assert_eq!(link.push(vec![1; 100]), Ok(()));
        let batch = link.take(10).now_or_never().expect("a frame waits");
        assert_eq!(batch.len(), 1);
        assert_eq!(link.push(vec![1]), Err(SendError::Full));
        assert_eq!(link.queued(), Queued { frames: 0, bytes: 100 });
        link.written(100);
        assert_eq!(link.queued(), Queued { frames: 0, bytes: 0 });
        assert_eq!(link.push(vec![1]), Ok(()));
    }

    #[test]
    fn batches_keep_the_order_and_the_size() {
        let link = SendQueue::new(10, 1000);
        for n in 0..5u8 {
            link.push(vec![n; 4]).expect("there is room");
        }
        let first = link.take(10).now_or_never().expect("frames wait");
        let rest = link.take(100).now_or_never().expect("frames wait");
        assert_eq!(first, [vec![0; 4], vec![1; 4]]);
        assert_eq!(rest, [vec![2; 4], vec![3; 4], vec![4; 4]]);
        assert!(link.take(1).now_or_never().is_none());
    }

    #[test]
    fn frames_of_a_wrong_size_are_refused() {
        let link = SendQueue::new(10, usize::MAX);
        assert_eq!(link.push(Vec::new()), Err(SendError::Empty));
        assert_eq!(link.push(vec![0; MAX_FRAME_BYTES + 1]), Err(SendError::TooLarge(MAX_FRAME_BYTES + 1)));
        assert_eq!(link.push(vec![0; MAX_FRAME_BYTES]), Ok(()));
    }
}
