//! The wording of one instruction. Rules ask for its verb and its code, so none depends on its English.

use std::fmt;

use crate::lesson_text::set_up;

/// What a [`Clause`] says to do with its code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    /// Add options to the failed command.
    Add,
    /// Replace words of the failed command.
    Use,
    /// Drop a wrapper of the failed command.
    RunWithout,
    /// Set environment variables.
    Set,
    /// Run a script before the failed command.
    FirstRun,
    /// Move a statement within a program.
    Run,
    /// Call another tool.
    Call,
    /// Call another tool before the failed one.
    FirstCall,
    /// Change an argument of a tool call.
    Pass,
    PassSmaller,
    /// Change the format of an argument.
    Write,
}

/// An imperative clause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Clause {
    /// ``VERB `CODE`REST``, as in ``add `-lm` to the command``.
    Code { verb: Verb, code: String, rest: String },
    /// A clause that quotes no code.
    Prose(String),
}

impl Clause {
    /// `rest` is empty, or starts with its own space or comma.
    pub fn new(verb: Verb, code: impl Into<String>, rest: impl Into<String>) -> Self {
        Self::Code { verb, code: code.into(), rest: rest.into() }
    }

    /// ``VERB `NEW` instead of `OLD` ``.
    pub fn instead_of(verb: Verb, new: &str, old: &str) -> Self {
        Self::new(verb, new, format!(" instead of `{old}`"))
    }

    /// What to run, add or use.
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Code { code, .. } => Some(code),
            Self::Prose(_) => None,
        }
    }

    /// The code, if the clause has this verb.
    pub fn code_to(&self, wanted: Verb) -> Option<&str> {
        match self {
            Self::Code { verb, code, .. } if *verb == wanted => Some(code),
            _ => None,
        }
    }
}

/// Stored fix tags are hashes of this wording, so it must not change.
impl fmt::Display for Clause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, code, rest) = match self {
            Self::Code { verb, code, rest } => (verb, code, rest),
            Self::Prose(text) => return f.write_str(text),
        };
        let verb = match verb {
            Verb::FirstRun => return write!(f, "{}{rest}", set_up(code)),
            Verb::Add => "add",
            Verb::Use => "use",
            Verb::RunWithout => "run it without",
            Verb::Set => "set",
            Verb::Run => "run",
            Verb::Call => "call",
            Verb::FirstCall => "first call",
            Verb::Pass => "pass",
            Verb::PassSmaller => "pass a smaller",
            Verb::Write => "write",
        };
        write!(f, "{verb} `{code}`{rest}")
    }
}
