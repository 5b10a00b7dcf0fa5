//! `folklore mistakes answer`: settle a question that feedback has left.

use clap::Args;
use folklore_api::{AnswerQuestionRequest, AnsweredQuestion, ApiResult, short_id};
use folklore_client::typed;

use crate::cli::Context;

#[derive(Debug, Args)]
pub(super) struct AnswerArgs {
    /// The question's id, as 'mistakes' shows it at the site of its run
    id: String,
    /// 'yes' gives agents the pending change, and 'no' drops it for good. Other words become a correction of the run
    #[arg(required = true, value_name = "yes|no|WORDS")]
    answer: Vec<String>,
}

pub(super) async fn run(args: AnswerArgs, context: &mut Context) -> ApiResult<u8> {
    let request = AnswerQuestionRequest { id: args.id, answer: args.answer.join(" ") };
    let answered: AnsweredQuestion = typed(&context.client()?.post("mistakes/answer", &request).await?)?;
    for warning in &answered.warnings {
        context.out.note(&format!("folklore: warning: {warning}"));
    }
    context.show_own(&answered, describe)
}

fn describe(answered: &AnsweredQuestion) -> String {
    let mut lines = vec![format!("Closed question {}.", answered.id)];
    for lesson in &answered.released {
        lines.push(format!("The pending change is now in lesson {}.", short_id(lesson)));
    }
    if answered.withdrawn > 0 {
        lines.push("The pending change is dropped.".to_owned());
    }
    if answered.corrected {
        lines.push("The learning model reads the run again, with your answer as a correction.".to_owned());
    }
    lines.dedup();
    lines.join("\n")
}
