//! Imports an edited export: shows what it would change, and does that once the user agrees.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_api::{
    ApiError, ApiResult, DEFAULT_INDUCE, FileAction, FileChange, FolderImport, RuleFile, RuleFolder, Skipped, Span,
};
use folklore_client::typed;
use folklore_sharing::{AGENTS_DIR, MANIFEST_FILE, PlaybookFolder};

use super::{ImportArgs, name_of, skipped_line};
use crate::cli::{
    Context, prompt,
    words::{count, len},
};

const ROUTE: &str = "lessons/import";
/// The warnings that are printed. `--json` has all.
const SHOWN_WARNINGS: usize = 20;
/// The daemon loads each routine and syncs each version, and would go on after this command had given up.
const TIMEOUT_PER_FILE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
pub(super) struct Consent {
    pub dry_run: bool,
    pub yes: bool,
}

/// The exported playbook that `paths` name. A part of one is refused, because it would be read as new notes.
pub(super) fn playbook_among(paths: &[PathBuf]) -> ApiResult<Option<PathBuf>> {
    let is_playbook = |dir: &Path| dir.join(MANIFEST_FILE).is_file();
    for path in paths {
        if is_playbook(path) && paths.len() == 1 {
            return Ok(Some(path.clone()));
        }
        let Ok(absolute) = std::path::absolute(path) else { continue };
        let has_path = |root: &&Path| {
            absolute == *root || absolute == root.join(MANIFEST_FILE) || absolute.starts_with(root.join(AGENTS_DIR))
        };
        if let Some(root) = absolute.ancestors().filter(has_path).find(|root| is_playbook(root)) {
            let root = root.display();
            let message = format!("a playbook is imported whole, and by itself: run 'folklore import {root}'");
            return Err(ApiError::bad_request(message));
        }
    }
    Ok(None)
}

pub(super) async fn import_folder(dir: &Path, args: ImportArgs, context: &mut Context) -> ApiResult<u8> {
    let mut folder = PlaybookFolder::read(dir)
        .map_err(|mistakes| ApiError::bad_request(format!("nothing was imported:\n  {}", mistakes.join("\n  "))))?;
    let request = folder.request(args.bank.clone());
    check_options(&args, &request)?;
    let mut done = review(request, Consent { dry_run: args.dry_run, yes: args.yes }, context).await?;
    let mut warnings = Vec::new();
    for name in &folder.strays {
        warnings.push(format!(
            "{name} is left out: a new playbook entry belongs in an agent's folder, beside its agent.toml"
        ));
    }
    if done.applied
        && let Err(error) = folder.record_import(&done.changes)
    {
        warnings
            .push(format!("the files still name their old versions, so export again before you edit them: {error}"));
    }
    warn(&warnings, context);
    done.warnings.extend(warnings);
    if context.out.is_json() {
        context.out.json(&done)?;
    }
    Ok(0)
}

fn check_options(args: &ImportArgs, request: &RuleFolder) -> ApiResult<()> {
    let ImportArgs { format, outcomes, induce, shard, events, personal, project, table, .. } = args;
    let has_other_format = format.as_ref().is_some_and(|name| name != "playbook");
    let has_other_project = project.is_some() && *project != request.project;
    let is_for_runs = outcomes.is_some() || induce != DEFAULT_INDUCE || shard.is_some() || !table.mapping().is_empty();
    if has_other_format || has_other_project || is_for_runs || *events || *personal {
        return Err(ApiError::bad_request("a playbook's folder takes only the options --bank, --dry-run and --yes"));
    }
    Ok(())
}

/// Imports the edited lines among the `skipped` items, and takes them from that list unless that fails.
pub(super) async fn import_lines(
    skipped: &mut Vec<Skipped>,
    bank: Option<String>,
    consent: Consent,
    context: &mut Context,
) -> Option<FolderImport> {
    let named = |item: &Skipped| {
        let edit = item.edit.clone()?;
        Some(RuleFile { name: format!("{}, {}", name_of(&item.path), edit.name), ..edit })
    };
    let files = Vec::from_iter(skipped.iter().filter_map(named));
    if files.is_empty() {
        return None;
    }
    match review(RuleFolder { bank, files, ..RuleFolder::default() }, consent, context).await {
        Ok(done) => {
            skipped.retain(|item| item.edit.is_none());
            Some(done)
        }
        Err(error) => {
            context.out.note(&format!("folklore: {error}"));
            for item in skipped.iter().filter(|item| item.edit.is_some()) {
                context.out.note(&format!("folklore: {}", skipped_line(item)));
            }
            None
        }
    }
}

/// Prints the preview and the outcome, unless the output is JSON.
async fn review(mut request: RuleFolder, consent: Consent, context: &mut Context) -> ApiResult<FolderImport> {
    let client = context.client()?;
    let files = u32::try_from(request.files.len().max(request.exported.len())).unwrap_or(u32::MAX);
    let timeout = TIMEOUT_PER_FILE.saturating_mul(files);
    let mut preview: FolderImport = typed(&client.post_long(ROUTE, &request, timeout).await?)?;
    if !context.out.is_json() {
        context.out.text(&changes(&preview));
    }
    warn(&preview.warnings, context);
    if consent.dry_run || preview.changes.is_empty() {
        return Ok(preview);
    }
    if !consent.yes && !prompt::confirm(context, "Make these changes?")? {
        return Err(prompt::declined(context, "no rule was changed"));
    }
    request.confirm = Some(preview.plan);
    let mut done: FolderImport = typed(&client.post_long(ROUTE, &request, timeout).await?)?;
    if !context.out.is_json() {
        context.out.text(&outcome(&done, request.project.as_deref()));
    }
    warn(&done.warnings, context);
    done.warnings.append(&mut preview.warnings);
    Ok(done)
}

fn warn(warnings: &[String], context: &mut Context) {
    for warning in warnings.iter().take(SHOWN_WARNINGS) {
        context.out.note(&format!("folklore: warning: {warning}"));
    }
    if warnings.len() > SHOWN_WARNINGS {
        context.out.note(&format!("folklore: warning: and {} more; --json lists all", warnings.len() - SHOWN_WARNINGS));
    }
}

fn changes(preview: &FolderImport) -> String {
    if preview.changes.is_empty() {
        return "nothing to change".into();
    }
    let describe = |FileChange { file, action, words, .. }: &FileChange| {
        let action = match action {
            FileAction::Replace => "replace",
            FileAction::Add => "add",
            FileAction::Remove => "remove",
            FileAction::EraseHere => "erase at this site only, because it is another member's rule",
        };
        format!("{action}: {file}\n  {}", Span::marked(words).replace('\n', "\n  "))
    };
    format!("in bank '{}'\n{}", preview.bank.bank_name, Vec::from_iter(preview.changes.iter().map(describe)).join("\n"))
}

fn outcome(done: &FolderImport, project: Option<&str>) -> String {
    let Some(undo_at) = done.undo_at else { return changes(done) };
    let undo = match project {
        Some(name) => format!("folklore project --restore {undo_at} --name '{name}'"),
        None => "folklore edit ID --restore, with the line's id".to_owned(),
    };
    format!("imported {}. To undo that: {undo}", count(len(&done.changes), "change"))
}
