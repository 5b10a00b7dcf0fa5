//! The report as one HTML file, which has no scripts and loads nothing.
//!
//! Every text from a table, a model or the command line passes through [`escaped`].

use super::{
    agent::Arm,
    report::{Comparison, Report, Verdict},
    wording::{count, escaped, grouped, percent},
};

const STYLE: &str = include_str!("page.css");
/// The browser would refuse a script or a request even if some text were not escaped.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'";

pub(super) fn render(report: &Report) -> String {
    let mut sections = vec![opening(report), report.plot_svg.clone(), figures(report), rules(report)];
    for comparison in &report.comparisons {
        sections.push(cases(report, comparison, "Fixed", &comparison.fixed));
        sections.push(cases(report, comparison, "Broken", &comparison.broken));
    }
    sections.push(closing(report));
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>Folklore backtest of {}</title>\n<style>\n{STYLE}</style>\n</head>\n\
         <body>\n<main>\n{}\n</main>\n</body>\n</html>\n",
        escaped(&report.setup.model),
        sections.join("\n"),
    )
}

fn opening(report: &Report) -> String {
    let class = match report.verdict {
        Verdict::Gain => "verdict gain",
        Verdict::Loss => "verdict loss",
        Verdict::NoClearGain | Verdict::Inconclusive => "verdict",
    };
    let mut html = format!(
        "<h1>Folklore backtest of {}</h1>\n\
         <p class=\"muted\">Learned from {}, and tested on the newest {} of {}.</p>\n<p class=\"{class}\">{}</p>",
        escaped(&report.setup.model),
        count(report.cases.training, "case"),
        report.cases.test,
        escaped(&report.setup.files.join(", ")),
        escaped(&report.summary),
    );
    if !report.warnings.is_empty() {
        html += "\n<ul class=\"warnings\">\n";
        for warning in &report.warnings {
            html += &format!("<li>Warning: {}</li>\n", escaped(warning));
        }
        html += "</ul>";
    }
    html
}

fn figures(report: &Report) -> String {
    let mut html = format!(
        "<table class=\"figures\">\n<thead><tr><td></td><th>passed, of {}</th><th>pass rate</th><th>got a rule</th>\
         <th>tokens</th></tr></thead>\n",
        report.cases.paired
    );
    for result in &report.arms {
        html += &format!(
            "<tr><th>{}</th><td>{}</td><td>{}</td><td>{}</td><td>{}</td></tr>\n",
            result.arm.label(),
            result.passed,
            percent(result.pass_rate),
            result.cases_with_rules,
            grouped(result.tokens),
        );
    }
    let commonest = &report.commonest_answer;
    html + &format!(
        "</table>\n<p>The commonest answer of the older cases, “{}”, is right for {}.</p>",
        escaped(&commonest.answer),
        percent(commonest.pass_rate),
    )
}

fn rules(report: &Report) -> String {
    let mut html = format!(
        "<h2>{}</h2>\n<p class=\"muted\">The writer, {}, used {} tokens in {}.</p>",
        count(report.rules.len(), "rule"),
        escaped(&report.writer.model),
        grouped(report.writer.tokens),
        count(report.writer.calls as usize, "call"),
    );
    for rule in &report.rules {
        html += &format!(
            "\n<h3>{}</h3>\n<small>{}</small>\n<pre>{}</pre>",
            escaped(&rule.title),
            escaped(&report.describe_use(rule)),
            escaped(&rule.text),
        );
    }
    html
}

/// A table of the results at `positions`, with the answers of both arms.
fn cases(report: &Report, comparison: &Comparison, heading: &str, positions: &[usize]) -> String {
    let mut html = format!("<h2>{heading} {}: {}</h2>", comparison.arm.label(), count(positions.len(), "case"));
    if positions.is_empty() {
        return html;
    }
    let arms = [comparison.baseline, comparison.arm];
    let [before, after] = arms.map(Arm::label);
    html += &format!(
        "\n<table class=\"cases\">\n<tr><th>task</th><th>right answer</th><th>{before}</th><th>{after}</th></tr>\n"
    );
    for case in positions.iter().map(|at| &report.results[*at]) {
        let [place, task, expected] = [&case.place, &case.task, &case.expected].map(|text| escaped(text));
        html += &format!("<tr><td><div>{task}</div><small>{place}</small></td><td><div>{expected}</div></td>");
        for attempt in arms.map(|arm| &case.arms[&arm]) {
            let class = if attempt.passed == Some(true) { "passed" } else { "failed" };
            let answer = escaped(attempt.answer.as_deref().unwrap_or_default());
            html += &format!("<td class=\"{class}\"><div>{answer}</div></td>");
        }
        html += "</tr>\n";
    }
    html + "</table>"
}

fn closing(report: &Report) -> String {
    let grading = match &report.setup.grader {
        Some(command) => format!("Answers were graded by <code>{}</code>.", escaped(command)),
        None => "Answers were compared with the right ones by value.".to_owned(),
    };
    format!(
        "<h2>Method</h2>\n<p>The model answered each test case once in each arm. The writer saw none of them. \
         {grading} The interval is Tango's for paired rates, with a continuity correction.</p>\n\
         <details><summary>The system prompt</summary>\n<pre>{}</pre>\n</details>\n\
         <h2>Start a site from these cases</h2>\n<p>After <code>folklore fleet init</code>, run:</p>\n<pre>{}</pre>",
        escaped(&report.setup.system_prompt),
        escaped(&report.setup.import_command),
    )
}
