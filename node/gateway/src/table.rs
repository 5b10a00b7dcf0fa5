//! The conversations in the gateway's memory, and the search for the one that a call belongs to.
//!
//! The table is a cache. Whatever it does not know for certain is looked up in the daemon's receipts.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    time::Duration,
};

use super::{
    call::{Call, Earlier},
    conversation::Conversation,
    history::{Additions, History, Relation, RequestState},
    labels::Labels,
    rebuilt::{Step, with_action},
};
use folklore_events::{FoundReceipt, Receipt, text_id};
use folklore_formats::turns::Turn;

/// The time after a rebuilt prompt within which an unnamed run's next step can come.
const MAX_STEP_TIME: Duration = Duration::from_secs(300);
/// The conversations whose latest step a rebuilt prompt is compared with.
const MAX_COMPARED_STEPS: usize = 512;

#[derive(Default)]
pub(crate) struct Table {
    /// By id. A conversation has the id of its first request.
    open: BTreeMap<u64, Conversation>,
    /// The hash of each conversation's run name, and its id.
    by_run: BTreeSet<(u64, u64)>,
    /// The hash of each conversation's session, and its id.
    by_session: BTreeSet<(u64, u64)>,
    /// Each conversation's latest request, and its id.
    by_request: BTreeSet<(u64, u64)>,
    /// The conversations that the [agenda](crate::agenda) has not seen in their present state.
    changed: HashSet<u64>,
    last_id: u64,
}

/// A receipt, and the position of its reply in the request.
pub(crate) struct Anchor {
    pub found: FoundReceipt,
    pub reply: usize,
}

/// A conversation that a call may belong to. The better of two candidates is the greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Candidate {
    pub is_certain: bool,
    pub relation: Relation,
    shared_turns: usize,
    pub id: u64,
}

/// A call's place in its conversation.
pub(crate) struct Position {
    /// The conversation that the call continues or branches from, if the table has it.
    pub known: Option<u64>,
    pub is_branch: bool,
    /// The history with this call.
    pub history: History,
    /// The position of the first turn that is new.
    pub new_from: usize,
    /// The number of requests before this one.
    pub earlier_requests: u64,
    /// Whether the client has dropped turns with added text.
    pub is_compacted: bool,
}

impl Table {
    /// An id for a request. Later requests get higher ones.
    pub fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub fn insert(&mut self, id: u64, conversation: Conversation) {
        self.by_run.insert((conversation.labels.run_hash(), id));
        self.by_session.insert((text_id(&conversation.channel.origin.session), id));
        self.by_request.insert((conversation.latest_request, id));
        self.changed.insert(id);
        self.open.insert(id, conversation);
    }

    pub fn remove(&mut self, id: u64) -> Option<Conversation> {
        let conversation = self.open.remove(&id)?;
        self.by_run.remove(&(conversation.labels.run_hash(), id));
        self.by_session.remove(&(text_id(&conversation.channel.origin.session), id));
        self.by_request.remove(&(conversation.latest_request, id));
        self.changed.insert(id);
        Some(conversation)
    }

    pub fn get(&self, id: u64) -> Option<&Conversation> {
        self.open.get(&id)
    }

    /// To change a conversation's labels, session or latest request, remove it and insert it again.
    pub fn get_mut(&mut self, id: u64) -> Option<&mut Conversation> {
        self.changed.insert(id);
        self.open.get_mut(&id)
    }

    pub fn len(&self) -> usize {
        self.open.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = (u64, &Conversation)> {
        self.open.iter().map(|(id, conversation)| (*id, conversation))
    }

    /// The ids of the conversations that were inserted, changed or removed since the last call.
    pub fn take_changed(&mut self) -> HashSet<u64> {
        std::mem::take(&mut self.changed)
    }

    /// The conversations of a session with their ids, the oldest first.
    pub fn in_session<'a>(&'a self, session: &'a str) -> impl Iterator<Item = (u64, &'a Conversation)> {
        let key = text_id(session);
        let ids = self.by_session.range((key, 0)..=(key, u64::MAX));
        ids.filter_map(|(_, id)| Some((*id, self.open.get(id)?)))
            .filter(move |(_, it)| it.channel.origin.session == session)
    }

