//! One sync with a mailbox: fetch and admit, push what it lacks, drop what must not stay, and merge small files.
//!
//! Every push is a compare-and-swap of one ref. A node that loses the race fetches and decides again, so concurrent
//! pushes lose nothing, and an interrupted one is simply repeated.

use std::{collections::HashSet, time::Duration};

use folklore_protocol::{Claim, LessonId, Record, RecordId};
use folklore_store::bank::BankInfo;

use super::{
    cause::Cause,
    contents::{self, BANK_FILE, CheckIn, Contents, Delivered, Files, Received},
    error::{MailboxError, Result},
    repository::{Blob, Commit, Repository},
    schedule::{Ending, Pace, PushLog, is_long_ago},
    settings::Settings,
};
use crate::{
    api::{ApiError, TimeMs, ticket::Ticket},
    ingest::Ingest,
    transfer::bundle,
};

/// Hosts limit the size of a push.
const MAX_PUSH_BYTES: usize = 16 * 1024 * 1024;
const MAX_ROUNDS: u64 = 100;
/// The longest pause after a lost race grows by this much each time, up to 20 times as much.
const BACKOFF_STEP_MS: u64 = 100;
/// A member checks in this often, so that one who only reads is not taken for absent.
const CHECK_IN_MS: u64 = 12 * 3_600_000;

/// Which of a bank's records a node pushes.
pub(super) struct Publisher<'a> {
    pub ingest: &'a Ingest,
    pub bank: &'a BankInfo,
    pub settings: &'a Settings,
}

impl Publisher<'_> {
    /// Whether the node pushes other authors' records too: any member of a team, or a community's curator.
    fn relays(&self) -> bool {
        let (roster, me) = (self.ingest.catalogue().roster(&self.bank.id), self.ingest.author());
        roster.is_some_and(|roster| roster.may_write(&me) && (!self.bank.is_public() || roster.role(&me).curator))
    }

    /// The records to push, oldest first. Its enrolment alone is no reason for a CI job to push, nor are its ratings
    /// for a follower of a public bank, who seldom may.
    pub fn undelivered(&self, delivered: &Delivered) -> Result<Vec<RecordId>> {
        let (store, catalogue, bank) = (self.ingest.store(), self.ingest.catalogue(), &self.bank.id);
        let (relays, me) = (self.relays(), self.ingest.author());
        let has_text = |lesson: LessonId| store.has_lesson(&lesson) && catalogue.may_share(bank, &lesson);
        let mut candidates = store.record_ids(bank);
        candidates.retain(|id| delivered.get(id).is_none_or(|missing| missing.is_some_and(has_text)));
        let (mut ids, mut is_worthwhile) = (Vec::new(), false);
        for id in candidates {
            let Some(record) = store.record(&id).map_err(ApiError::from)? else { continue };
            if relays || record.author() == me {
                ids.push(id);
                is_worthwhile |= match record.claim() {
                    Claim::Rated { .. } => relays,
                    claim => !(self.settings.ci && claim.is_control() && record.author() == me),
                };
            }
        }
        Ok(if is_worthwhile { ids } else { Vec::new() })
    }

    /// The undelivered records that this node wrote, apart from ratings, whose delay does no harm.
    pub fn waiting(&self, delivered: &Delivered) -> Result<Vec<Record>> {
        let mut records = Vec::new();
        for id in self.undelivered(delivered)? {
            let record = self.ingest.store().record(&id).map_err(ApiError::from)?;
            let is_awaited =
                |it: &Record| it.author() == self.ingest.author() && !matches!(it.claim(), Claim::Rated { .. });
            records.extend(record.filter(is_awaited));
        }
        Ok(records)
    }

    /// Whether this node owns the bank, or has checked in, which takes a push.
    pub fn is_known_to_push(&self, contents: &Contents) -> bool {
        let me = self.ingest.author();
        self.ingest.catalogue().roster(&self.bank.id).is_some_and(|roster| {
            roster.owner() == me
                || contents.check_ins.keys().any(|key| *key == me || roster.role(key).current_key == me)
        })
    }
}

