//! Compares the lessons of a conversation, at the loosest level that their kinds allow.

use std::sync::{Arc, LazyLock, OnceLock};

use folklore_fixes::{Demands, lesson_text::rule_in};
use folklore_protocol::{Lesson, LessonDraft, LessonId};

use super::{advice::Advice, wording::Wording};
use crate::{lesson_class::Classified, memo::Memo, phrases};

const CACHED_PROFILES: usize = 1_024;

/// A lesson that is prepared for comparison.
pub struct Profile {
    lesson: LessonDraft,
    advice: Advice,
    wording: OnceLock<Wording>,
    demands: OnceLock<Demands>,
}

impl Profile {
    /// Every event of a conversation compares the same lessons, so the latest profiles are cached.
    pub fn of(lesson: &Lesson) -> Arc<Self> {
        static LATEST: LazyLock<Memo<LessonId, Arc<Profile>>> = LazyLock::new(|| Memo::new(CACHED_PROFILES));
        LATEST.get_or_compute(lesson.id(), || {
            Arc::new(Self {
                lesson: lesson.fields().clone(),
                advice: Advice::of(lesson),
                wording: OnceLock::new(),
                demands: OnceLock::new(),
            })
        })
    }

    /// The lesson's advice.
    pub fn advice(&self) -> &Advice {
        &self.advice
    }

    /// The lesson's wording, which is computed on first use.
    pub fn wording(&self) -> &Wording {
        self.wording.get_or_init(|| Wording::of(&self.lesson))
    }

    /// Whether an agent that has this lesson has no use for `other`, because this one says all of it.
    pub fn covers(&self, other: &Self) -> bool {
        self.advice.extends(&other.advice)
    }

    /// Whether the two read like opposites, so that a model or a person should compare them.
    pub fn may_contradict(&self, other: &Self) -> bool {
        if self.advice == other.advice {
            return false;
        }
        if self.is_rule() && other.is_rule() {
            return self.demands().contradicts(other.demands()) || other.demands().contradicts(self.demands());
        }
        self.wording().may_contradict(other.wording())
    }

    /// Whether one of two rules says nothing but that the other is over, as "Use pnpm instead of yarn" says of "Use yarn".
    pub fn is_reversal(&self, other: &Self) -> bool {
        self.is_rule()
            && other.is_rule()
            && (self.demands().only_rejects(other.demands()) || other.demands().only_rejects(self.demands()))
    }

    fn is_rule(&self) -> bool {
        self.lesson.class().is_instruction()
    }

    fn demands(&self) -> &Demands {
        self.demands.get_or_init(|| Demands::of(rule_in(&self.lesson.content).unwrap_or(&self.lesson.content)))
    }

    /// Whether the two seem to be wordings of one fact.
    pub fn is_same_fact(&self, other: &Self) -> bool {
        self.is_comparable_to(other) && self.wording().is_same_fact(other.wording())
    }

    /// Only the facts that agents offer come in many wordings. What a user ruled or decided is never compared loosely.
    fn is_comparable_to(&self, other: &Self) -> bool {
        let is_exempt = |it: &Self| it.lesson.class().is_users_word() || it.is_restricted();
        (self.is_fact() || other.is_fact()) && !is_exempt(self) && !is_exempt(other)
    }

    fn is_fact(&self) -> bool {
        self.lesson.class().is_fact()
    }

    /// Whether its author limited it to a situation that its text does not state.
    fn is_restricted(&self) -> bool {
        !self.lesson.not_when.is_empty() || (self.is_fact() && !phrases::condition(&self.lesson).is_empty())
    }
}
