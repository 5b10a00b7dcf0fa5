//! `runs/erase`: finds what holds some runs or words, erases it, and reports what remains.

mod elsewhere;
mod escapes;
mod files;
mod masks;
mod phrase;
mod repeats;
mod rules;
mod search;

use std::collections::BTreeSet;

use folklore_protocol::LessonId;
use folklore_protocol::rulebook::Loss;
use folklore_store::{example::is_example, run::digest_hex, storage::runs::log::Lease};

use self::{phrase::Phrase, search::Found};
use super::Services;
use crate::{
    api::{ApiError, ApiResult, ErasureReport, ErasureRequest, TextHolder},
    banks::archive,
    conversations::Conversations,
    learning::ingest::SourceId,
    learning::run_log,
    precedents::pooled,
    privacy::sanitize::{brief, redacted},
    recall::revisions::is_reason,
};

/// Words that select more runs, conversations, examples and lessons need a confirmation.
const MAX_UNCONFIRMED: usize = 50;
const MASKED: &str = "the words have a value that is masked before it is stored, and cannot be searched in every text: \
    give other words of the message, or the run's name; '--words REDACTED --dry-run' lists the texts with masked values";

/// Safe to repeat. Words and lessons are erased from all banks at once, so they need `may_manage_node`.
pub(crate) fn erase(
    services: &Services,
    conversations: &Conversations,
    request: &ErasureRequest,
    may_manage_node: ApiResult<()>,
) -> ApiResult<ErasureReport> {
    if request.words.is_some() || request.lessons {
        may_manage_node?;
    }
    let phrase =
        request.words.as_deref().map(|words| Phrase::parse(words, &services.ingest.values.recent())).transpose()?;
    let mut found = select(services, conversations, request, phrase.as_ref())?;
    let _paused = services.lesson_writer.pause();
    let written = services.history.lessons_from(&found.runs)?;
    let mut learned = rules::with_derived(&services.ingest, &written);
    learned.retain(|id| services.banks.store.has_lesson(id));
    let with_words = &learned & &found.lessons;
    if request.lessons {
        found.lessons.extend(&learned);
    }
    let lost = rules::to_relearn(&services.ingest, &learned, &found.lessons);
    found.lessons.extend(rules::reasons_about(&services.ingest, &found.lessons));
    let sources = sources(&found);
    let mut report = ErasureReport {
        dry_run: request.dry_run,
        rules: rules::count_in_use(&services.ingest, &lost),
        found: describe(services, &found)?,
        lessons: learned.difference(&found.lessons).map(ToString::to_string).collect(),
        left: found.left,
        elsewhere: elsewhere::warnings(&services.banks)?,
    };
    if !request.dry_run {
        // A case must not be sent again between the erasure of its lesson and its own.
        let mut pooling = services.ingest.pause_pooling();
        repeats::remember(&services.banks, request);
        if let Some(phrase) = &phrase {
            // First, because a waiting trace may become a conversation at any moment.
            conversations.telemetry.erase_matching(|trace| phrase.is_in_fields(trace))?;
            report.left.extend(withhold_reasons(services, phrase));
        }
        if !lost.is_empty() {
            services.lesson_writer.withhold(sources)?;
            // The others go with these, unless another site has written the same text from its own runs.
            let causes = lost.iter().copied().filter(|id| written.contains(id) || with_words.contains(id));
            services.ingest.lose_rules(&Vec::from_iter(causes), Loss::Erased)?;
        }
        let may_return = &lost - &with_words;
        let staying = &may_return & &rules::coauthored(&services.ingest);
        services.lessons.erase_all(&Vec::from_iter(&found.lessons - &staying), &may_return, &mut report)?;
        report.left.extend(services.history.erase_selection(conversations, &found.runs)?);
        if let Some(phrase) = &phrase {
            conversations.receipts.erase_matching(|text| phrase.is_in(text))?;
            report.left.extend(files::erase(services, phrase)?);
        }
        report.left.extend(pooling.erase_now());
        if found.runs.finished.is_empty() && report.left.is_empty() {
            // An interrupted erasure may have left the database uncompacted.
            report.left = archive::erase(&services.banks.store, &[])?;
        }
    }
    if found.may_be_incomplete { report_masked(report) } else { Ok(report) }
}

