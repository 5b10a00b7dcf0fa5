//! The conversations in the gateway's memory, and the search for the one that a call belongs to.
//!
//! The table is a cache. Whatever it does not know for certain is looked up in the daemon's receipts.

use std::{
    collections::{BTreeMap, VecDeque},
    time::{Duration, Instant},
};

use folklore_protocol::Outcome;

use super::{
    call::{Call, Earlier},
    dropped::OpenCall,
    history::{Additions, History, Relation},
    keys::Keys,
    labels::Labels,
    rebuilt,
    recorder::{Batch, Channel, Conclusion},
};
use crate::{
    conversations::receipts::{FoundReceipt, Receipt},
    formats::turns::{Reply, Turn},
};

/// The time after a rebuilt prompt within which an unnamed run's next step can come.
const MAX_STEP_TIME: Duration = Duration::from_secs(300);
/// The conversations whose latest step a rebuilt prompt is compared with.
const MAX_COMPARED_STEPS: usize = 512;

#[derive(Default)]
pub(super) struct Table {
    pub open: BTreeMap<u64, Conversation>,
    /// Numbers requests. A conversation has the number of its first.
    pub requests: u64,
}

pub(super) struct Conversation {
    pub labels: Labels,
    pub history: History,
    pub channel: Channel,
    /// The table's number for the latest request.
    pub latest_request: u64,
    /// The number of requests so far, at all gateways.
    pub number: u64,
    /// The number of turns in the first request that this gateway saw.
    pub opening_turns: usize,
    pub touched: Instant,
    /// The provider and the model of the latest request.
    pub model: (String, String),
    /// Whether any of its requests has offered tools.
    pub has_tools: bool,
    /// The latest reply, if it has no calls.
    pub answer: Option<String>,
    pub stored: VecDeque<StoredResponse>,
    /// The latest step, if its request had no history.
    pub step: Option<rebuilt::Step>,
    /// The latest reply's action, until the next request.
    pub open_call: Option<OpenCall>,
    /// False until a call shows that the conversation is an agent's task. The daemon hears nothing before that.
    pub is_reported: bool,
    /// The first prompt, until it is reported.
    pub opening: Option<String>,
    pub is_ended: bool,
    pub has_outcome: bool,
}

/// A response that the server keeps with its history.
pub(super) struct StoredResponse {
    pub id: String,
    /// The number of turns before it.
    pub turns: usize,
    /// `None` while it runs in the background.
    pub reply: Option<Reply>,
}

/// A receipt, and the position of its reply in the request.
pub(super) struct Anchor {
    pub found: FoundReceipt,
    pub reply: usize,
}

/// Where a call stands.
pub(super) struct Position {
    /// The conversation that the call continues or branches from, if the table has it.
    pub known: Option<u64>,
    pub is_branch: bool,
    /// The history with this call.
    pub history: History,
    /// The position of the first turn that is new.
    pub new_from: usize,
    /// The number of requests before this one.
    pub number: u64,
    /// Whether the client has dropped turns with added text.
    pub is_compacted: bool,
}

impl Table {
    /// The history of a response that the server keeps.
    pub fn stored_response(&self, id: &str, labels: &Labels) -> Option<Earlier> {
        self.open.iter().rev().filter(|(_, it)| labels.is_caller_of(&it.labels)).find_map(|(number, it)| {
            let stored = it.stored.iter().rfind(|stored| stored.id == id)?;
            let marks = it.history.marks.get(..stored.turns)?.to_vec();
            Some(Earlier { owner: Some(*number), marks, reply: Some(stored.reply.clone()?) })
        })
    }

    /// Joins a call without history to the conversation whose next step it is, if there is one.
    pub fn find_rebuilt(&self, call: &mut Call<'_>) {
        let Some(prompt) = &call.prompt else { return };
        let is_named = call.labels.run.is_some();
        let is_waiting = |it: &Conversation| {
            let is_recent = is_named || it.touched.elapsed() < MAX_STEP_TIME;
            it.step.is_some() && is_recent && !it.has_outcome && call.labels.continues(&it.labels)
        };
        let steps = self.open.iter().rev().filter(|(_, it)| is_waiting(it)).take(MAX_COMPARED_STEPS);
        let likeness = |it: &Conversation| it.step.as_ref()?.likeness(prompt, is_named);
        let Some((_, id)) = steps.filter_map(|(id, it)| Some((likeness(it)?, *id))).max() else { return };
        let Conversation { step: Some(step), history, .. } = &self.open[&id] else { return };
        if let Some(marks) = history.marks.get(..step.turns) {
            call.continue_step(id, marks.to_vec(), step);
        }
    }

