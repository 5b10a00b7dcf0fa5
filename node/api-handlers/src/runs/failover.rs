//! Moves shared runs between nodes: takes a run over, fences the node that had it, and publishes its end.

mod listing;
mod search;

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult, ErrorCode};
use folklore_banks::{
    Banks, End, Handover, HandoverChain, RecordedBranch, Takeover, branch_id, confirm_deletion, wait,
};
use folklore_ingest::Ingest;
use folklore_protocol::{AuthorId, BankId, Event, attempts::TaskName, run_log::RunKey};
use folklore_recall::Deliveries;
use folklore_store::storage::runs::{
    log::{Checkpoint, Lease, MAX_OPEN_RUNS, MAX_RUN_NAME_BYTES, NewRun, RunId, RunInfo},
    state::STATE_PREFIX,
};
use parking_lot::Mutex;

pub(super) use self::search::{Found, Search, State, Wanted};

/// The digits of a run's id that are appended to a name which is taken.
const SUFFIX_DIGITS: usize = 8;

/// The name under which the records know the state log with this key.
pub(super) fn recorded_name(key: &str) -> TaskName {
    TaskName::of(&format!("{STATE_PREFIX}{key}"))
}

pub(crate) struct Failover {
    pub(crate) ingest: Ingest,
    pub(crate) banks: Arc<Banks>,
    pub(crate) deliveries: Arc<Deliveries>,
    /// Keeps two requests from taking the same run over side by side.
    pub(crate) taking_over: Arc<Mutex<()>>,
}

impl Failover {
    fn lineage(&self, bank: &BankId) -> ApiResult<HandoverChain> {
        self.ingest.library().lineage(bank)
    }

    /// The branch that has replaced a run or a copy, as far as this node knows.
    pub(crate) fn successor(&self, run: &RunInfo) -> ApiResult<Option<RecordedBranch>> {
        if !run.shared {
            return Ok(None);
        }
        let id = branch_id(&self.banks.me, run);
        Ok(self.lineage(&run.bank)?.current(id).filter(|current| current.id != id))
    }

    /// Fails if another branch has replaced a local run.
    pub(super) fn check_current(&self, run: &RunInfo) -> ApiResult<()> {
        let Some(RecordedBranch { node, end, .. }) = self.successor(run)? else { return Ok(()) };
        let name = &run.name;
        let advice = match end {
            Some(End { outcome, steps }) => format!(" and has ended there ({outcome}, {steps} steps): stop"),
            None => format!(": stop, or take it back with 'folklore resume {name}'"),
        };
        Err(ApiError::refused(format!("run '{name}' was taken over by node {node}{advice}")))
    }

    /// Reads the newest reachable copy, without taking the run over.
    pub(super) fn checkpoint(&self, found: &Found) -> ApiResult<Checkpoint> {
        found.check()?;
        for copy in &found.sources {
            if let Some(checkpoint) = copy.read(&self.banks)? {
                return Ok(checkpoint);
            }
        }
        Err(found.download_error())
    }

    /// Takes the next lease of this node's own run, or takes another's over. Also returns warnings for the agent.
    pub(super) fn acquire(&self, found: &Found) -> ApiResult<(Lease, Vec<String>)> {
        found.check()?;
        let Banks { me, store, .. } = &*self.banks;
        if found.info.copy_of.is_none() && branch_id(me, &found.info) == found.current {
            return Ok((store.take_lease(&found.info.name, self.ingest.now_ms())?, Vec::new()));
        }
        self.continue_from(found, &self.checkpoint(found)?)
    }

    /// Replaces a run's current branch with a local one that has the steps of `checkpoint`.
    pub(super) fn continue_from(&self, found: &Found, checkpoint: &Checkpoint) -> ApiResult<(Lease, Vec<String>)> {
        self.ingest.check_may_write(&found.info.bank)?;
        let _one_at_a_time = self.taking_over.lock();
        let lineage = self.lineage(&found.info.bank)?;
        match lineage.current(found.current) {
            Some(RecordedBranch { node, end: Some(end), .. }) => Err(ended_error(&found.info.name, node, end)),
            Some(current) if current.id != found.current => Err(ApiError::refused(format!(
                "run '{}' was taken over by node {} just now: stop, or resume it again",
                found.info.name, current.node
            ))),
            _ => self.take_over(&lineage, found, checkpoint),
        }
    }

