//! The history of a bank's lessons: which lesson replaces which, which versions are current, and which are rivals.
//!
//! A replacement is an edge from the old lesson to the new one. Its author writes it twice:
//!
//! - as a [claim](crate::Claim::replacement) about the old lesson, which outlasts the new lesson and its text;
//! - as a [tag](History::tag) of the new lesson, which counts while that lesson is taught. Nodes up to release 0.1.0
//!   write and read only this form for another member's lesson.
//!
//! For a rule, the [rulebook](crate::rulebook) adds the edges of its revisions, and decides which of the others count.
//! It cannot replace this graph, because other lessons have no revisions, and a query-only member gets none.
//!
//! A lesson with an edge is replaced. Current lessons with a common ancestor are *rivals*, until one lesson replaces
//! them all. All of this follows from the set of records, and none of it from their order or from who is asking.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use super::{lesson::LessonId, trust::Assessment};

/// Stored in signed lessons, so never edit it.
const TAG_PREFIX: &str = "supersedes:";
/// The characters of an id that fit into a tag.
const TAG_ID_CHARS: usize = 48;
/// The whole bytes of the hash that those characters encode.
const PREFIX_BYTES: usize = 25;

/// The start of a lesson id, which is all that a tag has room for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct IdPrefix(LessonId);

impl IdPrefix {
    fn of(id: &LessonId) -> Self {
        let mut bytes = id.0;
        bytes[PREFIX_BYTES..].fill(0);
        Self(LessonId(bytes))
    }

    fn in_tag(tag: &str) -> Option<Self> {
        let start = tag.strip_prefix(TAG_PREFIX).filter(|start| start.len() == TAG_ID_CHARS)?;
        let zeros = LessonId([0; 32]).to_string();
        Some(Self::of(&format!("{start}{}", &zeros[TAG_ID_CHARS..]).parse().ok()?))
    }

    /// The lowest id that starts like this.
    pub fn lowest(&self) -> LessonId {
        self.0
    }

