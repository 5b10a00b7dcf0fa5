//! Attempts at one task: the runs here and at other nodes, what lessons say of others, and the prompt by which an agent looks
//! over its own.

use std::collections::BTreeSet;

use folklore_protocol::{
    Claim, Outcome, RunDigest,
    attempts::TaskName,
    canonical::{Lines, normalise},
    lesson::LessonKind,
};
use folklore_store::{
    bank::BankInfo,
    catalogue::Wish,
    learn::task,
    redact::is_all_redacted,
    run::{Run, Step, digest_hex},
    runs::log::{Lease, RunError},
};

use super::{
    Memory,
    elsewhere::{Told, ToldTask, ToldTasks, silence},
    named::is_id,
    read_failed,
    recall::{DEFAULT_DEADLINE_MS, MAX_DEADLINE_MS, stored_forms},
    runs::{run_failed, so_far},
    teach::shown,
};
use crate::{
    api::{self, Answer, ApiError},
    archive::task_in_bank,
    engine::{MAX_READ_TASKS, MIN_KEY_PART_BYTES},
    induction::prompt,
    sanitize::redact_run,
    service::chat::Prompt,
};

/// Ways to word one task whose lessons are looked for.
const MAX_WORDINGS: usize = 4;
/// Lessons near to a task that are looked through for its own.
const NEAR_LESSONS: usize = 64;
/// Claims of one lesson that are read for what other nodes say.
const READ_CLAIMS: usize = 64;
/// Lessons that a refinement may put beside a run.
const MAX_REFINE_LESSONS: usize = 5;

/// A task's key in its bank, and its runs.
pub(super) type Group = (String, Vec<RunDigest>);

/// The tasks here that a text names.
#[derive(Default)]
pub(super) struct Found {
    /// At most [`MAX_SHOWN_TASKS`](api::MAX_SHOWN_TASKS).
    pub groups: Vec<Group>,
    /// How many more fit.
    pub more: u64,
    /// The text fits no key, and there are tasks that are not known by their words.
    pub unread: bool,
}

impl Found {
    /// What to say where nothing was found, here or at those that answered.
    pub fn nothing(&self, peers: &api::AskedPeers) -> ApiError {
        let silent = silence(peers);
        if self.unread {
            return ApiError::bad_request(format!(
                "no key fits, and the bank has too many tasks to know all by their words ({MAX_READ_TASKS} are): name the \
                 task's key{silent}"
            ));
        }
        ApiError::not_found(format!(
            "no run here or at a node that answers is an attempt at that task, and no lesson tells of one: name its key, a \
             part of it, or all of its words{silent}"
        ))
    }
}

impl Memory {
    /// The banks that a request looks in.
    fn banks_in(&self, bank: Option<&str>) -> Answer<Vec<BankInfo>> {
        match bank {
            Some(name) => Ok(vec![self.bank(Some(name))?]),
            None => Ok(self.0.store.banks()),
        }
    }

    /// The tasks that a text names: by key, by a part of a key, else by the words an agent was given.
    pub(super) fn tasks_like(&self, text: &str, bank: Option<&str>) -> Answer<Found> {
        let text = normalise(text, Lines::Many);
        if text.is_empty() {
            return Err(ApiError::bad_request("the task is empty: name its key, or say it in words"));
        }
        let banks = self.banks_in(bank)?;
        // What is left of an address alone could have been anybody's.
        let mut forms = stored_forms(&text);
        forms.retain(|form| *form == text || !is_all_redacted(form));
        let named: BTreeSet<String> = forms.iter().flat_map(|form| [form.clone(), Run::key_from_task(form)]).collect();
        let places: Vec<String> = banks.iter().map(|bank| task_in_bank(&bank.id, "")).collect();
        let mut keys: Vec<String> = places
            .iter()
            .flat_map(|place| named.iter().map(move |name| format!("{place}{name}")))
            .filter(|key| !self.0.store.run_digests_of_task(key).is_empty())
            .collect();
        let mut unread = false;
        if keys.is_empty() {
            keys = self.by_part(&forms, &places);
        }
        if keys.is_empty() {
            let names = forms.iter().map(|form| TaskName::of(form)).collect();
            for bank in &banks {
                // Whoever asks here waits for it.
                let (found, some) = self.0.engine.task_names.in_words(&self.0.store, &bank.id, &names, u64::MAX);
                keys.extend(found);
                unread |= some;
            }
        }
        let more = keys.len().saturating_sub(api::MAX_SHOWN_TASKS) as u64;
        let group = |key: String| {
            let digests = self.0.store.run_digests_of_task(&key);
            (key, digests)
        };
        let unread = unread && keys.is_empty();
        Ok(Found { groups: keys.into_iter().take(api::MAX_SHOWN_TASKS).map(group).collect(), more, unread })
    }

