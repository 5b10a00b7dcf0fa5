//! Builds the reply to an event: a briefing, the lessons for a phrase, a failure or a file, similar lessons, and a
//! request or an invitation.

mod checkouts;

use std::collections::BTreeMap;

use folklore_protocol::BankId;
use folklore_store::sameness::identity;

use super::{Conversations, invitation, notice, uses};
use crate::{
    api::{Answer, TimeMs, short_id},
    conversations::{
        event::{Event, Kind, Reply},
        session::{Entry, Offer, Session},
    },
    learning::episodes::trial::{ToolCall, Trial},
    privacy::sanitize::{INVITATION_START, RETRACTION_START},
    recall::{Activity, Audience, BUDGET, Candidate, Seen, Selection, compact, needs, results::TrialRun},
    scope::PATHS_TAG,
};

const CHARS_PER_TOKEN: usize = 4;

/// A reply, and the entries that keep its parts from being repeated.
struct Draft<'a> {
    session: &'a Session,
    event: &'a Event,
    reply: Reply,
    entries: Vec<Entry>,
}

impl Conversations {
    /// The control group gets requests like any conversation, so that lessons are the only difference.
    pub(super) fn inject(&self, session: &Session, event: &Event, call: Option<&ToolCall<'_>>) -> (Reply, Vec<Entry>) {
        let mut draft = Draft { session, event, reply: Reply::default(), entries: Vec::new() };
        let context = session.context(event.subagent.as_deref());
        let mut audience = Audience {
            seen: context.seen(session.steps),
            missing: &event.missing,
            os: event.origin.os,
            tools: &event.tools,
            loaded: &event.loaded,
            ..self.audience(session)
        };
        // A sandbox may have one prompt, which can come before its hooks start or its first fetch ends.
        let team = audience.bank.and_then(|bank| self.mailboxes.of_bank(&bank));
        let is_sandbox = !event.origin.unattended && team.is_some_and(|team| team.settings.ci);
        let task = match &event.kind {
            Kind::Prompt { text } | Kind::SubagentStart { text } => Some(text.as_str()),
            Kind::Compacted => Some(session.task.as_str()),
            // The client had no event for the start, or its reply was lost.
            Kind::Tool { .. } if event.subagent.is_some() || context.compacted => Some(""),
            // The reply to the prompt was late, or the prompt was queued or dropped.
            Kind::Tool { .. } if is_sandbox || context.missed_briefing || !session.task.is_empty() => {
                Some(session.task.as_str())
            }
            Kind::Tool { .. } => None,
            Kind::SessionStart | Kind::TurnEnd | Kind::SessionEnd => return Default::default(),
        };
        if is_sandbox && let Some(bank) = audience.bank {
            self.retract_removed(&mut draft, bank);
        }
        if let Some(call) = call
            && !session.is_control()
        {
            let selection = self.answer_call(&mut draft, audience.clone(), call);
            audience.seen.extend(selection.injected.iter().map(|it| (identity(&it.lesson), Seen::Injected)));
        }
        if let Some(task) = task
            && context.briefed_by.is_none()
        {
            self.brief(&mut draft, audience.clone(), task);
        } else if let Kind::Prompt { text } = &event.kind
            && !session.is_control()
        {
            let late = self.brief_on_arrivals(&mut draft, &audience, "");
            audience.seen.extend(late.injected.iter().map(|it| (identity(&it.lesson), Seen::Injected)));
            let selection = self.episodes.selector(audience.clone()).for_later_prompt(text);
            self.give_unless_own(&mut draft, selection, None);
        } else if is_sandbox && !session.is_control() {
            self.brief_on_arrivals(&mut draft, &audience, task.unwrap_or_default());
        }
        if !session.is_control() {
            self.answer_paths(&mut draft, audience.clone(), None);
            self.answer_checkouts(&mut draft, &audience, call);
            self.answer_activity(&mut draft, audience, call);
        }
        if let (Kind::Prompt { text }, None) = (&event.kind, &event.subagent) {
            self.episodes.note_prompt(text);
        }
        if !event.read_only {
            self.ask(&mut draft);
        }
        (draft.reply, draft.entries)
    }

