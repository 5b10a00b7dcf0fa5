//! Finds the version that each file of a folder stands for, and the files that were deleted.
//!
//! A file is known by the version that it names, so its own name means nothing. A file that was imported before may
//! still name an older version, or none. It is then known by its text.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{ApiError, ApiResult, RuleFile, RuleFolder, RuleText};
use folklore_fixes::tags::Tags;
use folklore_formats::brief;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_recall::{kind_of_work::work_tags, proposal_tag};
use folklore_scope::{PLACED_TAG, Place};
use folklore_store::{
    example::agent::may_be_same,
    lesson_class::{Classified, LessonMark},
    storage::bank::BankInfo,
};
use folklore_workspace::project;

use super::{Lessons, known_places::KnownPlaces, text};

/// A project's lessons in one bank.
pub(super) struct Rules<'a> {
    pub lessons: &'a Lessons,
    pub bank: BankInfo,
    pub project: Option<&'a str>,
    /// All versions whose text this node has, oldest first.
    pub versions: Vec<Lesson>,
    pub places: KnownPlaces,
    /// Positions in `versions`, by the [likeness](Place::likeness) of their place and the checksum of their text.
    by_text: BTreeMap<(Place, String), Vec<usize>>,
}

/// How a file relates to the bank.
#[derive(Clone, Copy)]
pub(super) enum FileState {
    /// It has the text of the version that it names.
    Untouched(LessonId),
    /// It was edited or added, and this version has its text.
    Imported(LessonId),
    Edited(LessonId),
    New,
}

pub(super) struct MatchedFile<'f> {
    pub file: &'f RuleFile,
    /// The version that it was exported from.
    pub base: Option<LessonId>,
    pub state: FileState,
}

pub(super) struct MatchedFolder<'f> {
    pub files: Vec<MatchedFile<'f>>,
    /// The exported versions that have no file any more, with the names that they had.
    pub deleted: BTreeMap<LessonId, &'f str>,
}

impl<'a> Rules<'a> {
    pub fn read(lessons: &'a Lessons, bank: BankInfo, project: Option<&'a str>) -> ApiResult<Self> {
        if bank.is_public() {
            return Err(ApiError::refused(format!(
                "bank '{}' is public, so its lessons are changed one at a time: use 'folklore edit --bank'",
                bank.name
            )));
        }
        let mut rules = Self {
            lessons,
            bank,
            project,
            versions: Vec::new(),
            places: KnownPlaces::default(),
            by_text: BTreeMap::new(),
        };
        for id in project.map(|name| lessons.tagged_with_project(name)).unwrap_or_default() {
            let is_projects = |it: &Lesson| !it.class().is_case() && it.tags.has_project() == (project != Some(""));
            if let Some(lesson) = rules.lesson(&id)?.filter(is_projects) {
                let place = Place::of(&lesson.tags);
                rules.places.add(&place);
                rules
                    .by_text
                    .entry((place.likeness(), text::of(&lesson).checksum()))
                    .or_default()
                    .push(rules.versions.len());
                rules.versions.push(lesson);
            }
        }
        Ok(rules)
    }

    pub fn shard_of(&self, id: &LessonId) -> BankId {
        self.lessons.ingest.shard_of(&self.bank.id, id)
    }

    fn has_record_of(&self, id: &LessonId) -> bool {
        self.lessons.banks.catalogue.standing(id, Some(&self.shard_of(id))).is_some()
    }

    /// `None` unless the bank has the lesson, and its text may be shown.
    pub fn lesson(&self, id: &LessonId) -> ApiResult<Option<Lesson>> {
        let catalogue = &self.lessons.banks.catalogue;
        if !self.has_record_of(id) || catalogue.kept_back_by(id).is_some() {
            return Ok(None);
        }
        Ok(catalogue.lesson(id)?)
    }

    pub fn is_current(&self, id: &LessonId) -> bool {
        let banks = &self.lessons.banks;
        banks.catalogue.teaches(&self.shard_of(id), id) && !banks.store.is_forgotten(id)
    }

    /// Whether a version is held, or is a proposal.
    pub fn is_waiting(&self, lesson: &Lesson) -> bool {
        let id = lesson.id();
        self.lessons.ingest.library().is_proposed(&self.shard_of(&id), &id) || self.lessons.held(lesson).is_some()
    }

    /// The current versions that have replaced this one.
    pub fn successors(&self, id: &LessonId) -> Vec<LessonId> {
        let mut successors = self.lessons.banks.catalogue.current_versions(&self.shard_of(id), id);
        successors.retain(|it| self.is_current(it));
        successors
    }