    /// The keys that have one of the forms in them.
    fn by_part(&self, forms: &BTreeSet<String>, places: &[String]) -> Vec<String> {
        let parts: Vec<&String> = forms.iter().filter(|form| form.len() >= MIN_KEY_PART_BYTES).collect();
        let fits = |key: &String| {
            let rest = places.iter().find_map(|place| key.strip_prefix(place.as_str()));
            rest.is_some_and(|rest| parts.iter().any(|part| rest.contains(part.as_str())))
        };
        let mut keys: Vec<String> = self.0.store.tasks().into_iter().filter(fits).collect();
        keys.sort_unstable();
        keys
    }

    pub(super) async fn attempts_now(&self, request: api::AttemptsRequest) -> Answer<api::AttemptsResponse> {
        let (text, bank) = (request.task.clone(), request.bank.clone());
        let (found, only) = self
            .blocking(move |m| {
                let only = bank.as_deref().map(|name| m.bank(Some(name))).transpose()?.map(|bank| bank.id);
                Ok((m.tasks_like(&text, bank.as_deref())?, only))
            })
            .await?;
        let (mut told, mut peers) = (ToldTasks::new(), api::AskedPeers::default());
        if request.scope == api::Scope::Network {
            let within_ms = request.deadline_ms.unwrap_or(DEFAULT_DEADLINE_MS).min(MAX_DEADLINE_MS);
            (told, peers) = self.ask_tasks(&request.task, only, &found.groups, within_ms).await?;
        }
        self.blocking(move |m| m.attempts_of(&request, found, told, peers)).await
    }

    /// Puts together what is here and what other nodes told.
    fn attempts_of(
        &self,
        request: &api::AttemptsRequest,
        mut found: Found,
        mut told: ToldTasks,
        peers: api::AskedPeers,
    ) -> Answer<api::AttemptsResponse> {
        let mut tasks = Vec::new();
        for (key, digests) in std::mem::take(&mut found.groups) {
            let elsewhere = told.remove(&key).unwrap_or_default();
            tasks.push(self.attempts_at(&key, &digests, elsewhere)?);
        }
        for (key, task) in told {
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
            return Err(if self.runs_of_open_task(&request.task).is_empty() {
                found.nothing(&peers)
            } else {
                ApiError::not_found(
                    "that task is under way, and no attempt at it has ended yet: 'folklore runs' shows how far it is",
                )
            });
        }
        Ok(api::AttemptsResponse { tasks, more: found.more, peers })
    }

