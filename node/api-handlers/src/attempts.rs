//! The attempt service: lists local and remote runs of a task, and asks an agent to review its own run.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_banks::{
    Banks, BlockingPool, RemoteAttempt, RemoteRuns, RemoteTask, RemoteTasks, archive::stored_forms, deadline_ms,
};
use folklore_model_jobs::{Induction, prompt};
use folklore_models::chat::Prompt;
use folklore_privacy::{redact_run, redacted};
use folklore_protocol::{
    BankId, Claim, LessonKind, Outcome, RunDigest,
    canonical::{Lines, normalise},
};
use folklore_run_log::Episodes;
use folklore_scope::environment::{self, environment_of};
use folklore_store::{
    catalogue::QueryOptions,
    learn::task,
    redact::is_all_redacted,
    run::{Run, Step, digest_hex},
    storage::runs::log::{Lease, RunError},
};
use folklore_workspace::project;

use super::{
    recall::Recall,
    runs::{open_runs_of_task, to_run},
};
use crate::run_finder::{RunFinder, TaskMatches, is_id};

/// Wordings of one task that are searched for lessons.
const MAX_WORDINGS: usize = 4;
/// Recall hits examined per wording.
const NEAR_LESSONS: usize = 64;
/// Claims read per lesson.
const READ_CLAIMS: usize = 64;
const MAX_REFINE_LESSONS: usize = 5;

pub struct Attempts {
    pub(crate) banks: Arc<Banks>,
    pub(crate) finder: Arc<RunFinder>,
    pub(crate) remote: Arc<RemoteRuns>,
    pub(crate) recall: Arc<Recall>,
    pub(crate) pool: BlockingPool,
    pub(crate) induction: Arc<Induction>,
    pub(crate) episodes: Episodes,
}

impl Attempts {
    pub async fn list(self: &Arc<Self>, request: api::AttemptsRequest) -> ApiResult<api::AttemptsResponse> {
        let (text, bank) = (request.task.clone(), request.bank.clone());
        let (found, only) = self
            .pool
            .run(self, move |this| {
                let only = this.banks.search_filter(bank.as_deref())?;
                Ok((this.finder.match_tasks(&text, bank.as_deref())?, only))
            })
            .await?;
        let (mut remote, mut peers) = (RemoteTasks::new(), api::AskedPeers::default());
        if request.scope == api::Scope::Network {
            let within_ms = deadline_ms(request.deadline_ms);
            (remote, peers) = self.remote.ask_tasks(&request.task, only, &found.groups, within_ms).await?;
        }
        self.pool.run(self, move |this| this.merge(&request, found, remote, peers)).await
    }

    /// Merges local matches with the listings of peers.
    fn merge(
        &self,
        request: &api::AttemptsRequest,
        mut found: TaskMatches,
        mut remote: RemoteTasks,
        peers: api::AskedPeers,
    ) -> ApiResult<api::AttemptsResponse> {
        let mut tasks = Vec::new();
        for (key, digests) in std::mem::take(&mut found.groups) {
            let elsewhere = remote.remove(&key).unwrap_or_default();
            tasks.push(self.attempts_at(&key, &digests, elsewhere)?);
        }
        for (key, task) in remote {
            if tasks.len() < api::MAX_SHOWN_TASKS {
                tasks.push(self.attempts_at(&key, &[], task)?);
            } else {
                found.more += 1;
            }
        }
        if tasks.is_empty() {
            tasks = self.attempts_by_lessons(request)?;
        }
        if tasks.is_empty() {
            return Err(if open_runs_of_task(&self.banks, &request.task).is_empty() {
                found.not_found(&peers)
            } else {
                ApiError::not_found(
                    "that task is under way, and no attempt at it has ended yet: 'folklore runs' shows how far it is",
                )
            });
        }
        Ok(api::AttemptsResponse { tasks, more: found.more, peers })
    }

    /// For a task without known runs: the attempts that peers cite as evidence for lessons.
    fn attempts_by_lessons(&self, request: &api::AttemptsRequest) -> ApiResult<Vec<api::TaskAttempts>> {
        let text = normalise(&request.task, Lines::Many);
        // A lesson's task was redacted and then generalised.
        let forms = stored_forms(&text);
        let general = forms.iter().map(|form| task::general(&Run { task: form.clone(), ..Run::default() }));
        let mut wordings: BTreeSet<String> = general.chain(forms.iter().cloned()).collect();
        wordings.retain(|words| !words.is_empty() && !is_all_redacted(words));
        let mut tasks = Vec::new();
        for bank in self.finder.banks_in(request.bank.as_deref())? {
            let key = Run::key_from_task(&text);
            let mut out =
                api::TaskAttempts { key, task: redacted(&text), bank: bank.id.to_string(), ..Default::default() };
            for words in &wordings {
                self.lessons_of_task(words, &wordings, &mut out)?;
            }
            deduplicate(&mut out);
            if !out.elsewhere.is_empty() {
                tasks.push(out);
            }
        }
        Ok(tasks)
    }

