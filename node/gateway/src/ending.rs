//! Ends conversations: at the caller's request, when they are idle or evicted, and when the gateway stops.

use std::collections::BTreeMap;

use folklore_api::{ApiResult, Grade};
use folklore_events::{ConversationEnded, FoundReceipt, KeyedReceipt, Receipt};
use folklore_protocol::Outcome;
use tokio::{sync::oneshot, time::Instant};

use super::{
    conversation::Conversation,
    error::NoAnswer,
    events::{Batch, Conclusion},
    keys::Keys,
    labels::Labels,
    table::Table,
    tracker::{RECEIPT_WAIT, Tracker},
};

/// Beyond this, the conversations that were idle longest leave the gateway's memory.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// The number in the latest receipt of a conversation that its caller has ended.
const ENDED: u64 = u64::MAX;

impl Tracker {
    /// Ends the runs of a name. Each receiver tells whether the daemon has stored its end.
    pub async fn end_run(
        &self,
        labels: &Labels,
        grade: &Grade,
    ) -> Result<Vec<oneshot::Receiver<Option<ApiResult<ConversationEnded>>>>, NoAnswer> {
        let deadline = Instant::now() + RECEIPT_WAIT;
        let latest = self.receipts.find(vec![Keys(labels).run()], deadline).await?.map(|found| found.receipt);
        self.recorder.queue.placements.apply(&mut self.table.lock());
        if let Some(latest) = &latest {
            self.forget_ended_elsewhere(labels, latest, deadline).await?;
        }
        let runs = self.runs_to_end(labels, latest.as_ref());
        let mut table = self.table.lock();
        let mut endings = Vec::new();
        for run in &runs {
            let mut receipts = Vec::new();
            if let Some(latest) = latest.as_ref().filter(|it| run.session == it.session && run.branch == it.branch) {
                let receipt = Receipt { is_closed: true, ..latest.clone() };
                receipts.push(KeyedReceipt { keys: Keys(labels).of_run(&latest.project), receipt });
            }
            endings.extend(self.end(&mut table, run, grade.known_outcome(), Some(grade), receipts));
        }
        Ok(endings)
    }

    /// Forgets the earlier runs of a name that another gateway has ended, so that they keep their own grades.
    async fn forget_ended_elsewhere(
        &self,
        labels: &Labels,
        latest: &Receipt,
        deadline: Instant,
    ) -> Result<(), NoAnswer> {
        let mut earlier = Vec::new();
        for (id, conversation) in self.table.lock().continued_by(labels) {
            if !conversation.is_closed && !conversation.is_in_run_of(latest) {
                earlier.push((id, Keys(labels).conversation(&Receipt { subagent: None, ..conversation.receipt() })));
            }
        }
        for (id, key) in earlier {
            if self.receipts.find(vec![key], deadline).await?.is_some_and(|found| found.receipt.number == ENDED) {
                self.table.lock().remove(id);
            }
        }
        Ok(())
    }

    /// A receipt of each run that the end of a name applies to. The name's `latest` receipt may be another gateway's.
    fn runs_to_end(&self, labels: &Labels, latest: Option<&Receipt>) -> Vec<Receipt> {
        let mut table = self.table.lock();
        if let Some(receipt) = latest {
            let is_known = table.in_session(&receipt.session).any(|(_, it)| it.is_named_in(receipt));
            if !is_known && labels.project_or(&receipt.project) == receipt.project {
                let id = table.next_id();
                table.insert(id, Conversation::from_receipt(labels, &self.recorder.scope, receipt));
            }
        }
        let mut runs: Vec<Receipt> = Vec::new();
        for conversation in conversations_of_run(&table, labels) {
            if !runs.iter().any(|run| conversation.is_in_run_of(run)) {
                runs.push(conversation.receipt());
            }
        }
        runs
    }

    /// Ends the run of a receipt at the caller's request. `None` if the table has none of its conversations.
    ///
    /// The `receipts` are saved before the end, in one call with those that mark its conversations.
    pub fn end(
        &self,
        table: &mut Table,
        run: &Receipt,
        outcome: Option<Outcome>,
        grade: Option<&Grade>,
        mut receipts: Vec<KeyedReceipt>,
    ) -> Option<oneshot::Receiver<Option<ApiResult<ConversationEnded>>>> {
        let (mut batch, mut conclusion) = table.with_run(run, |conversations| {
            for conversation in conversations.iter_mut() {
                conversation.is_closed = true;
                receipts.push(end_mark(conversation));
            }
            conclude(conversations, outcome)
        })?;
        batch.receipts = receipts;
        conclusion.grade = grade.cloned();
        Some(self.recorder.end(batch, conclusion, async { false }))
    }

    /// Ends conversations without an outcome. A run ends with the last of its conversations.
    fn end_here(&self, table: &mut Table, ids: Vec<u64>) {
        self.recorder.queue.placements.apply(table);
        let mut runs = BTreeMap::new();
        for id in ids {
            if let Some(conversation) = table.get_mut(id).filter(|it| it.is_running()) {
                conversation.is_ended = true;
                let run = conversation.receipt();
                runs.insert((run.session.clone(), run.branch.clone()), run);
            }
        }
        for run in runs.values() {
            table.with_run(run, |conversations| {
                if !conversations.iter().any(|conversation| conversation.is_running()) {
                    self.end_unless_moved_on(conversations);
                }
            });
        }
    }

