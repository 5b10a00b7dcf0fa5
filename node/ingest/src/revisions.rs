//! Signs the [revisions](folklore_protocol::rulebook) of rules.
//!
//! The claims beside a revision repeat it for query-only members, which have no rulebook.

use std::{collections::BTreeMap, sync::Arc};

use folklore_api::{ApiError, ApiResult};
use folklore_protocol::{
    BankId, Claim, Lesson, LessonId,
    rulebook::{Change, Loss, Maker, Revision},
};
use folklore_recall::reason_for;
use folklore_store::storage::{bank::Batch, jobs::Settings};
use parking_lot::Mutex;

use super::{
    Ingest,
    error::Result,
    revision_journal::{Entry, NewVersion, OpenRevision, RevisionJournal},
};

/// Keeps an entry of the journal within a setting.
const CHANGES_PER_ENTRY: usize = 256;

/// What has become of this node's latest withdrawal of a lesson.
#[derive(PartialEq, Eq)]
enum OwnWithdrawal {
    Never,
    InForce,
    TaughtAgain,
}

/// Signs the revisions of rules.
pub struct Revisions<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl Revisions<'_> {
    /// Commits a revision and its claims atomically. Within [`Self::in_one`], the claims are committed with the
    /// journal's entries for it, and without claims the caller must have [announced](Self::announce_version) it.
    pub fn revise(&self, shard: &BankId, revision: Revision, claims: Vec<(Claim, Option<Lesson>)>) -> ApiResult<()> {
        let Some(open) = self.ingest.open_revision.as_ref().filter(|_| !revision.changes.is_empty()) else {
            let all = Vec::from_iter(claims_of(&revision)?.chain(claims));
            return if all.is_empty() { Ok(()) } else { Ok(self.ingest.claim_together(shard, all)?) };
        };
        if !claims.is_empty() {
            let entry = |changes: &[Change]| Entry::Changes {
                shard: *shard,
                revision: Revision { changes: changes.to_vec(), ..revision.clone() },
            };
            let entries = revision.changes.chunks(CHANGES_PER_ENTRY).map(entry).collect();
            self.journal(open, entries, |entries| self.commit(shard, claims, &entries))?;
        }
        let Revision { maker, changes, seen, reason } = revision;
        let mut open = open.lock();
        let whole = open.parts.entry((*shard, maker)).or_insert_with(|| Revision::new(maker, Vec::new()));
        whole.reason = whole.reason.or(reason);
        changes.into_iter().for_each(|change| add_change(whole, change));
        whole.seen.extend(seen);
        Ok(())
    }

    /// Signs all changes that `work` makes through the given handle as one revision, also if it fails midway. Until
    /// then they are in the [journal](crate::revision_journal).
    pub(crate) fn in_one<T>(&self, work: impl FnOnce(&Ingest) -> ApiResult<T>) -> ApiResult<T> {
        if self.ingest.open_revision.is_some() {
            return work(self.ingest);
        }
        let open = Arc::<Mutex<OpenRevision>>::default();
        let handle = self.ingest.for_version(NewVersion { open_revision: Some(open.clone()), parents: Vec::new() });
        let result = work(&handle);
        let open = std::mem::take(&mut *open.lock());
        self.sign(open)?;
        result
    }

    /// The last commit frees the entries, because a decision has a revision for each of its shards.
    fn sign(&self, OpenRevision { mut parts, entries }: OpenRevision) -> ApiResult<()> {
        let freed = Settings::from_iter(entries.iter().map(|(slot, _)| slot.freed()));
        if parts.is_empty() {
            return Ok(freed.iter().try_for_each(|(name, value)| self.ingest.store.set_setting(name, value))?);
        }
        while let Some(((shard, _), mut revision)) = parts.pop_first() {
            revision.seen.sort_unstable();
            revision.seen.dedup();
            let settings = if parts.is_empty() { freed.clone() } else { Settings::new() };
            self.commit(&shard, claims_of(&revision)?.collect(), &settings)?;
        }
        Ok(())
    }

    /// Within [`Self::in_one`], takes over the journal's entries. Call it only while no other revision is open.
    /// `finish_version` gets a new version's shard, id and parents, and does what follows its teaching.
    pub(crate) fn resume(
        &self,
        finish_version: impl Fn(&BankId, LessonId, &[LessonId]) -> ApiResult<()>,
    ) -> ApiResult<()> {
        let Some(open) = &self.ingest.open_revision else { return Ok(()) };
        let entries = RevisionJournal::read(&self.ingest.store);
        let is_parent = |id: &LessonId| {
            entries.iter().any(|(_, entry)| matches!(entry, Entry::Version { parents, .. } if parents.contains(id)))
        };
        for (_, entry) in &entries {
            match entry {
                Entry::Version { shard, .. } | Entry::Changes { shard, .. }
                    if self.ingest.check_may_write(shard).is_err() => {}
                // An entry outlasts a signing that the disk has refused, and a person may then undo its version.
                Entry::Version { shard, version, .. }
                    if !is_parent(version) && self.own_withdrawal(shard, version)? == OwnWithdrawal::InForce => {}
                Entry::Version { shard, version, parents } => finish_version(shard, *version, parents)?,
                Entry::Changes { shard, revision } => {
                    let mut changes = Vec::new();
                    for change in &revision.changes {
                        // Likewise, a person may have taught a withdrawn version again.
                        if self.own_withdrawal(shard, &change.version())? != OwnWithdrawal::TaughtAgain {
                            changes.push(change.clone());
                        }
                    }
                    self.revise(shard, Revision { changes, ..revision.clone() }, Vec::new())?;
                }
            }
        }
        open.lock().entries.extend(entries);
        Ok(())
    }

    fn own_withdrawal(&self, shard: &BankId, id: &LessonId) -> ApiResult<OwnWithdrawal> {
        let mut withdrawal = OwnWithdrawal::Never;
        for record in self.ingest.own_claims(shard, id)? {
            if matches!(record.claim(), Claim::Withdrawn { .. }) {
                withdrawal = OwnWithdrawal::InForce;
            } else if record.claim().body().is_some() && withdrawal == OwnWithdrawal::InForce {
                withdrawal = OwnWithdrawal::TaughtAgain;
            }
        }
        Ok(withdrawal)
    }

    /// What [`Ingest::for_version`] needs to teach a lesson in place of `parents`, as a step of the open revision.
    pub(crate) fn new_version(&self, parents: Vec<LessonId>) -> NewVersion {
        NewVersion { open_revision: self.ingest.open_revision.clone(), parents }
    }

    /// Has `commit` store a lesson's teaching with the given settings. Within [`Self::in_one`], those have the
    /// journal's entry for it, if it is a rule or continues one.
    pub(crate) fn commit_version(
        &self,
        shard: &BankId,
        version: LessonId,
        is_rule: bool,
        commit: impl FnOnce(Settings) -> Result<()>,
    ) -> Result<()> {
        let Ingest { open_revision, parents, library, .. } = self.ingest;
        let is_version = |id: &LessonId| library.is_rule_version(&self.ingest.shard_of(shard, id), id);
        match open_revision {
            Some(open) if is_rule || parents.iter().chain([&version]).any(is_version) => {
                self.journal(open, vec![Entry::Version { shard: *shard, version, parents: parents.clone() }], commit)
            }
            _ => commit(Settings::new()),
        }
    }

    /// Within [`Self::in_one`], journals that a stored version replaces `parents`, unless its teaching has done that.
    /// Call it before any claim says so.
    pub(crate) fn announce_version(&self, shard: &BankId, version: LessonId, parents: &[LessonId]) -> ApiResult<()> {
        let Some(open) = &self.ingest.open_revision else { return Ok(()) };
        let covers = |entry: &Entry| match entry {
            Entry::Version { shard: its_shard, version: its_version, parents: its_parents } => {
                its_shard == shard && *its_version == version && parents.iter().all(|id| its_parents.contains(id))
            }
            Entry::Changes { .. } => false,
        };
        if open.lock().entries.iter().any(|(_, entry)| covers(entry)) {
            return Ok(());
        }
        let entry = Entry::Version { shard: *shard, version, parents: parents.to_vec() };
        Ok(self.journal(open, vec![entry], |entries| self.ingest.write_settings(shard, &entries))?)
    }

    fn journal(
        &self,
        open: &Mutex<OpenRevision>,
        entries: Vec<Entry>,
        commit: impl FnOnce(Settings) -> Result<()>,
    ) -> Result<()> {
        let stored = self.ingest.revision_journal.append(&self.ingest.store, entries, commit)?;
        open.lock().entries.extend(stored);
        Ok(())
    }

    fn commit(&self, shard: &BankId, claims: Vec<(Claim, Option<Lesson>)>, settings: &Settings) -> Result<()> {
        self.ingest.commit(shard, Batch { claims, ..Batch::default() }, settings, None).map(drop)
    }

    /// Within [`Self::in_one`], says what each new version follows. `followed` gets its shard and its id.
    pub fn set_followed(&self, followed: impl Fn(&BankId, &LessonId) -> Vec<LessonId>) {
        let Some(open) = &self.ingest.open_revision else { return };
        for ((shard, _), revision) in open.lock().parts.iter_mut() {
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
