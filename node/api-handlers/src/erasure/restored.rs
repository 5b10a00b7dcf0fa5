//! Repeats on a restored home the erasures that came after its backup.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult, ErasureReport};
use folklore_banks::archive;
use folklore_event_handlers::Conversations;
use folklore_ingest::SourceId;
use folklore_protocol::Outcome;
use folklore_sharing::{Due, Erasure, ErasureLog, backup, cannot, session_hash, state_hash};

use super::{
    phrase::Phrase,
    plan::Plan,
    queues::{self, Queues},
    search::{self, Found},
};
use crate::{Services, history::Selection};

/// Call this before the daemon takes requests or starts jobs. After a crash, the next start does it again.
pub fn repeat_erasures(services: &Services, conversations: &Conversations) -> ApiResult<()> {
    let home = services.banks.home.dir();
    backup::delete_staging(home).map_err(cannot("delete what an interrupted restore has left"))?;
    let log = ErasureLog::of(home);
    let Some(due) = log.due()? else { return Ok(()) };
    repeat(services, conversations, &due).and_then(|()| Ok(log.mark_repeated()?)).map_err(|error| {
        ApiError::failed(format!(
            "cannot repeat the erasures since the restored backup: {error}; fix that, and start again"
        ))
    })
}

pub(super) fn repeat(services: &Services, conversations: &Conversations, due: &Due) -> ApiResult<()> {
    let Due { erasure, until } = due;
    let phrase = Phrase::recognising(&erasure.words);
    // This comes first, because a search moves the spooled events into conversations.
    erase_waiting(services, conversations, due, phrase.as_ref())?;
    services.importer.undo_again(&erasure.imports)?;
    services.lessons.forget_again(&erasure.forgotten)?;

    let mut found = match &phrase {
        Some(phrase) => search::find_runs(services, conversations, phrase)?,
        None => Found::default(),
    };
    found.runs.conversations.retain(|_, (summary, ..)| summary.began.0 <= until.0);
    select_by_id(services, conversations, erasure, &mut found.runs)?;
    discard_open_runs(services, erasure, phrase.as_ref())?;
    let mut report = ErasureReport::default();
    let _paused = services.lesson_writer.pause();
    let plan = Plan { found, lessons: erasure.lessons.clone() };
    plan.carry_out(services, conversations, phrase.as_ref(), &mut report)?;
    if report.incomplete {
        // The warnings themselves may name a customer's run.
        tracing::warn!(
            "text that was erased after the backup may remain: 'folklore runs drop --words' names the places"
        );
    }
    Ok(())
}

fn erase_waiting(
    services: &Services,
    conversations: &Conversations,
    Due { erasure, until }: &Due,
    phrase: Option<&Phrase>,
) -> ApiResult<()> {
    let is_erased = |session: &str| erasure.sessions.contains(&session_hash(session));
    let queues = Queues::lock(services.banks.home.dir())?;
    let mut messages = queues.messages(phrase)?;
    messages.retain(|message| message.queued.0 <= until.0);
    let erased =
        queues::with_conversations(messages, |it| it.has_words || it.session.as_deref().is_some_and(is_erased));
    queues.erase(&erased)?;
    conversations.telemetry.erase_sessions_where(is_erased)
}

fn select_by_id(
    services: &Services,
    conversations: &Conversations,
    erasure: &Erasure,
    selection: &mut Selection,
) -> ApiResult<()> {
    for id in &erasure.conversations {
        services.history.select_conversation(conversations, id, selection)?;
    }
    for &source in &erasure.sources {
        if let SourceId::Run(key) = source
            && let Ok((run, task)) = archive::load(&services.banks.store, &key)
        {
            if let Ok(bank) = services.banks.of_task(&task) {
                selection.finished.insert(key, (bank.id, run));
            } else {
                archive::erase(&services.banks.store, &[key])?;
            }
        }
        // The writer's copies and the cases may have outlasted their run.
        selection.cases.insert(source.into(), (source, String::new()));
    }
    Ok(())
}

/// The backup may have a run that was still under way, a copy of a peer's, or a state log.
fn discard_open_runs(services: &Services, erasure: &Erasure, phrase: Option<&Phrase>) -> ApiResult<()> {
    let banks = &services.banks;
    for run in banks.store.runs_here().iter().filter(|run| run.ended.is_none()) {
        let mut ids = BTreeSet::from([run.id.to_string()]);
        let mut has_words = false;
        if run.is_state() {
            ids.insert(state_hash(run.bank, &run.task_key));
        } else if let Some(phrase) = phrase {
            has_words = search::is_in_open_run(services, run, phrase)?;
        }
        if !has_words && ids.is_disjoint(&erasure.run_logs) {
            continue;
        }
        if run.copy_of.is_some() {
            banks.store.drop_copy(&run.id)?;
        } else {
            services.episodes.erase_conversation(&run.name)?;
            services.states.erase(run, Outcome::Unknown)?;
            services.live_runs.end_recorded(run)?;
        }
    }
    Ok(())
}
