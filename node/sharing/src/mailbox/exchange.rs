//! One sync with a mailbox: fetch and admit, push what it lacks, drop what must not stay, and merge small files.
//!
//! Every push is a compare-and-swap of one ref. A node that loses the race fetches and decides again, so concurrent
//! pushes lose nothing, and an interrupted one is simply repeated.

use std::{
    collections::{BTreeMap, HashSet},
    time::Duration,
};

use folklore_api::{ApiError, Ticket, TimeMs};
use folklore_protocol::{AuthorId, RecordId};

use super::{
    batch::{self, Files, Received},
    cause::{Cause, Failure},
    contents::{self, BANK_FILE, CheckIn, Contents},
    error::{MailboxError, Result},
    publisher::Publisher,
    repository::{Blob, Commit, PushResult, Repository},
    schedule::{Pace, PushLog, SyncOutcome, allows_next_push},
    versions::{self, OWN_VERSION, Version},
    warning::Warning,
};
use crate::transfer::bundle;

/// Hosts limit the size of a push.
const MAX_PUSH_BYTES: usize = 16 * 1024 * 1024;
const MAX_ROUNDS: u64 = 100;
/// The longest pause after a lost race grows by this much each time, up to 20 times as much.
const BACKOFF_STEP_MS: u64 = 100;
/// A member checks in this often, so that one who only reads is not taken for absent.
const CHECK_IN_MS: u64 = 12 * 3_600_000;

/// What a sync has done so far.
#[derive(Default)]
pub(super) struct Progress {
    pub fetched: Option<TimeMs>,
    pub received: Received,
    pub sent: u64,
    pub warnings: Vec<Warning>,
}

pub(super) struct Exchange<'a> {
    pub publisher: Publisher<'a>,
    pub repository: &'a Repository,
    pub contents: &'a mut Contents,
    pub progress: &'a mut Progress,
    /// Where other members can dial this node.
    pub addresses: Vec<String>,
    /// How this node knows each of its projects.
    pub projects: Vec<contents::Marks>,
    pub pace: Pace,
    pub pushes: &'a PushLog,
}

/// What the next push does.
enum Change {
    /// Adds files with this many records.
    Append(Files, u64),
    /// Drops the damaged and erased files of a ref.
    Clean(String),
    /// Merges the small files of a ref.
    Consolidate(String),
}

enum Pushed {
    Accepted,
    LostRace,
    Refused(Failure),
}

