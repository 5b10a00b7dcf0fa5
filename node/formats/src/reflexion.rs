//! Reflexion logs of environment trials and programming tasks.
//!
//! A trial file is an array of `{name: "env_0", memory[reflections], is_success}`, with one row per environment. A
//! programming log is JSON lines of `{name, prompt, test, solution, is_solved, reflections[]?}`.
//!
//! Each row is a run, labelled by `is_success` or `is_solved`. Its steps are the reflections and the final solution, if
//! present. Each reflection also becomes a lesson. Rows do not identify their benchmark or trial, so the file name
//! distinguishes them.

use super::{prelude::*, value::programming_task};
use folklore_protocol::Outcome;

pub(super) const FORMAT: Format = Format {
    name: "reflexion",
    shape: "{name, memory[reflections], is_success} a trial, or {name, prompt, solution, reflections, is_solved} a task",
    gives: Gives::Both,
    from_description: false,
    detect: Detect::Fields(|item| {
        (item.all(&["name", "memory", "is_success"]) || item.all(&["name", "prompt", "is_solved", "solution"]))
            && !item.any(&["implementations"])
    }),
    read: Read::Several(parse),
};

#[derive(Deserialize)]
struct Row {
    name: String,
    memory: Option<Vec<String>>,
    reflections: Option<Vec<String>>,
    prompt: Option<String>,
    solution: Option<String>,
    is_success: Option<bool>,
    is_solved: Option<bool>,
}

fn parse(bytes: &[u8], file: &str, parts: &mut Parts) -> Parsed {
    let row: Row = decode(bytes)?;
    if row.name.trim().is_empty() {
        return Err("its name is empty".into());
    }
    let is_trial = row.prompt.is_none();
    let (series, trial) = series(file);
    let by_itself = row.reflections.is_none() && row.memory.is_none();
    let reflections = row.memory.or(row.reflections).unwrap_or_default();
    let verdict = row.is_success.or(row.is_solved);
    let judge = if row.is_success.is_some() { "reflexion is_success" } else { "reflexion is_solved" };
    let task = row.prompt.as_deref().map(programming_task).unwrap_or_default();
    let task_key = if is_trial { format!("reflexion/{series}/{}", row.name) } else { row.name.clone() };
    let benchmark = ["alfworld", "webshop", "hotpotqa"].into_iter().find(|known| series.contains(known));
    let domain = if is_trial { benchmark.unwrap_or_default() } else { "coding" };
    for (at, reflection) in reflections.iter().enumerate().filter(|(_, text)| !text.trim().is_empty()) {
        // A reflection is written after a failed trial, whatever the result of the last one.
        let kind = LessonKind::Pitfall;
        let outcome = Some((Outcome::Failure, judge));
        let lesson =
            RawLesson { kind, content: reflection.clone(), task: &task, domain, outcome, ..RawLesson::default() };
        parts.lesson(format!("reflection {}", at + 1), lesson);
    }
    // Each trial that failed left a reflection.
    let failed = u32::try_from(reflections.len()).unwrap_or(u32::MAX);
    let counted = if verdict == Some(false) { failed.saturating_sub(1) } else { failed };
    let mut steps: Vec<Step> =
        reflections.into_iter().map(|reflection| Step { think: reflection, ..Step::default() }).collect();
    if let Some(solution) = row.solution.filter(|solution| !solution.trim().is_empty()) {
        steps.push(Step { action: solution, ..Step::default() });
    }
    let agent = if by_itself { "single attempt" } else { "Reflexion" }.to_owned();
    let attempt = if by_itself { None } else { trial.or(Some(counted)) };
    let outcome = judged(verdict, judge);
    parts.run("", Run { task_key, task, domain: domain.into(), agent, attempt, steps, outcome, ..Run::default() });
    Ok(())
}

/// The series of trials that a file belongs to and the trial's number, from a name like `run_trial_3.json`.
fn series(file: &str) -> (&str, Option<u32>) {
    let stem = file.rsplit_once('.').map_or(file, |(stem, _)| stem);
    match stem.rsplit_once("trial_") {
        Some((series, number)) if number.parse::<u32>().is_ok() => (series.trim_end_matches('_'), number.parse().ok()),
        _ => (stem, None),
    }
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};

    fn read(row: &str, file: &str) -> (Vec<Run>, usize) {
        let mut parts = Parts::default();
        parse(row.as_bytes(), file, &mut parts).unwrap();
        let lessons = parts.0.iter().filter(|(_, part)| matches!(part, Part::Lesson(..))).count();
        let runs = parts.0.into_iter().filter_map(|(_, part)| match part {
            Part::Run(run) => Some(*run),
            _ => None,
        });
        (runs.collect(), lessons)
    }

    #[test]
    fn a_trial_and_the_next_are_two_attempts_at_one_task() {
        let (failed, lessons) =
            read(r#"{"name":"env_2","memory":[" I took the wrong plate. "],"is_success":false}"#, "alf_trial_1.json");
        let (solved, _) =
            read(r#"{"name":"env_2","memory":[" I took the wrong plate. "],"is_success":true}"#, "alf_trial_2.json");
        assert_eq!((failed[0].task_key.as_str(), lessons), ("reflexion/alf/env_2", 1));
        assert_eq!(failed[0].task_key, solved[0].task_key);
        assert_ne!(failed[0].digest(), solved[0].digest());
        assert_eq!((failed[0].outcome.status, solved[0].outcome.status), (RunStatus::Failure, RunStatus::Success));
        let (renamed, _) = read(r#"{"name":"env_2","memory":["a","b"],"is_success":false}"#, "x.json");
        assert_eq!(renamed[0].attempt, Some(1));
    }

    #[test]
    fn a_programming_task_keeps_its_reflections_and_its_solution() {
        let (runs, lessons) = read(
            r#"{"name":"mbpp_1_f","prompt":"def f():","test":"t","solution":"def f(): pass","is_solved":false,"reflections":["It ignores 0."]}"#,
            "x.jsonl",
        );
        assert_eq!((runs[0].task_key.as_str(), runs[0].steps.len(), lessons), ("mbpp_1_f", 2, 1));
        let (runs, lessons) = read(r#"{"name":"mbpp_1_f","prompt":"def f():","solution":"s","is_solved":true}"#, "x");
        assert_eq!((runs[0].agent.as_str(), runs[0].attempt, lessons), ("single attempt", None, 0));
    }
}