    /// Adds the requests to teach and to rate that are due.
    fn ask(&self, draft: &mut Draft<'_>) {
        let Draft { session, event, .. } = *draft;
        if let Some(note) = session.context(event.subagent.as_deref()).request(session.steps) {
            draft.say(note);
            draft.entries.push(Entry::RequestDelivered { event: event.id.clone() });
        }
        if self.settings.ask
            && let Some(text) = invitation::due(session, event, &draft.entries)
        {
            draft.say(&format!("{INVITATION_START} {text}"));
            draft.entries.push(Entry::Invited { event: event.id.clone() });
        }
        if self.settings.ask
            && let Some(text) = invitation::report_request(session, event, &draft.entries, self.ingest.library())
        {
            draft.say(&format!("{INVITATION_START} {text}"));
        }
    }

    /// Takes back the bank's lessons that the agent was given, and would no longer be given.
    fn retract_removed(&self, draft: &mut Draft<'_>, bank: BankId) {
        let Draft { session, event, .. } = *draft;
        let mut ids = Vec::new();
        for (identity, offer) in &session.context(event.subagent.as_deref()).offers {
            if !self.ingest.is_same_bank(&bank, &offer.bank) || !offer.was_injected() || offer.retracted_by.is_some() {
                continue;
            }
            if !self.ingest.catalogue().assess(&offer.bank, &offer.lesson).is_some_and(|it| it.injectable(false)) {
                ids.push(format!("[{}]", short_id(&offer.lesson.to_string())));
                let offer = Offer { retracted_by: Some(event.id.clone()), ..offer.clone() };
                draft.entries.push(Entry::Offer { identity: identity.clone(), offer });
            }
        }
        if !ids.is_empty() {
            // Without their text, which may have been erased.
            let ids = ids.join(", ");
            draft
                .say(&format!("{RETRACTION_START} Disregard {ids}, which the team has removed, replaced or disputed."));
            draft.reply.notices.push(format!("Folklore took back {ids}"));
        }
    }

    fn brief(&self, draft: &mut Draft<'_>, audience: Audience<'_>, task: &str) {
        let Draft { session, event, .. } = *draft;
        let is_main = event.subagent.is_none();
        let loaded = if is_main { event.loaded.clone() } else { Vec::new() };
        draft.entries.push(Entry::Briefed { event: event.id.clone(), loaded });
        if is_main && let Err(error) = self.chosen_bank(&session.origin) {
            draft.reply.notices.push(format!("Folklore keeps lessons on this machine: {error}"));
        }
        if session.is_control() {
            return;
        }
        let selection = self.episodes.selector(audience).for_task(task);
        self.give(draft, selection, None);
    }

    /// Gives the team's lessons that belong in the briefing but arrived after it. That happens when the daemon has just
    /// started, and its first sync is still running.
    fn brief_on_arrivals(&self, draft: &mut Draft<'_>, audience: &Audience<'_>, task: &str) -> Selection {
        let team = audience.bank.and_then(|bank| self.mailboxes.of_bank(&bank));
        let arrived = team.map(|team| team.arrived_since(TimeMs(draft.session.began_ms))).unwrap_or_default();
        if arrived.is_empty() {
            return Selection::default();
        }
        let newcomer = Audience { seen: BTreeMap::new(), ..audience.clone() };
        let mut selection = self.episodes.selector(newcomer).for_task(task);
        let is_missed =
            |it: &Candidate| arrived.contains(&it.lesson.id()) && !audience.seen.contains_key(&identity(&it.lesson));
        selection.injected.retain(is_missed);
        selection.held.retain(|(candidate, _)| is_missed(candidate));
        self.give_unless_own(draft, selection, None)
    }

