//! The conversations that pass through the gateway: finds a request's own, and ends those that are over.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Instant,
};

use folklore_protocol::Outcome;
use folklore_store::run::{MAX_STEP_TEXT_BYTES, elide};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{
    history::{History, Outline, Progress, Relation, mark_of_reply},
    labels::Labels,
    recorder::{Advice, Channel, Recorder, Report},
    request::{Api, ModelRequest},
};
use crate::{
    formats::turns::{self, Place, Reply, Turn},
    hooks::Kind,
};

/// Beyond either limit, the conversations that were idle longest are ended and forgotten.
const MAX_CONVERSATIONS: usize = 8_192;
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// A request with more turns passes through unread.
const MAX_TURNS: usize = 8_192;
/// The earlier turns that are recorded when a conversation is first seen in its middle. Learning reads no more.
const MAX_REPLAYED_TURNS: usize = 512;
/// The responses of a conversation that `previous_response_id` can continue.
const MAX_STORED_RESPONSES: usize = 16;
/// A run that waits for a tool, or for the outcome of its `Folklore-Run`, may be idle this many times longer.
const PATIENCE: u32 = 60;

pub(super) struct Conversations {
    recorder: Arc<Recorder>,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    open: BTreeMap<u64, Conversation>,
    /// Numbers requests. A conversation has the number of its first.
    requests: u64,
}

struct Conversation {
    labels: Labels,
    history: History,
    channel: Channel,
    latest_request: u64,
    touched: Instant,
    /// The API and the model of the latest request.
    model: (Api, String),
    /// The latest reply, if it has no calls.
    answer: Option<String>,
    stored: VecDeque<StoredResponse>,
    is_briefed: bool,
    is_ended: bool,
    has_outcome: bool,
}

/// A response that the server keeps with its history.
struct StoredResponse {
    id: String,
    /// The number of turns before it.
    turns: usize,
    reply: Reply,
}

/// A request, from its arrival until its response has passed.
pub(super) struct Exchange {
    conversations: Arc<Conversations>,
    conversation: u64,
    request: u64,
    pub api: Api,
    thread: Option<String>,
    outcome: Option<Outcome>,
}

/// The text for a request's body, by offset.
pub(super) struct Additions {
    known: Vec<(usize, Arc<str>)>,
    /// Each with its turn's position and offset.
    awaited: Vec<(usize, usize, Advice)>,
}

impl Conversations {
    pub fn new(recorder: Arc<Recorder>) -> Self {
        Self { recorder, table: Mutex::default() }
    }

    /// Finds or starts the request's conversation, and reports its new turns. `None` if there is nothing to follow.
    pub fn begin(self: &Arc<Self>, request: ModelRequest<'_>, labels: Labels) -> Option<(Exchange, Additions)> {
        let stored = request.continues.as_deref().and_then(|id| self.table.lock().stored_response(id, &labels));
        let (owner, kept, reply) = stored.map_or_else(Default::default, |(id, kept, it)| (Some(id), kept, Some(it)));
        let (first, turns) = (kept.len(), turns::read(&request.messages, reply));
        if turns.is_empty() || first + turns.len() > MAX_TURNS {
            return None;
        }
        let outline = Outline::new(kept, &turns, labels.run.is_some());
        let place = |at: usize| match turns.get(at.checked_sub(first)?)? {
            Turn::Prompt(_, place) | Turn::Result(_, place) => Some::<Place>(*place),
            Turn::Reply(_) => None,
        };
        let offset = |at: usize| request.end_of_text(place(at)?);

        let mut table = self.table.lock();
        let (id, unrecorded, is_compacted) = table.advance(&outline, &labels, owner, &self.recorder);
        let number = table.requests;
        let conversation = table.open.get_mut(&id)?;
        conversation.model = (request.api, request.model.clone());
        let (known, mut is_briefed) = (conversation.history.additions.clone(), conversation.is_briefed);
        let mut batch = conversation.channel.batch();
        drop(table);

        let mut awaited = Vec::new();
        let mut report = |at: usize, report: Report| {
            if let Some(Turn::Reply(reply)) = at.checked_sub(first + 1).and_then(|before| turns.get(before)) {
                batch.hear(&reply.text);
            }
            let is_urgent = at >= outline.fresh_from() && report.may_get_advice(&mut is_briefed);
            match is_urgent.then(|| offset(at)).flatten() {
                Some(offset) => awaited.push((at, offset, batch.ask(report, || request.closed_toolset()))),
                None => batch.tell(report),
            }
        };
        let end = outline.marks.len();
        let older = (unrecorded..end).take(1).filter(|at| at + MAX_REPLAYED_TURNS < end);
        for at in older.chain(unrecorded.max(end.saturating_sub(MAX_REPLAYED_TURNS))..end).filter(|at| *at >= first) {
            Report::of(&turns[at - first]).into_iter().for_each(|it| report(at, it));
        }
        if is_compacted {
            report(end - 1, Report(Kind::Compacted));
        }
        self.recorder.deliver(batch);
        let known = known.into_iter().filter_map(|(at, text)| Some((offset(at)?, text))).collect();
        let (conversations, api, thread) = (self.clone(), request.api, request.thread.clone());
        let exchange =
            Exchange { conversations, conversation: id, request: number, api, thread, outcome: labels.outcome };
        Some((exchange, Additions { known, awaited }))
    }

