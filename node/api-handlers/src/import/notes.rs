//! The notes of an import: tags their lessons, keeps personal ones local, and withdraws earlier wordings.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use folklore_api::{ApiResult, ImportedFile, NoteOrigin};
use folklore_banks::local_bank;
use folklore_fixes::tags::{PRIVATE_TAG, STANDING, Tags};
use folklore_formats::{FileError, IMPORTED, ImportNotes, NoteKind, file_name, markdown};
use folklore_ingest::{Bulk, ExtractorBackend, ImportLog};
use folklore_os::dirs::canonicalize;
use folklore_privacy::{LessonSource, NoteSubject, Readers, Redactions, Supplied, Withheld};
use folklore_protocol::{BankId, Claim, Lesson, LessonId, MAX_TAG_BYTES};
use folklore_recall::OUTDATED;
use folklore_scope::{self as scope, HostKey};
use folklore_store::{sameness::wording_tag, storage::bank::BankInfo};
use folklore_workspace::{Project, hide_project, note_origin, notes, project_of, tracked_lines};

use super::{ImportOptions, Importer, Reader, tidied::Tidied};

const KEPT_LOCAL: &str = "they are in bank hooks-local, which is never shared; --personal puts them with the rest";
const LEFT_OUT: &str = "they were left out; --personal imports them";
const NO_ADVICE: &str = "it has no advice, apart from an index, references or exported lessons";
const UNUSED_TRIGGER: &str = "the trigger is too general, or its lesson has reached the limit of phrases";
const WITHDRAWN: &str = "the file no longer says so, and they are withdrawn";
const TIDIED: &str = "the file no longer says so, but their tidied versions have another source or author, and stay";
const OF_OTHERS: &str = "the file no longer says so, but they stay until the members who imported it do so again";

pub(super) struct Notes<'a> {
    importer: &'a Importer,
    log: &'a ImportLog<'a>,
    bank: BankId,
    dry_run: bool,
    /// Each file that was read to its end.
    files: BTreeSet<ReadFile>,
    /// The lessons that these files have now.
    current: BTreeSet<LessonId>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ReadFile {
    /// The tags that identify it. A fork's file has the same as the original's.
    tags: Vec<String>,
    name: String,
    /// The tags of its project, if it has one.
    project: Vec<String>,
}

impl ReadFile {
    /// Whether a lesson with the file's identifying tags, in a bank with these `readers`, came from this checkout.
    fn had(&self, lesson: &Lesson, readers: &Readers) -> bool {
        let Some((main, aliases)) = self.project.split_first() else { return true };
        if let Readers::Team(_) = readers {
            return readers.admit(&LessonSource::Project(self.project.clone())).is_ok();
        }
        let mut projects = lesson.tags.projects();
        let path = |tag: &str| tag.split_once('/').map(|(_, path)| path.to_owned());
        // An alias with the same path is only another spelling of the host.
        match aliases.first().filter(|alias| path(alias) != path(main) && *readers != Readers::Public) {
            Some(fork) => lesson.tags.contains(fork),
            None => projects.all(|tag| self.project.contains(tag)),
        }
    }
}

impl<'a> Notes<'a> {
    pub fn new(importer: &'a Importer, log: &'a ImportLog<'a>, bank: BankId, dry_run: bool) -> Self {
        Self { importer, log, bank, dry_run, files: BTreeSet::new(), current: BTreeSet::new() }
    }

    pub fn keep(&mut self, lessons: &[LessonId]) {
        self.current.extend(lessons);
    }

    /// Remembers a file that was read to its end. `identities` has each set of tags that its lessons may carry.
    fn add_file(&mut self, name: &str, origin: &NoteOrigin, identities: Vec<Vec<String>>) {
        for tags in identities {
            self.files.insert(ReadFile { tags, name: name.to_owned(), project: origin.project_tags() });
        }
        // The file's earlier lessons may be stored under a former name of its project.
        if let [file, _] = &origin.file[..] {
            for former in self.importer.mailboxes.history().former_tags(&origin.project_tags()) {
                let tags = vec![file.clone(), former.clone()];
                self.files.insert(ReadFile { tags, name: name.to_owned(), project: vec![former] });
            }
        }
    }

