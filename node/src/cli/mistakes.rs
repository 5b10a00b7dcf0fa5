//! `folklore mistakes`: what the fleet's agents got wrong, and whether that has stopped.

mod answer;
mod text;

use clap::{Args, Subcommand};
use folklore_api::{ApiError, ApiResult, MistakesReport, MistakesRequest};
use folklore_client::typed;

use super::Context;

/// A longer number is an id that happens to have no letter.
const MAX_NUMBER_DIGITS: usize = 4;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct MistakesArgs {
    /// Show one mistake in detail: its number in the list, or words from its name
    mistake: Option<String>,
    /// Only the mistakes of this agent
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// Name or id of a bank [default: the default bank]
    #[arg(long)]
    bank: Option<String>,
    #[command(subcommand)]
    command: Option<MistakesCommand>,
}

#[derive(Debug, Subcommand)]
enum MistakesCommand {
    /// Answer a question that feedback has left
    Answer(answer::AnswerArgs),
}

pub(super) async fn run(args: MistakesArgs, context: &mut Context) -> ApiResult<u8> {
    let MistakesArgs { mistake, agent, bank, command } = args;
    if let Some(MistakesCommand::Answer(args)) = command {
        return answer::run(args, context).await;
    }
    let Some(wanted) = mistake else {
        let answer = context.client()?.post("mistakes", &MistakesRequest { bank, agent, mistake: None }).await?;
        return context.show_with_warnings(&answer, text::list);
    };
    let number = wanted.parse::<usize>().ok().filter(|_| wanted.len() <= MAX_NUMBER_DIGITS);
    let request = MistakesRequest { bank, agent, mistake: if number.is_some() { None } else { Some(wanted.clone()) } };
    let mut report: MistakesReport = typed(&context.client()?.post("mistakes", &request).await?)?;
    if let Some(number) = number {
        let chosen = number.checked_sub(1).and_then(|position| report.mistakes.drain(..).nth(position));
        report.mistakes = Vec::from_iter(chosen);
    }
    if report.mistakes.is_empty() {
        return Err(ApiError::not_found(format!("no mistake matches '{wanted}': see 'folklore mistakes'")));
    }
    for warning in &report.warnings {
        context.out.note(&format!("folklore: warning: {warning}"));
    }
    context.show_own(&report, text::details)
}
