//! The writer's modes, one for each kind of learning.
//!
//! | mode | reads | writes |
//! | --- | --- | --- |
//! | [`conversation`] | one conversation, or the attempts at one task | short lessons |
//! | [`rules`] | many graded decisions of one agent | a rule for each subject |
//! | [`playbook`] | many runs of one agent with tools, and all feedback on them | its playbook, checks and routines |
//! | [`induction`] | a stored run, or some of one task | ReasoningBank's lessons, verdicts and procedures |
//!
//! The worker runs any of them as a `LoadedJob`. The first three are *reflections*:
//! the writer also sees the current lessons, and changes them. They share that job, and a [`Mode`] has what differs.
//!
//! To add a mode, give it a folder here and a place in [`BY_PRECEDENCE`]. It may take any of its parts from another.

pub(crate) mod conversation;
pub(crate) mod induction;
pub(crate) mod playbook;
pub(crate) mod rules;

use folklore_model_jobs::Induction;
use folklore_run_log::CaseSource;

pub(crate) use self::playbook::is_valid_edit;
use super::{
    commit::Commits,
    evidence::Habit,
    input::JobInput,
    known::LessonSelection,
    reflection::{Checks, Prompts},
    run_selection::RunSelection,
};

/// What a kind of reflection supplies for each step of its job.
pub(crate) struct Mode {
    pub runs: &'static dyn RunSelection,
    pub lessons: &'static dyn LessonSelection,
    pub prompts: &'static dyn Prompts,
    pub checks: &'static dyn Checks,
    pub commits: &'static dyn Commits,
}

/// The modes that take only some runs. [`conversation`] gets the others.
const BY_PRECEDENCE: [&Mode; 2] = [&playbook::MODE, &rules::MODE];

pub(crate) fn of_run(settings: &Induction, source: &CaseSource) -> &'static Mode {
    BY_PRECEDENCE.into_iter().find(|mode| mode.runs.takes(settings, source)).unwrap_or(&conversation::MODE)
}

pub(crate) fn of_job(settings: &Induction, input: &JobInput) -> &'static Mode {
    BY_PRECEDENCE.into_iter().find(|mode| mode.runs.reads(settings, input)).unwrap_or(&conversation::MODE)
}

/// The mode that puts a run on its own track, if any does.
pub(crate) fn claiming(settings: &Induction, run: &JobInput, habit: Habit) -> Option<&'static Mode> {
    BY_PRECEDENCE.into_iter().find(|mode| mode.runs.claims(settings, run, habit))
}
