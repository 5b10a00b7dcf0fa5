//! `folklore runs drop`: erase runs by name, or all that has some words.

use clap::Args;
use folklore_api::{ApiResult, DropRunRequest, DroppedRun, ErasureReport, ErasureRequest};
use folklore_client::typed;

use crate::cli::{
    Context,
    retention::ERASE_TIMEOUT,
    words::{count, short_node, table},
};

#[derive(Debug, Args)]
pub(super) struct DropArgs {
    /// The run's name, or its id as 'end', 'attempts' or 'runs --json' shows it
    #[arg(value_name = "RUN", required_unless_present = "words")]
    runs: Vec<String>,
    /// Erase every run, thread, example, lesson and receipt that has these words in this order
    #[arg(long, value_name = "TEXT")]
    words: Option<String>,
    /// Also erase the lessons that were learned from the runs
    #[arg(long)]
    lessons: bool,
    /// List what is found, and erase nothing
    #[arg(long)]
    dry_run: bool,
    /// Erase even if the words are short or select much
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(args: DropArgs, context: &mut Context) -> ApiResult<u8> {
    let DropArgs { runs, words, lessons, dry_run, yes } = args;
    let has_options = words.is_some() || lessons || dry_run;
    if runs.len() == 1 && !has_options {
        let request = DropRunRequest { run: runs[0].clone() };
        let answer = context.client()?.post_long("runs/drop", &request, ERASE_TIMEOUT).await?;
        return context.show_erasure(&answer, dropped);
    }
    let client = context.client()?;
    let mut request = ErasureRequest { runs, words, lessons, dry_run: true, confirmed: yes };
    let mut announced = 0;
    // The erasure itself reports why a preview fails.
    if lessons
        && !dry_run
        && !context.out.is_json()
        && let Ok(preview) = client.post_long("runs/erase", &request, ERASE_TIMEOUT).await
    {
        announced = typed::<ErasureReport>(&preview)?.rules;
        if announced > 0 {
            context.out.text(&taken_rules(announced));
        }
    }
    request.dry_run = dry_run;
    let answer = client.post_long("runs/erase", &request, ERASE_TIMEOUT).await?;
    context.show_erasure(&answer, |report| reported(report, request.words.is_some(), announced))
}

fn taken_rules(rules: usize) -> String {
    let rules = count(rules as u64, "rule");
    format!("the erasure takes {rules}; the sites learn again what their other runs show, see 'folklore review'")
}

/// `announced` is the number of rules that was printed before the erasure.
fn reported(report: &ErasureReport, has_words: bool, announced: usize) -> String {
    let ErasureReport { dry_run, rules, found, lessons, left, elsewhere, .. } = report;
    let mut lines = Vec::new();
    if *rules != announced {
        lines.push(taken_rules(*rules));
    }
    if found.is_empty() {
        lines.push("found nothing to erase on this node".to_owned());
        if has_words {
            lines.push("a part of a masked value, such as an e-mail address, cannot be searched".into());
        }
    } else {
        lines.push(if *dry_run { "found on this node:" } else { "erased from this node:" }.to_owned());
        lines.push(table(found.iter().map(|it| vec![it.kind.clone(), it.id.clone(), it.title.clone()])));
    }
    lines.extend(left.iter().map(|warning| format!("but {warning}")));
    if !lessons.is_empty() {
        let remedy = if *dry_run { "--lessons erases them too" } else { "'folklore forget ID' erases one" };
        lines.push(format!("lessons learned from the runs stay; {remedy}"));
        lines.extend(lessons.iter().map(|id| format!("  {id}")));
    }
    lines.push("beyond this node:".to_owned());
    lines.extend(elsewhere.iter().map(|warning| format!("  {warning}")));
    lines.join("\n")
}

fn dropped(DroppedRun { run, others, lessons, left, .. }: &DroppedRun) -> String {
    let steps = count(u64::from(run.steps), "step");
    if !run.copy_of.is_empty() {
        return format!("the copy of {} at {} is dropped, with {steps}", run.name, short_node(&run.copy_of));
    }
    let mut lines = vec![format!("erased run {} with {steps}", run.name)];
    if !others.is_empty() {
        lines.push(format!("and {} of that name", count(others.len() as u64, "other run")));
    }
    lines.extend(left.iter().map(|warning| format!("but {warning}")));
    lines.push("lessons learned from it stay and may quote it; 'folklore forget ID' erases one".into());
    lines.extend(lessons.iter().map(|id| format!("  {id}")));
    lines.join("\n")
}