    /// Lets `change` work on all conversations of the receipt's run, within the limits of [`Self::get_mut`].
    pub fn with_run<T>(&mut self, run: &Receipt, change: impl FnOnce(&mut [&mut Conversation]) -> T) -> T {
        let in_run = self.in_session(&run.session).filter(|(_, it)| it.is_in_run_of(run));
        let ids: Vec<u64> = in_run.map(|(id, _)| id).collect();
        let mut taken: Vec<(u64, Conversation)> = ids.iter().filter_map(|id| self.open.remove_entry(id)).collect();
        let result = change(&mut Vec::from_iter(taken.iter_mut().map(|(_, conversation)| conversation)));
        self.open.extend(taken);
        self.changed.extend(ids);
        result
    }

    /// The conversations whose response `id` runs in the background.
    pub fn awaiting_response(&self, id: &str, labels: &Labels) -> Vec<u64> {
        let awaits = |it: &Conversation| it.stored.iter().any(|stored| stored.reply.is_none() && stored.id == id);
        self.iter().filter(|(_, it)| awaits(it) && labels.is_caller_of(&it.labels)).map(|(id, _)| id).collect()
    }

    /// The conversations that a request with these labels can continue, with their ids, the newest first.
    pub fn continued_by<'a>(&'a self, labels: &'a Labels) -> impl Iterator<Item = (u64, &'a Conversation)> {
        // Conversations without a name may fill the table, and are found faster by a scan.
        let candidates: Box<dyn Iterator<Item = (&'a u64, &'a Conversation)> + 'a> = if labels.run.is_some() {
            let run = labels.run_hash();
            let ids = self.by_run.range((run, 0)..=(run, u64::MAX)).rev();
            Box::new(ids.filter_map(move |(_, id)| self.open.get_key_value(id)))
        } else {
            Box::new(self.open.iter().rev())
        };
        candidates.filter(move |(_, it)| labels.continues(&it.labels)).map(|(id, it)| (*id, it))
    }

    /// The history of a response that the server keeps.
    pub fn stored_response(&self, id: &str, labels: &Labels) -> Option<Earlier> {
        self.open.iter().rev().filter(|(_, it)| labels.is_caller_of(&it.labels)).find_map(|(conversation, it)| {
            let stored = it.stored.iter().rfind(|stored| stored.id == id)?;
            let marks = it.history.marks.get(..stored.turns)?.to_vec();
            Some(Earlier {
                conversation: Some(*conversation),
                marks,
                reply: Some(stored.reply.clone()?),
                has_tools: it.has_tools,
                has_program_calls: stored.has_program_calls,
            })
        })
    }

    /// The conversations that a rebuilt prompt with these labels can continue, each with its id and its latest step.
    fn latest_steps<'a>(&'a self, labels: &'a Labels) -> impl Iterator<Item = (u64, &'a Conversation, &'a Step)> {
        let is_waiting =
            |it: &Conversation| !it.has_outcome && (labels.run.is_some() || it.touched.elapsed() < MAX_STEP_TIME);
        let steps = self.continued_by(labels).filter_map(|(id, it)| Some((id, it, it.step.as_ref()?)));
        steps.filter(move |(_, it, _)| is_waiting(it)).take(MAX_COMPARED_STEPS)
    }

    /// Joins a call without history to the conversation whose next step it is, if there is one.
    pub fn find_rebuilt(&self, call: &mut Call<'_>) {
        let Some(prompt) = call.prompt.clone() else { return self.find_retried(call) };
        let ranked = self.latest_steps(call.labels).filter_map(|(id, it, step)| {
            let likeness = step.likeness(&prompt, call.labels.run.is_some())?;
            // Parallel attempts at one task may have taken the same steps so far.
            let is_free = it.history.state != RequestState::InFlight;
            Some((likeness, is_free, id))
        });
        let Some((.., id)) = ranked.max() else { return };
        let Conversation { step: Some(step), history, .. } = &self.open[&id] else { return };
        if let Some(marks) = history.marks.get(..step.turns) {
            call.continue_step(id, marks.to_vec(), step.reply.clone(), &step.result(&prompt));
        }
    }

    /// Joins a call that repeats a step's prompt and reply, and then complains about that reply.
    fn find_retried(&self, call: &mut Call<'_>) {
        if call.first > 0 || call.dropped.is_some() || call.outline.replies.is_empty() {
            return;
        }
        let is_retried =
            |step: &Step| step.prompt.mark == call.outline.marks[0] && (step.is_later || step.action().is_empty());
        let found = self.latest_steps(call.labels).find(|(.., step)| is_retried(step));
        let Some((id, conversation, step)) = found.filter(|_| !call.ends_with_page()) else { return };
        call.prompt = Some(step.prompt.clone());
        call.is_retry = true;
        // After a first step, the request has the conversation's whole history, and is placed like any other.
        if step.is_later
            && let Some(marks) = conversation.history.marks.get(..step.turns)
        {
            let complaint = call.last_text().unwrap_or_default().to_owned();
            call.continue_step(id, marks.to_vec(), with_action(step.reply.clone(), String::new()), &complaint);
        }
    }

    /// Whether a browser agent's program makes the call beside the agent's steps, such as to judge its run.
    pub fn is_side_call(&self, call: &Call<'_>) -> bool {
        let Some(prompt) = &call.prompt else { return false };
        let Labels { outcome, is_task, .. } = call.labels;
        if call.conversation.is_some() || call.offers_tools || outcome.is_some() || is_task.is_some() {
            return false;
        }
        self.latest_steps(call.labels).any(|(_, it, step)| !it.is_closed && step.is_accompanied_by(prompt))
    }

    /// Joins a call to the conversation whose latest action it has left out, if it ends with that action's error.
    pub fn find_dropped(&self, call: &mut Call<'_>) {
        let Some(text) = call.last_text() else { return };
        let marks = &call.outline.marks;
        let last = marks.len() - 1;
        let ends_with_prompt = matches!(call.turn(last), Some(Turn::Prompt(..)));
        let failure = |it: &Conversation| {
            let open_call = it.open_call.as_ref()?;
            let known = &it.history.marks;
            if known.len() == marks.len() && known[..last] == marks[..last] {
                // The client has left out the whole reply.
                open_call.failure_after(text)
            } else if ends_with_prompt && known.len() + 2 == marks.len() && marks.starts_with(known) {
                // The client has kept the reply's text.
                open_call.failure(text)
            } else {
                None
            }
        };
        let found = self.continued_by(call.labels).find_map(|(id, it)| Some((id, failure(it)?)));
        if let Some((id, failure)) = found {
            call.conversation = Some(id);
            call.dropped = Some(failure);
            call.prompt = None;
        }
    }

    /// The conversation that is most like the call's.
    pub fn closest(&self, call: &Call<'_>) -> Option<Candidate> {
        match call.conversation {
            Some(id) => Candidate::of(call, id, self.open.get(&id)?),
            None => self.continued_by(call.labels).filter_map(|(id, it)| Candidate::of(call, id, it)).max(),
        }
    }

    /// Whether the call's conversation has offered tools. `None` if it has no earlier request.
    pub fn has_offered_tools(&self, call: &Call<'_>, anchor: Option<&Anchor>) -> Option<bool> {
        match anchor {
            Some(anchor) => Some(anchor.found.receipt.has_tools),
            None => self.closest(call).map(|closest| self.open[&closest.id].has_tools),
        }
    }

    /// Places a call by its receipt, unless the table knows better or there is none.
    pub fn locate(&self, call: &Call<'_>, anchor: Option<&Anchor>) -> Position {
        let closest = self.closest(call);
        if let Some(anchor) = anchor
            && !closest.is_some_and(|closest| self.knows_more(closest, call, anchor))
        {
            return self.locate_by_receipt(call, anchor);
        }
        let Some(Candidate { relation, id, .. }) = closest else {
            // The call's receipt may still be on its way to the daemon, so a retry must look for it again.
            let history = History {
                follows: None,
                may_lack_text: call.outline.is_signed(),
                ..History::new(&call.outline, Additions::new())
            };
            return Position {
                known: None,
                is_branch: false,
                history,
                new_from: 0,
                earlier_requests: 0,
                is_compacted: false,
            };
        };
        let known = &self.open[&id];
        let (history, new_from) = match call.dropped {
            // Only the last turn differs, and it keeps its text.
            Some(_) => (known.history.next(&call.outline, known.history.additions.clone()), call.outline.marks.len()),
            None => known.history.followed_by(&call.outline, relation),
        };
        let is_branch = relation == Relation::Branch;
        let is_compacted = !is_branch && history.additions.len() < known.history.additions.len();
        let is_repeated = known.history.marks == history.marks;
        let earlier_requests = if is_repeated { known.requests.saturating_sub(1) } else { known.requests };
        Position { known: Some(id), is_branch, history, new_from, earlier_requests, is_compacted }
    }

    /// Whether the table is ahead of the receipt. A client that both trims and rewrites its history leaves only an
    /// early receipt to find.
    fn knows_more(&self, closest: Candidate, call: &Call<'_>, anchor: &Anchor) -> bool {
        let is_of_earlier_reply = anchor.reply + 1 < call.outline.fresh_from();
        is_of_earlier_reply
            && !call.outline.is_signed()
            && closest.relation != Relation::Branch
            && self.open[&closest.id].requests >= anchor.found.receipt.number
    }

    fn locate_by_receipt(&self, call: &Call<'_>, Anchor { found, reply }: &Anchor) -> Position {
        let receipt = &found.receipt;
        let known = self.in_session(&receipt.session).filter(|(_, it)| it.is_named_in(receipt)).last();
        // A gateway that joins a conversation during an outage numbers its requests from the start.
        let is_behind = |it: &Conversation| {
            let marks = &it.history.marks;
            (1..=*reply).contains(&marks.len()) && call.outline.marks.starts_with(marks)
        };
        let was_continued = known.is_some_and(|(_, it)| it.requests > receipt.number && !is_behind(it));
        let is_branch = was_continued || receipt.run != call.labels.run_hash();
        let history = History::from_receipt(&call.outline, *reply, found);
        let is_kept_by_server = call.request.continues.is_some();
        let has_lost_text = history.additions.values().flatten().count() < receipt.added.len();
        Position {
            known: known.map(|(id, _)| id),
            is_branch,
            history,
            new_from: reply + 1,
            earlier_requests: receipt.number,
            is_compacted: has_lost_text && !is_branch && !is_kept_by_server,
        }
    }

    /// The conversation that was idle longest.
    pub fn oldest(&self) -> Option<u64> {
        self.by_request.first().map(|(_, id)| *id)
    }
}

