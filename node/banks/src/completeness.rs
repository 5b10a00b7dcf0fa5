//! Asks other holders whether the copies of a shard are complete, and says what this node's copy lacks.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_formats::brief;
use folklore_protocol::{AuthorId, BankId, SearchHits};
use folklore_store::storage::{bank::BankInfo, shard::ShardName};
use futures::future::join_all;

use super::{
    blocking::wait,
    engine::CopyEvidence,
    service::Banks,
    shard_copy::{Gap, Replies},
    shard_probe::{Probe, ProbeReply},
};

const PROBE_DEADLINE_MS: u64 = 1_000;

impl Banks {
    /// Why this node's copy of a shard may lack records, after asking the other holders if necessary. `None` for a
    /// complete copy, and for anything but a shard that this node holds.
    pub async fn check_copy(&self, shard: &BankInfo) -> ApiResult<Option<Gap>> {
        let Some(name) = self.shard(shard) else { return Ok(None) };
        let status = self.engine.review_copy(shard.id, None).await?;
        if matches!(status.gap, None | Some(Gap::Downloading)) {
            return Ok(status.gap);
        }
        let probe = Probe { index: name.index, synced: status.synced };
        let mut answers = self.probe(shard.id, &probe).await;
        let complete = answers.iter().filter(|(_, hits)| !hits.is_stale).map(|(id, _)| *id).collect();
        let mut replies = Replies { complete, ..Replies::default() };
        if replies.complete.is_empty() && status.gap == Some(Gap::NoSource) {
            let of_others = join_all(status.witnesses.iter().map(|other| self.probe(*other, &probe))).await;
            // A holder that is new itself does not know the bank's past. The creator has seen all of it.
            let is_informed = |hits: &SearchHits| ProbeReply::of(hits).is_none_or(|reply| reply.is_complete);
            replies.is_conclusive = of_others.iter().all(|answers| !answers.is_empty())
                && (shard.owner == self.me || of_others.iter().flatten().any(|(_, hits)| is_informed(hits)));
            answers.extend(of_others.into_iter().flatten());
        }
        for (id, hits) in answers {
            replies.objections.insert(id, ProbeReply::of(&hits).is_some_and(|reply| reply.objects));
        }
        Ok(self.engine.review_copy(shard.id, Some(CopyEvidence::Replies(replies))).await?.gap)
    }

    /// Asks up to two other holders of a shard whether their copies are complete.
    pub async fn check_other_copies(&self, shard: &BankInfo) -> BTreeMap<AuthorId, bool> {
        let Some(name) = self.shard(shard) else { return BTreeMap::new() };
        let answers = self.probe(shard.id, &Probe { index: name.index, synced: BTreeSet::new() }).await;
        answers.iter().map(|(id, hits)| (*id, ProbeReply::of(hits).is_none_or(|reply| reply.is_complete))).collect()
    }

    /// Takes this node's copy of a shard, if it has one, for the whole shard. Blocks.
    pub fn assume_complete(&self, shard: &BankId) -> ApiResult<()> {
        wait(self.engine.review_copy(*shard, Some(CopyEvidence::Declared)))?;
        Ok(())
    }

    /// An import restores a shard whose copies are lost. It cannot bring a stale copy up to date. Blocks.
    pub fn note_imported(&self, shard: &BankId) -> ApiResult<()> {
        if matches!(wait(self.engine.review_copy(*shard, None))?.gap, Some(Gap::NoSource | Gap::Restored)) {
            self.assume_complete(shard)?;
        }
        Ok(())
    }

    async fn probe(&self, shard: BankId, probe: &Probe) -> Vec<(AuthorId, SearchHits)> {
        // While the daemon stops, the probe counts as unanswered.
        self.engine.search(shard, probe.to_search(), PROBE_DEADLINE_MS).await.unwrap_or_default().answers
    }
}

/// The cause of a gap in this node's copy, and its remedy.
pub fn describe_gap(gap: &Gap, name: ShardName<'_>) -> String {
    match gap {
        Gap::Downloading => "this node is still downloading its copy".to_owned(),
        Gap::NoSource => format!("this node has found no complete copy to download. {}", restore_remedy(name)),
        Gap::Restored => format!(
            "this node's database was restored, moved or has lost data, so its copy may lack lessons. {}",
            restore_remedy(name)
        ),
        Gap::Stale(holders) => format!(
            "this node's copy may lack what was written while it was down or cut off. Start the other holders, or run \
             'folklore peers drop ID' for each that is gone for good: {}",
            holders.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        ),
    }
}

/// What to do about a shard of which no complete copy can be reached.
pub fn restore_remedy(name: ShardName<'_>) -> String {
    format!(
        "Start a holder that has the shard. If there is none, run 'folklore bank join TICKET --shard {}/{} --import \
         CORPUS' on a running or new holder, or give --assume-complete instead of --import to go on without the \
         lessons; 'folklore bank invite {}' prints the ticket",
        name.index,
        name.count,
        brief(name.bank)
    )
}
