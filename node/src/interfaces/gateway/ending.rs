//! Ends conversations: at the caller's request, when they are idle or evicted, and when the gateway stops.

use std::time::Duration;

use folklore_protocol::Outcome;
use tokio::{sync::oneshot, time::Instant};

use super::{
    conversation::Conversation,
    history::RequestState,
    keys::Keys,
    labels::Labels,
    receipts::NoAnswer,
    table::Table,
    tracker::{RECEIPT_WAIT, Tracker},
};
use crate::conversations::{
    Ended,
    receipts::{FoundReceipt, Receipt},
};

/// Beyond this, the conversations that were idle longest leave the gateway's memory.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// A run that waits for a tool, or for the outcome of its `Folklore-Run`, may be idle this many times longer.
const PATIENCE: u32 = 60;

impl Tracker {
    /// Ends the conversations of a named run. Each receiver tells whether the daemon has stored its end.
    pub async fn end_run(
        &self,
        labels: &Labels,
        correction: Option<&str>,
    ) -> Result<Vec<oneshot::Receiver<Option<Ended>>>, NoAnswer> {
        let latest = self.receipts.find(vec![Keys(labels).run()], Instant::now() + RECEIPT_WAIT).await;
        let mut table = self.table.lock();
        if let Ok(Some(FoundReceipt { receipt, .. })) = &latest {
            let is_known = table.open.values().any(|it| it.is_named_in(receipt));
            if !is_known && labels.project.as_ref().is_none_or(|project| *project == receipt.project) {
                let id = table.next_id();
                table.open.insert(id, Conversation::from_receipt(labels, &self.recorder.scope, receipt));
            }
        }
        let named = conversations_of_run(&mut table, labels);
        if named.is_empty() {
            return latest.map(|_| Vec::new());
        }
        Ok(named.into_iter().map(|conversation| self.end(conversation, labels.outcome, correction)).collect())
    }

    /// Ends a conversation at the caller's request.
    pub fn end(
        &self,
        conversation: &mut Conversation,
        outcome: Option<Outcome>,
        correction: Option<&str>,
    ) -> oneshot::Receiver<Option<Ended>> {
        // Other gateways that have seen the conversation must not end it again.
        let key = conversation.key();
        self.receipts.save(vec![key], Receipt { number: u64::MAX, ..Receipt::default() });
        let (batch, mut conclusion) = conversation.conclude(outcome);
        conclusion.correction = correction.map(String::from);
        self.recorder.end(batch, conclusion, async { false })
    }

    /// Ends a conversation without an outcome, unless another gateway has continued it.
    fn end_here(&self, conversation: &mut Conversation) {
        let key = conversation.key();
        let receipts = self.receipts.clone();
        let requests = conversation.requests;
        let has_moved_on = async move {
            let latest = receipts.find(vec![key], Instant::now() + RECEIPT_WAIT).await;
            matches!(latest, Ok(Some(found)) if found.receipt.number > requests)
        };
        let (batch, mut conclusion) = conversation.conclude(None);
        // A judge would take a run that is still at work for a failure.
        if conversation.answer.is_none() && conversation.touched.elapsed() < self.recorder.settings.idle {
            conclusion.model = None;
        }
        self.recorder.end(batch, conclusion, has_moved_on);
    }

    /// Ends all conversations before the gateway stops. One that goes on at another gateway opens again there.
    pub fn end_all(&self) {
        for conversation in self.table.lock().open.values_mut().filter(|it| it.is_running()) {
            self.end_here(conversation);
        }
    }

    /// Ends idle conversations, which stay known in case they go on, and applies the memory limit.
    pub fn sweep(&self) {
        let mut table = self.table.lock();
        for conversation in table.open.values_mut() {
            let limit = idle_limit(conversation, self.recorder.settings.idle);
            if limit.is_some_and(|limit| conversation.touched.elapsed() >= limit) {
                self.end_here(conversation);
            }
        }
        let mut bytes: usize = table.open.values().map(Conversation::size_bytes).sum();
        while bytes > MAX_BYTES {
            bytes -= self.evict(&mut table);
        }
    }

    /// Forgets the conversation that was idle longest, and returns its size.
    pub fn evict(&self, table: &mut Table) -> usize {
        let Some(mut conversation) = table.evict() else { return 0 };
        if conversation.is_running() {
            self.end_here(&mut conversation);
        }
        conversation.size_bytes()
    }
}

/// The conversations that the end of a named run applies to.
///
/// If the name was used before, those are the ones without an outcome. If all have one, it is the latest.
fn conversations_of_run<'a>(table: &'a mut Table, labels: &Labels) -> Vec<&'a mut Conversation> {
    let mut named: Vec<_> =
        table.open.values_mut().filter(|it| it.is_reported && labels.continues(&it.labels)).collect();
    if named.iter().all(|it| it.has_outcome) {
        return Vec::from_iter(named.pop());
    }
    named.retain(|it| !it.has_outcome);
    named
}

/// The time without a request after which a conversation is over. `None` if idleness cannot end it.
fn idle_limit(conversation: &Conversation, idle: Duration) -> Option<Duration> {
    if !conversation.is_running() || conversation.history.state == RequestState::InFlight {
        return None;
    }
    let is_finished = conversation.answer.is_some() && conversation.labels.run.is_none();
    Some(if is_finished { idle } else { idle.saturating_mul(PATIENCE) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::interfaces::gateway::testing::{conversation, labels};

    #[test]
    fn only_an_answered_conversation_without_a_name_ends_soon() {
        type Change = fn(&mut Conversation);
        let cases: [(&str, Change, Option<u64>); 6] = [
            ("answered", |_| {}, Some(10)),
            ("waiting for a tool", |it| it.answer = None, Some(600)),
            ("waiting for an outcome", |it| it.labels.run = Some("run".into()), Some(600)),
            ("waiting for the model", |it| it.history.state = RequestState::InFlight, None),
            ("unknown to the daemon", |it| it.is_reported = false, None),
            ("ended", |it| it.is_ended = true, None),
        ];
        for (name, change, seconds) in cases {
            let mut conversation = conversation(&labels(&[]));
            conversation.history.state = RequestState::Answered(0);
            conversation.answer = Some("Done.".into());
            change(&mut conversation);
            assert_eq!(idle_limit(&conversation, Duration::from_secs(10)), seconds.map(Duration::from_secs), "{name}");
        }
    }

    #[test]
    fn the_end_of_a_run_leaves_earlier_outcomes_and_other_runs_alone() {
        // The run of each conversation and whether it has an outcome, and the positions of those that end.
        let cases = [
            (vec![("run", false), ("other", false), ("run", false)], vec![0, 2]),
            (vec![("run", true), ("run", false), ("run", true)], vec![1]),
            (vec![("run", true), ("run", true), ("other", false)], vec![1]),
            (vec![("other", false)], vec![]),
        ];
        for (runs, expected) in cases {
            let mut table = Table::default();
            for (id, &(run, has_outcome)) in (0..).zip(&runs) {
                let conversation = conversation(&labels(&[("folklore-run", run)]));
                table.open.insert(id, Conversation { has_outcome, latest_request: id, ..conversation });
            }
            let ending = conversations_of_run(&mut table, &labels(&[("folklore-run", "run")]));
            assert_eq!(ending.iter().map(|it| it.latest_request).collect::<Vec<u64>>(), expected, "{runs:?}");
        }
    }
}