    /// The attempts at the task with this storage key.
    fn attempts_at(&self, key: &str, digests: &[RunDigest], remote: RemoteTask) -> ApiResult<api::TaskAttempts> {
        let mut out = api::TaskAttempts {
            key: redacted(key.split_once('/').map_or(key, |(_, key)| key)),
            task: redacted(&remote.task),
            bank: self.banks.of_task(key)?.id.to_string(),
            mixed: !remote.contrast_group(&self.banks.store, key).is_empty(),
            ..api::TaskAttempts::default()
        };
        // Attempts may word the task differently, and each lesson uses one wording.
        let mut wordings = BTreeSet::from([remote.task]);
        for digest in digests.iter().take(api::MAX_SHOWN_ATTEMPTS) {
            let stored = self.finder.load(*digest)?;
            if out.runs.is_empty() {
                out.task = task::general(&stored.run);
            }
            if wordings.len() < MAX_WORDINGS {
                wordings.insert(task::general(&stored.run));
            }
            out.runs.push(attempt(digest, &stored.run));
        }
        let elsewhere =
            remote.runs.values().filter(|remote| self.banks.store.run_outcome(&remote.attempt.run).is_none());
        out.runs.extend(elsewhere.map(remote_attempt));
        out.runs.sort_by_key(|run| match run.outcome {
            Outcome::Success => 0,
            Outcome::Partial => 1,
            Outcome::Failure => 2,
            Outcome::Unknown => 3,
        });
        let beyond = digests.len().saturating_sub(api::MAX_SHOWN_ATTEMPTS)
            + out.runs.len().saturating_sub(api::MAX_SHOWN_ATTEMPTS);
        out.more = remote.more + beyond as u64;
        out.runs.truncate(api::MAX_SHOWN_ATTEMPTS);
        wordings.remove("");
        for words in &wordings {
            self.lessons_of_task(words, &wordings, &mut out)?;
        }
        deduplicate(&mut out);
        Ok(out)
    }

    /// Adds a task's contrast lessons, and the attempts that peers cite as evidence.
    fn lessons_of_task(&self, words: &str, wordings: &BTreeSet<String>, out: &mut api::TaskAttempts) -> ApiResult<()> {
        let me = self.banks.me;
        let bank = self.banks.resolve(Some(&out.bank))?;
        let options =
            QueryOptions { k: NEAR_LESSONS, min_score: Some(0.0), bank: Some(bank.id), ..QueryOptions::default() };
        let recalled = self.banks.catalogue.recall(words, &options, &[])?;
        for hit in recalled.hits.iter().filter(|hit| wordings.contains(&hit.lesson.task)) {
            let id = hit.lesson.id();
            if hit.lesson.kind == LessonKind::Contrast {
                out.contrasts.push(id.to_string());
            }
            let (claims, _) = self.banks.catalogue.claims_page(&bank.id, &id, 0, READ_CLAIMS)?;
            for record in claims.iter().filter(|record| record.author() != me) {
                let Claim::Taught { evidence, .. } = record.claim() else { continue };
                if evidence.attempts > 0 {
                    out.elsewhere.push(api::ElsewhereView {
                        author: record.author().to_string(),
                        lesson: id.to_string(),
                        outcome: evidence.outcome,
                        attempts: evidence.attempts,
                        agent: redacted(&evidence.agent),
                        judged_by: redacted(&evidence.judged_by),
                    });
                }
            }
        }
        Ok(())
    }

