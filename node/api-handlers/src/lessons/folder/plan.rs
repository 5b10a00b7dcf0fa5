//! Works out what a folder changes in its bank, and refuses all of it if any file cannot be applied. Writes nothing.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, FileAction, RemovalEffect, RuleFile, RuleText, Span};
use folklore_formats::dropped_characters;
use folklore_ingest::{Replaced, Stated, SuccessorLesson, rewording};
use folklore_privacy::Redactions;
use folklore_protocol::{Claim, Evidence, Lesson, LessonDraft, LessonId, MAX_TAGS};
use folklore_recall::{compact, kind_of_work::work_tags};
use folklore_run_lifecycle::{PLAYBOOK_BUDGET, RUN_BUDGET};
use folklore_scope::Place;
use folklore_store::{
    example::agent::{is_work_tag, may_be_same},
    lesson_class::{Classified, LessonMark},
};
use folklore_workspace::project;

use super::{
    REMOVAL_REASON,
    matching::{FileState, MatchedFile, Rules, has_readers_of_new, is_misplaced},
    text,
};
use crate::lessons::{removal::Target, teach::PERSON};

/// The refusals that one error lists.
const MAX_REFUSALS: usize = 20;

#[derive(Default)]
pub(super) struct Plan {
    pub writes: Vec<Write>,
    pub removals: Vec<Removal>,
    pub warnings: Vec<String>,
}

/// A new version, or a new rule.
pub(super) struct Write {
    file: String,
    old: Option<Lesson>,
    /// The successor as it will be stored, without the tags for its history.
    new: Lesson,
    pub successor: SuccessorLesson,
}

pub(super) struct Removal {
    file: String,
    id: LessonId,
    old: Option<Lesson>,
    pub target: Target,
    pub effect: RemovalEffect,
}

struct Planner<'a> {
    rules: &'a Rules<'a>,
    plan: Plan,
    refusals: Vec<ApiError>,
}

impl Plan {
    pub fn of(rules: &Rules<'_>, folder: &api::RuleFolder, may_forget: ApiResult<()>) -> ApiResult<Self> {
        let matched = rules.match_folder(folder)?;
        let mut planner = Planner { rules, plan: Self::default(), refusals: Vec::new() };
        planner.refuse_copies(&matched.files);
        for file in &matched.files {
            if let Err(error) = planner.add_file(file) {
                planner.refuse(&file.file.name, error);
            }
        }
        planner.add_deletions(&matched.deleted, may_forget)?;
        planner.refuse_repeated_titles(&matched.files);
        planner.warn_of_size();
        planner.finish()
    }

    pub fn id(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for Write { old, new, .. } in &self.writes {
            hasher.update(format!("{:?} {}\n", old.as_ref().map(Lesson::id), new.id()).as_bytes());
        }
        for Removal { id, effect, .. } in &self.removals {
            hasher.update(format!("{id} {effect:?}\n").as_bytes());
        }
        hasher.finalize().to_hex()[..32].to_owned()
    }

    /// The writes in their order, and then the removals.
    pub fn describe(&self) -> Vec<api::FileChange> {
        let shown = |lesson: Option<&Lesson>| lesson.map(with_place).unwrap_or_default();
        let writes = self.writes.iter().map(|Write { file, old, new, .. }| api::FileChange {
            file: file.clone(),
            action: if old.is_some() { FileAction::Replace } else { FileAction::Add },
            ended: old.as_ref().map(|it| it.id().to_string()),
            words: Span::between(&shown(old.as_ref()), &shown(Some(new))),
            stored: None,
        });
        let removals = self.removals.iter().map(|Removal { file, id, old, effect, .. }| api::FileChange {
            file: file.clone(),
            action: if *effect == RemovalEffect::Forgotten { FileAction::EraseHere } else { FileAction::Remove },
            ended: Some(id.to_string()),
            words: Span::between(&shown(old.as_ref()), ""),
            stored: None,
        });
        writes.chain(removals).collect()
    }
}

impl<'a> Planner<'a> {
    fn refuse(&mut self, file: &str, error: ApiError) {
        self.refusals.push(ApiError::new(error.code, format!("{file}: {}", error.message)));
    }

    fn warn(&mut self, file: &RuleFile, warning: &str) {
        self.plan.warnings.push(format!("{}: {warning}", file.name));
    }

