//! Signs the [revisions](folklore_protocol::rulebook) of rules.
//!
//! The claims beside a revision repeat it for query-only members, which have no rulebook.

use std::collections::BTreeMap;

use folklore_protocol::{
    BankId, Claim, Lesson, LessonId,
    rulebook::{Change, Loss, Maker, Revision},
};

use super::{Ingest, retraction::reason_for, writer::OpenRevisions};
use crate::api::{ApiError, ApiResult};

/// Signs the revisions of rules.
pub(crate) struct Revisions<'a> {
    pub(super) ingest: &'a Ingest,
}

impl Revisions<'_> {
    /// Commits a revision and its claims atomically. Within [`Self::in_one`], the claims go ahead.
    pub fn revise(&self, shard: &BankId, revision: Revision, claims: Vec<(Claim, Option<Lesson>)>) -> ApiResult<()> {
        let Some(open) = self.ingest.open_revisions.as_ref().filter(|_| !revision.changes.is_empty()) else {
            let all = Vec::from_iter(claims_of(&revision)?.chain(claims));
            return if all.is_empty() { Ok(()) } else { Ok(self.ingest.claim_together(shard, all)?) };
        };
        if !claims.is_empty() {
            self.ingest.claim_together(shard, claims)?;
        }
        let Revision { maker, changes, seen, reason } = revision;
        let mut open = open.lock();
        let whole = open.entry((*shard, maker)).or_insert_with(|| Revision::new(maker, Vec::new()));
        whole.reason = whole.reason.or(reason);
        changes.into_iter().for_each(|change| add_change(whole, change));
        whole.seen.extend(seen);
        Ok(())
    }

    /// Signs all changes that `work` makes through the given handle as one revision, also if it fails midway. If the
    /// daemon dies before that, its next start converts their claims.
    pub fn in_one<T>(&self, work: impl FnOnce(&Ingest) -> ApiResult<T>) -> ApiResult<T> {
        if self.ingest.open_revisions.is_some() {
            return work(self.ingest);
        }
        let open = OpenRevisions::default();
        let result = work(&self.ingest.with_open_revisions(open.clone()));
        for ((shard, _), mut revision) in std::mem::take(&mut *open.lock()) {
            revision.seen.sort_unstable();
            revision.seen.dedup();
            self.revise(&shard, revision, Vec::new())?;
        }
        result
    }

    /// Within [`Self::in_one`], says what each new version follows. `followed` gets its shard and its id.
    pub fn set_followed(&self, followed: impl Fn(&BankId, &LessonId) -> Vec<LessonId>) {
        let Some(open) = &self.ingest.open_revisions else { return };
        for ((shard, _), revision) in open.lock().iter_mut() {
            for change in &mut revision.changes {
                if let Change::Write { version, follows, .. } = change {
                    *follows = followed(shard, version);
                }
            }
        }
    }

    /// Commits the conversion of this node's earlier claims, with their time if that is given.
    pub fn revise_at(&self, shard: &BankId, revision: &Revision, at_ms: Option<u64>) -> ApiResult<()> {
        Ok(self.ingest.claim_at(shard, claims_of(revision)?, at_ms)?)
    }

    /// Withdraws lessons that grades contradict, or proposes that while the bank's changes need approval.
    pub fn retract(&self, bank: &BankId, lessons: &[LessonId], reason: &str) -> ApiResult<()> {
        let withdrawals = lessons.iter().map(|id| Claim::Withdrawn { lesson_id: *id, reason: reason.into() });
        let mut batches = BTreeMap::<BankId, (Vec<Change>, Vec<_>)>::new();
        for claim in self.ingest.proposed_removals().propose(bank, withdrawals.collect()) {
            let shard = claim.lesson_id().map_or(*bank, |id| self.ingest.shard_of(bank, &id));
            let (changes, claims) = batches.entry(shard).or_default();
            if let Some(version) = claim.lesson_id() {
                changes.extend(self.ingest.library.ending(
                    &shard,
                    version,
                    self.ingest.library.is_proposed(&shard, &version),
                ));
            }
            claims.push((claim, None));
        }
        let mut batches = batches.into_iter();
        batches.try_for_each(|(shard, (changes, claims))| {
            self.revise(&shard, Revision::new(Maker::Writer, changes), claims)
        })
    }

    /// Takes back those of `lessons` that are rules, because one of their runs is gone. A curator can erase another
    /// site's too. Safe to repeat.
    pub fn lose_rules(&self, lessons: &[LessonId], loss: Loss) -> ApiResult<()> {
        for bank in
            self.ingest.store.banks().iter().map(|it| it.id).filter(|bank| self.ingest.check_may_write(bank).is_ok())
        {
            let erases_all = loss == Loss::Erased && self.ingest.library.curates(&bank);
            let mut changes = Vec::new();
            let mut claims = Vec::new();
            for &version in lessons.iter().filter(|id| self.ingest.library.is_rule_version(&bank, id)) {
                let records = self.ingest.catalogue.claims(&bank, &version)?;
                let notice = Claim::Withdrawn { lesson_id: version, reason: reason_for(loss) };
                let own = Vec::from_iter(
                    records.iter().filter(|it| it.author() == self.ingest.author()).map(|it| it.claim()),
                );
                let is_concerned = own.iter().any(|it| it.body().is_some()) || (erases_all && !records.is_empty());
                let is_done = own.iter().rev().take_while(|it| it.body().is_none()).any(|it| **it == notice);
                if is_concerned && !is_done {
                    changes.push(Change::Lose { version, loss });
                    claims.push((notice, None));
                    if loss == Loss::Erased {
                        claims.push((Claim::erasure(version), None));
                    }
                }
            }
            self.revise(&bank, Revision::new(Maker::Person, changes), claims)?;
        }
        Ok(())
    }
}

fn claims_of(revision: &Revision) -> ApiResult<impl Iterator<Item = (Claim, Option<Lesson>)> + use<>> {
    let claims = if revision.changes.is_empty() { Ok(Vec::new()) } else { revision.to_claims() };
    let claims =
        claims.map_err(|error| ApiError::bad_request(format!("too many changes for one revision: {error}")))?;
    Ok(claims.into_iter().map(|claim| (claim, None)))
}

/// A version whose parents are named in several steps gets one change.
fn add_change(revision: &mut Revision, change: Change) {
    let is_same_writing = |it: &&mut Change| matches!(it, Change::Write { .. }) && it.version() == change.version();
    match (revision.changes.iter_mut().find(is_same_writing), &change) {
        (Some(Change::Write { parents, .. }), Change::Write { parents: further, .. }) => {
            let new = Vec::from_iter(further.iter().filter(|id| !parents.contains(id)));
            parents.extend(new);
        }
        _ => revision.changes.push(change),
    }
}