impl Candidate {
    fn of(call: &Call<'_>, id: u64, conversation: &Conversation) -> Option<Self> {
        if call.dropped.is_some() {
            return Some(Self { is_certain: true, relation: Relation::Repeated, shared_turns: 0, id });
        }
        let history = &conversation.history;
        let (relation, shared_turns) = history.relate(&call.outline)?;
        // Conversations that share only their first request, perhaps with examples in it, are not related.
        let shares_only_opening = match relation {
            Relation::Branch => shared_turns <= conversation.opening_turns,
            // The model has answered as the last example does.
            Relation::TrimmedWithReply => {
                let examples = &call.outline.marks[..call.outline.fresh_from()];
                examples.len() < conversation.opening_turns && history.marks.starts_with(examples)
            }
            Relation::Repeated => conversation.is_closed && conversation.requests == 1,
            _ => false,
        };
        if shares_only_opening {
            return None;
        }
        let is_certain = call.conversation.is_some() || history.is_certain(&call.outline, relation);
        // A guess must not put another conversation's text into a plain call, or before signed thinking.
        let is_harmless = call.is_followed && !call.outline.is_signed();
        let may_guess = is_harmless || relation == Relation::Retried || history.shares_signature(&call.outline);
        (is_certain || may_guess).then_some(Self { is_certain, relation, shared_turns, id })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        dropped::{LastText, OpenCall},
        testing::{additions, conversation, history, labels, with_call},
    };

