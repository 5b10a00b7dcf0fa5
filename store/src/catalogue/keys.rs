//! Exact-match index from a lesson's tags, phrases, topic and text to its slot.
//!
//! Postings are `(key, slot)` pairs. Those in the catalogue file are binary-searched in place, so opening reads no
//! lesson; newer ones are kept in memory. Postings of forgotten lessons remain until the file is written again, so
//! callers must check the slot.

use std::{
    collections::{BTreeSet, btree_set::Range},
    io,
    iter::Peekable,
    sync::{Arc, LazyLock},
};

use folklore_fixes::tags::{TRIGGERS, Tags};
use folklore_protocol::{History, LessonDraft, canonical::single_spaced};

use crate::{
    example::SituationKey,
    lesson_class::Classified,
    phrases::PhraseHash,
    search::{
        index::dense::SlotSet,
        sections::{Sections, Writer},
    },
};

/// Key (u64) and slot (u32), little-endian.
const POSTING_BYTES: usize = 12;
/// How far two steps of interpolation usually land from a key, at most.
const INTERPOLATION_ERROR: usize = 64;

/// A 64-bit hash of an indexed property. Stored in the catalogue file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(u64);

impl Key {
    pub fn tag(tag: &str) -> Self {
        Self::hash(&["tag", tag])
    }

    /// Title and task, ignoring case, white space and a final full stop. Versions of one lesson share this key.
    pub fn topic(lesson: &LessonDraft) -> Self {
        let fold = |text: &str| fold_case_and_spacing(text.trim_end_matches('.'));
        Self::hash(&["topic", &fold(&lesson.title), &fold(&lesson.task)])
    }

    /// The key of all [recovery lessons](is_recovery).
    pub fn recovery() -> Self {
        static KEY: LazyLock<Key> = LazyLock::new(|| Key::hash(&["recovery"]));
        *KEY
    }

    /// The key of all lessons whose tags name a lesson that they replace.
    pub fn correction() -> Self {
        Self::hash(&["correction"])
    }

    /// The key of all answers to one situation.
    pub fn situation(key: SituationKey) -> Self {
        // An author can choose any key, so it is hashed again.
        Self::hash(&["situation", &key.tag()])
    }

    /// The key of the examples with this project tag, which is empty for those of every project.
    pub fn examples_of(project: &str) -> Self {
        Self::hash(&["examples", project])
    }

    pub fn phrase(hash: PhraseHash) -> Self {
        // An author can choose a phrase with any such hash. Fixed low bits keep it from standing in for a tag.
        Self(hash.0 & !0xffff)
    }

    /// The key of all lessons that have phrases and belong to no project.
    pub fn global_phrases() -> Self {
        Self::hash(&["global phrases"])
    }

    fn hash(parts: &[&str]) -> Self {
        Self::of_hash(blake3::hash(parts.join("\0").as_bytes()).as_bytes())
    }

    pub fn of_hash(hash: &[u8; 32]) -> Self {
        Self(u64::from_le_bytes(hash.first_chunk().copied().unwrap_or_default()))
    }

    /// The keys under which a lesson with this [text hash](super::text_hash) is indexed.
    pub fn all(lesson: &LessonDraft, text_hash: &[u8; 32]) -> Vec<Self> {
        let tags = lesson.tags.iter().map(|tag| Self::tag(tag)).chain(is_recovery(lesson).then(Self::recovery));
        let tags = tags.chain(lesson.tags.iter().any(|tag| History::is_tag(tag)).then(Self::correction));
        let mut keys: Vec<Self> = tags.chain([Self::topic(lesson), Self::of_hash(text_hash)]).collect();
        keys.extend(PhraseHash::all(lesson).into_iter().map(Self::phrase));
        if lesson.tags.has(TRIGGERS) && !lesson.tags.has_project() {
            keys.push(Self::global_phrases());
        }
        keys
    }
}

/// The words of a text in lower case, separated by single spaces.
pub(super) fn fold_case_and_spacing(text: &str) -> String {
    let text = text.trim();
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) && !text.contains("  ") {
        return text.to_ascii_lowercase();
    }
    single_spaced(text).to_lowercase()
}

/// Whether a lesson is the fix for one specific error. The word "recovery" alone may be a user's own tag.
pub(super) fn is_recovery(lesson: &LessonDraft) -> bool {
    lesson.class().is_fix() && lesson.tags.errors().next().is_some()
}

