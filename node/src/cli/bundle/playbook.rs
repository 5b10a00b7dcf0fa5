//! `folklore bundle read` for the text with a playbook's parts.

use folklore_api::{ApiResult, BundleReport, EndorseRequest, ErrorCode};
use folklore_client::Client;
use folklore_protocol::State as LessonState;
use folklore_sharing::SignedPlaybook;
use serde::Serialize;

use super::contribution::{check_public, show, store};
use crate::cli::{
    Context, EXIT_SKIPPED, prompt,
    words::{count, indent, len, short_id},
};

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    bundle: BundleReport,
    author: String,
    /// The parts that followers did not get yet.
    new_parts: Vec<String>,
    /// Whether this command endorsed them.
    endorsed: bool,
}

pub(super) async fn take_in(signed: &SignedPlaybook, endorse: bool, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let bank = signed.bank.to_string();
    check_public(&client, &bank).await?;
    // The text around a contribution is not signed, so the curator decides by this copy.
    context.out.note(&format!("The author signed this playbook:\n{}", indent(&signed.readable(), "  ")));
    let bundle = store(&client, signed.bundle()).await?;
    let refused = bundle.declined + bundle.invalid;
    if refused > 0 {
        let records = count(refused, "record");
        context.out.note(&format!("skipped {records}: the bank's membership, policy or quotas do not allow that"));
    }
    let new_parts = parts_to_review(&client, signed, context).await?;
    let question =
        format!("Endorse {}, so that the bank's followers get that?", count(len(&new_parts), "new playbook entry"));
    let endorsed = !new_parts.is_empty() && (endorse || prompt::confirm(context, &question)?);
    if endorsed {
        for id in &new_parts {
            client.post("endorse", &EndorseRequest { id: id.clone(), bank: Some(bank.clone()) }).await?;
        }
    }
    context.show_own(&Report { bundle, author: signed.author.to_string(), new_parts, endorsed }, text)?;
    Ok(if refused > 0 { EXIT_SKIPPED } else { 0 })
}

/// A text repeats its author's earlier parts. Those that were backed, disputed or withdrawn since stay as they are.
async fn parts_to_review(client: &Client, signed: &SignedPlaybook, context: &mut Context) -> ApiResult<Vec<String>> {
    let mut ids = Vec::new();
    for id in signed.parts().iter().map(ToString::to_string) {
        let shown = match show(client, &id, &signed.bank.to_string()).await {
            Err(error) if error.code == ErrorCode::NotFound => continue,
            shown => shown?,
        };
        let is_decided = matches!(shown.standing.state, LessonState::Withdrawn | LessonState::Disputed);
        if is_decided || shown.why.is_some_and(|why| why.backed) {
            continue;
        }
        if let Some(danger) = &shown.held {
            context.out.note(&format!("Each follower must approve {}, because it {danger}.", short_id(&id)));
        }
        ids.push(id);
    }
    Ok(ids)
}

fn text(Report { bundle, author, new_parts, endorsed }: &Report) -> String {
    let verb = if bundle.stored > 0 { "took in" } else { "already had" };
    let parts = count(len(new_parts), "new playbook entry");
    let next = if *endorsed {
        format!("You endorsed {parts}.")
    } else if new_parts.is_empty() {
        "It needs no review.".to_owned()
    } else {
        format!("It has {parts} for a moderator to endorse: see 'folklore review'.")
    };
    format!("bank '{}': {verb} a playbook by {author}\n{next}", bundle.bank_name)
}
