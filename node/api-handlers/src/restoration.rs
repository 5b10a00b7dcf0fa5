//! `lessons/restore`: goes back to a lesson's earlier version, or to a project as it was. See `docs/concepts/rules.md`.
//!
//! [`plan`] chooses the versions, and [`records`] turns them into one revision. A project's [`grades`] go back too.

mod grades;
mod plan;
mod records;

use std::collections::BTreeSet;

use folklore_api::{self as api, ApiError, ApiResult, ErrorCode, TimeMs};
use folklore_banks::local_bank;
use folklore_fixes::tags::Tags;
use folklore_protocol::{Lesson, LessonId};
use folklore_recall::{redacted, shown_text};
use folklore_store::{
    lesson_class::{Classified, LessonMark},
    storage::bank::BankInfo,
};
use folklore_workspace::project;

use self::{grades::Rollback, plan::Planner, records::Change};
use super::Services;

/// Each bank or shard gets one commit, so an interruption leaves it unchanged or wholly restored.
pub fn restore(services: &Services, request: &api::RestoreRequest) -> ApiResult<api::RestoreResponse> {
    let Services { ingest, lessons, lesson_writer, teacher, .. } = services;
    let _paused = request.confirm.is_some().then(|| lesson_writer.pause());
    teacher.fallbacks().refresh();
    let (bank, steps) = steps_for(services, request)?;
    if bank.is_public() || ingest.catalogue().query_only(&bank.id).is_some() {
        return Err(ApiError::refused(
            "going back needs a private bank whose history this node holds: reword the lesson with 'folklore edit'",
        ));
    }
    let mut changes = Vec::new();
    let mut warnings = Vec::new();
    for step in steps {
        changes.extend(Change::of(services, step, &mut warnings)?);
    }
    if request.id.is_some() && changes.is_empty() && !warnings.is_empty() {
        return Err(ApiError::not_found(warnings.join("; ")));
    }
    changes.iter().try_for_each(|change| change.check_allowed(services))?;
    let described = changes.iter().map(|change| describe(services, change)).collect::<ApiResult<Vec<_>>>()?;
    warnings.extend(changes.iter().flat_map(|change| change.doubts_about_routines(services)));
    let now_ms = ingest.now_ms();
    let rollback = match request.project.as_deref().zip(request.at) {
        Some((name, at)) => Rollback::plan(services, &bank, &project_tags(services, name), at.0, now_ms)?,
        None => None,
    };
    let (decisions, grades) = rollback.map(|it| (it.claims, it.effect)).unzip();
    let plan = plan_id(&described);
    let mut undo_at = None;
    match &request.confirm {
        Some(confirmed) if !changes.is_empty() || grades.is_some() => {
            if *confirmed != plan {
                let message = "the lessons have changed since that preview, so nothing was restored: preview it again";
                return Err(ApiError::new(ErrorCode::Conflict, message));
            }
            undo_at = Some(TimeMs(now_ms.saturating_sub(1)));
            records::commit(services, &changes, decisions.unwrap_or_default())?;
            let failure = ingest.pooling().pause().follow_rollbacks().err();
            warnings.extend(failure.map(|error| format!("examples go back once the daemon can write: {error}")));
            warnings.extend(lessons.update_lesson_files().err().map(|error| error.message));
        }
        _ => {}
    }
    let applied = undo_at.is_some();
    let library = ingest.library();
    let grades_stay = request.id.is_some() && (library.has_examples(&bank.id) || library.keeps_cases(&bank.id));
    let bank = (&bank).into();
    Ok(api::RestoreResponse { plan, applied, bank, changes: described, grades, grades_stay, warnings, undo_at })
}

