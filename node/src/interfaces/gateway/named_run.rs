//! Joins the conversations of a named run, such as a planner's and a writer's, into one run at the daemon.
//!
//! They share one session, so the run has one grade, one group in each trial and one set of model jobs.

use tokio::time::Instant;

use super::{
    conversation::Conversation, events::Channel, keys::Keys, labels::Labels, receipts::NoAnswer, tracker::Tracker,
};

impl Tracker {
    /// The channel for a new conversation: to the open run of its name, or else to a new one.
    pub async fn join_run(&self, labels: &Labels, deadline: Instant) -> Channel {
        let number = self.table.lock().next_id();
        let first = Conversation::new(labels, self.recorder.open(labels, number), true);
        let keys = Keys(labels).of_run(&first.channel.origin.project);
        let open = match self.receipts.join(keys, first.receipt(), deadline).await {
            Ok(open) => open,
            Err(NoAnswer) => {
                let table = self.table.lock();
                table.continued_by(labels).find(|(_, it)| it.is_running()).map(|(_, it)| it.receipt())
            }
        };
        let Some(run) = open else { return first.channel };
        let mut channel = Channel::new(&self.recorder.scope, run.session, run.branch, run.project);
        channel.subagent = Some(self.recorder.unique_name(number));
        channel
    }
}
