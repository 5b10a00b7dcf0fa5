//! `runs/erase` and `runs/drop`: find what holds some runs or words, erase it, and report what remains.

mod elsewhere;
mod escapes;
mod files;
mod masks;
mod names;
mod phrase;
mod plan;
mod queues;
mod repeats;
pub(crate) mod restored;
mod returned;
mod rules;
mod search;

use std::collections::BTreeSet;

use folklore_api::{
    ApiError, ApiResult, DropRunRequest, DropRunResponse, DroppedRun, ErasureReport, ErasureRequest, ErrorCode,
    TextHolder,
};
use folklore_event_handlers::Conversations;
use folklore_formats::brief;
use folklore_precedents::pooled;
use folklore_privacy::{RunKind, redacted};
use folklore_protocol::LessonId;
use folklore_run_log::id_at;
use folklore_sharing::{ErasedLessons, Erasure, ErasureLog, replaced};
use folklore_store::{
    lesson_class::{CaseKind, Classified, LessonClass},
    run::digest_hex,
    storage::runs::log::Lease,
};

use self::{
    phrase::Phrase,
    plan::Plan,
    queues::{Message, Queues},
    search::Found,
};
use super::Services;

/// Words that select more runs, conversations, examples and lessons need a confirmation.
const MAX_UNCONFIRMED: usize = 50;
const MASKED: &str = "the words have a value that is masked before it is stored, and cannot be searched in every text: \
    give other words of the message, or the run's name; '--words REDACTED --dry-run' lists the texts with masked values";

/// Safe to repeat. Words and lessons are erased from all banks at once, so they need `may_manage_node`.
pub fn erase(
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
    let queues = Queues::lock(services.banks.home.dir())?;
    let (mut found, _) = select(services, conversations, &queues, request, phrase.as_ref())?;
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
    let public_copies = services.ingest.library().public_copies(&found.lessons);
    found.lessons.extend(public_copies.iter().map(|(_, copy)| *copy));
    let mut report = ErasureReport {
        dry_run: request.dry_run,
        rules: rules::count_in_use(&services.ingest, &lost),
        found: describe(services, &found)?,
        lessons: learned.difference(&found.lessons).map(ToString::to_string).collect(),
        left: found.left.clone(),
        incomplete: !found.left.is_empty(),
        elsewhere: elsewhere::warnings(&services.banks, &public_copies)?,
    };
    let is_masked = found.may_be_incomplete;
    if !request.dry_run {
        repeats::remember(&services.banks, request);
        let lessons = ErasedLessons {
            all: found.lessons.clone(),
            // The others go with these, unless another site has written the same text from its own runs.
            lost: &lost & &(&written | &with_words),
            may_return: &lost - &with_words,
        };
        Plan { found, lessons }.log_and_carry_out(services, conversations, &queues, phrase.as_ref(), &mut report)?;
    }
    if is_masked { report_masked(report) } else { Ok(report) }
}

/// Drops the copy of a peer's run. Also erases the finished runs and conversations of a name, if `may_erase` allows.
pub fn drop_run(
    services: &Services,
    conversations: &Conversations,
    request: &DropRunRequest,
    may_erase: ApiResult<()>,
) -> ApiResult<DroppedRun> {
    let name = without_lease(&request.run);
    let home = services.banks.home.dir();
    if let Some(log) = services.states.drop_own(&name, &may_erase)? {
        let run = DropRunResponse { name: log.name, id: log.id.to_string(), copy_of: String::new(), steps: log.steps };
        let left = replaced::warnings(home);
        return Ok(DroppedRun { run, incomplete: !left.is_empty(), left, ..Default::default() });
    }
    let not_a_copy = match services.runs.drop_copy(&name) {
        Ok(run) => {
            let erasure = Erasure { run_logs: [run.id.clone()].into(), ..Erasure::default() };
            let ((), unlogged) = ErasureLog::of(home).record(&erasure, || Ok(()))?;
            let incomplete = unlogged.is_some();
            return Ok(DroppedRun { run, left: Vec::from_iter(unlogged), incomplete, ..Default::default() });
        }
        Err(error) if matches!(error.code, ErrorCode::NotFound | ErrorCode::BadRequest) => error,
        Err(error) => return Err(error),
    };
    let queues = Queues::lock(home)?;
    let request = ErasureRequest { runs: vec![name], ..ErasureRequest::default() };
    let (found, named) = match select(services, conversations, &queues, &request, None) {
        Err(error) if error.code == ErrorCode::NotFound => return Err(not_a_copy),
        selected => selected?,
    };
    let mut named = named.into_iter();
    let run = named.next().ok_or(not_a_copy)?;
    may_erase?;
    let lessons = services.history.lessons_from(&found.runs)?.iter().map(ToString::to_string).collect();
    let mut report =
        ErasureReport { left: found.left.clone(), incomplete: !found.left.is_empty(), ..Default::default() };
    let plan = Plan { found, lessons: ErasedLessons::default() };
    plan.log_and_carry_out(services, conversations, &queues, None, &mut report)?;
    let ErasureReport { mut left, incomplete, elsewhere, .. } = report;
    left.extend(elsewhere);
    Ok(DroppedRun { run, others: named.map(|other| other.id).collect(), lessons, left, incomplete })
}

