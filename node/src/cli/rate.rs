//! `folklore rate` and `folklore withdraw`: say what came of lessons, or retract one.

use clap::{ArgGroup, Args};
use folklore_api::{
    ApiResult, FeedbackRequest, FeedbackResponse, ForBank, InBank, RateRequest, StandingResponse, WithdrawRequest,
};
use folklore_protocol::Verdict;

use super::{
    Context,
    input::one_of,
    words::{in_bank, removed, standing, with_lines},
};

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("report").multiple(true).conflicts_with_all(["id", "run"])))]
pub(super) struct RateArgs {
    /// Lesson id or prefix
    #[arg(required_unless_present = "report")]
    id: Option<String>,
    /// The lesson's effect, which counts for or against trusting it
    #[arg(required_unless_present = "report", value_parser = one_of([("helped", Verdict::Helped), ("hurt", Verdict::Hurt)]))]
    verdict: Option<Verdict>,
    /// Report the lessons that helped in a conversation; reports change rank, not trust
    #[arg(long, value_name = "ID,ID", group = "report", num_args = 1..)]
    helped: Vec<String>,
    /// Report the lessons that were beside the point
    #[arg(long, value_name = "ID,ID", group = "report", num_args = 1..)]
    irrelevant: Vec<String>,
    /// Report the lessons that are wrong or outdated
    #[arg(long, value_name = "ID,ID", group = "report", num_args = 1..)]
    wrong: Vec<String>,
    /// Digest of the run that used the lesson
    #[arg(long, value_name = "RUN")]
    run: Option<String>,
    /// Name or id of the bank, if several hold the lesson
    #[arg(long)]
    bank: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct WithdrawArgs {
    /// Lesson id or prefix
    id: String,
    /// Reason for the withdrawal
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Name or id of the bank, if several hold the lesson
    #[arg(long)]
    bank: Option<String>,
}

pub(super) async fn withdraw(args: WithdrawArgs, context: &mut Context) -> ApiResult<u8> {
    let request = WithdrawRequest { id: args.id, reason: args.reason };
    context.post("withdraw", &ForBank { request, bank: args.bank }, text).await
}

pub(super) async fn run(args: RateArgs, context: &mut Context) -> ApiResult<u8> {
    let RateArgs { id, verdict, helped, irrelevant, wrong, run, bank } = args;
    if let (Some(id), Some(verdict)) = (id, verdict) {
        return context
            .post("rate", &ForBank { request: RateRequest { id, verdict, run, environment: None }, bank }, text)
            .await;
    }
    let request = FeedbackRequest { helped, irrelevant, wrong, bank, environment: None };
    context.post("feedback", &request, |response: &FeedbackResponse| response.text("--supersedes")).await
}

/// Formats a lesson's updated reputation.
pub(super) fn text(InBank { response, bank }: &InBank<StandingResponse>) -> String {
    let text = format!("{} is now {}{}", response.id, standing(&response.standing), in_bank(bank.as_ref()));
    with_lines(text, removed(&response.redacted))
}
