//! The inverted index of one agent's decisions in comparable situations.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use super::{
    case::{Basis, Case, CaseAgent, CaseDecision, CaseId, SituationHashes, WrongAnswer},
    labels::{Label, answer_key},
    words::{WordKey, words},
};

/// A shelf with fewer slots is not rebuilt to drop the empty ones.
const MIN_REBUILT_SLOTS: usize = 1_024;

/// Sorts decisions in time. No two cases have the same, so all sites agree.
pub(crate) type Order = (u64, u64, u64, CaseId);

/// A decision without its task's text.
pub(crate) struct Row {
    pub order: Order,
    pub context: SituationHashes,
    /// Sorted and distinct, like `names`.
    pub words: Box<[WordKey]>,
    /// The words that could identify a person.
    pub names: Box<[WordKey]>,
    /// `None` if only a wrong answer is known.
    pub basis: Option<Basis>,
    /// Each with its key.
    pub labels: Box<[(u64, Label)]>,
    pub answer_key: u64,
    pub wrong: Option<WrongAnswer>,
}

impl Row {
    pub fn of(case: &Case, decision: &CaseDecision) -> Self {
        let found = words(&decision.prompt);
        let names = found.iter().filter(|word| word.may_be_name(&decision.prompt));
        let labels = decision.right.as_ref().map_or(&[][..], |right| &right.labels);
        // A date in the future counts as the arrival.
        let at_ms = case.dated_ms.map_or(case.graded_ms, |dated_ms| dated_ms.min(case.graded_ms));
        Self {
            order: (at_ms, case.graded_ms, case.position, case.id),
            context: decision.context,
            words: distinct(found.iter().map(|word| word.key)),
            names: distinct(names.map(|word| word.key)),
            basis: decision.right.as_ref().map(|right| right.basis),
            labels: labels.iter().map(|label| (label.key(), label.clone())).collect(),
            answer_key: answer_key(labels),
            wrong: decision.wrong,
        }
    }

    pub fn case(&self) -> CaseId {
        self.order.3
    }

    pub fn has_word(&self, word: WordKey) -> bool {
        self.words.binary_search(&word).is_ok()
    }
}

fn distinct(keys: impl Iterator<Item = WordKey>) -> Box<[WordKey]> {
    let mut keys = Vec::from_iter(keys);
    keys.sort_unstable();
    keys.dedup();
    keys.into()
}

/// The rows that have one word or one label.
#[derive(Default)]
pub(crate) struct Postings {
    /// Includes the slots of removed rows.
    pub slots: Vec<u32>,
    pub count: usize,
}

#[derive(Default)]
pub(crate) struct FieldCounts {
    pub labels: usize,
    pub distinct: usize,
    /// The values that only one row has.
    pub unique: usize,
}

pub(crate) struct Shelf {
    /// That of its first case.
    pub agent: CaseAgent,
    /// See [`SituationHashes::group`].
    pub group: u32,
    /// By slot.
    pub rows: Vec<Option<Arc<Row>>>,
    pub len: usize,
    pub by_word: HashMap<WordKey, Postings>,
    pub by_label: HashMap<u64, Postings>,
    pub fields: HashMap<String, FieldCounts>,
    slots_of: HashMap<CaseId, Vec<u32>>,
    /// The latest order that any of its rows has had.
    pub latest: Option<Order>,
    /// The rows that were added or removed since its [accuracy](crate::accuracy) was measured.
    pub changes: usize,
    /// The fields whose precedents predict no better than their commonest value.
    pub weak_fields: BTreeSet<String>,
}

impl Shelf {
    pub fn new(agent: CaseAgent, group: u32) -> Self {
        Self {
            agent,
            group,
            rows: Vec::new(),
            len: 0,
            by_word: HashMap::new(),
            by_label: HashMap::new(),
            fields: HashMap::new(),
            slots_of: HashMap::new(),
            latest: None,
            changes: 0,
            weak_fields: BTreeSet::new(),
        }
    }

