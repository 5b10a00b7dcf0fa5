//! Runs of other nodes: what peers tell of the attempts at a task, and the runs themselves where they are to be compared.
//! Nothing of them is stored. What comes is believed of the peer's runs alone, and only of a peer that may write to the bank; a run
//! has to be the one that was told of, by its digest.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    AuthorId, BankId, Event, RunDigest, TaskAnswer,
    attempts::{self, Attempt, MAX_GIVEN_RUN_BYTES, MAX_TOLD_TASK_BYTES, TaskName},
    canonical,
};
use folklore_store::{
    bank::BankInfo as StoreBank,
    redact::is_all_redacted,
    run::{self, Run, digest_hex},
    runs::log::MAX_STEP_BYTES,
};

use super::{
    Memory,
    attempts::Group,
    named::Held,
    recall::{asked_peers, outgoing},
    stopping,
};
use crate::{
    api::{self, Answer, ApiError},
    archive::{run_in_bank, task_in_bank},
    engine::TaskAnswers,
    sanitize::redact_run,
};

/// How long runs may take to come from other nodes, milliseconds: a few megabytes over a slow link.
const FETCH_MS: u64 = 60_000;

/// Silent nodes that an error names.
const MAX_NAMED_NODES: usize = 4;

/// A run that other nodes told of, and those that have it.
#[derive(Debug, Clone)]
pub(super) struct Told {
    pub attempt: Attempt,
    pub nodes: Vec<AuthorId>,
}

/// What other nodes told of one task.
#[derive(Debug, Clone, Default)]
pub(super) struct ToldTask {
    /// In general terms.
    pub task: String,
    /// By what the runs are known by in the bank.
    pub runs: BTreeMap<RunDigest, Told>,
    /// Runs that they did not tell of one by one.
    pub more: u64,
}

/// What other nodes told, by the key that a task has in its bank.
pub(super) type ToldTasks = BTreeMap<String, ToldTask>;

/// What is to be said behind an error where other nodes may know more: nothing if all have answered.
pub(super) fn silence(peers: &api::AskedPeers) -> String {
    let named: Vec<&str> = peers.silent.iter().take(MAX_NAMED_NODES).map(String::as_str).collect();
    let more = if named.len() < peers.silent.len() { ", ..." } else { "" };
    let (some, named) = (peers.silent.len(), named.join(", "));
    match some {
        0 => String::new(),
        1 => format!("; a node that shares the bank does not answer now: {named}"),
        _ => format!("; {some} nodes that share the bank do not answer now: {named}{more}"),
    }
}

/// Why a run that a peer gave is not taken.
enum Unfit {
    /// It is not what the peer said.
    Breach,
    /// A redaction rule fires: this node's may be newer.
    Secret(&'static str),
}

impl Memory {
    /// The banks whose runs are told to other nodes; `only` one of them, if it is.
    pub(super) fn told_banks(&self, only: Option<BankId>) -> Vec<StoreBank> {
        let told = |bank: &StoreBank| !bank.is_public() && only.is_none_or(|only| only == bank.id);
        self.0.store.banks().into_iter().filter(told).collect()
    }

    /// Asks the peers for their runs of a task, in each bank under the names that it has there.
    pub(super) async fn ask_tasks(
        &self,
        text: &str,
        only: Option<BankId>,
        groups: &[Group],
        within_ms: u64,
    ) -> Answer<(ToldTasks, api::AskedPeers)> {
        let words = outgoing(text, usize::MAX);
        let named = [Run::key_from_task(&words), words];
        let named: BTreeSet<TaskName> =
            named.iter().filter(|name| !is_all_redacted(name)).map(|name| TaskName::of(name)).collect();
        let mut asked = Vec::new();
        for bank in self.blocking(move |m| Ok(m.told_banks(only))).await? {
            let place = task_in_bank(&bank.id, "");
            let keys = groups.iter().filter_map(|(key, _)| key.strip_prefix(&place)).map(TaskName::of);
            let names: BTreeSet<TaskName> = named.iter().copied().chain(keys).collect();
            let (engine, names) = (self.0.engine.clone(), names.into_iter().collect());
            asked.push(tokio::spawn(async move { (bank.id, engine.ask_attempts(bank.id, names, within_ms).await) }));
        }
        let (mut answered, mut silent) = (BTreeSet::new(), BTreeSet::new());
        let mut raw: Vec<(BankId, TaskAnswer)> = Vec::new();
        for task in asked {
            let (bank, answers) =
                task.await.map_err(|_| ApiError::failed("asking the peers failed inside the daemon"))?;
            let TaskAnswers { answers, silent: quiet } = answers.map_err(stopping)?;
            silent.extend(quiet);
            answered.extend(answers.iter().map(|answer| answer.peer));
            raw.extend(answers.into_iter().map(|answer| (bank, answer)));
        }
        let told = self.blocking(move |m| m.believed(raw)).await?;
        Ok((told, asked_peers(&answered, &silent)))
    }

