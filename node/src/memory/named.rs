//! The runs that somebody names to draw lessons from them: by their ids, or one task for all its runs. For a contrast those of other
//! nodes count too.

use folklore_protocol::RunDigest;
use folklore_store::{
    bank::BankInfo as StoreBank,
    run::{Run, RunStatus, digest_hex},
};

use super::{Memory, elsewhere::silence, recall::DEFAULT_DEADLINE_MS, teach::brief};
use crate::{
    api::{self, Answer, ApiError, MIN_ID_PREFIX},
    archive::{self, MAX_COMPARED_BYTES},
    induction::{Ask, prompt},
};

/// A run that lessons are drawn from.
pub(super) struct Held {
    /// As the bank knows it.
    pub digest: RunDigest,
    pub bank: StoreBank,
    pub run: Run,
}

impl Memory {
    /// A run by its id or the first digits of it.
    pub(super) fn held(&self, text: &str) -> Answer<Held> {
        let short = || {
            ApiError::bad_request(format!(
                "'{}' is no run id: at least {MIN_ID_PREFIX} hex digits, as 'folklore attempts' shows them",
                brief(text)
            ))
        };
        if !is_id(text) {
            return Err(short());
        }
        let found = self.0.store.find_runs(&text.to_ascii_lowercase());
        let digest = match found[..] {
            [] => return Err(ApiError::not_found(format!("no run here has an id that begins with {text}"))),
            [one] => one,
            _ => return Err(ApiError::bad_request(format!("several runs begin with {text}: give more digits"))),
        };
        self.held_run(digest)
    }

    pub(super) fn held_run(&self, digest: RunDigest) -> Answer<Held> {
        let (run, task_key) = archive::load(&self.0.store, &digest)?;
        Ok(Held { digest, bank: self.bank_of_task(&task_key)?, run })
    }

    /// The bank of a task, by the key that the task has there.
    pub(super) fn bank_of_task(&self, task_key: &str) -> Answer<StoreBank> {
        // The key begins with the bank's id: a run imported into one bank is no evidence in another.
        let place = task_key.split('/').next().unwrap_or_default();
        let bank = self.0.store.banks().into_iter().find(|bank| bank.id.to_string().starts_with(place));
        bank.ok_or_else(|| ApiError::not_found(format!("the bank of the task {task_key} is gone")))
    }

    /// Runs that are read one by one, as long as they can be held at once.
    fn gathered(&self, runs: impl Iterator<Item = Answer<Held>>) -> Answer<Vec<Held>> {
        let (mut gathered, mut bytes) = (Vec::new(), 0);
        for held in runs {
            let held = held?;
            bytes += self.0.store.run_bytes(&held.digest).unwrap_or_default();
            // The longest of all has a part more than its limit.
            if bytes > MAX_COMPARED_BYTES && gathered.len() > 1 {
                return Err(ApiError::bad_request(format!(
                    "the runs have more than {MAX_COMPARED_BYTES} bytes together, the limit: name fewer of them, by \
                     their ids"
                )));
            }
            gathered.push(held);
        }
        Ok(gathered)
    }

    /// The runs that a request names: ids, or one task; and who was asked for runs to compare.
    pub(super) async fn named_runs(
        &self,
        names: Vec<String>,
        ask: Ask,
        scope: api::Scope,
    ) -> Answer<(Vec<Held>, api::AskedPeers)> {
        if names.is_empty() || names.len() > api::MAX_INDUCED_RUNS {
            return Err(ApiError::bad_request(format!("1 to {} runs are wanted", api::MAX_INDUCED_RUNS)));
        }
        let far = ask == Ask::Contrast && scope == api::Scope::Network;
        let (held, peers) = match &names[..] {
            [one] if !is_id(one) => self.runs_of_task(one, ask, far).await?,
            _ => (self.runs_by_id(names, far).await?, api::AskedPeers::default()),
        };
        let silent = silence(&peers);
        let held = self.blocking(move |m| m.fit_together(held, ask, &silent)).await?;
        Ok((held, peers))
    }

