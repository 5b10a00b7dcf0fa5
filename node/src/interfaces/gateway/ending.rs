//! Ends conversations: at the caller's request, when they are idle or evicted, and when the gateway stops.

use std::{collections::BTreeMap, time::Duration};

use folklore_protocol::Outcome;
use tokio::{
    sync::oneshot,
    time::{Instant, timeout},
};

use super::{
    conversation::Conversation,
    events::{Batch, Conclusion},
    history::RequestState,
    keys::Keys,
    labels::Labels,
    receipts::NoAnswer,
    table::Table,
    tracker::{RECEIPT_WAIT, Tracker},
};
use crate::{
    api::{ApiResult, Grade},
    conversations::{
        Ended,
        receipts::{FoundReceipt, Receipt},
    },
};

/// Beyond this, the conversations that were idle longest leave the gateway's memory.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// Every request searches the table, and a conversation that has had its outcome seldom goes on.
const MAX_GRADED: usize = 512;
/// A run that waits for a tool, or for the outcome of its `Folklore-Run`, may be idle this many times longer.
const PATIENCE: u32 = 60;
/// The number in the latest receipt of a conversation that its caller has ended.
const ENDED: u64 = u64::MAX;

impl Tracker {
    /// Ends the runs of a name. Each receiver tells whether the daemon has stored its end.
    pub async fn end_run(
        &self,
        labels: &Labels,
        grade: &Grade,
    ) -> Result<Vec<oneshot::Receiver<Option<ApiResult<Ended>>>>, NoAnswer> {
        let deadline = Instant::now() + RECEIPT_WAIT;
        let latest = self.receipts.find(vec![Keys(labels).run()], deadline).await?.map(|found| found.receipt);
        self.recorder.queue.placements.apply(&mut self.table.lock());
        if let Some(latest) = &latest {
            self.forget_ended_elsewhere(labels, latest, deadline).await?;
        }
        let runs = self.runs_to_end(labels, latest.as_ref());
        if let Some(latest) = latest
            && runs.iter().any(|run| run.session == latest.session && run.branch == latest.branch)
        {
            let keys = Keys(labels).of_run(&latest.project);
            let _ = timeout(RECEIPT_WAIT, self.receipts.save(keys, Receipt { is_closed: true, ..latest })).await;
        }
        let mut table = self.table.lock();
        Ok(runs.iter().filter_map(|run| self.end(&mut table, run, grade.known_outcome(), Some(grade))).collect())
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
            let is_known = table.open.values().rev().any(|it| it.is_named_in(receipt));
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
    pub fn end(
        &self,
        table: &mut Table,
        run: &Receipt,
        outcome: Option<Outcome>,
        grade: Option<&Grade>,
    ) -> Option<oneshot::Receiver<Option<ApiResult<Ended>>>> {
        let mut conversations: Vec<_> = table.open.values_mut().filter(|it| it.is_in_run_of(run)).collect();
        for conversation in &mut conversations {
            conversation.is_closed = true;
            // Other gateways that have seen the conversation must not end it again.
            let own = conversation.receipt();
            let first = Receipt { subagent: None, ..own.clone() };
            let keys = [own, first].map(|receipt| Keys(&conversation.labels).conversation(&receipt));
            self.receipts.save(keys.into(), Receipt { number: ENDED, ..Receipt::default() });
        }
        let (batch, mut conclusion) = conclude(&mut conversations, outcome)?;
        conclusion.grade = grade.cloned();
        Some(self.recorder.end(batch, conclusion, async { false }))
    }

    /// Ends conversations without an outcome. A run ends with the last of its conversations.
    fn end_here(&self, table: &mut Table, is_over: impl Fn(u64, &Conversation) -> bool) {
        self.recorder.queue.placements.apply(table);
        // The runs that may end, by session and branch.
        let mut runs: BTreeMap<String, BTreeMap<Option<String>, Vec<&mut Conversation>>> = BTreeMap::new();
        for (id, conversation) in &mut table.open {
            if conversation.is_running() && is_over(*id, conversation) {
                conversation.is_ended = true;
                let origin = &conversation.channel.origin;
                runs.entry(origin.session.clone()).or_default().entry(origin.branch.clone()).or_default();
            }
        }
        if runs.is_empty() {
            return;
        }
        for conversation in table.open.values_mut() {
            let origin = &conversation.channel.origin;
            if let Some(run) = runs.get_mut(&origin.session).and_then(|branches| branches.get_mut(&origin.branch)) {
                run.push(conversation);
            }
        }
        for run in runs.into_values().flat_map(BTreeMap::into_values) {
            if !run.iter().any(|conversation| conversation.is_running()) {
                self.end_unless_moved_on(run);
            }
        }
    }

    /// Ends the run of these conversations without an outcome, unless another gateway has continued or ended it.
    fn end_unless_moved_on(&self, mut conversations: Vec<&mut Conversation>) {
        let Some((batch, mut conclusion)) = conclude(&mut conversations, None) else { return };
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
        self.end_here(&mut self.table.lock(), |_, _| true);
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
        let idle = self.recorder.settings.idle;
        self.end_here(&mut table, |_, it| idle_limit(it, idle).is_some_and(|limit| it.touched.elapsed() >= limit));
        self.recorder.queue.placements.sweep();
        forget_old_graded(&mut table);
        let mut bytes: usize = table.open.values().map(Conversation::size_bytes).sum();
        while bytes > MAX_BYTES {
            bytes -= self.evict(&mut table);
        }
    }

    /// Forgets the conversation that was idle longest, and returns its size.
    pub fn evict(&self, table: &mut Table) -> usize {
        let Some(oldest) = table.oldest() else { return 0 };
        if table.open[&oldest].is_running() {
            self.end_here(table, |id, _| id == oldest);
        }
        table.remove(oldest).map_or(0, |conversation| conversation.size_bytes())
    }
}

/// Forgets all but the latest graded conversations. A late request or grade finds them by their receipts.
fn forget_old_graded(table: &mut Table) {
    let graded = table.open.iter().filter(|(_, it)| it.is_ended && it.has_outcome);
    let mut by_age: Vec<(u64, u64)> = graded.map(|(id, it)| (it.latest_request, *id)).collect();
    by_age.sort_unstable();
    for (_, id) in by_age.iter().rev().skip(MAX_GRADED) {
        table.remove(*id);
    }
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
/// If the name was used before, those are the ones without an outcome. If all have one, it is the latest.
fn conversations_of_run<'a>(table: &'a Table, labels: &'a Labels) -> Vec<&'a Conversation> {
    let mut named: Vec<_> = table.continued_by(labels).map(|(_, it)| it).filter(|it| it.is_reported).collect();
    named.reverse();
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
    fn old_graded_conversations_leave_the_table_and_those_without_a_grade_stay() {
        let mut table = Table::default();
        for id in 0..MAX_GRADED as u64 + 3 {
            let ended = Conversation { is_ended: true, latest_request: id, ..conversation(&labels(&[])) };
            table.open.insert(id, Conversation { has_outcome: id > 0, ..ended });
        }
        forget_old_graded(&mut table);
        assert_eq!(table.open.keys().copied().take(2).collect::<Vec<_>>(), [0, 3]);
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
                table.insert(id, Conversation { has_outcome, latest_request: id, ..conversation });
            }
            let named = labels(&[("folklore-run", "run")]);
            let ending = conversations_of_run(&table, &named);
            assert_eq!(ending.iter().map(|it| it.latest_request).collect::<Vec<u64>>(), expected, "{runs:?}");
        }
    }
}
