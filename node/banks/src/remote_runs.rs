//! Lists and fetches the finished runs of peers. Nothing is stored.
//!
//! Only peers with write access to the bank are believed, and a fetched run must match its digest.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{self as api, ApiResult};
use folklore_privacy::redact_run;
use folklore_protocol::{
    AuthorId, BankId, Event, RunDigest, TaskAnswer,
    attempts::{Attempt, MAX_GIVEN_RUN_BYTES, MAX_TOLD_TASK_BYTES, TaskName, ToldTask, check_tasks},
    canonical,
};
use folklore_store::{
    redact::is_all_redacted,
    run::{self, Run, digest_hex},
    storage::{
        bank::{BankInfo, Store},
        runs::log::MAX_STEP_BYTES,
    },
};
use futures::future::{try_join, try_join_all};

use super::{
    archive::{self, run_in_bank, task_in_bank},
    blocking::BlockingPool,
    engine::{TaskAnswers, decode_reply},
    peer_query::outgoing,
    run_questions::RunQuestion,
    service::Banks,
};

/// Long enough for a few megabytes over a slow link.
const FETCH_TIMEOUT_MS: u64 = 60_000;

/// A remote run's summary and the peers that have it.
#[derive(Debug, Clone)]
pub struct RemoteAttempt {
    pub attempt: Attempt,
    pub nodes: Vec<AuthorId>,
}

/// The merged listings of peers for one task.
#[derive(Debug, Clone, Default)]
pub struct RemoteTask {
    /// The generalised task text.
    pub task: String,
    /// Keyed by the run's storage key.
    pub runs: BTreeMap<RunDigest, RemoteAttempt>,
    /// The number of runs omitted from the listings.
    pub more: u64,
}

/// Keyed by the task's storage key.
pub type RemoteTasks = BTreeMap<String, RemoteTask>;

/// Why a fetched run is rejected.
enum Rejection {
    /// Protocol violation: the run is malformed or does not match its digest.
    Breach,
    /// This redaction rule matched. The peer may simply have older rules.
    Secret(&'static str),
}

impl RemoteTask {
    /// Chooses the local and remote runs to contrast. `key` is the task's storage key.
    pub fn contrast_group(&self, store: &Store, key: &str) -> Vec<RunDigest> {
        archive::contrast_group(store, key, archive::MAX_GROUP, None, self.runs.values().map(|run| &run.attempt))
    }
}

/// A task's storage key and its local runs.
pub type TaskRuns = (String, Vec<RunDigest>);

/// A finished run, local or fetched, with its bank.
pub struct BankRun {
    /// The run's storage key.
    pub digest: RunDigest,
    pub bank: BankInfo,
    pub run: Run,
}

pub struct RemoteRuns {
    pub pool: BlockingPool,
    pub banks: Arc<Banks>,
}

impl RemoteRuns {
    /// The banks in which runs are exchanged, optionally restricted to one.
    pub fn private_banks(&self, only: Option<BankId>) -> Vec<BankInfo> {
        let wanted = |bank: &BankInfo| !bank.is_public() && only.is_none_or(|only| only == bank.id);
        self.banks.all().into_iter().filter(wanted).collect()
    }

