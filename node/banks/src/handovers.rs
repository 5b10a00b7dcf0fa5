//! The records that say who continues a shared run, and that it has ended.
//!
//! Each takeover starts a branch and names the branch that it replaces, so the branches of a run form a tree. Which
//! of them is current depends only on the set of records.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    AuthorId, Claim, Extension, Outcome, Record, RecordId, Roster, attempts::TaskName, canonical, run_log::RunKey,
};
use folklore_store::storage::runs::log::{RunId, RunInfo};
use serde::{Deserialize, Serialize};

const EXTENSION_KIND: u32 = 4;
const MAX_PAYLOAD_BYTES: usize = 512;

/// The id of a run or a copy that is the same on every node.
pub fn branch_id(me: &AuthorId, run: &RunInfo) -> RunId {
    if run.copy_of.is_some() { run.id } else { RunId::of_copy(me, &RunKey(run.id.0)) }
}

/// The payload of a non-critical extension claim about one of the author's own runs. The order of variants and fields
/// is part of the format.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Handover {
    TookOver(RunKey, Takeover),
    Ended(RunKey, End),
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Takeover {
    /// The branch that is replaced.
    pub parent: RunId,
    /// The number of inherited steps.
    pub steps: u32,
    /// The hash of the name under which the run began. A branch has another name if that one was taken.
    pub name: TaskName,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct End {
    pub outcome: Outcome,
    pub steps: u32,
}

impl Handover {
    pub fn to_claim(self) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(&self)).to_claim()
    }

    fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical)?;
        canonical::decode::<Self, MAX_PAYLOAD_BYTES>(&extension.payload).ok()
    }
}

/// The handovers of all authors in one bank, by branch.
#[derive(Debug, Clone, Default)]
pub struct Handovers {
    takeovers: BTreeMap<RunId, (Record, Takeover)>,
    ends: BTreeMap<RunId, (Record, End)>,
    children: BTreeMap<RunId, BTreeSet<RunId>>,
}

impl Handovers {
    /// Ignores a record that is no handover. The result does not depend on the order of records, or on repetitions.
    pub fn add(&mut self, record: &Record) {
        match Handover::of(record.claim()) {
            Some(Handover::TookOver(key, takeover)) => {
                let id = RunId::of_copy(&record.author(), &key);
                self.children.entry(takeover.parent).or_default().insert(id);
                keep_first(&mut self.takeovers, id, record, takeover);
            }
            Some(Handover::Ended(key, end)) => {
                keep_first(&mut self.ends, RunId::of_copy(&record.author(), &key), record, end);
            }
            None => {}
        }
    }

    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        let takeovers = self.takeovers.values().map(|(record, _)| record.id());
        takeovers.chain(self.ends.values().map(|(record, _)| record.id()))
    }
}

fn keep_first<T>(claims: &mut BTreeMap<RunId, (Record, T)>, id: RunId, record: &Record, value: T) {
    if claims.get(&id).is_none_or(|(known, _)| (record.seq(), record.id()) < (known.seq(), known.id())) {
        claims.insert(id, (record.clone(), value));
    }
}

/// A branch that has a record.
#[derive(Debug, Clone, Copy)]
pub struct RecordedBranch {
    pub id: RunId,
    pub node: AuthorId,
    /// `None` for the branch with which the run began.
    pub takeover: Option<Takeover>,
    pub end: Option<End>,
}

impl RecordedBranch {
    pub fn inherited_steps(&self) -> u32 {
        self.takeover.map_or(0, |takeover| takeover.steps)
    }
}

/// The handovers that a bank's roster admits.
pub struct HandoverChain {
    pub handovers: Arc<Handovers>,
    pub roster: Arc<Roster>,
}

impl HandoverChain {
    pub fn branch(&self, id: RunId) -> Option<RecordedBranch> {
        let takeover = self.handovers.takeovers.get(&id).filter(|(record, _)| self.roster.admits(record).is_ok());
        let end = self.handovers.ends.get(&id).filter(|(record, _)| self.roster.admits(record).is_ok());
        let record = takeover.map(|(record, _)| record).or(end.map(|(record, _)| record))?;
        Some(RecordedBranch { id, node: record.author(), takeover: takeover.map(|it| it.1), end: end.map(|it| it.1) })
    }