fn without_lease(name: &str) -> String {
    name.parse::<Lease>().map_or_else(|_| name.to_owned(), |lease| lease.name)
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

/// Also returns the runs that the request's names stand for.
fn select(
    services: &Services,
    conversations: &Conversations,
    queues: &Queues,
    request: &ErasureRequest,
    phrase: Option<&Phrase>,
) -> ApiResult<(Found, Vec<DropRunResponse>)> {
    if phrase.is_none() && request.runs.is_empty() {
        return Err(ApiError::bad_request("give a run's name, or some words"));
    }
    let banks = &services.banks;
    let undelivered = queues.await_delivery(&conversations.gateways);
    let mut found = phrase.map(|phrase| search::find(services, conversations, phrase)).transpose()?.unwrap_or_default();
    let messages = queues.messages(phrase)?;
    let with_words =
        BTreeSet::from_iter(messages.iter().filter(|it| it.has_words).filter_map(|it| it.session.as_ref()));
    if !with_words.is_empty() {
        // The earlier steps of such a conversation may be stored.
        for (_, run) in conversations.listing.all(None)?.iter().filter(|(it, _)| with_words.contains(&it.session)) {
            services.history.select_conversation(conversations, &run.id, &mut found.runs)?;
        }
    }
    let count = found.count() + with_words.len();
    // A thread is not redacted, so a match there says nothing about masked values.
    found.may_be_incomplete = phrase.is_some_and(|phrase| phrase.masks.may_hide_words(count > found.threads.len()));
    let is_broad = count > MAX_UNCONFIRMED || phrase.is_some_and(Phrase::is_ambiguous);
    if is_broad && !request.confirmed && !request.dry_run {
        return Err(ApiError::bad_request(format!(
            "nothing was erased, because the words are short, common or a part of longer ones (runs, examples \
             and lessons: {count}): check them with --dry-run, then add --yes"
        )));
    }

    // A message does not show its bank, so a token for one bank must not select any by name.
    let is_named = |message: &Message, name: &str| banks.view.bank.is_none() && message.is_named(name);
    let names = Vec::from_iter(request.runs.iter().map(|given| without_lease(given)));
    let is_repeat = repeats::is_repeat(banks, request);
    let mut named = Vec::new();
    for name in &names {
        let mut runs = services.history.select_named(conversations, name, &mut found.runs)?;
        let is_recorded = banks.view.run(&banks.store, name).is_ok();
        if runs.is_empty() && !is_recorded {
            let id = messages.iter().find(|message| is_named(message, name)).and_then(|it| it.session.clone());
            runs.extend(id.map(|id| DropRunResponse { name: name.clone(), id, copy_of: String::new(), steps: 0 }));
        }
        let waiting_grades = services.grade_outbox.named(name, banks);
        if let Some(number) = waiting_grades.first()
            && runs.is_empty()
            && !is_recorded
        {
            runs.push(DropRunResponse { name: name.clone(), id: number.to_string(), copy_of: String::new(), steps: 0 });
        }
        found.waiting_grades.extend(waiting_grades);
        if runs.is_empty() && (is_recorded || !is_repeat) {
            return Err(ApiError::not_found(format!(
                "nothing was erased, because '{name}' is no finished run or conversation of this node: \
                 see 'folklore runs --all'"
            )));
        }
        named.extend(runs);
    }

    found.run_names = names::hashes(banks, conversations, &found.runs, &names);

    let sessions = found.sessions();
    let queued = queues::with_conversations(messages, |message| {
        let is_selected = message.session.as_deref().is_some_and(|session| sessions.contains(session));
        message.has_words || is_selected || names.iter().any(|name| is_named(message, name))
    });
    found.queued = queued;
    if phrase.is_some() || found.runs.conversations.values().any(|(_, origin, _)| origin.kind() == RunKind::Gateway) {
        found.left.extend(undelivered);
    }
    found.left.extend(replaced::warnings(banks.home.dir()));
    Ok((found, named))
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
    for session in &found.queued_sessions() - &found.sessions() {
        holders.push(holder("queued conversation", session.to_owned(), ""));
    }
    for number in &found.waiting_grades {
        holders.push(holder("waiting grade", number.to_string(), ""));
    }
    for thread in &found.threads {
        holders.push(holder("thread", thread.key.to_string(), &thread.name));
    }
    for (id, task) in found.runs.cases.values() {
        holders.push(holder("case", id.to_string(), task));
    }
    let lessons: BTreeSet<LessonId> = &found.lessons | &services.history.examples_from(&found.runs)?;
    for id in lessons {
        if let Some(lesson) = services.banks.catalogue.lesson(&id)? {
            let id = id.to_string();
            holders.push(match lesson.class() {
                LessonClass::Text(_) | LessonClass::Routine(_) => holder("lesson", id, &lesson.title),
                LessonClass::Case(CaseKind::Pooled) => {
                    let texts = pooled::texts(&lesson).unwrap_or_default();
                    holder("pooled case", id, texts.first().unwrap_or(&lesson.title))
                }
                LessonClass::Case(CaseKind::RemovalReason) => holder("reason", id, &lesson.content),
                LessonClass::Case(CaseKind::Example) | LessonClass::Mixed { .. } => {
                    holder("example", id, &lesson.title)
                }
            });
        }
    }
    let is_selected = |path| id_at(path).is_some_and(|id| found.runs.conversations.contains_key(id));
    for path in found.files.iter().filter(|path| !is_selected(path)) {
        holders.push(holder(files::kind(path), path.display().to_string(), ""));
    }
    Ok(holders)
}