    /// Gives the lessons for a tool call: those for its failure, and those that have a phrase in it.
    fn answer_call(&self, draft: &mut Draft<'_>, audience: Audience<'_>, call: &ToolCall<'_>) -> Selection {
        let selector = self.episodes.selector(audience);
        let Some(errors) = call.analysis.as_failure() else {
            if uses::is_teaching(call.action) {
                return Selection::default();
            }
            let selection = selector.for_step(call.action, call.observation);
            return self.give_unless_own(draft, selection, None);
        };
        let offers = &draft.session.context(draft.event.subagent.as_deref()).offers;
        for disputed in selector.disputed(errors).iter().filter(|it| !offers.contains_key(&identity(&it.lesson))) {
            let trial = Trial::start(disputed.lesson.fields(), draft.session.steps, call);
            draft.offer(disputed, Offer { withheld: true, ..draft.new_offer(disputed, Some(trial)) });
        }
        self.give_unless_own(draft, selector.for_failure(call.observation, errors), Some(call))
    }

    /// Gives the lessons for the files that the agent works on, apart from those that the reply has already.
    /// `files` are those in another checkout than the event's own.
    fn answer_paths(&self, draft: &mut Draft<'_>, mut audience: Audience<'_>, files: Option<&[String]>) {
        if !self.ingest.catalogue().has_tagged(&[PATHS_TAG]) && !self.ingest.library().has_query_only_bank() {
            return;
        }
        let files = files.map_or_else(|| draft.event.touched_paths(), <[String]>::to_vec);
        draft.mark_offers(&mut audience);
        let selection = self.episodes.selector(Audience { files: &files, ..audience }).for_files();
        self.give_unless_own(draft, selection, None);
    }

    /// Gives the lessons that are similar to a prompt, a command or a plan, while the agent's budget for them lasts.
    fn answer_activity(&self, draft: &mut Draft<'_>, mut audience: Audience<'_>, call: Option<&ToolCall<'_>>) {
        let Draft { session, event, .. } = *draft;
        let budget = self.settings.search_tokens.saturating_mul(CHARS_PER_TOKEN);
        let mut room = budget.saturating_sub(session.context(event.subagent.as_deref()).searched_chars());
        // The searches for other checkouts may have added to this reply already.
        for entry in &draft.entries {
            if let Entry::Offer { offer, .. } = entry {
                room = room.saturating_sub(offer.searched_chars.unwrap_or(0));
            }
        }
        if room == 0 {
            return;
        }
        let activity = match (&event.kind, call) {
            (Kind::Prompt { text } | Kind::SubagentStart { text }, _) => Some(Activity::Prompt(text.clone())),
            // A lesson that comes with a failure would be taken for its fix.
            (_, Some(call)) if call.analysis.as_failure().is_none() && !uses::calls_folklore(call.action) => {
                Activity::of_call(call.action, event.tools.is_empty())
            }
            _ => None,
        };
        let Some(activity) = activity else { return };
        draft.mark_offers(&mut audience);
        let selection = self.episodes.selector(audience).for_activity(&activity, room);
        self.give_unless_own(draft, selection, None);
    }

    /// Like [`Self::give`], without the lessons that this agent has just written itself.
    fn give_unless_own(
        &self,
        draft: &mut Draft<'_>,
        mut selection: Selection,
        failure: Option<&ToolCall<'_>>,
    ) -> Selection {
        let Draft { session, event, .. } = *draft;
        let subagent = event.subagent.as_deref();
        if !session.context(subagent).compacted {
            selection.injected.retain(|it| !uses::is_own(session, subagent, &it.lesson));
        }
        self.give(draft, selection, failure)
    }

