//! The section of `why` that leads from a run's precedents to their cases.

use folklore_api::{GivenPrecedent, PrecedentAnswer, PrecedentCase, RunReport};
use folklore_formats::brief;
use folklore_store::run::one_line;

use super::section;
use crate::cli::words::{count, indent, short_node, with_lines};

/// `None` if the run is not meant to get any.
pub(super) fn given(run: &RunReport) -> Option<String> {
    if run.given_precedents.is_empty() {
        return run.no_precedents.as_ref().map(|reason| section("Precedents", &format!("None. {reason}")));
    }
    let mut lines = Vec::from_iter(run.given_precedents.iter().map(precedent));
    lines.push("'folklore why CASE' shows a case, and 'folklore runs drop CASE' takes it out of the counts.".into());
    Some(section("Precedents", &lines.join("\n")))
}

fn precedent(GivenPrecedent { text, answers }: &GivenPrecedent) -> String {
    let head = if text.is_empty() { "(its words are no longer kept)" } else { text };
    with_lines(head.to_owned(), answers.iter().map(|it| indent(&answer(it), "  ")))
}

fn answer(PrecedentAnswer { field, answer, count: total, cases }: &PrecedentAnswer) -> String {
    let label = match (field.as_str(), answer.as_str()) {
        (_, "") => "An answer".to_owned(),
        ("", _) => answer.clone(),
        _ => format!("{field} = {answer}"),
    };
    let listed = match cases.len() {
        0 => ", of which this site keeps none of the latest".to_owned(),
        shown if shown < *total => format!(", of which {shown} are shown"),
        _ => String::new(),
    };
    let line = |case: &PrecedentCase| {
        let task = brief(&one_line(&case.task));
        format!("  {}  {}  {}  {task} -> {}", case.id, case.at, origin(case), case.answer)
    };
    with_lines(format!("{label} was right in {}{listed}", count(*total as u64, "case")), cases.iter().map(line))
}

fn origin(case: &PrecedentCase) -> String {
    if let Some(site) = &case.site {
        return format!("pooled by {}", short_node(site));
    }
    case.name.as_ref().map_or("imported".to_owned(), |name| format!("run {name}"))
}

/// A case that `why` was asked about.
pub(super) fn case(case: &PrecedentCase) -> String {
    let answer = if case.answer.is_empty() { "unknown" } else { &case.answer };
    let mut lines = vec![format!("Task: {}", case.task), format!("Right answer: {answer}")];
    lines.extend(case.imported.map(|at| format!("It is from the import of {at}: see 'folklore import --list'.")));
    if let (Some(name), Some(_)) = (&case.name, &case.run) {
        lines.push(format!("Its run is still stored, as {name}. A new grade of that run changes the case."));
    }
    lines.push(format!("To take it out of the counts: folklore runs drop {}", case.id));
    with_lines(format!("Case {} for precedents: {}, {}", case.id, origin(case), case.at), lines)
}
