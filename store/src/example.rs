//! An example: a situation of a graded run, and what was right there. It is stored as a lesson.
//!
//! | field | content |
//! | --- | --- |
//! | `content` | the whole prompt, [`SEPARATOR`], and the answer |
//! | `task` | the prompt without its [template](Template), which is what the indexes read |
//! | `applies_when` | the actions before the answer, one on each line |
//! | `domain` | the [group](Situation::group) |
//! | `tags` | the [marker](CaseKind::mark), the situation's [key](Situation::key) and [hashes](Hidden), the project and the [agent] |
//!
//! An author's latest `Taught` claim has the totals of its [grades](Grades), which decide among a situation's answers. A
//! regrade signs no withdrawal, because the owner's would end the example for every other site, and for good.

pub mod agent;
mod grades;
mod hidden;
mod ranking;
mod situation;
mod template;
#[cfg(test)]
mod tests;

use folklore_fixes::{step::message_words, tags::Tags};
use folklore_protocol::{
    Evidence, Lesson, LessonDraft, LessonError, LessonKind, MAX_CONTENT_BYTES, MAX_TASK_BYTES, Outcome, Standing,
};

pub(crate) use self::{grades::Authority, ranking::Ranking};
pub use self::{
    grades::{Grades, Precedence},
    hidden::Hidden,
    situation::{Situation, SituationKey, called_tool, is_sentence, without_thinking},
    template::{Sample, Template},
};
use crate::{
    lesson_class::{CaseKind, Classified},
    run::{elide, one_line, shorten},
};

/// The `induced_by` of an example's evidence.
pub const INDUCED_BY: &str = "example";
/// A longer answer makes no example, because a part of it would not be right.
pub const MAX_ANSWER_BYTES: usize = 3_000;
/// Stands between the prompt and the answer.
pub const SEPARATOR: &str = "\n=== answer ===\n";
const TITLE_PROMPT_BYTES: usize = 100;
const TITLE_ANSWER_BYTES: usize = 60;

/// Whether a lesson has the look of an example. The API shows no case marker, so its clients cannot decode the class.
/// Any author can give a lesson this look, so use it only for display.
pub fn looks_like_example(shown: &LessonDraft) -> bool {
    SituationKey::in_tags(&shown.tags).is_some() && Situation::is_group(&shown.domain)
}

/// What was right in one situation.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Example {
    /// Shared by all answers to this situation.
    pub key: SituationKey,
    /// What the agent had before it.
    pub situation: Situation,
    /// A message or a call, written like a step's action.
    pub answer: String,
    /// The project's tag. Without one, the example is for every project.
    pub project: Option<String>,
}

impl Example {
    /// The texts must be redacted.
    pub fn new(situation: Situation, answer: String, project: Option<String>) -> Self {
        Self { key: situation.key(), situation, answer, project }
    }

    /// `None` unless the lesson is a well-formed example.
    pub fn of(lesson: &LessonDraft) -> Option<Self> {
        if !lesson.class().is_case() {
            return None;
        }
        let (prompt, answer) = lesson.content.split_once(SEPARATOR)?;
        Some(Self {
            key: SituationKey::in_tags(&lesson.tags)?,
            situation: Situation {
                hidden: Hidden::in_tags(&lesson.tags),
                ..Situation::after(lesson.applies_when.lines(), prompt)
            },
            answer: answer.to_owned(),
            project: lesson.tags.projects().next().cloned(),
        })
    }

    /// The words of a message, or the call.
    pub fn answer_text(&self) -> &str {
        action_text(&self.answer)
    }

    /// The lesson that stores it. `sample` has other prompts of its project.
    pub fn to_lesson(&self, sample: &Sample, more_tags: &[String]) -> Result<Lesson, LessonError> {
        let Situation { prompt, actions, hidden } = &self.situation;
        let varying = sample.template_of(prompt).strip(prompt);
        let room = MAX_CONTENT_BYTES.saturating_sub(SEPARATOR.len() + self.answer.len());
        let whole = elide(&prompt.replace(SEPARATOR.trim(), "(answer)"), room);
        let mut tags = vec![self.key.tag()];
        tags.extend(hidden.tag());
        tags.extend(self.project.iter().chain(more_tags).cloned());
        let brief = |text: &str, bytes| shorten(&one_line(text), bytes);
        let title_answer = brief(self.answer_text(), TITLE_ANSWER_BYTES);
        let mut draft = LessonDraft {
            kind: LessonKind::Strategy,
            title: format!("{} → {title_answer}", brief(&varying, TITLE_PROMPT_BYTES)),
            applies_when: actions.join("\n"),
            not_when: String::new(),
            content: format!("{whole}{SEPARATOR}{}", self.answer),
            task: elide(&varying, MAX_TASK_BYTES),
            domain: self.situation.group(),
            tags,
        };
        CaseKind::Example.mark(&mut draft);
        Lesson::new(draft)
    }
}

/// The words of a message, or any other action as it is.
pub fn action_text(action: &str) -> &str {
    message_words(action).unwrap_or(action)
}

/// The evidence with which an author supports an example, or takes its support back.
pub fn evidence(round: u32, is_supported: bool) -> Evidence {
    let outcome = if is_supported { Outcome::Success } else { Outcome::Failure };
    Evidence { outcome, attempts: round, ..Evidence::told(INDUCED_BY) }
}

/// The highest round in which any author supports an example. `None` if none does.
pub fn round(standing: &Standing) -> Option<u32> {
    standing.evidence.iter().filter(|it| it.outcome == Outcome::Success).map(|it| it.attempts).max()
}
