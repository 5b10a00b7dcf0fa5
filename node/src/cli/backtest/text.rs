//! The plan and the report of a backtest, as text for a terminal.

use crate::{
    backtest::{
        Models, Plan, Report,
        wording::{count, grouped, percent, quoted},
    },
    cli::words::{indent, one_line, table},
};

/// A longer answer is cut where it is quoted.
const MAX_ANSWER_CHARS: usize = 60;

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
            "  {} to {} to answer the test cases, with about {} tokens of prompts, plus the rules that memory adds",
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
    let mut parts = vec![rules(report), figures(report), one_line(&report.summary)];
    if !report.warnings.is_empty() {
        let lines: Vec<_> = report.warnings.iter().map(|warning| format!("Warning: {}", one_line(warning))).collect();
        parts.push(lines.join("\n"));
    }
    parts.push(format!(
        "The plot, and the cases that memory fixed and broke: {}\n\
         To delete that and the copies of your cases: rm -r {}",
        report.setup.page,
        quoted(&report.setup.folder),
    ));
    parts.push(format!("To start a site from these cases:\n{site_command}\n{}", report.setup.import_command));
    format!("\n{}", parts.join("\n\n"))
}

fn rules(report: &Report) -> String {
    let mut text = format!(
        "The writer made {} from {}, with {} tokens in {}.",
        count(report.rules.len(), "rule"),
        count(report.cases.training, "case"),
        grouped(report.writer.tokens),
        count(report.writer.calls as usize, "call"),
    );
    for rule in &report.rules {
        let heading = one_line(&format!("{} ({})", rule.title, report.describe_use(rule)));
        text += &format!("\n\n  {heading}\n{}", indent(&rule.text, "  | "));
    }
    text
}

fn figures(report: &Report) -> String {
    let of_paired = |cases: usize| format!("{cases} of {}", report.cases.paired);
    let mut rows = vec![["", "passed", "rate", "got a rule", "tokens"].map(str::to_owned).to_vec()];
    for result in &report.arms {
        rows.push(vec![
            result.arm.label().to_owned(),
            of_paired(result.passed),
            percent(result.pass_rate),
            result.cases_with_rules.to_string(),
            grouped(result.tokens),
        ]);
    }
    let commonest = &report.commonest_answer;
    let answer = one_line(&commonest.answer);
    let mut shown: String = answer.chars().take(MAX_ANSWER_CHARS).collect();
    if shown.len() < answer.len() {
        shown.push('…');
    }
    let rate = percent(commonest.pass_rate);
    format!("{}\nThe commonest answer of the older cases, \"{shown}\", is right for {rate}.", table(rows))
}