/// Keeps the reasons of earlier removals from the writer. Returns a failure, because erasure must work on a full disk.
fn withhold_reasons(Services { ingest, review, .. }: &Services, phrase: &Phrase) -> Option<String> {
    let noted = review.lineage.note_erased_words(ingest.library(), ingest.now_ms(), |reason| phrase.is_in(reason));
    noted.err().map(|error| format!("the writer may still get the words in a removal's reason ({error}): repeat this"))
}

fn sources(Found { runs, .. }: &Found) -> BTreeSet<SourceId> {
    let finished = runs.finished.keys().copied().map(SourceId::Run);
    let conversations = runs.conversations.keys().map(|id| SourceId::conversation(id));
    finished.chain(conversations).chain(runs.cases.values().map(|(source, _)| *source)).collect()
}

/// Fails, so that no script takes the erasure for complete. A preview that has found something only warns.
fn report_masked(mut report: ErasureReport) -> ApiResult<ErasureReport> {
    report.left.insert(0, MASKED.to_owned());
    let reasons = report.left.join("; ");
    match report.found.len() {
        0 => Err(ApiError::bad_request(format!("nothing was erased, because {reasons}"))),
        _ if report.dry_run => Ok(report),
        count => Err(ApiError::bad_request(format!("what was found is erased (items: {count}), but {reasons}"))),
    }
}

fn select(
    services: &Services,
    conversations: &Conversations,
    request: &ErasureRequest,
    phrase: Option<&Phrase>,
) -> ApiResult<Found> {
    let mut found = match phrase {
        Some(phrase) => search::find(services, conversations, phrase)?,
        None if request.runs.is_empty() => return Err(ApiError::bad_request("give a run's name, or some words")),
        None => Found::default(),
    };
    let count = found.count();
    let is_broad = count > MAX_UNCONFIRMED || phrase.is_some_and(Phrase::is_ambiguous);
    if is_broad && !request.confirmed && !request.dry_run {
        return Err(ApiError::bad_request(format!(
            "nothing was erased, because the words are short, common or a part of longer ones (runs, examples \
             and lessons: {count}): check them with --dry-run, then add --yes"
        )));
    }
    let banks = &services.banks;
    let is_repeat = repeats::is_repeat(banks, request);
    for given in &request.runs {
        let name = given.parse::<Lease>().map_or_else(|_| given.clone(), |lease| lease.name);
        let was_erased = || is_repeat && banks.view.run(&banks.store, &name).is_err();
        if services.history.select_named(conversations, &name, &mut found.runs)?.is_empty() && !was_erased() {
            return Err(ApiError::not_found(format!(
                "nothing was erased, because '{name}' is no finished run or conversation of this node: \
                 see 'folklore runs --all'"
            )));
        }
    }
    Ok(found)
}

fn describe(services: &Services, found: &Found) -> ApiResult<Vec<TextHolder>> {
    let holder = |kind: &str, id, text: &str| TextHolder { kind: kind.into(), id, title: brief(&redacted(text)) };
    let mut holders = Vec::new();
    for (key, (_, run)) in &found.runs.finished {
        holders.push(holder("run", digest_hex(key), &run.task));
    }
    for (id, (summary, ..)) in &found.runs.conversations {
        holders.push(holder("conversation", id.clone(), &summary.task));
    }
    for (id, task) in found.runs.cases.values() {
        holders.push(holder("case", id.to_string(), task));
    }
    let lessons: BTreeSet<LessonId> = &found.lessons | &services.history.examples_from(&found.runs);
    for id in lessons {
        if let Some(lesson) = services.banks.catalogue.lesson(&id)? {
            holders.push(match pooled::texts(&lesson) {
                Some(texts) => holder("pooled case", id.to_string(), texts.first().unwrap_or(&lesson.title)),
                None if is_reason(&lesson) => holder("reason", id.to_string(), &lesson.content),
                None => holder(if is_example(&lesson) { "example" } else { "lesson" }, id.to_string(), &lesson.title),
            });
        }
    }
    let is_selected = |path| run_log::id_at(path).is_some_and(|id| found.runs.conversations.contains_key(id));
    for path in found.files.iter().filter(|path| !is_selected(path)) {
        holders.push(holder(files::kind(path), path.display().to_string(), ""));
    }
    Ok(holders)
}