    /// Two files of one version are a backup, a copy that was to become a new part, or a sync tool's conflict.
    fn refuse_copies(&mut self, files: &[MatchedFile<'_>]) {
        let mut firsts: BTreeMap<LessonId, &RuleFile> = BTreeMap::new();
        for MatchedFile { file, base, .. } in files {
            let Some(base) = base else { continue };
            let first = *firsts.entry(*base).or_insert(file);
            let are_untouched =
                first.place == file.place && [first, file].iter().all(|it| it.checksum == Some(it.text.checksum()));
            if !std::ptr::eq(first, *file) && !are_untouched {
                let message = format!(
                    "{} names the same version. Delete the copy, or its line 'version:' if it is a new entry",
                    first.name
                );
                self.refuse(&file.name, ApiError::bad_request(message));
            }
        }
    }

    fn add_file(&mut self, MatchedFile { file, base, state }: &MatchedFile<'_>) -> ApiResult<()> {
        let rules = self.rules;
        let old = base.map(|id| rules.lesson(&id)).transpose()?.flatten();
        if old.as_ref().is_some_and(|old| is_misplaced(old, file)) {
            self.warn(file, "its rule stays with its own agent. To move it to this one, delete the line 'version:'");
        }
        match *state {
            FileState::Untouched(id) | FileState::Imported(id) if !rules.is_current(&id) => {
                let fate = if rules.successors(&id).is_empty() { "been removed" } else { "changed" };
                let remedy = format!("Export again, or go back with 'folklore edit {} --restore'", short(&id));
                self.warn(file, &format!("its rule has {fate} since, and stays so. {remedy}"));
            }
            FileState::Imported(id) if rules.lesson(&id)?.is_some_and(|it| rules.is_waiting(&it)) => {
                self.warn(file, &format!("it is pending review as {}: see 'folklore review'", short(&id)));
            }
            FileState::Untouched(_) | FileState::Imported(_) => {}
            FileState::Edited(id) => match old.filter(|_| rules.is_current(&id)) {
                Some(old) => self.add_write(file, Some(old))?,
                None => return Err(outdated_edit(&rules.successors(&id))),
            },
            FileState::New => self.add_write(file, None)?,
        }
        Ok(())
    }

    fn add_write(&mut self, file: &RuleFile, old: Option<Lesson>) -> ApiResult<()> {
        let rules = self.rules;
        let RuleText { title, content, description, .. } = &file.text;
        let mut draft = rewording(content, Some(title), Evidence::told(PERSON));
        match &old {
            Some(old) if old.class().is_case() => return Err(ApiError::bad_request("that version is an example")),
            Some(_) => {}
            None => {
                draft.fields.tags = self.tags_of_new_part(file)?;
                LessonMark::Rule.mark(&mut draft.fields);
                LessonMark::PlaybookPart.mark(&mut draft.fields);
            }
        }
        if !description.is_empty() {
            LessonMark::Routine.mark(&mut draft.fields);
            draft.fields.task.clone_from(description);
        }
        let replaced = Vec::from_iter(old.iter().map(|it| Replaced { id: it.id(), bank: rules.bank.id }));
        let mut successor = rules.lessons.teacher.successor(rules.bank.id, draft, &Stated::rewording(), &replaced)?;
        successor.is_exact = true;
        text::set_conditions(&mut successor.draft.fields, &file.text)?;
        if old.as_ref().is_none_or(|old| !rules.keeps_place(file, old)) {
            move_to(&rules.place_in(file)?.unwrap_or_default(), &mut successor.draft.fields)?;
        }

        let mut redactions = Redactions::default();
        let new = redactions.lesson(successor.draft.fields.clone());
        let new = new.map_err(|error| ApiError::bad_request(error.to_string()))?;
        let new = rules.lessons.ingest.as_already_stored(&rules.bank.id, new);
        if new.tags.len() + replaced.len() > MAX_TAGS {
            return Err(ApiError::bad_request("its rule has no tag left for a new version: use 'folklore teach'"));
        }
        if rules.lessons.banks.store.is_forgotten(&new.id()) {
            let message = "its text was imported before, and then erased: delete the file";
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        if !redactions.report().is_empty() {
            self.warn(file, "a secret or personal data in it is masked, as the diff shows");
        }
        let prose = if new.class().is_routine() { description } else { content };
        if !dropped_characters([prose.as_str()]).is_empty() {
            self.warn(file, "it loses its invisible characters, such as joiners, because a lesson cannot hold them");
        }
        self.plan.writes.push(Write { file: file.name.clone(), old, new, successor });
        Ok(())
    }

    fn tags_of_new_part(&self, file: &RuleFile) -> ApiResult<Vec<String>> {
        let project =
            self.rules.project.ok_or_else(|| ApiError::bad_request("a new playbook entry needs a project"))?;
        if file.agent.as_ref().is_some_and(|tag| !is_work_tag(tag)) {
            return Err(ApiError::bad_request("the tag of its folder's agent is damaged: restore agent.toml"));
        }
        let mut tags = vec![LessonMark::Fact.tag().to_owned()];
        tags.extend(file.agent.clone());
        if !project.is_empty() {
            tags.push(project::tag(project));
        }
        Ok(tags)
    }

    fn add_deletions(&mut self, deleted: &BTreeMap<LessonId, &str>, may_forget: ApiResult<()>) -> ApiResult<()> {
        let rules = self.rules;
        let mut ids = Vec::new();
        for (id, name) in deleted {
            if rules.is_current(id) {
                ids.push(id.to_string());
            } else if let Some(current) = rules.successors(id).first() {
                let message = format!(
                    "it was deleted, but its rule has changed since the export, and is now {}. Export again to get \
                     that version's file, and delete it if it should still go",
                    short(current)
                );
                self.refuse(name, ApiError::new(ErrorCode::Conflict, message));
            }
        }
        let targets = rules.lessons.named_targets(&ids, &rules.lessons.banks.within(Some(rules.bank.id)))?;
        for (target, effect) in rules.lessons.plan(targets, false, may_forget)? {
            let id = target.id;
            self.plan.removals.push(Removal { file: deleted[&id].into(), id, old: rules.lesson(&id)?, target, effect });
        }
        Ok(())
    }

    /// A new file with a known title is most likely an edit of a file that was added before, or a copy.
    fn refuse_repeated_titles(&mut self, files: &[MatchedFile<'_>]) {
        let subject = |lesson: &Lesson| (Place::of(&lesson.tags).likeness(), lesson.title.clone());
        let staying = grouped(self.staying(), |lesson| subject(lesson));
        let written = grouped(&self.plan.writes, |write| subject(&write.new));
        let mut refusals = Vec::new();
        for MatchedFile { file, .. } in files.iter().filter(|it| matches!(it.state, FileState::New)) {
            let Some(place) = self.rules.likeness_of_new(file) else { continue };
            let subject = (place, file.text.title.clone());
            let mut others = written.get(&subject).into_iter().flatten().filter(|it| it.file != file.name);
            if let Some(known) = staying.get(&subject).into_iter().flatten().find(|it| has_readers_of_new(it, file)) {
                let message = format!(
                    "its agent or its scope already has a rule with this title. Choose another, or to replace that \
                     rule, begin the file with the three lines '---', 'version: {}' and '---'",
                    short(&known.id())
                );
                refusals.push((&file.name, ApiError::new(ErrorCode::Conflict, message)));
            } else if let Some(other) = others.find(|it| has_readers_of_new(&it.new, file)) {
                let message = format!("{} has the same title: delete one, or choose another", other.file);
                refusals.push((&file.name, ApiError::bad_request(message)));
            }
        }
        for (name, error) in refusals {
            self.refuse(name, error);
        }
    }

    /// The current lessons that the plan leaves as they are.
    fn staying(&self) -> Vec<&'a Lesson> {
        let Plan { writes, removals, .. } = &self.plan;
        let replaced = writes.iter().filter_map(|it| it.old.as_ref().map(Lesson::id));
        let ending = BTreeSet::from_iter(removals.iter().map(|it| it.id).chain(replaced));
        self.rules.versions.iter().filter(|it| self.rules.is_current(&it.id()) && !ending.contains(&it.id())).collect()
    }

    /// Warns once for each agent, set of tools and host whose playbook the import leaves too large to be given whole.
    fn warn_of_size(&mut self) {
        let Plan { writes, .. } = &self.plan;
        let mut parts = self.staying();
        parts.extend(writes.iter().map(|it| &it.new));
        parts.retain(|it| it.class().is_playbook_part());
        let parts = grouped(parts, |part| Place::of(&part.tags).likeness());
        let mut checked = BTreeSet::new();
        let mut warnings = Vec::new();
        for Write { file, new, .. } in writes.iter().filter(|it| it.new.class().is_playbook_part()) {
            let place = Place::of(&new.tags);
            let agent = if place == Place::Agent { work_tags(&new.tags).next() } else { None };
            if !checked.insert((place.clone(), agent)) {
                continue;
            }
            let (whose, budget) = match &place {
                Place::Agent => ("its playbook".to_owned(), PLAYBOOK_BUDGET),
                Place::Tools(_) => (format!("the playbook for {place}"), PLAYBOOK_BUDGET),
                Place::Host(_) => (format!("the playbook for {place}"), RUN_BUDGET),
            };
            let there = parts.get(&place.clone().likeness()).into_iter().flatten();
            let own = there.filter(|part| place != Place::Agent || may_be_same(&new.tags, &part.tags));
            let size: usize = own.map(|it| compact::size(it)).sum();
            if size > budget {
                warnings.push(format!(
                    "{file}: {whose} would have {size} characters, and an agent gets at most {budget}: shorten or \
                     delete some entries"
                ));
            }
        }
        self.plan.warnings.extend(warnings);
    }

    fn finish(self) -> ApiResult<Plan> {
        if let Some(first) = self.refusals.first() {
            let mut lines = Vec::from_iter(self.refusals.iter().take(MAX_REFUSALS).map(|it| it.message.clone()));
            if self.refusals.len() > MAX_REFUSALS {
                lines.push(format!("and {} more", self.refusals.len() - MAX_REFUSALS));
            }
            return Err(ApiError::new(first.code, format!("nothing was imported:\n  {}", lines.join("\n  "))));
        }
        let mut claims = Vec::new();
        for Write { new, old, .. } in &self.plan.writes {
            // A new version gets its id only with the tags for its history.
            if old.is_none() {
                claims
                    .push((Claim::Taught { lesson_id: new.id(), evidence: Evidence::told(PERSON) }, Some(new.clone())));
            }
        }
        for Removal { id, .. } in &self.plan.removals {
            claims.push((Claim::Withdrawn { lesson_id: *id, reason: REMOVAL_REASON.into() }, None));
        }
        let Rules { lessons, bank, .. } = self.rules;
        if !self.plan.writes.is_empty() {
            lessons.ingest.check_may_write(&bank.id)?;
        }
        lessons.ingest.write_tokens().check_token_may_claim(&bank.id, claims)?;
        Ok(self.plan)
    }
}

/// A folder may have thousands of files, so none is compared with all others. Each group keeps the items' order.
fn grouped<T, K: Ord>(items: impl IntoIterator<Item = T>, key_of: impl Fn(&T) -> K) -> BTreeMap<K, Vec<T>> {
    let mut groups = BTreeMap::<K, Vec<T>>::new();
    for item in items {
        groups.entry(key_of(&item)).or_default().push(item);
    }
    groups
}

fn move_to(place: &Place, part: &mut LessonDraft) -> ApiResult<()> {
    if !part.class().is_playbook_part() {
        return Err(ApiError::bad_request("only a playbook entry has a scope: delete the line 'place:'"));
    }
    let tags = &mut part.tags;
    tags.retain(|tag| !Place::is_tag(tag));
    tags.extend(place.tags());
    Ok(())
}

/// A lesson's fields and its place in one text, for a diff.
fn with_place(lesson: &Lesson) -> String {
    let shown = text::shown(&text::of(lesson));
    match text::place_line(lesson) {
        Some(label) => format!("{shown}\nplace: {label}"),
        None => shown,
    }
}

fn outdated_edit(successors: &[LessonId]) -> ApiError {
    let message = match successors.first().map(short) {
        Some(current) => format!(
            "it was edited, but its rule has changed since the export. Work in what 'folklore show {current}' prints, \
             and make that id its version. Or delete it, and export again"
        ),
        None => {
            "it was edited, but its rule was removed since the export. Delete it, or only its version to add it again"
                .to_owned()
        }
    };
    ApiError::new(ErrorCode::Conflict, message)
}

fn short(id: &LessonId) -> String {
    api::short_id(&id.to_string()).to_owned()
}
