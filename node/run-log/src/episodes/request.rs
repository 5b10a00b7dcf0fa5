//! The notes that ask an agent for a lesson.

use std::sync::LazyLock;

use folklore_api::short_id;
use folklore_privacy::REQUEST_START;
use folklore_store::run::Step;
use regex::Regex;

use super::Episode;

/// A longer turn is a task or a pasted document.
const MAX_STATEMENT_BYTES: usize = 600;
/// A shorter reason, such as "not now", states no rule.
const MIN_RULE_CHARS: usize = 9;
/// How an author names the lesson's triggers.
const WHEN: &str = "Add a literal phrase of the error as when (--when).";

/// One line for the agent. It has no angle brackets, because some clients escape them.
///
/// `conversations` have had the error. Without that number, an agent takes a recurring error for its own slip.
pub(super) fn note(episode: &Episode, conversations: u32) -> String {
    let id = &episode.id;
    let teach =
        format!("call the folklore teach tool with episode and content, or run `folklore teach --episode {id} TEXT`");
    let Some(error) = &episode.error else {
        return format!(
            "{REQUEST_START} (episode={id}): if the user just stated a rule or fact that later conversations in this \
             project should know, {teach}: one self-contained sentence in the user's language, without secrets. If it \
             is about this user alone, add personal (--personal). If it replaces a lesson you were given, pass that id \
             as supersedes. Otherwise ignore this. Then go on."
        );
    };
    // The line is a tool's output, so it must not be able to end its quotation.
    let line = error.line.replace(['"', '`', '<', '>'], "'").replace("episode=", "episode ");
    let situation = match episode.revises {
        _ if error.was_broken => {
            return format!(
                "{REQUEST_START} (episode={id}): the error \"{line}\" also occurs without your changes. If so, \
                 {teach}: what is already broken and why, in at most 40 words. The note expires by itself. Then go on."
            );
        }
        _ if error.is_unresolved => {
            return format!(
                "{REQUEST_START} (episode={id}): {conversations} conversations in this project, this one included, \
                 have hit the error \"{line}\". Once you know its cause, {teach}: the remedy, or that it is already \
                 broken, in at most 40 words. {WHEN} For a way around a safeguard, or if unsure, record nothing. Go \
                 on with your task."
            );
        }
        Some((old, _)) => format!(
            "you just got past the error \"{line}\", and lesson [{}] may not give what worked. If you can replace it \
             by a better one (add os (--os) if yours holds only on this system)",
            short_id(&old.to_string())
        ),
        None if conversations > 1 => format!(
            "you just got past the error \"{line}\", which {conversations} conversations in this project have hit. If \
             you know how the next can avoid it"
        ),
        None => format!(
            "you just got past the error \"{line}\". If a teammate's agent would probably hit it too in this project, \
             and you know why it happened"
        ),
    };
    // Even advice that the error gives is worth having beforehand, once the error recurs.
    let one_off = if conversations > 1 { "" } else { "a slip, this task's own bug, what the error itself says, " };
    format!(
        "{REQUEST_START} (episode={id}): {situation}, {teach}: when it applies and the one remedy that worked, in at \
         most 40 words. Give the cause, not this task's values. {WHEN} For {one_off}a way around a safeguard, or \
         if unsure, record nothing. Then go on."
    )
}

/// Whether the user asked for something to be remembered, or gave a reason with a refusal that may be a rule.
///
/// The words cover the common languages. For the others, the description of the `teach` tool makes the same request.
pub(super) fn is_statement(step: &Step) -> bool {
    static REMEMBER: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = concat!(
            r"(?im)(^|[.!,;:] |please |and |also |to )(remember|memori[sz]e)\b|keep (that |this |it )?in mind",
            r"|(don't|do not|never) forget|make a note|note (that |this |it )?(down|for)|for future reference",
            r"|as an? (learning|lesson|memory|rule)\b|(save|add|write|store|record)\b.{0,30}\b(memory|learnings?|lessons?)\b",
            r"|merke? dir|denk daran|vergiss nicht|ab (jetzt|sofort)|in zukunft|souviens-toi|rappelle-toi|retiens|n'oublie",
            r"|désormais|dorénavant|à partir de maintenant|recuerda|acuérdate|no olvides|a partir de (ahora|agora)",
            r"|de ahora en adelante|lembre|lembra|não esqueça|ricorda|d'ora in poi|onthoud|voortaan|kom ihåg|pamiętaj",
            r"|unutma|hatırla|bundan sonra|запомни|помни|не забывай|отныне|запам'ятай|记住|記住|记得|记下|别忘|以后都|今后|从现在",
            r"|覚えて|忘れないで|今後は|これからは|기억해|잊지 ?마|앞으로는|hãy nhớ|ghi nhớ|\bingat|تذكر|זכור|याद रख|จำไว้",
        );
        Regex::new(pattern).expect("the pattern is valid")
    });
    if step.is_message() {
        return step.observation.len() <= MAX_STATEMENT_BYTES && REMEMBER.is_match(&step.observation);
    }
    refusal_reason(step).is_some_and(|reason| REMEMBER.is_match(reason) || !is_reply(step) && may_be_rule(reason))
}

fn refusal_reason(step: &Step) -> Option<&str> {
    static INTRODUCTION: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i)(user (said|feedback|provided the following reason[^:]*)|following feedback):\s*")
            .expect("the pattern is valid")
    });
    let is_refusal = step.action.is_empty() || step.status().has_exit_code();
    if !is_refusal {
        return None;
    }
    Some(&step.observation[INTRODUCTION.find(&step.observation)?.end()..])
}

/// Whether the refused tool shows the user a plan or a question. The reason is then a reply about this task.
fn is_reply(step: &Step) -> bool {
    static DIALOGUE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?im)^(\[interrupted or denied\] |Not run: )?(exit_?plan_?mode|ask_?user\w*|question|plan_exit)\b")
            .expect("the pattern is valid")
    });
    [&step.action, &step.observation, &step.think].iter().any(|text| DIALOGUE.is_match(text))
}

/// A reason that ends in a question waits for an answer, in any language. A mark inside a URL or code ends nothing.
fn may_be_rule(reason: &str) -> bool {
    static QUESTION: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\?(\s|\)|!|$)|[？؟\u{37e}]").expect("the pattern is valid"));
    let statement = QUESTION.split(reason).last().unwrap_or_default();
    reason.len() <= MAX_STATEMENT_BYTES && statement.trim().chars().count() >= MIN_RULE_CHARS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_agent_is_asked_about_what_the_user_states_as_a_rule() {
        let refusal = |call: &str, reason: &str| format!("[interrupted or denied] {call}\nThe user said: {reason}");
        for (action, observation, expected) in [
            ("respond:", "Please remember that we use pnpm.".to_owned(), true),
            ("respond:", "Merk dir: wir nutzen pnpm.".to_owned(), true),
            ("respond:", "Fix the login page.".to_owned(), false),
            ("respond:", "Remember this. ".repeat(50), false),
            ("", refusal("npm install", "we always use pnpm here"), true),
            ("", refusal("npm install", "not now"), false),
            ("", refusal("npm install", "why do you need that?"), false),
            ("", refusal("ExitPlanMode {}", "keep the old endpoint too"), false),
            ("", refusal("ExitPlanMode {}", "remember to keep old endpoints"), true),
            ("cat notes.txt", "The user said: we always use pnpm here".to_owned(), false),
        ] {
            let step = Step { action: action.into(), observation, ..Step::default() };
            assert_eq!(is_statement(&step), expected, "{step:?}");
        }
    }
}
