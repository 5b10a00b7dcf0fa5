//! Folds what an agent is shown unasked. A folded lesson stays current: search finds it, and `why` names it.
//!
//! | a lesson is folded if | under |
//! | --- | --- |
//! | it seems to repeat the advice that a correction took back, and that correction's tags say so | the correction |
//! | it is a rule, and its author has since stated its plain reversal | the later rule |
//! | two later lessons seem to state the same fact | the latest of them |
//!
//! "Later" follows each author's sequence numbers, and so is the same on every node.

use std::{cmp::Reverse, collections::BTreeMap, sync::LazyLock};

use folklore_api::short_id;
use folklore_fixes::tags::{ALL_PROJECTS, FOLDS_PREFIX, Tags};
use folklore_protocol::{AuthorId, History, Lesson, LessonId};
use folklore_scope::Scope;
use folklore_store::{
    lesson_class::{Classified, LessonMark},
    memo::Memo,
    sameness::Profile,
};

use super::{Candidate, Eligibility, support};

/// Words cannot tell a new wording from different advice, so more than one is shown.
const WORDINGS_SHOWN: usize = 2;
const MAX_COMPARED_PAIRS: usize = 4_096;

/// The tag of a correction under which `lesson` is folded.
pub fn folds_tag(lesson: &LessonId) -> String {
    format!("{FOLDS_PREFIX}{}", short_id(&lesson.to_string()))
}

/// The positions of lessons that seem to state one fact, the latest first.
pub(crate) struct Wordings(Vec<usize>);

impl Wordings {
    pub fn latest(&self) -> usize {
        self.0[0]
    }

    pub fn all(&self) -> &[usize] {
        &self.0
    }

    /// Those that are shown if there is room after every fact's latest wording.
    pub fn further(&self) -> &[usize] {
        &self.0[1..self.0.len().min(WORDINGS_SHOWN)]
    }

    pub fn folded(&self) -> &[usize] {
        &self.0[self.0.len().min(WORDINGS_SHOWN)..]
    }
}

/// Whether two lessons seem to state one fact. Every briefing compares the same pairs, so the latest answers are kept.
fn is_wording_of(latest: &Lesson, other: &Lesson) -> bool {
    static COMPARED: LazyLock<Memo<(LessonId, LessonId), bool>> = LazyLock::new(|| Memo::new(MAX_COMPARED_PAIRS));
    COMPARED.get_or_compute((latest.id(), other.id()), || {
        let latest = Profile::of(latest);
        let other = Profile::of(other);
        latest.is_same_fact(&other) && !latest.may_contradict(&other)
    })
}

impl Eligibility<'_> {
    /// The correction or the later rule under which a lesson is folded.
    pub fn folded_under(&self, lesson: &Lesson) -> Option<LessonId> {
        if lesson.class().is_instruction() {
            return self.reversed_rules.get_or_init(|| self.find_reversed_rules()).get(&lesson.id()).copied();
        }
        let correction = self.tagged(&[&folds_tag(&lesson.id())]).into_iter().find(|it| self.is_deliverable(it))?;
        let is_endorsed = self.load(&lesson.id()).is_some_and(|it| it.standing.endorsed_by_curator);
        (!is_endorsed).then(|| correction.lesson.id())
    }

    fn find_reversed_rules(&self) -> BTreeMap<LessonId, LessonId> {
        let mut rules = self.in_project(LessonMark::Instruction.tag());
        rules.extend(self.tagged(&[ALL_PROJECTS, LessonMark::Instruction.tag()]));
        let profiles: Vec<_> = rules.iter().map(|rule| Profile::of(&rule.lesson)).collect();
        let mut reversed = BTreeMap::new();
        for (earlier, profile) in rules.iter().zip(&profiles) {
            let opposites = rules.iter().zip(&profiles).filter(|(_, other)| profile.is_reversal(other));
            let later = opposites.map(|(rule, _)| rule).find(|rule| {
                rule.lesson.tags.projects().next() == earlier.lesson.tags.projects().next()
                    && Scope::of(&rule.lesson).covers_places_of(&Scope::of(&earlier.lesson))
                    && self.is_later(rule, earlier)
                    && self.is_deliverable(rule)
            });
            if let Some(later) = later {
                reversed.insert(earlier.lesson.id(), later.lesson.id());
            }
        }
        reversed
    }

    fn is_deliverable(&self, Candidate { lesson, .. }: &Candidate) -> bool {
        !self.is_foreign(lesson) && self.defect(lesson).is_none() && !self.is_held(lesson)
    }

    /// Whether one author taught both lessons in one bank, and `one` after `other`.
    pub(crate) fn is_later(&self, one: &Candidate, other: &Candidate) -> bool {
        match (self.taught_at(one), self.taught_at(other)) {
            (Some((author, seq)), Some((other_author, other_seq))) => {
                one.bank == other.bank && author == other_author && seq > other_seq
            }
            _ => false,
        }
    }

    fn taught_at(&self, candidate: &Candidate) -> Option<(AuthorId, u64)> {
        let record = self.teaching(candidate)?;
        Some((record.author(), record.seq()))
    }

    /// Groups lessons by the fact that they seem to state. The group with the latest lesson comes first.
    pub(crate) fn wordings(&self, lessons: &[&Candidate]) -> Vec<Wordings> {
        let mut groups: Vec<Wordings> = Vec::new();
        for at in self.latest_first(lessons) {
            let stands_in = |group: &&mut Wordings| {
                let latest = &lessons[group.latest()].lesson;
                is_wording_of(latest, &lessons[at].lesson) && self.is_valid(latest) && !self.is_held(latest)
            };
            match groups.iter_mut().find(stands_in) {
                Some(group) => group.0.push(at),
                None => groups.push(Wordings(vec![at])),
            }
        }
        groups
    }

    /// The positions of `lessons`: corrections, then each author's latest lesson, then each author's next, and so on.
    fn latest_first(&self, lessons: &[&Candidate]) -> Vec<usize> {
        let mut order: Vec<usize> = (0..lessons.len()).collect();
        if lessons.len() < 2 {
            return order;
        }
        let taught: Vec<_> = lessons.iter().map(|it| self.taught_at(it)).collect();
        order.sort_by_cached_key(|at| {
            let Candidate { lesson, standing, .. } = lessons[*at];
            let is_later =
                |other: &&(AuthorId, u64)| taught[*at].is_some_and(|own| own.0 == other.0 && own.1 < other.1);
            let later_by_author = taught.iter().flatten().filter(is_later).count();
            let is_correction = lesson.tags.iter().any(|tag| History::is_tag(tag));
            (!is_correction, later_by_author, Reverse(support(standing)), lesson.id())
        });
        order
    }
}
