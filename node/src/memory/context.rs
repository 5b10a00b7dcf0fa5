//! The context service: applies the hooks' selection rules for callers that keep their own conversation state.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use folklore_fixes::Analysis;
use folklore_protocol::LessonId;
use folklore_store::{bank::BankInfo, sameness::identity};

use crate::{
    api::{self, Answer, ApiError, ContextRequest, ContextResponse},
    banks::{engine::local_bank, service::Banks},
    learning::{episodes::Episodes, ingest::Ingest},
    privacy::{personal, sanitize::brief},
    recall::{self, Audience, Seen, compact, deliveries::Deliveries, results::TrialRun},
    sharing::mailbox::Mailboxes,
    stats::metrics::Metrics,
    workspace::project,
};

const MAX_EXCLUDED: usize = 4_096;

pub(crate) struct Contexts {
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) banks: Arc<Banks>,
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) mailboxes: Arc<Mailboxes>,
    pub(super) metrics: Arc<Metrics>,
}

impl Contexts {
    pub fn select(&self, request: &ContextRequest) -> Answer<ContextResponse> {
        let began = Instant::now();
        validate(request)?;
        let lease = request.run.as_deref().map(|run| self.banks.lease(run)).transpose()?;
        let projects =
            request.project.as_ref().map(|name| project::tags(name, &request.project_aliases)).unwrap_or_default();
        let team = if self.banks.view.bank.is_none() { self.mailboxes.of_project(&projects) } else { None };
        if let Some(team) = &team {
            team.note_activity();
        }
        let bank = match &request.run {
            Some(run) => self.banks.of_run(run)?,
            None => {
                self.banks.resolve(request.bank.as_deref().or(team.as_ref().map(|it| it.settings.bank.as_str())))?
            }
        };
        // What a run is given may end up in its steps and lessons, which is harmless only if its bank is never shared.
        let may_leak = lease.is_some() && !local_bank::is_local(&bank) && request.other_banks.reads_private();
        let is_confined = self.banks.view.bank.is_some() || may_leak;
        let audience = Audience {
            bank: Some(bank.id),
            other_banks: if is_confined { api::OtherBanks::None } else { request.other_banks },
            gets_personal: self.gets_personal(&bank, lease.is_some())?,
            projects,
            missing: &request.missing,
            os: None,
            files: &[],
            tools: &[],
            loaded: &[],
            seen: self.seen(&request.exclude)?,
            matches: request.k.unwrap_or(api::DEFAULT_K),
            is_hook: false,
            is_explicit: request.explicit,
        };
        let selector = self.episodes.selector(audience);
        let mut selection = match &request.candidates {
            Some(ids) => selector.among(ids.iter().filter_map(|id| self.find(id))),
            None if request.error => selector.for_failure(&request.query, &Analysis::of_output(&request.query)),
            None if request.matches_only => selector.for_query(&request.query),
            None => selector.for_task(&request.query),
        };
        let budget = request.budget.unwrap_or(recall::BUDGET);
        let mut selected = selection.injected.len();
        // With a run, the candidates are lessons that the agent got earlier.
        let is_counted_already = lease.is_some() && request.candidates.is_some();
        if let Some(lease) = &lease
            && !is_counted_already
        {
            let run = self.deliveries.leased_run(lease)?;
            selected -= selection.withhold(self.ingest.library(), &TrialRun::of(&run), budget);
        }
        let text = selection.render(budget).unwrap_or_default();
        let shown: Vec<LessonId> = selection.injected.iter().map(|candidate| candidate.lesson.id()).collect();
        if let Some(lease) = &lease {
            // The agent has a stopped lesson that its caller declares.
            let declared = selection.stopped.iter().map(|it| it.lesson.id()).filter(|_| is_counted_already);
            self.deliveries.record_ids(lease, &shown.iter().copied().chain(declared).collect::<Vec<_>>())?;
        }
        if !is_counted_already {
            self.ingest.usage().gave_block(&selection.ids(), &text);
        }
        if lease.is_none() {
            self.ingest.usage().asked(bank.id, &request.query);
        }
        self.metrics.recalled(false, began.elapsed());
        Ok(ContextResponse {
            text,
            lessons: shown.iter().map(ToString::to_string).collect(),
            held: selection.held_ids().map(|id| id.to_string()).collect(),
            omitted: selected - shown.len(),
            needs: selection.injected.iter().flat_map(|candidate| recall::needs(&candidate.lesson)).collect(),
            anchors: selection.anchors(),
            note: selection.note,
        })
    }

    /// A run's steps may repeat what it is given, so it gets nothing personal if other nodes can read its bank.
    fn gets_personal(&self, bank: &BankInfo, is_for_run: bool) -> Answer<bool> {
        if self.banks.view.bank.is_some() || !self.ingest.catalogue().has_tagged(&[&personal::bank_tag(&bank.id)]) {
            return Ok(false);
        }
        Ok(!is_for_run || (self.mailboxes.of_bank(&bank.id).is_none() && !self.banks.is_shared(bank)?))
    }

    fn find(&self, prefix: &str) -> Option<LessonId> {
        if prefix.len() < api::MIN_ID_PREFIX {
            return None;
        }
        self.ingest.catalogue().find(prefix).ok()
    }

    fn seen(&self, ids: &[String]) -> Answer<BTreeMap<String, Seen>> {
        let mut seen = BTreeMap::new();
        for text in ids {
            let invalid = |_| ApiError::bad_request(format!("'{}' in exclude is not a full lesson id", brief(text)));
            let lesson = self.ingest.catalogue().lesson(&text.parse::<LessonId>().map_err(invalid)?)?;
            seen.extend(lesson.map(|lesson| (identity(&lesson), Seen::Injected)));
        }
        Ok(seen)
    }
}

fn validate(request: &ContextRequest) -> Answer<()> {
    let problem = if request.candidates.is_none() && !request.error && request.query.trim().is_empty() {
        "the query is empty: give a task or an error".to_owned()
    } else if request.query.len() > api::MAX_RECALL_QUERY_BYTES {
        format!("the query exceeds {} bytes: send only its end", api::MAX_RECALL_QUERY_BYTES)
    } else if request.k.is_some_and(|k| !(1..=api::MAX_K).contains(&k)) {
        format!("k is 1 to {}", api::MAX_K)
    } else if request.budget.is_some_and(|budget| budget < compact::MIN_BUDGET) {
        format!("budget is at least {}", compact::MIN_BUDGET)
    } else if request.candidates.as_ref().is_some_and(|ids| ids.len() > api::MAX_K) {
        format!("give at most {} candidates", api::MAX_K)
    } else if request.exclude.len() > MAX_EXCLUDED {
        format!("exclude at most {MAX_EXCLUDED} lessons")
    } else if request.missing.len() > MAX_EXCLUDED {
        format!("name at most {MAX_EXCLUDED} missing files")
    } else {
        return Ok(());
    };
    Err(ApiError::bad_request(problem))
}
