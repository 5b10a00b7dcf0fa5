//! `folklore share` for the playbook of tools or hosts.

use std::path::Path;

use folklore_api::{ApiError, ApiResult, LeftOutPart, PartAction, PartChange, SharePlaybookRequest, SharedPlaybook};
use folklore_client::typed;
use folklore_protocol::canonical::single_spaced;
use serde::Serialize;

use super::{TextFile, deliver, how_to_send, lesson_fields};
use crate::cli::{
    Context, prompt, team,
    words::{count, indent, len, short_id},
};

const ROUTE: &str = "share/playbook";
const TOO_LARGE: &str = "the playbook is too large for an issue or a pull request: share fewer tools and hosts at once";

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    playbook: SharedPlaybook,
    /// Whether the bank's mailbox has taken it.
    delivered: bool,
}

pub(super) async fn run(
    mut request: SharePlaybookRequest,
    yes: bool,
    out: Option<TextFile<'_>>,
    context: &mut Context,
) -> ApiResult<u8> {
    let mut playbook: SharedPlaybook = typed(&team::call(ROUTE, &request, context).await?)?;
    if !playbook.changes.is_empty() {
        context.out.note(&preview(&playbook));
    }
    for LeftOutPart { id, title, reason } in &playbook.left_out {
        context.out.note(&single_spaced(&format!("Left out {} ({title}), because {reason}.", short_id(id))));
    }
    if !playbook.changes.is_empty() {
        let question = format!("Share {}?", count(len(&playbook.changes), "change"));
        if !yes && !prompt::confirm(context, &question)? {
            return Err(prompt::declined(context, "nothing was shared"));
        }
        request.confirm = Some(playbook.plan);
        playbook = typed(&team::call(ROUTE, &request, context).await?)?;
    }
    let delivered = deliver(&playbook.bank, context).await?;
    let report = Report { playbook, delivered };
    let Some(out) = out else { return context.show_own(&report, |report| text(report, None)) };
    let sendable = report.playbook.text.as_deref().ok_or_else(|| ApiError::failed(TOO_LARGE))?;
    out.finish(sendable, &report, text, context)
}

fn preview(SharedPlaybook { bank, changes, .. }: &SharedPlaybook) -> String {
    let mut lines = vec![format!(
        "Anyone can read the public bank {}. It gets these changes, signed with this node's key. Check them for private \
         names:",
        bank.bank_name
    )];
    for PartChange { action, place, lesson, replaces, held } in changes {
        let (verb, text) = match action {
            PartAction::Add => ("add".to_owned(), lesson_fields(lesson)),
            PartAction::Replace => {
                (format!("replace {}", short_id(replaces.as_deref().unwrap_or_default())), lesson_fields(lesson))
            }
            PartAction::Withdraw => (format!("withdraw {}", short_id(&lesson.id)), lesson.fields.title.clone()),
        };
        lines.push(format!("{verb}, for {place}:\n{}", indent(&text, "  ")));
        if let Some(danger) = held {
            lines.push(format!("  Each follower must approve it, because it {danger}."));
        }
    }
    lines.join("\n")
}

fn text(Report { playbook, delivered }: &Report, out: Option<&Path>) -> String {
    let SharedPlaybook { bank, changes, unchanged, curates, text, remote, .. } = playbook;
    let counted = |action: PartAction| changes.iter().filter(|change| change.action == action).count();
    let [added, replaced, withdrawn] = [PartAction::Add, PartAction::Replace, PartAction::Withdraw].map(counted);
    let name = &bank.bank_name;
    let shared = format!(
        "Shared in bank {name}: {added} added, {replaced} replaced, {withdrawn} withdrawn, {unchanged} unchanged."
    );
    let undelivered = "No mailbox has taken it: this node may be offline or unable to push.";
    let next = match (*curates, *delivered) {
        (true, true) => return shared,
        (false, true) if added + replaced == 0 => return shared,
        (false, true) => "Its moderators will find the new entries in 'folklore review'.".to_owned(),
        (true, false) if remote.is_none() => {
            format!("The bank's peers get it. To keep the bank in a repository: folklore bank publish {name} GIT_URL")
        }
        (true, false) => format!("{undelivered} 'folklore team sync' tries again."),
        (false, false) => match (text, out) {
            (Some(_), Some(path)) => {
                format!("{undelivered}\n{}", how_to_send(&path.display().to_string(), remote.as_deref()))
            }
            (Some(_), None) => format!("{undelivered} To get a text for an issue or a pull request, add --out FILE."),
            (None, _) => format!("{undelivered} Also, {TOO_LARGE}."),
        },
    };
    format!("{shared}\n{next}")
}