impl Exchange<'_> {
    /// Reads the copy of the mailbox as it is.
    pub fn load(&mut self) -> Result<()> {
        let Publisher { ingest, bank, .. } = self.publisher;
        self.contents.update(self.repository, self.repository.tips()?, ingest, &bank.id, &mut self.progress.received)
    }

    /// Returns whether any ref has moved.
    pub fn fetch(&mut self) -> Result<bool> {
        let tips = self.repository.fetch(self.contents.tips.is_empty())?;
        self.progress.fetched = Some(TimeMs::now());
        if tips == self.contents.tips {
            self.review_reversals();
            return Ok(false);
        }
        let Publisher { ingest, bank, .. } = self.publisher;
        let before = self.contents.inventory();
        let old_files: Vec<_> =
            self.contents.files.values().flatten().filter(|it| batch::is_batch(it)).cloned().collect();
        self.contents.update(self.repository, tips, ingest, &bank.id, &mut self.progress.received)?;
        let lost = self.contents.note_reversals(&before);
        self.review_reversals();
        if lost > 0 {
            self.progress.warnings.push(Warning::LostRecords(lost));
        }
        // A file that is gone may have held an erased lesson.
        self.repository.prune(old_files.iter().any(|file| !self.contents.has(file)))?;
        Ok(true)
    }

    /// The active members whose version differs from this node's.
    pub fn other_versions(&self) -> BTreeMap<AuthorId, Version> {
        let Publisher { ingest, bank, .. } = self.publisher;
        let Some(roster) = ingest.catalogue().roster(&bank.id) else { return BTreeMap::new() };
        versions::other_versions(&self.contents.check_ins, &roster, ingest.author())
    }

    pub fn versions(&self) -> BTreeMap<AuthorId, Version> {
        self.contents.check_ins.iter().map(|(node, check_in)| (*node, Version::of(check_in))).collect()
    }

    fn review_reversals(&mut self) {
        let suspects = self.other_versions().into_keys().collect();
        self.contents.reversals.review(suspects, TimeMs::now());
    }

    pub fn push(&mut self) -> Result<SyncOutcome> {
        let damaged = self.contents.damaged_files();
        if damaged > 0 {
            self.progress.warnings.push(Warning::DamagedFiles(damaged));
        }
        if self.contents.has_newer_files() {
            self.progress.warnings.push(Warning::NewerFiles);
        }
        let Publisher { ingest, bank, .. } = self.publisher;
        if let Some(roster) = ingest.catalogue().roster(&bank.id)
            && let Err(denial) = roster.check_write(&ingest.author())
        {
            if bank.is_public() {
                return Ok(SyncOutcome::Complete);
            }
            return Err(ApiError::refused(format!("the team does not get this node's lessons: {denial}")).into());
        }
        for round in 1..=MAX_ROUNDS {
            let Some(change) = self.next_change()? else { return Ok(SyncOutcome::Complete) };
            if !self.take_slot()? {
                return Ok(SyncOutcome::Deferred);
            }
            let accepted = match change {
                Change::Append(files, records) => match self.append(&files, records) {
                    // Few followers of a public bank may push. A connected member can take the contribution instead.
                    Err(MailboxError::Refused { .. }) if !self.publisher.relays() => return Ok(SyncOutcome::Complete),
                    result => result?,
                },
                Change::Clean(name) => match self.clean(name) {
                    Err(error @ MailboxError::NotRewritten { .. }) if self.may_leave_uncleaned() => {
                        self.progress.warnings.push(Warning::NotRewritten(error.to_string()));
                        return Ok(SyncOutcome::Complete);
                    }
                    result => result?,
                },
                Change::Consolidate(name) => self.consolidate(name)?,
            };
            if !accepted {
                if self.pace != Pace::Requested {
                    return Ok(SyncOutcome::Deferred);
                }
                let pause = getrandom::u64().unwrap_or_default() % (round.min(20) * BACKOFF_STEP_MS);
                std::thread::sleep(Duration::from_millis(pause));
                self.fetch()?;
            }
        }
        Err(MailboxError::Contended)
    }

    fn next_change(&mut self) -> Result<Option<Change>> {
        let (files, records) = self.outgoing()?;
        if !files.is_empty() {
            return Ok(Some(Change::Append(files, records)));
        }
        if let Some(name) = self.ref_to_clean() {
            if self.publisher.relays() {
                return Ok(Some(Change::Clean(name)));
            }
            self.progress.warnings.push(Warning::AwaitsCurator);
        }
        // A CI job that has nothing to deliver may have no right to push either.
        if !self.publisher.relays() || (self.publisher.settings.ci && self.progress.sent == 0) {
            return Ok(None);
        }
        let cluttered = self.contents.tips.keys().find(|name| self.contents.files_to_merge(name).is_some());
        Ok(cluttered.cloned().map(Change::Consolidate))
    }

    /// Whether this node may push now. If so, the push is noted.
    ///
    /// Each push builds on the latest commit, so members that wait after that commit's time share one rate limit. A
    /// wrong clock can only make them push sooner.
    pub fn take_slot(&self) -> Result<bool> {
        let url = self.repository.url();
        match self.pace {
            Pace::Requested => {
                self.pushes.note(&url);
                Ok(true)
            }
            Pace::Yielding if !self.repository.commit_times()?.into_iter().all(allows_next_push) => Ok(false),
            Pace::Yielding | Pace::Spaced => Ok(self.pushes.try_note(&url)),
        }
    }

    /// Once a push is due, it takes all that the mailbox lacks, since new records may depend on merged ones.
    fn outgoing_records(&self) -> Result<Vec<RecordId>> {
        let due = self.publisher.undelivered(&self.publisher.delivered(self.contents))?;
        if due.is_empty() || !self.publisher.settings.ci {
            return Ok(due);
        }
        self.publisher.undelivered(&self.contents.delivered())
    }

    /// The files of the next push, and the number of records in them.
    fn outgoing(&self) -> Result<(Files, u64)> {
        let Publisher { ingest, bank, .. } = self.publisher;
        let mut files = Files::new();
        let mut records = 0;
        let mut size = 0;
        for ids in self.outgoing_records()?.chunks(bundle::BATCH) {
            let mut bytes = Vec::new();
            bundle::write_records(ingest, &bank.id, ids, &mut bytes)?;
            records += ids.len() as u64;
            size += bytes.len();
            files.push(batch::file(bytes));
            if size > MAX_PUSH_BYTES {
                break;
            }
        }
        if self.publisher.relays() {
            if !self.contents.tickets.iter().any(|ticket| ticket.bank() == *bank) {
                let ticket = Ticket::new(bank.owner, bank.salt, &bank.name, Vec::new());
                let ticket = ticket.map_err(|error| ApiError::failed(error.to_string()))?;
                files.push((BANK_FILE.into(), format!("{ticket}\n").into_bytes()));
            }
            files.extend(self.check_in());
        }
        Ok((files, records))
    }

    /// The file with this node's check-in, if one is due.
    fn check_in(&self) -> Option<(String, Vec<u8>)> {
        // A curator checks in only to be dialled, because check-ins would publish its working hours.
        if self.publisher.settings.ci || (self.publisher.bank.is_public() && self.addresses.is_empty()) {
            return None;
        }
        let me = self.publisher.ingest.author();
        let time = TimeMs::now();
        if let Some(last) = self.contents.check_ins.get(&me)
            && last.addresses == self.addresses
            && last.projects == self.projects
            && last.version.as_deref() == Some(OWN_VERSION)
            && time.0.saturating_sub(last.time.0) < CHECK_IN_MS
        {
            return None;
        }
        let version = Some(OWN_VERSION.to_owned());
        let check_in = CheckIn { time, addresses: self.addresses.clone(), projects: self.projects.clone(), version };
        Some((contents::check_in_path(&me), serde_json::to_vec(&check_in).ok()?))
    }

    /// Adds files to the first ref that the host accepts. Returns false if another node was first.
    fn append(&mut self, added: &Files, records: u64) -> Result<bool> {
        let mut refusal = None;
        for name in self.repository.writable_refs(&self.contents.tips, self.publisher.settings.branch) {
            let parent = self.contents.tips.get(&name).map(String::as_str);
            let result = self.repository.push(&name, parent, &Commit { parent, added, ..Commit::default() })?;
            match self.after_push(result)? {
                Pushed::Accepted => {
                    self.progress.sent += records;
                    self.repository.prune(false)?;
                    return Ok(true);
                }
                Pushed::LostRace => return Ok(false),
                Pushed::Refused(failure) if failure.cause.holds_for_all_refs() => {
                    refusal = Some(failure);
                    break;
                }
                Pushed::Refused(failure) => refusal = refusal.or(Some(failure)),
            }
        }
        // The copy must not keep what was never delivered, and may yet be erased.
        self.repository.prune(true)?;
        let Failure { reason, cause } = refusal.unwrap_or(Failure { reason: String::new(), cause: Cause::RefusedRef });
        Err(MailboxError::Refused { url: self.repository.url(), reason, cause })
    }

    /// A CI job cannot change the host's rules, so it fails only for an erasure of its own.
    fn may_leave_uncleaned(&self) -> bool {
        self.publisher.settings.ci && !self.contents.erased_texts().any(|lesson| self.publisher.has_erased(lesson))
    }

    fn ref_to_clean(&self) -> Option<String> {
        let (name, _) =
            self.contents.files.iter().find(|(_, files)| files.iter().any(|it| self.contents.must_drop(it)))?;
        Some(name.clone())
    }

    /// Starts a new history without the damaged files and those with an erased text.
    fn clean(&mut self, name: String) -> Result<bool> {
        let files = self.contents.files.get(&name).into_iter().flatten();
        let dropped: Vec<_> = files.filter(|it| self.contents.must_drop(it)).collect();
        let Publisher { ingest, bank, .. } = self.publisher;
        let added = self.contents.declined_parts(self.repository, &dropped, ingest, &bank.id)?;
        match self.rewrite(&name, &paths(&dropped), &added, false)? {
            Pushed::Accepted => Ok(true),
            Pushed::LostRace => Ok(false),
            Pushed::Refused(Failure { reason, .. }) => {
                Err(MailboxError::NotRewritten { url: self.repository.url(), name, reason })
            }
        }
    }

    /// Replaces small files by full ones. Returns false if another node was first.
    fn consolidate(&mut self, name: String) -> Result<bool> {
        let mut small = self.contents.files_to_merge(&name).unwrap_or_default();
        let mut size = 0;
        small.retain(|file| {
            size += file.bytes;
            size <= MAX_PUSH_BYTES as u64
        });
        let added = batch::merge(self.repository, &small, &self.publisher.bank.id)?;
        let dropped = paths(&small);
        // A new history lets the host delete the old commits, but git then transfers every file again.
        let total: u64 = self.contents.files.get(&name).into_iter().flatten().map(|file| file.bytes).sum();
        let is_large = total > MAX_PUSH_BYTES as u64;
        let mut pushed = self.rewrite(&name, &dropped, &added, is_large)?;
        if matches!(pushed, Pushed::Refused(_)) && !is_large {
            // The host may forbid force pushes.
            pushed = self.rewrite(&name, &dropped, &added, true)?;
        }
        if let Pushed::Refused(Failure { reason, .. }) = &pushed {
            tracing::warn!(name, reason, "cannot merge the small files of the mailbox");
            self.contents.unmergeable.insert(name);
        }
        Ok(!matches!(pushed, Pushed::LostRace))
    }

    /// Replaces the `dropped` files of a ref by the `added` ones.
    fn rewrite(&mut self, name: &str, dropped: &HashSet<String>, added: &Files, keeps_history: bool) -> Result<Pushed> {
        let tip = self.contents.tips.get(name).map(String::as_str);
        let files = self.contents.files.get(name).into_iter().flatten();
        let (removed, kept) = files.partition(|file| dropped.contains(&file.path));
        let commit = if keeps_history {
            Commit { parent: tip, removed, added, ..Commit::default() }
        } else {
            Commit { kept, added, ..Commit::default() }
        };
        let result = self.repository.push(name, tip, &commit)?;
        let pushed = self.after_push(result)?;
        if matches!(pushed, Pushed::Accepted) {
            self.repository.prune(true)?;
        }
        Ok(pushed)
    }

    /// Reads the mailbox again. Hosts word their errors freely, so a lost race is recognised by a ref that has moved.
    fn after_push(&mut self, result: PushResult) -> Result<Pushed> {
        let Err(failure) = result else {
            self.load()?;
            return Ok(Pushed::Accepted);
        };
        Ok(if self.fetch()? { Pushed::LostRace } else { Pushed::Refused(failure) })
    }
}

fn paths(files: &[&Blob]) -> HashSet<String> {
    files.iter().map(|file| file.path.clone()).collect()
}
