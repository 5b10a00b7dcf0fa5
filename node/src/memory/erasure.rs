//! `runs/erase`: finds what holds some runs or words, erases it, and reports what remains.

mod elsewhere;
mod files;
mod phrase;
mod search;

use std::collections::BTreeSet;

use folklore_protocol::LessonId;
use folklore_store::{example::is_example, run::digest_hex, runs::log::Lease};

use self::{phrase::Phrase, search::Found};
use super::{Services, lost_rules};
use crate::{
    api::{Answer, ApiError, ErasureReport, ErasureRequest, TextHolder},
    conversations::Conversations,
    privacy::sanitize::{brief, redacted},
    recall::rules::Loss,
};

/// Words that select more runs, conversations, examples and lessons need a confirmation.
const MAX_UNCONFIRMED: usize = 50;

/// Safe to repeat. Words and lessons are erased from all banks at once, so they need `may_manage_node`.
pub(crate) fn erase(
    services: &Services,
    conversations: &Conversations,
    request: &ErasureRequest,
    may_manage_node: Answer<()>,
) -> Answer<ErasureReport> {
    if request.words.is_some() || request.lessons {
        may_manage_node?;
    }
    let phrase = request.words.as_deref().map(Phrase::parse).transpose()?;
    let mut found = select(services, conversations, request, phrase.as_ref())?;
    let _paused = services.reflections.pause();
    let mut learned = services.history.lessons_from(&found.runs)?;
    learned.extend(lost_rules::later_versions(&services.ingest, &learned)?);
    learned.retain(|id| services.banks.store.has_lesson(id));
    if request.lessons {
        found.lessons.extend(&learned);
    }
    let mut report = ErasureReport {
        dry_run: request.dry_run,
        found: describe(services, &found)?,
        lessons: learned.difference(&found.lessons).map(ToString::to_string).collect(),
        left: found.left,
        elsewhere: elsewhere::warnings(&services.banks)?,
    };
    if request.dry_run {
        return Ok(report);
    }
    if let Some(phrase) = &phrase {
        // First, because a waiting trace may become a conversation at any moment.
        conversations.telemetry.erase_matching(|trace| phrase.is_in_fields(trace))?;
    }
    if request.lessons {
        lost_rules::withdraw(&services.ingest, &learned, Loss::Erased)?;
    }
    services.lessons.erase_all(&Vec::from_iter(found.lessons), &mut report)?;
    report.left.extend(services.history.erase_selection(conversations, &found.runs)?);
    if let Some(phrase) = &phrase {
        conversations.receipts.erase_matching(|text| phrase.is_in(text))?;
        report.left.extend(files::erase(services, phrase)?);
    }
    Ok(report)
}

fn select(
    services: &Services,
    conversations: &Conversations,
    request: &ErasureRequest,
    phrase: Option<&Phrase>,
) -> Answer<Found> {
    let mut found = match phrase {
        Some(phrase) => search::find(services, conversations, phrase)?,
        None if request.runs.is_empty() => return Err(ApiError::bad_request("give a run's name, or some words")),
        None => Found::default(),
    };
    let count = found.runs.finished.len() + found.runs.conversations.len() + found.lessons.len();
    let is_broad = count > MAX_UNCONFIRMED || phrase.is_some_and(Phrase::is_ambiguous);
    if is_broad && !request.confirmed && !request.dry_run {
        return Err(ApiError::bad_request(format!(
            "nothing was erased, because the words are short, common or a part of longer ones (runs, examples \
             and lessons: {count}): check them with --dry-run, then add --yes"
        )));
    }
    for given in &request.runs {
        let name = given.parse::<Lease>().map_or_else(|_| given.clone(), |lease| lease.name);
        if services.history.select_named(conversations, &name, &mut found.runs)?.is_none() {
            return Err(ApiError::not_found(format!(
                "nothing was erased, because '{name}' is no finished run or conversation of this node: \
                 see 'folklore runs --all'"
            )));
        }
    }
    Ok(found)
}

fn describe(services: &Services, found: &Found) -> Answer<Vec<TextHolder>> {
    let holder = |kind: &str, id, text: &str| TextHolder { kind: kind.into(), id, title: brief(&redacted(text)) };
    let mut holders = Vec::new();
    for (key, (_, run)) in &found.runs.finished {
        holders.push(holder("run", digest_hex(key), &run.task));
    }
    for (id, (summary, ..)) in &found.runs.conversations {
        holders.push(holder("conversation", id.clone(), &summary.task));
    }
    let lessons: BTreeSet<LessonId> = &found.lessons | &services.history.examples_from(&found.runs);
    for id in lessons {
        if let Some(lesson) = services.banks.catalogue.lesson(&id)? {
            holders.push(holder(if is_example(&lesson) { "example" } else { "lesson" }, id.to_string(), &lesson.title));
        }
    }
    for path in found.files.iter().filter(|path| files::conversation_id(path).is_none()) {
        holders.push(holder(files::kind(path), path.display().to_string(), ""));
    }
    Ok(holders)
}
