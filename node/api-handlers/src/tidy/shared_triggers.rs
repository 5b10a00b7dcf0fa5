//! Tells whether one phrase brings up two lessons, and rules out most pairs without reading their texts.
//!
//! A lesson can contain a phrase only if it has the phrase's rarest word, which is called its key.

use std::{cell::OnceCell, collections::HashMap};

use folklore_protocol::LessonDraft;
use folklore_store::{
    phrases::{comparable, is_whole_words, phrases},
    sameness::Wording,
};

/// The key of a phrase that has only punctuation. Every lesson has it.
const ANY_WORD: usize = 0;

/// Lessons are named by their position.
pub(super) struct SharedTriggers<'a> {
    lessons: &'a [&'a LessonDraft],
    /// The keys of each lesson's own phrases.
    own_keys: Vec<KeySet>,
    /// The keys of any lesson that occur in each lesson's content and phrases.
    contained_keys: Vec<KeySet>,
    wordings: Vec<OnceCell<Wording>>,
}

impl<'a> SharedTriggers<'a> {
    pub fn of(lessons: &'a [&'a LessonDraft]) -> Self {
        let mut vocabulary = Vocabulary::default();
        let mut phrase_words = Vec::new();
        let mut all_words = Vec::new();
        for lesson in lessons {
            let by_phrase: Vec<Vec<usize>> = phrases(lesson).map(|phrase| vocabulary.add(phrase)).collect();
            let mut words = vocabulary.add(&lesson.content);
            words.extend(by_phrase.iter().flatten());
            words.push(ANY_WORD);
            all_words.push(words);
            phrase_words.push(by_phrase);
        }
        let keys_of = |phrases: &Vec<Vec<usize>>| KeySet::of(phrases.iter().map(|words| vocabulary.rarest(words)));
        let own_keys: Vec<KeySet> = phrase_words.iter().map(keys_of).collect();
        let mut is_key = vec![false; vocabulary.counts.len() + 1];
        for key in own_keys.iter().flat_map(|own| &own.keys) {
            is_key[*key] = true;
        }
        let keys_among = |words: Vec<usize>| KeySet::of(words.into_iter().filter(|word| is_key[*word]));
        let contained_keys = all_words.into_iter().map(keys_among).collect();
        Self { lessons, own_keys, contained_keys, wordings: lessons.iter().map(|_| OnceCell::new()).collect() }
    }

    /// A quick test that is true whenever [`Self::are_shared`] is.
    pub fn may_be_shared(&self, one: usize, other: usize) -> bool {
        let own = self.own_keys.as_slice();
        let contained = self.contained_keys.as_slice();
        own[one].intersects(&contained[other]) || own[other].intersects(&contained[one])
    }

    /// Whether either lesson contains a phrase of the other.
    pub fn are_shared(&self, one: usize, other: usize) -> bool {
        self.wording(one).shares_trigger(self.wording(other))
    }

    fn wording(&self, position: usize) -> &Wording {
        self.wordings[position].get_or_init(|| Wording::of(self.lessons[position]))
    }
}

/// The numbers of some words, with a Bloom filter that settles most comparisons.
struct KeySet {
    /// Ascending.
    keys: Vec<usize>,
    filter: u128,
}

impl KeySet {
    fn of(keys: impl Iterator<Item = usize>) -> Self {
        let mut keys: Vec<usize> = keys.collect();
        keys.sort_unstable();
        keys.dedup();
        let filter = keys.iter().fold(0, |filter, key| filter | (1 << (key % u128::BITS as usize)));
        Self { keys, filter }
    }

    fn intersects(&self, other: &Self) -> bool {
        self.filter & other.filter != 0 && self.keys.iter().any(|key| other.keys.binary_search(key).is_ok())
    }
}

/// Numbers words from 1 on, and counts them.
#[derive(Default)]
struct Vocabulary {
    numbers: HashMap<String, usize>,
    /// The count of the word with the number `n` is at `n - 1`.
    counts: Vec<usize>,
}

impl Vocabulary {
    /// Counts the words of a text, and returns their numbers.
    fn add(&mut self, text: &str) -> Vec<usize> {
        words(&comparable(text)).into_iter().map(|word| self.add_word(word)).collect()
    }

    fn add_word(&mut self, word: &str) -> usize {
        if let Some(&number) = self.numbers.get(word) {
            self.counts[number - 1] += 1;
            return number;
        }
        self.counts.push(1);
        self.numbers.insert(word.to_owned(), self.counts.len());
        self.counts.len()
    }

    fn rarest(&self, words: &[usize]) -> usize {
        words.iter().copied().min_by_key(|number| self.counts[number - 1]).unwrap_or(ANY_WORD)
    }
}

/// Cuts a text wherever a phrase may begin or end, and keeps the pieces that start with a letter or a digit.
fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut start = 0;
    for end in text.char_indices().skip(1).map(|(at, _)| at).chain([text.len()]) {
        if is_whole_words(text, start, end) {
            words.push(&text[start..end]);
            start = end;
        }
    }
    words.retain(|word| word.starts_with(char::is_alphanumeric));
    words
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;

    use super::*;

    fn lesson(phrase: &str, content: &str) -> LessonDraft {
        LessonDraft {
            kind: LessonKind::Strategy,
            title: "A title".into(),
            applies_when: format!("\"{phrase}\""),
            not_when: String::new(),
            content: content.into(),
            task: String::new(),
            domain: String::new(),
            tags: vec!["triggers".into()],
        }
    }

    #[test]
    fn the_quick_test_keeps_every_pair_with_a_shared_trigger() {
        let lessons = [
            lesson("cannot load shop_pb2", "Run `make proto`."),
            lesson("no such table", "After 'Cannot  LOAD shop_pb2.py', build the stubs."),
            lesson("cannot load cart_pb3", "Ask the cart team."),
            lesson("部署服务", "Deploy first."),
            lesson("port is taken", "请先部署服务再测试"),
            lesson("<<<<<<< =======", "Finish the merge."),
            lesson("stale marker", "Search for <<<<<<< ======= before a commit."),
        ];
        let lessons: Vec<&LessonDraft> = lessons.iter().collect();
        let triggers = SharedTriggers::of(&lessons);
        let pairs = (0..lessons.len()).flat_map(|other| (0..other).map(move |one| (one, other)));
        let shared: Vec<_> = pairs.filter(|(one, other)| triggers.are_shared(*one, *other)).collect();
        assert_eq!(shared, [(0, 1), (3, 4), (5, 6)]);
        assert!(shared.iter().all(|(one, other)| triggers.may_be_shared(*one, *other)));
        assert!(!triggers.may_be_shared(0, 2));
    }
}