    /// Hides hosts in the import's bank. `None` if that is public.
    pub fn host_key(&self) -> Option<HostKey> {
        self.importer.ingest.library().host_key(&self.bank)
    }

    /// Whether agents get a lesson only after its approval.
    pub fn is_held(&self, lesson: &Lesson) -> bool {
        self.importer.jobs.teacher.approvals().holds_for_danger(lesson).is_some()
    }

    /// A part of the same import that goes to another bank.
    pub fn bulk(&self, bank: BankId, backend: ExtractorBackend) -> Bulk<'a> {
        self.importer.ingest.bulk(bank, backend, self.dry_run, self.log)
    }

    /// The bank for personal notes. The local bank of a daemon that takes uploads is not the caller's.
    pub fn personal_bank(&self, options: &ImportOptions) -> Option<BankId> {
        let banks = &self.importer.jobs.banks;
        let local = banks.all().iter().find(|bank| local_bank::is_local(bank)).map(|bank| bank.id);
        if options.personal || local == Some(self.bank) {
            return Some(self.bank);
        }
        let bank = match local {
            Some(local) => local,
            // A dry run creates no bank.
            None if self.dry_run => self.bank,
            None => banks.resolve(Some(local_bank::SELECTOR)).ok()?.id,
        };
        if options.uploaded.is_some() { None } else { Some(bank) }
    }

    /// Withdraws the lessons that the files used to have, also in banks that only this node reads.
    pub fn withdraw_outdated(&self, notes: &mut ImportNotes) -> ApiResult<()> {
        if self.files.is_empty() {
            return Ok(());
        }
        let ingest = &self.importer.ingest;
        let banks = &self.importer.jobs.banks;
        for bank in banks.all() {
            if bank.id != self.bank && banks.is_shared(&bank)? {
                continue;
            }
            let outdated = self.find_outdated(&bank, notes)?;
            if !outdated.is_empty() && !self.dry_run {
                self.log.prepare(bank.id, Vec::new())?;
                let claim = |lesson_id| (Claim::Withdrawn { lesson_id, reason: OUTDATED.into() }, None::<Lesson>);
                ingest.claim_at(&bank.id, outdated.into_iter().map(claim), Some(self.log.stamp_ms))?;
                if let Some(link) = self.importer.mailboxes.of_bank(&bank.id).filter(|link| link.settings.ci) {
                    link.update_files()?;
                }
            }
        }
        Ok(())
    }

    /// Reports the lessons in `bank` that the files no longer have, and returns those that this node can withdraw.
    fn find_outdated(&self, bank: &BankInfo, notes: &mut ImportNotes) -> ApiResult<BTreeSet<LessonId>> {
        let banks = &self.importer.jobs.banks;
        let is_curator = !bank.is_public() && banks.curates(bank);
        let mut outdated = BTreeSet::new();
        let mut replaced = Vec::new();
        let readers = self.importer.mailboxes.readers(bank);
        for file @ ReadFile { tags, name, .. } in &self.files {
            let earlier = banks.catalogue.tagged_ids(&tags.iter().map(String::as_str).collect::<Vec<_>>());
            for id in earlier.into_iter().filter(|id| !self.current.contains(id)) {
                let Some((_, _, standing)) = banks.catalogue.standing(&id, Some(&bank.id)) else { continue };
                // A lesson that a person has edited keeps the file's tags, but must not be withdrawn.
                let is_imported = standing.evidence.iter().any(|evidence| evidence.induced_by == IMPORTED);
                if !(standing.withdrawn || is_imported) || outdated.contains(&id) {
                    continue;
                }
                if banks.catalogue.lesson(&id)?.is_some_and(|lesson| !file.had(&lesson, &readers)) {
                    continue;
                }
                if standing.withdrawn {
                    replaced.push((id, name));
                    continue;
                }
                let is_final = is_curator || standing.authors == [banks.me];
                notes.add(NoteKind::Outdated, if is_final { WITHDRAWN } else { OF_OTHERS }, name);
                if is_curator || standing.authors.contains(&banks.me) {
                    outdated.insert(id);
                }
            }
        }
        let tidied = Tidied::of(banks, &bank.id, replaced.iter().map(|(id, _)| *id))?;
        for (id, name) in replaced {
            if let Some(successor) = tidied.successors.get(&id) {
                let effect = if tidied.withdrawals.contains(successor) { WITHDRAWN } else { TIDIED };
                notes.add(NoteKind::Outdated, effect, name);
            }
        }
        outdated.extend(tidied.withdrawals);
        Ok(outdated)
    }
}

