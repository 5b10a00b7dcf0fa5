//! Ends conversations: at the caller's request, when they are idle or evicted, and when the gateway stops.

use folklore_protocol::Outcome;
use tokio::{sync::oneshot, time::Instant};

use super::{
    conversations::{Conversations, RECEIPT_WAIT},
    history::Progress,
    keys::Keys,
    labels::Labels,
    receipts::NoAnswer,
    table::{Conversation, Table},
};
use crate::conversations::receipts::{FoundReceipt, Receipt};

/// Beyond this, the conversations that were idle longest leave the gateway's memory.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// A run that waits for a tool, or for the outcome of its `Folklore-Run`, may be idle this many times longer.
const PATIENCE: u32 = 60;

impl Conversations {
    /// Ends the conversations of a named run. Each receiver tells whether the daemon has stored its end.
    pub async fn end_run(&self, labels: &Labels) -> Result<Vec<oneshot::Receiver<bool>>, NoAnswer> {
        let latest = self.receipts.find(vec![Keys(labels).run()], Instant::now() + RECEIPT_WAIT).await;
        let mut table = self.table.lock();
        if let Ok(Some(FoundReceipt { receipt, .. })) = &latest {
            let is_known = table.open.values().any(|it| it.is_named_in(receipt));
            if !is_known && labels.project.as_ref().is_none_or(|project| *project == receipt.project) {
                let channel =
                    self.recorder.join(receipt.session.clone(), receipt.branch.clone(), receipt.project.clone());
                let mut conversation = Conversation::new(labels, channel, receipt.is_reported);
                conversation.model = receipt.model.clone();
                conversation.number = receipt.number;
                table.requests += 1;
                let id = table.requests;
                table.open.insert(id, conversation);
            }
        }
        let mut named: Vec<_> =
            table.open.values_mut().filter(|it| it.is_reported && labels.continues(&it.labels)).collect();
        if named.is_empty() {
            return latest.map(|_| Vec::new());
        }
        // A name that is used again leaves the outcome of its earlier runs alone.
        if named.iter().any(|it| !it.has_outcome) {
            named.retain(|it| !it.has_outcome);
        } else {
            named.drain(..named.len() - 1);
        }
        Ok(named.into_iter().map(|conversation| self.end(conversation, labels.outcome)).collect())
    }

    /// Ends a conversation at the caller's request.
    pub fn end(&self, conversation: &mut Conversation, outcome: Option<Outcome>) -> oneshot::Receiver<bool> {
        // Other gateways that have seen the conversation must not end it again.
        let key = conversation.key();
        self.receipts.save(vec![key], Receipt { number: u64::MAX, ..Receipt::default() });
        let (batch, conclusion) = conversation.conclude(outcome);
        self.recorder.end(batch, conclusion, async { false })
    }

    /// Ends a conversation that this gateway has no more of, unless it has gone on at another one.
    fn end_here(&self, conversation: &mut Conversation) {
        let key = conversation.key();
        let (receipts, number) = (self.receipts.clone(), conversation.number);
        let has_moved_on = async move {
            let latest = receipts.find(vec![key], Instant::now() + RECEIPT_WAIT).await;
            matches!(latest, Ok(Some(found)) if found.receipt.number > number)
        };
        let (batch, mut conclusion) = conversation.conclude(None);
        // A judge would take a run that is still at work for a failure.
        if conversation.answer.is_none() && conversation.touched.elapsed() < self.recorder.settings.idle {
            conclusion.model = None;
        }
        self.recorder.end(batch, conclusion, has_moved_on);
    }

    /// A conversation that goes on at another gateway opens again there.
    pub fn end_all(&self) {
        for conversation in self.table.lock().open.values_mut().filter(|it| it.is_running()) {
            self.end_here(conversation);
        }
    }

    /// Ends idle conversations, which stay known in case they go on, and applies the memory limit.
    pub fn sweep(&self) {
        let (mut table, idle) = (self.table.lock(), self.recorder.settings.idle);
        for it in table.open.values_mut().filter(|it| it.is_running() && it.history.progress != Progress::InFlight) {
            let is_answered = it.answer.is_some() && it.labels.run.is_none();
            if it.touched.elapsed() >= if is_answered { idle } else { idle.saturating_mul(PATIENCE) } {
                self.end_here(it);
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