    #[derive(Debug, PartialEq)]
    enum Placed {
        New,
        /// The position of the first new turn.
        Continues(usize),
        Branches(usize),
    }

    /// One conversation, which began with "a", and whose second request "a B c" was answered with "D".
    fn table() -> Table {
        let mut known = conversation(&labels(&[]));
        known.history = history("a B c", "D");
        known.opening_turns = 1;
        known.requests = 2;
        let mut table = Table { last_id: 2, ..Table::default() };
        table.insert(1, known);
        table
    }

    fn locate(table: &Table, turns: &str, labels: &Labels, anchor: Option<&Anchor>) -> Position {
        with_call(turns, labels, |call| {
            call.is_followed = labels.is_task != Some(false);
            table.locate(call, anchor)
        })
    }

    fn placed(position: &Position) -> Placed {
        match position.known {
            None => Placed::New,
            Some(_) if position.is_branch => Placed::Branches(position.new_from),
            Some(_) => Placed::Continues(position.new_from),
        }
    }

    #[test]
    fn a_call_continues_a_conversation_or_branches_from_it() {
        for (turns, expected) in [
            ("a B c D e", Placed::Continues(3)),
            ("a B c X e", Placed::Continues(3)),
            ("c D e", Placed::Continues(2)),
            ("a B x", Placed::Branches(2)),
            // Only the first request is the same.
            ("a X y", Placed::New),
            ("a", Placed::New),
        ] {
            assert_eq!(placed(&locate(&table(), turns, &labels(&[]), None)), expected, "{turns}");
        }
    }