#[derive(Debug, Default)]
pub(super) struct KeyIndex {
    /// The catalogue file and the number of its section of sorted postings.
    stored: Option<(Arc<Sections>, usize)>,
    recent: BTreeSet<(Key, u32)>,
    /// The slots under [`Key::recovery`], by which a search is filtered at most tool calls.
    recoveries: SlotSet,
}

impl KeyIndex {
    pub fn open(file: Arc<Sections>, section: usize) -> Self {
        let mut index = Self { stored: Some((file, section)), ..Self::default() };
        index.recoveries = index.slots(Key::recovery()).collect();
        index
    }

    pub fn insert(&mut self, slot: u32, keys: &[Key]) {
        self.recent.extend(keys.iter().map(|key| (*key, slot)));
        if keys.contains(&Key::recovery()) {
            self.recoveries.insert(slot);
        }
    }

    /// The [recovery lessons](is_recovery) among `slots`.
    pub fn recoveries_among(&self, slots: &SlotSet) -> SlotSet {
        let mut recoveries = self.recoveries.clone();
        recoveries.keep(slots);
        recoveries
    }

    /// The slots indexed under `key`, ascending.
    pub fn slots(&self, key: Key) -> impl DoubleEndedIterator<Item = u32> {
        let stored = self.stored_under(key).iter().map(decode);
        stored.chain(self.recent.range((key, 0)..=(key, u32::MAX)).copied()).map(|(_, slot)| slot)
    }

    /// The slots indexed under all of `keys`, ascending. The time it takes depends on the rarest key, not on their
    /// order. No keys match no slot.
    pub fn slots_with_all(&self, keys: Vec<Key>) -> impl Iterator<Item = u32> {
        let mut cursors: Vec<_> = keys.into_iter().map(|key| self.cursor(key)).collect();
        let mut first = Some(0);
        std::iter::from_fn(move || {
            // Each cursor skips to the slot of the one before it, until all agree.
            let mut slot = first?;
            let mut agreeing = 0;
            for at in (0..cursors.len()).cycle() {
                let next = cursors[at].seek(slot)?;
                agreeing = if next == slot { agreeing + 1 } else { 1 };
                slot = next;
                if agreeing == cursors.len() {
                    first = slot.checked_add(1);
                    return Some(slot);
                }
            }
            None
        })
    }

    fn cursor(&self, key: Key) -> Cursor<'_> {
        let recent = self.recent.range((key, 0)..=(key, u32::MAX)).peekable();
        Cursor { key, stored: self.stored_under(key), recent, all_recent: &self.recent }
    }

    fn stored_under(&self, key: Key) -> &[[u8; POSTING_BYTES]] {
        let stored = self.stored();
        let stored = &stored[lower_bound(stored, key)..];
        let is_match = |posting: &_| decode(posting).0 == key;
        let count = if stored.first().is_some_and(is_match) { stored.partition_point(is_match) } else { 0 };
        &stored[..count]
    }

    /// Whether any slot is indexed under `key`.
    pub fn has(&self, key: Key) -> bool {
        let stored = self.stored();
        stored.get(lower_bound(stored, key)).is_some_and(|posting| decode(posting).0 == key)
            || self.recent.range((key, 0)..).next().is_some_and(|(found, _)| *found == key)
    }

    pub fn contains(&self, key: Key, slot: u32) -> bool {
        self.recent.contains(&(key, slot)) || self.stored().binary_search_by_key(&(key, slot), decode).is_ok()
    }

    /// Writes all postings as the next section. `renumber` gives a slot's number in the new file, or `None` to drop it.
    /// It must preserve their order.
    pub fn write(&self, writer: &mut Writer, renumber: impl Fn(u32) -> Option<u32>) -> io::Result<()> {
        let (mut stored, mut recent) = (self.stored().iter().map(decode).peekable(), self.recent.iter().peekable());
        let merged = std::iter::from_fn(|| {
            recent.next_if(|new| stored.peek().is_none_or(|old| *new < old)).copied().or_else(|| stored.next())
        });
        writer.section()?;
        merged.filter_map(|(key, slot)| Some((key, renumber(slot)?))).try_for_each(|(key, slot)| {
            writer.write(&key.0.to_le_bytes())?;
            writer.write(&slot.to_le_bytes())
        })
    }

    fn stored(&self) -> &[[u8; POSTING_BYTES]] {
        self.stored.as_ref().map_or(&[], |(file, section)| file.get(*section).as_chunks().0)
    }
}

