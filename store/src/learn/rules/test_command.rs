//! From a solved coding task: the project's own test runner. The patch itself is no advice for another task.

use crate::learn::draft::Advice;
use crate::learn::moves::{Move, went_through};
use crate::run::Run;
use folklore_protocol::lesson::LessonKind;

/// Names the test runner script that a successful run of a known repository used.
///
/// The lesson cites no step, so that every run of the repository yields the same lesson id.
pub(super) fn advice(run: &Run) -> Option<Advice> {
    let project = run.tags.iter().find(|tag| run.task_key.contains(tag.as_str()))?;
    let passed = run.steps.iter().rev().filter(|step| !step.observation.is_empty() && went_through(step));
    let (runner, script) = passed
        .filter(|step| matches!(Move::of(&step.action), Move::Command(_)))
        .find_map(|step| runner(&step.action))?;
    // A script that the agent wrote or changed is not there for the next task.
    let is_written = |line: &str| {
        let before = line.split_once(script).map_or("", |(before, _)| before);
        [">", "create ", "tee ", "cp ", "mv ", "sed -i", "{\""].iter().any(|writer| before.contains(writer))
    };
    if run.steps.iter().flat_map(|step| step.action.lines()).any(is_written) {
        return None;
    }
    Some(Advice {
        kind: LessonKind::Strategy,
        title: format!("In {project}, run tests with {runner}"),
        condition: format!("Running the tests of {project}."),
        lines: vec![format!(
            "To run tests in {project}, use its own runner: `{runner}`, followed by the tests to run."
        )],
        evidence: Vec::new(),
        tags: Vec::new(),
        topic: Some(format!("Run the tests of {project}")),
    })
}

/// A simple command up to its test runner script, and that script's path.
fn runner(command: &str) -> Option<(String, &str)> {
    const NAMES: [&str; 5] = ["test", "tests", "runtest", "runtests", "testrunner"];
    const INTERPRETERS: [&str; 7] = ["python", "python3", "sh", "bash", "node", "ruby", "php"];
    // In a pipeline or list, the exit code may be another command's.
    if command.contains(['\n', '|', ';', '&', '`']) {
        return None;
    }
    let words: Vec<&str> = command.split_whitespace().collect();
    let at = words.iter().position(|word| !word.contains('=') && !INTERPRETERS.contains(word))?;
    let script = words[at].trim_start_matches("./");
    let name = script.rsplit('/').next()?.split('.').next()?.replace(['_', '-'], "");
    // Settings and flags that the run needed cannot be told from those of its task.
    let targets = &words[at + 1..];
    let is_plain = !targets.is_empty() && targets.iter().all(|word| !word.starts_with('-'));
    let is_runner = NAMES.contains(&name.as_str()) && words[at].contains(['/', '.']) && !script.starts_with('/');
    (is_runner && is_plain).then(|| (words[..=at].join(" "), script))
}
