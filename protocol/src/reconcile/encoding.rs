//! Encodes cells beyond the cache incrementally, so that a pass over a large set does not block the node.

use super::state::{Continuation, EncodingJob, Reconciler};
use crate::{context::Context, outbox::Timer, replica::Replica};

/// Pause between encoding steps, in which other events are handled.
const PAUSE_MS: u64 = 1;

impl Reconciler {
    /// Returns whether the cells are ready. If not, queues the session to resume when they are.
    pub(super) fn has_cells(&mut self, cx: &mut Context, replica: &mut Replica, encoding: EncodingJob) -> bool {
        if replica.known.make_cells(encoding.cells) {
            return true;
        }
        let first = self.encoding.is_empty();
        self.encoding.retain(|other| !encoding.supersedes(other));
        self.encoding.push(encoding);
        if first {
            cx.out.set_timer(cx.now + PAUSE_MS, Timer::Encode { bank: self.bank });
        }
        false
    }

    /// Runs one encoding step. Once encoding is done, returns the waiting jobs for [`Self::resume_job`].
    pub(crate) fn encode_step(&mut self, cx: &mut Context, replica: &mut Replica) -> Vec<EncodingJob> {
        if let Some(cells) = self.encoding.iter().map(|job| job.cells).max()
            && !replica.known.make_cells(cells)
        {
            cx.out.set_timer(cx.now + PAUSE_MS, Timer::Encode { bank: self.bank });
            return Vec::new();
        }
        std::mem::take(&mut self.encoding)
    }

    /// Resumes the session that waited for cells, unless it has ended meanwhile.
    pub(crate) fn resume_job(&mut self, cx: &mut Context, replica: &mut Replica, job: EncodingJob) {
        let EncodingJob { peer, session, then, .. } = job;
        match then {
            Continuation::Send { from, to } if self.outbound.get(&peer).is_some_and(|s| s.number == session) => {
                self.send_cells(cx, replica, peer, from, to);
            }
            Continuation::Decode if self.inbound.get(&peer).is_some_and(|r| r.session == session) => {
                self.try_sketch(cx, replica, peer);
            }
            _ => {}
        }
    }
}