    /// Resolves a name, lease or run id. An open run is returned with its lease.
    fn run_to_refine(&self, text: &str) -> ApiResult<(Run, BankId, Option<Lease>)> {
        let name = text.rsplit_once('@').map_or(text, |(name, _)| name);
        let info = match self.banks.view.run(&self.banks.store, name) {
            Ok(info) => info,
            Err(error @ RunError::Unknown(_)) if name != text || !is_id(text) => return Err(error.into()),
            Err(_) => return self.finder.by_id(text).map(|found| (found.run, found.bank.id, None)),
        };
        if info.is_state() {
            return Err(ApiError::bad_request(format!("'{name}' is an agent's saved state, which no model may read")));
        }
        if let Some(ended) = info.ended {
            return Ok((self.finder.load(ended.digest)?.run, info.bank, None));
        }
        let lease = match name == text {
            true => Lease { name: info.name, number: info.lease },
            false => Lease { name: info.name, ..text.parse::<Lease>()? },
        };
        // Fails if another agent has taken the lease.
        self.banks.store.note_given(&lease, &[])?;
        let stored = self.banks.store.checkpoint(&lease.name)?;
        let started = stored.uncertain.iter().map(|uncertain| Step {
            observation: "It was started, and nobody recorded what came of it: find out before you do it again.".into(),
            ..uncertain.what.clone()
        });
        let started: Vec<Step> = started.collect();
        let mut run = to_run(stored);
        run.steps.extend(started);
        // Redact before the prompt is truncated: the rules would miss half an address.
        redact_run(&mut run);
        Ok((run, info.bank, Some(lease)))
    }

    /// The request for a lesson that the last step of an open run calls for.
    pub fn lesson_request(&self, request: &api::LessonRequest) -> ApiResult<api::LessonRequestResponse> {
        let (mut run, bank, lease) = self.run_to_refine(&request.run)?;
        let Some(lease) = lease else { return Ok(api::LessonRequestResponse::default()) };
        self.finder.ingest.check_may_write(&bank)?;
        if let Some(name) = &request.project {
            run.tags = project::tags(&environment::join(name, environment_of(&run.tags)), &[]);
        }
        let found = self.episodes.request_for_run(bank, &lease.name, &run)?;
        Ok(found.map(|it| api::LessonRequestResponse { episode: Some(it.episode), text: it.note }).unwrap_or_default())
    }

    pub async fn refine(self: &Arc<Self>, request: api::RefineRequest) -> ApiResult<api::RefineResponse> {
        if request.round == 0 || request.lessons > MAX_REFINE_LESSONS {
            return Err(ApiError::bad_request(format!(
                "rounds count from 1, and at most {MAX_REFINE_LESSONS} lessons fit"
            )));
        }
        let id = request.run.clone();
        let (run, bank, lease) = self.pool.run(self, move |this| this.run_to_refine(&id)).await?;
        let (mut texts, mut ids) = (Vec::new(), Vec::new());
        if request.lessons > 0 && !run.task.trim().is_empty() {
            // Passing the lease records the lessons as delivered.
            let lease = lease.map(|lease| lease.to_string());
            let recall = api::RecallRequest {
                k: request.lessons,
                run: lease,
                bank: Some(bank.to_string()),
                ..api::RecallRequest::new(run.task.clone())
            };
            for hit in self.recall.deliver(recall).await?.take_hits() {
                let fields = &hit.lesson.fields;
                texts.push(format!("{}\nWhen: {}\n{}", fields.title, fields.applies_when, fields.content));
                ids.push(hit.lesson.id);
            }
        }
        let text = prompt::refine(&run, request.round, &texts, self.induction.configured.prompt_bytes());
        let prompt = Prompt { system: String::new(), user: text }.outgoing();
        Ok(api::RefineResponse { estimated_tokens: prompt.tokens(), prompt: prompt.user, lessons: ids })
    }
}

/// Removes entries that were found through several wordings.
fn deduplicate(task: &mut api::TaskAttempts) {
    task.contrasts.sort();
    task.contrasts.dedup();
    let mut seen = BTreeSet::new();
    task.elsewhere.retain(|one| seen.insert((one.author.clone(), one.lesson.clone())));
}

fn attempt(digest: &RunDigest, run: &Run) -> api::AttemptView {
    api::AttemptView {
        run: digest_hex(digest),
        outcome: run.outcome.status.into(),
        reward_milli: run.outcome.reward_milli,
        judged_by: run.outcome.judged_by.clone(),
        reason: run.outcome.reason.clone(),
        agent: run.agent.clone(),
        attempt: run.attempt,
        steps: run.steps.len() as u64,
        source: run.source.clone(),
        node: None,
    }
}

fn remote_attempt(remote: &RemoteAttempt) -> api::AttemptView {
    let RemoteAttempt { attempt, nodes } = remote;
    api::AttemptView {
        run: digest_hex(&attempt.run),
        outcome: attempt.outcome,
        reward_milli: attempt.reward_milli,
        judged_by: Some(redacted(&attempt.judged_by)).filter(|judge| !judge.is_empty()),
        reason: None,
        agent: redacted(&attempt.agent),
        attempt: attempt.attempt,
        steps: attempt.steps.into(),
        source: String::new(),
        node: nodes.first().map(ToString::to_string),
    }
}
