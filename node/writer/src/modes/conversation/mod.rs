//! Reflection on one conversation, or on the attempts at one task. It writes up to three short lessons.
//!
//! It takes every run that no other mode takes, such as a coding agent's, and all runs where `induction.window` is 1.

mod check;
mod lessons;
pub(crate) mod prompt;
mod runs;

use super::Mode;
use crate::commit::Commits;

struct Conversation;

impl Commits for Conversation {}

pub(super) const MODE: Mode = Mode {
    runs: &Conversation,
    lessons: &Conversation,
    prompts: &Conversation,
    checks: &Conversation,
    commits: &Conversation,
};
