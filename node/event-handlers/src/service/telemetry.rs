//! Takes OpenTelemetry spans, and records each complete trace as a conversation that gets no replies.

use std::{
    collections::HashMap,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use folklore_api::{ApiError, ApiResult, TimeMs, script_id_in};
use folklore_config::private_files as files;
use folklore_events::{Event, EventKind, NameHash, Origin, digest, redacted_action};
use folklore_fixes::step::StepStatus;
use folklore_formats::{
    otlp::{Export, Trace},
    usage::ModelCall,
};
use folklore_ingest::Ingest;
use folklore_pacing::{Pacer, timing};
use folklore_privacy::PromptAndTools;
use folklore_run_log::{Episodes, LogEntry, RunLog, Session};
use folklore_stats::reported_turn;
use folklore_store::run::{Run, Step};
use tokio_util::sync::CancellationToken;

use super::{Backlog, Recorder, Routing, blocking, logged, tool_call};
use crate::{
    aliases::{Alias, RunAliases},
    traces::{StoreError, WaitingTrace, WaitingTraces},
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Only a request brings a trace, and that is activity.
const MAX_SLEEP: Duration = Duration::from_secs(24 * 3600);
const SESSION_PREFIX: &str = "trace-";
/// The digits of a hash in the name of a trace's session.
const SESSION_DIGITS: usize = 16;
/// The digits of each of the two hashes in an event's id.
const ID_DIGITS: usize = 12;

/// The session of the conversation that a trace becomes, or continues.
fn session_of(WaitingTrace { origin, trace, .. }: &WaitingTrace) -> String {
    let key = trace.conversation_key().map(|key| digest(&[&origin.project, &key.to_string()]));
    let key: String = key.as_ref().unwrap_or(&origin.session).chars().take(SESSION_DIGITS).collect();
    format!("{SESSION_PREFIX}{key}")
}

pub struct Telemetry {
    pub(super) traces: WaitingTraces,
    /// The traces since the start whose instrumentation recorded no messages.
    pub(super) traces_without_content: AtomicU64,
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) run_log: Arc<RunLog>,
    pub(super) aliases: Arc<RunAliases>,
    pub(super) routing: Arc<Routing>,
    pub(super) backlog: Arc<Backlog>,
    pub(super) recorder: Arc<Recorder>,
}

impl Telemetry {
    /// Durably stores the traces of a request, and counts in `export` the records that are refused.
    ///
    /// Every error is one on which exporters retry. What was stored before it is recognised then.
    pub fn receive_traces(&self, origin: &Origin, export: &mut Export) -> ApiResult<()> {
        let unavailable = |error: StoreError| ApiError::unavailable(error.to_string());
        let mut written = None;
        for (id, (trace, records)) in std::mem::take(&mut export.traces) {
            match self.traces.add(origin, &id, trace) {
                Ok(path) => written = path.or(written),
                Err(error @ StoreError::TooLarge) => export.reject(records, error.to_string()),
                Err(error) => return Err(unavailable(error)),
            }
        }
        if export.rejected > 0 {
            tracing::warn!(records = export.rejected, reason = export.reason, "refusing some telemetry");
        }
        let Some(path) = written else { return Ok(()) };
        files::at(&path, || files::sync_parents(&path)).map_err(|error| unavailable(error.into()))
    }

    /// Deletes the traces that would bring these erased sessions back. A grade may record a trace while it still waits.
    pub fn erase_sessions(&self, sessions: &[&str]) -> ApiResult<()> {
        if !sessions.iter().any(|session| session.starts_with(SESSION_PREFIX)) {
            return Ok(());
        }
        self.erase_sessions_where(|session| sessions.contains(&session))
    }

    pub fn erase_sessions_where(&self, is_erased: impl Fn(&str) -> bool) -> ApiResult<()> {
        Ok(self.traces.erase(|waiting| is_erased(&session_of(waiting)))?)
    }

    pub fn erase_matching(&self, matches: impl Fn(&Trace) -> bool) -> ApiResult<()> {
        Ok(self.traces.erase(|waiting| matches(&waiting.trace))?)
    }

    /// Records the traces that are complete, until `stop`.
    pub(super) async fn record_traces(self: Arc<Self>, stop: &CancellationToken) {
        let mut pacer = Pacer::new(timing::interval(POLL_INTERVAL));
        loop {
            let max_sleep = self.traces.time_until_due().unwrap_or(MAX_SLEEP);
            if stop.run_until_cancelled(pacer.next_round(max_sleep)).await.is_none() {
                return;
            }
            for name in self.traces.due().into_iter().take_while(|_| !stop.is_cancelled()) {
                let settle = move |service: &Self| service.traces.settle(&name, |trace| service.record_trace(trace));
                logged("record a trace", blocking(&self, settle).await);
            }
        }
    }

    fn record_trace(&self, waiting: WaitingTrace) -> ApiResult<()> {
        if !waiting.trace.has_content() {
            self.warn_of_missing_content();
            return Ok(());
        }
        // Like the gateway, leave out the model calls that are no agent's, unless a grade shows that they are.
        if !waiting.trace.has_results() {
            let mut origin = Origin { session: session_of(&waiting), ..waiting.origin.clone() };
            self.traces.set_aside(&waiting, origin.session.clone());
            // It may be a part of a conversation whose other traces came first.
            self.routing.route_to_team(&mut origin);
            return self.record_calls(&origin.run_id(), &waiting.trace.model_calls());
        }
        self.record_spans(waiting, true).map(drop)
    }

    /// Records what the trace's conversation lacks, and returns its origin. A grade passes `may_end` as false.
    pub(super) fn record_spans(&self, waiting: WaitingTrace, may_end: bool) -> ApiResult<Origin> {
        let names = waiting.names();
        let session = session_of(&waiting);
        let WaitingTrace { mut origin, mut trace, .. } = waiting;
        // A framework may trace a script's calls too, which the script's own step brings into the run.
        trace.drop_nested_tools(|result| script_id_in(result).is_some());
        let has_conversation_key = trace.conversation_key().is_some();
        origin.session = session;
        self.routing.route_to_team(&mut origin);
        let conversation = origin.run_id();
        let mut calls = self.traces.calls_set_aside(&origin.session);
        calls.extend(trace.model_calls());
        let work = match PromptAndTools::with_agent_name(None, trace.agent_name()) {
            Some(operator) => {
                self.ingest.library().agents.identify_logged(&operator, &conversation, self.ingest.now_ms())
            }
            None => Vec::new(),
        };
        let run = trace.into_run();
        // A run that is graded before its last call has a result has that call as its answer.
        let open_call = match run.steps.last() {
            Some(step)
                if !may_end
                    && step.is_call()
                    && step.status() == StepStatus::Running
                    && self.routing.keeps_examples(&origin) =>
            {
                Some(redacted_action(&step.action))
            }
            _ => None,
        };
        let events = self.run_log.with(&conversation, |file| {
            if !file.exists() {
                // No lesson can reach this agent, so it belongs to neither side of the control group.
                file.create(Session::new(origin.clone(), self.ingest.now_ms(), None).into())?;
            }
            Ok(new_events(&origin, file.session(), run, has_conversation_key))
        })?;
        self.record_calls(&conversation, &calls)?;
        for name in names {
            self.aliases.add(Alias { name, target: NameHash::of(&conversation), at_ms: self.ingest.now_ms() });
        }
        for mut event in events {
            event.work.clone_from(&work);
            self.routing.prepare_for_examples(&mut event);
            event.redact();
            if event.kind == EventKind::SessionEnd {
                self.record_answer(&conversation, &event)?;
                if !may_end {
                    event.kind = EventKind::TurnEnd;
                }
            }
            let call = tool_call(&event);
            let follow_up =
                self.run_log.with(&conversation, |file| self.recorder.record(file, &event, call.as_ref()))?;
            // The last event always brings learning, and with it the sync.
            if follow_up.learning.is_some() {
                self.backlog.complete(follow_up, |_| Ok(()))?;
            } else {
                follow_up.writes.run(&self.episodes);
            }
        }
        if let Some(mut text) = open_call {
            self.run_log.with(&conversation, |file| {
                file.session().mask_reply(None, &mut text);
                Ok(file.append(vec![LogEntry::Answer { text, is_call: true }])?)
            })?;
        }
        Ok(origin)
    }

    /// Adds the model calls that a conversation lacks, if it exists. One that has ended stays so.
    fn record_calls(&self, conversation: &str, calls: &[ModelCall]) -> ApiResult<()> {
        self.run_log.with(conversation, |file| {
            let now = TimeMs(self.ingest.now_ms());
            let mut entries = Vec::new();
            for call in calls {
                let id = call.id.unwrap_or_default();
                let turn = reported_turn(call, now);
                if file.exists() && file.session().meter.lacks(id, &turn, call.is_total) {
                    entries.push(LogEntry::TracedTurn { id, turn });
                }
            }
            let changes_ended_run = file.is_ended() && !entries.is_empty();
            file.append(entries)?;
            if changes_ended_run {
                file.set_ended(true)?;
                self.recorder.counters.index_ended(conversation, file.session());
            }
            Ok(())
        })
    }

    /// A grade may come later, and its correction is read with the answer.
    fn record_answer(&self, conversation: &str, end: &Event) -> ApiResult<()> {
        self.run_log.with(conversation, |file| {
            self.recorder.record_context(file, end)?;
            let Some(mut text) = end.said.last().cloned() else { return Ok(()) };
            file.session().passwords.mask_later(&mut text);
            if file.exists() && file.session().answer.as_ref() != Some(&text) {
                file.append(vec![LogEntry::Answer { text, is_call: false }])?;
            }
            Ok(())
        })
    }

    /// Warns for the first such trace, the tenth, the hundredth and so on.
    fn warn_of_missing_content(&self) {
        let traces = self.traces_without_content.fetch_add(1, Ordering::Relaxed) + 1;
        if traces == 10_u64.pow(traces.ilog10()) {
            tracing::warn!(
                traces,
                "a trace has no messages and teaches nothing; let its instrumentation record them, as with \
                 OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT=SPAN_ONLY"
            );
        }
    }
}

/// The events of a run that `session` has not recorded, and one that ends the run.
///
/// A run that repeats the conversation from its start is compared by its actions, because frameworks truncate and
/// reformat old results. Any other run may be only the latest spans of a trace, where an action that is already
/// recorded can be a retry. Its results are compared too.
fn new_events(origin: &Origin, session: &Session, run: Run, has_conversation_key: bool) -> Vec<Event> {
    let recorded: Vec<EventId> = session.recorded_ids().filter_map(EventId::parse).collect();
    // A task that is new does not show a history: an agent's own span has the task, and comes after its tools' spans.
    let task = prompt_hash(&run.task);
    let repeats_history = has_conversation_key || recorded.iter().any(|id| id.action == task);
    let mut events = EventList::new(origin, &recorded, repeats_history);
    let has_answer = run.steps.last().is_some_and(Step::is_message);
    events.prompt(run.task);
    for step in run.steps {
        events.said.push(step.think.clone());
        if let Some(words) = step.words() {
            events.said.push(words.to_owned());
            events.prompt(step.observation);
        } else if step.is_call() && step.status() != StepStatus::Running {
            events.call(step);
        }
    }
    // Without an answer the conversation may go on in another trace. If it does not, the idle timeout ends it.
    events.push("end".into(), if has_answer { EventKind::SessionEnd } else { EventKind::TurnEnd });
    events.events
}

/// The id of a prompt or a call. It holds what later traces are compared with, because a session keeps few texts.
struct EventId {
    /// The hash of the action or the prompt.
    action: String,
    /// The hash of the result.
    result: String,
    /// The event's sequence number in its conversation.
    number: u64,
}

impl EventId {
    fn parse(id: &str) -> Option<Self> {
        let (action, rest) = id.split_once('-')?;
        let (result, number) = rest.split_once('-')?;
        Some(Self { action: action.to_owned(), result: result.to_owned(), number: number.parse().ok()? })
    }

    /// What two reports of one event share.
    fn identity(&self, repeats_history: bool) -> String {
        if repeats_history { self.action.clone() } else { format!("{}-{}", self.action, self.result) }
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.action, self.result, self.number)
    }
}

