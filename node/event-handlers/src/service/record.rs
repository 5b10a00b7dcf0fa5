//! Records an event, live or from the spool, with its ratings and episodes.

use std::sync::Arc;

use folklore_api::{ApiResult, Reason, script_id_in};
use folklore_config::HookSettings;
use folklore_events::{Event, EventKind, Losses, Origin, Spool, Spooled};
use folklore_fixes::{Progress, corrections, step::PROMPT_ACTION};
use folklore_ingest::{Ingest, Teacher};
use folklore_protocol::Outcome;
use folklore_recall::{Audience, kind_of_work::added_tags};
use folklore_run_log::{
    DeferredWrites, Episodes, LiveRuns, LogEntry, OfferedLesson, RunFile, RunLog, Session, StepContext, StepFacts,
    ToolCall, Watch, episodes::MAX_REQUESTS,
};
use folklore_stats::counted_causes;
use folklore_store::{example::Hidden, run::Step};
use folklore_writer::LessonWriter;

use super::{
    Backlog, Counters, Routing,
    follow_up::FollowUp,
    learner::{Learning, PART_STEPS},
    logged, read_lesson, tool_call,
    unrecorded::UnrecordedSessions,
};

pub struct Recorder {
    pub(super) spool: Spool,
    pub(super) losses: Losses,
    pub(super) unrecorded: UnrecordedSessions,
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) teacher: Teacher,
    pub(super) lesson_writer: LessonWriter,
    pub(super) live_runs: Arc<LiveRuns>,
    pub(super) run_log: Arc<RunLog>,
    pub(super) settings: Arc<HookSettings>,
    pub(super) routing: Arc<Routing>,
    pub(super) counters: Arc<Counters>,
    pub(super) backlog: Arc<Backlog>,
}

impl Recorder {
    /// Writes an event to the run log, without a wait for the disk. Idempotent.
    pub(super) fn record(&self, file: &mut RunFile, event: &Event, call: Option<&ToolCall<'_>>) -> ApiResult<FollowUp> {
        let conversation = event.origin.run_id();
        let mut follow_up = FollowUp::of(conversation.clone());
        if !matches!(event.kind, EventKind::SessionStart | EventKind::TurnEnd | EventKind::SessionEnd) {
            self.begin(file, &event.origin, &follow_up.writes)?;
        }
        self.live_runs.in_file(&conversation, file).save_setup()?;
        self.record_context(file, event)?;
        let added = if file.exists() { added_tags(&file.session().work, &event.work) } else { Vec::new() };
        if !added.is_empty() {
            append(file, event, added.into_iter().map(|tag| LogEntry::Work { tag }).collect())?;
        }
        if let Some(outcome) = event.outcome
            && outcome != Outcome::Unknown
            && file.exists()
            && file.session().outcome != Some(outcome)
        {
            append(file, event, vec![LogEntry::Outcome { outcome }])?;
        }
        match &event.kind {
            EventKind::TurnEnd => follow_up.learning = Some(Learning::Turn),
            EventKind::SessionEnd => follow_up.learning = Some(Learning::End),
            _ if file.session().has_recorded(&event.id) => {}
            EventKind::SessionStart | EventKind::SubagentStart { .. } => {}
            EventKind::Compacted => append(file, event, vec![LogEntry::Compacted])?,
            EventKind::Prompt { text } => {
                let observation =
                    event.attachments.map_or_else(|| text.clone(), |hash| Hidden::with_attachments(text, hash));
                let mut step = Step { action: PROMPT_ACTION.into(), observation, ..Step::default() };
                self.admit(file, event, &mut step)?;
                follow_up.learning = self.record_step(file, event, step, None, &[], &follow_up.writes)?;
            }
            EventKind::Tool { action, observation } => {
                let mut step = Step { action: action.clone(), observation: observation.clone(), ..Step::default() };
                let inner_calls = self.admit(file, event, &mut step)?;
                if let Some(approver) = event.rejected_by.filter(|_| !event.inherited) {
                    let bank = self.routing.bank_of(&event.origin);
                    self.live_runs.in_file(&conversation, file).reject(&bank, &step, approver)?;
                }
                let inner_calls = self.inner_events(file.session(), event, inner_calls);
                let is_masked = step.action != *action || step.observation != *observation;
                let masked = is_masked.then(|| step.clone());
                let masked_call = masked.as_ref().map(|step| ToolCall::new(&step.action, &step.observation));
                let call = masked_call.as_ref().or(call);
                follow_up.learning = self.record_step(file, event, step, call, &inner_calls, &follow_up.writes)?;
                self.examine_inner_calls(file, &inner_calls, &mut follow_up)?;
            }
        }
        if let EventKind::Tool { observation, .. } = &event.kind
            && !event.inherited
        {
            self.ingest.library().scripts.inner_steps.release(observation);
        }
        Ok(follow_up)
    }

