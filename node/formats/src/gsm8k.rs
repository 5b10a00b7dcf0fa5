//! GSM8K: imports Socratic answers as procedures and model solutions as runs.
//!
//! A Socratic line is `{question, answer}`. The answer has `subquestion ** step` lines, each a procedure, and a final
//! `#### n`. A solutions line is `{question, ground_truth, <model>: {is_correct, solution}, ...}`, with one run per
//! model, labelled by `is_correct`. The question text identifies the task in both files. An annotation such as
//! `<<9*2=18>>` becomes a calculator call.

use super::{arguments::call_text, prelude::*};
use serde_json::{Map, json};

pub(super) const SOCRATIC: Format = Format {
    name: "gsm8k-socratic",
    shape: "JSON lines of {question, answer}, the answer in lines 'subquestion ** step' and '#### n'; procedures",
    gives: Gives::Lessons,
    from_description: false,
    detect: Detect::Fields(is_socratic),
    read: Read::Several(socratic),
};

pub(super) const SOLUTIONS: Format = Format {
    name: "gsm8k-solutions",
    shape: "JSON lines of {question, ground_truth, <model>: {is_correct, solution}}, a run a model",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(is_solutions),
    read: Read::Several(solutions),
};

#[derive(Deserialize)]
struct Pair {
    question: String,
    answer: String,
}

/// Plain questions and answers are a [table](crate::table).
fn is_socratic(item: &Fields<'_>) -> bool {
    item.0.len() == 2 && item.all(&["question"]) && item.raw("answer").is_some_and(|answer| answer.contains(" ** "))
}

fn socratic(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let Pair { question, answer } = decode(bytes)?;
    let mut any = false;
    for (at, line) in
        answer.lines().enumerate().filter(|(_, line)| !line.trim().is_empty() && !line.starts_with("####"))
    {
        let Some((subquestion, routine)) = line.split_once(" ** ") else {
            if any {
                parts.skip(format!("step {}", at + 1), "it is no 'subquestion ** step'");
            }
            continue;
        };
        any = true;
        let when = format!("In a problem like: {}", question.trim());
        let lesson = RawLesson {
            kind: LessonKind::Procedure,
            title: subquestion,
            applies_when: &when,
            content: routine.to_owned(),
            task: subquestion,
            domain: "math",
            tags: vec!["gsm8k".to_owned()],
            outcome: None,
        };
        parts.lesson(format!("step {}", at + 1), lesson);
    }
    if any { Ok(()) } else { Err("no line of its answer is 'subquestion ** step'".into()) }
}

fn is_solutions(item: &Fields<'_>) -> bool {
    let models = item.0.keys().any(|name| name.ends_with("_finetuning") || name.ends_with("_verification"));
    item.all(&["question", "ground_truth"]) && models
}

#[derive(Deserialize)]
struct Solution {
    solution: String,
    is_correct: Option<bool>,
}

fn solutions(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let row: Map<String, Value> = decode(bytes)?;
    let question = row.get("question").and_then(Value::as_str).ok_or("it has no question")?;
    for (model, value) in row.iter().filter(|(_, value)| value.get("solution").is_some()) {
        let run = Solution::deserialize(value).map(|Solution { solution, is_correct }| Run {
            domain: "math".into(),
            agent: model.clone(),
            outcome: judged(is_correct, "gsm8k is_correct"),
            ..new_run(question.to_owned(), solution.lines().flat_map(steps).collect())
        });
        parts.add(model, run.map_err(ItemError::Json));
    }
    Ok(())
}

/// The steps of one line of a solution: its calculations, the line being the thought of the first.
fn steps(line: &str) -> Vec<Step> {
    let line = line.trim();
    if line.is_empty() {
        return Vec::new();
    }
    if let Some(answer) = line.strip_prefix("####").or_else(|| line.strip_prefix("A: ")) {
        return vec![Step::message(answer.trim())];
    }
    let mut steps: Vec<Step> = Vec::new();
    for piece in line.split("<<").skip(1) {
        let Some((expression, result)) = piece.split_once(">>").and_then(|(inside, _)| inside.rsplit_once('=')) else {
            continue;
        };
        let think = if steps.is_empty() { line.to_owned() } else { String::new() };
        let action = call_text("calculate", &json!({ "expression": expression.trim() }));
        steps.push(Step { think, action, observation: result.trim().to_owned() });
    }
    if steps.is_empty() {
        steps.push(Step { think: line.to_owned(), ..Step::default() });
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};

    #[test]
    fn subquestions_become_procedures() {
        let mut parts = Parts::default();
        let line = json!({"question": "Eggs?", "answer": "How many sold? ** She sells 16 - 3 = <<16-3=13>>13.\nHow much? ** 13 * 2 = <<13*2=26>>26\n#### 26"});
        socratic(line.to_string().as_bytes(), "", &mut parts).unwrap();
        assert_eq!(parts.0.len(), 2);
        let (name, Part::Lesson(fields, evidence)) = &parts.0[1] else { panic!() };
        assert_eq!((name.as_str(), fields.kind, fields.task.as_str()), ("step 2", LessonKind::Procedure, "How much?"));
        assert_eq!((fields.content.as_str(), evidence.induced_by.as_str()), ("13 * 2 = <<13*2=26>>26", "imported"));
        let plain = br#"{"question":"Capital of France?","answer":"Paris"}"#;
        assert!(socratic(plain, "", &mut parts).unwrap_err().to_string().contains("subquestion ** step"));
    }

    #[test]
    fn calculations_are_steps_and_models_are_runs() {
        let mut parts = Parts::default();
        let line = json!({"question": "Eggs?", "ground_truth": "x", "6b_finetuning": {"is_correct": false, "solution": "She eats 3 + 4 = <<3+4=7>>7.\nThen nothing.\n#### 7"},
            "175b_verification": {"is_correct": "yes", "solution": "x"}});
        solutions(line.to_string().as_bytes(), "", &mut parts).unwrap();
        let Some((_, Part::Run(run))) = parts.0.iter().find(|(name, _)| name == "6b_finetuning") else { panic!() };
        assert_eq!((run.steps.len(), run.outcome.status), (3, RunStatus::Failure));
        assert_eq!(
            (run.steps[0].action.as_str(), run.steps[0].observation.as_str()),
            ("calculate {\"expression\":\"3+4\"}", "7")
        );
        assert!(matches!(&parts.0[0], (name, Part::Skipped(_)) if name == "175b_verification"));
    }
}
