//! The report as one HTML file, which has no scripts and loads nothing.
//!
//! Every text from a table, a model or the command line passes through [`escaped`].

use super::{
    arm::Arm,
    learning::Writer,
    pooling::Pooling,
    report::{Comparison, Report, Verdict},
    wording::{count, escaped, grouped, percent},
};

const STYLE: &str = include_str!("page.css");
/// The browser would refuse a script or a request even if some text were not escaped.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'";

pub(super) fn render(report: &Report) -> String {
    let mut sections = vec![opening(report), report.plot_svg.clone(), figures(report)];
    sections.extend(report.pooling.as_ref().zip(report.sites_svg.as_ref()).map(|(it, plot)| pooling(it, plot)));
    sections.extend(report.writer.as_ref().map(|writer| rules(report, writer)));
    let headline = &report.comparisons[0];
    sections.push(cases(report, headline, "Fixed", &headline.fixed));
    sections.push(cases(report, headline, "Broken", &headline.broken));
    sections.push(closing(report));
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{}</title>\n<style>\n{STYLE}</style>\n</head>\n\
         <body>\n<main>\n{}\n</main>\n</body>\n</html>\n",
        title(report),
        sections.join("\n"),
    )
}

fn title(report: &Report) -> String {
    match &report.setup.model {
        Some(model) => format!("Folklore backtest of {}", escaped(model)),
        None => "Folklore backtest without a model".to_owned(),
    }
}

fn opening(report: &Report) -> String {
    let class = match report.verdict {
        Verdict::Gain => "verdict gain",
        Verdict::Loss => "verdict loss",
        Verdict::NoClearGain | Verdict::Inconclusive => "verdict",
    };
    let files = match &report.setup.files[..] {
        [file] => escaped(file),
        files => count(files.len(), "file"),
    };
    let mut html = format!(
        "<h1>{}</h1>\n\
         <p class=\"muted\">Learned from {}, and tested on the newest {} of {}.</p>\n<p class=\"{class}\">{}</p>",
        title(report),
        count(report.cases.training, "case"),
        report.cases.test,
        files,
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
         <th>got a precedent</th><th>tokens</th></tr></thead>\n",
        report.cases.paired
    );
    for result in &report.arms {
        html += &format!(
            "<tr><th>{}</th><td>{}</td><td>{}</td><td>{}</td><td>{}</td><td>{}</td></tr>\n",
            result.arm.label(),
            result.passed,
            percent(result.pass_rate),
            result.cases_with_rules,
            result.cases_with_precedents,
            grouped(result.tokens),
        );
    }
    html + &format!("</table>\n<p>{}</p>", escaped(&report.precedents_summary))
}

fn pooling(pooling: &Pooling, plot: &str) -> String {
    let mut html = format!(
        "<h2>Isolated sites and their pool</h2>\n<p>{}</p>\n{plot}\n<table class=\"figures\">\n<thead><tr>\
         <th>older cases</th><th>isolated, mean</th><th>worst site</th><th>best site</th><th>pooled</th>\
         <th>commonest answer</th></tr></thead>\n",
        escaped(&pooling.summary)
    );
    for point in &pooling.points {
        let rates = [point.isolated, point.worst_site, point.best_site, point.pooled, point.commonest].map(percent);
        html += &format!("<tr><td>{}</td><td>{}</td></tr>\n", grouped(point.cases as u64), rates.join("</td><td>"));
    }
    html + "</table>\n<p class=\"muted\">Each row has the latest of the older cases. They are dealt out evenly and at \
            random, so all sites do the same work. Sites with customers of their own gain less.</p>"
}

fn rules(report: &Report, writer: &Writer) -> String {
    let mut html = format!(
        "<h2>{}</h2>\n<p class=\"muted\">The learning model, {}, used {} tokens in {}.</p>",
        count(report.rules.len(), "rule"),
        escaped(&writer.model),
        grouped(writer.tokens),
        count(writer.calls as usize, "call"),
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

/// A table of the results at `positions`, with the answers of both arms and their precedents.
fn cases(report: &Report, comparison: &Comparison, heading: &str, positions: &[usize]) -> String {
    let mut html = format!("<h2>{heading}: {}</h2>", count(positions.len(), "case"));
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
            let given = attempt.precedents.iter().map(|line| format!("<small>{}</small>", escaped(line)));
            html += &format!("<td class=\"{class}\"><div>{answer}{}</div></td>", String::from_iter(given));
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
    let answering = match report.setup.model {
        Some(_) => "The model answered each test case once in each arm. No site learned from any of them.",
        None => {
            "No model was called. Precedents come only from the older cases. Add <code>--model NAME</code> to test rules and precedents with your model."
        }
    };
    format!(
        "<h2>Method</h2>\n<p>{answering} \
         {grading} The interval is Tango's for paired rates, with a continuity correction.</p>\n\
         <details><summary>The system prompt</summary>\n<pre>{}</pre>\n</details>\n\
         <h2>Start a site from these cases</h2>\n<p>After <code>folklore fleet init</code>, run:</p>\n<pre>{}</pre>",
        escaped(&report.setup.system_prompt),
        escaped(&report.setup.import_command),
    )
}
