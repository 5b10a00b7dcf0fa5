//! The same advice: lessons that are listed, injected, edited and removed as one.
//!
//! The comparison is exact but for wording that carries no meaning. A similarity measure would also fold advice that
//! differs in a negation, a flag or the order of two words.

use folklore_fixes::{
    lesson_text::{FixAdvice, rule_in},
    tags::Tags,
};
use folklore_protocol::LessonDraft;

use crate::{
    lesson_class::Classified,
    phrases::{self, FILLER},
};

/// Shorter content, such as "Twice.", may depend on its title.
const MIN_STANDALONE_WORDS: usize = 4;

/// Equal for lessons that give the same advice.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Advice([String; 4]);

impl Advice {
    /// The parts of a lesson that make its advice, in normal form.
    pub fn of(lesson: &LessonDraft) -> Self {
        let mut content = rule_in(&lesson.content).unwrap_or(&lesson.content);
        let mut command = "";
        if lesson.tags.fix().is_some()
            && let Some(fix) = FixAdvice::parse(content)
            && let Some(subject) = fix.subject()
        {
            content = fix.remedy;
            // A set-up step helps any command.
            if !fix.is_set_up() {
                command = subject;
            }
        }
        // A rule always applies, and one remedy may answer many errors. Any other condition is part of the advice.
        let is_conditional = lesson.tags.errors().next().is_none() && !lesson.class().is_instruction();
        // Trigger phrases say how a lesson is found, not when its advice holds.
        let stated = phrases::condition(lesson);
        let condition = if is_conditional { &stated } else { command };
        let needs_title = is_conditional && content.split_whitespace().nth(MIN_STANDALONE_WORDS - 1).is_none();
        let title = if needs_title { lesson.title.as_str() } else { "" };
        Self([content, condition, &lesson.not_when, title].map(normal_form))
    }

    /// Whether this is `other`, or `other` followed by further sentences.
    pub fn extends(&self, other: &Self) -> bool {
        let [content, conditions @ ..] = &self.0;
        let [other_content, other_conditions @ ..] = &other.0;
        let added = content.strip_prefix(other_content.as_str());
        conditions == other_conditions && added.is_some_and(|added| added.is_empty() || added.starts_with(" \n"))
    }
}

/// Drops filler words, a sentence's initial capital and its final stop. Code and indented text stay as they are.
fn normal_form(text: &str) -> String {
    let is_word = |word: &str| !word.is_empty() && word.chars().all(char::is_alphabetic);
    if text.lines().any(|line| line.starts_with([' ', '\t'])) {
        return text.to_owned();
    }
    let mut words = Vec::new();
    let mut starts_sentence = true;
    let mut is_quoted = false;
    for token in text.split_whitespace() {
        let without_stop =
            token.strip_suffix(['.', '!', '。']).filter(|it| it.ends_with(|c: char| c.is_alphanumeric() || c == '`'));
        let was_quoted = is_quoted;
        is_quoted ^= token.matches(['`', '"']).count() % 2 == 1;
        let word = if is_quoted { token } else { without_stop.unwrap_or(token) };
        let is_capitalised = starts_sentence && is_word(word) && word.chars().skip(1).all(char::is_lowercase);
        let word = if is_capitalised && !was_quoted { word.to_lowercase() } else { word.to_owned() };
        // A filler word after a negation matters: "not always" differs from "not".
        let is_negated = words.last().is_some_and(|last: &String| last == "not" || last.ends_with("n't"));
        if was_quoted || is_negated || !FILLER.contains(&word.as_str()) {
            words.push(word);
        }
        starts_sentence = without_stop.is_some() && !is_quoted;
        if starts_sentence {
            words.push("\n".to_owned());
        }
    }
    words.pop_if(|last| last == "\n");
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;

    use super::*;
    use crate::lesson_class::LessonMark;

    fn advice(content: &str, applies_when: &str, tags: &[&str]) -> Advice {
        Advice::of(&LessonDraft {
            kind: LessonKind::Strategy,
            title: format!("About {content}"),
            applies_when: applies_when.into(),
            not_when: String::new(),
            content: content.into(),
            task: String::new(),
            domain: String::new(),
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
        })
    }

    #[test]
    fn only_wording_without_meaning_is_ignored() {
        let rule = |text| advice(text, "", &[LessonMark::Instruction.tag()]);
        for same in ["A user's standing rule: We always use pnpm here.", "Please  use pnpm!", "use pnpm"] {
            assert_eq!(rule(same), rule("Use pnpm."), "{same}");
        }
        for (one, other) in [
            ("Use pnpm.", "Never use pnpm."),
            ("Use pnpm, not yarn.", "Use yarn, not pnpm."),
            ("Do not squash.", "Do not always squash."),
            ("Run git branch -d", "Run git branch -D"),
            ("Run git add .", "Run git add"),
            ("Run `touch a b`", "Run `touch b`"),
            ("Use plan A", "Use plan"),
            ("Compare with ==", "Compare with !="),
            ("Set DEBUG", "Set debug"),
        ] {
            assert_ne!(rule(one), rule(other));
        }
    }

    #[test]
    fn a_remedy_is_the_same_for_any_error_but_not_under_any_condition() {
        let fix = |command, error, remedy| {
            advice(&format!("If `{command}` fails with `{error}`, {remedy}."), error, &["error:1", "fix:2"])
        };
        let (set_up, flag) = ("first run `npm ci`", "add `--force`");
        assert_eq!(fix("npm test", "jest: not found", set_up), fix("npx tsc", "no module", set_up));
        assert_ne!(fix("git push", "rejected", flag), fix("npm install", "ERESOLVE", flag));
        let text = "Stop the worker before you deploy.";
        assert_ne!(advice(text, "On staging", &[]), advice(text, "In production", &[]));
    }
}
