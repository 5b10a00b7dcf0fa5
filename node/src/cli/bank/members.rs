//! The `folklore bank` subcommands that list and change members.

use clap::Subcommand;
use folklore_api::{self as api, ApiResult, BankChange, InvitationInfo, MemberInfo, MemberList};
use folklore_client::{Client, typed};

use crate::cli::{
    Context,
    words::{bank_label, count, indent, short_hash, table, whole_bank},
};

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum MemberCommand {
    /// List a bank's members and invitations
    Members {
        /// Name or id of the bank [default: the default bank]
        bank: Option<String>,
    },
    /// Remove a member, and close its ticket to new keys
    Remove {
        /// Node id
        node: String,
        /// Name or id of the bank, if the node is in several of yours
        #[arg(long)]
        bank: Option<String>,
        /// Also hide the lessons that it has taught. Otherwise they stay, without its votes
        #[arg(long)]
        purge: bool,
        /// Leave its ticket valid for new keys, and keep its results. Use this for a machine that is gone, such as a retired pod
        #[arg(long)]
        keep_ticket: bool,
    },
    /// Make a full member an owner too
    Owner {
        /// Node id
        node: String,
        /// Name or id of the bank, if the node is in several of yours
        #[arg(long)]
        bank: Option<String>,
        /// Stop being an owner on this node, which stays a member
        #[arg(long)]
        hand_over: bool,
    },
    /// Let a node use a plain ticket of a closed bank, or undo its removal
    Admit {
        /// Node id
        node: String,
        /// Name or id of the bank, if you own several
        #[arg(long)]
        bank: Option<String>,
    },
    /// Revoke an invitation, and keep the members who redeemed it
    Revoke {
        /// Its name, id or ticket
        invitation: String,
        /// Name or id of the bank, if several have an invitation of that name
        #[arg(long)]
        bank: Option<String>,
    },
}

pub(super) async fn run(command: MemberCommand, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let (done, answer) = match command {
        MemberCommand::Members { bank } => {
            return context.show_with_warnings(&client.post("bank/members", &api::BankRequest { bank }).await?, list);
        }
        MemberCommand::Remove { node, bank, purge, keep_ticket } => {
            let request = api::RemoveRequest { node, bank, purge, keep_ticket };
            let answer = client.post("bank/remove", &request).await?;
            return context.show_with_warnings(&answer, |change: &BankChange| removal(&request.node, change));
        }
        MemberCommand::Owner { node, bank, hand_over } => (
            format!("{node} is now an owner{} of", if hand_over { ", in place of this node," } else { "" }),
            client.post("bank/owner", &api::OwnerRequest { node, bank, hand_over }).await?,
        ),
        MemberCommand::Admit { node, bank } => {
            (format!("admitted {node} to"), client.post("bank/admit", &api::AdmitRequest { node, bank }).await?)
        }
        MemberCommand::Revoke { invitation, bank } => {
            let request = api::RevokeRequest { invitation, bank };
            ("revoked the invitation to".into(), client.post("bank/revoke", &request).await?)
        }
    };
    let text = |change: &BankChange| {
        format!("{done} {}{}", bank_label(&whole_bank(&change.policy.bank)), consequences(change))
    };
    context.show_with_warnings(&answer, text)
}

/// One line for each bank whose members refuse this node.
pub(in crate::cli) async fn refusals(client: &Client) -> ApiResult<Vec<String>> {
    let mut lines = Vec::new();
    for bank in typed::<api::BankListResponse>(&client.get("banks").await?)?.banks {
        let list: MemberList = typed(&client.post("bank/members", &api::BankRequest { bank: Some(bank.id) }).await?)?;
        lines.extend(list.refusal.map(|refusal| format!("{}: {refusal}", bank_label(&list.bank))));
    }
    Ok(lines)
}

fn removal(node: &str, change: &BankChange) -> String {
    let mut text = format!("removed {node} from {}", bank_label(&whole_bank(&change.policy.bank)));
    for name in &change.revoked_invitations {
        text += &format!(
            "\nIts invitation '{name}' is revoked: new nodes need another from 'folklore bank invite'. To retire a \
             machine without that, use --keep-ticket."
        );
    }
    text + &consequences(change)
}

pub(in crate::cli) fn consequences(change: &BankChange) -> String {
    let mut text = String::new();
    if change.tickets_closed {
        text += "\nPlain tickets no longer admit new keys. For a member missing below, run 'folklore bank admit NODE'.";
    }
    if change.tickets_closed || !change.kept.is_empty() {
        let kept = if change.kept.is_empty() { "none".to_owned() } else { change.kept.join("\n") };
        text += &format!("\nMembers kept:\n{}", indent(&kept, "  "));
    }
    text
}

fn list(list: &MemberList) -> String {
    let mut lines = vec![format!("{}, {}", bank_label(&list.bank), if list.closed { "closed" } else { "open" })];
    lines.push(indent(&table(list.members.iter().map(member)), "  "));
    if !list.invitations.is_empty() {
        let rows = table(list.invitations.iter().map(invitation));
        lines.push(format!("invitations\n{}", indent(&rows, "  ")));
    }
    lines.extend(list.refusal.clone());
    lines.join("\n")
}

fn member(member: &MemberInfo) -> Vec<String> {
    let notes = [
        (member.voice.as_str(), !member.curator && !member.voice.ends_with(&member.node)),
        ("moderator", member.curator),
        ("read-only", member.may_read && !member.may_write),
        ("no access", !member.may_read),
        ("outdated", member.outdated),
        ("query-only", member.query_only),
        ("this node", member.this_node),
    ];
    let notes: Vec<&str> = notes.into_iter().filter_map(|(note, applies)| applies.then_some(note)).collect();
    vec![member.node.clone(), member.status.clone(), count(member.records, "record"), notes.join(", ")]
}

fn invitation(invitation: &InvitationInfo) -> Vec<String> {
    let limit = invitation.max_uses.map(|uses| format!(" of {uses}")).unwrap_or_default();
    vec![
        short_hash(&invitation.id).into(),
        invitation.name.clone(),
        invitation.state.clone(),
        format!("{}{limit} joined", invitation.members.len()),
        if invitation.read_only { "read-only" } else { "read-write" }.into(),
        invitation.expires.map(|end| format!("until {end}")).unwrap_or_default(),
    ]
}
