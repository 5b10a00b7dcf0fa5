//! `folklore end`: finish or grade a run, and learn from it.

use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use folklore_api::{
    ApiResult, Grade, GradeRequest, Graded, InBank, NO_AUTHOR, NoExample, OLDEST_LEFT_OUT, is_about_run, outcome_words,
    parse_outcome,
};
use folklore_protocol::Outcome;

use super::{
    Context,
    words::{count, in_bank, len, removed, replaced, with_lines},
};

#[derive(Debug, Args)]
pub(super) struct EndArgs {
    /// Run handle as RUN@LEASE, or the name, id or trace id of any run, also one that has ended or is at another site
    run: String,
    /// Outcome of the run; true and false also work
    #[arg(long, value_name = "OUTCOME", value_parser = outcomes(), ignore_case = true, required_unless_present = "score")]
    outcome: Option<Outcome>,
    /// The grader's score, in place of an outcome
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true, requires = "pass_mark")]
    score: Option<f64>,
    /// The lowest score that is a success
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true, requires = "score")]
    pass_mark: Option<f64>,
    /// Reward in thousandths; 1000 is a full success
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    reward_milli: Option<i32>,
    /// The judge's explanation of the outcome
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// What would have been right, for the model to learn from
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    correction: Option<String>,
    /// The right answer, as the agent should have given it. Rules, precedents and examples are made from it
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    expected: Option<String>,
    /// Remove the run's earlier corrections and its right answer, and withdraw the lessons that rest on it alone
    #[arg(long)]
    replace_corrections: bool,
    /// Name of the judge
    #[arg(long, value_name = "NAME")]
    judged_by: Option<String>,
}

fn outcomes() -> impl TypedValueParser<Value = Outcome> {
    let values = outcome_words().map(|(outcome, words)| PossibleValue::new(outcome.as_str()).aliases(words));
    PossibleValuesParser::new(values).try_map(|word| parse_outcome(&word).ok_or("not an outcome"))
}

pub(super) async fn run(args: EndArgs, context: &mut Context) -> ApiResult<u8> {
    let EndArgs {
        run,
        outcome,
        score,
        pass_mark,
        reward_milli,
        reason,
        correction,
        expected,
        replace_corrections,
        judged_by,
    } = args;
    let outcome = outcome.unwrap_or(Outcome::Unknown);
    let replace_corrections = replace_corrections.then_some(true);
    let grade =
        Grade { outcome, score, pass_mark, reward_milli, reason, judged_by, correction, expected, replace_corrections };
    context.post("end", &GradeRequest::new(run, grade.checked()?), shown).await
}

fn shown(Graded { ended: InBank { response: ended, bank }, site, waiting }: &Graded) -> String {
    if *waiting {
        let reasons = Vec::from_iter(ended.no_lesson.iter().map(|none| none.reason.as_str()));
        return format!("{}: {}", ended.name, reasons.join("; "));
    }
    let place = site.as_ref().map(|site| format!(" at {site}")).unwrap_or_default();
    let is_warning = |reason: &str| NoExample::is_reason(reason) || is_about_run(reason);
    if ended.known && !ended.no_lesson.iter().any(|none| none.reason == NO_AUTHOR || is_warning(&none.reason)) {
        return format!("{} had ended so before{place} ({}, {} steps)", ended.name, ended.outcome, ended.steps);
    }
    let lessons = count(len(&ended.lessons), "lesson");
    let text =
        format!("{} ended{place}: {}, {}, {lessons}", ended.name, ended.outcome, count(ended.steps.into(), "step"));
    let mut lines = [ended.lessons.clone(), replaced(&ended.replaced, len(&ended.replaced))].concat();
    if ended.queued > 0 {
        lines.push(format!("{} for the model: see 'folklore jobs'{place} for progress", count(ended.queued, "job")));
    }
    for none in &ended.no_lesson {
        let label = if none.reason == OLDEST_LEFT_OUT || is_warning(&none.reason) { "warning" } else { "no lesson" };
        lines.push(format!("{label}: {}", none.reason));
    }
    with_lines(text + &in_bank(bank.as_ref()), lines.into_iter().chain(removed(&ended.redacted)))
}