/// A position among the slots of one key.
struct Cursor<'a> {
    key: Key,
    stored: &'a [[u8; POSTING_BYTES]],
    recent: Peekable<Range<'a, (Key, u32)>>,
    all_recent: &'a BTreeSet<(Key, u32)>,
}

impl Cursor<'_> {
    /// Moves forward to the first slot that is at least `slot`. That is usually the next one, which needs no search.
    fn seek(&mut self, slot: u32) -> Option<u32> {
        let is_before = |posting: &_| decode(posting).1 < slot;
        if self.stored.first().is_some_and(is_before) {
            let is_far = self.stored.get(1).is_some_and(is_before);
            self.stored = &self.stored[if is_far { self.stored.partition_point(is_before) } else { 1 }..];
        }
        if let Some(posting) = self.stored.first() {
            return Some(decode(posting).1);
        }
        self.recent.next_if(|(_, own)| *own < slot);
        if self.recent.peek()?.1 < slot {
            self.recent = self.all_recent.range((self.key, slot)..=(self.key, u32::MAX)).peekable();
        }
        self.recent.peek().map(|(_, slot)| *slot)
    }
}

/// The number of postings with a lower key. Keys are hashes, so interpolation misses the cache less than bisection.
fn lower_bound(postings: &[[u8; POSTING_BYTES]], key: Key) -> usize {
    let is_lower = |posting: &_| decode(posting).0 < key;
    let rank = |key: Key| ((u128::from(key.0) * postings.len() as u128) >> 64) as usize;
    let Some(probed) = postings.get(rank(key)) else { return 0 };
    let guess = (2 * rank(key)).saturating_sub(rank(decode(probed).0)).min(postings.len() - 1);
    let (start, end) = (guess.saturating_sub(INTERPOLATION_ERROR), guess + INTERPOLATION_ERROR);
    // A common tag has many postings, which skews the guess.
    let start = if is_lower(&postings[start]) { start } else { 0 };
    let end = if postings.get(end).is_none_or(is_lower) { postings.len() } else { end };
    start + postings[start..end].partition_point(is_lower)
}

fn decode(posting: &[u8; POSTING_BYTES]) -> (Key, u32) {
    let [key @ .., a, b, c, d] = *posting;
    (Key(u64::from_le_bytes(key)), u32::from_le_bytes([a, b, c, d]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_with_several_keys_are_the_intersection_in_any_order_of_the_keys() {
        let key = |divisor: u32| Key::tag(&divisor.to_string());
        let mut index = KeyIndex::default();
        for slot in 0..1_000 {
            let divisors = [1, 2, 3, 250].into_iter().filter(|divisor| slot % divisor == 0);
            index.insert(slot, &divisors.map(key).collect::<Vec<_>>());
        }
        let found =
            |divisors: &[u32]| Vec::from_iter(index.slots_with_all(divisors.iter().copied().map(key).collect()));
        assert_eq!(found(&[250]), [0, 250, 500, 750]);
        assert_eq!(found(&[1, 250, 3]), [0, 750]);
        assert_eq!(found(&[3, 2]), Vec::from_iter((0..1_000).step_by(6)));
        assert!(found(&[1, 7]).is_empty());
        assert!(found(&[]).is_empty());
    }

    #[test]
    fn case_and_spacing_are_folded_alike_in_ascii_and_other_text() {
        for text in ["Run Make", " run make\n", "RUN  make", "run\tmake", "run\u{b}make", "run\u{a0}make"] {
            assert_eq!(fold_case_and_spacing(text), "run make");
        }
        assert_eq!(fold_case_and_spacing("Über Make"), "über make");
    }

    #[test]
    fn interpolation_agrees_with_bisection_for_uniform_and_skewed_keys() {
        let key = |n: u32| Key::tag(&n.to_string());
        for (count, distinct) in [(0, 0), (1, 1), (900, 900), (900, 300), (900, 0)] {
            let mut keys = Vec::from_iter((0..count).map(|n| key(n.min(distinct))));
            keys.sort_unstable();
            let postings = Vec::from_iter(keys.iter().map(|key| crate::mapped::row(&[&key.0.to_le_bytes()])));
            for key in (0..1000).map(key).chain([Key(0), Key(u64::MAX)]) {
                assert_eq!(lower_bound(&postings, key), keys.partition_point(|other| *other < key));
            }
        }
    }
}
