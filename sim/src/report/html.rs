//! The HTML report: one file, without scripts or external resources.

use std::fmt::Write;

use super::{
    columns::Column,
    conclusion,
    cost::Cost,
    labels::{self, value},
    plots::Plot,
    setting::Setting,
    style,
    svg::escaped,
};
use crate::{
    figures::{self, Better},
    measure::{stats::Interval, summary},
    results::{Results, StudyResults, Verdict},
    scenario::Arm,
};

/// Figures at the top of the page.
const HEADLINES: [&str; 19] = [
    "pass_rate",
    "pass_rate.during",
    "pass_rate.held_out",
    "score",
    "score.held_out",
    "lessons.waiting_for_review",
    "trials.passed.late",
    "trials.stopped.harmful",
    "trials.stopped.helpful",
    "repeat_failure_rate",
    "repeat_failure_rate.during",
    "repeat_failure_rate.after",
    "converge.all_s",
    "staleness.p95_s",
    "set.stale",
    "bytes_per_delivery",
    "recall_at_1",
    "outdated.share",
    "outdated.max_s",
];

const PAGE_STYLE: &str = "
*{box-sizing:border-box}body{margin:0 auto;max-width:980px;padding:28px 24px 60px;background:var(--paper);color:var(--ink);
font:15px/1.5 system-ui,-apple-system,'Segoe UI',Roboto,'DejaVu Sans',sans-serif}
h1{font-size:26px;margin:0 0 4px}h2{font-size:18px;margin:36px 0 8px}.soft{color:var(--soft)}
.verdicts{list-style:none;padding:0;margin:16px 0}.verdicts li{padding:8px 12px;border-left:4px solid;margin:6px 0;background:var(--grid)}
.verdicts .holds{border-color:var(--oracle)}.verdicts .fails{border-color:var(--isolated)}
.cards{display:grid;grid-template-columns:repeat(auto-fit,minmax(270px,1fr));gap:12px}
.card{border:1px solid var(--grid);border-radius:8px;padding:12px 14px}.card h3{margin:0;font-size:14px}.card h3::first-letter{text-transform:uppercase}
.card p{margin:2px 0 8px;font-size:12px;color:var(--soft)}.card table{width:100%}.card td{white-space:normal}.card .interval{white-space:nowrap}
table{border-collapse:collapse;font-variant-numeric:tabular-nums}td,th{padding:3px 10px 3px 0;text-align:right;font-size:13px;white-space:nowrap}
td:first-child,th:first-child{text-align:left}tr.line td,tr.line th{border-top:1px solid var(--grid)}
.interval{color:var(--soft);font-size:12px}.scroll{overflow-x:auto}.scroll table{min-width:100%}.scroll .interval{display:block}figure{margin:18px 0;overflow-x:auto}figure svg{width:760px;max-width:100%;height:auto}
pre{background:var(--grid);padding:12px;border-radius:8px;overflow-x:auto;font-size:12.5px}summary{cursor:pointer;margin:8px 0}
.conclusion{font-size:18px;margin:12px 0 16px}a{color:var(--folklore)}
code{font-family:ui-monospace,'DejaVu Sans Mono',monospace}
@media print{body{max-width:none}details{display:none}}
";

/// The start of a page, up to its conclusion.
pub(super) fn opening(name: &str, conclusion: &str) -> String {
    let (name, conclusion) = (escaped(name), escaped(conclusion));
    let plot_style = style::for_page();
    format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>{name} · Folklore</title>\n\
         <meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">\
         <meta name=\"color-scheme\" content=\"light dark\">\n<style>{plot_style}{PAGE_STYLE}</style></head><body>\n\
         <h1>{name}</h1>\n<p class=\"conclusion\">{conclusion}</p>\n"
    )
}

