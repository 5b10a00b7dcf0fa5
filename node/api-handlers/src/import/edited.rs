//! Keeps an edited line of an export from becoming a second lesson beside its original.
//!
//! The import skips such a line. If its id names a lesson of the bank, the report has the edit, which the caller can
//! preview and confirm with `lessons/import`.

use std::collections::HashMap;

use folklore_api::{ApiResult, RuleFile, short_id};
use folklore_banks::{Banks, Shards};
use folklore_fixes::tags::Tags;
use folklore_formats::{BankLesson, LineOrigin};
use folklore_privacy::Redactions;
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId};
use folklore_recall::kind_of_work::work_tags;
use folklore_store::{catalogue::QueryOptions, lesson_class::Classified};

use crate::lessons::folder::text;

/// Why a line is not imported as a new lesson.
pub(super) struct EditedLine {
    pub reason: String,
    pub edit: Option<RuleFile>,
}

pub(super) struct EditedLines<'a> {
    banks: &'a Banks,
    bank: BankId,
    /// The import's `bank`. Without one, an original may be in any.
    named_bank: Option<&'a str>,
    /// The current lessons by their [`traits`]. They are read at the first line that needs them.
    originals: Option<HashMap<blake3::Hash, LessonId>>,
}

impl<'a> EditedLines<'a> {
    pub fn new(banks: &'a Banks, bank: BankId, named_bank: Option<&'a str>) -> Self {
        Self { banks, bank, named_bank, originals: None }
    }

    /// `None` for a line that is to be imported.
    pub fn check(&mut self, line: &BankLesson) -> ApiResult<Option<EditedLine>> {
        match line.origin {
            LineOrigin::EditOf(id) => self.with_id(line, id).map(Some),
            LineOrigin::ExportWithoutId => self.without_id(&line.fields),
            LineOrigin::Other if line.fields.class().is_rule() => self.without_id(&line.fields),
            LineOrigin::Other | LineOrigin::Export => Ok(None),
        }
    }

    fn with_id(&self, line: &BankLesson, id: LessonId) -> ApiResult<EditedLine> {
        let refused =
            |remedy: String| EditedLine { reason: format!("its text does not match its id: {remedy}"), edit: None };
        let Ok(bank) = self.banks.of_lesson(&id, None) else {
            return Ok(refused("no bank has that lesson, so remove \"id\" to import the line as a new one".into()));
        };
        let catalogue = &self.banks.catalogue;
        let shard = Shards::of(&self.banks.store, &self.bank).holding(catalogue, &id);
        if catalogue.standing(&id, Some(&shard)).is_none() {
            return Ok(refused(format!("to replace that lesson, import the line with --bank '{}'", bank.name)));
        }
        let fields = &line.fields;
        let has_other_labels = |old: Lesson| {
            (old.kind, &old.task, &old.domain, &old.tags) != (fields.kind, &fields.task, &fields.domain, &fields.tags)
        };
        let version = id.to_string();
        let is_relabelled = catalogue.lesson(&id)?.is_some_and(has_other_labels);
        let id = short_id(&version);
        if is_relabelled {
            let remedy = format!("to change its kind, task, domain or tags, use 'folklore teach --supersedes {id}'");
            return Ok(refused(remedy));
        }
        let reason =
            format!("it is an edit of lesson {id}, which was not applied: confirm it, or use 'folklore edit {id}'");
        let text = text::of(fields);
        let edit = RuleFile {
            name: line.item.clone(),
            version: Some(version),
            checksum: None,
            agent: None,
            place: None,
            text,
        };
        Ok(EditedLine { reason, edit: Some(edit) })
    }

    fn without_id(&mut self, fields: &LessonDraft) -> ApiResult<Option<EditedLine>> {
        let originals = match &mut self.originals {
            Some(originals) => originals,
            unread => unread.insert(current_lessons(self.banks, self.named_bank)?),
        };
        let Some(original) = traits(fields).iter().find_map(|it| originals.get(it)) else { return Ok(None) };
        let Ok(lesson) = Redactions::default().lesson(fields.clone()) else { return Ok(None) };
        if self.banks.of_lesson(&lesson.id(), self.named_bank).is_ok() {
            return Ok(None);
        }
        let original = original.to_string();
        let id = short_id(&original);
        let reason = format!(
            "it has no id, and may be an edit of lesson {id}, so agents would get both texts: put its \"id\" back or \
             use 'folklore edit {id}', and add a new lesson with 'folklore teach'"
        );
        Ok(Some(EditedLine { reason, edit: None }))
    }
}

fn current_lessons(banks: &Banks, bank: Option<&str>) -> ApiResult<HashMap<blake3::Hash, LessonId>> {
    let options = QueryOptions { bank: banks.catalogue_filter(bank)?, ..QueryOptions::default() };
    let (listed, _) = banks.catalogue.newest(&options, 0, usize::MAX);
    let lessons = listed.iter().map(|it| &it.lesson).filter(|lesson| !lesson.class().is_case());
    Ok(lessons.flat_map(|lesson| traits(lesson).into_iter().map(|it| (it, lesson.id()))).collect())
}

/// What an edit may have left of a lesson, the surest first: its title, its advice, or else only its tags.
fn traits(lesson: &LessonDraft) -> Vec<blake3::Hash> {
    let readers = Vec::from_iter(lesson.tags.projects().chain(work_tags(&lesson.tags)));
    let mut traits =
        vec![format!("title {readers:?} {}", lesson.title), format!("advice {readers:?} {}", lesson.content)];
    let class = lesson.class();
    // A routine with another name and other code is another routine.
    if !class.is_routine() && (lesson.tags.has_project() || class.is_rule()) {
        traits.push(format!("tags {:?}", lesson.tags));
    }
    traits.iter().map(|it| blake3::hash(it.as_bytes())).collect()
}
