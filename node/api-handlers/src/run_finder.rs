//! Resolves the task or run ids in a request to finished runs, local or remote.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, Ask, DEFAULT_DEADLINE_MS, MIN_ID_PREFIX};
use folklore_banks::{
    BankRun, Banks, BlockingPool, MAX_READ_TASKS, MIN_KEY_PART_BYTES, RemoteRuns, TaskRuns,
    archive::{self, MAX_COMPARED_BYTES, MAX_GROUP, stored_forms, task_in_bank},
    silent_peers_note,
};
use folklore_events::parse_digest;
use folklore_formats::brief;
use folklore_ingest::Ingest;
use folklore_model_jobs::trace;
use folklore_protocol::{
    RunDigest,
    attempts::TaskName,
    canonical::{Lines, normalise},
};
use folklore_store::{
    redact::is_all_redacted,
    run::{Run, RunStatus, digest_hex},
    storage::bank::BankInfo,
};

/// The local tasks that match a query.
#[derive(Default)]
pub(crate) struct TaskMatches {
    /// At most [`MAX_SHOWN_TASKS`](api::MAX_SHOWN_TASKS).
    pub groups: Vec<TaskRuns>,
    /// The number of further matches.
    pub more: u64,
    /// Nothing matched, but not every task's text is indexed.
    pub incomplete: bool,
}

impl TaskMatches {
    /// The error for a query without local or remote matches.
    pub fn not_found(&self, peers: &api::AskedPeers) -> ApiError {
        let silent = silent_peers_note(peers);
        if self.incomplete {
            return ApiError::bad_request(format!(
                "no task key matches, and only {MAX_READ_TASKS} tasks are indexed by text: give the task's key{silent}"
            ));
        }
        ApiError::not_found(format!(
            "no attempt at that task is known here or at a peer: give its key, part of it, or all of its words{silent}{}",
            withheld_imports_note(peers)
        ))
    }
}

pub(crate) struct RunFinder {
    pub ingest: Ingest,
    pub banks: Arc<Banks>,
    pub remote: Arc<RemoteRuns>,
    pub pool: BlockingPool,
}

impl RunFinder {
    /// The named bank with all its shards, or all visible banks.
    pub fn banks_in(&self, bank: Option<&str>) -> ApiResult<Vec<BankInfo>> {
        Ok(self.banks.within(self.banks.search_filter(bank)?))
    }

    /// Matches tasks by exact key, else by part of a key, else by task text.
    pub fn match_tasks(&self, text: &str, bank: Option<&str>) -> ApiResult<TaskMatches> {
        let text = normalise(text, Lines::Many);
        if text.is_empty() {
            return Err(ApiError::bad_request("the task is empty: name its key, or say it in words"));
        }
        let banks = self.banks_in(bank)?;
        // A form that consists only of placeholders would match unrelated tasks.
        let mut forms = stored_forms(&text);
        forms.retain(|form| *form == text || !is_all_redacted(form));
        let named: BTreeSet<String> = forms.iter().flat_map(|form| [form.clone(), Run::key_from_task(form)]).collect();
        let prefixes: Vec<String> = banks.iter().map(|bank| task_in_bank(&bank.id, "")).collect();
        let mut keys: Vec<String> = prefixes
            .iter()
            .flat_map(|prefix| named.iter().map(move |name| format!("{prefix}{name}")))
            .filter(|key| !self.banks.store.run_digests_of_task(key).is_empty())
            .collect();
        let mut incomplete = false;
        if keys.is_empty() {
            keys = self.keys_containing(&forms, &prefixes);
        }
        if keys.is_empty() {
            let names = forms.iter().map(|form| TaskName::of(form)).collect();
            for bank in &banks {
                // Local requests have no read budget.
                let (found, some) =
                    self.banks.engine.task_names.in_words(&self.banks.store, &bank.id, &names, u64::MAX);
                keys.extend(found);
                incomplete |= some;
            }
        }
        let more = keys.len().saturating_sub(api::MAX_SHOWN_TASKS) as u64;
        let group = |key: String| {
            let digests = self.banks.store.run_digests_of_task(&key);
            (key, digests)
        };
        let incomplete = incomplete && keys.is_empty();
        Ok(TaskMatches { groups: keys.into_iter().take(api::MAX_SHOWN_TASKS).map(group).collect(), more, incomplete })
    }

    fn keys_containing(&self, forms: &BTreeSet<String>, prefixes: &[String]) -> Vec<String> {
        let parts: Vec<&String> = forms.iter().filter(|form| form.len() >= MIN_KEY_PART_BYTES).collect();
        let fits = |key: &String| {
            let rest = prefixes.iter().find_map(|prefix| key.strip_prefix(prefix.as_str()));
            rest.is_some_and(|rest| parts.iter().any(|part| rest.contains(part.as_str())))
        };
        let mut keys: Vec<String> = self.banks.store.tasks().into_iter().filter(fits).collect();
        keys.sort_unstable();
        keys
    }

