//! The texts of a run that show which of its words are the application's, and which the caller's.

use std::collections::BTreeSet;

use folklore_store::run::Step;

use super::{judgement::WordJudgement, placeholder, render::without_markers, text::unescape};

/// The texts that a vocabulary is made from, once the lesson's bank and so its operator are known.
#[derive(Debug, Default, Clone)]
pub(super) struct Sources {
    pub tasks: Vec<String>,
    pub steps: Vec<Step>,
    /// For each task, the number of steps up to the end of its run.
    pub run_ends: Vec<usize>,
    /// Whether a word that unlike tasks share may be the environment's, although it looks like an id or a name.
    pub allows_shared_words: bool,
    /// Whether the lesson is given for any task. No clearance then covers a number that has stood for an account.
    pub is_for_any_task: bool,
    pub correction: String,
    pub judgement: WordJudgement,
    /// Whether a grader has judged the run, with or without a correction.
    pub is_graded: bool,
    /// Whether it is a graded run in which no customer spoke.
    pub is_program: bool,
    /// Texts that the bank's readers have already.
    pub published: Vec<String>,
}

impl Sources {
    pub fn add_run(&mut self, task: &str, steps: impl IntoIterator<Item = Step>) {
        self.tasks.push(task.to_owned());
        self.steps.extend(steps);
        self.run_ends.push(self.steps.len());
    }

    /// Each task with its steps.
    pub fn runs(&self) -> impl Iterator<Item = (&str, &[Step])> {
        let ranges = [&0].into_iter().chain(&self.run_ends).zip(&self.run_ends);
        self.tasks.iter().zip(ranges).map(|(task, (start, end))| (task.as_str(), &self.steps[*start..*end]))
    }

    /// What the agent said and did.
    pub fn agents_texts(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().flat_map(|step| [&step.think, step.words().unwrap_or(&step.action)])
    }
}

/// What a run shows of its caller's data. All in lower case.
#[derive(Debug, Default, Clone)]
pub(super) struct RunData {
    /// The proper names outside the documentation.
    pub names: BTreeSet<String>,
    /// The values of fields, other than the names of tools.
    pub values: BTreeSet<String>,
    /// Whether the agent called a tool other than the documentation, or should have.
    pub has_records: bool,
}

/// A text without JSON escapes, in which every value that is already redacted is `<>`.
pub(super) fn plain(text: &str) -> String {
    placeholder::replace_all(&without_markers(&unescape(&unescape(text))), "<>").to_string()
}
