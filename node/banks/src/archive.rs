//! Finished runs in the store: their per-bank keys, loading, and the choice of runs for a contrast.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiError;
use folklore_protocol::{
    BankId, Outcome, RunDigest,
    attempts::{Attempt, MAX_GIVEN_RUN_BYTES},
    canonical::{self, DecodeError, Lines, normalise},
};
use folklore_store::{
    redact::{Classes, redact},
    run::{Run, digest_hex},
    storage::{
        bank::Store,
        error::ReadError,
        runs::{MAX_RUN_BYTES, RunRow},
    },
};

/// The most runs in one comparison.
pub const MAX_GROUP: usize = 6;
/// Total size of the runs loaded for one comparison: room for a maximal run of each outcome.
pub const MAX_COMPARED_BYTES: u64 = 2 * MAX_RUN_BYTES as u64;

/// The forms in which a task may be stored: verbatim, without credentials, and fully redacted.
pub fn stored_forms(task: &str) -> BTreeSet<String> {
    let task = normalise(task, Lines::Many);
    let clean = [Classes::CREDENTIAL, Classes::ALL].map(|classes| redact(&task, classes).text.into_owned());
    clean.into_iter().chain([task]).collect()
}

/// Why a finished run could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    #[error("run {} is no longer stored", digest_hex(.0))]
    Missing(RunDigest),
    #[error("run {} cannot be decoded: {}", digest_hex(.0), .1)]
    Corrupt(RunDigest, DecodeError),
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl From<LoadError> for ApiError {
    fn from(error: LoadError) -> Self {
        match error {
            LoadError::Missing(_) => Self::not_found(error.to_string()),
            // Transient, as with a full disk: jobs that need the run must wait, not fail.
            LoadError::Read(ReadError::Database(_)) => Self::unavailable(error.to_string()),
            LoadError::Read(_) | LoadError::Corrupt(..) => Self::failed(error.to_string()),
        }
    }
}

/// A run's storage key. It includes the bank, so the same run is not a duplicate in another bank.
pub fn run_in_bank(bank: &BankId, digest: &RunDigest) -> RunDigest {
    let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 run in bank v1");
    hasher.update(&bank.0).update(digest);
    *hasher.finalize().as_bytes()
}

/// A task's storage key. It includes the bank, so runs of one bank are never evidence in another.
pub fn task_in_bank(bank: &BankId, task_key: &str) -> String {
    format!("{}/{task_key}", bank.to_string().get(..16).unwrap_or_default())
}

/// The row that stores `run` under the storage key `digest`, or labels the unlabelled run stored there.
pub fn row(bank: &BankId, digest: RunDigest, run: &Run) -> RunRow {
    RunRow {
        digest,
        task_key: task_in_bank(bank, &run.task_key),
        outcome: run.outcome.status.into(),
        bytes: canonical::encode(run),
        over: Outcome::Unknown,
    }
}

pub fn decode(row: &RunRow) -> Result<Run, LoadError> {
    canonical::decode::<Run, MAX_RUN_BYTES>(&row.bytes).map_err(|error| LoadError::Corrupt(row.digest, error))
}

/// Loads a run and the storage key of its task.
pub fn load(store: &Store, digest: &RunDigest) -> Result<(Run, String), LoadError> {
    let row = store.run(digest)?.ok_or(LoadError::Missing(*digest))?;
    Ok((decode(&row)?, row.task_key))
}

/// Erases runs, and warns of the places that may still hold their text.
pub fn erase(store: &Store, digests: &[RunDigest]) -> Result<Vec<String>, ApiError> {
    let erased = store.erase_runs(digests)?;
    let pending = erased.not_rewritten.iter().map(|error| format!("the text stays on disk until compaction: {error}"));
    let copies = erased.copies.iter().map(|name| format!("{name} in the store may contain the text: delete it"));
    Ok(pending.chain(copies).collect())
}

