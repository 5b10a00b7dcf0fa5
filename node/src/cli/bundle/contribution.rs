//! `folklore bundle read` for the text that `folklore share` or `folklore dispute` made.

use std::io::{Seek, Write};

use folklore_api::{
    ApiError, ApiResult, BankListResponse, BundleReport, EndorseRequest, ErrorCode, ShowRequest, ShowResponse,
};
use folklore_client::{Client, typed};
use folklore_protocol::State as LessonState;
use folklore_sharing::{Armored, ContributionSubject, SignedContribution, cannot};
use serde::Serialize;

use crate::cli::{
    Context, EXIT_SKIPPED, prompt,
    words::{indent, short_hash, short_id},
};

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    bundle: BundleReport,
    lesson: String,
    author: String,
    /// Whether this command endorsed the lesson.
    endorsed: bool,
}

pub(super) async fn take_in(signed: &SignedContribution, endorse: bool, context: &mut Context) -> ApiResult<u8> {
    let is_dispute = matches!(signed.subject, ContributionSubject::Dispute { .. });
    if is_dispute && endorse {
        return Err(ApiError::bad_request("this contribution disputes a lesson: read it without --endorse"));
    }
    let client = context.client()?;
    let bank = signed.record.bank().to_string();
    check_public(&client, &bank).await?;
    // The text around a contribution is not signed, so the curator decides by this copy.
    context.out.note(&format!("The author signed this {}:\n{}", signed.noun(), indent(&signed.readable(), "  ")));
    let mut report = Report {
        bundle: store(&client, signed.bundle()).await?,
        lesson: signed.lesson_id().to_string(),
        author: signed.record.author().to_string(),
        endorsed: false,
    };
    if report.bundle.declined + report.bundle.invalid > 0 {
        return skip(&report, "the bank's membership, policy or quotas do not allow it", context);
    }
    let shown = match show(&client, &report.lesson, &bank).await {
        Ok(shown) if shown.standing.state == LessonState::Withdrawn => {
            return skip(&report, "the lesson was withdrawn", context);
        }
        Err(error) if error.code == ErrorCode::NotFound => return skip(&report, "the lesson was erased", context),
        shown => shown?,
    };
    if is_dispute {
        return context.show_own(&report, |report| dispute_text(report, shown.standing.state));
    }
    if let Some(danger) = &shown.held {
        context.out.note(&format!("Each follower must approve it, and the bank's page omits it, because it {danger}."));
    }
    let is_backed = shown.why.is_some_and(|why| why.backed);
    if endorse || (!is_backed && prompt::confirm(context, "Endorse it, so that the bank's followers get it?")?) {
        client.post("endorse", &EndorseRequest { id: report.lesson.clone(), bank: Some(bank) }).await?;
        report.endorsed = true;
    }
    context.show_own(&report, |report| text(report, is_backed))
}

fn skip(report: &Report, reason: &str, context: &mut Context) -> ApiResult<u8> {
    context.show_own(report, |report| format!("bank '{}': not taken in, because {reason}", report.bundle.bank_name))?;
    Ok(EXIT_SKIPPED)
}

/// Agents get the lessons of a private bank without a review.
pub(super) async fn check_public(client: &Client, id: &str) -> ApiResult<()> {
    let banks: BankListResponse = typed(&client.get("banks").await?)?;
    if banks.banks.iter().any(|bank| bank.id == id && bank.public) {
        return Ok(());
    }
    Err(ApiError::not_found(format!(
        "the contribution is for bank {}, which is none of this node's public banks: run 'folklore bank join GIT_URL'",
        short_hash(id)
    )))
}

pub(super) async fn store(client: &Client, bundle: &[u8]) -> ApiResult<BundleReport> {
    let failed = cannot("write a temporary file");
    let mut file = tempfile::tempfile().map_err(&failed)?;
    file.write_all(bundle).and_then(|()| file.rewind()).map_err(&failed)?;
    typed(&client.post_file("bundle/read", file).await?)
}

pub(super) async fn show(client: &Client, id: &str, bank: &str) -> ApiResult<ShowResponse> {
    let request = ShowRequest { id: id.to_owned(), limit: 0, offset: 0, bank: Some(bank.to_owned()), why: true };
    typed(&client.post("show", &request).await?)
}

fn dispute_text(Report { bundle, lesson, author, .. }: &Report, state: LessonState) -> String {
    let id = short_id(lesson);
    let verb = if bundle.stored > 0 { "took in" } else { "already had" };
    let next = if state == LessonState::Disputed {
        format!("The lesson is disputed, so agents do not get it. If it is right, run 'folklore endorse {id}'.")
    } else {
        format!("The lesson stands. Read it with 'folklore show {id}', and if it is wrong, edit or remove it.")
    };
    format!("bank '{}': {verb} the dispute of {id} by {author}\n{next}", bundle.bank_name)
}

fn text(Report { bundle, lesson, author, endorsed }: &Report, was_backed: bool) -> String {
    let id = short_id(lesson);
    let verb = if bundle.stored > 0 { "took in" } else { "already had" };
    let next = if *endorsed {
        "You endorsed it.".to_owned()
    } else if was_backed {
        "It needs no review.".to_owned()
    } else {
        format!("Agents get it after a moderator's 'folklore endorse {id}'.")
    };
    format!("bank '{}': {verb} {id} by {author}\n{next}", bundle.bank_name)
}
