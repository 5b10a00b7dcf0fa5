//! `--restore` of `edit` and `project`: shows what going back would change, and does it once the user agrees.

use clap::Args;

use super::{Context, prompt, words::short_id};
use crate::{
    api::{Answer, RestoreChange, RestoreRequest, RestoreResponse, Span},
    interfaces::client::typed,
};

const ROUTE: &str = "lessons/restore";

#[derive(Debug, Args)]
pub(super) struct Confirmation {
    /// Only show what --restore would change
    #[arg(long, requires = "restore")]
    dry_run: bool,
    /// Restore without asking
    #[arg(long, short, requires = "restore", conflicts_with = "dry_run")]
    yes: bool,
}

pub(super) async fn run(mut request: RestoreRequest, confirmation: Confirmation, context: &mut Context) -> Answer<u8> {
    let client = context.client()?;
    let answer = client.post(ROUTE, &request).await?;
    let preview: RestoreResponse = typed(&answer)?;
    if confirmation.dry_run || preview.changes.is_empty() {
        return context.show_with_warnings(&answer, changes);
    }
    if !context.out.is_json() {
        context.show_with_warnings(&answer, changes)?;
    }
    if !confirmation.yes && !prompt::confirm(context, "Go back, at every site?")? {
        return Err(prompt::declined(context, "nothing was restored"));
    }
    request.confirm = Some(preview.plan);
    context.post(ROUTE, &request, |done| outcome(&request, done)).await
}

fn changes(preview: &RestoreResponse) -> String {
    if preview.changes.is_empty() {
        return "nothing to restore".into();
    }
    let describe = |change: &RestoreChange| {
        let action = match (change.restored.len(), change.ended.len()) {
            (0, _) => "remove",
            (_, 0) => "bring back",
            (1, _) => "restore",
            _ => "split",
        };
        format!("{action}: {}\n  {}", change.title, Span::marked(&change.words).replace('\n', "\n  "))
    };
    let described = Vec::from_iter(preview.changes.iter().map(describe));
    format!("in bank '{}'\n{}", preview.bank.bank_name, described.join("\n"))
}

fn outcome(request: &RestoreRequest, done: &RestoreResponse) -> String {
    let Some((first, undo_at)) = done.changes.first().zip(done.undo_at) else { return changes(done) };
    if request.project.is_some() {
        return format!("restored. To undo it, repeat the command with --restore {undo_at}");
    }
    let copies = Vec::from_iter(first.restored.iter().map(|version| short_id(&version.copy))).join(" ");
    let undo = match first.ended.first() {
        Some(ended) => format!("edit {} --restore", short_id(ended)),
        None => format!("remove {copies}"),
    };
    format!("restored as {copies}. To undo it: folklore {undo}")
}
