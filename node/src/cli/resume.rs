//! `folklore resume`: continue or take over a run.

use clap::Args;
use folklore_api::{ApiResult, DEFAULT_K, ResumeRequest, ResumeResponse, StepView};
use folklore_protocol::canonical::single_spaced;

use super::{
    Context, recall,
    words::{count, indent, len},
};

const UNCERTAIN_ADVICE: &str = "uncertain steps may have taken effect: check before repeating one, and list its \
                                number in \"settles\" of the step that checks";

#[derive(Debug, Args)]
pub(super) struct ResumeArgs {
    /// The run's name
    #[arg(required_unless_present = "task", conflicts_with = "task")]
    run: Option<String>,
    /// Select the run by task text or key instead of by name
    #[arg(long, value_name = "TASK")]
    task: Option<String>,
    /// Maximum number of lessons
    #[arg(short, value_name = "N", default_value_t = DEFAULT_K)]
    k: usize,
}

pub(super) async fn run(args: ResumeArgs, context: &mut Context) -> ApiResult<u8> {
    let request = ResumeRequest { run: args.run, task: args.task, k: args.k };
    context.post("resume", &request, shown).await
}

fn shown(run: &ResumeResponse) -> String {
    let mut lines =
        vec![format!("{}\ntask   {}\nstate  {}\nnext   {}", run.run, single_spaced(&run.task), run.state, run.next)];
    if let Some(branch) = &run.branch {
        lines.push(format!("branch of a run of {}, taken over after step {}", branch.from, branch.steps));
    }
    if let Some(after) = run.lost_after {
        lines.push(format!("step {} was lost to disk corruption; later steps:", after.saturating_add(1)));
    }
    lines.extend(run.beyond.iter().map(|step| format!("step {}, before the loss\n{}", step.n, texts(step))));
    lines.extend(run.steps.iter().map(|step| format!("step {}\n{}", step.n, texts(step))));
    for mark in &run.uncertain {
        lines.push(format!("uncertain: step {} was started at {}\n{}", mark.n, mark.at, texts(mark)));
    }
    lines.extend((!run.uncertain.is_empty()).then(|| UNCERTAIN_ADVICE.to_owned()));
    if !run.lessons.is_empty() {
        lines.extend([count(len(&run.lessons), "lesson"), recall::hits(&run.lessons)]);
    }
    if !run.given.is_empty() {
        lines.push(format!("{} more that were added to the run's prompt before", count(len(&run.given), "lesson")));
    }
    for lesson in &run.given {
        lines.push(format!("{}  {}\n{}", lesson.id, lesson.fields.title, indent(&lesson.fields.content, "    ")));
    }
    lines.extend(run.note.iter().map(|note| format!("\n{note}")));
    lines.join("\n")
}

fn texts(step: &StepView) -> String {
    let parts = [("think", &step.think), ("action", &step.action), ("observation", &step.observation)];
    let part = |(name, text): (&str, &String)| format!("  {name}\n{}", indent(text, "    "));
    parts.into_iter().filter(|(_, text)| !text.is_empty()).map(part).collect::<Vec<_>>().join("\n")
}