    /// Whether `id` starts like this.
    pub fn matches(&self, id: &LessonId) -> bool {
        Self::of(id) == *self
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Source {
    Claim,
    Tag,
    Revision,
}

/// The replacements in one bank. The order of updates does not matter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
#[non_exhaustive]
pub struct History {
    /// Each edge, by its old lesson.
    by_old: BTreeSet<(IdPrefix, LessonId, Source)>,
    /// The same edges, by their new lesson.
    by_new: BTreeSet<(LessonId, IdPrefix, Source)>,
}

impl History {
    /// The tag of a lesson that replaces `old`.
    pub fn tag(old: &LessonId) -> String {
        format!("{TAG_PREFIX}{:.TAG_ID_CHARS$}", old.to_string())
    }

    /// Whether a tag names a lesson as replaced.
    pub fn is_tag(tag: &str) -> bool {
        tag.starts_with(TAG_PREFIX)
    }

    /// Replaces a lesson's contribution with that of its latest assessment. `tags` are the lesson's own.
    ///
    /// Returns the lessons for which [`History::is_tagged_as_replaced`] may have changed. The caller assesses them
    /// again, which changes no further edge.
    pub fn update(&mut self, id: LessonId, assessment: &Assessment, tags: &[String]) -> Vec<IdPrefix> {
        let prefix = IdPrefix::of(&id);
        let claimed: Vec<_> = self.edges_from(prefix).filter(|(_, source)| *source == Source::Claim).collect();
        for (new, source) in claimed {
            self.remove(prefix, new, source);
        }
        for new in &assessment.successors {
            self.insert(prefix, *new, Source::Claim);
        }

        self.set_edges_to(id, Source::Revision, assessment.parents.iter().map(IdPrefix::of).collect());
        let tags = if assessment.may_replace { tags } else { &[] };
        self.set_edges_to(id, Source::Tag, tags.iter().filter_map(|tag| IdPrefix::in_tag(tag)).collect())
    }

    /// Drops the edges of a lesson's tags, because the lesson is no longer known. Returns the same as [`Self::update`].
    pub fn forget_tags(&mut self, id: LessonId) -> Vec<IdPrefix> {
        self.set_edges_to(id, Source::Tag, BTreeSet::new())
    }

    /// Returns the lessons that have gained or lost an edge.
    fn set_edges_to(&mut self, id: LessonId, source: Source, after: BTreeSet<IdPrefix>) -> Vec<IdPrefix> {
        let edges = self.edges_to(IdPrefix::of(&id)).filter(|(_, from)| *from == source);
        let before: BTreeSet<IdPrefix> = edges.map(|(old, _)| old).collect();
        for old in before.difference(&after) {
            self.remove(*old, id, source);
        }
        for old in after.difference(&before) {
            self.insert(*old, id, source);
        }
        before.symmetric_difference(&after).copied().collect()
    }

    /// The lessons that `id` names as replaced. Its tags also name some of their own predecessors.
    pub fn predecessors(&self, id: &LessonId) -> BTreeSet<IdPrefix> {
        self.edges_to(IdPrefix::of(id)).map(|(old, _)| old).collect()
    }

    /// Whether the tag of another lesson replaces this one: an [input](crate::Viewer) to its assessment.
    pub fn is_tagged_as_replaced(&self, id: &LessonId) -> bool {
        self.edges_from(IdPrefix::of(id)).any(|(_, source)| source == Source::Tag)
    }

    /// Whether a lesson is replaced although none of its own records shows that.
    pub fn is_replaced_only_by_tag(&self, id: &LessonId) -> bool {
        self.is_tagged_as_replaced(id) && self.edges_from(IdPrefix::of(id)).all(|(_, source)| source != Source::Claim)
    }

    /// The current lessons that have taken the place of `id`, ascending. Empty if it is not replaced, or if all its
    /// successors were removed.
    ///
    /// `is_current` says whether a lesson is taught, and neither removed nor replaced.
    pub fn current_versions(&self, id: &LessonId, is_current: impl Fn(&LessonId) -> bool) -> Vec<LessonId> {
        self.descendants(vec![IdPrefix::of(id)]).into_iter().filter(is_current).collect()
    }

    /// The other current lessons that have an ancestor in common with `id`, ascending.
    pub fn rivals(&self, id: &LessonId, is_current: impl Fn(&LessonId) -> bool) -> Vec<LessonId> {
        let descendants = self.descendants(self.ancestors(id));
        descendants.into_iter().filter(|other| other != id && is_current(other)).collect()
    }

    /// Each current lesson that has rivals, with them. Every group is listed once, and is ascending.
    pub fn conflicts(&self, is_current: impl Fn(&LessonId) -> bool) -> Vec<Vec<LessonId>> {
        let corrections: BTreeSet<LessonId> = self.by_new.iter().map(|(new, ..)| *new).collect();
        let mut groups = BTreeSet::new();
        for id in corrections.into_iter().filter(&is_current) {
            let mut group = self.rivals(&id, &is_current);
            if !group.is_empty() {
                group.push(id);
                group.sort_unstable();
                groups.insert(group);
            }
        }
        groups.into_iter().collect()
    }

    /// The lessons that `id` has replaced, directly or through others. The nearest come first.
    pub fn ancestors(&self, id: &LessonId) -> Vec<IdPrefix> {
        let mut seen = BTreeSet::new();
        let mut found = Vec::new();
        let mut pending = VecDeque::from([IdPrefix::of(id)]);
        while let Some(new) = pending.pop_front() {
            for old in self.edges_to(new).map(|(old, _)| old).filter(|old| seen.insert(*old)) {
                found.push(old);
                pending.push_back(old);
            }
        }
        found
    }

    fn descendants(&self, mut pending: Vec<IdPrefix>) -> BTreeSet<LessonId> {
        let mut found = BTreeSet::new();
        while let Some(old) = pending.pop() {
            let new = self.edges_from(old).map(|(new, _)| new).filter(|new| found.insert(*new));
            pending.extend(new.map(|new| IdPrefix::of(&new)));
        }
        found
    }

    fn edges_from(&self, old: IdPrefix) -> impl Iterator<Item = (LessonId, Source)> {
        let edges = self.by_old.range((old, LessonId([0; 32]), Source::Claim)..);
        edges.take_while(move |(from, ..)| *from == old).map(|(_, new, source)| (*new, *source))
    }

    fn edges_to(&self, new: IdPrefix) -> impl Iterator<Item = (IdPrefix, Source)> {
        let edges = self.by_new.range((new.lowest(), IdPrefix(LessonId([0; 32])), Source::Claim)..);
        edges.take_while(move |(to, ..)| new.matches(to)).map(|(_, old, source)| (*old, *source))
    }

    fn insert(&mut self, old: IdPrefix, new: LessonId, source: Source) {
        self.by_old.insert((old, new, source));
        self.by_new.insert((new, old, source));
    }

    fn remove(&mut self, old: IdPrefix, new: LessonId, source: Source) {
        self.by_old.remove(&(old, new, source));
        self.by_new.remove(&(new, old, source));
    }
}

/// Each edge once.
#[derive(Serialize, Deserialize)]
struct Stored(Vec<(IdPrefix, LessonId, Source)>);

impl From<History> for Stored {
    fn from(history: History) -> Self {
        Self(history.by_old.into_iter().collect())
    }
}

impl From<Stored> for History {
    fn from(stored: Stored) -> Self {
        let mut history = Self::default();
        for (old, new, source) in stored.0 {
            history.insert(old, new, source);
        }
        history
    }
}