pub(super) fn legend(html: &mut String, columns: &[Column<'_>]) {
    let entry = |it: &Column<'_>| format!("<b class=\"{}-text\">{}</b>: {}", it.class(), escaped(it.name), it.label());
    let _ = writeln!(html, "<p class=\"soft\">{}</p>", columns.iter().map(entry).collect::<Vec<_>>().join(" · "));
}

pub(super) fn verdicts(html: &mut String, verdicts: &[Verdict]) {
    html.push_str("<ul class=\"verdicts\">\n");
    for verdict in verdicts {
        let (class, sign) = if verdict.holds { ("holds", "✓") } else { ("fails", "✗") };
        let (expected, found) = (escaped(&labels::expectation(&verdict.expected)), escaped(&verdict.found));
        let _ = writeln!(html, "<li class=\"{class}\">{sign} {expected}: <span class=\"soft\">{found}</span></li>");
    }
    html.push_str("</ul>\n");
}

/// Opens a table with one column for each arm and baseline.
pub(super) fn table_head(html: &mut String, corner: &str, columns: &[Column<'_>]) {
    let _ = write!(html, "<div class=\"scroll\"><table><tr><th>{}</th>", escaped(corner));
    for column in columns {
        let _ = write!(html, "<th class=\"{}-text\">{}</th>", column.class(), escaped(column.name));
    }
    html.push_str("</tr>\n");
}

/// The page.
pub(super) fn page(study: &StudyResults, setting: &Setting, plots: &[Plot]) -> String {
    let (results, columns) = (&study.results, Column::all(study));
    let mut html = opening(&results.scenario, &conclusion::of_study(study));
    let _ = writeln!(
        html,
        "<p>{}</p>\n<p class=\"soft\">{} · {} · {} of {} seeds</p>",
        escaped(&results.about),
        escaped(&results.program),
        setting.size,
        results.seeds.len(),
        results.seeds_asked,
    );
    legend(&mut html, &columns);
    verdicts(&mut html, &results.verdicts);
    if let Some(cost) = Cost::of(&columns) {
        cost_table(&mut html, &cost);
    }
    html.push_str("<div class=\"cards\">\n");
    HEADLINES.iter().for_each(|name| card(&mut html, &columns, name));
    html.push_str("</div>\n");
    for plot in plots {
        let _ = writeln!(html, "<figure id=\"{}\">{}</figure>", plot.file, plot.svg);
    }
    html.push_str(
        "<p class=\"soft\">Lines are means over the seeds, bands, bars and brackets 95 % intervals (Student's t). All arms of a seed \
         see the same tasks and the same faults, so differences between arms are paired.</p>\n",
    );
    for (name, simulated, real, ratio) in results.real_against_simulated() {
        let (simulated, real) = (value(name, simulated), value(name, real));
        let ratio = ratio.map_or("–".into(), |ratio| with_interval("", &ratio));
        let _ = writeln!(
            html,
            "<p>On real processes, over emulated links (dashed): <code>{name}</code> {real}, simulated {simulated}, ratio {ratio}.</p>"
        );
    }
    table(&mut html, results, &columns);
    differences(&mut html, results, &columns);
    runs(&mut html, results);
    let _ = write!(
        html,
        "<h2>The scenario</h2>\n<p>{}</p>\n<pre>{}</pre>\n</body></html>\n",
        setting.how_to_repeat,
        escaped(&results.file)
    );
    html
}

pub(super) fn with_interval(name: &str, i: &Interval) -> String {
    let mean = value(name, i.mean);
    if i.n < 2 {
        return mean;
    }
    format!("{mean} <span class=\"interval\">[{}, {}]</span>", value(name, i.low), value(name, i.high))
}

fn cost_table(html: &mut String, cost: &Cost<'_>) {
    let _ = writeln!(html, "<h2>{}</h2>\n<div class=\"scroll\"><table>", cost.title());
    for (index, (label, cells)) in cost.table().iter().enumerate() {
        let tag = if index == 0 { "th" } else { "td" };
        let _ = write!(html, "<tr class=\"line\"><{tag}>{label}</{tag}>");
        for cell in cells {
            let _ = write!(html, "<{tag}>{cell}</{tag}>");
        }
        html.push_str("</tr>\n");
    }
    let _ = writeln!(html, "</table></div>\n<p class=\"soft\">{}</p>", cost.method());
}

fn card(html: &mut String, columns: &[Column<'_>], name: &str) {
    let means: Vec<_> = columns.iter().filter_map(|column| Some((column, column.mean(name)?))).collect();
    let (Some(figure), false) = (figures::find(name), means.is_empty()) else { return };
    let (title, about) = (labels::title(name), escaped(figure.about));
    let _ = write!(html, "<div class=\"card\"><h3 title=\"{name}\">{title}</h3><p>{about}</p><table>");
    for (column, interval) in means {
        let (class, label, cell) = (column.class(), escaped(column.name), with_interval(name, interval));
        let _ = write!(html, "<tr><td class=\"{class}-text\">{label}</td><td>{cell}</td></tr>");
    }
    html.push_str("</table></div>\n");
}

/// Opens a metric's row with its title, and its name as scenario files and exports spell it.
fn row_head(html: &mut String, name: &str) {
    let about = escaped(figures::find(name).map_or("", |figure| figure.about));
    let (title, name) = (escaped(&labels::title(name)), escaped(name));
    let _ = write!(html, "<tr class=\"line\"><td title=\"{about}\">{title}<code class=\"interval\">{name}</code></td>");
}

fn table(html: &mut String, results: &Results, columns: &[Column<'_>]) {
    html.push_str("<h2>Figures</h2>\n");
    table_head(html, "figure", columns);
    for name in summary::names(&results.rows) {
        row_head(html, &name);
        for column in columns {
            let cell = column.mean(&name).map_or_else(|| "–".into(), |i| with_interval(&name, i));
            let _ = write!(html, "<td>{cell}</td>");
        }
        html.push_str("</tr>\n");
    }
    html.push_str("</table></div>\n");
}

/// Folklore against the other arms, seed by seed.
fn differences(html: &mut String, results: &Results, columns: &[Column<'_>]) {
    let (own, others): (Vec<&Column<'_>>, Vec<_>) =
        columns.iter().partition(|column| column.name == Arm::Folklore.name());
    let (Some(folklore), false) = (own.first(), others.is_empty()) else { return };
    html.push_str(
        "<h2>Folklore against the other arms, seed by seed</h2>\n<div class=\"scroll\"><table><tr><th>figure</th>",
    );
    for other in &others {
        let _ = write!(html, "<th>difference from {0}</th><th>ratio to {0}</th>", escaped(other.name));
    }
    html.push_str("</tr>\n");
    let compared = |name: &String| figures::find(name).is_some_and(|figure| figure.better != Better::Neither);
    for name in results.names().iter().filter(|name| compared(name)) {
        let cells: Vec<String> = others
            .iter()
            .flat_map(|other| {
                let pairs = folklore.pairs(other, name);
                let difference = Interval::of_differences(&pairs).map(|i| with_interval(name, &i));
                let ratio = Interval::of_ratio(&pairs).map(|i| with_interval("", &i));
                [difference, ratio]
            })
            .map(|cell| cell.unwrap_or_else(|| "–".into()))
            .collect();
        if cells.iter().any(|cell| cell != "–") {
            row_head(html, name);
            let _ = writeln!(html, "<td>{}</td></tr>", cells.join("</td><td>"));
        }
    }
    html.push_str("</table></div>\n");
}

fn runs(html: &mut String, results: &Results) {
    html.push_str("<details><summary>Every run</summary><div class=\"scroll\"><table>");
    html.push_str("<tr><th>seed</th><th>arm</th><th>handled</th><th>digest</th><th>checks</th></tr>\n");
    for row in &results.rows {
        let checks = if row.violations.is_empty() { "hold".into() } else { escaped(&row.violations.join("; ")) };
        let (seed, arm, handled, digest) = (row.seed, row.arm.name(), row.handled, escaped(&row.digest));
        let _ = writeln!(
            html,
            "<tr class=\"line\"><td>{seed}</td><td>{arm}</td><td>{handled}</td><td><code>{digest}</code></td><td>{checks}</td></tr>"
        );
    }
    html.push_str("</table></div></details>\n");
}