/// Chooses up to `limit` runs of a task to contrast, without loading any. Empty unless one succeeded and one failed.
///
/// `pending` are outcomes that are not committed yet. Local runs are preferred to `remote` ones, then low digests.
pub fn contrast_group<'a>(
    store: &Store,
    task: &str,
    limit: usize,
    pending: impl IntoIterator<Item = (RunDigest, Outcome)>,
    remote: impl IntoIterator<Item = &'a Attempt>,
) -> Vec<RunDigest> {
    let pending: BTreeMap<RunDigest, Outcome> = pending.into_iter().collect();
    let local: BTreeSet<RunDigest> =
        store.run_digests_of_task(task).into_iter().chain(pending.keys().copied()).collect();
    let outcome = |digest: &RunDigest| pending.get(digest).copied().or_else(|| store.run_outcome(digest));
    let fetchable = |it: &&Attempt| outcome(&it.run).is_none() && it.size_bytes as usize <= MAX_GIVEN_RUN_BYTES;
    let remote: BTreeMap<RunDigest, &Attempt> = remote.into_iter().filter(fetchable).map(|it| (it.run, it)).collect();
    let local = local.into_iter().filter_map(|digest| Some((digest, outcome(&digest)?)));
    let (mut solved, mut others, mut any_failed) = (Vec::new(), Vec::new(), false);
    for (digest, outcome) in local.chain(remote.values().map(|it| (it.run, it.outcome))) {
        any_failed |= outcome == Outcome::Failure;
        match outcome {
            Outcome::Success => solved.push(digest),
            Outcome::Failure | Outcome::Partial => others.push(digest),
            Outcome::Unknown => {}
        }
    }
    if solved.is_empty() || !any_failed {
        return Vec::new();
    }
    // Each outcome gets half of the limit, plus what the other leaves unused.
    solved.truncate(limit - others.len().min(limit / 2));
    others.truncate(limit - solved.len());
    let remote_size = |digest: &RunDigest| remote.get(digest).map_or(0, |it| it.size_bytes.into());
    limit_size(&mut solved, &mut others, |digest| store.run_bytes(digest).unwrap_or_else(|| remote_size(digest)));
    let mut group = [solved, others].concat();
    group.sort_unstable();
    group
}

/// Keeps the first run of each list, and as many others as fit into [`MAX_COMPARED_BYTES`].
fn limit_size(solved: &mut Vec<RunDigest>, others: &mut Vec<RunDigest>, bytes: impl Fn(&RunDigest) -> u64) {
    let firsts: Vec<RunDigest> = solved.first().into_iter().chain(others.first()).copied().collect();
    let budget = MAX_COMPARED_BYTES.saturating_sub(firsts.iter().map(&bytes).sum());
    let mut rest: Vec<RunDigest> = solved.iter().skip(1).chain(others.iter().skip(1)).copied().collect();
    rest.sort_unstable();
    retain_within(&mut rest, budget, bytes);
    let kept = |digest: &RunDigest| firsts.contains(digest) || rest.contains(digest);
    solved.retain(kept);
    others.retain(kept);
}

/// Greedily keeps the runs whose sizes fit into `budget`.
pub fn retain_within(runs: &mut Vec<RunDigest>, mut budget: u64, bytes: impl Fn(&RunDigest) -> u64) {
    runs.retain(|digest| budget.checked_sub(bytes(digest)).inspect(|left| budget = *left).is_some());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_are_compared_fit_into_memory_and_each_outcome_is_among_them() {
        let digest = |n: u8| [n; 32];
        let longest = MAX_RUN_BYTES as u64;
        let fit = |solved: &[u8], others: &[u8], bytes: &dyn Fn(u8) -> u64| {
            let [mut solved, mut others] = [solved, others].map(|list| list.iter().map(|n| digest(*n)).collect());
            limit_size(&mut solved, &mut others, |digest| bytes(digest[0]));
            [solved, others].map(|list| list.iter().map(|digest| digest[0]).collect::<Vec<u8>>())
        };
        let all: Vec<u8> = (0..64).collect();
        let (even, odd): (Vec<u8>, Vec<u8>) = all.iter().partition(|n| *n % 2 == 0);
        assert_eq!(fit(&even, &odd, &|_| 1024 * 1024), [even.clone(), odd.clone()], "ordinary ones all");
        let kept = fit(&even, &odd, &|_| longest);
        assert_eq!(kept, [vec![0], vec![1]]);
        // An oversized run does not exclude smaller ones after it.
        let kept = fit(&[0, 2, 4], &[1, 3], &|n| if n == 2 { longest } else { longest / 4 });
        assert_eq!(kept, [vec![0, 2, 4], vec![1, 3]]);
        let kept = fit(&[0, 2, 4], &[1, 3], &|n| if n == 2 { 2 * longest } else { longest / 4 });
        assert_eq!(kept, [vec![0, 4], vec![1, 3]]);
        // The first run of each outcome stays even over budget.
        assert_eq!(fit(&[5, 6], &[7], &|_| 9 * longest), [vec![5], vec![7]]);
    }
}
