//! `folklore rate` and `folklore withdraw`: change the standing of a lesson.

use clap::Args;
use folklore_protocol::claim::Verdict;

use super::{
    Context,
    input::one_of,
    words::{in_bank, removed, standing, with_lines},
};
use crate::api::{Answer, ForBank, InBank, RateRequest, StandingResponse, WithdrawRequest};

#[derive(Debug, Args)]
pub(super) struct RateArgs {
    /// Lesson id or prefix
    id: String,
    /// The lesson's effect
    #[arg(value_parser = one_of([("helped", Verdict::Helped), ("hurt", Verdict::Hurt)]))]
    verdict: Verdict,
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

pub(super) async fn withdraw(args: WithdrawArgs, context: &mut Context) -> Answer<u8> {
    let request = WithdrawRequest { id: args.id, reason: args.reason };
    context.post("withdraw", &ForBank { request, bank: args.bank }, text).await
}

pub(super) async fn run(args: RateArgs, context: &mut Context) -> Answer<u8> {
    let request = RateRequest { id: args.id, verdict: args.verdict, run: args.run };
    context.post("rate", &ForBank { request, bank: args.bank }, text).await
}

/// Formats a lesson's updated reputation.
pub(super) fn text(InBank { response, bank }: &InBank<StandingResponse>) -> String {
    let text = format!("{} is now {}{}", response.id, standing(&response.standing), in_bank(bank.as_ref()));
    with_lines(text, removed(&response.redacted))
}
