//! Takes OpenTelemetry spans, and records each complete trace as a conversation that gets no replies.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use folklore_fixes::step::StepStatus;
use folklore_store::run::{Run, Step};
use tokio_util::sync::CancellationToken;

use super::{Conversations, logged, tool_call};
use crate::{
    activity::Pacer,
    api::{Answer, ApiError},
    conversations::{
        event::{Event, Kind, Origin, digest},
        files,
        session::Session,
        traces::{StoreError, WaitingTrace},
    },
    formats::otlp::Export,
    timing,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Only a request brings a trace, and that is activity.
const MAX_SLEEP: Duration = Duration::from_secs(24 * 3600);
/// The digits of a hash in the name of a trace's session.
const SESSION_DIGITS: usize = 16;

impl Conversations {
    /// Durably stores the traces of a request, and counts in `export` the records that are refused.
    ///
    /// Every error is one on which exporters retry. What was stored before it is recognised then.
    pub(crate) fn receive_traces(&self, origin: &Origin, export: &mut Export) -> Answer<()> {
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
                logged("record a trace", self.clone().blocking(settle).await);
            }
        }
    }

    fn record_trace(&self, WaitingTrace { mut origin, trace }: WaitingTrace) -> Answer<()> {
        if !trace.has_content() {
            self.warn_of_missing_content();
            return Ok(());
        }
        // Like the gateway, leave out the model calls that are no agent's.
        if !trace.has_results() {
            return Ok(());
        }
        let key = trace.conversation_key().map(|key| digest(&[&origin.project, &key.to_string()]));
        let key: String = key.as_ref().unwrap_or(&origin.session).chars().take(SESSION_DIGITS).collect();
        origin.session = format!("trace-{key}");
        self.route_to_team(&mut origin);
        let conversation = origin.run_id();
        // No lesson can reach this agent, so it belongs to neither side of the control group.
        self.journals.with(&conversation, |journal| {
            if !journal.exists() {
                journal.create(Session::new(origin.clone(), self.ingest.now_ms(), None))?;
            }
            Ok(())
        })?;
        for mut event in events(&origin, trace.into_run()) {
            event.redact();
            let call = tool_call(&event);
            let follow_up = self.journals.with(&conversation, |journal| self.record(journal, &event, call.as_ref()))?;
            // The last event always brings learning, and with it the sync.
            if follow_up.learning.is_some() {
                self.complete(follow_up, |_| Ok(()))?;
            } else {
                follow_up.writes.run(&self.episodes);
            }
        }
        Ok(())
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

/// The events of a run. Their ids follow from its steps, so that a longer version of it adds only what is new.
fn events(origin: &Origin, run: Run) -> Vec<Event> {
    let has_answer = run.steps.last().is_some_and(Step::is_message);
    let mut events = EventList { origin, events: Vec::new(), said: Vec::new(), occurrences: HashMap::new() };
    events.prompt(run.task);
    for step in run.steps {
        events.said.push(step.think.clone());
        if let Some(words) = step.words() {
            events.said.push(words.to_owned());
            events.prompt(step.observation);
        } else if step.is_call() && step.status() != StepStatus::Running {
            events.push(
                digest(&["call", &step.action]),
                Kind::Tool { action: step.action, observation: step.observation },
            );
        }
    }
    // Without an answer the conversation may go on in another trace. If it does not, the idle timeout ends it.
    events.push("end".into(), if has_answer { Kind::SessionEnd } else { Kind::TurnEnd });
    events.events
}

struct EventList<'a> {
    origin: &'a Origin,
    events: Vec<Event>,
    /// What the model has said since the latest event.
    said: Vec<String>,
    occurrences: HashMap<String, usize>,
}

impl EventList<'_> {
    fn prompt(&mut self, text: String) {
        if !text.is_empty() {
            self.push(digest(&["prompt", &text]), Kind::Prompt { text });
        }
    }

    fn push(&mut self, identity: String, kind: Kind) {
        let count = self.occurrences.entry(identity.clone()).or_default();
        *count += 1;
        let mut event = Event::new(format!("{identity}-{count}"), self.origin.clone(), kind);
        event.said = std::mem::take(&mut self.said);
        self.events.push(event);
    }
}
