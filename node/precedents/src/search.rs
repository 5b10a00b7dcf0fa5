//! Groups the decisions that share words with a task by those words, and ranks the groups.
//!
//! A search for the top few would cut a count short, and would break ties by the order of arrival. So all postings of
//! the task's words are read, which the words of a template are left out of.

use std::collections::{BTreeMap, HashMap};

use super::{
    case::SituationHashes,
    shelf::{Order, Row, View},
    tally::{Tally, tallies},
    words::WordKey,
};

/// A word that this share of the cases has belongs to their template.
const TEMPLATE_SHARE: f32 = 0.9;
/// So few cases may all be about one subject, which then looks like a template.
const FEW_CASES: usize = 30;
/// One for each bit of a group's mask.
const MAX_WORDS: usize = u64::BITS as usize;
/// A group needs this share of the best one's weight of words.
const MIN_WEIGHT_SHARE: f32 = 0.3;
const MAX_GROUPS: usize = 16;
/// A group's vote falls by a factor of e with each such share that its score lacks of the best one's.
const VOTE_RANGE: f32 = 0.15;

/// A word of the task that some cases have.
pub(crate) struct SharedWord {
    pub key: WordKey,
    /// Its inverse document frequency, as in BM25.
    weight: f32,
}

/// The decisions that share exactly the same words with a task.
pub(crate) struct Group<'a> {
    /// A bit for each of those words.
    mask: u64,
    score: f32,
    is_same_task: bool,
    /// One for each field.
    pub tallies: Vec<Tally<'a>>,
}

pub(crate) struct Found<'a> {
    /// The rarest first.
    words: Vec<SharedWord>,
    /// The first has the answers that most near groups agree on. The others follow by their scores.
    pub groups: Vec<Group<'a>>,
}

impl Found<'_> {
    /// The rarest first.
    pub fn words_of(&self, group: &Group<'_>) -> impl Iterator<Item = WordKey> {
        let mask = group.mask;
        self.words.iter().enumerate().filter(move |(bit, _)| mask >> bit & 1 == 1).map(|(_, word)| word.key)
    }
}

pub(crate) struct Task<'a> {
    /// Sorted and distinct.
    pub words: &'a [WordKey],
    /// How many of those are neither numbers nor in any case.
    pub new_words: usize,
    pub context: SituationHashes,
    /// Only earlier decisions count, if the task is itself one that is being predicted.
    pub before: Option<Order>,
}

pub(crate) fn is_template_word(view: &View<'_>, word: WordKey) -> bool {
    view.rows_with_word(word) as f32 >= TEMPLATE_SHARE * view.len() as f32
}

pub(crate) fn search<'a>(view: &View<'a>, task: &Task<'_>) -> Found<'a> {
    let words = shared_words(view, task);
    let weight = |mask: u64| -> f32 {
        words.iter().enumerate().filter(|(bit, _)| mask >> bit & 1 == 1).map(|(_, word)| word.weight).sum()
    };
    let mut scored = Vec::new();
    for (mask, rows) in rows_by_mask(view, &words, task) {
        // Of two cases with the same shared words, the one with fewer others is nearer.
        let length = rows.iter().map(|row| row.words.len()).min().unwrap_or(1);
        scored.push((weight(mask) / (length as f32).sqrt(), mask, rows));
    }
    scored.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)));
    let groups = scored.into_iter().map(|(score, mask, rows)| Group {
        mask,
        score,
        is_same_task: rows.iter().any(|row| row.context.key == task.context.key),
        tallies: tallies(rows, task.context),
    });
    let mut groups = Vec::from_iter(groups.filter(|group| !group.tallies.is_empty()).take(MAX_GROUPS));
    put_winner_first(&mut groups);
    Found { words, groups }
}

fn shared_words(view: &View<'_>, task: &Task<'_>) -> Vec<SharedWord> {
    let total = view.len();
    let mut known = Vec::from_iter(task.words.iter().map(|word| (view.rows_with_word(*word), *word)));
    known.retain(|(count, _)| *count > 0);
    known.sort_unstable();
    let distinctive = known.partition_point(|(_, word)| !is_template_word(view, *word));
    let is_like_all_cases = task.new_words == 0 || (total <= FEW_CASES && 3 * task.new_words < known.len());
    if distinctive > 0 || !is_like_all_cases {
        known.truncate(distinctive);
    }
    let weigh = |(count, key): (usize, WordKey)| {
        let weight = (1.0 + ((total - count) as f32 + 0.5) / (count as f32 + 0.5)).ln();
        SharedWord { key, weight }
    };
    known.into_iter().take(MAX_WORDS).map(weigh).collect()
}

/// The rows that share enough of `words`, by the mask of those that they share.
fn rows_by_mask<'a>(view: &View<'a>, words: &[SharedWord], task: &Task<'_>) -> HashMap<u64, Vec<&'a Row>> {
    let mut best = 0.0_f32;
    let mut matches = Vec::new();
    for shelf in view.0.iter().copied() {
        let mut shared = vec![(0_u64, 0.0_f32); shelf.rows.len()];
        // The rarest words come first, so the best match is known early and few others are read.
        let mut touched = Vec::new();
        for (bit, word) in words.iter().enumerate() {
            for slot in shelf.by_word.get(&word.key).map_or(&[][..], |postings| &postings.slots) {
                let (mask, weight) = &mut shared[*slot as usize];
                if *mask == 0 {
                    touched.push(*slot as usize);
                }
                *mask |= 1 << bit;
                *weight += word.weight;
            }
        }
        for slot in touched {
            let (mask, weight) = shared[slot];
            if weight >= MIN_WEIGHT_SHARE * best
                && let Some(row) = shelf.rows[slot].as_deref()
                && row.context.attachments == task.context.attachments
                && task.before.is_none_or(|before| row.order < before && row.case() != before.3)
            {
                if row.basis.is_some() {
                    best = best.max(weight);
                }
                matches.push((mask, weight, row));
            }
        }
    }
    let mut by_mask = HashMap::<u64, Vec<&Row>>::new();
    for (mask, _, row) in matches.into_iter().filter(|(_, weight, _)| *weight >= MIN_WEIGHT_SHARE * best) {
        by_mask.entry(mask).or_default().push(row);
    }
    by_mask
}

/// As among examples, the near groups vote, unless one has the very same task.
fn put_winner_first(groups: &mut [Group<'_>]) {
    let best = groups.first().map_or(1.0, |group| group.score);
    let mut votes = BTreeMap::<u64, f32>::new();
    for group in &*groups {
        let nearness = ((group.score / best - 1.0) / VOTE_RANGE).exp();
        for tally in &group.tallies {
            let total: f32 = tally.recent.iter().map(|count| count.weight).sum();
            for count in &tally.recent {
                *votes.entry(count.key).or_default() += nearness * count.weight / total.sqrt();
            }
        }
    }
    let support = |group: &Group<'_>| -> f32 { group.tallies.iter().map(|tally| votes[&tally.recent[0].key]).sum() };
    let most = groups.iter().map(support).fold(0.0, f32::max);
    let same_task = groups.iter().position(|group| group.is_same_task);
    if let Some(winner) = same_task.or_else(|| groups.iter().position(|group| support(group) == most)) {
        groups[..=winner].rotate_right(1);
    }
}