    /// A task that no run is known of, by its words: what lessons tell of other nodes' attempts, bank by bank.
    fn attempts_by_lessons(&self, request: &api::AttemptsRequest) -> Answer<Vec<api::TaskAttempts>> {
        let text = normalise(&request.task, Lines::Many);
        // Whoever taught them redacted the task first, and then put it into general terms.
        let forms = stored_forms(&text);
        let general = forms.iter().map(|form| task::general(&Run { task: form.clone(), ..Run::default() }));
        let mut said: BTreeSet<String> = general.chain(forms.iter().cloned()).collect();
        said.retain(|words| !words.is_empty() && !is_all_redacted(words));
        let mut tasks = Vec::new();
        for bank in self.banks_in(request.bank.as_deref())? {
            let key = Run::key_from_task(&text);
            let mut out =
                api::TaskAttempts { key, task: text.clone(), bank: bank.id.to_string(), ..Default::default() };
            for words in &said {
                self.lessons_of_task(words, &said, &mut out)?;
            }
            once(&mut out);
            if !out.elsewhere.is_empty() {
                tasks.push(out);
            }
        }
        Ok(tasks)
    }

    /// The attempts at one task, by the key that it has in its bank.
    fn attempts_at(&self, key: &str, digests: &[RunDigest], told: ToldTask) -> Answer<api::TaskAttempts> {
        let mut out = api::TaskAttempts {
            key: shown(key.split_once('/').map_or(key, |(_, key)| key)),
            task: shown(&told.task),
            bank: self.bank_of_task(key)?.id.to_string(),
            mixed: !self.compared(key, &told.runs).is_empty(),
            ..api::TaskAttempts::default()
        };
        // The words may differ from attempt to attempt, and each lesson has those of one.
        let mut said = BTreeSet::from([told.task]);
        for digest in digests.iter().take(api::MAX_SHOWN_ATTEMPTS) {
            let held = self.held_run(*digest)?;
            if out.runs.is_empty() {
                out.task = task::general(&held.run);
            }
            if said.len() < MAX_WORDINGS {
                said.insert(task::general(&held.run));
            }
            out.runs.push(attempt(digest, &held.run));
        }
        let elsewhere = told.runs.values().filter(|told| self.0.store.run_outcome(&told.attempt.run).is_none());
        out.runs.extend(elsewhere.map(attempt_elsewhere));
        out.runs.sort_by_key(|run| match run.outcome {
            Outcome::Success => 0,
            Outcome::Partial => 1,
            Outcome::Failure => 2,
            Outcome::Unknown => 3,
        });
        let beyond = digests.len().saturating_sub(api::MAX_SHOWN_ATTEMPTS)
            + out.runs.len().saturating_sub(api::MAX_SHOWN_ATTEMPTS);
        out.more = told.more + beyond as u64;
        out.runs.truncate(api::MAX_SHOWN_ATTEMPTS);
        said.remove("");
        for words in &said {
            self.lessons_of_task(words, &said, &mut out)?;
        }
        once(&mut out);
        Ok(out)
    }

    /// The lessons of a task: its contrasts, and what their claims say of other nodes' attempts.
    fn lessons_of_task(&self, words: &str, said: &BTreeSet<String>, out: &mut api::TaskAttempts) -> Answer<()> {
        let me = self.me();
        let bank = self.bank(Some(&out.bank))?;
        let wish = Wish { k: NEAR_LESSONS, min_score: Some(0.0), bank: Some(bank.id), ..Wish::default() };
        let recalled = self.0.catalogue.recall(words, &wish, &[]).map_err(read_failed)?;
        for hit in recalled.hits.iter().filter(|hit| said.contains(&hit.lesson.task)) {
            let id = hit.lesson.id();
            if hit.lesson.kind == LessonKind::Contrast {
                out.contrasts.push(id.to_string());
            }
            let (claims, _) = self.0.catalogue.claims_page(&bank.id, &id, 0, READ_CLAIMS).map_err(read_failed)?;
            for record in claims.iter().filter(|record| record.author() != me) {
                let Claim::Taught { evidence, .. } = record.claim() else { continue };
                if evidence.attempts > 0 {
                    out.elsewhere.push(api::ElsewhereView {
                        author: record.author().to_string(),
                        lesson: id.to_string(),
                        outcome: evidence.outcome,
                        attempts: evidence.attempts,
                        agent: shown(&evidence.agent),
                        judged_by: shown(&evidence.judged_by),
                    });
                }
            }
        }
        Ok(())
    }