    /// What of the answers could have been told by a node of the bank, put together by task.
    fn believed(&self, answers: Vec<(BankId, TaskAnswer)>) -> Answer<ToldTasks> {
        let mut told = ToldTasks::new();
        for (bank, TaskAnswer { peer, tasks }) in answers {
            if tasks.is_empty() || !self.may_tell(&bank, &peer) {
                continue;
            }
            if !tasks.iter().all(could_be_told) {
                tracing::warn!(%peer, "what a peer tells of its runs has texts that no node keeps");
                continue;
            }
            for task in tasks {
                let key = task_in_bank(&bank, &task.task_key);
                let known = told.entry(key).or_default();
                if known.task.is_empty() {
                    known.task = canonical::shorten(&task.task, MAX_TOLD_TASK_BYTES);
                }
                known.more += u64::from(task.more);
                for attempt in task.attempts {
                    let run = known.runs.entry(attempt.run);
                    run.or_insert_with(|| Told { attempt, nodes: Vec::new() }).nodes.push(peer);
                }
            }
        }
        Ok(told)
    }

    /// Whether what a node tells of its runs in a bank counts: it may write there, and was not shut out.
    fn may_tell(&self, bank: &BankId, peer: &AuthorId) -> bool {
        let owner = self.0.store.banks().into_iter().find(|info| info.id == *bank).map(|info| info.owner);
        owner.is_some_and(|owner| self.0.catalogue.policy(bank).may_write(&owner, peer))
            && self.0.catalogue.revoked_after(bank, peer).is_none()
    }

    /// Fetches runs of other nodes, each from the first of its nodes that gives it; where none is named, from any that shares the
    /// bank. Those that do not come are left out.
    pub(super) async fn fetch_runs(
        &self,
        bank: &StoreBank,
        runs: Vec<(RunDigest, Vec<AuthorId>)>,
    ) -> Answer<Vec<Held>> {
        if runs.is_empty() {
            return Ok(Vec::new());
        }
        let peers = self.snapshot().await?.peers.into_iter();
        let sharing: Vec<AuthorId> =
            peers.filter(|peer| peer.greeted && peer.banks.contains(&bank.id)).map(|peer| peer.id).collect();
        let mut fetched = Vec::new();
        for (digest, nodes) in runs {
            let nodes = if nodes.is_empty() { sharing.clone() } else { nodes };
            let (memory, bank) = (self.clone(), bank.clone());
            fetched.push(tokio::spawn(async move { memory.fetch_run(bank, digest, nodes).await }));
        }
        let mut held = Vec::new();
        for run in fetched {
            held.extend(run.await.map_err(|_| ApiError::failed("fetching a run failed inside the daemon"))??);
        }
        Ok(held)
    }