    pub fn add(&mut self, row: Arc<Row>) {
        let slot = self.rows.len() as u32;
        for word in &row.words {
            let postings = self.by_word.entry(*word).or_default();
            postings.slots.push(slot);
            postings.count += 1;
        }
        for (key, label) in &row.labels {
            let postings = self.by_label.entry(*key).or_default();
            postings.slots.push(slot);
            postings.count += 1;
            let field = self.fields.entry(label.field.clone()).or_default();
            field.labels += 1;
            match postings.count {
                1 => {
                    field.distinct += 1;
                    field.unique += 1;
                }
                2 => field.unique -= 1,
                _ => {}
            }
        }
        self.slots_of.entry(row.case()).or_default().push(slot);
        self.latest = self.latest.max(Some(row.order));
        self.rows.push(Some(row));
        self.len += 1;
        self.changes += 1;
    }

    pub fn remove(&mut self, case: &CaseId) {
        for slot in self.slots_of.remove(case).unwrap_or_default() {
            if let Some(row) = self.rows[slot as usize].take() {
                self.uncount(&row);
            }
        }
        if self.rows.len() > MIN_REBUILT_SLOTS.max(2 * self.len) {
            self.rebuild();
        }
    }

    fn uncount(&mut self, row: &Row) {
        for word in &row.words {
            if let Some(postings) = self.by_word.get_mut(word) {
                postings.count -= 1;
            }
        }
        for (key, label) in &row.labels {
            let Some((postings, field)) = self.by_label.get_mut(key).zip(self.fields.get_mut(&label.field)) else {
                continue;
            };
            postings.count -= 1;
            field.labels -= 1;
            match postings.count {
                0 => {
                    field.distinct -= 1;
                    field.unique -= 1;
                }
                1 => field.unique += 1,
                _ => {}
            }
            // A field's name may be the text of an erased case.
            if field.labels == 0 {
                self.fields.remove(&label.field);
                self.weak_fields.remove(&label.field);
            }
        }
        self.len -= 1;
        self.changes += 1;
    }

    fn rebuild(&mut self) {
        let old = std::mem::replace(self, Self::new(self.agent.clone(), self.group));
        for row in old.rows.into_iter().flatten() {
            self.add(row);
        }
        self.changes = old.changes;
        self.weak_fields = old.weak_fields;
    }
}

/// The shelves that one reader's precedents come from.
pub(crate) struct View<'a>(pub Vec<&'a Shelf>);

impl<'a> View<'a> {
    pub fn len(&self) -> usize {
        self.0.iter().map(|shelf| shelf.len).sum()
    }

    pub fn rows_with_word(&self, word: WordKey) -> usize {
        self.0.iter().filter_map(|shelf| shelf.by_word.get(&word)).map(|postings| postings.count).sum()
    }

    pub fn rows_with_label(&self, key: u64) -> usize {
        self.0.iter().filter_map(|shelf| shelf.by_label.get(&key)).map(|postings| postings.count).sum()
    }

    pub fn field(&self, name: &str) -> FieldCounts {
        let mut sum = FieldCounts::default();
        for counts in self.0.iter().filter_map(|shelf| shelf.fields.get(name)) {
            sum.labels += counts.labels;
            sum.distinct = sum.distinct.max(counts.distinct);
            sum.unique += counts.unique;
        }
        sum
    }

    /// Up to `limit` of the latest rows that have a label, newest first.
    pub fn latest_with_label(&self, key: u64, limit: usize) -> Vec<&'a Row> {
        let mut rows = Vec::new();
        for shelf in self.0.iter().copied() {
            let slots = shelf.by_label.get(&key).map_or(&[][..], |postings| &postings.slots);
            rows.extend(slots.iter().filter_map(|slot| shelf.rows[*slot as usize].as_deref()));
        }
        newest_first(rows, limit)
    }

    pub fn rows(&self) -> impl Iterator<Item = &'a Row> {
        self.0.iter().copied().flat_map(|shelf| shelf.rows.iter().filter_map(Option::as_deref))
    }

    /// The shelf with the latest case has been measured on the work that the reader does now.
    pub fn is_weak(&self, field: &str) -> bool {
        self.0.iter().max_by_key(|shelf| shelf.latest).is_some_and(|shelf| shelf.weak_fields.contains(field))
    }
}

/// The latest `limit` of some rows.
pub(crate) fn newest_first(mut rows: Vec<&Row>, limit: usize) -> Vec<&Row> {
    if rows.len() > limit {
        rows.select_nth_unstable_by(limit, |a, b| b.order.cmp(&a.order));
        rows.truncate(limit);
    }
    rows.sort_by_key(|row| std::cmp::Reverse(row.order));
    rows
}