/// What a sync has done so far.
#[derive(Clone, Default)]
pub(super) struct Progress {
    pub fetched: Option<TimeMs>,
    pub received: Received,
    pub sent: u64,
    pub warnings: Vec<String>,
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
    Refused(String),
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
            return Ok(false);
        }
        let (Publisher { ingest, bank, .. }, before) = (&self.publisher, self.contents.record_ids());
        let old_files: Vec<_> =
            self.contents.files.values().flatten().filter(|it| contents::is_batch(it)).cloned().collect();
        self.contents.update(self.repository, tips, ingest, &bank.id, &mut self.progress.received)?;
        let lost = before.difference(&self.contents.record_ids()).count();
        if lost > 0 {
            self.progress.warnings.push(format!(
                "the mailbox lost {lost} of its records: it was rewound, deleted or altered. Each member that can push \
                 restores those that it holds"
            ));
        }
        // A file that is gone may have held an erased lesson.
        self.repository.prune(old_files.iter().any(|file| !self.contents.has(file)))?;
        Ok(true)
    }

    pub fn push(&mut self) -> Result<Ending> {
        if let damaged @ 1.. = self.contents.damaged() {
            self.progress.warnings.push(format!(
                "ignored truncated or altered records in {damaged} of the mailbox's files. Each member that can push \
                 restores those that it holds"
            ));
        }
        if self.contents.has_newer_files() {
            self.progress.warnings.push("a newer version wrote some of the mailbox's files: upgrade folklore".into());
        }
        let catalogue = self.publisher.ingest.catalogue();
        let roster = catalogue.roster(&self.publisher.bank.id);
        if let Some(Err(denial)) = roster.map(|roster| roster.check_write(&self.publisher.ingest.author())) {
            let refusal = ApiError::refused(format!("the team does not get this node's lessons: {denial}"));
            return if self.publisher.bank.is_public() { Ok(Ending::Complete) } else { Err(refusal.into()) };
        }
        for round in 1..=MAX_ROUNDS {
            let Some(change) = self.next_change()? else { return Ok(Ending::Complete) };
            if !self.take_slot()? {
                return Ok(Ending::Deferred);
            }
            let accepted = match change {
                Change::Append(files, records) => match self.append(&files, records) {
                    // Few followers of a public bank may push. A connected member can take the contribution instead.
                    Err(MailboxError::Refused { .. }) if !self.publisher.relays() => return Ok(Ending::Complete),
                    result => result?,
                },
                Change::Clean(name) => self.clean(name)?,
                Change::Consolidate(name) => self.consolidate(name)?,
            };
            if !accepted {
                if self.pace != Pace::Requested {
                    return Ok(Ending::Deferred);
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
            let warning = "the mailbox keeps erased or damaged lessons until one of the bank's curators syncs";
            self.progress.warnings.push(warning.into());
        }
        // A CI job that has nothing to deliver may have no right to push either.
        if !self.publisher.relays() || (self.publisher.settings.ci && self.progress.sent == 0) {
            return Ok(None);
        }
        let cluttered = self.contents.tips.keys().find(|name| self.contents.clutter(name).is_some());
        Ok(cluttered.cloned().map(Change::Consolidate))
    }

    /// Whether this node may push now. If so, the push is noted.
    ///
    /// Each push builds on the latest, so members that yield to its time keep one pace together. A wrong clock can only
    /// make them push sooner.
    pub fn take_slot(&self) -> Result<bool> {
        let url = self.repository.url();
        match self.pace {
            Pace::Requested => {
                self.pushes.note(&url);
                Ok(true)
            }
            Pace::Yielding if !self.repository.commit_times()?.into_iter().all(is_long_ago) => Ok(false),
            Pace::Yielding | Pace::Spaced => Ok(self.pushes.try_note(&url)),
        }
    }

    /// The files of the next push, and the number of records in them.
    fn outgoing(&self) -> Result<(Files, u64)> {
        let Publisher { ingest, bank, .. } = self.publisher;
        let (mut files, mut records, mut size) = (Files::new(), 0, 0);
        for ids in self.publisher.undelivered(&self.contents.delivered())?.chunks(bundle::BATCH) {
            let mut bytes = Vec::new();
            bundle::write_records(ingest, &bank.id, ids, &mut bytes)?;
            (records, size) = (records + ids.len() as u64, size + bytes.len());
            files.push((contents::batch_path(&bytes), bytes));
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

    /// A curator checks in only to be dialled: its working hours are none of the public's business.
    fn check_in(&self) -> Option<(String, Vec<u8>)> {
        let (me, time, addresses) = (self.publisher.ingest.author(), TimeMs::now(), self.addresses.clone());
        let is_current = |last: &CheckIn| {
            last.addresses == addresses
                && last.projects == self.projects
                && time.0.saturating_sub(last.time.0) < CHECK_IN_MS
        };
        let is_needless = self.publisher.settings.ci || (self.publisher.bank.is_public() && addresses.is_empty());
        if is_needless || self.contents.check_ins.get(&me).is_some_and(is_current) {
            return None;
        }
        Some((
            contents::check_in_path(&me),
            serde_json::to_vec(&CheckIn { time, addresses, projects: self.projects.clone() }).ok()?,
        ))
    }

    /// Adds files to the first ref that the host accepts. Returns false if another node was first.
    fn append(&mut self, added: &Files, records: u64) -> Result<bool> {
        let mut refusal = None;
        for name in self.repository.writable_refs(&self.contents.tips, self.publisher.settings.branch) {
            let parent = self.contents.tips.get(&name).map(String::as_str);
            let result = self.repository.push(&name, parent, &Commit { parent, added, ..Commit::default() })?;
            match self.judge(result)? {
                Pushed::Accepted => {
                    self.progress.sent += records;
                    return self.repository.prune(false).map(|()| true);
                }
                Pushed::LostRace => return Ok(false),
                Pushed::Refused(reason) => {
                    let cause = Cause::of_push(&reason, self.repository.access);
                    if cause.holds_for_all_refs() {
                        refusal = Some((reason, cause));
                        break;
                    }
                    refusal = refusal.or(Some((reason, cause)));
                }
            }
        }
        // The copy must not keep what was never delivered, and may yet be erased.
        self.repository.prune(true)?;
        let (reason, cause) = refusal.unwrap_or((String::new(), Cause::RefusedRef));
        Err(MailboxError::Refused { url: self.repository.url(), reason, cause })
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
            Pushed::Refused(reason) => Err(MailboxError::NotRewritten { url: self.repository.url(), name, reason }),
        }
    }

    /// Replaces small files by full ones. Returns false if another node was first.
    fn consolidate(&mut self, name: String) -> Result<bool> {
        let mut small = self.contents.clutter(&name).unwrap_or_default();
        let mut size = 0;
        small.retain(|file| {
            size += file.bytes;
            size <= MAX_PUSH_BYTES as u64
        });
        let added = contents::merge(self.repository, &small, &self.publisher.bank.id)?;
        let dropped = paths(&small);
        // A new history lets the host delete the old commits, but git then transfers every file again.
        let total: u64 = self.contents.files.get(&name).into_iter().flatten().map(|file| file.bytes).sum();
        let is_large = total > MAX_PUSH_BYTES as u64;
        let mut pushed = self.rewrite(&name, &dropped, &added, is_large)?;
        if matches!(pushed, Pushed::Refused(_)) && !is_large {
            // The host may forbid force pushes.
            pushed = self.rewrite(&name, &dropped, &added, true)?;
        }
        if let Pushed::Refused(reason) = &pushed {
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
        let pushed = self.judge(result)?;
        if matches!(pushed, Pushed::Accepted) {
            self.repository.prune(true)?;
        }
        Ok(pushed)
    }

    /// Hosts word their errors freely, so a lost race is recognised by a ref that has moved.
    fn judge(&mut self, result: std::result::Result<(), String>) -> Result<Pushed> {
        Ok(match result {
            Ok(()) => self.load().map(|()| Pushed::Accepted)?,
            Err(_) if self.fetch()? => Pushed::LostRace,
            Err(reason) => Pushed::Refused(reason),
        })
    }
}

fn paths(files: &[&Blob]) -> HashSet<String> {
    files.iter().map(|file| file.path.clone()).collect()
}