    /// Asks the peers of each private bank to list their runs of a task.
    pub async fn ask_tasks(
        self: &Arc<Self>,
        text: &str,
        only: Option<BankId>,
        groups: &[TaskRuns],
        within_ms: u64,
    ) -> ApiResult<(RemoteTasks, api::AskedPeers)> {
        let words = outgoing(text, usize::MAX);
        let named = [Run::key_from_task(&words), words];
        let named: BTreeSet<TaskName> =
            named.iter().filter(|name| !is_all_redacted(name)).map(|name| TaskName::of(name)).collect();
        let banks = self.pool.run(self, move |this| Ok(this.private_banks(only))).await?;
        let ask = |bank: &BankInfo| {
            let prefix = task_in_bank(&bank.id, "");
            let keys = groups.iter().filter_map(|(key, _)| key.strip_prefix(&prefix)).map(TaskName::of);
            let names: BTreeSet<TaskName> = named.iter().copied().chain(keys).collect();
            self.ask_members(bank.id, names.into_iter().collect(), within_ms)
        };
        let asking: Vec<_> = banks.iter().map(ask).collect();
        let (mut raw, mut answered, mut silent) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for (bank, outcome) in banks.iter().zip(try_join_all(asking).await?) {
            silent.extend(outcome.silent);
            answered.extend(outcome.answers.iter().map(|answer| answer.peer));
            raw.extend(outcome.answers.into_iter().map(|answer| (bank.id, answer)));
        }
        let listed = self.pool.run(self, move |this| this.merge_answers(raw)).await?;
        Ok((listed, api::AskedPeers::of(&answered, &silent)))
    }

    /// Asks the neighbours directly, which every release understands, and all other members in a survey.
    async fn ask_members(&self, bank: BankId, names: Vec<TaskName>, within_ms: u64) -> ApiResult<TaskAnswers> {
        let engine = &self.banks.engine;
        let question = RunQuestion::Attempts(names.clone());
        let asking = try_join(engine.ask_attempts(bank, names, within_ms), engine.survey(bank, &question, within_ms));
        let (mut found, survey) = asking.await?;
        for reply in survey.replies {
            let tasks: Vec<ToldTask> = decode_reply(&reply).unwrap_or_default();
            if check_tasks(&tasks).is_ok() && !found.answers.iter().any(|answer| answer.peer == reply.member) {
                found.answers.push(TaskAnswer { peer: reply.member, tasks });
            }
        }
        found.silent.extend(engine.expected_members(bank).await?);
        Ok(found)
    }

    /// Merges the valid listings by task.
    fn merge_answers(&self, answers: Vec<(BankId, TaskAnswer)>) -> ApiResult<RemoteTasks> {
        let mut listed = RemoteTasks::new();
        for (bank, TaskAnswer { peer, tasks }) in answers {
            if tasks.is_empty() || !self.is_writer(&bank, &peer) {
                continue;
            }
            if !tasks.iter().all(is_well_formed) {
                tracing::warn!(%peer, "ignoring a run listing with invalid text");
                continue;
            }
            for task in tasks {
                let key = task_in_bank(&bank, &task.task_key);
                let known = listed.entry(key).or_default();
                if known.task.is_empty() {
                    known.task = canonical::shorten(&task.task, MAX_TOLD_TASK_BYTES);
                }
                known.more += u64::from(task.more);
                for attempt in task.attempts {
                    let run = known.runs.entry(attempt.run);
                    run.or_insert_with(|| RemoteAttempt { attempt, nodes: Vec::new() }).nodes.push(peer);
                }
            }
        }
        Ok(listed)
    }

    /// Whether a peer has write access to a bank and is not revoked.
    fn is_writer(&self, bank: &BankId, peer: &AuthorId) -> bool {
        self.banks.catalogue.roster(bank).is_some_and(|roster| roster.may_write(peer))
    }

    /// Fetches each run from the first listed peer that serves it, or else from any reachable member of the bank.
    /// Unavailable runs are omitted.
    pub async fn fetch_runs(
        self: &Arc<Self>,
        bank: &BankInfo,
        runs: Vec<(RunDigest, Vec<AuthorId>)>,
    ) -> ApiResult<Vec<BankRun>> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let peers = self.banks.engine.snapshot().await?.peers.into_iter();
        let sharing: Vec<AuthorId> =
            peers.filter(|peer| peer.greeted && peer.banks.contains(&bank.id)).map(|peer| peer.id).collect();
        let mut fetching = Vec::new();
        for (digest, nodes) in runs {
            let nodes = if nodes.is_empty() { sharing.clone() } else { nodes };
            fetching.push(self.fetch_run(bank.clone(), digest, nodes));
        }
        Ok(try_join_all(fetching).await?.into_iter().flatten().collect())
    }