    #[test]
    fn another_run_project_or_caller_has_its_own_conversations() {
        let other_caller = Labels::take(&mut Default::default(), Some("token")).unwrap();
        for labels in [labels(&[("folklore-run", "other")]), labels(&[("folklore-project", "other")]), other_caller] {
            assert_eq!(placed(&locate(&table(), "a B c D e", &labels, None)), Placed::New, "{labels:?}");
        }
    }

    #[test]
    fn conversations_are_found_by_their_run_and_evicted_by_their_latest_request() {
        let named = |run| labels(&[("folklore-run", run)]);
        let ids = |table: &Table, labels: Labels| Vec::from_iter(table.continued_by(&labels).map(|(id, _)| id));
        let mut table = Table::default();
        for (id, labels, latest_request) in
            [(1, named("a"), 5), (2, named("b"), 6), (3, named("a"), 3), (4, labels(&[]), 4)]
        {
            table.insert(id, Conversation { latest_request, ..conversation(&labels) });
        }
        assert_eq!(ids(&table, named("a")), [3, 1]);
        assert_eq!(ids(&table, labels(&[])), [4]);
        for expected in [3, 4, 1, 2] {
            assert_eq!(table.oldest(), Some(expected));
            assert!(table.remove(expected).is_some());
        }
        assert!(table.by_run.is_empty() && table.by_session.is_empty() && table.by_request.is_empty());
    }

    #[test]
    fn a_plain_call_is_never_placed_by_a_guess() {
        let plain = labels(&[("folklore-task", "false")]);
        for (turns, expected) in
            [("a B c D e", Placed::Continues(3)), ("a B c X e", Placed::New), ("a B x", Placed::New)]
        {
            assert_eq!(placed(&locate(&table(), turns, &plain, None)), expected, "{turns}");
        }
    }

    #[test]
    fn a_repeated_request_is_counted_once() {
        for (turns, earlier_requests) in [("a B c", 1), ("a B c D e", 2)] {
            assert_eq!(locate(&table(), turns, &labels(&[]), None).earlier_requests, earlier_requests, "{turns}");
        }
    }

    #[test]
    fn dropping_a_turn_with_added_text_is_a_compaction() {
        for (text_at, turns, is_compacted) in [(0, "c D e", true), (2, "c D e", false), (2, "a B x", false)] {
            let mut table = table();
            table.open.get_mut(&1).unwrap().history.additions = additions(&[text_at]);
            assert_eq!(locate(&table, turns, &labels(&[]), None).is_compacted, is_compacted, "{text_at}: {turns}");
        }
    }

    #[test]
    fn a_receipt_places_a_call_unless_the_table_knows_more() {
        // The receipt's request, and the position of its reply.
        for (number, reply, turns, expected) in [
            // Another gateway has served the third request.
            (3, 5, "a B c D e F g", Placed::Continues(6)),
            // The client has gone back to the first reply.
            (1, 1, "a B x", Placed::Branches(2)),
            // The client has rewritten the second reply, so only the first has a receipt.
            (1, 1, "a B c X e", Placed::Continues(3)),
        ] {
            let receipt = Receipt { session: "session".into(), number, ..Receipt::default() };
            let anchor = Anchor { found: FoundReceipt { key: 0, receipt, texts: BTreeMap::new() }, reply };
            assert_eq!(placed(&locate(&table(), turns, &labels(&[]), Some(&anchor))), expected, "{turns}");
        }
    }

    #[test]
    fn an_error_without_its_call_belongs_to_the_latest_action() {
        let mut table = table();
        table.open.get_mut(&1).unwrap().open_call = Some(OpenCall { before: LastText::of("c"), action: "make".into() });
        for (turns, action) in [
            ("a B c\nError:\nmissing", Some("make")),
            ("a B c D Error:\nmissing", Some("make")),
            ("a B c\nthanks", None),
            ("a B x\nError:\nmissing", None),
        ] {
            with_call(turns, &labels(&[]), |call| {
                table.find_dropped(call);
                assert_eq!(call.dropped.as_ref().map(|failure| failure.action.as_str()), action, "{turns}");
            });
        }
    }
}
