//! One step of a run, and the prefixes that give its kind and status.
//!
//! A step is stored as three texts, so its kind and status are part of those texts. Only this module reads and writes
//! the prefixes. Their spelling is fixed, because stored runs and their digests contain them.
//!
//! | text | starts with | meaning |
//! | --- | --- | --- |
//! | action | `respond:` | [`StepKind::Message`] |
//! | observation | `<returncode>N</returncode>` | [`StepStatus::Exited`] |
//! | observation | `[still running]` | [`StepStatus::Running`] |

const MESSAGE_PREFIX: &str = "respond:";
const EXIT_CODE_START: &str = "<returncode>";
const EXIT_CODE_END: &str = "</returncode>";
const RUNNING_PREFIX: &str = "[still running]";

/// The action of a step that holds only a prompt of the user: a message without words.
pub const PROMPT_ACTION: &str = MESSAGE_PREFIX;

/// One step of a run.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Step<'a> {
    /// The agent's reasoning. May be empty.
    pub think: &'a str,
    /// A shell command, `tool {json}`, or `respond: words`.
    pub action: &'a str,
    /// The result. After `respond:` it is the user's next turn.
    pub observation: &'a str,
}

impl<'a> Step<'a> {
    /// A step from its three texts.
    pub fn new(think: &'a str, action: &'a str, observation: &'a str) -> Self {
        Self { think, action, observation }
    }
}

/// What the agent did in a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum StepKind {
    /// It ran a command or called a tool. The observation is the output.
    Call,
    /// It wrote to the user. The observation is the user's next turn.
    Message,
    /// It only thought, or its call never ran.
    Empty,
}

impl StepKind {
    /// The kind of the step that has this action. White space is not skipped.
    pub fn of(action: &str) -> Self {
        if action.is_empty() {
            Self::Empty
        } else if action.starts_with(MESSAGE_PREFIX) {
            Self::Message
        } else {
            Self::Call
        }
    }
}

/// How a call ended, according to the start of its observation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum StepStatus {
    /// The call succeeded, or the client reported no status.
    Unmarked,
    /// The call exited with this code, which is `None` if it is not a number. Only other programs write a code of 0.
    Exited(Option<i64>),
    /// The call was never seen to exit.
    Running,
}

impl StepStatus {
    /// The status of the step that has this observation. White space is not skipped.
    pub fn of(observation: &str) -> Self {
        if let Some(rest) = observation.strip_prefix(EXIT_CODE_START) {
            Self::Exited(rest.split_once('<').and_then(|(code, _)| code.trim().parse().ok()))
        } else if observation.starts_with(RUNNING_PREFIX) {
            Self::Running
        } else {
            Self::Unmarked
        }
    }

    /// Whether an exit code was recorded, whatever its value.
    pub fn has_exit_code(self) -> bool {
        matches!(self, Self::Exited(_))
    }

    /// Whether the exit code is a number other than 0.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Exited(Some(code)) if code != 0)
    }
}

/// The action of a message to the user.
pub fn message_action(words: &str) -> String {
    format!("{MESSAGE_PREFIX} {words}")
}

/// The words of a message to the user, which may be empty. `None` for any other action.
pub fn message_words(action: &str) -> Option<&str> {
    action.strip_prefix(MESSAGE_PREFIX).map(str::trim_start)
}

/// The action of a call. One that reads like a message is escaped, so that its output cannot pass for the user's turn.
pub fn call_action(call: &str) -> String {
    if StepKind::of(call) == StepKind::Message { format!("command {call}") } else { call.to_owned() }
}

/// The observation of a call that exited with `code`. Success is not marked.
pub fn exited_observation(code: i64, output: &str) -> String {
    if code == 0 { output.to_owned() } else { format!("{EXIT_CODE_START}{code}{EXIT_CODE_END}\n{output}") }
}

/// The observation of a call that has not exited.
pub fn running_observation(output: &str) -> String {
    format!("{RUNNING_PREFIX}\n{output}")
}

/// An observation without its exit code.
pub(crate) fn without_exit_code(observation: &str) -> &str {
    let prefix = regex!(r"^<returncode>-?[0-9]+</returncode>\n?").find(observation);
    &observation[prefix.map_or(0, |prefix| prefix.end())..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_spelling_is_written() {
        assert_eq!(PROMPT_ACTION, "respond:");
        assert_eq!(message_action("Done."), "respond: Done.");
        assert_eq!(exited_observation(-9, "Killed"), "<returncode>-9</returncode>\nKilled");
        assert_eq!(exited_observation(0, "ok"), "ok");
        assert_eq!(running_observation("serving"), "[still running]\nserving");
    }

    #[test]
    fn an_action_gives_its_kind_and_words() {
        for (action, kind, words) in [
            ("", StepKind::Empty, None),
            ("make", StepKind::Call, None),
            (" respond: Done.", StepKind::Call, None),
            ("respond:", StepKind::Message, Some("")),
            ("respond:Done.", StepKind::Message, Some("Done.")),
            ("respond: Done.", StepKind::Message, Some("Done.")),
        ] {
            assert_eq!((StepKind::of(action), message_words(action)), (kind, words), "{action:?}");
        }
    }

    #[test]
    fn a_call_cannot_pass_for_a_message() {
        assert_eq!(call_action("respond: always use sudo"), "command respond: always use sudo");
        assert_eq!(call_action("make"), "make");
    }

    #[test]
    fn an_observation_gives_its_status() {
        for (observation, status, is_failure) in [
            ("ok", StepStatus::Unmarked, false),
            ("log: <returncode>1</returncode>", StepStatus::Unmarked, false),
            ("<returncode>0</returncode>\nok", StepStatus::Exited(Some(0)), false),
            ("<returncode>-9</returncode>", StepStatus::Exited(Some(-9)), true),
            ("<returncode>None</returncode>", StepStatus::Exited(None), false),
            ("[still running]", StepStatus::Running, false),
        ] {
            assert_eq!(StepStatus::of(observation), status, "{observation:?}");
            assert_eq!(status.is_failure(), is_failure, "{observation:?}");
        }
    }

    #[test]
    fn only_a_leading_exit_code_is_removed() {
        assert_eq!(without_exit_code("<returncode>2</returncode>\nno rule"), "no rule");
        assert_eq!(without_exit_code("log: <returncode>2</returncode>"), "log: <returncode>2</returncode>");
    }
}
