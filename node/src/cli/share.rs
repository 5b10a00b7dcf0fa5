//! `folklore share`: contribute a lesson to a public bank.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use serde::Serialize;

use super::{
    Context,
    files::{is_stdio, replacement},
    prompt, team,
    words::{fields, indent, short_id},
};
use crate::{
    api::{ApiError, ApiResult, BankLabel, Contribution, MailboxList, MailboxRequest, ShareRequest},
    interfaces::client::typed,
    sharing::transfer::cannot,
};

const OLD_DAEMON: &str = "Upgrade the daemon to get a text for an issue or a pull request";

#[derive(Debug, Args)]
pub(super) struct ShareArgs {
    /// Lesson id, or a unique prefix
    id: String,
    /// Name or id of the public bank, if this node has several
    #[arg(long)]
    bank: Option<String>,
    /// Do not ask
    #[arg(long, short)]
    yes: bool,
    /// Write the text for an issue or a pull request to this file, or only that text to stdout for -
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    contribution: Contribution,
    /// Whether the bank's mailbox has taken it.
    delivered: bool,
}

pub(super) async fn run(ShareArgs { id, bank, yes, out }: ShareArgs, context: &mut Context) -> ApiResult<u8> {
    // A file that cannot be written must fail before anything is shared.
    let failed = cannot(format!("write {}", out.as_deref().unwrap_or(Path::new("-")).display()));
    let file = out.as_deref().filter(|path| !is_stdio(path)).map(replacement).transpose().map_err(&failed)?;
    let project = team::current_project().filter(|it| it.root.join(".git").exists()).map(|it| it.name);
    let mut request = ShareRequest { id, bank, project, confirm: None };
    let preview: Contribution = typed(&team::call("share", &request, context).await?)?;
    context.out.note(&exact_text(&preview));
    if !yes && !prompt::confirm(context, "Share it?")? {
        return Err(prompt::declined(context, "nothing was shared"));
    }
    request.confirm = Some(preview.lesson.id);
    let contribution: Contribution = typed(&team::call("share", &request, context).await?)?;
    let sendable = || contribution.text.as_deref().ok_or_else(|| ApiError::failed(OLD_DAEMON));
    if let Some(file) = file {
        file.file().write_all(sendable()?.as_bytes()).map_err(&failed)?;
        file.commit().map_err(&failed)?;
    }
    let delivered = deliver(&contribution.bank, context).await?;
    if out.as_deref().is_some_and(is_stdio) && !context.out.is_json() {
        context.out.text(sendable()?);
        context.out.note(&text(&Report { contribution, delivered }, Some(Path::new("this text"))));
        return Ok(0);
    }
    context.show_own(&Report { contribution, delivered }, |report| text(report, out.as_deref()))
}

/// Syncs a bank's mailbox, and says whether it has taken all of this node's records.
pub(super) async fn deliver(bank: &BankLabel, context: &mut Context) -> ApiResult<bool> {
    let sync = MailboxRequest { bank: Some(bank.bank.clone()), environment: team::environment(context)? };
    // The records are stored, so a mailbox that does not take them is no failure.
    let synced = team::call("team/sync", &sync, context).await.and_then(|answer| typed::<MailboxList>(&answer));
    Ok(synced.is_ok_and(|list| list.mailboxes.first().is_some_and(|mailbox| mailbox.undelivered == 0)))
}

pub(super) fn how_to_send(what: &str, remote: Option<&str>) -> String {
    match remote {
        Some(remote) => format!("Paste {what} into an issue, or add it as a file in a pull request, at\n  {remote}"),
        None => format!("Send {what} to a curator of the bank."),
    }
}

fn exact_text(Contribution { bank, lesson, .. }: &Contribution) -> String {
    let lesson = &lesson.fields;
    let text = fields(&[
        ("kind", lesson.kind.as_str()),
        ("title", &lesson.title),
        ("applies when", &lesson.applies_when),
        ("not when", &lesson.not_when),
        ("content", &lesson.content),
        ("task", &lesson.task),
        ("domain", &lesson.domain),
        ("tags", &lesson.tags.join(", ")),
    ]);
    format!(
        "Anyone can read the public bank {}. It gets this text, signed with this node's key. Check it for private names:\n{}",
        bank.bank_name,
        indent(&text, "  ")
    )
}

fn text(Report { contribution, delivered }: &Report, out: Option<&Path>) -> String {
    let Contribution { bank, lesson, text, remote, .. } = contribution;
    let shared = format!("Shared as {} in bank {}", short_id(&lesson.id), bank.bank_name);
    if *delivered {
        return format!("{shared}. Its curators will find it in 'folklore review'.");
    }
    let shared = format!("{shared}, but no mailbox has taken it: this node may be offline or unable to push.");
    let send = |what: &str| how_to_send(what, remote.as_deref());
    match (text, out) {
        (Some(_), Some(path)) => format!("{shared}\n{}", send(&path.display().to_string())),
        (Some(text), None) => format!("{shared}\n{}\n\n{text}", send("the text below")),
        (None, _) => format!("{shared}\n{OLD_DAEMON}."),
    }
}