    /// Ends the conversations of a named run. Each receiver tells whether the daemon has stored its end.
    pub fn end_run(&self, labels: &Labels) -> Vec<oneshot::Receiver<bool>> {
        let mut table = self.table.lock();
        let mut named: Vec<_> = table.open.values_mut().filter(|it| labels.continues(&it.labels)).collect();
        // A name that is used again leaves the outcome of its earlier runs alone.
        if named.iter().any(|it| !it.has_outcome) {
            named.retain(|it| !it.has_outcome);
        } else {
            named.drain(..named.len().saturating_sub(1));
        }
        named.into_iter().map(|conversation| conversation.end(labels.outcome, &self.recorder)).collect()
    }

    pub fn end_all(&self) {
        for conversation in self.table.lock().open.values_mut().filter(|it| !it.is_ended) {
            conversation.end(None, &self.recorder);
        }
    }

    /// Ends idle conversations, which stay known in case they go on, and applies the memory limit.
    pub fn sweep(&self) {
        let (mut table, idle) = (self.table.lock(), self.recorder.settings.idle);
        for it in table.open.values_mut().filter(|it| !it.is_ended && it.history.progress != Progress::InFlight) {
            let is_answered = it.answer.is_some() && it.labels.run.is_none();
            if it.touched.elapsed() >= if is_answered { idle } else { idle.saturating_mul(PATIENCE) } {
                it.end(None, &self.recorder);
            }
        }
        let mut bytes: usize = table.open.values().map(Conversation::size_bytes).sum();
        while bytes > MAX_BYTES {
            bytes -= table.evict(&self.recorder);
        }
    }
}

impl Table {
    /// The conversation that has the response, the turns before that, and its reply.
    fn stored_response(&self, id: &str, labels: &Labels) -> Option<(u64, Vec<u64>, Reply)> {
        self.open.iter().rev().filter(|(_, it)| labels.is_caller_of(&it.labels)).find_map(|(number, it)| {
            let stored = it.stored.iter().rfind(|stored| stored.id == id)?;
            Some((*number, it.history.marks.get(..stored.turns)?.to_vec(), stored.reply.clone()))
        })
    }

    /// Makes the request the latest of its conversation, which is `owner` or a branch of it if that is given.
    ///
    /// Returns the conversation, its first unrecorded turn, and whether the client has dropped added text.
    fn advance(
        &mut self,
        request: &Outline,
        labels: &Labels,
        owner: Option<u64>,
        recorder: &Arc<Recorder>,
    ) -> (u64, usize, bool) {
        self.requests += 1;
        let candidates = self.open.iter().filter(|(id, it)| owner.map_or(labels.continues(&it.labels), |o| o == **id));
        let best = candidates.filter_map(|(id, it)| Some((it.history.relate(request)?, *id))).max();
        let found = best.and_then(|((relation, _), id)| Some((relation, id, self.open.get_mut(&id)?)));
        let history = match found {
            Some((Relation::Branch, _, origin)) => origin.history.followed_by(request, Relation::Branch).0,
            Some((relation, id, conversation)) => {
                let (history, unrecorded) = conversation.history.followed_by(request, relation);
                let is_compacted = history.additions.len() < conversation.history.additions.len();
                conversation.is_ended &= unrecorded == history.marks.len();
                conversation.has_outcome &= conversation.is_ended;
                (conversation.history, conversation.latest_request) = (history, self.requests);
                (conversation.touched, conversation.answer) = (Instant::now(), None);
                return (id, unrecorded, is_compacted);
            }
            None => History { marks: request.marks.clone(), ..History::default() },
        };
        if self.open.len() >= MAX_CONVERSATIONS {
            self.evict(recorder);
        }
        let conversation = Conversation {
            channel: recorder.open(labels, self.requests),
            labels: labels.clone(),
            is_briefed: !history.additions.is_empty(),
            history,
            latest_request: self.requests,
            touched: Instant::now(),
            model: (Api::Chat, String::new()),
            answer: None,
            stored: VecDeque::new(),
            is_ended: false,
            has_outcome: false,
        };
        self.open.insert(self.requests, conversation);
        (self.requests, 0, false)
    }

