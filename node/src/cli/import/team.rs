//! Offers the team's bank for the files of a team's checkout, where `teach` writes too.
//!
//! An import without `--bank` goes to the default bank. So only a person's answer sends it to the team instead.

use folklore_api::{ApiResult, BankLabel, ImportRequest, ResolvedBank};
use folklore_client::Client;
use folklore_config::team_bank;
use folklore_formats::NoteKind;
use folklore_workspace::Project;

use super::{consent::preview, name_of, note_line};
use crate::cli::{
    Context,
    prompt::confirm,
    words::{bank_label, count, indent, len, table},
};

const SHOWN_FILES: usize = 20;

/// The team whose checkout has all the paths, unless the request names a bank or the daemon is remote.
pub(super) async fn of_paths(client: &Client, request: &ImportRequest, context: &Context) -> Option<ResolvedBank> {
    let home = context.data().ok().filter(|_| request.bank.is_none() && matches!(context.remote(), Ok(None)))?;
    let mut banks = request.paths.iter().map(|path| {
        let project = Project::of(if path.is_dir() { path } else { path.parent()? });
        team_bank(&home, &project).filter(|_| !project.opted_out)
    });
    let first = banks.next()??;
    if banks.any(|bank| bank.as_ref() != Some(&first)) {
        return None;
    }
    client.resolve_bank(Some(first)).await.ok()
}

/// Shows what the team would get and what it would not, and returns whether the user agrees.
pub(super) async fn ask(
    client: &Client,
    request: &ImportRequest,
    team: &BankLabel,
    context: &mut Context,
) -> ApiResult<bool> {
    let for_team = ImportRequest { bank: Some(team.bank.clone()), ..request.clone() };
    // A member who may not write to the team's bank is not asked.
    let Ok(Some((mut files, report))) = preview(client, &for_team, context).await else {
        return Ok(false);
    };
    files.retain(|file| file.runs > 0 || !file.lessons.is_empty());
    if files.is_empty() {
        return Ok(false);
    }
    let rows = files
        .iter()
        .take(SHOWN_FILES)
        .map(|file| vec![name_of(&file.path).to_owned(), count(len(&file.lessons), "lesson"), count(file.runs, "run")]);
    let mut lines = vec![table(rows)];
    if files.len() > SHOWN_FILES {
        lines.push(format!("and {}", count(len(&files[SHOWN_FILES..]), "further file")));
    }
    let kept_back = report.notes.iter().filter(|note| matches!(note.kind, NoteKind::Personal | NoteKind::Withheld));
    lines.extend(kept_back.map(note_line));
    context.out.note(&format!("This is a team's checkout. A dry run found:\n{}", indent(&lines.join("\n"), "  ")));
    confirm(context, &format!("Import into the team's {} instead of the default bank?", bank_label(team)))
}

/// The last line of an import that went to the default bank without a question.
pub(super) fn hint(team: &BankLabel) -> String {
    let name = shlex::try_quote(&team.bank_name).unwrap_or_default();
    format!("\n  to import into this project's team instead, add --bank {name}")
}
