//! Finds the conversation or the trace that a name stands for, and prepares it for a grade.

use folklore_api::{ApiError, ApiResult};
use folklore_banks::RunQuery;
use folklore_events::{NameHash, Origin, RunTag};
use folklore_privacy::RunKind;
use folklore_protocol::{BankId, Outcome};
use folklore_run_log::{LogEntry, Verdicts, given_name, is_clients_name, listed_name, shown_id};
use folklore_scope::Environment;

use super::{Conversations, logged};
use crate::traces::WaitingTrace;

/// A conversation, or a trace that has not become one.
pub struct NamedConversation {
    pub bank: BankId,
    pub began_ms: u64,
    origin: Origin,
    unrecorded: Option<WaitingTrace>,
}

impl NamedConversation {
    pub fn id(&self) -> String {
        self.origin.run_id()
    }

    /// The branches of a conversation, and its visits to other projects, have the same.
    pub fn session(&self) -> &str {
        &self.origin.session
    }

    /// Whether its client has chosen this name for it.
    pub fn was_called(&self, name: &NameHash) -> bool {
        is_clients_name(&self.origin, name)
    }

    /// How gateways refer to it. `None` unless it is a gateway's named run.
    pub fn gateway_tag(&self) -> Option<RunTag> {
        if self.origin.kind() == RunKind::Gateway { given_name(&self.origin).map(RunTag::of_name) } else { None }
    }

    /// Whether it is a trace whose root span has not come.
    pub fn is_incomplete(&self) -> bool {
        self.unrecorded.as_ref().is_some_and(WaitingTrace::awaits_root)
    }
}

/// What this node has of a gateway's named run.
pub struct RunPart {
    pub bank: BankId,
    pub began_ms: u64,
    pub touched_ms: u64,
    pub is_graded: bool,
    /// Whether it ends with a message of the model.
    pub looks_complete: bool,
    /// Whether its latest request has neither a reply nor a failure.
    pub lacks_answer: bool,
    pub opening_mark: NameHash,
    pub continuation_mark: NameHash,
}

/// A conversation before its grade.
pub struct Gradable {
    pub origin: Origin,
    pub name: String,
    pub steps: u32,
    pub outcome: Outcome,
    pub has_ended: bool,
    /// Those of all its evaluations so far.
    pub verdicts: Verdicts,
}

impl Conversations {
    /// An exporter may send evaluations for other purposes, so they cause no model call without the owner's consent.
    pub fn check_takes_evaluations(&self) -> ApiResult<()> {
        if self.settings.evaluations == Some(true) || self.lesson_writer.models().author().is_none() {
            return Ok(());
        }
        Err(ApiError::refused(
            "evaluations arrive but are not used: to let the node's model read them and their runs, set \
             hooks.evaluations = true and restart its daemon",
        ))
    }

    /// The latest conversation that matches `query`, among those whose origin and bank are visible.
    pub fn find_named(
        &self,
        query: &RunQuery,
        is_visible: impl Fn(&Origin, &BankId) -> bool,
    ) -> ApiResult<Option<NamedConversation>> {
        Ok(self.all_named(query, is_visible)?.next())
    }

    /// Like [`Self::find_named`], followed by the earlier conversations. One may occur twice.
    pub fn all_named(
        &self,
        query: &RunQuery,
        is_visible: impl Fn(&Origin, &BankId) -> bool,
    ) -> ApiResult<impl Iterator<Item = NamedConversation>> {
        logged("replay queued events", self.recorder.replay(None));
        let traces = self.telemetry.traces.named(&query.name)?;
        let mut heads = self.run_log.named(&query.name)?;
        for alias in self.aliases.of(&query.name) {
            heads.extend(self.run_log.named(&alias.target)?);
        }
        // A visit to another project is listed under the name of its conversation, which outranks it.
        heads.sort_by_key(|head| (head.origin.visit.is_none(), head.began_ms));
        let waiting = traces.into_iter().map(|trace| (trace.origin.clone(), self.ingest.now_ms(), Some(trace)));
        let recorded = heads.into_iter().rev().map(|head| (head.origin.clone(), head.began_ms, None));
        Ok(waiting.chain(recorded).filter_map(move |(origin, began_ms, unrecorded)| {
            let bank = self.routing.bank_of(&origin);
            let environment = Environment::of_project(&origin.project);
            let has_mark = |mark| matches!(self.run_log.read(&origin.run_id(), |it| it.has_mark(mark)), Ok(Some(true)));
            let has_selector = |hash| origin.project_selectors().iter().any(|it| NameHash::of(it) == hash);
            let is_in_project =
                query.project.is_none_or(|it| has_selector(it) || has_mark(it.in_environment(environment)));
            let is_selected = is_in_project && is_visible(&origin, &bank);
            is_selected.then_some(NamedConversation { bank, began_ms, origin, unrecorded })
        }))
    }

    /// `None` unless it is a gateway's named run.
    pub fn part_of(&self, found: &NamedConversation) -> ApiResult<Option<RunPart>> {
        if found.gateway_tag().is_none() {
            return Ok(None);
        }
        let environment = Environment::of_project(&found.origin.project);
        self.run_log.read(&found.id(), |session| RunPart {
            bank: found.bank,
            began_ms: session.began_ms,
            touched_ms: session.touched_ms,
            is_graded: session.outcome.is_some(),
            looks_complete: session.final_message().is_some(),
            lacks_answer: session.answer.is_none()
                && !self.ingest.library().ledger.is_unanswered(&self.routing.run_key(session)),
            opening_mark: session.opening_mark().in_environment(environment),
            continuation_mark: session.continuation_mark().in_environment(environment),
        })
    }

    /// The time of its latest step.
    pub fn touched_ms(&self, found: &NamedConversation) -> ApiResult<u64> {
        Ok(self.run_log.read(&found.id(), |session| session.touched_ms)?.unwrap_or(found.began_ms))
    }

    /// Records the spans that still wait, and the `verdicts`. The end of the conversation makes them durable.
    pub fn prepare_for_grade(&self, found: NamedConversation, verdicts: Verdicts) -> ApiResult<Gradable> {
        let origin = match found.unrecorded {
            Some(waiting) => self.telemetry.record_spans(waiting, false)?,
            None => found.origin,
        };
        self.run_log.with(&origin.run_id(), |file| {
            if !file.exists() {
                return Err(ApiError::not_found("the run has been deleted: see hooks.keep_seconds"));
            }
            let has_ended = file.is_ended();
            if !verdicts.is_empty() {
                file.append(vec![LogEntry::Evaluated { verdicts }])?;
            }
            let session = file.session();
            let name = match given_name(&origin) {
                Some(name) => name.to_owned(),
                None if origin.kind() == RunKind::Gateway => shown_id(&origin.run_id()).to_owned(),
                None => listed_name(&origin),
            };
            let outcome = session.outcome.unwrap_or(Outcome::Unknown);
            Ok(Gradable { origin, name, steps: session.steps, outcome, has_ended, verdicts: session.verdicts.clone() })
        })
    }
}