    /// Passes an event's step through its run, and returns the calls of its script.
    fn admit(&self, file: &mut RunFile, event: &Event, step: &mut Step) -> ApiResult<Vec<Step>> {
        let is_own_call = matches!(event.kind, EventKind::Tool { .. }) && !event.inherited;
        let has_script = is_own_call && script_id_in(&step.observation).is_some();
        let key = has_script.then(|| self.routing.run_key(file.session()));
        let facts = StepFacts {
            n: file.session().steps.saturating_add(1),
            subagent: event.subagent.as_deref(),
            script_taker: key.as_ref().map(|key| (key, self.routing.bank_of(&event.origin))),
            password_fields: &event.password_fields,
            passwords: &event.passwords,
        };
        self.live_runs.in_file(&event.origin.run_id(), file).record(step, &facts)
    }

    /// Makes events of the calls that follow the next step, and redacts them like those that a client sends.
    fn inner_events(&self, session: &Session, event: &Event, calls: Vec<Step>) -> Vec<Event> {
        let mut events = Vec::new();
        for (n, Step { action, observation, .. }) in (session.steps.saturating_add(2)..=u32::MAX).zip(calls) {
            let mut inner = Event::new(event.id.clone(), event.origin.clone(), EventKind::Tool { action, observation });
            inner.subagent.clone_from(&event.subagent);
            inner.inner_step = Some(n);
            self.routing.prepare_for_examples(&mut inner);
            inner.redact();
            events.push(inner);
        }
        events
    }

    /// Records the errors, ratings and episodes of inner calls, whose steps were written with their script's.
    fn examine_inner_calls(&self, file: &mut RunFile, calls: &[Event], follow_up: &mut FollowUp) -> ApiResult<()> {
        for inner in calls {
            let Some(call) = tool_call(inner) else { continue };
            let step = Step { action: call.action.into(), observation: call.observation.into(), ..Step::default() };
            let learning = self.record_step(file, inner, step, Some(&call), &[], &follow_up.writes)?;
            // No later step would make up for a part's reflection.
            if learning.is_some() && !matches!(follow_up.learning, Some(Learning::Part)) {
                follow_up.learning = learning;
            }
        }
        Ok(())
    }