    async fn fetch_run(&self, bank: StoreBank, digest: RunDigest, nodes: Vec<AuthorId>) -> Answer<Option<Held>> {
        let end_ms = self.now_ms().saturating_add(FETCH_MS);
        for node in nodes {
            let (of, engine) = (bank.id, &self.0.engine);
            let within_ms = end_ms.saturating_sub(self.now_ms());
            let fetched = engine.fetch_attempt(node, of, digest, within_ms).await.map_err(stopping)?;
            let Some(bytes) = fetched else { continue };
            match self.blocking(move |m| Ok(m.may_tell(&of, &node).then(|| taken(&of, &digest, &bytes)))).await? {
                Some(Ok(mut run)) => {
                    let (id, whose) = (digest_hex(&digest), node.to_string());
                    run.source = format!("run {} of {whose}", id.get(..16).unwrap_or(&id));
                    return Ok(Some(Held { digest, bank, run }));
                }
                Some(Err(Unfit::Breach)) => {
                    tracing::warn!(peer = %node, "a run of a peer is not the one that it told of");
                    engine.event(Event::Breach { peer: node }).await.map_err(stopping)?;
                }
                Some(Err(Unfit::Secret(rule))) => {
                    tracing::warn!(peer = %node, rule, "a run of a peer is not read: it holds what looks like a secret");
                }
                None => {}
            }
        }
        Ok(None)
    }
}

/// Whether a node could have told of a task so. All its texts are one line each: with a line break in one, a peer would
/// write lines of its own among those of this node.
fn could_be_told(task: &attempts::ToldTask) -> bool {
    let of_runs = task.attempts.iter().flat_map(|attempt| [&attempt.judged_by, &attempt.agent]);
    let mut texts = [&task.task_key, &task.task].into_iter().chain(of_runs);
    texts.all(|text| !text.contains(char::is_control) && run::could_be_kept(text))
}

/// The run that a peer gave, if it is the one that was asked for and could have been stored here.
fn taken(bank: &BankId, digest: &RunDigest, bytes: &[u8]) -> Result<Run, Unfit> {
    let mut run = canonical::decode::<Run, MAX_GIVEN_RUN_BYTES>(bytes).map_err(|_| Unfit::Breach)?;
    // A run is kept tidy: one that this changes is another by its digest. What the digest leaves out is put in order.
    run.tidy_to(MAX_STEP_BYTES);
    if run_in_bank(bank, &run.digest()) != *digest {
        return Err(Unfit::Breach);
    }
    match redact_run(&mut run) {
        Some(rule) => Err(Unfit::Secret(rule)),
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
        match taken(&BANK, &run_in_bank(&BANK, &digest), &canonical::encode(run)) {
            Ok(taken) if taken.steps == run.steps => "taken",
            Ok(_) => "changed",
            Err(Unfit::Breach) => "breach",
            Err(Unfit::Secret(_)) => "secret",
        }
    }

    #[test]
    fn a_peer_writes_no_lines_of_its_own_among_those_of_this_node() {
        let told = |text: &str| {
            let honest = attempts::Attempt {
                run: [1; 32],
                outcome: folklore_protocol::Outcome::Success,
                reward_milli: None,
                judged_by: "the desk".into(),
                agent: "clerk".into(),
                attempt: None,
                steps: 1,
                size_bytes: 9,
            };
            let texts = |key: &str, task: &str, attempt| attempts::ToldTask {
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
        assert!(told("Übergabe 7").iter().all(could_be_told));
        for text in ["a\nno run of it is here", "a\tb", "a\rb", "a\u{85}b", "a\u{2028}b", "a\u{1b}[2Jb"] {
            assert!(!told(text).iter().any(could_be_told), "{text:?}");
        }
    }

    #[test]
    fn a_run_of_a_peer_is_taken_only_if_it_is_the_one_told_of_and_holds_no_secret() {
        let honest = run("paid");
        assert_eq!(given(&honest, honest.digest()), "taken");
        // Another verdict does not make another run.
        let judged = Run { source: "elsewhere".into(), ..honest.clone() };
        assert_eq!(given(&judged, honest.digest()), "taken");
        assert_eq!(given(&run("not paid"), honest.digest()), "breach");
        let known = run_in_bank(&BANK, &honest.digest());
        assert!(matches!(taken(&BankId([8; 32]), &known, &canonical::encode(&honest)), Err(Unfit::Breach)));
        assert!(matches!(taken(&BANK, &known, &[1, 2, 3]), Err(Unfit::Breach)));
        // What no node would have kept so: a character that hides, and one that could hide a secret.
        let hidden = run("pa\u{200b}id");
        assert_eq!(given(&hidden, hidden.digest()), "breach");
        let token = run(&["ghp", "_", "abcdefghijklmnopqrstuvwxyz0123456789"].concat());
        assert_eq!(given(&token, token.digest()), "secret");
    }
}