    /// Joins a call to the conversation whose latest action it has left out, if it ends with that action's error.
    pub fn find_dropped(&self, call: &mut Call<'_>) {
        let (Some(text), marks) = (call.last_text(), &call.outline.marks) else { return };
        let last = marks.len() - 1;
        let ends_with_prompt = matches!(call.turn(last), Some(Turn::Prompt(..)));
        let failure = |it: &Conversation| {
            let open_call = it.open_call.as_ref().filter(|_| call.labels.continues(&it.labels))?;
            let own = &it.history.marks;
            if own.len() == marks.len() && own[..last] == marks[..last] {
                // The whole reply is gone.
                open_call.failure_after(text)
            } else if ends_with_prompt && own.len() + 2 == marks.len() && marks.starts_with(own) {
                // The reply's text is left.
                open_call.failure(text)
            } else {
                None
            }
        };
        if let Some((owner, failure)) = self.open.iter().rev().find_map(|(id, it)| Some((*id, failure(it)?))) {
            call.owner = Some(owner);
            call.dropped = Some(failure);
            call.prompt = None;
        }
    }

    /// The conversation that is most like the call's, and whether that is certain.
    fn closest(&self, call: &Call<'_>) -> Option<(bool, Relation, u64)> {
        let is_candidate = |id: u64, it: &Conversation| match call.owner {
            Some(owner) => owner == id,
            None => call.labels.continues(&it.labels),
        };
        let related = self.open.iter().filter(|(id, it)| is_candidate(**id, it)).filter_map(|(id, it)| {
            if call.dropped.is_some() {
                return Some((true, Relation::Repeated, 0, *id));
            }
            let (relation, shared) = it.history.relate(&call.outline)?;
            // Conversations that share only their first request, perhaps with examples in it, are not related.
            if relation == Relation::Branch && shared <= it.opening_turns {
                return None;
            }
            let is_certain = call.owner.is_some() || it.history.is_certain(&call.outline, relation);
            // A guess must not put another conversation's text into a plain call, or before signed thinking.
            let is_harmless = call.is_followed && !call.outline.is_signed();
            let may_guess = is_harmless || relation == Relation::Retried || it.history.shares_signature(&call.outline);
            (is_certain || may_guess).then_some((is_certain, relation, shared, *id))
        });
        related.max().map(|(is_certain, relation, _, id)| (is_certain, relation, id))
    }

    /// Whether the call's conversation has offered tools. `None` if it has no earlier request.
    pub fn has_offered_tools(&self, call: &Call<'_>, anchor: Option<&Anchor>) -> Option<bool> {
        match anchor {
            Some(anchor) => Some(anchor.found.receipt.has_tools),
            None => self.closest(call).map(|(.., id)| self.open[&id].has_tools),
        }
    }

    /// How the call relates to the conversation that is most like its own, and whether that is certain.
    pub fn relation(&self, call: &Call<'_>) -> Option<(Relation, bool)> {
        self.closest(call).map(|(is_certain, relation, _)| (relation, is_certain))
    }

