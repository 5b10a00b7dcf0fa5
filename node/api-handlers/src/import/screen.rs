//! Keeps from an import's bank what its readers may not see, and stores that in the local bank instead.

use std::{
    cell::OnceCell,
    path::{Path, PathBuf},
};

use folklore_api::{ApiResult, ImportResponse, ImportedFile};
use folklore_fixes::tags::PRIVATE_TAG;
use folklore_formats::{Item, NoteKind, RunDetails, file_name};
use folklore_ingest::{ExtractorBackend, Rejected};
use folklore_privacy::{LessonSource, Readers, Withheld};
use folklore_scope::personal::is_personal;
use folklore_store::run::Run;
use folklore_workspace::{Project, Survey, touches_excluded_folder};
use serde_json::Value;

use super::{ImportOptions, Reader};

/// A file's workplace, found on first use. That takes another pass over the file, and only runs need it.
pub(super) struct LazyWorkplace<'a> {
    /// `None` for an upload, whose folders are on another machine.
    path: Option<&'a Path>,
    found: OnceCell<Option<Workplace>>,
}

impl<'a> LazyWorkplace<'a> {
    pub fn new(path: &'a Path, options: &ImportOptions) -> Self {
        Self { path: options.uploaded.is_none().then_some(path), found: OnceCell::new() }
    }

    fn get(&self) -> Option<&Workplace> {
        self.found.get_or_init(|| Workplace::of(self.path?)).as_ref()
    }
}

/// Where the sessions of a transcript worked.
struct Workplace {
    folder: PathBuf,
    project: Project,
    is_excluded: bool,
    /// Another project that became the working directory.
    entered: Option<Project>,
}

impl Workplace {
    /// `None` for a file that names no folder.
    fn of(path: &Path) -> Option<Self> {
        let Survey { folder, opted_out, entered, .. } = Survey::of(path).ok()?;
        let folder = folder?;
        let project = Project::of(&folder);
        let entered =
            if project.is_checkout() { entered.iter().find_map(|folder| project.other_entered(folder)) } else { None };
        Some(Self { folder, project, is_excluded: opted_out, entered })
    }

    /// The tags that record the source of one of its runs. `project` replaces the tags of its own project.
    fn tags(&self, run: &Run, project: &[String]) -> Vec<String> {
        let mut tags = if project.is_empty() { self.project.tags() } else { project.to_vec() };
        let actions = || run.steps.iter().map(|step| step.action.as_str());
        let folders = std::slice::from_ref(&self.folder);
        let is_excluded = |action: &str| touches_excluded_folder(folders, &Value::from(action), "");
        if self.is_excluded || self.folder.is_dir() && actions().any(is_excluded) {
            tags.push(PRIVATE_TAG.into());
        } else if self.project.is_checkout()
            && let Some(other) =
                self.entered.clone().or_else(|| actions().find_map(|it| self.project.other_in(&self.folder, it)))
        {
            let others: Vec<_> = other.tags().into_iter().filter(|tag| !tags.contains(tag)).collect();
            tags.splice(1..1, others);
        }
        tags
    }
}

impl Reader<'_> {
    /// Whether the bank may get something from `source`.
    pub(super) fn admit(&self, source: &LessonSource) -> Result<(), Withheld> {
        if self.options.personal { Ok(()) } else { self.readers.admit(source) }
    }

    /// Records the source of a run in its tags, and says whether the bank may get the item.
    pub(super) fn screen(&self, item: &mut Item, workplace: &LazyWorkplace<'_>) -> Result<(), Withheld> {
        let run = match item {
            Item::Run(run) => run,
            Item::Lesson(lesson) if is_personal(&lesson.fields) => return self.admit(&LessonSource::Private),
            Item::Lesson(lesson) => return self.admit(&LessonSource::of_tags(&lesson.fields.tags)),
            Item::Skipped { .. } => return Ok(()),
        };
        let tags = match workplace.get() {
            Some(workplace) => workplace.tags(run, &self.options.tags),
            None => self.options.tags.clone(),
        };
        let verdict = self.admit(&LessonSource::of_tags(&[&tags[..], &self.options.tags, &run.tags].concat()));
        let goes_to_team = matches!(self.readers, Readers::Team(_)) && verdict.is_ok();
        if verdict.is_err() || (tags.len() > 1 && !goes_to_team) {
            // `tidy` drops excess tags from the end.
            run.tags.splice(0..0, tags);
            run.tidy();
        }
        verdict
    }

    /// Adds an item to the local bank. An upload's item is left out, because that bank is not the caller's.
    pub(super) fn withhold(
        &mut self,
        item: Item,
        details: &RunDetails,
        reason: Withheld,
        path: &Path,
    ) -> Result<(), Rejected> {
        let bank = self.note_files.personal_bank(self.options);
        self.note_withheld(reason, bank.is_some(), &file_name(path));
        let Some(bank) = bank else { return Ok(()) };
        let notes = &self.note_files;
        let local = self.withheld.get_or_insert_with(|| notes.bulk(bank, ExtractorBackend::Extractive));
        match item {
            Item::Run(run) => return local.add_run(*run, &details.usage, false),
            Item::Lesson(lesson) => local.add_lesson(lesson.source, lesson.fields, lesson.evidence),
            Item::Skipped { .. } => {}
        }
        Ok(())
    }

    pub(super) fn note_withheld(&mut self, reason: Withheld, is_stored: bool, file: &str) {
        let fate = if is_stored { "are in bank hooks-local, which is never shared" } else { "were left out" };
        let remedy = "'folklore import --personal' puts them with the rest";
        self.notes.add(NoteKind::Withheld, &format!("they come from {reason}, and {fate}; {remedy}"), file);
    }

    pub(super) fn flush_withheld(&mut self, file: &mut ImportedFile) -> ApiResult<()> {
        let Some(local) = &mut self.withheld else { return Ok(()) };
        super::skip_items(file, local.stage_lessons());
        let report = local.flush()?;
        self.add_report(report, file);
        Ok(())
    }

    pub(super) fn finish_withheld(&mut self, file: &mut ImportedFile) -> ApiResult<()> {
        let Some(local) = self.withheld.take() else { return Ok(()) };
        let report = local.finish(&mut ImportResponse::default(), &mut self.notes)?;
        self.add_report(report, file);
        Ok(())
    }
}