    /// Forgets the conversation that was idle longest, and returns its size.
    fn evict(&mut self, recorder: &Arc<Recorder>) -> usize {
        let oldest = self.open.iter().min_by_key(|(_, it)| it.latest_request).map(|(id, _)| *id);
        let Some(mut conversation) = oldest.and_then(|id| self.open.remove(&id)) else { return 0 };
        if !conversation.is_ended {
            conversation.end(None, recorder);
        }
        conversation.size_bytes()
    }
}

impl Conversation {
    fn end(&mut self, outcome: Option<Outcome>, recorder: &Arc<Recorder>) -> oneshot::Receiver<bool> {
        (self.is_ended, self.has_outcome) = (true, outcome.is_some());
        recorder.end(self.channel.batch(), outcome, self.answer.clone(), &self.model)
    }

    fn size_bytes(&self) -> usize {
        let of_reply = |it: &Reply| it.text.len() + it.calls.iter().map(|call| call.1.len()).sum::<usize>();
        let stored: usize = self.stored.iter().map(|it| it.id.len() + of_reply(&it.reply)).sum();
        self.history.size_bytes() + stored + self.model.1.len() + self.answer.as_ref().map_or(0, String::len)
    }
}

impl Exchange {
    /// Runs `change` unless a later request has overtaken this one.
    fn update(&self, change: impl FnOnce(&mut Conversation)) {
        let mut table = self.conversations.table.lock();
        table.open.get_mut(&self.conversation).filter(|it| it.latest_request == self.request).map(change);
    }

    /// Waits for the daemon's advice until the deadline, and keeps it for the conversation's later requests.
    pub async fn additions(&self, Additions { mut known, awaited }: Additions) -> Vec<(usize, Arc<str>)> {
        let recorder = &self.conversations.recorder;
        let deadline = recorder.deadline();
        for (at, offset, advice) in awaited {
            let is_briefing = advice.is_briefing;
            let Some(text) = recorder.wait(advice, deadline).await else { continue };
            // A branch is a new conversation to the daemon, but has its origin's additions.
            let text = text.filter(|text| known.iter().all(|(_, other)| **other != **text)).map(Arc::<str>::from);
            self.update(|conversation| {
                conversation.is_briefed |= is_briefing;
                let Some(text) = text.clone() else { return };
                let joined = |earlier: &mut Arc<str>| *earlier = format!("{earlier}\n\n{text}").into();
                conversation.history.additions.entry(at).and_modify(joined).or_insert(text.clone());
            });
            known.extend(text.map(|text| (offset, text)));
        }
        known
    }

    /// Notes the model's reply. `id` is the one by which a later request can continue it.
    pub fn answered(&mut self, reply: Reply, id: Option<&str>) {
        let (recorder, outcome) = (&self.conversations.recorder, self.outcome.take());
        self.update(|conversation| {
            conversation.history.progress = Progress::Answered(mark_of_reply(&reply));
            conversation.touched = Instant::now();
            conversation.answer = reply.calls.is_empty().then(|| elide(&reply.text, MAX_STEP_TEXT_BYTES));
            if let Some(id) = self.thread.as_deref().or(id) {
                let turns = conversation.history.marks.len();
                conversation.stored.push_back(StoredResponse { id: id.to_owned(), turns, reply });
                conversation.stored.drain(..conversation.stored.len().saturating_sub(MAX_STORED_RESPONSES));
            }
            if outcome.is_some() {
                conversation.end(outcome, recorder);
            }
        });
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.update(|conversation| {
            if conversation.history.progress == Progress::InFlight {
                (conversation.history.progress, conversation.touched) = (Progress::Failed, Instant::now());
            }
        });
    }
}