fn short_hash(parts: &[&str]) -> String {
    digest(parts)[..ID_DIGITS].to_owned()
}

fn prompt_hash(text: &str) -> String {
    short_hash(&["prompt", text])
}

/// Ignores spacing and punctuation, since a tool's span and a message often quote the same value differently.
fn result_hash(observation: &str) -> String {
    let letters: String = observation.chars().filter(|it| it.is_alphanumeric()).collect();
    short_hash(&[&letters])
}

struct EventList<'a> {
    origin: &'a Origin,
    events: Vec<Event>,
    /// What the model has said since the latest prompt or call.
    said: Vec<String>,
    repeats_history: bool,
    /// By identity, the number of recorded events that the run has not repeated so far.
    unmatched: HashMap<String, usize>,
    last_number: u64,
}

impl<'a> EventList<'a> {
    fn new(origin: &'a Origin, recorded: &[EventId], repeats_history: bool) -> Self {
        let mut unmatched: HashMap<String, usize> = HashMap::new();
        for id in recorded {
            *unmatched.entry(id.identity(repeats_history)).or_default() += 1;
        }
        let last_number = recorded.last().map_or(0, |id| id.number);
        Self { origin, events: Vec::new(), said: Vec::new(), repeats_history, unmatched, last_number }
    }

