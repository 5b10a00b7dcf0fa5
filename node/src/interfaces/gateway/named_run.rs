//! Joins the conversations of a named run, such as a planner's and a writer's, into one run at the daemon.
//!
//! They share one session, so the run has one grade, one group in each trial and one set of model jobs.

use tokio::time::{Instant, timeout_at};

use super::{
    call::Call,
    conversation::Conversation,
    events::Channel,
    keys::Keys,
    placement::{Placement, request_key},
    receipts::NoAnswer,
    tracker::Tracker,
};
use crate::conversations::receipts::{MAX_KEYS, Receipt};

/// The keys of replies that each message of a provisional conversation carries.
const MAX_REPLY_KEYS: usize = 32;

impl Tracker {
    /// The channel for a new conversation: to the open run of its name, or else to a new one.
    pub async fn join_run(&self, call: &Call<'_>, deadline: Instant) -> Channel {
        let placement = self.placement_of(call);
        match self.place(call, &placement, deadline).await {
            Ok(receipt) => self.channel_to(call, &receipt),
            Err(NoAnswer) => self.provisional_channel(call, placement),
        }
    }

    /// A channel whose run is found when the daemon answers again.
    pub fn provisional_channel(&self, call: &Call<'_>, placement: Placement) -> Channel {
        let channel = self.channel_to(call, &placement.first);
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
            first: Receipt { number: call.outline.replies.len() as u64, ..first },
        }
    }

    async fn place(&self, call: &Call<'_>, placement: &Placement, deadline: Instant) -> Result<Receipt, NoAnswer> {
        let open = self.receipts.join(placement.keys_as_first(), placement.first.clone(), deadline).await?;
        let Some(run) = open else { return Ok(placement.first.clone()) };
        let abandoned = self.recorder.queue.placements.abandoned(placement, &run.session);
        if let Some(earlier) = timeout_at(deadline, abandoned).await.ok().flatten().ok_or(NoAnswer)? {
            return Ok(earlier);
        }
        // The call may continue a conversation whose receipts still wait at another gateway.
        let replies = call.outline.replies.iter().take(MAX_KEYS);
        let keys: Vec<u64> = replies.map(|reply| request_key(&run.session, reply.chain_before)).collect();
        if !keys.is_empty()
            && let Some(found) = self.receipts.find(keys, deadline).await?
        {
            return Ok(found.receipt);
        }
        let own = placement.within(run);
        self.receipts.save(placement.keys_in(&own.session), own.clone());
        Ok(own)
    }

    fn channel_to(&self, call: &Call<'_>, receipt: &Receipt) -> Channel {
        Conversation::from_receipt(call.labels, &self.recorder.scope, receipt).channel
    }
}