    /// Loads a run by its id or an id prefix.
    pub fn by_id(&self, text: &str) -> ApiResult<BankRun> {
        let short = || {
            ApiError::bad_request(format!(
                "'{}' is not a run id: give at least {MIN_ID_PREFIX} hex digits, as 'folklore attempts' shows them",
                brief(text)
            ))
        };
        if !is_id(text) {
            return Err(short());
        }
        let mut found = self.banks.store.find_runs(&text.to_ascii_lowercase());
        if self.banks.view.bank.is_some() {
            let row = |digest: &RunDigest| self.banks.store.run(digest).ok().flatten();
            found.retain(|digest| row(digest).is_some_and(|row| self.banks.of_task(&row.task_key).is_ok()));
        }
        let digest = match found[..] {
            [] => return Err(ApiError::not_found(format!("no run here has an id that begins with {text}"))),
            [one] => one,
            _ => return Err(ApiError::bad_request(format!("several runs begin with {text}: give more digits"))),
        };
        self.load(digest)
    }

    pub fn load(&self, digest: RunDigest) -> ApiResult<BankRun> {
        let (run, task_key) = archive::load(&self.banks.store, &digest)?;
        Ok(BankRun { digest, bank: self.banks.of_task(&task_key)?, run })
    }

    /// Collects runs, failing once their total size exceeds the limit.
    fn load_bounded(&self, runs: impl Iterator<Item = ApiResult<BankRun>>) -> ApiResult<Vec<BankRun>> {
        let (mut gathered, mut bytes) = (Vec::new(), 0);
        for selected in runs {
            let selected = selected?;
            bytes += self.banks.store.run_bytes(&selected.digest).unwrap_or_default();
            // Stored sizes are rounded up, so always allow two runs.
            if bytes > MAX_COMPARED_BYTES && gathered.len() > 1 {
                return Err(ApiError::bad_request(format!(
                    "the runs have more than {MAX_COMPARED_BYTES} bytes together, the limit: name fewer of them, by \
                     their ids"
                )));
            }
            gathered.push(selected);
        }
        Ok(gathered)
    }

    /// Resolves run ids or a single task to runs. Also returns the peers that were asked.
    pub async fn select(
        self: &Arc<Self>,
        names: Vec<String>,
        ask: Ask,
        scope: api::Scope,
    ) -> ApiResult<(Vec<BankRun>, api::AskedPeers)> {
        if names.is_empty() || names.len() > api::MAX_INDUCED_RUNS {
            return Err(ApiError::bad_request(format!("name 1 to {} runs", api::MAX_INDUCED_RUNS)));
        }
        let ask_peers = ask == Ask::Contrast && scope == api::Scope::Network;
        let (selected, peers) = match &names[..] {
            [one] if !is_id(one) => self.runs_of_task(one, ask, ask_peers).await?,
            _ => (self.runs_by_id(names, ask_peers).await?, api::AskedPeers::default()),
        };
        let view = self.banks.view;
        if !selected.iter().all(|it| view.reaches(&it.run.tags)) {
            return Err(ApiError::refused(format!(
                "a selected run is of another environment than {}: name that one's runs by their ids",
                view.environment
            )));
        }
        let silent = format!("{}{}", silent_peers_note(&peers), withheld_imports_note(&peers));
        let selected = self.pool.run(self, move |this| this.check_selection(selected, ask, &silent)).await?;
        Ok((selected, peers))
    }

    /// The runs of the single matching task; for a contrast, a selection with both outcomes.
    async fn runs_of_task(
        self: &Arc<Self>,
        text: &str,
        ask: Ask,
        ask_peers: bool,
    ) -> ApiResult<(Vec<BankRun>, api::AskedPeers)> {
        let words = text.to_owned();
        let found = self.pool.run(self, move |this| this.match_tasks(&words, None)).await?;
        let (mut listed, peers) = if ask_peers {
            self.remote.ask_tasks(text, None, &found.groups, DEFAULT_DEADLINE_MS).await?
        } else {
            Default::default()
        };
        // A local match takes precedence over remote ones.
        let mut keys: Vec<String> = found.groups.iter().map(|(key, _)| key.clone()).collect();
        if keys.is_empty() {
            keys.extend(listed.keys().cloned());
        }
        let [key] = &keys[..] else {
            return Err(match keys.is_empty() && found.incomplete {
                true => found.not_found(&peers),
                false => ApiError::not_found(format!(
                    "'{}' is neither a run's id nor one task: 'folklore attempts' shows what there is",
                    brief(text)
                )),
            });
        };
        let (key, listed) = (key.clone(), listed.remove(key).unwrap_or_default());
        let (bank, mut selected, remote) = self
            .pool
            .run(self, move |this| {
                let bank = this.banks.of_task(&key)?;
                if ask != Ask::Contrast {
                    let digests = this.banks.store.run_digests_of_task(&key).into_iter().take(api::MAX_INDUCED_RUNS);
                    return Ok((bank, this.load_bounded(digests.map(|digest| this.load(digest)))?, Vec::new()));
                }
                let group = listed.contrast_group(&this.banks.store, &key);
                let (local, remote): (Vec<_>, Vec<_>) =
                    group.into_iter().partition(|digest| this.banks.store.run_outcome(digest).is_some());
                let selected = this.load_bounded(local.into_iter().map(|digest| this.load(digest)))?;
                let nodes = |digest| listed.runs.get(&digest).map(|listed| (digest, listed.nodes.clone()));
                Ok((bank, selected, remote.into_iter().filter_map(nodes).collect()))
            })
            .await?;
        selected.extend(self.remote.fetch_runs(&bank, remote).await?);
        selected.sort_by_key(|it| it.digest);
        Ok((selected, peers))
    }

