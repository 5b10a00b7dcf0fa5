//! Asks before a large import into a bank that other nodes receive.

use std::fs;

use folklore_api::{ApiResult, BankLabel, ImportEvent, ImportReport, ImportRequest, ImportedFile};
use folklore_client::Client;
use folklore_formats::{ImportNotes, NoteKind};

use super::{note_line, start};
use crate::cli::{
    Context,
    prompt::{confirm, declined},
    words::{bank_label, bytes, count, len},
};

/// An import is large from this number of lessons, runs or model jobs.
const LARGE_ITEMS: u64 = 50;
/// More input than this is large without being counted in a dry run.
const MAX_COUNTED_BYTES: u64 = 16 * 1024 * 1024;

/// Fails if the import is large and the user does not agree to it.
pub(super) async fn ask(
    client: &Client,
    request: &ImportRequest,
    bank: &BankLabel,
    context: &mut Context,
) -> ApiResult<()> {
    let Some(amount) = large_amount(client, request, context).await? else { return Ok(()) };
    let question = format!("Import {amount} into {}? Every member of the bank will get the lessons.", bank_label(bank));
    if confirm(context, &question)? {
        return Ok(());
    }
    Err(declined(context, "nothing was imported; with --bank hooks-local, the lessons stay on this node"))
}

/// The size of the import in words, if it is large.
async fn large_amount(client: &Client, request: &ImportRequest, context: &mut Context) -> ApiResult<Option<String>> {
    let files = folklore_formats::expand(&request.paths);
    let size: u64 = files.iter().filter_map(|file| fs::metadata(&file.path).ok()).map(|it| it.len()).sum();
    if size > MAX_COUNTED_BYTES {
        return Ok(Some(format!("{} ({})", count(len(&files), "file"), bytes(size))));
    }
    let Some((_, ImportReport { totals, notes, .. })) = preview(client, request, context).await? else {
        return Ok(Some(count(len(&files), "file")));
    };
    let amounts = [(totals.lessons, "lesson"), (totals.runs, "run"), (totals.queued, "model job")];
    if amounts.iter().all(|(n, _)| *n < LARGE_ITEMS) {
        return Ok(None);
    }
    for note in notes.iter().filter(|note| matches!(note.kind, NoteKind::Personal | NoteKind::Withheld)) {
        context.out.note(&format!("a dry run {}", note_line(note)));
    }
    let words: Vec<_> = amounts.iter().filter(|(n, _)| *n > 0).map(|(n, noun)| count(*n, noun)).collect();
    Ok(Some(words.join(", ")))
}

/// The files and the report of a dry run. `None` if it did not finish.
pub(super) async fn preview(
    client: &Client,
    request: &ImportRequest,
    context: &Context,
) -> ApiResult<Option<(Vec<ImportedFile>, ImportReport)>> {
    let trial = ImportRequest { dry_run: true, ..request.clone() };
    let mut events = start(client, trial, context, &mut Vec::new(), &mut ImportNotes::default()).await?;
    let mut files = Vec::new();
    while let Some((event, json)) = events.next_event().await? {
        match event {
            ImportEvent::File(file) => files.push(file),
            ImportEvent::Done(_) => return Ok(serde_json::from_str(&json).ok().map(|report| (files, report))),
            ImportEvent::Progress { .. } | ImportEvent::Error(_) => {}
        }
    }
    Ok(None)
}
