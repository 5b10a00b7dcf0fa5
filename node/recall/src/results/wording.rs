//! Words a lesson's finding and its remedy for a person. Commands are in backticks.

use folklore_api::short_id;
use folklore_protocol::{LessonId, results::Finding};
use folklore_store::storage::bank::BankInfo;

pub const HOW_TO_GRADE: &str = "end runs with an outcome, as in `folklore end RUN --outcome success` or with \
    the gateway's header Folklore-Outcome";

pub fn summary(finding: Finding, is_stopped: bool) -> &'static str {
    match finding {
        Finding::Helps => "It helps: runs pass more often with it than without it.",
        Finding::Hurts if is_stopped => "It hurts, and was disabled: runs pass less often with it than without it.",
        Finding::Hurts => "It hurts: runs pass less often with it than without it. Agents still get it.",
        Finding::Declined => "It has declined: runs with it pass much less often than they used to.",
        Finding::Contested => "It is contested: some sites' results say that it helps, and others' that it does not.",
        Finding::Untried => "It is untried: no graded run counts for it yet.",
        _ => "It is undecided: no A/B test has shown a clear difference.",
    }
}

/// What to do about a bad or contested finding.
pub fn remedy(finding: Finding, is_stopped: bool, lesson: &LessonId) -> Option<String> {
    let lesson = lesson.to_string();
    let id = short_id(&lesson);
    let (edit, remove) = (format!("`folklore edit {id}`"), format!("`folklore remove {id}`"));
    Some(match finding {
        Finding::Hurts if is_stopped => {
            format!("Correct it with {edit}, or add it to prompts anyway with `folklore pin {id}`.")
        }
        Finding::Hurts => format!("Correct it with {edit}, or take it away with {remove}."),
        Finding::Declined => format!("Check whether it still holds. If not, correct it with {edit}."),
        Finding::Contested => format!("Compare the sites. If it holds only at some, say where with {edit}."),
        _ => return None,
    })
}

pub fn how_to_start_trials(bank: &BankInfo) -> String {
    format!("have the bank's owner run `folklore bank policy {} --trials on`", bank_argument(bank))
}

/// A bank's name for a command. A ticket supplies the name, and the command is pasted into a shell.
pub fn bank_argument(bank: &BankInfo) -> &str {
    if is_plain_argument(&bank.name) { &bank.name } else { "BANK" }
}

/// Whether a shell passes `text` on as it is, and no command takes it for an option.
pub fn is_plain_argument(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it))
}
