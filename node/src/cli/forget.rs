//! `folklore forget`: erase the text of a lesson from this node, or from all members.

use clap::Args;
use folklore_api::{ApiResult, BankErasure, ForgetRequest, ForgetResponse};
use folklore_formats::brief;

use super::Context;

#[derive(Debug, Args)]
pub(super) struct ForgetArgs {
    /// Lesson id or prefix
    id: String,
    /// Also withdraw it, and have every member erase it with its copies and earlier wordings. Later wordings are erased
    /// too, or listed in the output. Only for its author, the bank's owner or a moderator
    #[arg(long)]
    everywhere: bool,
}

pub(super) async fn run(args: ForgetArgs, context: &mut Context) -> ApiResult<u8> {
    let request = ForgetRequest { id: args.id, everywhere: args.everywhere };
    let answer = context.client()?.post("forget", &request).await?;
    context.show_erasure(&answer, text)
}

fn text(response: &ForgetResponse) -> String {
    let ForgetResponse { banks, copies, .. } = response;
    let what = match (response.erased, response.again) {
        (true, _) => "its text was erased from this node",
        (false, true) if response.left.is_empty() => "it was already forgotten and no text remains",
        (false, true) => "it was already forgotten",
        (false, false) => "its text was not stored on this node",
    };
    let mut lines = vec![format!("{} is forgotten: {what}; it will not be fetched from peers again", response.id)];
    lines.extend(response.left.iter().map(|left| format!("but {left}")));
    lines.extend(banks.iter().flat_map(bank_lines));
    for copy in copies {
        let what = if copy.earlier_wording {
            "earlier wording"
        } else if copy.later_wording {
            "later wording"
        } else {
            "copy"
        };
        lines.push(format!("its {what} {} is forgotten too", copy.id));
        lines.extend(copy.banks.iter().flat_map(bank_lines).map(|line| format!("  {line}")));
    }
    lines.join("\n")
}

fn bank_lines(erasure: &BankErasure) -> Vec<String> {
    let outcome = match &erasure.problem {
        Some(problem) => format!("the members will not erase it at this node's request: {problem}"),
        None if erasure.in_force => "it is withdrawn, and each member erases it at its next sync".into(),
        None => "this node's teaching is withdrawn, but the members keep the text for now".into(),
    };
    let lists = [
        ("it is erased once these authors withdraw it, or a moderator forgets it everywhere", &erasure.taught_by),
        ("these members run an unsupported release, and may keep it until they are upgraded", &erasure.cannot_erase),
        ("these members have not connected to this node, so their release is unknown", &erasure.unknown_version),
        ("these former members keep what they have read", &erasure.former_members),
    ];
    let lists = lists.into_iter().filter(|(_, nodes)| !nodes.is_empty());
    let lists = lists.map(|(label, nodes)| format!("  {label}: {}", nodes.join(", ")));
    std::iter::once(format!("bank '{}': {outcome}", brief(&erasure.bank.bank_name))).chain(lists).collect()
}