/// The outcome of reading a note file.
pub(super) enum NoteFile {
    Read,
    NoAdvice,
    Failed(FileError),
}

impl<'a> Reader<'a> {
    pub(super) fn is_note(&self, path: &Path) -> bool {
        let is_declared = self.options.uploaded.as_ref().is_some_and(|origins| origins.contains_key(path));
        is_declared || notes::is_note_file(path, self.read.format.map(|format| format.name))
    }

    pub(super) fn read_note(
        &mut self,
        path: &Path,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> ApiResult<NoteFile> {
        if self.site_hosts.is_some() {
            return self.read_site_note(path, bulk, file);
        }
        let mut supplied = Supplied::default();
        let contents = match markdown::read_contents(path, &mut |text| {
            supplied = self.redact_note(path, text, NoteSubject::Any, bulk)
        }) {
            Ok(contents) => contents,
            Err(error) => return Ok(NoteFile::Failed(error)),
        };
        let name = file_name(path);
        let origin = self.note_origin(path, &name);
        let mut lessons = self.lessons_of(&contents, &origin, &supplied)?;
        if lessons.is_empty() {
            self.note_without_advice(&name);
            return Ok(NoteFile::NoAdvice);
        }
        if contents.is_respelled {
            self.notes.add_respelled(&name);
        }
        for trigger in contents.unused_triggers(&lessons) {
            self.notes.add(NoteKind::UnusedTrigger, UNUSED_TRIGGER, &format!("{name}: {trigger}"));
        }
        lessons.retain(|note| self.options.includes_lesson(&note.fields));
        for note in &mut lessons {
            bulk.withhold(&mut note.fields, &mut note.evidence, &supplied);
        }
        self.store_notes(lessons, &origin, &name, bulk, file)?;
        Ok(NoteFile::Read)
    }

    /// Redacts a file's text, and returns the values that its lessons must lose besides.
    pub(super) fn redact_note(
        &self,
        path: &Path,
        text: &mut String,
        subject: NoteSubject,
        bulk: &mut Bulk<'_>,
    ) -> Supplied {
        let mut supplied = Supplied::of_note(text, subject);
        if let Some(checkout) = self.checkout_of(path) {
            supplied.keep_tracked(text, |values| tracked_lines(&checkout, values));
        }
        bulk.redact(text);
        supplied
    }

    /// The origin of a file that was read to its end. Those of its earlier lessons that it no longer has will be withdrawn.
    pub(super) fn note_origin(&mut self, path: &Path, name: &str) -> NoteOrigin {
        let mut origin = self.origin_of(path);
        let mut identities = vec![origin.file.clone()];
        if self.readers == Readers::Public {
            hide_project(&mut origin);
            identities.push(origin.file.clone());
        }
        // A shard has only some of the file's lessons.
        if self.options.shard.is_none() && notes::is_note(&origin.file) {
            self.note_files.add_file(name, &origin, identities);
        }
        origin
    }

    /// The tag by which [`Self::note_origin`] knows the lessons of `path`. `None` if an upload has not declared it.
    pub(super) fn file_tag(&self, path: &Path) -> Option<String> {
        let mut origin = self.origin_of(path);
        if self.readers == Readers::Public {
            hide_project(&mut origin);
        }
        origin.file.into_iter().next()
    }

    fn origin_of(&self, path: &Path) -> NoteOrigin {
        match &self.options.uploaded {
            Some(origins) => origins.get(path).cloned().unwrap_or_default(),
            None => note_origin(path),
        }
    }

    pub(super) fn note_without_advice(&mut self, name: &str) {
        self.notes.add(NoteKind::PassedOver, NO_ADVICE, name);
    }

    /// Stores a file's lessons in the banks that may get them. Their text must be final, because a tag has its hash.
    pub(super) fn store_notes(
        &mut self,
        lessons: Vec<markdown::Note>,
        origin: &NoteOrigin,
        name: &str,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> ApiResult<()> {
        let mut admitted = Vec::new();
        let mut withheld = Vec::new();
        for mut note in lessons {
            match self.place(&mut note, origin) {
                Ok(()) => admitted.push(note),
                Err(reason) => withheld.push((note, reason)),
            }
        }
        self.add_notes(admitted, bulk, file)?;
        if !withheld.is_empty() {
            self.withhold_notes(withheld, name, file)?;
        }
        Ok(())
    }

    /// The file's lessons, in which the passages that [were decided on](Importer::is_decided) keep their ids.
    fn lessons_of(
        &self,
        contents: &markdown::Contents,
        origin: &NoteOrigin,
        supplied: &Supplied,
    ) -> ApiResult<Vec<markdown::Note>> {
        let importer = self.note_files.importer;
        let mut failure = None;
        let mut is_changed = false;
        let lessons = contents.lessons(|passage| {
            is_changed = true;
            let Some(stored) = self.as_stored(passage, origin, supplied) else { return false };
            // One risky remark must not get a whole document held for approval.
            if passage.is_aside && importer.jobs.teacher.approvals().describe(&stored).is_some() {
                return true;
            }
            importer.is_decided(&stored).unwrap_or_else(|error| {
                failure = Some(error);
                true
            })
        });
        if let Some(error) = failure {
            return Err(error);
        }
        // Passages must not be withdrawn for a successor that will be refused.
        if is_changed && lessons.iter().any(|note| self.as_stored(note, origin, supplied).is_none()) {
            return Ok(contents.lessons(|_| true));
        }
        Ok(lessons)
    }

    /// The lesson that an import makes of a note. `None` if it breaks a lesson's limits.
    fn as_stored(&self, note: &markdown::Note, origin: &NoteOrigin, supplied: &Supplied) -> Option<Lesson> {
        let mut note = note.clone();
        Redactions::default().withhold(&mut note.fields, &mut note.evidence, supplied);
        self.as_placed(note, origin)
    }

    /// Like [`Self::as_stored`], for a note that has lost its supplied values already.
    pub(super) fn as_placed(&self, mut note: markdown::Note, origin: &NoteOrigin) -> Option<Lesson> {
        if self.place(&mut note, origin).is_ok()
            && let Some(writer) = self.public_writer
        {
            note.fields = writer.publishes(note.fields, &note.evidence);
        }
        Redactions::default().lesson(note.fields).ok()
    }

    /// Gives a note its tags and its scope, and says whether the import's bank may get it.
    fn place(&self, note: &mut markdown::Note, origin: &NoteOrigin) -> Result<(), Withheld> {
        let is_local = self.options.uploaded.is_none();
        let source = source_of(note, origin, is_local);
        let verdict = self.admit(&source);
        let readers = if verdict.is_ok() { &self.readers } else { &Readers::ThisNode };
        add_tags(note, origin, is_local, readers);
        // The tag stops later sharing with a team. If a team or the public gets the note now, the user chose that.
        if source == LessonSource::Private && matches!(readers, Readers::ThisNode | Readers::Members) {
            note.fields.tags.push(PRIVATE_TAG.into());
        }
        limit_to_paths(note, origin);
        verdict
    }

    /// The checkout that a note file is in, unless the bank's readers cannot be expected to have its source.
    fn checkout_of(&self, path: &Path) -> Option<PathBuf> {
        if self.options.uploaded.is_some() || self.readers == Readers::Public {
            return None;
        }
        let project = Project::of(canonicalize(path).ok()?.parent()?);
        if project.root.join(".git").exists() { Some(project.root) } else { None }
    }

    /// Reports the notes that the import's bank may not get, and stores them in the personal bank if there is one.
    fn withhold_notes(
        &mut self,
        withheld: Vec<(markdown::Note, Withheld)>,
        name: &str,
        file: &mut ImportedFile,
    ) -> ApiResult<()> {
        let bank = self.note_files.personal_bank(self.options);
        for (_, reason) in &withheld {
            match reason {
                Withheld::Private if bank.is_some() => self.notes.add(NoteKind::Personal, KEPT_LOCAL, name),
                Withheld::Private => self.notes.add(NoteKind::Personal, LEFT_OUT, name),
                Withheld::OtherProject => self.note_withheld(*reason, bank.is_some(), name),
            }
        }
        if let Some(bank) = bank {
            let mut local = self.note_files.bulk(bank, ExtractorBackend::None);
            self.add_notes(withheld.into_iter().map(|(note, _)| note).collect(), &mut local, file)?;
        }
        Ok(())
    }

    fn add_notes(&mut self, notes: Vec<markdown::Note>, bulk: &mut Bulk<'_>, file: &mut ImportedFile) -> ApiResult<()> {
        for note in notes {
            bulk.add_lesson(note.position, note.fields, note.evidence);
            if bulk.is_full() {
                self.flush(bulk, file)?;
            }
        }
        self.flush(bulk, file)
    }
}

/// The tags of a note's project: its file's, or else that of the folder that it names.
///
/// `is_local` is false for an upload, whose folders are on another machine.
fn project_tags(note: &markdown::Note, origin: &NoteOrigin, is_local: bool) -> Vec<String> {
    if origin.project.is_some() {
        return origin.project_tags();
    }
    named_project(note, is_local).map(|project| project.tags()).unwrap_or_default()
}

fn named_project(note: &markdown::Note, is_local: bool) -> Option<Project> {
    if !is_local {
        return None;
    }
    note.folder.as_deref().and_then(project_of)
}

/// A note is also private if it names a folder that is excluded, or that cannot be checked for that.
fn source_of(note: &markdown::Note, origin: &NoteOrigin, is_local: bool) -> LessonSource {
    let is_excluded = note.folder.is_some() && named_project(note, is_local).is_none_or(|project| project.opted_out);
    if note.is_personal || origin.personal || is_excluded {
        return LessonSource::Private;
    }
    LessonSource::of_tags(&project_tags(note, origin, is_local))
}

/// Globs that a scope cannot hold remain only in the words of the note's condition.
fn limit_to_paths(note: &mut markdown::Note, origin: &NoteOrigin) {
    if note.paths.is_empty() {
        return;
    }
    // The globs of a subfolder's rules are relative to that folder, unless they spell it out.
    let from_root = |glob: &String| match &origin.subfolder {
        Some(folder) if !glob.contains('/') => format!("{folder}/**/{glob}"),
        Some(folder) if !Path::new(glob).starts_with(folder) => {
            format!("{folder}/{}", glob.trim_start_matches("./").trim_start_matches('/'))
        }
        _ => glob.trim_start_matches('/').to_owned(),
    };
    // A scope has no exclusions, so those remain in words too.
    let globs: Vec<String> = note.paths.iter().filter(|glob| !glob.starts_with('!')).map(from_root).collect();
    if let Err(error) = scope::set_paths(&mut note.fields, &globs) {
        tracing::warn!(%error, file = origin.name, "a note is imported without its paths");
    }
}

fn add_tags(note: &mut markdown::Note, origin: &NoteOrigin, is_local: bool, readers: &Readers) {
    let project = readers.source_tags(project_tags(note, origin, is_local));
    let is_standing = note.is_rule && note.paths.is_empty() && origin.subfolder.is_none();
    let fields = &mut note.fields;
    fields.tags.extend(origin.file.iter().cloned().chain(project));
    if origin.name.len() <= MAX_TAG_BYTES {
        fields.tags.push(origin.name.clone());
    }
    if is_standing {
        fields.tags.push(STANDING.to_owned());
    }
    fields.tags.push(wording_tag(&fields.content));
    if let Some(subfolder) = &origin.subfolder
        && fields.applies_when.is_empty()
    {
        fields.applies_when = format!("Working in {subfolder}/");
    }
}
