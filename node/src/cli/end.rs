//! `folklore end`: finish a run and learn from it.

use clap::Args;
use folklore_protocol::claim::Outcome;

use super::{
    Context,
    input::one_of,
    words::{count, in_bank, len, removed, replaced, with_lines},
};
use crate::api::{Answer, CorrectedEndRequest, EndRequest, EndResponse, InBank, NO_AUTHOR, OLDEST_LEFT_OUT};

const OUTCOMES: [Outcome; 4] = [Outcome::Success, Outcome::Failure, Outcome::Partial, Outcome::Unknown];

#[derive(Debug, Args)]
pub(super) struct EndArgs {
    /// Run handle, as RUN@LEASE
    run: String,
    /// Outcome of the run
    #[arg(long, value_name = "OUTCOME", value_parser = one_of(OUTCOMES.map(|it| (it.as_str(), it))))]
    outcome: Outcome,
    /// Reward in thousandths; 1000 is a full success
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    reward_milli: Option<i32>,
    /// The judge's explanation of the outcome
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// What would have been right, for the model to learn from; RUN may then be the name or digest of an ended run
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    correction: Option<String>,
    /// Name of the judge
    #[arg(long, value_name = "NAME")]
    judged_by: Option<String>,
}

pub(super) async fn run(args: EndArgs, context: &mut Context) -> Answer<u8> {
    let EndArgs { run, outcome, reward_milli, reason, correction, judged_by } = args;
    let end = EndRequest { run, outcome, reward_milli, reason, judged_by };
    context.post("end", &CorrectedEndRequest { end, correction }, shown).await
}

fn shown(InBank { response: ended, bank }: &InBank<EndResponse>) -> String {
    if ended.known && !ended.no_lesson.iter().any(|none| none.reason == NO_AUTHOR) {
        return format!("{} had ended so before ({}, {} steps)", ended.name, ended.outcome, ended.steps);
    }
    let lessons = count(len(&ended.lessons), "lesson");
    let text = format!("{} ended: {}, {}, {lessons}", ended.name, ended.outcome, count(ended.steps.into(), "step"));
    let mut lines = [ended.lessons.clone(), replaced(&ended.replaced, len(&ended.replaced))].concat();
    if ended.queued > 0 {
        lines.push(format!("{} for the model: see 'folklore jobs' for progress", count(ended.queued, "job")));
    }
    for none in &ended.no_lesson {
        let label = if none.reason == OLDEST_LEFT_OUT { "warning" } else { "no lesson" };
        lines.push(format!("{label}: {}", none.reason));
    }
    with_lines(text + &in_bank(bank.as_ref()), lines.into_iter().chain(removed(&ended.redacted)))
}