    /// Records a prompt or a tool call, and returns the learning that it makes due.
    fn record_step(
        &self,
        file: &mut RunFile,
        event: &Event,
        step: Step,
        call: Option<&ToolCall<'_>>,
        inner_calls: &[Event],
        writes: &DeferredWrites,
    ) -> ApiResult<Option<Learning>> {
        if call.is_some() && !event.hidden_hosts.is_empty() {
            let bank = self.routing.bank_of(&event.origin);
            self.live_runs.in_file(&event.origin.run_id(), file).visit_hidden_hosts(&bank, &event.hidden_hosts)?;
        }
        let subagent = event.subagent.as_deref();
        let (session, watch) = file.watch(subagent);
        let progress = match call {
            Some(call) => watch.push_parsed(&step, &call.analysis),
            None => watch.push(&step),
        };
        // This precedes the run log's write, because a recorded event is skipped if it comes again after a crash.
        if self.ingest.values.note_step(&event.origin.run_id(), &step, watch.previous_error()) {
            writes.push(Episodes::sync_values);
        }
        if event.inherited {
            let mut entries = self.entries(session, event, step, None, writes);
            // A branch inherits the briefing of the conversation that it was made from.
            entries.push(LogEntry::Briefed { event: event.id.clone(), loaded: Vec::new() });
            return append(file, event, entries).map(|()| None);
        }
        let mut entries = self.entries(session, event, step, call, writes);
        if session.counts.is_some() && self.episodes.is_repeat(&session.projects(), &event.origin.run_id(), &progress) {
            entries.push(LogEntry::RepeatedError);
        }
        let causes = call.map(|call| counted_causes(&call.analysis)).unwrap_or_default();
        if !causes.is_empty() {
            entries.push(LogEntry::Failed { causes });
        }
        if !inner_calls.is_empty() {
            // An event that comes again is skipped, so nothing would make up for calls that a crash has cut off.
            entries.extend(inner_calls.iter().filter_map(inner_entry));
            entries = vec![LogEntry::Together(entries)];
        }
        append(file, event, entries)?;
        if let Some(call) = call {
            self.counters.count_errors(&event.origin, call);
        }
        let (session, watch) = file.watch(subagent);
        let learns_now = session.origin.unattended && watch.has_overcome(&progress);
        let entries = self.episode_entries(session, event, watch, &progress, writes);
        append(file, event, entries)?;

        let session = file.session();
        let n = event.inner_step.unwrap_or(session.steps - inner_calls.len() as u32);
        Ok(if n > 0 && n.is_multiple_of(PART_STEPS) && self.lesson_writer.plan().is_some() {
            Some(Learning::Part)
        } else if learns_now {
            Some(Learning::Fix { step: n })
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
        writes: &DeferredWrites,
    ) -> Vec<LogEntry> {
        let subagent = event.subagent.as_deref();
        let conversation = event.origin.run_id();
        let bar = bar_to_asking(self.settings.ask, session);
        // The prompt of a subagent is another model's, not the user's.
        let is_subagents_prompt = subagent.is_some() && matches!(event.kind, EventKind::Prompt { .. });
        let mut entries = Vec::new();
        let mut unasked = |error: &str, reason| {
            let reason = if reason == Reason::OtherRequest { bar.unwrap_or(reason) } else { reason };
            entries.push(LogEntry::Unasked { error: error.to_owned(), reason });
        };
        let request = self.routing.target_bank(&session.origin).and_then(|bank| {
            let step_context = StepContext {
                conversation: &conversation,
                agent: &session.origin.agent,
                bank,
                audience: Audience { os: event.origin.os.or(session.origin.os), ..self.routing.audience(session) },
                may_ask: bar.is_none() && !is_subagents_prompt,
                is_control: session.is_control(),
                deferred: Some(writes),
                verdicts: session.context(subagent).verdicts(),
            };
            let request = self.episodes.stepped(&step_context, watch, progress, &mut unasked)?;
            match self.routing.creation_of(bank) {
                // The agent may answer at once.
                Some(create) if request.is_some() => create()?,
                Some(create) => writes.push(|_| create()),
                None => {}
            }
            Ok(request)
        });
        if let Some(request) = logged("record an episode", request) {
            entries.push(LogEntry::Request { note: request.note });
        }
        entries
    }

    /// The entries for a prompt or a tool call.
    fn entries(
        &self,
        session: &Session,
        event: &Event,
        step: Step,
        call: Option<&ToolCall<'_>>,
        writes: &DeferredWrites,
    ) -> Vec<LogEntry> {
        let id = event.id.clone();
        let at_ms = self.ingest.now_ms();
        let n = session.steps.saturating_add(1);
        let Step { action, observation, .. } = step;
        let is_parallel = event.parallel;
        if let Some(call) = call {
            if let Some(n) = event.inner_step {
                return self.rate(session, event, n, call, writes);
            }
            let mut entries = vec![LogEntry::Step { event: id, at_ms, n, action, observation, is_parallel }];
            entries.extend(self.rate(session, event, n, call, writes));
            return entries;
        }
        // The conversations of an unattended run are equals, and any of them may come first.
        let is_main = event.subagent.is_none() || session.origin.unattended;
        let is_task = is_main && action == PROMPT_ACTION && session.task.is_empty() && session.steps == 0;
        let turn = [folklore_fixes::step::Step::new("", &action, &observation)];
        let rules = if is_task { corrections(&observation, &[]) } else { corrections("", &turn) };
        let mut entries = vec![if is_task {
            LogEntry::Task { event: id, at_ms, text: observation }
        } else {
            LogEntry::Step { event: id, at_ms, n, action, observation, is_parallel }
        }];
        if is_main && !session.origin.unattended && !rules.is_empty() {
            entries.push(LogEntry::Rules { rules });
        }
        entries
    }

    pub(super) fn new_session(&self, origin: &Origin) -> Session {
        // The control group measures production.
        let control = if origin.environment().is_none() { self.ingest.usage().control() } else { None };
        let node = self.ingest.author().to_string();
        let counts = control.and_then(|group| group.assign(&node, &origin.agent, &origin.session));
        Session::new(origin.clone(), self.ingest.now_ms(), counts)
    }

    /// Creates the file of a new conversation, which fixes its group.
    fn begin(&self, file: &mut RunFile, origin: &Origin, writes: &DeferredWrites) -> ApiResult<()> {
        if !file.exists() {
            file.create(self.new_session(origin).into())?;
            if let Some(save) = self.counters.save_counts(file.session(), false) {
                writes.push(|_| save());
            }
        }
        Ok(())
    }

    /// Advances the trials of an agent's lessons, and adds their verdicts to `writes`.
    fn rate(
        &self,
        session: &Session,
        event: &Event,
        n: u32,
        call: &ToolCall<'_>,
        writes: &DeferredWrites,
    ) -> Vec<LogEntry> {
        let context = session.context(event.subagent.as_deref());
        let projects = session.projects();
        let advance = |(identity, offer): (&String, &OfferedLesson)| {
            let trial = self.episodes.advance(
                &projects,
                offer.trial.as_ref()?,
                &read_lesson(&self.ingest, &offer.lesson)?,
                n,
                call,
            )?;
            let offer = OfferedLesson { trial: Some(trial), ..offer.clone() };
            let OfferedLesson { bank, lesson, .. } = offer;
            if let Some(verdict) = offer.verdict()
                && self.ingest.library().is_of_environment(&lesson, session.origin.environment())
            {
                let teacher = self.teacher.clone();
                writes.push(move |_| teacher.rate(&bank, lesson, verdict));
            }
            Some(LogEntry::Offer { identity: identity.clone(), offer })
        };
        context.offers.iter().filter_map(advance).collect()
    }

    /// Records the assistant's words and the instruction files that came with an event, unless they are known.
    pub(super) fn record_context(&self, file: &mut RunFile, event: &Event) -> ApiResult<()> {
        let reflects = self.lesson_writer.plan().is_some();
        let is_needed = reflects || (!event.said.is_empty() && self.routing.keeps_examples(&event.origin));
        if !file.exists() || file.session().has_recorded(&event.id) || !is_needed {
            return Ok(());
        }
        let session = file.session();
        let mut entries = Vec::new();
        if reflects && !event.instructions.is_empty() && event.instructions != session.instructions {
            entries.push(LogEntry::Instructions { text: event.instructions.clone() });
        }
        // A client reports its last message at a stop, and its transcript may have that only later.
        for (at, text) in event.said.iter().enumerate() {
            let mut masked = text.clone();
            session.passwords.mask_later(&mut masked);
            if !session.has_just_said(&masked) && !event.said[..at].contains(text) {
                entries.push(LogEntry::Said { text: masked });
            }
        }
        Ok(file.append(entries)?)
    }

    /// Records the spooled events: all of them, or those of the conversation that `next` continues.
    pub(super) fn replay(&self, next: Option<&Event>) -> ApiResult<()> {
        self.replay_events(next, next.is_some_and(|event| event.urgent))
    }

    /// Records all spooled events, and waits for neither their syncs nor the learning from them.
    pub fn replay_unsynced(&self) -> ApiResult<()> {
        self.replay_events(None, true)
    }

    /// If `is_urgent`, the syncs and the learning are left to the background task, where the events share their syncs.
    fn replay_events(&self, next: Option<&Event>, is_urgent: bool) -> ApiResult<()> {
        let only = next.map(|event| event.origin.run_id());
        self.spool.for_each(next.map(|event| &event.origin), |mut spooled, path| {
            self.routing.route_to_team(&mut spooled.event.origin);
            let id = spooled.event.origin.run_id();
            if only.as_ref().is_some_and(|only| *only != id) {
                return Ok(());
            }
            let recorded = self.run_log.with(&id, |file| {
                // Another thread may have recorded it meanwhile.
                if self.backlog.replaying.lock().contains(path) || !path.exists() {
                    return Ok(None);
                }
                let Event { origin, kind, .. } = &spooled.event;
                let is_new = !file.session().has_recorded(&spooled.event.id);
                let mut follow_up = self.record_queued(file, &spooled)?;
                // A gateway sends the system prompt with a user's prompt, but never spools it.
                if is_new && origin.unattended && matches!(kind, EventKind::Prompt { .. }) {
                    self.ingest.redaction().note_lost_prompt(self.routing.bank_of(origin));
                }
                follow_up.spooled = Some(path.to_owned());
                self.backlog.replaying.lock().insert(path.to_owned());
                Ok(Some(follow_up))
            })?;
            match recorded {
                Some(follow_up) if is_urgent => self.backlog.postpone(follow_up),
                Some(follow_up) => self.backlog.complete(follow_up, |learned| self.teacher.announce_later(&learned))?,
                None => {}
            }
            Ok(())
        })
    }

    pub(super) fn record_queued(
        &self,
        file: &mut RunFile,
        Spooled { event, reply_lost }: &Spooled,
    ) -> ApiResult<FollowUp> {
        let follow_up = self.record(file, event, tool_call(event).as_ref())?;
        if *reply_lost && !event.unawaited && file.exists() && event.kind != EventKind::SessionEnd {
            self.take_back_reply(file, event)?;
        }
        Ok(follow_up)
    }

    /// Notes that the agent has not seen the reply to `event`, so that a later reply carries what this one had.
    pub(super) fn take_back_reply(&self, file: &mut RunFile, event: &Event) -> ApiResult<()> {
        let subagent = event.subagent.as_deref();
        let context = file.session().context(subagent);
        let asks_for_briefing =
            matches!(event.kind, EventKind::Prompt { .. } | EventKind::SubagentStart { .. } | EventKind::Compacted);
        let was_briefing = context.briefed_by.as_ref().map_or(asks_for_briefing, |by| *by == event.id);
        let is_first_miss = was_briefing && !context.missed_briefing && !file.session().is_reply_lost(&event.id);
        self.teacher.announce_later(file.session().announced_by(&event.id))?;
        self.unannounce_held(file.session(), event)?;
        append(file, event, vec![LogEntry::ReplyLost { event: event.id.clone() }])?;
        if is_first_miss && !self.unrecorded.contains(&event.origin.run_id()) {
            self.losses.add_missed_briefing();
        }
        Ok(())
    }

    /// Lets the held lessons of a reply that was lost or replaced be announced again.
    pub(super) fn unannounce_held(&self, session: &Session, event: &Event) -> ApiResult<()> {
        let offers = session.context(event.subagent.as_deref()).offers.values();
        for offer in offers.filter(|offer| offer.event == event.id && offer.trial.is_none()) {
            self.teacher.approvals().announced().remove_unsynced(&offer.lesson)?;
        }
        Ok(())
    }
}

fn inner_entry(event: &Event) -> Option<LogEntry> {
    let EventKind::Tool { action, observation } = event.kind.clone() else { return None };
    Some(LogEntry::InnerStep { n: event.inner_step?, action, observation })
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
pub(super) fn append(file: &mut RunFile, event: &Event, entries: Vec<LogEntry>) -> ApiResult<()> {
    Ok(file.append(entries.into_iter().map(|entry| entry.of(event.subagent.as_deref())).collect())?)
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
                session.apply(LogEntry::Request { note: String::new() }.of(Some(&subagent.to_string())));
            }
            assert_eq!(bar_to_asking(is_asking_on, &session), expected);
        }
    }
}
