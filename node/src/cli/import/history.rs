//! `folklore import --list` and `--undo`.

use std::time::Duration;

use folklore_api::{ApiResult, ErrorCode, HeldOutCases, ImportHistory, PastImport, UndoRequest, UndoneImport};
use folklore_client::typed;

use crate::cli::{
    Context,
    words::{bank_label, count, table, with_lines},
};

/// Withdrawing millions of lessons takes minutes.
const UNDO_TIMEOUT: Duration = Duration::from_secs(6 * 3600);

pub(super) async fn list(context: &mut Context) -> ApiResult<u8> {
    let row = |import: &PastImport| {
        let state = match import.held_out {
            _ if import.undone => " (undone)".to_owned(),
            Some(held_out) => format!(" ({})", tested(held_out)),
            None => String::new(),
        };
        vec![import.id.to_string(), import.at.to_string(), bank_label(&import.bank), format!("{}{state}", import.input)]
    };
    let text = |history: &ImportHistory| match history.imports.is_empty() {
        true => "no import has added anything yet".to_owned(),
        false => table(history.imports.iter().map(row)),
    };
    context.get("imports", text).await
}

fn tested(HeldOutCases { cases, counted, passed }: HeldOutCases) -> String {
    if counted == 0 {
        return format!("no rule has a record from its {cases} unread cases; 'folklore jobs' shows what is left to do");
    }
    let right = format!("its rules got {passed} of {} right", count(counted, "unread case"));
    match cases.saturating_sub(counted) {
        0 => right,
        left => format!("{right}; {left} more counted for no rule"),
    }
}

pub(super) async fn undo(request: UndoRequest, context: &mut Context) -> ApiResult<u8> {
    let answer = context.client()?.post_long("import/undo", &request, UNDO_TIMEOUT).await?;
    context.show_with_warnings(&answer, undone)?;
    // Each warning names a copy that was not erased.
    Ok(if typed::<UndoneImport>(&answer)?.warnings.is_empty() { 0 } else { ErrorCode::Failed.exit_code() })
}

fn undone(done: &UndoneImport) -> String {
    let PastImport { id, bank, input, .. } = &done.import;
    let (lessons, runs) = (count(done.withdrawn, "lesson"), count(done.runs, "run"));
    let first = format!("undid import {id} ({input}) in {}: {lessons} withdrawn, {runs} erased", bank_label(bank));
    let counts = [
        (done.cases, "case", "from tables erased"),
        (done.precedents, "case", "taken out of the precedents"),
        (done.restored, "lesson", "of the files' earlier version restored"),
        (done.kept, "lesson", "kept, because other members teach the same"),
        (done.jobs, "model job", "dropped"),
    ];
    let counts = counts.iter().filter(|(n, ..)| *n > 0).map(|(n, noun, what)| format!("  {} {what}", count(*n, noun)));
    let shared = [
        (
            done.withdrawn,
            "members who have synced since the import have these lessons. Their agents stop getting them at",
        ),
        (
            done.withdrawn,
            "their next sync, but the text stays on their disks; 'folklore forget --everywhere ID' erases it",
        ),
        (done.runs, "a member who has fetched one of the runs keeps that copy"),
    ];
    let shared = shared.iter().filter(|(n, _)| done.shared && *n > 0).map(|(_, line)| format!("  {line}"));
    with_lines(first, counts.chain(shared))
}
