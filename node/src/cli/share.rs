//! `folklore share`: contribute a lesson, or the playbook of tools or hosts, to a public bank.

mod playbook;

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, BankLabel, Contribution, LessonView, MailboxList, MailboxRequest, SharePlaybookRequest,
    ShareRequest,
};
use folklore_client::typed;
use folklore_os::Replacement;
use folklore_sharing::cannot;
use serde::Serialize;

use super::{
    Context,
    files::{is_stdio, replacement},
    prompt, team,
    words::{fields, indent, short_id},
};

const OLD_DAEMON: &str = "Upgrade the daemon to get a text for an issue or a pull request";
const PLACE_FLAGS: [&str; 3] = ["tool", "all_tools", "host"];

#[derive(Debug, Args)]
pub(super) struct ShareArgs {
    /// Lesson id, or a unique prefix
    #[arg(required_unless_present_any = PLACE_FLAGS, conflicts_with_all = PLACE_FLAGS)]
    id: Option<String>,
    /// Share this tool's playbook instead, or its changes since the last time. An entry about two tools needs both
    #[arg(long, value_name = "NAME")]
    tool: Vec<String>,
    /// Like --tool, for every tool that has a playbook
    #[arg(long)]
    all_tools: bool,
    /// Limit --all-tools to the tools that this agent has learned about
    #[arg(long, value_name = "NAME", requires = "all_tools", conflicts_with = "id")]
    agent: Option<String>,
    /// Share this host's playbook instead, or its changes since the last time
    #[arg(long, value_name = "NAME")]
    host: Vec<String>,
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

/// Where `--out` puts the text for an issue or a pull request.
struct TextFile<'a> {
    path: &'a Path,
    /// `None` for stdout.
    file: Option<Replacement>,
}

impl<'a> TextFile<'a> {
    fn create(path: &'a Path) -> ApiResult<Self> {
        let file = if is_stdio(path) { None } else { Some(replacement(path)) };
        Ok(Self { path, file: file.transpose().map_err(cannot(format!("write {}", path.display())))? })
    }

    /// Writes `sendable`, and shows the report. `describe` also gets the name by which the user knows that text.
    fn finish<R: Serialize>(
        self,
        sendable: &str,
        report: &R,
        describe: fn(&R, Option<&Path>) -> String,
        context: &mut Context,
    ) -> ApiResult<u8> {
        if let Some(file) = self.file {
            let failed = cannot(format!("write {}", self.path.display()));
            file.file().write_all(sendable.as_bytes()).map_err(&failed)?;
            file.commit().map_err(&failed)?;
        } else if !context.out.is_json() {
            context.out.text(sendable);
            context.out.note(&describe(report, Some(Path::new("this text"))));
            return Ok(0);
        }
        context.show_own(report, |report| describe(report, Some(self.path)))
    }
}

pub(super) async fn run(args: ShareArgs, context: &mut Context) -> ApiResult<u8> {
    let ShareArgs { id, tool, all_tools, agent, host, bank, yes, out } = args;
    // A file that cannot be written must fail before anything is shared.
    let out = out.as_deref().map(TextFile::create).transpose()?;
    let Some(id) = id else {
        let request = SharePlaybookRequest { tools: tool, all_tools, agent, hosts: host, bank, confirm: None };
        return playbook::run(request, yes, out, context).await;
    };
    let project = team::current_project().filter(|it| it.root.join(".git").exists()).map(|it| it.name);
    let mut request = ShareRequest { id, bank, project, confirm: None };
    let preview: Contribution = typed(&team::call("share", &request, context).await?)?;
    context.out.note(&exact_text(&preview));
    if !yes && !prompt::confirm(context, "Share it?")? {
        return Err(prompt::declined(context, "nothing was shared"));
    }
    request.confirm = Some(preview.lesson.id);
    let contribution: Contribution = typed(&team::call("share", &request, context).await?)?;
    let delivered = deliver(&contribution.bank, context).await?;
    let report = Report { contribution, delivered };
    let Some(out) = out else { return context.show_own(&report, |report| text(report, None)) };
    let sendable = report.contribution.text.as_deref().ok_or_else(|| ApiError::failed(OLD_DAEMON))?;
    out.finish(sendable, &report, text, context)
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
        None => format!("Send {what} to a moderator of the bank."),
    }
}

fn exact_text(Contribution { bank, lesson, .. }: &Contribution) -> String {
    format!(
        "Anyone can read the public bank {}. It gets this text, signed with this node's key. Check it for private names:\n{}",
        bank.bank_name,
        indent(&lesson_fields(lesson), "  ")
    )
}

fn lesson_fields(LessonView { fields: lesson, .. }: &LessonView) -> String {
    fields(&[
        ("kind", lesson.kind.as_str()),
        ("title", &lesson.title),
        ("applies when", &lesson.applies_when),
        ("not when", &lesson.not_when),
        ("content", &lesson.content),
        ("task", &lesson.task),
        ("domain", &lesson.domain),
        ("tags", &lesson.tags.join(", ")),
    ])
}

fn text(Report { contribution, delivered }: &Report, out: Option<&Path>) -> String {
    let Contribution { bank, lesson, text, remote, .. } = contribution;
    let shared = format!("Shared as {} in bank {}", short_id(&lesson.id), bank.bank_name);
    if *delivered {
        return format!("{shared}. Its moderators will find it in 'folklore review'.");
    }
    let shared = format!("{shared}, but no mailbox has taken it: this node may be offline or unable to push.");
    let send = |what: &str| how_to_send(what, remote.as_deref());
    match (text, out) {
        (Some(_), Some(path)) => format!("{shared}\n{}", send(&path.display().to_string())),
        (Some(text), None) => format!("{shared}\n{}\n\n{text}", send("the text below")),
        (None, _) => format!("{shared}\n{OLD_DAEMON}."),
    }
}