fn steps_for(services: &Services, request: &api::RestoreRequest) -> ApiResult<(BankInfo, Vec<plan::Step>)> {
    let Services { banks, lessons, ingest, .. } = services;
    match (&request.id, &request.project, request.at) {
        (Some(id), None, None) => {
            let id = lessons.resolve(id)?;
            let bank = banks.of_lesson(&id, request.bank.as_deref())?;
            let planner = Planner { services, bank: bank.id };
            if let Err(reason) = planner.restorable(&id)? {
                return Err(ApiError::not_found(reason));
            }
            Ok((bank, vec![planner.back_to_version(id)?]))
        }
        (None, Some(name), Some(at)) => {
            if at.0 > ingest.now_ms() {
                return Err(ApiError::bad_request(format!("{at} is in the future: give the time in UTC")));
            }
            let ids = lessons_of_project(services, name)?;
            let tags = project_tags(services, name);
            let mut holding = Vec::new();
            for bank in banks.preferred(request.bank.as_deref())? {
                let has_lessons = ids.iter().any(|id| banks.catalogue.standing(id, Some(&bank.id)).is_some());
                if has_lessons || grades::has_grades(services, &bank, &tags)? {
                    holding.push(bank);
                }
            }
            let bank = holding.iter().min_by_key(|bank| (bank.is_public(), local_bank::is_local(bank)));
            let bank = bank.ok_or_else(|| {
                ApiError::not_found(format!(
                    "project '{name}' has no lessons, examples or cases at this site: 'folklore list' shows the names"
                ))
            })?;
            let mut steps = Vec::new();
            for shard in holding.iter().filter(|it| ingest.is_same_bank(&bank.id, &it.id)) {
                steps.extend(Planner { services, bank: shard.id }.back_to_time(&ids, at.0)?);
            }
            Ok((bank.clone(), steps))
        }
        _ => Err(ApiError::bad_request("give either the 'id' of a version, or 'project' and 'at'")),
    }
}

fn project_tags(services: &Services, name: &str) -> Vec<Option<String>> {
    if name.is_empty() {
        return vec![None];
    }
    let history = services.lessons.mailboxes.history();
    let tags = BTreeSet::from_iter(project::tags(name, &[]).iter().flat_map(|tag| history.synonyms(tag)));
    tags.into_iter().map(Some).collect()
}

/// All stored versions, in any bank. Examples follow their grades, and are left out.
fn lessons_of_project(services: &Services, name: &str) -> ApiResult<Vec<LessonId>> {
    let catalogue = &services.banks.catalogue;
    let candidates = if name.is_empty() {
        catalogue.tagged_ids(&[LessonMark::Rule.tag()])
    } else {
        project_tags(services, name).into_iter().flatten().flat_map(|tag| catalogue.tagged_ids(&[&tag])).collect()
    };
    let mut ids = Vec::new();
    for id in BTreeSet::from_iter(candidates) {
        if catalogue.lesson(&id)?.is_some_and(|it| !it.class().is_case() && it.tags.has_project() != name.is_empty()) {
            ids.push(id);
        }
    }
    ids.sort_by_cached_key(|id| catalogue.position(id));
    Ok(ids)
}

fn describe(services: &Services, change: &Change) -> ApiResult<api::RestoreChange> {
    let mut ended = Vec::new();
    for id in &change.ended {
        ended.extend(services.banks.catalogue.lesson(id)?);
    }
    let copies = Vec::from_iter(change.copies.iter().map(|copy| copy.lesson.clone()));
    let text_of =
        |lesson: &Lesson| if lesson.class().is_routine() { shown_text(lesson) } else { redacted(lesson).content };
    let text = |lessons: &[Lesson]| Vec::from_iter(lessons.iter().map(text_of)).join("\n\n");
    let restored = change
        .copies
        .iter()
        .map(|copy| api::RestoredVersion { id: copy.original.id().to_string(), copy: copy.lesson.id().to_string() });
    Ok(api::RestoreChange {
        title: copies.first().or(ended.first()).map(|it| redacted(it).title).unwrap_or_default(),
        restored: restored.collect(),
        ended: change.ended.iter().map(ToString::to_string).collect(),
        words: api::Span::between(&text(&ended), &text(&copies)),
        is_routine: copies.iter().chain(&ended).any(|it| it.class().is_routine()),
    })
}

fn plan_id(changes: &[api::RestoreChange]) -> String {
    let mut hasher = blake3::Hasher::new();
    for id in changes.iter().flat_map(|it| it.restored.iter().map(|version| &version.copy).chain(&it.ended)) {
        hasher.update(id.as_bytes());
    }
    hasher.finalize().to_hex()[..32].to_owned()
}