    /// The runs of the one task that a text names; for a contrast some of either outcome, of other nodes too if `far`.
    async fn runs_of_task(&self, text: &str, ask: Ask, far: bool) -> Answer<(Vec<Held>, api::AskedPeers)> {
        let words = text.to_owned();
        let found = self.blocking(move |m| m.tasks_like(&words, None)).await?;
        let (mut told, peers) = if far {
            self.ask_tasks(text, None, &found.groups, DEFAULT_DEADLINE_MS).await?
        } else {
            Default::default()
        };
        // Where one is here, others that are only called alike elsewhere are not meant.
        let mut keys: Vec<String> = found.groups.iter().map(|(key, _)| key.clone()).collect();
        if keys.is_empty() {
            keys.extend(told.keys().cloned());
        }
        let [key] = &keys[..] else {
            return Err(match keys.is_empty() && found.unread {
                true => found.nothing(&peers),
                false => ApiError::not_found(format!(
                    "'{}' is neither a run's id nor one task: 'folklore attempts' shows what there is",
                    brief(text)
                )),
            });
        };
        let (key, told) = (key.clone(), told.remove(key).unwrap_or_default());
        let (bank, mut held, away) = self
            .blocking(move |m| {
                let bank = m.bank_of_task(&key)?;
                if ask != Ask::Contrast {
                    let digests = m.0.store.run_digests_of_task(&key).into_iter().take(api::MAX_INDUCED_RUNS);
                    return Ok((bank, m.gathered(digests.map(|digest| m.held_run(digest)))?, Vec::new()));
                }
                let both = m.compared(&key, &told.runs);
                let (here, away): (Vec<_>, Vec<_>) =
                    both.into_iter().partition(|digest| m.0.store.run_outcome(digest).is_some());
                let held = m.gathered(here.into_iter().map(|digest| m.held_run(digest)))?;
                let nodes = |digest| told.runs.get(&digest).map(|told| (digest, told.nodes.clone()));
                Ok((bank, held, away.into_iter().filter_map(nodes).collect()))
            })
            .await?;
        held.extend(self.fetch_runs(&bank, away).await?);
        held.sort_by_key(|held| held.digest);
        Ok((held, peers))
    }

    /// Runs by their ids; if `far`, whole ids may be of other nodes' runs.
    async fn runs_by_id(&self, names: Vec<String>, far: bool) -> Answer<Vec<Held>> {
        let (wanted, mut held, away) = self
            .blocking(move |m| {
                let mut away = Vec::new();
                let runs = names.iter().filter_map(|name| match (m.held(name), digest_of(name).filter(|_| far)) {
                    (Err(error), Some(digest)) => {
                        away.push((digest, error));
                        None
                    }
                    (run, _) => Some(run),
                });
                let held = m.gathered(runs)?;
                Ok((names, held, away))
            })
            .await?;
        let banks = match held.first() {
            Some(run) => vec![run.bank.clone()],
            None if away.is_empty() => Vec::new(),
            None => self.blocking(|m| Ok(m.told_banks(None))).await?,
        };
        for bank in banks {
            let missing = away.iter().filter(|(digest, _)| !held.iter().any(|held| held.digest == *digest));
            let missing = missing.map(|(digest, _)| (*digest, Vec::new())).collect();
            held.extend(self.fetch_runs(&bank, missing).await?);
        }
        if let Some((_, error)) = away.into_iter().find(|(digest, _)| !held.iter().any(|held| held.digest == *digest)) {
            return Err(error);
        }
        // An answer speaks of the runs by their place.
        let place = |held: &Held| {
            let id = digest_hex(&held.digest);
            wanted.iter().position(|name| id.starts_with(&name.to_ascii_lowercase()))
        };
        held.sort_by_key(place);
        Ok(held)
    }

    /// Whether lessons can be drawn from runs together. `silent` says which nodes did not tell of theirs.
    fn fit_together(&self, held: Vec<Held>, ask: Ask, silent: &str) -> Answer<Vec<Held>> {
        let Some(first) = held.first() else {
            return Err(ApiError::bad_request(format!(
                "a contrast needs runs of one task with both outcomes, and there are none{silent}",
            )));
        };
        if held.iter().any(|other| other.bank.id != first.bank.id) {
            return Err(ApiError::bad_request("the runs are of several banks: name those of one"));
        }
        if ask == Ask::Contrast {
            if held.iter().any(|other| other.run.task_key != first.run.task_key) {
                return Err(ApiError::bad_request(
                    "a contrast is drawn from runs of one task, and these are of several",
                ));
            }
            let has = |status| held.iter().any(|held| held.run.outcome.status == status);
            if held.len() > prompt::MAX_GROUP || !has(RunStatus::Success) || !has(RunStatus::Failure) {
                return Err(ApiError::bad_request(format!(
                    "a contrast needs a run that succeeded and one that failed, {} at most{silent}",
                    prompt::MAX_GROUP
                )));
            }
        }
        if ask == Ask::Procedures && held.iter().all(|held| held.run.outcome.status != RunStatus::Success) {
            return Err(ApiError::bad_request("procedures are drawn from runs that succeeded, and none of these did"));
        }
        self.check_may_write(&first.bank)?;
        Ok(held)
    }
}

/// Whether a text is a run's id or the first digits of one.
pub(super) fn is_id(text: &str) -> bool {
    (MIN_ID_PREFIX..=64).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_hexdigit())
}

/// The digest that a whole id stands for.
fn digest_of(id: &str) -> Option<RunDigest> {
    data_encoding::HEXLOWER_PERMISSIVE.decode(id.as_bytes()).ok()?.try_into().ok()
}
