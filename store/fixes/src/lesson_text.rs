//! The sentences that Folklore writes into lessons and later reads back.
//!
//! Lessons are immutable and cannot gain fields, so some of their structure exists only in their text. Each such
//! sentence is rendered and parsed here, and nowhere else. Lessons of earlier releases have the same wording, so it
//! must not change.
//!
//! | field | wording |
//! | --- | --- |
//! | condition of a fix | ``When `make` fails with: ERROR`` |
//! | content of a fix | ``If `make` fails with `ERROR`, REMEDY`` |
//! | remedy that is a set-up step | ``first run `SCRIPT` `` |
//! | content of a user's rule | `A user's standing rule: RULE` |
//! | condition with an example | `CONDITION For example: REQUEST` |
//! | content about a declined request | `ADVICE, with this reason: "REASON"` |
//! | content about a rejected call | `` `TOOL` can be rejected with "ERROR". `` |
//! | evidence in the content | a line that starts with `Seen: ` or `Judged a ` |
//! | reason of a withdrawal | `superseded by ID` |

use std::{fmt::Display, str::FromStr};

/// The condition of a user's rule.
pub const RULE_CONDITION: &str = "When working in this project.";
/// What a fix quotes as the error of a tool that failed without a message. Stored tags contain its hash.
pub const HIDDEN_ERROR: &str = "(no error message)";
/// Prefix of a lesson's evidence line.
pub const PROOF_LINE: &str = "Seen: ";
/// Prefix of the line that gives a judging model's verdict.
pub const JUDGED_LINE: &str = "Judged a ";

const CONDITION_START: &str = "When ";
const BEFORE_ERROR_LINE: &str = " fails with: ";
const ADVICE_START: &str = "If ";
const BEFORE_QUOTED_ERROR: &str = " fails with `";
const BEFORE_REMEDY: &str = "`, ";
const SET_UP_START: &str = "first run `";
const RULE_START: &str = "A user's standing rule: ";
const BEFORE_EXAMPLE: &str = " For example: ";
const BEFORE_REASON: &str = ", with this reason: ";
const BEFORE_REJECTION: &str = "` can be rejected with \"";
const BEFORE_SUCCESSOR: &str = "superseded by ";

/// The `applies_when` of a fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixCondition<'a> {
    /// Everything before "fails with".
    pub opening: &'a str,
    /// The error line.
    pub error: &'a str,
}

impl<'a> FixCondition<'a> {
    /// `subject` is a command or a tool in backticks, or a description such as "a python script".
    pub fn render(subject: &str, error: &str) -> String {
        format!("{CONDITION_START}{subject}{BEFORE_ERROR_LINE}{error}")
    }

    /// Accepts any opening, because people and models imitate the wording.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (opening, error) = text.split_once(BEFORE_ERROR_LINE)?;
        Some(Self { opening, error })
    }

    /// What failed. `None` if the opening is not the rendered one.
    pub fn subject(&self) -> Option<&'a str> {
        self.opening.strip_prefix(CONDITION_START)
    }

    /// The same condition for another wording of the error.
    pub fn with_error(&self, error: &str) -> String {
        format!("{}{BEFORE_ERROR_LINE}{error}", self.opening)
    }
}

/// The command or tool that a condition starts with, whatever the condition says about it.
pub fn leading_code(condition: &str) -> Option<&str> {
    code_before(condition, "`")
}

/// The command or tool that a condition starts with, if the condition says that it fails.
pub fn failing_command(condition: &str) -> Option<&str> {
    code_before(condition, "` fails")
}

fn code_before<'a>(condition: &'a str, end: &str) -> Option<&'a str> {
    let (code, _) = condition.strip_prefix(CONDITION_START)?.strip_prefix('`')?.split_once(end)?;
    Some(code)
}

/// The `content` of a fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixAdvice<'a> {
    opening: &'a str,
    /// The error, which may be shortened.
    pub error: &'a str,
    /// What to do about it, with any caveat and diff.
    pub remedy: &'a str,
}

impl<'a> FixAdvice<'a> {
    /// `subject` is as in [`FixCondition::render`].
    pub fn render(subject: &str, error: &str, remedy: &str) -> String {
        format!("{ADVICE_START}{subject}{BEFORE_QUOTED_ERROR}{error}{BEFORE_REMEDY}{remedy}")
    }

    /// Accepts any opening, like [`FixCondition::parse`].
    pub fn parse(text: &'a str) -> Option<Self> {
        let (opening, rest) = text.split_once(BEFORE_QUOTED_ERROR)?;
        let (error, remedy) = rest.split_once(BEFORE_REMEDY)?;
        Some(Self { opening, error, remedy })
    }

    /// What failed. `None` if the opening is not the rendered one.
    pub fn subject(&self) -> Option<&'a str> {
        self.opening.strip_prefix(ADVICE_START)
    }

    /// Whether the remedy is a [set-up step](set_up).
    pub fn is_set_up(&self) -> bool {
        self.remedy.starts_with(SET_UP_START)
    }
}

/// The failed command, if `advice` names one, and the remedy. Other advice is all remedy.
///
/// This is stricter than [`FixAdvice::parse`], because it also reads the free text of models: the error must be a single
/// code span, so that no code of the remedy is mistaken for it.
pub(crate) fn command_and_remedy(advice: &str) -> (Option<&str>, &str) {
    match regex!(r"^If (?:`([^`]+)`|.*?) fails with `[^`]*`, ").captures(advice) {
        Some(found) => (found.get(1).map(|command| command.as_str()), &advice[found[0].len()..]),
        None => (None, advice),
    }
}

/// The remedy of running `script` before the command that failed.
pub fn set_up(script: &str) -> String {
    format!("{SET_UP_START}{script}`")
}