    pub fn parent(&self, id: RunId) -> Option<RunId> {
        Some(self.branch(id)?.takeover?.parent)
    }

    /// A branch and those that it descends from. A hostile member's records may form a cycle.
    pub fn ancestry(&self, id: RunId) -> impl Iterator<Item = RunId> {
        let mut visited = BTreeSet::new();
        std::iter::successors(Some(id), |id| self.parent(*id)).take_while(move |id| visited.insert(*id))
    }

    /// The branch with which a run began.
    pub fn origin(&self, id: RunId) -> RunId {
        self.ancestry(id).last().unwrap_or(id)
    }

    /// The branch that stands for the run to which `id` belongs, or `None` if the run has no records.
    ///
    /// A success settles the run. Otherwise the longest chain of takeovers wins, then the most inherited steps.
    pub fn current(&self, id: RunId) -> Option<RecordedBranch> {
        let origin = self.origin(id);
        let mut branches = Vec::new();
        let mut pending = vec![(origin, 0_u64)];
        while let Some((id, depth)) = pending.pop() {
            branches.extend(self.branch(id).map(|branch| (branch, depth)));
            let children = self.handovers.children.get(&id).into_iter().flatten().copied();
            let children = children.filter(|child| *child != origin && self.parent(*child) == Some(id));
            pending.extend(children.map(|child| (child, depth + 1)));
        }
        let best = branches.into_iter().max_by_key(|(branch, depth)| {
            let has_succeeded = branch.end.is_some_and(|end| end.outcome == Outcome::Success);
            (has_succeeded, *depth, branch.inherited_steps(), branch.id)
        });
        best.map(|(branch, _)| branch)
    }

    /// The branches, not replaced and not ended, of the runs that began under this name and were taken over.
    pub fn open_branches_named(&self, name: TaskName) -> impl Iterator<Item = RunId> {
        let Handovers { takeovers, ends, children } = &*self.handovers;
        let named = takeovers.iter().filter(move |(_, (_, takeover))| takeover.name == name).map(|(id, _)| *id);
        named.filter(|id| !ends.contains_key(id) && !children.contains_key(id))
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Keypair};

    use super::*;

    const KEY: RunKey = RunKey([9; 16]);

    fn key(node: u8) -> Keypair {
        Keypair::from_seed(&[node; 32])
    }

    fn id(node: u8) -> RunId {
        RunId::of_copy(&key(node).author(), &KEY)
    }

    fn took(node: u8, from: u8, steps: u32) -> Record {
        let takeover = Takeover { parent: id(from), steps, name: TaskName::of("job") };
        Record::sign(&key(node), BankId([1; 32]), 1, 0, Handover::TookOver(KEY, takeover).to_claim()).unwrap()
    }

    fn ended(node: u8, outcome: Outcome) -> Record {
        let claim = Handover::Ended(KEY, End { outcome, steps: 9 }).to_claim();
        Record::sign(&key(node), BankId([1; 32]), 2, 0, claim).unwrap()
    }

    fn current<'a>(records: impl Iterator<Item = &'a Record>) -> RunId {
        let mut handovers = Handovers::default();
        records.for_each(|record| handovers.add(record));
        let lineage = HandoverChain { handovers: Arc::new(handovers), roster: Arc::new(Roster::new(key(1).author())) };
        lineage.current(id(1)).unwrap().id
    }

    #[test]
    fn the_current_branch_does_not_depend_on_arrival_order() {
        for (records, expected) in [
            (vec![took(2, 1, 3), took(3, 1, 3)], id(2).max(id(3))),
            (vec![took(2, 1, 3), took(3, 1, 4)], id(3)),
            (vec![took(2, 1, 3), took(3, 1, 4), took(4, 2, 3)], id(4)),
            (vec![took(2, 1, 3), ended(1, Outcome::Failure)], id(2)),
            (vec![took(2, 1, 3), ended(1, Outcome::Success)], id(1)),
        ] {
            assert_eq!(current(records.iter()), expected);
            assert_eq!(current(records.iter().rev()), expected);
        }
    }

    #[test]
    fn a_cycle_of_takeovers_is_walked_once() {
        assert_eq!(current([took(2, 1, 3), took(1, 2, 3)].iter()), id(1));
    }
}