    async fn fetch_run(
        self: &Arc<Self>,
        bank: BankInfo,
        digest: RunDigest,
        nodes: Vec<AuthorId>,
    ) -> ApiResult<Option<BankRun>> {
        let engine = &self.banks.engine;
        let end_ms = engine.clock.now().0.saturating_add(FETCH_TIMEOUT_MS);
        for node in nodes {
            let fetched = engine.fetch_attempt(node, bank.id, digest, self.time_left_ms(end_ms)).await?;
            if let Some(run) = self.accept(bank.id, digest, node, fetched).await? {
                return Ok(Some(BankRun { digest, bank, run }));
            }
        }
        // Asking for one byte finds the members that have the run, and a route to each.
        let question = RunQuestion::Attempt { run: digest, offset: 0, bytes: 1 };
        let replies = engine.survey(bank.id, &question, api::DEFAULT_DEADLINE_MS).await?.replies;
        for holder in replies.iter().filter(|reply| !reply.payload.is_empty()) {
            let fetched = self.fetch_relayed(bank.id, digest, &holder.route, end_ms).await?;
            if let Some(run) = self.accept(bank.id, digest, holder.member, fetched).await? {
                return Ok(Some(BankRun { digest, bank, run }));
            }
        }
        Ok(None)
    }

    fn time_left_ms(&self, end_ms: u64) -> u64 {
        end_ms.saturating_sub(self.banks.engine.clock.now().0)
    }

