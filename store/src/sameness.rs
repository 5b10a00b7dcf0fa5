//! When two lessons count as the same. Every such comparison is defined here.
//!
//! There are five levels, from the strictest to the loosest. The less a mistake costs, the looser the level may be.
//!
//! | level | what may differ | test | used to |
//! | --- | --- | --- | --- |
//! | same text | spacing, an initial capital, a final stop | `is_same_text`, [`text_hash`] | merge a taught or imported lesson, and fold search hits |
//! | | white space, and all fields but the content | [`wording_tag`] | skip a note that the client loads by itself |
//! | same fix | all text, if the error and fix tags are equal | [`FixKey`], [`identity`], [`is_same_finding`] | merge what the rules find, and give it once in a conversation |
//! | same advice | filler words, the title, the error that a remedy answers | [`Advice`] | list, inject, edit and remove lessons as one |
//! | near copy | a moved clause, an added sentence | [`Gist`], [`adds_nothing`] | merge lessons that were extracted from labelled runs |
//! | | a fifth of the words | `shares_most_words` | drop a lesson that its run had been given |
//! | same fact | the wording, but no number, negation or exchanged word | [`Wording::is_same_fact`] | give a fact's other wordings last |
//!
//! What a model or a person wrote is merged only up to the same advice. The looser tests of [`Wording`] and
//! [`Profile`] nominate lessons to their author or to a reviewer, who decides. The functions are pure: the catalogue
//! and the node's `ingest` look for candidates and decide whose lesson may stand in for whose.

mod advice;
mod fix;
mod gist;
mod profile;
mod text;
mod wording;

pub use self::{
    advice::Advice,
    fix::{FixKey, identity, is_same_finding},
    gist::{Gist, adds_nothing},
    profile::Profile,
    text::{text_hash, wording_tag},
    wording::Wording,
};
pub(crate) use self::{text::is_same_text, wording::shares_most_words};

#[cfg(test)]
mod tests {
    use folklore_protocol::{Lesson, LessonDraft, LessonKind};

    use super::*;

    fn lesson(content: &str, tags: &[&str]) -> Lesson {
        Lesson::new(LessonDraft {
            kind: LessonKind::Pitfall,
            title: "A title".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.into(),
            task: "build the project".into(),
            domain: String::new(),
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
        })
        .unwrap()
    }

    #[test]
    fn the_same_advice_is_looser_than_the_same_text() {
        let known = lesson("Run the linter before a commit.", &[]);
        for (content, same_text, same_advice) in [
            ("run the linter before a commit", true, true),
            ("Please run the linter before a commit.", false, true),
            ("Run the linter after a commit.", false, false),
        ] {
            let other = lesson(content, &[]);
            assert_eq!(is_same_text(&known, &other), same_text, "{content}");
            assert_eq!(text_hash(&known) == text_hash(&other), same_text, "{content}");
            assert_eq!(Advice::of(&known) == Advice::of(&other), same_advice, "{content}");
        }
    }

    #[test]
    fn a_fix_is_known_by_its_tags_and_any_other_lesson_by_its_id() {
        let fix = lesson("Add `-lm`.", &["error:1", "fix:2"]);
        assert_eq!(identity(&fix), "error:1 fix:2");
        assert!(is_same_finding(&fix, &lesson("Link the maths library.", &["error:1", "fix:2", "project:a"])));
        assert!(!is_same_finding(&fix, &lesson("Add `-lm`.", &["error:1", "fix:3"])));

        let rule = lesson("Use pnpm.", &["correction"]);
        assert_eq!(identity(&rule), rule.id().to_string());
        assert!(is_same_finding(&rule, &rule));
        assert!(!is_same_finding(&rule, &lesson("Use pnpm.", &["correction", "project:a"])));
    }
}
