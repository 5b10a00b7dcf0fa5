//! The text of `team status` and `team sync`.

use folklore_api::{ErrorCode, MailboxList, MailboxStatus, TeamMember};

use crate::cli::{
    Context,
    words::{ago, count, fields, indent, len, table},
};

pub(super) const FOLLOWS: &str =
    "This machine follows: it gets the team's lessons, and its own stay here until it may push.";

pub(super) fn each(list: &MailboxList, text: fn(&MailboxStatus) -> String) -> String {
    list.mailboxes.iter().map(text).collect::<Vec<_>>().join("\n")
}

fn title(mailbox: &MailboxStatus) -> String {
    format!("{} {}", if mailbox.public { "public bank" } else { "team" }, mailbox.bank.bank_name)
}

pub(in crate::cli) fn synced(mailbox: &MailboxStatus) -> String {
    if mailbox.following.is_some() {
        let received = count(mailbox.received, "record");
        return format!("{}: {received} received. {FOLLOWS}", title(mailbox));
    }
    let moved = format!("{} received, {} sent", count(mailbox.received, "record"), mailbox.sent);
    let left = (mailbox.undelivered > 0).then(|| format!(", {} not delivered", mailbox.undelivered));
    format!("{}: {moved}{}", title(mailbox), left.unwrap_or_default())
}

/// Prints the problems and warnings of a sync. It has failed if there is a problem.
pub(in crate::cli) fn exit_code(mailboxes: &[MailboxStatus], context: &mut Context) -> u8 {
    for mailbox in mailboxes {
        mailbox.warnings.iter().for_each(|warning| context.out.note(&format!("folklore: warning: {warning}")));
        mailbox.problem.iter().for_each(|problem| context.out.note(&format!("folklore: {problem}")));
    }
    if mailboxes.iter().any(|mailbox| mailbox.problem.is_some()) { ErrorCode::Failed.exit_code() } else { 0 }
}

/// Like [`exit_code`], in a project whose team has the bank `own`. Another bank's problem is only a warning there.
pub(super) fn exit_code_in_project(mut mailboxes: Vec<MailboxStatus>, own: &str, context: &mut Context) -> u8 {
    for other in mailboxes.iter_mut().filter(|mailbox| mailbox.bank.bank != own) {
        if let Some(problem) = other.problem.take() {
            other.warnings.push(format!("{} did not sync: {problem}", title(other)));
        }
    }
    exit_code(&mailboxes, context)
}

pub(super) fn status(mailbox: &MailboxStatus) -> String {
    let undelivered = match (mailbox.undelivered, &mailbox.undelivered_lessons[..]) {
        (0, _) => "nothing".to_owned(),
        (_, []) if mailbox.following.is_some() => "no lessons".to_owned(),
        (records, []) => count(records, "record"),
        (records, titles) => format!("{}, with these lessons:\n{}", count(records, "record"), titles.join("\n")),
    };
    let refused = (mailbox.refused > 0)
        .then(|| format!("{} from removed members or strangers", count(mailbox.refused, "record")));
    let following = mailbox.following.as_ref().map(|reason| format!("{FOLLOWS}\n{reason}"));
    let about = fields(&[
        ("mailbox", &[mailbox.remote.clone()].into_iter().chain(mailbox.refs.clone()).collect::<Vec<_>>().join("\n")),
        ("fetched", &ago(mailbox.fetched)),
        ("role", &following.unwrap_or_default()),
        ("not delivered", &undelivered),
        ("refused", &refused.unwrap_or_default()),
        ("problem", mailbox.problem.as_deref().unwrap_or_default()),
        ("warning", &mailbox.warnings.join("\n")),
        ("versions", &mailbox.upgrades.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")),
        ("members", &table(mailbox.members.iter().map(member))),
    ]);
    format!("{}: {}\n{}", title(mailbox), count(mailbox.lessons, "lesson"), indent(&about, "  "))
}

/// The result of `team owner`.
pub(super) fn owners(mailbox: &MailboxStatus) -> String {
    let owner = |member: &TeamMember| {
        let here = if member.owns_here { ", including this one" } else { "" };
        vec![member.name.clone(), format!("{}{here}", count(len(&member.owner_nodes), "machine"))]
    };
    let owners = mailbox.members.iter().filter(|member| !member.owner_nodes.is_empty());
    format!("The owners of {} are now:\n{}", title(mailbox), indent(&table(owners.map(owner)), "  "))
}

/// Whether the person at this machine is an owner, but only on another.
pub(super) fn is_owner_elsewhere(member: &TeamMember) -> bool {
    member.this_node && !member.owns_here && !member.owner_nodes.is_empty()
}

fn member(member: &TeamMember) -> Vec<String> {
    let heard =
        if member.this_node { "this machine".to_owned() } else { format!("last heard {}", ago(member.last_heard)) };
    let machines = (member.nodes.len() > 1).then(|| count(len(&member.nodes), "machine"));
    let status = if is_owner_elsewhere(member) { "owner on another machine" } else { &member.status };
    vec![member.name.clone(), status.to_owned(), heard, machines.unwrap_or_default()]
}