    fn prompt(&mut self, text: String) {
        if !text.is_empty() {
            self.push_if_new(prompt_hash(&text), result_hash(""), EventKind::Prompt { text });
        }
    }

    fn call(&mut self, step: Step) {
        let action = short_hash(&["call", &step.action]);
        let result = result_hash(&step.observation);
        self.push_if_new(action, result, EventKind::Tool { action: step.action, observation: step.observation });
    }

    fn push_if_new(&mut self, action: String, result: String, kind: EventKind) {
        let id = EventId { action, result, number: self.last_number.saturating_add(1) };
        match self.unmatched.get_mut(&id.identity(self.repeats_history)) {
            Some(count) if *count > 0 => {
                *count -= 1;
                self.said.clear();
            }
            _ => {
                self.last_number = id.number;
                self.push(id.to_string(), kind);
            }
        }
    }

    fn push(&mut self, id: String, kind: EventKind) {
        let mut event = Event::new(id, self.origin.clone(), kind);
        event.said = std::mem::take(&mut self.said);
        self.events.push(event);
    }
}

#[cfg(test)]
mod tests {
    use folklore_run_log::MAX_TRACE_TURNS;

    use super::*;

    const FAILURE: (&str, &str) = ("deploy", "Error: not approved");
    const APPROVAL: (&str, &str) = ("request_approval", "approved");
    const SUCCESS: (&str, &str) = ("deploy", "deployed");