    pub fn match_folder<'f>(&self, folder: &'f RuleFolder) -> ApiResult<MatchedFolder<'f>> {
        let mut exported = BTreeMap::new();
        for (name, version) in &folder.exported {
            exported.insert(name.as_str(), self.resolve(name, version)?);
        }
        let mut bases = Vec::new();
        for file in &folder.files {
            bases.push(file.version.as_ref().map(|version| self.resolve(&file.name, version)).transpose()?);
        }
        let mut present = BTreeSet::from_iter(bases.iter().flatten().flat_map(|id| self.with_relatives(id)));
        let mut files = Vec::new();
        for (file, named) in folder.files.iter().zip(bases) {
            let base = match exported.get(file.name.as_str()) {
                Some(id) if named.is_none() && !present.contains(id) && self.may_continue(file, id)? => Some(*id),
                _ => named,
            };
            let state = match base {
                Some(base) => self.state_since(base, file)?,
                None => self.with_text_of(file).map_or(FileState::New, FileState::Imported),
            };
            match state {
                FileState::Imported(id) if base.is_none() => present.extend(self.with_relatives(&id)),
                _ => present.extend(base),
            }
            files.push(MatchedFile { file, base, state });
        }
        let deleted = exported.into_iter().filter(|(_, id)| !present.contains(id)).map(|(name, id)| (id, name));
        Ok(MatchedFolder { files, deleted: deleted.collect() })
    }

    /// A file that was rewritten from scratch has lost its fields. It is still the file of the version that had its name, unless
    /// that rule is gone, or is another agent's.
    fn may_continue(&self, file: &RuleFile, id: &LessonId) -> ApiResult<bool> {
        let is_moved = self.lesson(id)?.is_some_and(|old| is_misplaced(&old, file));
        Ok(!is_moved && (self.is_current(id) || !self.successors(id).is_empty()))
    }

    fn resolve(&self, file: &str, version: &str) -> ApiResult<LessonId> {
        let id = version.parse().or_else(|_| self.lessons.resolve(version)).ok();
        id.filter(|id| self.has_record_of(id)).ok_or_else(|| {
            ApiError::not_found(format!(
                "{}: bank '{}' has no version {}. If another site exported it, run 'folklore sync' first, and if \
                 another bank has it, name that with --bank",
                brief(file),
                self.bank.name,
                brief(version)
            ))
        })
    }

    /// A merge in git can leave a file and the list of exported versions at different versions of one rule.
    fn with_relatives(&self, id: &LessonId) -> Vec<LessonId> {
        let catalogue = &self.lessons.banks.catalogue;
        let shard = self.shard_of(id);
        [vec![*id], catalogue.earlier_versions(&shard, id), catalogue.later_versions(&shard, id)].concat()
    }

    fn state_since(&self, base: LessonId, file: &RuleFile) -> ApiResult<FileState> {
        let catalogue = &self.lessons.banks.catalogue;
        let old = self.lesson(&base)?;
        // A person may have changed the file's `version`, so the checksum must be that version's too.
        let is_as_exported = |text: &RuleText| file.checksum == Some(text.checksum());
        let is_unchanged = |old: &Lesson| is_as_exported(&text::of(old)) && self.keeps_place(file, old);
        if is_as_exported(&file.text) && old.as_ref().is_none_or(is_unchanged) {
            return Ok(FileState::Untouched(base));
        }
        let checksum = text::redact(&file.text).checksum();
        let has_text = |lesson: &Lesson| text::of(lesson).checksum() == checksum && self.keeps_place(file, lesson);
        if old.as_ref().is_some_and(has_text) {
            return Ok(FileState::Untouched(base));
        }
        let mut later = catalogue.later_versions(&self.shard_of(&base), &base);
        later.extend(catalogue.tagged_ids(&[&proposal_tag(&base)]));
        later.sort_by_key(|id| !self.is_current(id));
        for id in later {
            if self.lesson(&id)?.as_ref().is_some_and(has_text) {
                return Ok(FileState::Imported(id));
            }
        }
        Ok(FileState::Edited(base))
    }

    /// The version at the place of a new file that has its text, a current one if possible.
    fn with_text_of(&self, file: &RuleFile) -> Option<LessonId> {
        let key = (self.likeness_of_new(file)?, text::redact(&file.text).checksum());
        let same = self.by_text.get(&key)?.iter().map(|at| &self.versions[*at]);
        same.filter(|it| has_readers_of_new(it, file)).map(Lesson::id).max_by_key(|id| self.is_current(id))
    }

    /// The [likeness](Place::likeness) of the place that a new file is for. `None` if it names no valid one.
    pub fn likeness_of_new(&self, file: &RuleFile) -> Option<Place> {
        Some(self.place_in(file).ok()?.unwrap_or_default().likeness())
    }
}

/// Whether a lesson at the place of a new file is for the same agents. A part of tools or of a host is for all.
pub(super) fn has_readers_of_new(lesson: &Lesson, file: &RuleFile) -> bool {
    lesson.tags.has(PLACED_TAG) || is_for(lesson, file.agent.as_ref())
}

/// Whether a lesson belongs in an agent's folder, or with `None` in that for all agents.
fn is_for(lesson: &Lesson, agent: Option<&String>) -> bool {
    let names_agent = work_tags(&lesson.tags).next().is_some();
    match agent {
        Some(agent) => names_agent && may_be_same(std::slice::from_ref(agent), &lesson.tags),
        None => !names_agent,
    }
}

/// Whether a rule's file is in the folder of an agent that the rule is not for.
pub(super) fn is_misplaced(rule: &Lesson, file: &RuleFile) -> bool {
    file.agent.is_some() && !rule.tags.has(PLACED_TAG) && !is_for(rule, file.agent.as_ref())
}

impl Lessons {
    /// A project's lessons in any bank and state, oldest first. An empty name gives the rules of all projects.
    pub(super) fn tagged_with_project(&self, name: &str) -> Vec<LessonId> {
        let catalogue = &self.banks.catalogue;
        if name.is_empty() {
            return catalogue.tagged_ids(&[LessonMark::Rule.tag()]);
        }
        let tags = self.mailboxes.history().synonyms(&project::tag(name));
        let mut ids = Vec::from_iter(BTreeSet::from_iter(tags.iter().flat_map(|tag| catalogue.tagged_ids(&[tag]))));
        ids.sort_by_cached_key(|id| catalogue.position(id));
        ids
    }
}
