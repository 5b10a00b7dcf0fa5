//! Notes what stands out in a run: its errors, a loop, a missing answer, a failed routine, and its set of tools.
//!
//! A signal is a kind and a hash. Runs are compared by their signals to decide what is read, and when. The signals are
//! stored with the runs, so a change to a hash makes every known error look new once.

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::failure;
use folklore_model_jobs::{has_obstacle, is_bare_message, is_refusal};
use folklore_protocol::Outcome;
use folklore_store::run::Step;

use crate::{input::JobInput, lesson_writer::short_hash};

/// So many equal calls with equal results are a loop.
const MIN_REPEATS: usize = 3;
const MAX_SIGNALS: usize = 32;
/// With these words, a last message may admit that the task is not done. That only brings its run forward.
const GIVING_UP: [&str; 7] = ["unable to", "not able to", "could not", "couldn't", "cannot", "can't", "give up"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A call has failed.
    Error,
    /// The run has looped or given up.
    Stuck,
    Tools,
    /// A version of a routine has failed.
    Routine,
    /// That version is now suspended.
    Suspension,
}

impl Kind {
    /// The kinds that show a change once a new signal recurs. A suspension does at once.
    pub const RECURRING: [Self; 4] = [Self::Error, Self::Stuck, Self::Tools, Self::Routine];

    fn prefix(self) -> &'static str {
        match self {
            Self::Error => "error:",
            Self::Stuck => "stuck:",
            Self::Tools => "tools:",
            Self::Routine => "routine:",
            Self::Suspension => "suspension:",
        }
    }

    pub fn signal(self, text: &str) -> String {
        format!("{}{}", self.prefix(), short_hash(text))
    }

    /// The signals of this kind.
    pub fn among(self, signals: &[String]) -> impl Iterator<Item = &String> {
        signals.iter().filter(move |signal| signal.starts_with(self.prefix()))
    }
}

/// The signal of a run in which any script has not returned. A renamed button stops scripts with other words in each
/// task, and fails no routine, because the model's next script works.
pub(super) fn stopped_script() -> String {
    Kind::Error.signal("a stopped script")
}

/// `tools` has all definitions that the run was offered.
pub(super) fn of(run: &JobInput, tools: &BTreeMap<String, String>) -> Vec<String> {
    let steps = &run.transcript.steps;
    let mut signals = BTreeSet::new();
    let has_obstacle = has_obstacle(steps);
    let mut repeats = BTreeMap::<(&str, &str), usize>::new();
    for call in steps.iter().filter(|step| step.is_call()) {
        let tool = call.action.split([' ', '(']).next().unwrap_or_default();
        if let Some(error) = error_of(call, has_obstacle) {
            // One tool may call many addresses, which all fail with the same words.
            let address = call.action.split(['"', ' ', '?']).find(|word| word.contains('/')).unwrap_or_default();
            signals.insert(Kind::Error.signal(&format!("{tool} {error}")));
            signals.insert(Kind::Error.signal(&format!("{tool} {error} {}", without_numbers(address))));
        }
        let count = repeats.entry((&call.action, &call.observation)).or_default();
        *count += 1;
        if *count == MIN_REPEATS {
            signals.insert(Kind::Stuck.signal(tool));
        }
    }
    let mut signals = Vec::from_iter(signals.into_iter().take(MAX_SIGNALS));
    if run.source.has_stopped_script {
        signals.push(stopped_script());
    }
    if run.grade.outcome != Outcome::Success && run.transcript.last_words().is_none_or(gives_up) {
        signals.push(Kind::Stuck.signal("the end"));
    }
    for routine in &run.source.failed_routines {
        signals.push(Kind::Routine.signal(&routine.key.to_string()));
        if routine.keeps_failing {
            signals.push(Kind::Suspension.signal(&routine.key.to_string()));
        }
    }
    if !tools.is_empty() {
        signals.push(Kind::Tools.signal(&tools.values().map(|it| without_numbers(it)).collect::<String>()));
    }
    signals
}

/// What identifies the error of a call. A refusal in plain words counts only in a run that `has_obstacle`.
fn error_of(call: &Step, has_obstacle: bool) -> Option<String> {
    if let Some(error) = failure(&call.action, &call.observation) {
        return Some(error.tag());
    }
    let is_refused =
        call.status().is_failure() || (is_bare_message(&call.observation) && is_refusal(&call.observation));
    (has_obstacle && is_refused).then(|| without_numbers(&call.observation))
}

fn gives_up(last_words: &str) -> bool {
    let words = last_words.to_lowercase();
    GIVING_UP.iter().any(|phrase| words.contains(phrase))
}

/// The words of a text that have no digit.
fn without_numbers(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
    words.filter(|word| !word.contains(char::is_numeric)).collect::<Vec<_>>().join(" ")
}
