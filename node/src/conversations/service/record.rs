//! Records an event, and finds what to learn from it: ratings, episodes, and at the end of a turn the rules' lessons.

use folklore_fixes::{Progress, corrections};
use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_store::{
    bank::BankInfo,
    run::{Run, Step},
};

use super::{
    Conversations,
    follow_up::{FollowUp, Learning},
    logged,
    reflect::PART_STEPS,
};
use crate::{
    api::{Answer, ApiError, Reason},
    banks::engine::local_bank,
    conversations::{
        event::{Event, Kind, Origin},
        journal::Journal,
        session::{Entry, Offer, PROMPT_ACTION, Session},
    },
    learning::episodes::{Deferred, Episodes, MAX_REQUESTS, Scene, Watch, trial::ToolCall},
    privacy::run_policy::RunPolicy,
    recall::{Audience, kind_of_work::adds_work},
    stats::usage::Row,
};

impl Conversations {
    /// Writes an event to its journal, without a wait for the disk. Idempotent.
    pub(super) fn record(&self, journal: &mut Journal, event: &Event, call: Option<&ToolCall<'_>>) -> Answer<FollowUp> {
        let mut follow_up = FollowUp::of(event.origin.run_id());
        if !matches!(event.kind, Kind::SessionStart | Kind::TurnEnd | Kind::SessionEnd) {
            self.begin(journal, &event.origin, &follow_up.writes)?;
        }
        self.record_context(journal, event)?;
        if let Some(tag) = &event.work
            && journal.exists()
            && adds_work(&journal.session().work, tag)
        {
            append(journal, event, vec![Entry::Work { tag: tag.clone() }])?;
        }
        if let Some(outcome) = event.outcome
            && outcome != Outcome::Unknown
            && journal.exists()
            && journal.session().outcome != Some(outcome)
        {
            append(journal, event, vec![Entry::Outcome { outcome }])?;
        }
        match &event.kind {
            Kind::TurnEnd => follow_up.learning = Some(Learning::Turn),
            Kind::SessionEnd => follow_up.learning = Some(Learning::End),
            _ if journal.session().has_recorded(&event.id) => {}
            Kind::SessionStart | Kind::SubagentStart { .. } => {}
            Kind::Compacted => append(journal, event, vec![Entry::Compacted])?,
            Kind::Prompt { text } => {
                let step = Step { action: PROMPT_ACTION.into(), observation: text.clone(), ..Step::default() };
                follow_up.learning = self.record_step(journal, event, step, None, &follow_up.writes)?;
            }
            Kind::Tool { action, observation } => {
                let step = Step { action: action.clone(), observation: observation.clone(), ..Step::default() };
                follow_up.learning = self.record_step(journal, event, step, call, &follow_up.writes)?;
            }
        }
        Ok(follow_up)
    }

    /// Records a prompt or a tool call, and returns the learning that it makes due.
    fn record_step(
        &self,
        journal: &mut Journal,
        event: &Event,
        step: Step,
        call: Option<&ToolCall<'_>>,
        writes: &Deferred,
    ) -> Answer<Option<Learning>> {
        let subagent = event.subagent.as_deref();
        let (session, watch) = journal.watch(subagent);
        let progress = match call {
            Some(call) => watch.push_parsed(&step, &call.analysis),
            None => watch.push(&step),
        };
        // This precedes the journal's write, because a recorded event is skipped if it comes again after a crash.
        if self.ingest.values.note_step(&event.origin.run_id(), &step, watch.previous_error()) {
            writes.push(Episodes::sync_values);
        }
        if event.inherited {
            let mut entries = self.entries(session, event, step, None, writes);
            // A branch inherits the briefing of the conversation that it was made from.
            entries.push(Entry::Briefed { event: event.id.clone(), loaded: Vec::new() });
            return append(journal, event, entries).map(|()| None);
        }
        let mut entries = self.entries(session, event, step, call, writes);
        if session.counts.is_some() && self.episodes.is_repeat(&session.projects(), &event.origin.run_id(), &progress) {
            entries.push(Entry::RepeatedError);
        }
        append(journal, event, entries)?;
        if let Some(call) = call {
            self.count_errors(&event.origin, call);
        }
        let (session, watch) = journal.watch(subagent);
        let learns_now = session.origin.unattended && watch.has_overcome(&progress);
        let entries = self.episode_entries(session, event, watch, &progress, writes);
        append(journal, event, entries)?;

        let session = journal.session();
        Ok(if session.steps > 0 && session.steps.is_multiple_of(PART_STEPS) && self.reflections.plan().is_some() {
            Some(Learning::Part)
        } else if learns_now {
            Some(Learning::Turn)
        } else if session.is_window_due() {
            Some(Learning::Window)
        } else {
            None
        })
    }

