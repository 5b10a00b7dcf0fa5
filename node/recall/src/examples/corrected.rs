//! Notices an answer that this site's graders keep correcting, as they do after a label was renamed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_banks::Shards;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, LessonId, canonical};
use folklore_store::{
    example::{Example, action_text},
    storage::{bank::MAX_SETTING_BYTES, jobs::Settings},
};
use serde::{Deserialize, Serialize};

use crate::{
    Library,
    answer_scans::{AnswerHash, Scan},
    record_cursor::indexed_records,
};

/// An answer is reported after this many corrections without being right once.
const MIN_CORRECTIONS: u32 = 10;
const MAX_STREAKS: usize = 256;
const MAX_LABEL_BYTES: usize = 64;
/// How long a caller that polls gets the same scan of a bank that keeps changing.
const RESCAN_AFTER: Duration = Duration::from_secs(300);

/// The corrections of each answer since it was last right, the latest last. This is a stored format.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
struct Streaks(Vec<(AnswerHash, u32)>);

impl Streaks {
    fn note(&mut self, given: Option<AnswerHash>, right: AnswerHash) {
        self.take(right);
        if let Some(wrong) = given.filter(|given| *given != right) {
            let corrections = self.take(wrong).saturating_add(1);
            self.0.push((wrong, corrections));
        }
        if self.0.len() > MAX_STREAKS {
            self.0.remove(0);
        }
    }

    fn take(&mut self, answer: AnswerHash) -> u32 {
        let at = self.0.iter().position(|(hash, _)| *hash == answer);
        at.map_or(0, |at| self.0.remove(at).1)
    }

    fn long(self) -> BTreeMap<AnswerHash, u32> {
        self.0.into_iter().filter(|(_, corrections)| *corrections >= MIN_CORRECTIONS).collect()
    }
}

/// An answer that keeps being corrected, and that current examples have.
#[derive(Debug)]
pub struct CorrectedAnswer {
    /// The answer, if it is short and needs no escaping within quotes, in a shell or in a metric.
    pub label: Option<String>,
    pub corrections: u32,
    /// One of its examples.
    pub example: LessonId,
    pub(crate) examples: usize,
}

/// How old the list of an answer's examples may be.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ScanAge {
    Current,
    Recent,
}

impl Library {
    /// Counts a new grade. The caller holds the examples' lock until it has committed the result.
    ///
    /// A failure without a `right` answer counts for nothing, because an earlier step may have caused it.
    pub fn note_graded_answer(&self, bank: &BankId, given: Option<&str>, right: Option<&str>) -> Settings {
        let Some(right) = right else { return Settings::new() };
        let before = self.streaks(bank);
        let mut after = before.clone();
        after.note(given.map(hash), hash(right));
        if after == before { Settings::new() } else { vec![(self.streaks_name(bank), canonical::encode(&after))] }
    }

    /// The most corrected answer comes first. No example is read unless some answer has enough corrections.
    pub fn corrected_answers(&self, bank: &BankId, age: ScanAge) -> Vec<CorrectedAnswer> {
        let streaks = self.streaks(bank).long();
        if streaks.is_empty() || !self.has_examples(bank) {
            return Vec::new();
        }
        let scan = self.scan_answers(bank, streaks.keys().copied().collect(), age);
        let describe = |(answer, corrections): (AnswerHash, u32)| {
            let ids = scan.examples.get(&answer)?;
            let mut taught = ids.iter().filter(|id| self.catalogue.teaches(bank, id));
            let (id, example) = taught.find_map(|id| Some((*id, self.read_example(id)?)))?;
            Some(CorrectedAnswer { label: label(example.answer_text()), corrections, example: id, examples: ids.len() })
        };
        let mut answers: Vec<_> = streaks.into_iter().filter_map(describe).collect();
        answers.sort_by_key(|answer| std::cmp::Reverse(answer.corrections));
        answers
    }

    fn scan_answers(&self, bank: &BankId, answers: BTreeSet<AnswerHash>, age: ScanAge) -> Arc<Scan> {
        let size = (indexed_records(&self.catalogue, bank), self.catalogue.example_count(bank));
        let mut scans = self.answer_scans.lock();
        if let Some(scan) = scans.get(bank)
            && answers.is_subset(&scan.answers)
            && (scan.size == size || (age == ScanAge::Recent && scan.at.elapsed() < RESCAN_AFTER))
        {
            return Arc::clone(scan);
        }
        let mut examples = BTreeMap::<AnswerHash, Vec<LessonId>>::new();
        for id in self.catalogue.example_ids(bank) {
            let Some(example) = self.read_example(&id) else { continue };
            let answer = hash(&example.answer);
            if answers.contains(&answer) && self.catalogue.kept_back_by(&id).is_none() {
                examples.entry(answer).or_default().push(id);
            }
        }
        let scan = Arc::new(Scan { at: Instant::now(), size, answers, examples });
        scans.insert(*bank, Arc::clone(&scan));
        scan
    }

    /// Reads from the store, so that a scan does not empty the catalogue's cache.
    pub(super) fn read_example(&self, id: &LessonId) -> Option<Example> {
        let lesson = self.store.lesson(id).inspect_err(|error| tracing::warn!(%error, "cannot read an example"));
        Example::of(lesson.ok()??.fields())
    }

    fn streaks(&self, bank: &BankId) -> Streaks {
        let bytes = self.store.setting(&self.streaks_name(bank)).unwrap_or_default();
        canonical::decode::<Streaks, MAX_SETTING_BYTES>(&bytes).unwrap_or_default()
    }

    fn streaks_name(&self, bank: &BankId) -> String {
        format!("corrected-answers/{}", Shards::of(&self.store, bank).whole_id())
    }
}

fn hash(answer: &str) -> AnswerHash {
    let hash = blake3::hash(action_text(answer).trim().as_bytes());
    std::array::from_fn(|at| hash.as_bytes()[at])
}

fn label(answer: &str) -> Option<String> {
    let is_plain = answer.chars().all(|c| c.is_alphanumeric() || " _-.,:/?&()".contains(c));
    (is_plain && answer.len() <= MAX_LABEL_BYTES && redacted(answer) == answer).then(|| answer.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn being_right_once_ends_a_streak() {
        let mut streaks = Streaks::default();
        for _ in 0..MIN_CORRECTIONS {
            assert!(streaks.clone().long().is_empty());
            streaks.note(Some(hash("otter")), hash("ibis"));
        }
        assert_eq!(streaks.clone().long().len(), 1);
        streaks.note(Some(hash("otter")), hash("respond: otter"));
        assert_eq!(streaks, Streaks::default());
    }

    #[test]
    fn streaks_are_bounded() {
        let mut streaks = Streaks::default();
        for number in 0..2 * MAX_STREAKS {
            streaks.note(Some(hash(&number.to_string())), hash("ibis"));
        }
        assert_eq!(streaks.0.len(), MAX_STREAKS);
    }
}