    /// Adds a selection to the reply. `failure` is the call that it answers.
    fn give(&self, draft: &mut Draft<'_>, mut selection: Selection, failure: Option<&ToolCall<'_>>) -> Selection {
        if draft.event.origin.unattended {
            // A gateway's project is only a name, with no repository behind it.
            selection.projects.clear();
        }
        self.withhold(draft, &mut selection);
        if let Some(block) = selection.render(BUDGET) {
            self.ingest.usage().gave_block(&selection.ids(), &block);
            draft.say(&block);
            // Mixed steps get the lessons of two projects, and the hook searches only one checkout.
            if !draft.event.origin.is_mixed() {
                draft.reply.anchors.extend(selection.anchors());
            }
        }
        for candidate in &selection.injected {
            let trial = failure.map(|call| Trial::start(candidate.lesson.fields(), draft.session.steps, call));
            let phrase = selection.phrases.get(&candidate.lesson.id()).cloned();
            let searched_chars = selection.is_by_similarity.then(|| compact::size(candidate.lesson.fields()));
            let offer =
                Offer { phrase, searched_chars, ..draft.new_offer(candidate, Some(trial.unwrap_or(Trial::Waiting))) };
            draft.offer(candidate, offer);
            draft.reply.notices.push(notice("recalled", &candidate.lesson));
            draft.reply.needs.extend(needs(&candidate.lesson));
        }
        if let Some(note) = &selection.note {
            draft.reply.notices.push(format!("Folklore got {note}"));
        }
        for (candidate, danger) in &selection.held {
            if self.is_news(draft, candidate) {
                // Without the title, which states the fix: some agents can read these lines.
                let id = candidate.lesson.id().to_string();
                let line = format!("Folklore held [{}]: it {danger}; review it with `folklore approve`", short_id(&id));
                draft.reply.notices.push(line);
            }
            draft.offer(candidate, draft.new_offer(candidate, None));
        }
        selection
    }

    /// Drops the lessons that a trial denies to the conversation.
    fn withhold(&self, draft: &Draft<'_>, selection: &mut Selection) {
        if selection.in_trials.is_empty() && selection.stopped.is_empty() {
            return;
        }
        let given: Vec<_> = draft.session.given().into_iter().map(|(_, lesson)| lesson).collect();
        let run = TrialRun { key: self.run_key(draft.session), given: &given };
        selection.withhold(self.ingest.library(), &run, BUDGET);
    }

    /// Whether the user has yet to be told about a held lesson. Notes that this reply tells them.
    fn is_news(&self, draft: &Draft<'_>, held: &Candidate) -> bool {
        let announced = self.approvals.announced();
        let id = held.lesson.id();
        if announced.contains(&id) {
            return false;
        }
        let has_reader = !draft.event.origin.unattended && draft.event.subagent.is_none();
        if has_reader && let Err(error) = announced.insert_unsynced(&id) {
            tracing::warn!(%error, "a held lesson will be announced again");
        }
        true
    }

    /// Lets the held lessons of a reply that was lost or replaced be announced again.
    pub(super) fn unannounce_held(&self, session: &Session, event: &Event) -> Answer<()> {
        let offers = session.context(event.subagent.as_deref()).offers.values();
        for offer in offers.filter(|offer| offer.event == event.id && offer.trial.is_none()) {
            self.approvals.announced().remove_unsynced(&offer.lesson)?;
        }
        Ok(())
    }
}

impl Draft<'_> {
    fn say(&mut self, text: &str) {
        let earlier = self.reply.context.take();
        self.reply.context = Some(earlier.map_or(text.to_owned(), |earlier| format!("{earlier}\n{text}")));
    }

    /// Notes in `audience` the lessons that the reply has already.
    fn mark_offers(&self, audience: &mut Audience<'_>) {
        for entry in &self.entries {
            if let Entry::Offer { identity, offer } = entry {
                let seen = if offer.was_injected() { Seen::Injected } else { Seen::Held };
                audience.seen.insert(identity.clone(), seen);
            }
        }
    }

    fn new_offer(&self, candidate: &Candidate, trial: Option<Trial>) -> Offer {
        Offer {
            lesson: candidate.lesson.id(),
            bank: candidate.bank,
            event: self.event.id.clone(),
            trial,
            step: self.session.steps,
            compacted: false,
            withheld: false,
            phrase: None,
            searched_chars: None,
            retracted_by: None,
        }
    }

    fn offer(&mut self, candidate: &Candidate, offer: Offer) {
        self.entries.push(Entry::Offer { identity: identity(&candidate.lesson), offer });
    }
}