    /// Reports the last step of `watch` to the episode service. Returns the entries for its request, and for the errors
    /// that got none.
    fn episode_entries(
        &self,
        session: &Session,
        event: &Event,
        watch: &Watch,
        progress: &Progress,
        writes: &Deferred,
    ) -> Vec<Entry> {
        let subagent = event.subagent.as_deref();
        let conversation = event.origin.run_id();
        let bar = bar_to_asking(self.settings.ask, session);
        // The prompt of a subagent is another model's, not the user's.
        let is_subagents_prompt = subagent.is_some() && matches!(event.kind, Kind::Prompt { .. });
        let mut entries = Vec::new();
        let mut unasked = |error: &str, reason| {
            let reason = if reason == Reason::OtherRequest { bar.unwrap_or(reason) } else { reason };
            entries.push(Entry::Unasked { error: error.to_owned(), reason });
        };
        let request = self.target_bank(&session.origin).and_then(|bank| {
            let scene = Scene {
                conversation: &conversation,
                agent: &session.origin.agent,
                bank,
                audience: Audience { os: event.origin.os.or(session.origin.os), ..self.audience(session) },
                may_ask: bar.is_none() && !is_subagents_prompt,
                is_control: session.is_control(),
                deferred: Some(writes),
                verdicts: session.context(subagent).verdicts(),
            };
            let request = self.episodes.stepped(&scene, watch, progress, &mut unasked)?;
            match self.creation_of(bank) {
                // The agent may answer at once.
                Some(create) if request.is_some() => create()?,
                Some(create) => writes.push(|_| create()),
                None => {}
            }
            Ok(request)
        });
        if let Some(request) = logged("record an episode", request) {
            entries.push(Entry::Request { note: request.note });
        }
        entries
    }

    /// Adds the errors of a tool call to the statistics.
    fn count_errors(&self, origin: &Origin, call: &ToolCall<'_>) {
        if call.analysis.error.is_none() && call.analysis.causes.is_empty() {
            return;
        }
        let bank = self.bank_of(origin);
        let project = origin.projects().into_iter().next().unwrap_or_default();
        // The calls of an unattended agent may hold its customers' data.
        let command = (!origin.unattended).then_some(call.action);
        self.ingest.usage().called(bank, &project, &origin.session, command, &call.analysis);
    }

    /// The entries for a prompt or a tool call.
    fn entries(
        &self,
        session: &Session,
        event: &Event,
        step: Step,
        call: Option<&ToolCall<'_>>,
        writes: &Deferred,
    ) -> Vec<Entry> {
        let id = event.id.clone();
        let at_ms = self.ingest.now_ms();
        let n = session.steps.saturating_add(1);
        let Step { action, observation, .. } = step;
        if let Some(call) = call {
            let mut entries = vec![Entry::Step { event: id, at_ms, n, action, observation }];
            entries.extend(self.rate(session, event, n, call, writes));
            return entries;
        }
        // The conversations of an unattended run are equals, and any of them may come first.
        let is_main = event.subagent.is_none() || session.origin.unattended;
        let is_task = is_main && action == PROMPT_ACTION && session.task.is_empty() && session.steps == 0;
        let turn = [folklore_fixes::Step::new("", &action, &observation)];
        let rules = if is_task { corrections(&observation, &[]) } else { corrections("", &turn) };
        let mut entries = vec![if is_task {
            Entry::Task { event: id, at_ms, text: observation }
        } else {
            Entry::Step { event: id, at_ms, n, action, observation }
        }];
        if is_main && !session.origin.unattended && !rules.is_empty() {
            entries.push(Entry::Rules { rules });
        }
        entries
    }

    /// Creates the journal of a new conversation, which fixes its group.
    fn begin(&self, journal: &mut Journal, origin: &Origin, writes: &Deferred) -> Answer<()> {
        if !journal.exists() {
            let control = self.ingest.usage().control();
            let node = self.ingest.author().to_string();
            let counts = control.and_then(|group| group.assign(&node, &origin.agent, &origin.session));
            journal.create(Session::new(origin.clone(), self.ingest.now_ms(), counts))?;
            if let Some(save) = self.save_counts(journal.session(), false) {
                writes.push(|_| save());
            }
        }
        Ok(())
    }

    /// The write that copies a conversation's counts to where they outlast its journal.
    pub(super) fn save_counts(&self, session: &Session, ended: bool) -> Option<impl FnOnce() -> Answer<()> + use<>> {
        let counts = session.counts.clone()?;
        let bank = self.bank_of(&session.origin).to_string();
        let row = Row { bank, began_ms: session.began_ms, ended, counts };
        let usage = self.ingest.usage().clone();
        Some(move || Ok(usage.control().map_or(Ok(()), |group| group.record(row))?))
    }

    /// The write that creates `bank`, if that is the local bank and has not been used yet.
    pub(super) fn creation_of(&self, bank: BankId) -> Option<impl FnOnce() -> Answer<()> + use<>> {
        let resolve = self.resolve_bank.clone();
        let is_new = bank == self.unused_local_bank && self.ingest.catalogue().roster(&bank).is_none();
        is_new.then_some(move || resolve(local_bank::NAME).map(drop))
    }

