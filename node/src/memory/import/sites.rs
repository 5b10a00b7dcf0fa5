//! Imports notes about web sites as the playbooks of their hosts.

mod hosts;

use std::{collections::BTreeMap, path::Path};

use folklore_formats::{
    file_name,
    markdown::{Note, sites},
};
use folklore_protocol::{MAX_TITLE_BYTES, canonical::shorten};

pub(super) use self::hosts::SiteHosts;
use super::{Reader, notes::NoteFile, skip};
use crate::{
    api::{ApiResult, ImportedFile, NoteKind},
    learning::ingest::Bulk,
    privacy::{readers::Readers, sanitize::brief},
    recall::rules::PLAYBOOK_TAG,
    scope::{Host, Place},
};

/// Leaves room in a title for the part's number.
const MAX_NAME_BYTES: usize = MAX_TITLE_BYTES / 2;
const REMEDY: &str = "begin it with the three lines '---', 'hosts: NAME, NAME' and '---'";
const HELD: &str = "agents get them only once they are approved; 'folklore review' says why";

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
        let supplied = self.redact_note(path, &mut note.text, bulk);
        let mut lessons = Vec::new();
        for mut part in sites::parts(&name, &note.text) {
            part.fields.tags.push(PLAYBOOK_TAG.into());
            bulk.withhold(&mut part.fields, &mut part.evidence, &supplied);
            lessons.extend(places.iter().map(|place| at_place(&part, place)));
        }
        lessons.retain(|it| self.options.includes_lesson(&it.fields));
        for lesson in &lessons {
            if self.as_stored(lesson, &origin, &supplied).is_some_and(|stored| self.note_files.is_held(&stored)) {
                self.notes.add(NoteKind::Withheld, HELD, &lesson.fields.title);
            }
        }
        self.store_notes(lessons, &origin, &name, bulk, file)?;
        Ok(NoteFile::Read)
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
        if hosts.is_empty() {
            self.remark(&format!("{name}: no host, so it was left out. To name its hosts, {REMEDY}"));
        } else if !stored.is_empty() {
            self.remark(&format!("{name}: for {}", Vec::from_iter(stored.keys().map(String::as_str)).join(", ")));
        }
        stored.into_values().map(Place::Host).collect()
    }

    fn remark(&mut self, text: &str) {
        self.notes.add(NoteKind::Remark, &folklore_store::run::one_line(text), "");
    }
}

fn at_place(part: &Note, place: &Place) -> Note {
    let mut copy = part.clone();
    copy.fields.tags.extend(place.tags());
    copy
}