    /// The run that an agent looks over: one under way, by its name or a lease on it, with the lease; or one that has ended, by
    /// its id too.
    fn run_to_refine(&self, text: &str) -> Answer<(Run, Option<Lease>)> {
        let name = text.rsplit_once('@').map_or(text, |(name, _)| name);
        let info = match self.0.store.run_info(name) {
            Ok(info) => info,
            Err(error @ RunError::Unknown(_)) if name != text || !is_id(text) => return Err(run_failed(error)),
            Err(_) => return Ok((self.held(text)?.run, None)),
        };
        if let Some(ended) = info.ended {
            return Ok((self.held_run(ended.digest)?.run, None));
        }
        let lease = match name == text {
            true => Lease { name: info.name, number: info.lease },
            false => text.parse().map_err(run_failed)?,
        };
        // Whoever was fenced is told so, and does not go on with what another agent did.
        self.0.store.note_given(&lease, &[]).map_err(run_failed)?;
        let held = self.0.store.checkpoint(name).map_err(run_failed)?;
        let started = held.uncertain.iter().map(|uncertain| Step {
            observation: "It was started, and nobody recorded what came of it: find out before you do it again.".into(),
            ..uncertain.what.clone()
        });
        let started: Vec<Step> = started.collect();
        let mut run = so_far(held);
        run.steps.extend(started);
        // The prompt is for a model, and cut to its length: half of an address would not be known for one.
        redact_run(&mut run);
        Ok((run, Some(lease)))
    }

    pub(super) async fn refine_now(&self, request: api::RefineRequest) -> Answer<api::RefineResponse> {
        if request.round == 0 || request.lessons > MAX_REFINE_LESSONS {
            return Err(ApiError::bad_request(format!(
                "rounds count from 1, and at most {MAX_REFINE_LESSONS} lessons fit"
            )));
        }
        let id = request.run.clone();
        let (run, lease) = self.blocking(move |m| m.run_to_refine(&id)).await?;
        let (mut texts, mut ids) = (Vec::new(), Vec::new());
        if request.lessons > 0 && !run.task.trim().is_empty() {
            // What a run under way is given is noted, as with any recall for it.
            let lease = lease.map(|lease| lease.to_string());
            let recall =
                api::RecallRequest { k: request.lessons, run: lease, ..api::RecallRequest::new(run.task.clone()) };
            for hit in self.recall_now(recall).await?.hits {
                let fields = &hit.lesson.fields;
                texts.push(format!("{}\nWhen: {}\n{}", fields.title, fields.applies_when, fields.content));
                ids.push(hit.lesson.id);
            }
        }
        let bytes = self.induction().configured.prompt_bytes();
        let text = prompt::refine(&run, request.round, &texts, bytes);
        let prompt = Prompt { system: String::new(), user: text }.outgoing();
        Ok(api::RefineResponse { estimated_tokens: prompt.tokens(), prompt: prompt.user, lessons: ids })
    }
}

/// Leaves each contrast and each claim in once, by whichever wording of the task it was found.
fn once(task: &mut api::TaskAttempts) {
    task.contrasts.sort();
    task.contrasts.dedup();
    let mut told = BTreeSet::new();
    task.elsewhere.retain(|one| told.insert((one.author.clone(), one.lesson.clone())));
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

fn attempt_elsewhere(told: &Told) -> api::AttemptView {
    let Told { attempt, nodes } = told;
    api::AttemptView {
        run: digest_hex(&attempt.run),
        outcome: attempt.outcome,
        reward_milli: attempt.reward_milli,
        judged_by: Some(shown(&attempt.judged_by)).filter(|judge| !judge.is_empty()),
        reason: None,
        agent: shown(&attempt.agent),
        attempt: attempt.attempt,
        steps: attempt.steps.into(),
        source: String::new(),
        node: nodes.first().map(ToString::to_string),
    }
}