    fn take_over(
        &self,
        lineage: &HandoverChain,
        found: &Found,
        checkpoint: &Checkpoint,
    ) -> ApiResult<(Lease, Vec<String>)> {
        let Banks { me, store, .. } = &*self.banks;
        let RunInfo { name, bank, task_key, task, domain, agent, tags, steps, copy_of, .. } = checkpoint.info.clone();
        if !checkpoint.info.is_state() && self.open_runs().len() >= MAX_OPEN_RUNS {
            return Err(ApiError::refused("this node has too many open runs: end one, or try again later"));
        }
        // The record comes first: after a crash, no branch may exist of which the other nodes will never hear.
        let id = super::run_id()?;
        let earlier = lineage.branch(found.current).and_then(|branch| branch.takeover);
        // A state log can be found before the record that registers it has arrived.
        let own_name = if checkpoint.info.is_state() { recorded_name(&task_key) } else { TaskName::of(&name) };
        let first_name = earlier.map_or(own_name, |takeover| takeover.name);
        let takeover = Takeover { parent: found.current, steps, name: first_name };
        self.publish(&bank, Handover::TookOver(RunKey(id.0), takeover))?;

        let from = copy_of.unwrap_or(*me);
        let mut warnings = found.warnings(lineage);
        let mut new = NewRun { id, name, bank, shared: true, task_key, task, domain, agent, tags };
        let lease = match store.run_info(&new.name) {
            Ok(old) if lineage.origin(branch_id(me, &old)) == lineage.origin(found.current) => {
                self.take_back(&old, new, from, checkpoint, &mut warnings)?
            }
            namesake => {
                if namesake.is_ok() {
                    new.name = with_suffix(&new.name, &id);
                }
                store.begin_branch(new, from, checkpoint, self.ingest.now_ms())?
            }
        };
        self.deliveries.announce(&lease.name)?;
        Ok((lease, warnings))
    }

    /// Writes a record, and syncs with the neighbours at once. Gossip is slow just after nodes have failed, and the
    /// record must get out before this node fails too.
    fn publish(&self, bank: &BankId, handover: Handover) -> ApiResult<()> {
        self.ingest.claim(bank, vec![handover.to_claim()])?;
        let engine = &self.banks.engine;
        for peer in wait(engine.snapshot())?.peers {
            if peer.greeted && peer.banks.contains(bank) {
                engine.event_blocking(Event::Sync { peer: Some(peer.id) })?;
            }
        }
        Ok(())
    }

    /// Continues a run at a node that had it before. The new branch gets the name of the `old` one.
    fn take_back(
        &self,
        old: &RunInfo,
        new: NewRun,
        from: AuthorId,
        checkpoint: &Checkpoint,
        warnings: &mut Vec<String>,
    ) -> ApiResult<Lease> {
        let Banks { store, engine, .. } = &*self.banks;
        let advertised = store.told_run(&old.name);
        let aside = with_suffix(&old.name, &old.id);
        let lease = store.replace_with_branch(new, from, checkpoint, &aside, self.ingest.now_ms())?;
        match (store.run_info(&aside), advertised) {
            (Ok(kept), _) if kept.ended.is_none() => warnings.push(format!(
                "this node recorded or announced actions that the resumed run lacks; they are kept as run {aside}@{}",
                kept.lease
            )),
            (Err(_), Some((bank, mut head, about))) => {
                head.open = false;
                engine.event_blocking(Event::RunShared { bank, head, about })?;
            }
            _ => {}
        }
        Ok(lease)
    }

    /// This node's open runs in all banks, most recently written first. State logs have a limit of their own.
    pub(super) fn open_runs(&self) -> Vec<RunInfo> {
        let runs = self.banks.store.runs_here().into_iter();
        runs.filter(|run| run.copy_of.is_none() && run.ended.is_none() && !run.is_state()).collect()
    }

    /// Makes sure that no node resumes a local run that has ended. Idempotent.
    ///
    /// Records are kept forever, so one is written only if an earlier branch or a copy may remain somewhere.
    pub(super) fn publish_end(&self, run: &RunInfo) -> ApiResult<()> {
        let Some(ended) = run.ended else { return Ok(()) };
        if !run.shared || self.ingest.check_may_write(&run.bank).is_err() {
            return Ok(());
        }
        let id = branch_id(&self.banks.me, run);
        let current = self.lineage(&run.bank)?.current(id);
        let needs_record = match current {
            // Closing a replaced branch must not stop the agent that continues the run.
            Some(current) => current.id == id && current.end.is_none(),
            None => !confirm_deletion(&self.banks, run)?,
        };
        if needs_record {
            let end = End { outcome: ended.outcome, steps: ended.steps };
            self.publish(&run.bank, Handover::Ended(RunKey(run.id.0), end))?;
        }
        Ok(())
    }
}

fn ended_error(name: &str, node: AuthorId, End { outcome, steps }: End) -> ApiError {
    let text =
        format!("run '{name}' has ended at node {node} ({outcome}, {steps} steps): begin another for a new attempt");
    ApiError::new(ErrorCode::Conflict, text)
}

/// The part of a name that stays when it gets a suffix.
fn stem(name: &str) -> &str {
    name.get(..MAX_RUN_NAME_BYTES - SUFFIX_DIGITS - 1).unwrap_or(name)
}

pub(super) fn with_suffix(name: &str, id: &RunId) -> String {
    format!("{}-{}", stem(name), &id.to_string()[..SUFFIX_DIGITS])
}