    /// Loads runs by id. With `ask_peers`, full ids may refer to remote runs.
    async fn runs_by_id(self: &Arc<Self>, names: Vec<String>, ask_peers: bool) -> ApiResult<Vec<BankRun>> {
        let (wanted, mut selected, remote) = self
            .pool
            .run(self, move |this| {
                let mut remote = Vec::new();
                let runs = names.iter().filter_map(|name| {
                    match (this.by_id(name), parse_digest(name).filter(|_| ask_peers)) {
                        (Err(error), Some(digest)) => {
                            remote.push((digest, error));
                            None
                        }
                        (run, _) => Some(run),
                    }
                });
                let selected = this.load_bounded(runs)?;
                Ok((names, selected, remote))
            })
            .await?;
        let banks = match selected.first() {
            Some(run) => vec![run.bank.clone()],
            None if remote.is_empty() => Vec::new(),
            None => self.pool.run(self, |this| Ok(this.remote.private_banks(None))).await?,
        };
        for bank in banks {
            let missing = remote.iter().filter(|(digest, _)| !selected.iter().any(|it| it.digest == *digest));
            let missing = missing.map(|(digest, _)| (*digest, Vec::new())).collect();
            selected.extend(self.remote.fetch_runs(&bank, missing).await?);
        }
        if let Some((_, error)) = remote.into_iter().find(|(digest, _)| !selected.iter().any(|it| it.digest == *digest))
        {
            return Err(error);
        }
        // A model's answer refers to runs by position, so keep the request's order.
        let position = |it: &BankRun| {
            let id = digest_hex(&it.digest);
            wanted.iter().position(|name| id.starts_with(&name.to_ascii_lowercase()))
        };
        selected.sort_by_key(position);
        Ok(selected)
    }

    /// Checks that the runs suit `ask`. `silent` is appended to errors that an offline peer could explain.
    fn check_selection(&self, selected: Vec<BankRun>, ask: Ask, silent: &str) -> ApiResult<Vec<BankRun>> {
        let Some(first) = selected.first() else {
            return Err(ApiError::bad_request(format!(
                "a contrast needs runs of one task with both outcomes, and there are none{silent}",
            )));
        };
        if selected.iter().any(|other| other.bank.id != first.bank.id) {
            return Err(ApiError::bad_request("the runs belong to several banks: name runs of one bank"));
        }
        if ask == Ask::Contrast {
            if selected.iter().any(|other| other.run.task_key != first.run.task_key) {
                return Err(ApiError::bad_request("a contrast needs runs of one task, but these belong to several"));
            }
            let has = |status| selected.iter().any(|it| it.run.outcome.status == status);
            if selected.len() > MAX_GROUP || !has(RunStatus::Success) || !has(RunStatus::Failure) {
                return Err(ApiError::bad_request(format!(
                    "a contrast needs a run that succeeded and one that failed, {} at most{silent}",
                    MAX_GROUP
                )));
            }
        }
        if ask == Ask::Procedures && !selected.iter().any(|it| trace::has_procedures(&it.run)) {
            return Err(ApiError::bad_request("procedures need a run that succeeded, and none of these did"));
        }
        self.ingest.check_may_write(&first.bank.id)?;
        Ok(selected)
    }
}

/// A peer does not say which runs it keeps to itself.
fn withheld_imports_note(peers: &api::AskedPeers) -> &'static str {
    if peers.asked.is_empty() { "" } else { "; peers keep imported runs that may hold customers' data to themselves" }
}

/// Whether a text looks like a run id or id prefix.
pub(crate) fn is_id(text: &str) -> bool {
    (MIN_ID_PREFIX..=64).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_hexdigit())
}
