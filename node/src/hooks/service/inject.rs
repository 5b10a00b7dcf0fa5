//! Builds the reply to an event: a briefing, the fixes for a failure, or a request for a lesson.

use super::{Hooks, notice};
use crate::{
    episodes::trial::{ToolCall, Trial},
    hooks::{
        event::{Event, Kind, Reply},
        session::{Entry, Offer, Session},
    },
    recall::{Audience, BUDGET, Candidate, Seen, Selection, compact::short_id, identity, needs},
};

/// A reply, and the entries that keep its parts from being repeated.
struct Draft<'a> {
    session: &'a Session,
    event: &'a Event,
    reply: Reply,
    entries: Vec<Entry>,
}

impl Hooks {
    /// The control group gets requests like any conversation, so that lessons are the only difference.
    pub(super) fn inject(&self, session: &Session, event: &Event, call: Option<&ToolCall<'_>>) -> (Reply, Vec<Entry>) {
        let mut draft = Draft { session, event, reply: Reply::default(), entries: Vec::new() };
        let context = session.context(event.subagent.as_deref());
        let mut audience = Audience {
            seen: context.seen(session.steps),
            missing: &event.missing,
            tools: &event.tools,
            loaded: &event.loaded,
            ..self.audience(session)
        };
        let task = match &event.kind {
            Kind::Prompt { text } | Kind::SubagentStart { text } => Some(text.as_str()),
            Kind::Compacted => Some(session.task.as_str()),
            // The client had no event for the start, or its reply was lost.
            Kind::Tool { .. } => (event.subagent.is_some() || context.compacted).then_some(""),
            Kind::SessionStart | Kind::TurnEnd | Kind::SessionEnd => return Default::default(),
        };
        if let Some(call @ ToolCall { errors: Some(errors), .. }) = call.filter(|_| !session.is_control()) {
            let selector = self.episodes.selector(audience.clone());
            let mut disputed = selector.disputed(errors);
            disputed.retain(|it| !context.offers.contains_key(&identity(&it.lesson)));
            disputed
                .iter()
                .for_each(|it| draft.offer(it, Some(Trial::start(it.lesson.fields(), session.steps, call)), true));
            let selection = self.give(&mut draft, selector.for_failure(call.observation, errors), Some(call));
            audience.seen.extend(selection.injected.iter().map(|it| (identity(&it.lesson), Seen::Injected)));
        }
        if let Some(task) = task.filter(|_| context.briefed_by.is_none()) {
            let loaded = if event.subagent.is_none() { event.loaded.clone() } else { Vec::new() };
            draft.entries.push(Entry::Briefed { event: event.id.clone(), loaded });
            let refusal = self.chosen_bank(&session.origin).err().filter(|_| event.subagent.is_none());
            draft.reply.notices.extend(refusal.map(|error| format!("Folklore keeps lessons on this machine: {error}")));
            if !session.is_control() {
                self.give(&mut draft, self.episodes.selector(audience).for_task(task, self.episodes.history()), None);
            }
        }
        if let Some(note) = context.request(session.steps) {
            draft.say(note);
            draft.entries.push(Entry::RequestDelivered { event: event.id.clone() });
        }
        (draft.reply, draft.entries)
    }

    /// Adds a selection to the reply. `failure` is the call that it answers.
    fn give(&self, draft: &mut Draft<'_>, mut selection: Selection, failure: Option<&ToolCall<'_>>) -> Selection {
        if let Some(block) = selection.render(BUDGET) {
            self.ingest.usage().gave_block(&selection.ids(), &block);
            draft.say(&block);
        }
        for candidate in &selection.injected {
            let trial = failure.map(|call| Trial::start(candidate.lesson.fields(), draft.session.steps, call));
            draft.offer(candidate, Some(trial.unwrap_or(Trial::Waiting)), false);
            draft.reply.notices.push(notice("recalled", &candidate.lesson));
            draft.reply.needs.extend(needs(&candidate.lesson));
        }
        let note = selection.note.iter().filter(|_| !selection.injected.is_empty());
        draft.reply.notices.extend(note.map(|note| format!("Folklore got {note}")));
        for (candidate, danger) in &selection.held {
            // Without the title, which states the fix: some agents can read these lines.
            let id = candidate.lesson.id().to_string();
            let line = format!("Folklore held [{}]: it {danger}; review it with `folklore approve`", short_id(&id));
            draft.reply.notices.push(line);
            draft.offer(candidate, None, false);
        }
        selection
    }
}

impl Draft<'_> {
    fn say(&mut self, text: &str) {
        let earlier = self.reply.context.take();
        self.reply.context = Some(earlier.map_or(text.to_owned(), |earlier| format!("{earlier}\n{text}")));
    }

    fn offer(&mut self, Candidate { lesson, bank, .. }: &Candidate, trial: Option<Trial>, withheld: bool) {
        let (event, step) = (self.event.id.clone(), self.session.steps);
        let offer = Offer { lesson: lesson.id(), bank: *bank, event, trial, step, compacted: false, withheld };
        self.entries.push(Entry::Offer { identity: identity(lesson), offer });
    }
}