    /// The bank that gets a conversation's lessons.
    pub(super) fn target_bank(&self, origin: &Origin) -> Answer<BankId> {
        let may_write = |bank: &BankInfo| self.ingest.check_may_write(&bank.id).is_ok();
        let chosen = self.chosen_bank(origin).ok().flatten().filter(may_write);
        if chosen.is_none() && origin.confined {
            return Err(ApiError::refused("the conversation is confined to a bank that this node cannot write to"));
        }
        Ok(chosen.map_or_else(|| self.local_bank(), |bank| bank.id))
    }

    /// Extracts lessons from the recent steps by the rules. The caller holds the conversation's lock for learning.
    ///
    /// After an error the steps stay unlearned, and the next turn or the idle timeout tries again.
    pub(super) fn learn(&self, id: &str) -> Answer<Vec<LessonId>> {
        let unlearned = self.journals.with(id, |journal| {
            let session = journal.session();
            Ok((session.unlearned > 0).then(|| (session.without_steps(), session.runs_by_agent())))
        })?;
        let Some((session, runs)) = unlearned else { return Ok(Vec::new()) };
        let bank = self.target_bank(&session.origin)?;
        let audience = self.audience(&session);
        self.creation_of(bank).map_or(Ok(()), |create| create())?;
        let is_teams = !session.origin.is_mixed() && self.mailboxes.of_project(&audience.projects).is_some();
        let ingest = if session.origin.confined { self.ingest.without_personal() } else { self.ingest.clone() };
        let mut ids = Vec::new();
        for mut run in runs.into_iter().map(|run| without_user(&session.origin, run)) {
            // Outside a team's bank, only the second tag tells a fork's lessons from the original's.
            if !is_teams {
                run.tags.extend(audience.projects.get(1).cloned());
            }
            ids.extend(ingest.learn(&bank, &session.origin.session, run)?);
        }
        session.new_rules.iter().try_for_each(|rule| self.episodes.enact(&bank, &audience, rule))?;
        if session.origin.unattended {
            // There is no user to announce them to.
            ids.clear();
        }
        let steps = session.unlearned;
        let rules = session.new_rules.len();
        self.journals.with(id, |journal| {
            let is_all = journal.session().unlearned == steps;
            Ok(journal.append(vec![if is_all { Entry::Learned } else { Entry::LearnedFirst { steps, rules } }])?)
        })?;
        Ok(ids)
    }

    /// Advances the trials of an agent's lessons, and adds their verdicts to `writes`.
    fn rate(&self, session: &Session, event: &Event, n: u32, call: &ToolCall<'_>, writes: &Deferred) -> Vec<Entry> {
        let context = session.context(event.subagent.as_deref());
        let projects = session.projects();
        let advance = |(identity, offer): (&String, &Offer)| {
            let trial =
                self.episodes.advance(&projects, offer.trial.as_ref()?, &self.lesson(&offer.lesson)?, n, call)?;
            let offer = Offer { trial: Some(trial), ..offer.clone() };
            let Offer { bank, lesson, .. } = offer;
            if let Some(verdict) = offer.verdict() {
                writes.push(move |episodes| episodes.rate(&bank, lesson, verdict));
            }
            Some(Entry::Offer { identity: identity.clone(), offer })
        };
        context.offers.iter().filter_map(advance).collect()
    }
}

/// Why the conversation's agent cannot be asked for a lesson now, if it cannot.
fn bar_to_asking(is_asking_on: bool, session: &Session) -> Option<Reason> {
    if !is_asking_on {
        Some(Reason::AskingOff)
    } else if session.origin.unattended {
        Some(Reason::Unattended)
    } else if session.requests >= MAX_REQUESTS {
        Some(Reason::RequestLimit)
    } else {
        None
    }
}

/// Appends entries that belong to the agent or subagent of `event`.
pub(super) fn append(journal: &mut Journal, event: &Event, entries: Vec<Entry>) -> Answer<()> {
    Ok(journal.append(entries.into_iter().map(|entry| entry.of(event.subagent.as_deref())).collect())?)
}

/// An unattended agent's prompts come from programs or customers, so like a subagent's they state no standing rule.
pub(super) fn without_user(origin: &Origin, mut run: Run) -> Run {
    if origin.unattended {
        RunPolicy::mark_unattended(&mut run);
    }
    run
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_is_asked_only_with_a_user_and_up_to_a_limit() {
        for (is_asking_on, unattended, requests, expected) in [
            (true, false, MAX_REQUESTS - 1, None),
            (true, false, MAX_REQUESTS, Some(Reason::RequestLimit)),
            (true, true, MAX_REQUESTS, Some(Reason::Unattended)),
            (false, true, MAX_REQUESTS, Some(Reason::AskingOff)),
        ] {
            let mut session = Session::new(Origin { unattended, ..Origin::default() }, 0, None);
            // The requests of all subagents count towards one limit.
            for subagent in 0..requests {
                session.apply(Entry::Request { note: String::new() }.of(Some(&subagent.to_string())));
            }
            assert_eq!(bar_to_asking(is_asking_on, &session), expected);
        }
    }
}