/// The script of the first [set-up step](set_up) in a fix.
pub fn set_up_script(content: &str) -> Option<&str> {
    let (_, rest) = content.split_once(SET_UP_START)?;
    let (script, _) = rest.split_once('`')?;
    Some(script)
}

/// The `content` of a rule that a user stated.
pub fn standing_rule(rule: &str) -> String {
    format!("{RULE_START}{rule}")
}

/// The user's words in a [`standing_rule`].
pub fn rule_in(content: &str) -> Option<&str> {
    content.strip_prefix(RULE_START)
}

/// A condition that quotes a request as its example.
pub fn with_example(condition: &str, request: &str) -> String {
    format!("{condition}{BEFORE_EXAMPLE}{request}")
}

/// The condition that [`with_example`] was given.
pub fn before_example(condition: &str) -> Option<&str> {
    condition.split_once(BEFORE_EXAMPLE).map(|(condition, _)| condition)
}

/// Advice that quotes an agent's reason for declining a request.
pub fn with_reason(advice: &str, reason: &str) -> String {
    format!("{advice}{BEFORE_REASON}\"{reason}\"")
}

/// The advice that [`with_reason`] was given.
pub fn before_reason(content: &str) -> Option<&str> {
    content.split_once(BEFORE_REASON).map(|(advice, _)| advice)
}

/// The sentence that says with which error a tool may reject a call.
pub fn rejection(tool: &str, error: &str) -> String {
    format!("`{tool}{BEFORE_REJECTION}{error}\".")
}

/// The error of the first [`rejection`] in a lesson's content.
pub fn rejection_in(content: &str) -> Option<&str> {
    let (_, rest) = content.split_once(BEFORE_REJECTION)?;
    rest.split_once("\".").map(|(error, _)| error)
}

/// Whether a line of a lesson's content cites its run instead of giving advice.
pub fn is_evidence(line: &str) -> bool {
    line.starts_with(PROOF_LINE) || line.starts_with(JUDGED_LINE)
}

/// The reason for withdrawing a lesson that `successor` replaces.
pub fn superseded_by(successor: impl Display) -> String {
    format!("{BEFORE_SUCCESSOR}{successor}")
}

/// The id that [`superseded_by`] was given.
pub fn successor_in<Id: FromStr>(reason: &str) -> Option<Id> {
    reason.strip_prefix(BEFORE_SUCCESSOR)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_fix_survive_a_round_trip() {
        for (subject, command, error, remedy) in [
            ("`cc`", Some("cc"), "undefined reference to 'sqrt'", "add `-lm` to the command."),
            ("`npm test`", Some("npm test"), "sh: jest: not found", "first run `npm ci`, if the project uses npm."),
            ("`get_order`", Some("get_order"), "the id fails with: 404", "leave out `id`, but only if it is new."),
            ("a python script", None, "NameError: 名前", "change it:\n- old\n+ new"),
        ] {
            let text = FixCondition::render(subject, error);
            let condition = FixCondition::parse(&text).unwrap();
            assert_eq!((condition.subject(), condition.error), (Some(subject), error));
            assert_eq!(condition.with_error("other"), FixCondition::render(subject, "other"));
            assert_eq!((leading_code(&text), failing_command(&text)), (command, command));

            let text = FixAdvice::render(subject, error, remedy);
            let advice = FixAdvice::parse(&text).unwrap();
            assert_eq!((advice.subject(), advice.error, advice.remedy), (Some(subject), error, remedy));
            assert_eq!(command_and_remedy(&text), (command, remedy));
        }
    }

    #[test]
    fn the_other_sentences_survive_a_round_trip() {
        let fix = FixAdvice::render("`make`", "no rule", &set_up("cd web && npm ci"));
        assert!(FixAdvice::parse(&fix).unwrap().is_set_up());
        assert_eq!(set_up_script(&fix), Some("cd web && npm ci"));
        assert_eq!(rule_in(&standing_rule("Use pnpm.")), Some("Use pnpm."));
        assert_eq!(before_example(&with_example("An order is late.", "Where is it?")), Some("An order is late."));
        assert_eq!(before_reason(&with_reason("Decline", "It cannot be changed.")), Some("Decline"));
        assert_eq!(rejection_in(&rejection("refund", "The order is closed.")), Some("The order is closed."));
        assert_eq!(successor_in(&superseded_by(7)), Some(7_u32));
    }

    #[test]
    fn the_wording_is_that_of_stored_lessons() {
        for (rendered, stored) in [
            (FixCondition::render("`make`", "E"), "When `make` fails with: E"),
            (FixAdvice::render("`make`", "E", &set_up("S")), "If `make` fails with `E`, first run `S`"),
            (standing_rule("R"), "A user's standing rule: R"),
            (with_example("C.", "R"), "C. For example: R"),
            (with_reason("A", "R"), "A, with this reason: \"R\""),
            (rejection("T", "E"), "`T` can be rejected with \"E\"."),
            (superseded_by("ID"), "superseded by ID"),
        ] {
            assert_eq!(rendered, stored);
        }
    }

    #[test]
    fn other_text_is_not_taken_for_a_rendered_fix() {
        assert_eq!(FixCondition::parse("When the build is slow."), None);
        assert_eq!(FixCondition::parse("The build fails with: E").unwrap().subject(), None);
        assert_eq!(leading_code("When `make` is slow."), Some("make"));
        assert_eq!(failing_command("When `make` is slow."), None);
        assert_eq!(FixAdvice::parse("Run `make` first."), None);
        let prose = "If `make` fails with `E` run `make clean`, then retry.";
        assert_eq!(command_and_remedy(prose), (None, prose));
    }
}