    /// Ends the run of these conversations without an outcome, unless another gateway has continued or ended it.
    fn end_unless_moved_on(&self, conversations: &mut [&mut Conversation]) {
        let Some((batch, mut conclusion)) = conclude(conversations, None) else { return };
        let Some(last) = conversations.last() else { return };
        // A judge would take a run that is still at work for a failure.
        if last.answer.is_none() && last.touched.elapsed() < self.recorder.settings.idle {
            conclusion.model = None;
        }
        let own = last.receipt();
        let key = Keys(&last.labels).conversation(&own);
        let run_key = last.labels.run.is_some().then(|| Keys(&last.labels).run_in(&own.project));
        let subagents: Vec<_> = conversations.iter().map(|it| it.channel.subagent.clone()).collect();
        let receipts = self.receipts.clone();
        let has_moved_on = async move {
            let deadline = Instant::now() + RECEIPT_WAIT;
            if let Some(key) = run_key
                && let Ok(Some(FoundReceipt { receipt, .. })) = receipts.find(vec![key], deadline).await
                && (receipt.session == own.session && receipt.branch == own.branch)
                && (receipt.is_closed || !subagents.contains(&receipt.subagent))
            {
                return true;
            }
            matches!(receipts.find(vec![key], deadline).await, Ok(Some(found)) if found.receipt.number > own.number)
        };
        self.recorder.end(batch, conclusion, has_moved_on);
    }

    /// Ends all conversations before the gateway stops. One that goes on at another gateway opens again there.
    pub fn end_all(&self) {
        let mut table = self.table.lock();
        let ids = table.iter().map(|(id, _)| id).collect();
        self.end_here(&mut table, ids);
    }

    /// Delivers the last messages, or leaves them to a successor.
    pub async fn close(&self) {
        let sending = async {
            self.recorder.drain().await;
            self.receipts.drain().await;
        };
        self.recorder.queue.close(sending).await;
    }

    /// Ends idle conversations, which stay known in case they go on, and applies the memory limit.
    pub fn sweep(&self) {
        let mut table = self.table.lock();
        let mut agenda = self.agenda.lock();
        let idle = self.recorder.settings.idle;
        agenda.update(&mut table, idle);
        self.end_here(&mut table, agenda.idle(std::time::Instant::now()));
        self.recorder.queue.placements.sweep();
        for id in agenda.old_graded() {
            table.remove(id);
        }
        agenda.update(&mut table, idle);
        let mut bytes = agenda.bytes;
        while bytes > MAX_BYTES {
            bytes -= self.evict(&mut table);
        }
    }

    /// Forgets the conversation that was idle longest, and returns its size.
    pub fn evict(&self, table: &mut Table) -> usize {
        let Some(oldest) = table.oldest() else { return 0 };
        self.end_here(table, vec![oldest]);
        table.remove(oldest).map_or(0, |conversation| conversation.size_bytes())
    }
}

/// The receipt that keeps other gateways which have seen the conversation from ending it again.
fn end_mark(conversation: &Conversation) -> KeyedReceipt {
    let own = conversation.receipt();
    let first = Receipt { subagent: None, ..own.clone() };
    let keys = [own, first].map(|receipt| Keys(&conversation.labels).conversation(&receipt));
    KeyedReceipt { keys: keys.into(), receipt: Receipt { number: ENDED, ..Receipt::default() } }
}

/// Marks the conversations of one run as ended, and sorts them by their last activity. The last one has the run's answer.
fn conclude(conversations: &mut [&mut Conversation], outcome: Option<Outcome>) -> Option<(Batch, Conclusion)> {
    conversations.sort_by_key(|it| it.touched);
    let (last, earlier) = conversations.split_last_mut()?;
    let (mut batch, conclusion) = last.conclude(outcome);
    for conversation in earlier {
        conversation.is_ended = true;
        conversation.has_outcome = outcome.is_some();
        batch.follow(&mut conversation.channel);
    }
    Some((batch, conclusion))
}

/// The conversations that the end of a named run applies to.
///
/// If the name was used before, those are the ones that the caller has not ended. If it has ended all, it is the latest.
fn conversations_of_run<'a>(table: &'a Table, labels: &'a Labels) -> Vec<&'a Conversation> {
    let mut named: Vec<_> = table.continued_by(labels).map(|(_, it)| it).filter(|it| it.is_reported).collect();
    named.reverse();
    let is_open = |conversation: &&Conversation| !conversation.has_outcome && !conversation.is_closed;
    if !named.iter().any(is_open) {
        return Vec::from_iter(named.pop());
    }
    named.retain(is_open);
    named
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{conversation, labels};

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
                table.insert(id, Conversation { has_outcome, latest_request: id, ..conversation });
            }
            let named = labels(&[("folklore-run", "run")]);
            let ending = conversations_of_run(&table, &named);
            assert_eq!(ending.iter().map(|it| it.latest_request).collect::<Vec<u64>>(), expected, "{runs:?}");
        }
    }
}
