//! Searches a fleet for a run, and decides from which copy it continues.

use std::{cmp::Reverse, collections::BTreeMap};

use data_encoding::HEXLOWER;
use folklore_api::{ApiError, ApiResult};
use folklore_banks::{
    End, HandoverChain, MAX_FILTER_IDS, RecordedBranch, RemoteCopies, RunCopy, RunFilter, await_first_sync,
    find_remote, local_bank::is_local, stored_names::is_marked, wait,
};
use folklore_protocol::{AuthorId, BankId, attempts::TaskName};
use folklore_scope::Environment;
use folklore_store::{
    run::one_line,
    storage::{
        bank::BankInfo,
        runs::log::{RunError, RunId, RunInfo},
    },
};

use super::{Failover, ended_error, stem};
use crate::runs::lookup::stored_task;

/// A survey takes this long only if a member has vanished and its neighbours have not noticed yet.
const SEARCH_TIMEOUT_MS: u64 = 2_000;

pub(in crate::runs) enum Wanted<'a> {
    /// A run's name, or the id of one of its branches.
    Named(&'a str),
    /// A task's text or key.
    Task(&'a str),
    /// A task key in one bank.
    Key(BankId, &'a str),
}

impl Wanted<'_> {
    fn id(&self) -> Option<RunId> {
        let Self::Named(text) = self else { return None };
        Some(RunId(HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()?))
    }

    /// Whether no run of another environment can have the same name.
    pub fn is_unique(&self) -> bool {
        self.id().is_some() || matches!(self, Self::Named(name) if is_marked(name))
    }

    fn filter(&self, lineage: &HandoverChain) -> RunFilter {
        let mut filter = RunFilter::default();
        match self {
            Self::Named(name) => {
                filter.name = Some(TaskName::of(name));
                filter.branches.extend(self.id().into_iter().chain(lineage.open_branches_named(TaskName::of(name))));
            }
            Self::Task(task) => {
                filter.task_key = Some(TaskName::of(&one_line(task)));
                filter.task = Some(TaskName::of(&stored_task(task, true)));
            }
            Self::Key(_, key) => filter.task_key = Some(TaskName::of(key)),
        }
        filter
    }
}

#[derive(Debug, Clone, Copy)]
pub(in crate::runs) enum State {
    Resumable,
    /// Only copies from before this takeover can be reached.
    Unreachable(RecordedBranch),
    Ended(AuthorId, End),
}

/// A run, with all its branches.
#[derive(Debug)]
pub(in crate::runs) struct Found {
    /// Describes the best copy.
    pub info: RunInfo,
    pub state: State,
    /// The branch that a takeover replaces.
    pub current: RunId,
    /// The best copy and its equals, nearest first.
    pub(super) sources: Vec<RunCopy>,
    copies: Vec<RunCopy>,
}

impl Found {
    /// Judges the copies of one run. The branch `forced` may stand in for a current one that is unreachable.
    fn new(me: AuthorId, lineage: &HandoverChain, mut copies: Vec<RunCopy>, forced: Option<RunId>) -> Option<Self> {
        copies.sort_by_key(|copy| (copy.info.ended.is_some(), Reverse(copy.progress()), copy.route.len()));
        let newest = copies.first()?;
        let recorded = lineage.current(newest.branch);
        let current = recorded.map_or(newest.branch, |branch| branch.id);
        let best = best_copy(me, recorded, &copies);
        let best = best.or_else(|| copies.iter().find(|copy| Some(copy.branch) == forced && copy.info.ended.is_none()));
        let state = match (end_of(current, recorded, &copies), best, recorded) {
            (Some((node, end)), ..) => State::Ended(node, end),
            (None, None, Some(branch)) => State::Unreachable(branch),
            _ => State::Resumable,
        };
        let best = best.unwrap_or(newest);
        let equals = copies.iter().filter(|copy| copy.branch == best.branch && copy.progress() == best.progress());
        let sources = equals.cloned().collect();
        Some(Self { info: best.info.clone(), state, current, sources, copies })
    }

    /// Fails unless the run can be resumed.
    pub fn check(&self) -> ApiResult<()> {
        let name = &self.info.name;
        match self.state {
            State::Resumable => Ok(()),
            State::Ended(node, End { outcome, steps })
                if self.copies.iter().any(|it| it.is_own() && it.node == node) =>
            {
                Err(RunError::Ended { name: name.clone(), outcome, steps }.into())
            }
            State::Ended(node, end) => Err(ended_error(name, node, end)),
            State::Unreachable(branch) => {
                let mut text = format!(
                    "run '{name}' was taken over by node {} after step {}, and no copy of its later steps can be \
                     reached: try again when that node is back",
                    branch.node,
                    branch.inherited_steps()
                );
                if let Some(older) = self.sources.iter().find(|copy| copy.info.ended.is_none()) {
                    let RunCopy { branch, info, .. } = older;
                    text += &format!(", or repeat the work after step {} with 'folklore resume {branch}'", info.steps);
                }
                Err(ApiError::refused(text))
            }
        }
    }

    pub(super) fn download_error(&self) -> ApiError {
        let RunInfo { name, steps, .. } = &self.info;
        ApiError::failed(format!("the newest copy of run '{name}' ({steps} steps) could not be downloaded: try again"))
    }

    /// The number of nodes that have the best copy.
    pub fn holders(&self) -> usize {
        self.sources.len()
    }

    /// Whether one of the branches is open at this node.
    pub fn is_open_here(&self) -> bool {
        self.copies.iter().any(|copy| copy.is_own() && copy.info.ended.is_none())
    }

    /// Tells an agent that takes the run over what may have happened beyond the steps that it gets.
    pub(super) fn warnings(&self, lineage: &HandoverChain) -> Vec<String> {
        let mut warnings = Vec::new();
        let node = lineage.branch(self.current).map(|branch| branch.node).or(self.info.copy_of);
        if let Some(node) = node
            && !self.copies.iter().any(|copy| copy.branch == self.current && copy.is_original())
        {
            let steps = self.info.steps;
            warnings.push(format!("node {node} did not answer: its agent may have gone beyond step {steps}"));
        }
        let ancestry: Vec<RunId> = lineage.ancestry(self.current).collect();
        if let Some(rival) = self.copies.iter().find(|copy| !ancestry.contains(&copy.branch)) {
            let RunCopy { node, info, .. } = rival;
            warnings.push(format!("node {node} also took this run over, and reached step {}", info.steps));
        }
        warnings
    }

    /// Whether a branch without a record continues `other`. Earlier releases take runs over in that way.
    fn continues(&self, lineage: &HandoverChain, other: &RunInfo) -> bool {
        let mut unrecorded = self.copies.iter().filter(|copy| lineage.parent(copy.branch).is_none());
        other.copy_of.is_some_and(|node| unrecorded.any(|copy| is_branch_of(&copy.info, node, other)))
    }
}

/// Whether `run` looks like a branch of the run `parent` of `node`, judging without records.
fn is_branch_of(run: &RunInfo, node: AuthorId, parent: &RunInfo) -> bool {
    let Some(branch) = run.branch else { return false };
    let is_later = parent.branch.is_none_or(|earlier| earlier.steps < branch.steps);
    let is_same_job = run.task_key == parent.task_key && run.name.starts_with(stem(&parent.name));
    branch.from == node && is_later && is_same_job
}

/// The first of `copies` that is as new as the current branch is known to be.
fn best_copy(me: AuthorId, current: Option<RecordedBranch>, copies: &[RunCopy]) -> Option<&RunCopy> {
    let mut open = copies.iter().filter(|copy| copy.info.ended.is_none());
    let Some(current) = current else { return open.next() };
    let is_whole = |copy: &RunCopy| copy.is_original() || copy.info.steps >= current.inherited_steps();
    if let Some(copy) = open.clone().find(|copy| copy.branch == current.id && is_whole(copy)) {
        return Some(copy);
    }
    if current.node != me {
        return None;
    }
    // This node crashed after it wrote the record, before it began the branch.
    // An earlier branch of a state log may have more steps than the parent, which began with a snapshot.
    let parent = current.takeover.map(|takeover| takeover.parent);
    let of_parent = open.clone().find(|copy| Some(copy.branch) == parent && is_whole(copy));
    of_parent.or_else(|| open.find(|copy| !copy.info.is_state() && copy.info.steps >= current.inherited_steps()))
}

/// Where and how a branch ended, according to its record or to its own node.
pub(super) fn end_of(id: RunId, recorded: Option<RecordedBranch>, copies: &[RunCopy]) -> Option<(AuthorId, End)> {
    if let Some(RecordedBranch { node, end: Some(end), .. }) = recorded {
        return Some((node, end));
    }
    copies.iter().filter(|copy| copy.branch == id).find_map(|copy| {
        let ended = copy.info.ended?;
        Some((copy.node, End { outcome: ended.outcome, steps: ended.steps }))
    })
}

pub(super) fn group_by_run(
    lineage: &HandoverChain,
    copies: impl Iterator<Item = RunCopy>,
) -> BTreeMap<RunId, Vec<RunCopy>> {
    let mut runs: BTreeMap<RunId, Vec<RunCopy>> = BTreeMap::new();
    for copy in copies {
        runs.entry(lineage.origin(copy.branch)).or_default().push(copy);
    }
    runs
}

#[derive(Debug, Default)]
pub(in crate::runs) struct Search {
    pub runs: Vec<Found>,
    /// The banks of which some members could not be asked.
    pub silent: Vec<BankId>,
}

impl Search {
    /// Why the run may have gone further elsewhere than this node can tell.
    pub fn doubt(&self, me: AuthorId, chosen: &Found) -> Option<String> {
        let mut others = self.runs.iter().filter(|run| run.current != chosen.current).flat_map(|run| &run.copies);
        let unrecorded =
            others.find(|copy| chosen.info.copy_of.is_none() && is_branch_of(&copy.info, me, &chosen.info));
        if let Some(RunCopy { node, info, .. }) = unrecorded {
            return Some(format!("node {node} seems to have a branch of this run, at step {}", info.steps));
        }
        let text = "some members did not answer: this node cannot tell whether one of them continued the run";
        self.silent.contains(&chosen.info.bank).then(|| text.to_owned())
    }
}

impl Failover {
    /// Finds shared runs, here and at every member that can be reached.
    pub(in crate::runs) fn search(&self, wanted: &Wanted<'_>) -> ApiResult<Search> {
        let mut search = Search::default();
        for bank in self.private_banks() {
            if !matches!(wanted, Wanted::Key(only, _) if *only != bank.id) {
                self.search_bank(&bank, wanted, &mut search)?;
            }
        }
        Ok(search)
    }

    /// Like [`Self::search`], without the runs of other environments.
    pub(in crate::runs) fn search_in(&self, environment: Environment, wanted: &Wanted<'_>) -> ApiResult<Search> {
        let mut search = self.search(wanted)?;
        for found in std::mem::take(&mut search.runs) {
            let is_wanted = match self.environment_of(&found)? {
                Some(other) if wanted.is_unique() => environment.reaches(other),
                Some(other) => environment == other,
                None => environment.is_production() || wanted.is_unique(),
            };
            if is_wanted {
                search.runs.push(found);
            }
        }
        Ok(search)
    }

    /// `None` for a run that cannot be resumed, and of which this node has no copy.
    fn environment_of(&self, found: &Found) -> ApiResult<Option<Environment>> {
        let is_resumable = matches!(found.state, State::Resumable);
        let local = found.copies.iter().filter(|copy| copy.route.is_empty());
        let remote: &[RunCopy] = if is_resumable { &found.sources } else { &[] };
        for copy in local.chain(remote) {
            if let Some(tags) = copy.tags(&self.banks)? {
                return Ok(Some(Environment::of(&tags)));
            }
        }
        if is_resumable { Err(found.download_error()) } else { Ok(None) }
    }

    fn search_bank(&self, bank: &BankInfo, wanted: &Wanted<'_>, search: &mut Search) -> ApiResult<()> {
        let me = self.banks.me;
        if self.replicates(&bank.id) {
            await_first_sync(&self.banks, &bank.id)?;
        }
        let filter = self.filter(&bank.id, wanted)?;
        let remote = self.remote_copies(bank, filter.clone(), SEARCH_TIMEOUT_MS)?;
        let members = wait(self.banks.engine.expected_members(bank.id))?;
        if !remote.is_complete || !members.iter().all(|member| remote.answered.contains(member)) {
            search.silent.push(bank.id);
        }
        // Read after the survey, during which records and steps may have arrived.
        let lineage = self.lineage(&bank.id)?;
        let local = self.local_copies(&bank.id).into_iter().filter(|copy| filter.matches(&me, &copy.info));
        let runs = group_by_run(&lineage, local.chain(remote.copies)).into_values();
        let mut runs: Vec<Found> = runs.filter_map(|copies| Found::new(me, &lineage, copies, wanted.id())).collect();
        while let Some(continued) = runs.iter().position(|run| {
            runs.iter().any(|other| other.current != run.current && other.continues(&lineage, &run.info))
        }) {
            runs.remove(continued);
        }
        search.runs.extend(runs);
        Ok(())
    }

    /// Selects the wanted runs, and their current branches under whatever name.
    fn filter(&self, bank: &BankId, wanted: &Wanted<'_>) -> ApiResult<RunFilter> {
        let lineage = self.lineage(bank)?;
        let mut filter = wanted.filter(&lineage);
        let local = self.local_copies(bank).into_iter().filter(|copy| filter.matches(&self.banks.me, &copy.info));
        let known = wanted.id().into_iter().chain(local.map(|copy| copy.branch));
        let current: Vec<RunId> = known.map(|id| lineage.current(id).map_or(id, |branch| branch.id)).collect();
        filter.branches.extend(current);
        filter.branches.truncate(MAX_FILTER_IDS);
        Ok(filter)
    }

    /// Includes the banks that this node has left, in which it may still have open runs.
    pub(super) fn private_banks(&self) -> Vec<BankInfo> {
        let banks = self.banks.view.banks(&self.banks.store).into_iter();
        banks.filter(|bank| !bank.is_public() && !is_local(bank)).collect()
    }

    fn replicates(&self, bank: &BankId) -> bool {
        !self.banks.catalogue.has_left(bank) && self.banks.catalogue.query_only(bank).is_none()
    }

    pub(super) fn local_copies(&self, bank: &BankId) -> Vec<RunCopy> {
        let shared = self.banks.store.runs_here().into_iter().filter(|run| run.shared && run.bank == *bank);
        shared.map(|run| RunCopy::local(self.banks.me, run)).collect()
    }

    pub(super) fn remote_copies(&self, bank: &BankInfo, filter: RunFilter, within_ms: u64) -> ApiResult<RemoteCopies> {
        if self.replicates(&bank.id) {
            find_remote(&self.banks, bank, filter, within_ms)
        } else {
            Ok(RemoteCopies { is_complete: true, ..RemoteCopies::default() })
        }
    }
}