    pub fn locate(&self, call: &Call<'_>, anchor: Option<&Anchor>) -> Position {
        let closest = self.closest(call);
        // A client that both trims and rewrites its history leaves only an early receipt to find.
        let is_outdated = |anchor: &&Anchor| {
            let knows_more = |(_, relation, id): (_, Relation, u64)| {
                relation != Relation::Branch && self.open[&id].number >= anchor.found.receipt.number
            };
            anchor.reply + 1 < call.outline.fresh_from() && !call.outline.is_signed() && closest.is_some_and(knows_more)
        };
        if let Some(anchor) = anchor.filter(|anchor| !is_outdated(anchor)) {
            return self.locate_by_receipt(call, anchor);
        }
        let Some((_, relation, id)) = closest else {
            // Its receipt may still be on its way to the daemon, so a retry looks for it again.
            let history = History { follows: None, ..History::new(&call.outline, Additions::new()) };
            return Position { known: None, is_branch: false, history, new_from: 0, number: 0, is_compacted: false };
        };
        let known = &self.open[&id];
        let (history, new_from) = match call.dropped {
            // Only the last turn differs, and it keeps its text.
            Some(_) => (History::new(&call.outline, known.history.additions.clone()), call.outline.marks.len()),
            None => known.history.followed_by(&call.outline, relation),
        };
        let is_branch = relation == Relation::Branch;
        let is_compacted = !is_branch && history.additions.len() < known.history.additions.len();
        let number = known.number - u64::from(known.history.marks == history.marks && known.number > 0);
        Position { known: Some(id), is_branch, history, new_from, number, is_compacted }
    }

    fn locate_by_receipt(&self, call: &Call<'_>, Anchor { found, reply }: &Anchor) -> Position {
        let receipt = &found.receipt;
        let known = self.open.iter().rfind(|(_, it)| it.is_named_in(receipt));
        let was_continued = known.is_some_and(|(_, it)| it.number > receipt.number);
        let is_branch = was_continued || receipt.run != call.labels.run_hash();
        let history = History::from_receipt(&call.outline, *reply, found);
        let is_kept_by_server = call.request.continues.is_some();
        let has_lost_text = history.additions.values().flatten().count() < receipt.added.len();
        Position {
            known: known.map(|(id, _)| *id),
            is_branch,
            history,
            new_from: reply + 1,
            number: receipt.number,
            is_compacted: has_lost_text && !is_branch && !is_kept_by_server,
        }
    }

    /// Removes the conversation that was idle longest.
    pub fn evict(&mut self) -> Option<Conversation> {
        let (oldest, _) = self.open.iter().min_by_key(|(_, it)| it.latest_request)?;
        let oldest = *oldest;
        self.open.remove(&oldest)
    }
}

impl Conversation {
    pub fn new(labels: &Labels, channel: Channel, is_reported: bool) -> Self {
        Self {
            labels: labels.clone(),
            history: History::default(),
            channel,
            latest_request: 0,
            number: 0,
            opening_turns: 0,
            touched: Instant::now(),
            model: Default::default(),
            has_tools: false,
            answer: None,
            stored: VecDeque::new(),
            step: None,
            open_call: None,
            is_reported,
            opening: None,
            is_ended: false,
            has_outcome: false,
        }
    }

    pub fn is_named_in(&self, receipt: &Receipt) -> bool {
        self.channel.origin.session == receipt.session && self.channel.origin.branch == receipt.branch
    }

    /// The key of its latest receipt.
    pub fn key(&self) -> u64 {
        Keys(&self.labels).conversation(&self.channel.origin.session, self.channel.origin.branch.as_deref())
    }

    /// Marks the conversation as ended, and returns what the daemon is to be told.
    pub fn conclude(&mut self, outcome: Option<Outcome>) -> (Batch, Conclusion) {
        self.is_ended = true;
        self.has_outcome = outcome.is_some();
        (self.channel.batch(), Conclusion { outcome, answer: self.answer.clone(), model: Some(self.model.clone()) })
    }

    /// Whether the daemon has recorded the conversation, and has had no end event for it.
    pub fn is_running(&self) -> bool {
        self.is_reported && !self.is_ended
    }

    pub fn size_bytes(&self) -> usize {
        let of_reply = |it: &Reply| it.text.len() + it.calls.iter().map(|call| call.1.len()).sum::<usize>();
        let stored: usize = self.stored.iter().map(|it| it.id.len() + it.reply.as_ref().map_or(0, of_reply)).sum();
        let texts: usize = [&self.answer, &self.opening].into_iter().flatten().map(String::len).sum();
        let step = self.step.as_ref().map_or(0, rebuilt::Step::size_bytes);
        let open_call = self.open_call.as_ref().map_or(0, |it| it.action.len());
        self.history.size_bytes() + stored + texts + step + open_call + self.model.1.len()
    }
}
