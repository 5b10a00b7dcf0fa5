//! The plan and the report of a backtest, as text for a terminal.

use folklore_protocol::canonical::single_spaced;

use crate::{
    backtest::{
        Arm, Models, Plan, Pooling, Report, Verdict, Writer,
        wording::{count, grouped, percent, quoted},
    },
    cli::words::{indent, table},
};

const WITH_MODEL: &str = "No model was called. To test rules, and how your model uses precedents, add --model NAME.";
const WITHOUT_GAIN: &str = "This test has shown no gain, so a site may not help your agents.";

pub(super) fn plan(plan: &Plan, models: &Models) -> String {
    let mut lines = Vec::new();
    if plan.writer.calls > 0 {
        lines.push(format!(
            "  {} to {} to write rules, with about {} tokens of prompts. A refused answer takes up to 2 more",
            count(plan.writer.calls as usize, "call"),
            models.writer,
            grouped(plan.writer.tokens),
        ));
    }
    if plan.agent.calls > 0 {
        lines.push(format!(
            "  {}{} to {} to answer the test cases, with about {} tokens of prompts, plus what memory adds",
            if plan.writer.calls > 0 { "up to " } else { "" },
            count(plan.agent.calls as usize, "call"),
            models.agent,
            grouped(plan.agent.tokens),
        ));
    }
    if lines.is_empty() {
        return "All answers are saved from an earlier run, so no model is called.".to_owned();
    }
    let saved = match plan.saved_answers {
        0 => String::new(),
        answers => format!("An earlier run has saved {}. ", count(answers, "answer")),
    };
    format!("{saved}The backtest will make these calls at {}:\n{}", models.url, lines.join("\n"))
}

/// The verdict comes late, where a long list of rules cannot push it off the screen. The last line is the import.
pub(super) fn report(report: &Report, site_command: &str) -> String {
    let mut parts = Vec::from_iter(report.writer.as_ref().map(|writer| rules(report, writer)));
    parts.extend(report.pooling.as_ref().map(pooling));
    parts.extend([figures(report), differences(report), single_spaced(&report.summary)]);
    parts.retain(|part| !part.is_empty());
    if !report.warnings.is_empty() {
        let lines: Vec<_> =
            report.warnings.iter().map(|warning| format!("Warning: {}", single_spaced(warning))).collect();
        parts.push(lines.join("\n"));
    }
    if report.setup.model.is_none() {
        parts.push(WITH_MODEL.to_owned());
    }
    parts.push(format!(
        "The plot, and the cases that memory fixed and broke: {}\n\
         To delete that and the copies of your cases: rm -r {}",
        report.setup.page,
        quoted(&report.setup.folder),
    ));
    if report.verdict != Verdict::Gain && report.writer_error.is_none() {
        parts.push(WITHOUT_GAIN.to_owned());
    }
    parts.push(use_of_site(report));
    parts.push(format!("To start a site from these cases:\n{site_command}\n{}", report.setup.import_command));
    format!("\n{}", parts.join("\n\n"))
}

fn use_of_site(report: &Report) -> String {
    // With a model, the site's first command saves the upstream.
    let options = if report.setup.model.is_some() { "" } else { " --upstream URL" };
    format!(
        "At a site, 'folklore gateway{options}' is your agent's base URL. An agent without tools gets memory only\n\
         if it names each run in the header Folklore-Run. 'folklore why' shows what a run got."
    )
}

fn rules(report: &Report, writer: &Writer) -> String {
    let mut text = format!(
        "The learning model made {} from {}, with {} tokens in {}.",
        count(report.rules.len(), "rule"),
        count(report.cases.training, "case"),
        grouped(writer.tokens),
        count(writer.calls as usize, "call"),
    );
    for rule in &report.rules {
        let heading = single_spaced(&format!("{} ({})", rule.title, report.describe_use(rule)));
        text += &format!("\n\n  {heading}\n{}", indent(&rule.text, "  | "));
    }
    text
}

fn figures(report: &Report) -> String {
    const RULES_COLUMN: usize = 3;
    let mut rows = vec![["", "passed", "rate", "got a rule", "got a precedent", "tokens"].map(str::to_owned).to_vec()];
    for result in &report.arms {
        rows.push(vec![
            result.arm.label().to_owned(),
            format!("{} of {}", result.passed, report.cases.paired),
            percent(result.pass_rate),
            result.cases_with_rules.to_string(),
            result.cases_with_precedents.to_string(),
            grouped(result.tokens),
        ]);
    }
    if report.setup.model.is_none() {
        for row in &mut rows {
            row.remove(RULES_COLUMN);
        }
    } else {
        let model_arms = report.arms.iter().filter(|result| Arm::WITH_MODEL.contains(&result.arm)).count();
        rows.insert(1 + model_arms, vec!["without a model:".to_owned()]);
    }
    format!("{}\n{}", table(rows), report.precedents_summary)
}

/// Empty if the verdict has the only one.
fn differences(report: &Report) -> String {
    if report.comparisons.len() == 1 {
        return String::new();
    }
    let mut rows = vec![vec![String::new(), "points (95 % interval)".to_owned()]];
    rows.extend(report.comparisons.iter().map(|comparison| vec![comparison.label(), comparison.figures()]));
    table(rows)
}

fn pooling(pooling: &Pooling) -> String {
    let header = ["older cases", "isolated, mean", "worst site", "best site", "pooled", "commonest answer"];
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    for point in &pooling.points {
        let mut row = vec![grouped(point.cases as u64)];
        row.extend([point.isolated, point.worst_site, point.best_site, point.pooled, point.commonest].map(percent));
        rows.push(row);
    }
    format!("{}\n{}", table(rows), pooling.summary)
}
