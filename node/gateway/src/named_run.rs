//! Joins the conversations of a named run, such as a planner's and a writer's, into one run at the daemon.
//!
//! They share one session, so the run has one grade, one group in each trial and one set of model jobs.

use folklore_events::{MAX_KEYS, Placement, Receipt, RunToJoin};

use super::{call::Call, conversation::Conversation, events::Channel, keys::Keys, tracker::Tracker};

/// The keys of replies that each message of a provisional conversation carries.
const MAX_REPLY_KEYS: usize = 32;

impl Tracker {
    /// A provisional channel whose first batch has the daemon find the open run of its name, or else begin one.
    pub fn joining_channel(&self, call: &Call<'_>) -> Channel {
        let placement = self.placement_of(call);
        let mut channel = self.provisional_channel(call, placement.clone());
        let earlier_requests = call.outline.replies.iter().take(MAX_KEYS).map(|reply| reply.chain_before).collect();
        channel.joining = Some(Box::new(RunToJoin { gateway: self.recorder.queue.id, placement, earlier_requests }));
        channel
    }

    /// A channel whose run is found when the daemon answers.
    pub fn provisional_channel(&self, call: &Call<'_>, placement: Placement) -> Channel {
        let channel = Conversation::from_receipt(call.labels, &self.recorder.scope, &placement.first).channel;
        self.recorder.queue.placements.insert(placement, None);
        channel
    }

    pub fn placement_of(&self, call: &Call<'_>) -> Placement {
        let number = self.table.lock().next_id();
        let first = Conversation::new(call.labels, self.recorder.open(call.labels, number), true).receipt();
        let keys = Keys(call.labels);
        Placement {
            subagent: self.recorder.unique_name(number),
            reply_keys: keys.of_request(&call.outline, false).iter().take(MAX_REPLY_KEYS).map(|it| it.key).collect(),
            run_keys: keys.of_run(&first.project),
            opening: call.outline.marks.first().copied().unwrap_or_default(),
            request: call.outline.chain(),
            is_retry: call.labels.is_retry,
            first: Receipt { number: call.outline.replies.len() as u64, ..first },
        }
    }
}