    fn run(task: &str, calls: &[(&str, &str)]) -> Run {
        let mut run = Run { task: task.into(), ..Run::default() };
        for &(action, observation) in calls {
            run.steps.push(Step { action: action.into(), observation: observation.into(), ..Step::default() });
        }
        run
    }

    /// Records a run as the run log does, and returns the results of the calls that were new.
    fn record(session: &mut Session, run: Run, has_conversation_key: bool) -> Vec<String> {
        let mut results = Vec::new();
        for Event { id, kind, .. } in new_events(&Origin::default(), session, run, has_conversation_key) {
            assert!(!session.has_recorded(&id), "{id}");
            match kind {
                EventKind::Prompt { text } => session.apply(LogEntry::Task { event: id, at_ms: 0, text }),
                EventKind::Tool { action, observation } => {
                    results.push(observation.clone());
                    let n = session.steps + 1;
                    session.apply(LogEntry::Step { event: id, at_ms: 0, n, action, observation, is_parallel: false });
                }
                _ => {}
            }
        }
        results
    }

    #[test]
    fn a_retry_in_later_spans_is_recorded_and_repeated_requests_are_not() {
        // The agent's own span, which has the task, may come with the later spans.
        for task in ["", "Release it"] {
            let mut session = Session::default();
            record(&mut session, run("", &[FAILURE]), false);
            assert_eq!(record(&mut session, run(task, &[APPROVAL, SUCCESS]), false), ["approved", "deployed"]);
            for repeated in [run("", &[FAILURE]), run("", &[SUCCESS]), run(task, &[APPROVAL, SUCCESS])] {
                assert!(record(&mut session, repeated, false).is_empty());
            }
        }
    }

    #[test]
    fn a_history_with_truncated_results_adds_only_its_new_calls() {
        // Calls with ids such as "call_0" give no conversation key.
        for has_conversation_key in [true, false] {
            let mut session = Session::default();
            record(&mut session, run("Release it", &[FAILURE]), has_conversation_key);
            let history = run("Release it", &[("deploy", "[truncated]"), APPROVAL, SUCCESS]);
            assert_eq!(record(&mut session, history, has_conversation_key), ["approved", "deployed"]);
        }
    }

    #[test]
    fn a_call_is_recorded_once_whether_its_span_or_its_message_comes_first() {
        let span = run("", &[("status", r#"{"ready":true}"#)]);
        let messages = run("Check it", &[("status", "{'ready': true}")]);
        for (first, second) in [(span.clone(), messages.clone()), (messages, span)] {
            let mut session = Session::default();
            assert_eq!(record(&mut session, first, false).len(), 1);
            assert!(record(&mut session, second, false).is_empty());
        }
    }

    #[test]
    fn the_longest_history_is_not_recorded_again() {
        let longest = run("Release it", &[FAILURE].repeat(MAX_TRACE_TURNS));
        let mut session = Session::default();
        assert_eq!(record(&mut session, longest.clone(), true).len(), MAX_TRACE_TURNS);
        assert!(record(&mut session, longest, true).is_empty());
    }

    #[test]
    fn redaction_keeps_the_ids() {
        let run = run("Release it", &[FAILURE, APPROVAL, SUCCESS]);
        for mut event in new_events(&Origin::default(), &Session::default(), run, false) {
            let id = event.id.clone();
            event.redact();
            assert_eq!(event.id, id);
        }
    }
}
