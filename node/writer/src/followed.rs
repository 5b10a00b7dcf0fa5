//! Links a rule's new versions to the void versions that the same runs had supported.
//!
//! A person may decide about an old version while the writer learns the rule again. The link makes that decision apply
//! to the new version too.

use std::collections::BTreeMap;

use folklore_banks::Shards;
use folklore_ingest::{Ingest, SourceId};
use folklore_protocol::{BankId, LessonId};

/// The versions that one new version follows.
const MAX_FOLLOWED: usize = 32;

/// The undecided versions behind each run of a job, by their shard.
pub(crate) struct Followed {
    bank: BankId,
    by_run: BTreeMap<(BankId, SourceId), Vec<LessonId>>,
}

impl Followed {
    /// Call it before checking that the job's grades still count. A decision that arrives in between would otherwise
    /// pass for one that the writer has heeded.
    pub fn of(ingest: &Ingest, bank: BankId, runs: impl Iterator<Item = SourceId>) -> Self {
        let shards = Shards::of(ingest.store(), &bank);
        let mut by_run = BTreeMap::new();
        for run in runs {
            let supported = ingest.sources().supported_by(&run);
            for shard in shards.ids() {
                let versions = ingest.catalogue().rulebook(shard, |it| it.to_follow(supported.iter().copied()));
                by_run.insert((*shard, run), versions);
            }
        }
        Self { bank, by_run }
    }

    /// `version` must be linked to its runs already.
    pub fn by(&self, ingest: &Ingest, shard: &BankId, version: &LessonId) -> Vec<LessonId> {
        let runs = ingest.sources().supporters(&self.bank, version).into_iter().flat_map(|(_, ids)| ids);
        let mut followed = Vec::new();
        for id in runs.filter_map(|run| self.by_run.get(&(*shard, run))).flatten() {
            if id != version && !followed.contains(id) && followed.len() < MAX_FOLLOWED {
                followed.push(*id);
            }
        }
        followed
    }
}
