//! Finds the part of a later action that tries again what a failed action tried.
//!
//! Every search for a retry goes through [`Goal::retry_in`]. The callers differ only in which other commands they accept
//! as a retry: the rules accept a copy of the agent's script, and episodes accept a command with most of the same words.

use crate::action::{Action, Call};
use crate::goal::{failed_command, is_unrecognized, same_call, same_command};
use crate::shell::Command;

/// What a failed action tried.
#[derive(Clone, Copy)]
pub(crate) enum Goal<'a> {
    Call(&'a Call),
    /// The command of a script that produced the error.
    Command(&'a Command),
}

/// A failed call or command, and a later one with the same goal.
#[derive(Clone, Copy)]
pub(crate) enum Retry<'a> {
    Call { failed: &'a Call, later: &'a Call },
    Command { failed: &'a Command, later: &'a Command },
}

/// Whether `later` tries again what `failed` tried, perhaps in another way.
pub fn same_goal(failed: &str, later: &str) -> bool {
    Retry::find(&Action::parse(failed), &Action::parse(later)).is_some()
}

impl<'a> Goal<'a> {
    /// `error` is the line that `failed` failed with, or empty if that is not known. A message has no goal.
    pub fn of(failed: &'a Action, error: &str) -> Option<Self> {
        match failed {
            Action::Call(call) => Some(Self::Call(call)),
            _ => failed_command(failed.commands(), error).map(Self::Command),
        }
    }

    pub fn command(self) -> Option<&'a Command> {
        match self {
            Self::Call(_) => None,
            Self::Command(command) => Some(command),
        }
    }

    /// The call of `later`, or its last command, that has this goal or that `also_accepts` the failed command with.
    pub fn retry_in(
        self,
        later: &'a Action,
        error: &str,
        also_accepts: impl Fn(&Command, &Command) -> bool,
    ) -> Option<Retry<'a>> {
        match (self, later) {
            (Self::Call(failed), Action::Call(later)) => {
                same_call(failed, later, error).then_some(Retry::Call { failed, later })
            }
            (Self::Call(_), _) => None,
            (Self::Command(failed), _) => {
                let is_retry = |later: &&Command| same_command(failed, later, error) || also_accepts(failed, later);
                later.commands().iter().rfind(is_retry).map(|later| Retry::Command { failed, later })
            }
        }
    }

    /// The last command of `later` that repeats the failed command word for word.
    pub fn repetition_in(self, later: &'a Action) -> Option<Retry<'a>> {
        let failed = self.command()?;
        let later = later.commands().iter().rfind(|later| later.is_repetition_of(failed))?;
        Some(Retry::Command { failed, later })
    }
}

impl<'a> Retry<'a> {
    /// The retry of `failed` in `later`, for a caller that does not know the error.
    pub fn find(failed: &'a Action, later: &'a Action) -> Option<Self> {
        Goal::of(failed, "")?.retry_in(later, "", |_, _| false)
    }

    /// The later command. `None` for a tool call.
    pub fn command(self) -> Option<&'a Command> {
        match self {
            Self::Call { .. } => None,
            Self::Command { later, .. } => Some(later),
        }
    }

    /// Whether the retry, in a step without a visible error, shows that `error` is gone.
    ///
    /// Its exit status shows that. If the status is hidden, only the same redirections and filters that displayed the
    /// error can show that it is gone, and only if nothing in the output `is_doubtful`.
    pub fn is_conclusive(self, error: &str, is_doubtful: bool) -> bool {
        let Self::Command { failed, later } = self else { return true };
        // The status of a pipeline is that of its filter.
        let has_status = !later.hides_status || is_error_of_filter(failed, error);
        let has_same_view = failed.hides_status && failed.view == later.view;
        has_status || has_same_view && !is_doubtful
    }
}

/// Whether `error` comes from a later stage of the command's pipeline.
pub(crate) fn is_error_of_filter(command: &Command, error: &str) -> bool {
    let reporter = error.split([':', '：']).next();
    command.filters().any(|program| Some(program) == reporter || is_unrecognized(program, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_has_the_goal_of_the_failed_action() {
        for (failed, later, is_retry) in [
            ("cc area.c", "cd src && cc area.c -lm", true),
            ("git push", "git pull", false),
            (r#"get_order {"id":"7"}"#, r#"get_order {"id":"8"}"#, true),
            (r#"get_order {"id":"7"}"#, "make", false),
            ("make", r#"get_order {"id":"7"}"#, false),
            ("respond: Done.", "respond: Done.", false),
        ] {
            assert_eq!(same_goal(failed, later), is_retry, "{failed} / {later}");
        }
    }

    #[test]
    fn a_caller_can_accept_further_commands() {
        let (failed, later) = (Action::parse("git push"), Action::parse("git pull"));
        let retry = Goal::of(&failed, "").unwrap().retry_in(&later, "", |_, _| true).unwrap();
        assert_eq!(retry.command().unwrap().words, ["git", "pull"]);
    }
}