    async fn fetch_relayed(
        &self,
        bank: BankId,
        run: RunDigest,
        route: &[AuthorId],
        end_ms: u64,
    ) -> ApiResult<Option<Vec<u8>>> {
        let mut bytes = Vec::new();
        while bytes.len() <= MAX_GIVEN_RUN_BYTES {
            let question = RunQuestion::Attempt { run, offset: bytes.len() as u32, bytes: u32::MAX };
            let reply = self.banks.engine.ask_member(bank, route, &question, self.time_left_ms(end_ms)).await?;
            let Some((piece, left)): Option<(Vec<u8>, u32)> = reply else { break };
            bytes.extend(piece);
            if left == 0 {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }

    /// Verifies what `node` has sent as the run with this digest.
    async fn accept(
        self: &Arc<Self>,
        bank: BankId,
        digest: RunDigest,
        node: AuthorId,
        fetched: Option<Vec<u8>>,
    ) -> ApiResult<Option<Run>> {
        let Some(bytes) = fetched else { return Ok(None) };
        let verify = move |this: &Self| Ok(this.is_writer(&bank, &node).then(|| verify_run(&bank, &digest, &bytes)));
        match self.pool.run(self, verify).await? {
            Some(Ok(mut run)) => {
                let id = digest_hex(&digest);
                run.source = format!("run {} of {node}", id.get(..16).unwrap_or(&id));
                return Ok(Some(run));
            }
            Some(Err(Rejection::Breach)) => {
                tracing::warn!(peer = %node, "fetched run does not match its digest");
                self.banks.engine.event(Event::Breach { peer: node }).await?;
            }
            Some(Err(Rejection::Secret(rule))) => {
                tracing::warn!(peer = %node, rule, "ignoring a fetched run: part of it looks like a secret");
            }
            None => {}
        }
        Ok(None)
    }
}

/// Whether all texts of a listing are clean single lines. A line break would let a peer forge output lines.
fn is_well_formed(task: &ToldTask) -> bool {
    let of_runs = task.attempts.iter().flat_map(|attempt| [&attempt.judged_by, &attempt.agent]);
    let mut texts = [&task.task_key, &task.task].into_iter().chain(of_runs);
    texts.all(|text| !text.contains(char::is_control) && run::could_be_kept(text))
}

/// Decodes a fetched run and checks its digest and redaction.
fn verify_run(bank: &BankId, digest: &RunDigest, bytes: &[u8]) -> Result<Run, Rejection> {
    let mut run = canonical::decode::<Run, MAX_GIVEN_RUN_BYTES>(bytes).map_err(|_| Rejection::Breach)?;
    // Stored runs are tidy, so an untidy one fails the digest check. This also cleans fields that are not hashed.
    run.tidy_to(MAX_STEP_BYTES);
    if run_in_bank(bank, &run.digest()) != *digest {
        return Err(Rejection::Breach);
    }
    match redact_run(&mut run) {
        Some(rule) => Err(Rejection::Secret(rule)),
        None => Ok(run),
    }
}

#[cfg(test)]
mod tests {
    use folklore_store::run::Step;

    use super::*;

    const BANK: BankId = BankId([7; 32]);

    fn run(observation: &str) -> Run {
        let step = Step { action: "look".into(), observation: observation.into(), ..Step::default() };
        Run { task_key: "shop/7".into(), task: "Refund an order".into(), steps: vec![step], ..Run::default() }
    }

    /// What becomes of a run that a peer gives as the one of this digest.
    fn given(run: &Run, digest: RunDigest) -> &'static str {
        match verify_run(&BANK, &run_in_bank(&BANK, &digest), &canonical::encode(run)) {
            Ok(verified) if verified.steps == run.steps => "taken",
            Ok(_) => "changed",
            Err(Rejection::Breach) => "breach",
            Err(Rejection::Secret(_)) => "secret",
        }
    }

    #[test]
    fn a_peer_writes_no_lines_of_its_own_among_those_of_this_node() {
        let listed = |text: &str| {
            let honest = Attempt {
                run: [1; 32],
                outcome: folklore_protocol::Outcome::Success,
                reward_milli: None,
                judged_by: "the desk".into(),
                agent: "clerk".into(),
                attempt: None,
                steps: 1,
                size_bytes: 9,
            };
            let texts = |key: &str, task: &str, attempt| ToldTask {
                task_key: key.into(),
                task: task.into(),
                attempts: vec![honest.clone(), attempt],
                more: 0,
            };
            [
                texts(text, "Refund an order", honest.clone()),
                texts("shop/7", text, honest.clone()),
                texts("shop/7", "Refund an order", Attempt { judged_by: text.into(), ..honest.clone() }),
                texts("shop/7", "Refund an order", Attempt { agent: text.into(), ..honest.clone() }),
            ]
        };
        assert!(listed("Übergabe 7").iter().all(is_well_formed));
        for text in ["a\nno run of it is here", "a\tb", "a\rb", "a\u{85}b", "a\u{2028}b", "a\u{1b}[2Jb"] {
            assert!(!listed(text).iter().any(is_well_formed), "{text:?}");
        }
    }

    #[test]
    fn a_run_of_a_peer_is_taken_only_if_it_is_the_one_told_of_and_holds_no_secret() {
        let honest = run("paid");
        assert_eq!(given(&honest, honest.digest()), "taken");
        // The source is not part of the digest.
        let judged = Run { source: "elsewhere".into(), ..honest.clone() };
        assert_eq!(given(&judged, honest.digest()), "taken");
        assert_eq!(given(&run("not paid"), honest.digest()), "breach");
        let known = run_in_bank(&BANK, &honest.digest());
        assert!(matches!(verify_run(&BankId([8; 32]), &known, &canonical::encode(&honest)), Err(Rejection::Breach)));
        assert!(matches!(verify_run(&BANK, &known, &[1, 2, 3]), Err(Rejection::Breach)));
        // An honest node never stores invisible characters.
        let hidden = run("pa\u{200b}id");
        assert_eq!(given(&hidden, hidden.digest()), "breach");
        let token = run(&["ghp", "_", "abcdefghijklmnopqrstuvwxyz0123456789"].concat());
        assert_eq!(given(&token, token.digest()), "secret");
    }
}
