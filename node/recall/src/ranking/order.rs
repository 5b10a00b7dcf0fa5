//! The order of a briefing's candidates. Moving one lesson takes logarithmic time.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
};

use folklore_api::ReportCounts;
use folklore_fixes::tags::{STANDING, Tags};
use folklore_protocol::{AuthorId, Lesson, LessonId, LessonKind};
use folklore_scope::{PATHS_TAG, PLACED_TAG};
use folklore_store::lesson_class::Classified;

use crate::relevance::is_mostly_irrelevant;

/// The part of a briefing that a lesson competes for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Section {
    Rules,
    Facts,
    /// Imported notes that their client would load into every conversation.
    Notes,
}

impl Section {
    /// `None` for a lesson that waits for its error, phrase, path, place or task.
    pub fn of(lesson: &Lesson, reports: ReportCounts) -> Option<Self> {
        let tags = &lesson.tags;
        let class = lesson.class();
        if class.is_decision() || tags.has(PLACED_TAG) {
            None
        } else if tags.has(PATHS_TAG) {
            // It must leave the briefing long before the reports from unrelated tasks could keep it from its files.
            (reports.helped > reports.irrelevant).then_some(Self::Facts)
        } else if class.is_instruction() {
            // A user's rule holds even if most tasks do not touch it.
            Some(Self::Rules)
        } else if is_mostly_irrelevant(reports) {
            None
        } else if reports.helped > 0 || class.is_fact() || lesson.kind == LessonKind::Pitfall {
            Some(Self::Facts)
        } else {
            tags.has(STANDING).then_some(Self::Notes)
        }
    }
}

/// Lessons of equal rank.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tier {
    pub section: Section,
    pub score: Reverse<u64>,
    pub is_by_model: Reverse<bool>,
}

/// What is kept of a ranked lesson.
#[derive(Clone, Copy)]
pub(super) struct RankEntry {
    pub tier: Tier,
    /// The author and the sequence number of a record that teaches it.
    pub author: AuthorId,
    pub seq: u64,
    pub reports: ReportCounts,
}

type ByAuthor = BTreeMap<AuthorId, BTreeSet<(u64, LessonId)>>;

#[derive(Default)]
pub(super) struct Order {
    entries: HashMap<LessonId, RankEntry>,
    tiers: BTreeMap<Tier, ByAuthor>,
}

impl Order {
    /// Adds or moves a lesson, or with `None` removes it.
    pub fn set(&mut self, id: LessonId, entry: Option<RankEntry>) {
        if let Some(old) = self.entries.remove(&id)
            && let Some(authors) = self.tiers.get_mut(&old.tier)
            && let Some(lessons) = authors.get_mut(&old.author)
        {
            lessons.remove(&(old.seq, id));
            if lessons.is_empty() {
                authors.remove(&old.author);
            }
            if authors.is_empty() {
                self.tiers.remove(&old.tier);
            }
        }
        if let Some(new) = entry {
            self.tiers.entry(new.tier).or_default().entry(new.author).or_default().insert((new.seq, id));
            self.entries.insert(id, new);
        }
    }

    /// The lessons of a section with their reports, best first.
    pub fn best(&self, section: Section) -> impl Iterator<Item = (LessonId, ReportCounts)> {
        let tiers = self.tiers.iter().filter(move |(tier, _)| tier.section == section);
        tiers.flat_map(|(_, authors)| in_turns(authors)).filter_map(|id| Some((id, self.entries.get(&id)?.reports)))
    }
}

/// Each author's latest lesson, then each author's next, and so on. Sequence numbers of two authors do not compare.
fn in_turns(authors: &ByAuthor) -> impl Iterator<Item = LessonId> {
    let mut turns: VecDeque<_> = authors.values().map(|lessons| lessons.iter().rev()).collect();
    std::iter::from_fn(move || {
        loop {
            let mut lessons = turns.pop_front()?;
            if let Some((_, id)) = lessons.next() {
                turns.push_back(lessons);
                return Some(*id);
            }
        }
    })
}
