//! Imports notes about web sites as the playbooks of their hosts.

mod hosts;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use folklore_api::{ApiResult, ImportedFile};
use folklore_formats::{
    NoteKind, brief, file_name,
    markdown::{Note, sites},
};
use folklore_ingest::Bulk;
use folklore_os::dirs::canonicalize;
use folklore_privacy::{NoteSubject, Readers};
use folklore_protocol::{MAX_TITLE_BYTES, canonical::shorten};
use folklore_scope::{Host, Place};
use folklore_store::lesson_class::LessonMark;
use tokio::sync::mpsc;

pub(super) use self::hosts::SiteHosts;
use super::{Reader, notes::NoteFile, skip};

/// Leaves room in a title for the part's number.
const MAX_NAME_BYTES: usize = MAX_TITLE_BYTES / 2;
const REMEDY: &str = "To name a file's hosts, begin it with the three lines '---', 'hosts: NAME, NAME' and '---'";
/// A part has a tag for its site's folder, and one for the folder of all sites.
const TAGGED_FOLDERS: usize = 2;
const HELD: &str =
    "agents get them only once a model has cleared them or a person has approved them; 'folklore review' says why";

impl Reader<'_> {
    /// Each of the file's hosts gets its own copy of every part.
    pub(super) fn read_site_note(
        &mut self,
        path: &Path,
        bulk: &mut Bulk<'_>,
        file: &mut ImportedFile,
    ) -> ApiResult<NoteFile> {
        let mut note = match sites::read(path) {
            Ok(note) => note,
            Err(error) => return Ok(NoteFile::Failed(error)),
        };
        let name = shorten(&format!("{}/{}", hosts::folder_name(path), file_name(path)), MAX_NAME_BYTES);
        if let Some(declared) = note.declared_hosts.iter().find(|it| Host::parse(it).is_none()) {
            skip(file, None, format!("'{}' under 'hosts' is no host: give a name or a URL", brief(declared)));
            return Ok(NoteFile::Read);
        }
        let origin = self.note_origin(path, &name);
        if note.text.is_empty() {
            self.note_without_advice(&name);
            return Ok(NoteFile::NoAdvice);
        }
        let places = self.places_of(path, &name);
        if places.is_empty() {
            return Ok(NoteFile::NoAdvice);
        }
        if note.is_respelled {
            self.notes.add_respelled(&name);
        }
        let supplied = self.redact_note(path, &mut note.text, NoteSubject::WebSite, bulk);
        let folders = path.ancestors().skip(1).take(TAGGED_FOLDERS);
        let folder_tags = Vec::from_iter(folders.filter_map(|folder| self.file_tag(&all_files_in(folder))));
        let mut lessons = Vec::new();
        for mut part in sites::parts(&name, &note.text) {
            LessonMark::PlaybookPart.mark(&mut part.fields);
            bulk.withhold(&mut part.fields, &mut part.evidence, &supplied);
            part.fields.tags.extend_from_slice(&folder_tags);
            lessons.extend(places.iter().map(|place| at_place(&part, place)));
        }
        lessons.retain(|it| self.options.includes_lesson(&it.fields));
        for lesson in &lessons {
            if self.as_placed(lesson.clone(), &origin).is_some_and(|stored| self.note_files.is_held(&stored)) {
                self.notes.add(NoteKind::Withheld, HELD, &lesson.fields.title);
            }
        }
        self.store_notes(lessons, &origin, &name, bulk, file)?;
        Ok(NoteFile::Read)
    }

    /// Names the files without a host, and has the parts of deleted files withdrawn.
    pub(super) fn finish_site_notes(&mut self, paths: &[PathBuf]) {
        let Some(sites) = self.site_hosts.take() else { return };
        if !sites.without_host.is_empty() {
            self.remark(&format!("left out, because no host was found: {}. {REMEDY}", sites.without_host.join(", ")));
        }
        // A file that was not read must not pass for a deleted one.
        if self.response.skipped.is_empty() && !self.events.is_some_and(mpsc::Sender::is_closed) {
            for folder in paths.iter().filter(|path| path.is_dir()) {
                self.note_origin(&all_files_in(folder), &format!("{}/", file_name(folder)));
            }
        }
    }

    /// The file's hosts as its lessons name them. Reports what was decided.
    fn places_of(&mut self, path: &Path, name: &str) -> Vec<Place> {
        let hosts = self.site_hosts.as_ref().map(|sites| sites.of(path).to_vec()).unwrap_or_default();
        let mut stored = BTreeMap::new();
        for host in &hosts {
            if self.readers == Readers::Public && !host.is_public() {
                self.remark(&format!("{name}: {host} is internal or local, so a public bank gets no notes for it"));
            } else if !host.must_be_hidden() {
                stored.insert(host.to_string(), host.clone());
            } else if let Some(key) = self.note_files.host_key() {
                stored.insert(host.to_string(), key.hide(&host.digest()));
            }
        }
        if let Some(sites) = self.site_hosts.as_mut().filter(|_| hosts.is_empty()) {
            sites.without_host.push(name.to_owned());
        } else if !stored.is_empty() {
            self.remark(&format!("{name}: for {}", Vec::from_iter(stored.keys().map(String::as_str)).join(", ")));
        }
        stored.into_values().map(Place::Host).collect()
    }

    fn remark(&mut self, text: &str) {
        self.notes.add(NoteKind::Remark, &folklore_store::run::one_line(text), "");
    }
}

/// A path that stands for a whole folder, as if that were one file.
fn all_files_in(folder: &Path) -> PathBuf {
    canonicalize(folder).unwrap_or_else(|_| folder.to_owned()).join("*")
}

fn at_place(part: &Note, place: &Place) -> Note {
    let mut copy = part.clone();
    copy.fields.tags.extend(place.tags());
    copy
}
