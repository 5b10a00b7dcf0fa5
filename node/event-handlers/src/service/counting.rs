//! Tells the statistics how conversations have ended, and which errors they have met.

use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_events::Origin;
use folklore_ingest::Ingest;
use folklore_run_log::{RunLog, Session, ToolCall};
use folklore_stats::{AgentKey, EndedRun, Row, short_hash};
use folklore_workspace::project;

use super::Routing;

pub struct Counters {
    pub(super) ingest: Ingest,
    pub(super) run_log: Arc<RunLog>,
    pub(super) routing: Arc<Routing>,
}

impl Counters {
    pub(super) fn index_ended(&self, id: &str, session: &Session) {
        self.ingest.usage().ended.note(&self.routing.run_key(session), self.row_of(id, session));
    }

    pub(super) fn row_of(&self, id: &str, session: &Session) -> EndedRun {
        folklore_run_log::row_of(session, id.to_owned(), self.routing.bank_of(&session.origin))
    }

    /// Indexes the ended conversations whose ids are not `known`.
    pub fn backfill_index(&self, known: &HashSet<&str>) -> ApiResult<()> {
        for (id, has_ended) in self.run_log.states()? {
            if has_ended && !known.contains(id.as_str()) {
                self.run_log.read(&id, |session| self.index_ended(&id, session))?;
            }
        }
        Ok(())
    }

    /// Adds the errors of a tool call to the statistics.
    pub(super) fn count_errors(&self, origin: &Origin, call: &ToolCall<'_>) {
        if call.analysis.error.is_none() && call.analysis.causes.is_empty() {
            return;
        }
        let bank = self.routing.bank_of(origin);
        let project = origin.projects().into_iter().next().unwrap_or_default();
        // The calls of an unattended agent may hold its customers' data.
        let command = (!origin.unattended).then_some(call.action);
        self.ingest.usage().called(bank, &project, &origin.session, command, &call.analysis);
    }

    /// The write that copies a conversation's counts to where they outlast its file.
    pub(super) fn save_counts(&self, session: &Session, ended: bool) -> Option<impl FnOnce() -> ApiResult<()> + use<>> {
        let counts = session.counts.clone()?;
        let bank = self.routing.bank_of(&session.origin).to_string();
        let mut row = Row { bank, began_ms: session.began_ms, ended, counts, agent: None, costs: BTreeMap::new() };
        if ended && let Some(cost) = session.meter.cost() {
            let project = project::main_name(&session.projects());
            row.agent = Some(AgentKey { project, work: session.work.first().cloned() });
            row.costs.insert(short_hash(&format!("{} {}", session.origin.run_id(), session.began_ms)), cost);
        }
        let usage = self.ingest.usage().clone();
        Some(move || Ok(usage.control().map_or(Ok(()), |group| group.record(row))?))
    }

    pub(super) fn save_final_counts(&self, id: &str) -> ApiResult<()> {
        let save = self.run_log.with(id, |file| Ok(self.save_counts(file.session(), true)))?;
        save.map_or(Ok(()), |save| save())
    }
}
