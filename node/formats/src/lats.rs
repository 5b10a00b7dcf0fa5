//! Language Agent Tree Search on programming tasks: JSON lines of `{name, prompt, implementations[], test_feedback[],
//! reflections[], solution, is_solved?, acc}`.
//!
//! The label is `is_solved`; `acc` is a running average over all rows. Rows without `is_solved` are skipped, because
//! they ended on the first attempt, which the file does not record. The steps are the implementations with their test
//! feedback. Reflections are placed between them, as they cannot be matched to individual implementations.

use super::{prelude::*, value::programming_task};

pub(super) const FORMAT: Format = Format {
    name: "lats",
    shape: "JSON lines of {name, prompt, implementations, test_feedback, reflections, is_solved, acc}",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["name", "prompt"]) && item.any(&["implementations", "acc"])),
    read: Read::Run(parse),
};

/// Reflections kept of a row: a search of a hundred nodes says the same thing a hundred times.
const MAX_REFLECTIONS: usize = 16;

/// What the search writes where a node has no reflection of its own.
const PLACEHOLDER: &str = "MCTS reflections";

#[derive(Deserialize)]
struct Row {
    name: String,
    prompt: String,
    #[serde(default)]
    implementations: Vec<String>,
    #[serde(default)]
    test_feedback: Vec<String>,
    #[serde(default)]
    reflections: Vec<String>,
    solution: Option<String>,
    is_solved: Option<bool>,
}

fn parse(bytes: &[u8], _file: &str) -> Parsed<Run> {
    let row: Row = decode(bytes)?;
    if row.is_solved.is_none() {
        return Err(ItemError::Unsolved(row.name));
    }
    let mut feedback = row.test_feedback.into_iter();
    let mut attempts: Vec<Step> = row
        .implementations
        .into_iter()
        .map(|code| Step { action: code, observation: feedback.next().unwrap_or_default(), ..Step::default() })
        .collect();
    if let Some(solution) = row.solution.filter(|code| !attempts.iter().any(|step| step.action == *code)) {
        attempts.push(Step { action: solution, ..Step::default() });
    }
    let mut distinct: Vec<&str> = Vec::new();
    for reflection in row.reflections.iter().map(|text| text.trim()) {
        if !reflection.is_empty() && reflection != PLACEHOLDER && !distinct.contains(&reflection) {
            distinct.push(reflection);
        }
    }
    let more = distinct.len().saturating_sub(MAX_REFLECTIONS);
    let thoughts = distinct.into_iter().take(MAX_REFLECTIONS);
    let mut thoughts: Vec<Step> = thoughts.map(|text| Step { think: text.to_owned(), ..Step::default() }).collect();
    if more > 0 {
        thoughts.push(Step { observation: format!("[… {more} reflections elided …]"), ..Step::default() });
    }
    let last = attempts.pop();
    let steps: Vec<Step> = attempts.into_iter().chain(thoughts).chain(last).collect();
    if steps.is_empty() {
        return Err(ItemError::NoImplementations(row.name));
    }
    Ok(Run {
        task_key: row.name,
        task: programming_task(&row.prompt),
        domain: "coding".into(),
        agent: "LATS".into(),
        steps,
        outcome: judged(row.is_solved, "lats is_solved"),
        ..Run::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_running_rate_is_no_label() {
        let error = parse(br#"{"name":"h/1","prompt":"p","acc":1.0}"#, "").unwrap_err().to_string();
        assert!(error.contains("h/1 has no is_solved"), "{error}");
        let run = parse(
            br#"{"name":"h/1","prompt":"p","acc":1.0,"is_solved":false,"implementations":["a","b"],"test_feedback":["bad","worse"],
            "reflections":["r","MCTS reflections","r","q"],"solution":"b"}"#,
            "",
        )
        .unwrap();
        assert_eq!(run.outcome.status, RunStatus::Failure);
        let got: Vec<_> = run.steps.iter().map(|s| format!("{}{}{}", s.think, s.action, s.observation)).collect();
        assert_eq!(got, ["abad", "r", "q", "bworse"]);
    }
}
