//! Near copies among the lessons that are extracted from labelled runs.
//!
//! Embeddings cannot tell a reworded text from a template with one important word changed, so texts are compared by
//! their words. The shorter text duplicates the longer if:
//!
//! - the stem of each of its content words occurs in the longer;
//! - nearly all of its word shingles occur in the longer, so nothing was swapped;
//! - after any change, both have equally many negations, and its quoted phrases are quoted in the longer too.
//!
//! The longer text may lack one narrative sentence ("I clicked on …") if it has no other in its place.
//!
//! The thresholds were tuned on model-labelled pairs of Reflexion reflections: see `node/tests/node/merging.rs`.

use std::{
    collections::{BTreeSet, HashSet},
    hash::{BuildHasher, Hash, Hasher, RandomState},
    ops::Range,
    sync::OnceLock,
};

use folklore_protocol::{LessonDraft, LessonKind, canonical::single_spaced};
use rust_stemmers::{Algorithm, Stemmer};

/// Words per shingle (a window of consecutive words).
const SHINGLE: usize = 5;
/// Maximum shingles of the shorter text that the longer may lack. Allows a moved clause, but not two swapped words.
const MAX_LOST: usize = 8;
/// At most one shingle in this many may be missing, which tightens `MAX_LOST` for short texts.
const LOST_ONE_IN: usize = 10;
/// Minimum word count of the shorter text, as a percentage of the longer text's.
const LENGTH_MIN_PERCENT: usize = 55;
/// Replaces `LENGTH_MIN_PERCENT` when every shingle of the shorter text occurs in the longer.
const WHOLE_LENGTH_MIN_PERCENT: usize = 40;
/// Maximum words in a narrative sentence that the comparison may ignore.
const MAX_NARRATIVE_WORDS: usize = 30;

/// Stop words, sorted for binary search. All other words, including negations, are content words.
const FUNCTION_WORDS: &[&str] = &[
    "a", "after", "again", "also", "an", "and", "are", "as", "at", "be", "been", "before", "being", "but", "by", "can",
    "could", "did", "do", "does", "done", "for", "from", "had", "has", "have", "he", "here", "how", "i", "if", "in",
    "into", "is", "it", "its", "just", "make", "may", "me", "might", "more", "most", "must", "my", "next", "of", "on",
    "only", "or", "our", "she", "should", "so", "sure", "than", "that", "the", "their", "them", "then", "there",
    "these", "they", "this", "those", "time", "to", "very", "was", "we", "were", "what", "when", "where", "which",
    "while", "who", "will", "with", "would", "you", "your",
];
/// Negation words. "t" is the last token of contractions such as "don't".
const NEGATIONS: &[&str] = &["not", "no", "never", "without", "cannot", "none", "nor", "neither", "except", "t"];

/// Words that mark a sentence as advice rather than narrative.
const DIRECTIVES: &[&str] =
    &["will", "should", "must", "need", "always", "next", "try", "would", "shall", "can", "could"];

/// A lesson prepared for repeated comparison. Each text is tokenised on first use.
#[derive(Debug, Clone)]
pub struct Gist {
    kind: LessonKind,
    domain: String,
    /// `applies_when`, `not_when`, `task` and `content`: the typically shorter fields are compared first.
    texts: [Text; 4],
}

/// A lesson field with its lazily computed tokens and quoted phrases.
#[derive(Debug, Clone)]
struct Text {
    text: String,
    /// Hashes of the double-quoted phrases, sorted and distinct.
    quoted: OnceLock<Vec<WordHash>>,
    words: OnceLock<Words>,
}

impl Text {
    fn of(text: &str) -> Self {
        Self { text: text.to_owned(), quoted: OnceLock::new(), words: OnceLock::new() }
    }

    fn words(&self) -> &Words {
        self.words.get_or_init(|| Words::of(&self.text))
    }

    fn quoted(&self) -> &[WordHash] {
        self.quoted.get_or_init(|| {
            let mut words = Split::default();
            let by_words = |quoted: &str| {
                words.clear();
                words.add(quoted);
                (words.len() > 0).then(|| hashed_together(words.iter()))
            };
            let mut quoted: Vec<WordHash> = self.text.split('"').skip(1).step_by(2).filter_map(by_words).collect();
            quoted.sort_unstable();
            quoted.dedup();
            quoted
        })
    }

    /// Whether every phrase quoted in this text is also quoted in `other`.
    fn quotes_occur_in(&self, other: &Self) -> bool {
        self.quoted().iter().all(|quoted| other.quoted().binary_search(quoted).is_ok())
    }

    fn same(&self, other: &Self) -> bool {
        if self.text == other.text {
            return true;
        }
        // Compare quotations only if both texts use double quotes. Single quotes are ambiguous with apostrophes.
        let both_quote = !self.quoted().is_empty() && !other.quoted().is_empty();
        // Fast rejection: each text quotes a phrase that the other lacks, as most instances of one template do.
        let each_quotes_more = both_quote && !self.quotes_occur_in(other) && !other.quotes_occur_in(self);
        if each_quotes_more && !same_letters(&self.text, &other.text) {
            return false;
        }
        let (ours, theirs) = (self.words(), other.words());
        if ours.words == theirs.words {
            return true;
        }
        let (short, long) = if ours.words.len() <= theirs.words.len() { (self, other) } else { (other, self) };
        (!both_quote || short.quotes_occur_in(long)) && short.words().is_duplicate_of(long.words())
    }
}

/// Whether two texts are equal in their letters, digits and underscores, ignoring case.
fn same_letters(a: &str, b: &str) -> bool {
    fn spelled(text: &str) -> impl Iterator<Item = char> {
        text.chars().filter(|c| c.is_alphanumeric() || *c == '_').flat_map(char::to_lowercase)
    }
    spelled(a).eq(spelled(b))
}

/// A word's hash under a per-process key, so that collisions cannot be crafted.
type WordHash = u64;

#[derive(Debug, Clone)]
struct Words {
    words: Vec<WordHash>,
    /// The distinct content words, sorted by hash, each with its byte range in `text`.
    content_words: Vec<(WordHash, Range<usize>)>,
    /// The lower-case words, concatenated without separators.
    text: String,
    /// Stems of the content words. Lazy, because most comparisons do not need them.
    stems: OnceLock<HashSet<String>>,
    negations: usize,
    /// The range in `words` of each narrative sentence ("I clicked on …").
    narrative: Vec<Range<usize>>,
}

impl Words {
    fn of(text: &str) -> Self {
        let mut words = Split::default();
        let mut narrative = Vec::new();
        for sentence in sentences(text) {
            let from = words.len();
            words.add(sentence);
            if is_narrative(words.iter().skip(from)) {
                narrative.push(from..words.len());
            }
        }
        Self { narrative, ..Self::plain(words) }
    }

    fn plain(Split { text, ends }: Split) -> Self {
        let mut words = Vec::with_capacity(ends.len());
        let mut content_words = Vec::with_capacity(ends.len());
        let mut negations = 0;
        let mut from = 0;
        for to in ends {
            let word = text.get(from..to).unwrap_or_default();
            let hash = hashed(word);
            words.push(hash);
            if FUNCTION_WORDS.binary_search(&word).is_err() {
                content_words.push((hash, from..to));
            }
            negations += usize::from(NEGATIONS.contains(&word));
            from = to;
        }
        content_words.sort_unstable_by_key(|(hash, _)| *hash);
        content_words.dedup_by_key(|(hash, _)| *hash);
        Self { words, content_words, text, stems: OnceLock::new(), negations, narrative: Vec::new() }
    }

    /// Whether this text is a near-duplicate of `long`, which must have at least as many words.
    fn is_duplicate_of(&self, long: &Self) -> bool {
        if self.words.is_empty() || 100 * self.words.len() < WHOLE_LENGTH_MIN_PERCENT * long.words.len() {
            return false;
        }
        let all = 0..self.words.len();
        self.is_covered_by(long, all.clone(), 0..0)
            || self
                .extra_narrative(long)
                .is_some_and(|narrative| self.is_covered_by(long, 0..narrative.start, narrative.end..all.end))
    }

    /// The word at a byte range of `text`.
    fn text(&self, place: &Range<usize>) -> &str {
        self.text.get(place.clone()).unwrap_or_default()
    }

    /// Whether the stem of every content word in `parts` occurs in `long`. `is_all` means that `parts` is the whole
    /// text.
    fn stems_occur_in(&self, long: &Self, parts: &[&[WordHash]], is_all: bool) -> bool {
        let is_in = |(word, _): &&(WordHash, Range<usize>)| is_all || parts.iter().any(|part| part.contains(word));
        let mut theirs = long.content_words.iter().map(|(word, _)| *word).peekable();
        let mut is_missing = |(word, _): &&(WordHash, Range<usize>)| {
            while theirs.next_if(|their| their < word).is_some() {}
            theirs.peek() != Some(word)
        };
        let missing = self.content_words.iter().filter(|word| is_missing(word)).filter(is_in);
        missing.enumerate().all(|(at, (_, place))| {
            let word = self.text(place);
            let stemmer = Stemmer::create(Algorithm::English);
            let stem = stemmer.stem(word);
            let first = stem.chars().next();
            // Most comparisons fail on the first missing word, so for that word stem only candidates with the same
            // initial.
            let alike = |(_, place): &&(WordHash, Range<usize>)| long.text(place).chars().next() == first;
            match at {
                0 => long.content_words.iter().filter(alike).any(|(_, place)| stemmer.stem(long.text(place)) == stem),
                _ => long.stems().contains(&*stem),
            }
        })
    }

    fn stems(&self) -> &HashSet<String> {
        self.stems.get_or_init(|| {
            let stemmer = Stemmer::create(Algorithm::English);
            self.content_words.iter().map(|(_, place)| stemmer.stem(self.text(place)).into_owned()).collect()
        })
    }

    /// Whether the word ranges `before` and `behind`, concatenated, pass the stem, shingle, length and negation checks
    /// against `long`.
    fn is_covered_by(&self, long: &Self, before: Range<usize>, behind: Range<usize>) -> bool {
        let is_all = before.len() + behind.len() == self.words.len();
        let parts = [before, behind].map(|part| self.words.get(part).unwrap_or_default());
        if !self.stems_occur_in(long, &parts, is_all) {
            return false;
        }
        let words = parts.concat();
        let (ours, theirs) = (shingles(&words), shingles(&long.words));
        // A text shorter than one shingle must match exactly, which was checked earlier.
        if ours.is_empty() {
            return false;
        }
        let lost = ours.iter().filter(|run| theirs.binary_search(run).is_err()).count();
        let length_min = if lost == 0 { WHOLE_LENGTH_MIN_PERCENT } else { LENGTH_MIN_PERCENT };
        let negations = || if is_all { self.negations } else { self.negations_in(&parts) };
        100 * words.len() >= length_min * long.words.len()
            && lost <= MAX_LOST.min(ours.len() / LOST_ONE_IN)
            && (lost == 0 || negations() == long.negations)
    }

    fn negations_in(&self, parts: &[&[WordHash]]) -> usize {
        let denying: Vec<WordHash> = NEGATIONS.iter().map(|word| hashed(word)).collect();
        parts.iter().flat_map(|part| part.iter()).filter(|word| denying.contains(word)).count()
    }

    /// The only narrative sentence that `long` lacks, provided that `long` has none that this text lacks.
    fn extra_narrative(&self, long: &Self) -> Option<Range<usize>> {
        let ours = self.narrative_sentences();
        let theirs = long.narrative_sentences();
        if !theirs.is_subset(&ours) {
            return None;
        }
        let mut missing = self.narrative.iter().filter(|range| !theirs.contains(self.sentence(range)));
        let first = missing.next()?;
        if missing.next().is_some() { None } else { Some(first.clone()) }
    }

    fn narrative_sentences(&self) -> BTreeSet<&[WordHash]> {
        self.narrative.iter().map(|range| self.sentence(range)).collect()
    }

    fn sentence(&self, range: &Range<usize>) -> &[WordHash] {
        self.words.get(range.clone()).unwrap_or_default()
    }
}

/// The distinct windows of [`SHINGLE`] consecutive words, sorted.
fn shingles(words: &[WordHash]) -> Vec<&[WordHash]> {
    let mut runs: Vec<&[WordHash]> = words.windows(SHINGLE).collect();
    runs.sort_unstable();
    runs.dedup();
    runs
}

fn key() -> &'static RandomState {
    static KEY: OnceLock<RandomState> = OnceLock::new();
    KEY.get_or_init(RandomState::new)
}

fn hashed(word: &str) -> WordHash {
    key().hash_one(word)
}

/// Hashes a word sequence. Hashing a `str` appends a terminator, so "a bc" and "ab c" differ.
fn hashed_together<'w>(words: impl Iterator<Item = &'w str>) -> WordHash {
    let mut hasher = key().build_hasher();
    words.for_each(|word| word.hash(&mut hasher));
    hasher.finish()
}

/// Splits a text into sentences, keeping each terminator.
fn sentences(text: &str) -> Vec<&str> {
    let mut sentences = Vec::new();
    let mut start = 0;
    for (at, mark) in text.match_indices(['.', '!', '?', '\n']) {
        let end = at + mark.len();
        if mark == "\n" || text[end..].chars().next().is_none_or(char::is_whitespace) {
            sentences.push(&text[start..end]);
            start = end;
        }
    }
    sentences.push(&text[start..]);
    sentences
}

/// Whether a sentence only reports its writer's actions: it is short, starts with "I" and has no directive word.
fn is_narrative<'w>(mut words: impl ExactSizeIterator<Item = &'w str>) -> bool {
    words.len() <= MAX_NARRATIVE_WORDS && words.next() == Some("i") && !words.any(|word| DIRECTIVES.contains(&word))
}

/// A tokenised text: the concatenated lower-case words and the end offset of each.
#[derive(Debug, Default)]
struct Split {
    text: String,
    ends: Vec<usize>,
}

impl Split {
    /// Appends the words of `text`. In caseless scripts, such as Chinese, each character counts as a word.
    fn add(&mut self, text: &str) {
        let mut from = self.text.len();
        for c in text.chars() {
            let alone = !c.is_ascii() && c.is_alphabetic() && !c.is_lowercase() && !c.is_uppercase();
            if c.is_ascii_alphanumeric() || c == '_' {
                self.text.push(c.to_ascii_lowercase());
                continue;
            }
            if !c.is_ascii() && c.is_alphanumeric() && !alone {
                self.text.extend(c.to_lowercase());
                continue;
            }
            if self.text.len() > from {
                self.ends.push(self.text.len());
            }
            if alone {
                self.text.push(c);
                self.ends.push(self.text.len());
            }
            from = self.text.len();
        }
        if self.text.len() > from {
            self.ends.push(self.text.len());
        }
    }

    fn clear(&mut self) {
        self.text.clear();
        self.ends.clear();
    }

    fn len(&self) -> usize {
        self.ends.len()
    }

    fn iter(&self) -> impl ExactSizeIterator<Item = &str> {
        let mut from = 0;
        self.ends.iter().map(move |end| self.text.get(std::mem::replace(&mut from, *end)..*end).unwrap_or_default())
    }
}

fn split(text: &str) -> Split {
    let mut words = Split::default();
    words.add(text);
    words
}

impl Gist {
    /// Prepares a lesson for comparison.
    #[must_use]
    pub fn of(lesson: &LessonDraft) -> Self {
        let texts = [&lesson.applies_when, &lesson.not_when, &lesson.task, &lesson.content];
        Self { kind: lesson.kind, domain: lesson.domain.clone(), texts: texts.map(|text| Text::of(text)) }
    }

    /// Whether both lessons have the same kind and domain, and near-duplicate conditions, task and content. Ignores
    /// titles.
    #[must_use]
    pub fn same(&self, other: &Self) -> bool {
        let mut pairs = self.texts.iter().zip(&other.texts);
        self.kind == other.kind && self.domain == other.domain && pairs.all(|(ours, theirs)| ours.same(theirs))
    }
}

/// Whether every field of `held` equals that of `ours`, or is consecutive sentences of it with no negation dropped.
///
/// Stricter than [`Gist::same`], because this node signs `held` in place of `ours` and a peer may have written it.
#[must_use]
pub fn adds_nothing(held: &LessonDraft, ours: &LessonDraft) -> bool {
    let texts =
        |l: &LessonDraft| [&l.title, &l.content, &l.task, &l.applies_when, &l.not_when].map(|text| single_spaced(text));
    held.kind == ours.kind
        && held.domain == ours.domain
        && held.tags.iter().all(|tag| ours.tags.contains(tag))
        && texts(held).iter().zip(&texts(ours)).all(|(part, whole)| part == whole || is_part(part, whole))
}

/// Whether `part` consists of consecutive complete sentences of `whole` and includes all of its negations.
fn is_part(part: &str, whole: &str) -> bool {
    const ENDS: [char; 7] = ['.', '!', '?', '…', '。', '！', '？'];
    const ENDS_WITHOUT_SPACE: [char; 3] = ['。', '！', '？'];
    let negations = |text: &str| split(text).iter().filter(|word| NEGATIONS.contains(word)).count();
    let ends = |text: &str, then: &str| {
        text.ends_with(ENDS_WITHOUT_SPACE) || (text.ends_with(ENDS) && then.starts_with(char::is_whitespace))
    };
    let stands_alone = |at: usize| {
        let (before, rest) = whole.split_at(at);
        let (said, after) = rest.split_at(part.len());
        let begins = before.is_empty() || ends(before.trim_end(), &before[before.trim_end().len()..]);
        // The match must start and end at sentence boundaries.
        begins && (after.is_empty() || ends(said, after))
    };
    !part.is_empty() && negations(part) == negations(whole) && whole.match_indices(part).any(|(at, _)| stands_alone(at))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft(content: &str) -> LessonDraft {
        LessonDraft {
            kind: LessonKind::Pitfall,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: content.into(),
            task: "ship a parcel".into(),
            domain: String::new(),
            tags: Vec::new(),
        }
    }

    fn same(a: &str, b: &str) -> bool {
        let (a, b) = (Gist::of(&draft(a)), Gist::of(&draft(b)));
        assert_eq!(a.same(&b), b.same(&a));
        a.same(&b)
    }

    const TEXT: &str = "The parcel came back because the label named the old street. Look up the address in the customer's \
        last message before the label is printed, and print the label again when the customer writes once more. The scale \
        in room 3 rounds up, so weigh the parcel in room 5 and write the weight on the form.";

    proptest::proptest! {
        /// `stems_occur_in` relies on this.
        #[test]
        fn a_stem_begins_as_its_word_does(word in "[a-z0-9_]{1,9}(s|es|ed|ing|ies|ly|ion|y|)|[a-zé我я]{1,5}") {
            let stem = Stemmer::create(Algorithm::English).stem(&word).into_owned();
            proptest::prop_assert_eq!(stem.chars().next(), word.chars().next());
        }

        /// Compares the tokeniser with a naive one.
        #[test]
        fn words_are_runs_of_letters_and_digits(text in "[aB1é_我ЯßİǅΣ. \"-]{0,12}") {
            let is_alone = |c: char| c.is_alphabetic() && !c.is_lowercase() && !c.is_uppercase();
            let apart: String =
                text.chars().map(|c| if is_alone(c) { format!(" {c} ") } else { c.to_lowercase().to_string() }).collect();
            let is_word = |c: char| c.is_alphanumeric() || c == '_' || !text.contains(c) && !c.is_whitespace();
            let wanted: Vec<&str> = apart.split(|c| !is_word(c)).filter(|word| !word.is_empty()).collect();
            let words = split(&text);
            proptest::prop_assert_eq!(words.iter().collect::<Vec<_>>(), wanted);
        }
    }

    #[test]
    fn the_list_of_function_words_is_in_order() {
        assert!(FUNCTION_WORDS.is_sorted());
        assert!(NEGATIONS.iter().all(|word| FUNCTION_WORDS.binary_search(word).is_err()));
    }

    #[test]
    fn a_text_with_a_sentence_more_or_other_marks_is_the_same() {
        assert!(same(TEXT, TEXT));
        assert!(same(TEXT, &TEXT.replace('.', ";").to_uppercase()));
        assert!(same(TEXT, &format!("{TEXT} I will also look at the stamp.")));
        assert!(same(TEXT, &TEXT.replace("so weigh", "so always weigh")));
    }

    #[test]
    fn a_sentence_that_only_tells_what_was_done_may_be_left_out_and_no_other() {
        let narrative = "I clicked on the parcel that looked right, but it was another one.";
        let longer = format!(
            "{TEXT} I will also look at the stamp and read what the customer wrote before, then ask a colleague who knows \
             the street."
        );
        assert!(same(&format!("{narrative} {TEXT}"), &longer));
        assert!(!same(&format!("Click the parcel that looks right, then the other one. {TEXT}"), &longer));
        assert!(!same(&format!("I will click the parcel that looks right. {TEXT}"), &longer));
        assert!(
            !same(&format!("{narrative} {TEXT}"), &format!("I bought a stamp. {longer}")),
            "it tells of something else"
        );
    }

    #[test]
    fn what_is_quoted_is_the_same_or_the_lesson_is_another() {
        let text = |search: &str| {
            format!(
                "My search was \"blue box 4 litres\". {TEXT} Then I will search for \"{search}\" and look at the price."
            )
        };
        assert!(same(&text("blue box"), &text("blue box").replace("the price", "the price and the size")));
        assert!(!same(&text("blue box 4"), &text("blue box").replace("the price", "the price and the 4 litres")));
    }

    #[test]
    fn a_text_that_stands_whole_in_one_twice_as_long_is_the_same() {
        let more = " I will also look at the stamp and read what the customer wrote before, and ask a colleague who knows the \
            street. If the form is full, I will take another one from the drawer beside the door and write on that. Last, I \
            will put the key back.";
        assert!(same(TEXT, &format!("{TEXT}{more}")));
        assert!(!same(TEXT, &format!("{TEXT}{more}").replace("room 5", "room 7")));
    }

    #[test]
    fn another_number_word_or_order_and_a_denial_make_another_lesson() {
        for (from, to) in [
            ("room 3 rounds", "room 4 rounds"),
            ("old street", "new street"),
            ("before the label", "not before the label"),
            ("so weigh", "so never weigh"),
        ] {
            assert!(!same(TEXT, &TEXT.replace(from, to)), "{to}");
        }
        let swapped = TEXT.replace("room 3", "room x").replace("room 5", "room 3").replace("room x", "room 5");
        assert!(!same(TEXT, &swapped), "{swapped}");
        assert!(!same(TEXT, TEXT.split_once(". ").map_or("", |(first, _)| first)), "a part of it");
        assert!(!same("Use tabs", "Use spaces"));
        assert!(!same("手続きを先に確認する", "手続きを後で確認する"));
    }

    #[test]
    fn a_lesson_adds_nothing_only_if_it_is_whole_sentences_of_the_other_under_its_title() {
        let ours = draft(TEXT);
        assert!(adds_nothing(&ours, &ours));
        assert!(adds_nothing(&draft(&TEXT.replace(' ', "\n")), &ours), "white space says nothing");
        let (first, rest) = TEXT.split_once(". ").unwrap();
        let (_, last) = TEXT.rsplit_once(". ").unwrap();
        for part in [format!("{first}."), rest.to_owned(), last.to_owned()] {
            assert!(adds_nothing(&draft(&part), &ours), "{part}");
            assert!(!adds_nothing(&ours, &draft(&part)), "{part}");
        }
        for other in [
            format!("{TEXT} Then send the customer's letters to the old street."),
            TEXT.replace("before the label", "after the label"),
            TEXT.replace("named the old street", "named the old-street"),
            first.to_owned(),
            first.split_once(' ').unwrap().1.to_owned(),
            String::new(),
        ] {
            assert!(!adds_nothing(&draft(&other), &ours), "{other}");
        }
        let denied = draft("Empty the store when it is full. Never do it while a run is open.");
        assert!(!adds_nothing(&draft("Empty the store when it is full."), &denied), "what warns was left out");
        let script = draft("先に住所を確認する。ラベルを印刷する。");
        assert!(adds_nothing(&draft("ラベルを印刷する。"), &script) && !adds_nothing(&draft("印刷する。"), &script));
        for change in [
            |l: &mut LessonDraft| l.title = "Burn the parcel".into(),
            |l: &mut LessonDraft| l.task = "ship a parcel twice".into(),
            |l: &mut LessonDraft| l.applies_when = "always".into(),
            |l: &mut LessonDraft| l.not_when = "the parcel is a gift".into(),
            |l: &mut LessonDraft| l.domain = "post".into(),
            |l: &mut LessonDraft| l.kind = LessonKind::Strategy,
            |l: &mut LessonDraft| l.tags = vec!["post".into()],
        ] {
            let mut held = ours.clone();
            change(&mut held);
            assert!(!adds_nothing(&held, &ours), "{held:?}");
        }
    }

    #[test]
    fn the_same_words_about_another_task_are_another_lesson() {
        let (ours, mut theirs) = (draft(TEXT), draft(TEXT));
        assert!(Gist::of(&ours).same(&Gist::of(&theirs)));
        theirs.task = "ship a letter".into();
        assert!(!Gist::of(&ours).same(&Gist::of(&theirs)));
        theirs.task.clone_from(&ours.task);
        theirs.not_when = "the parcel is a gift".into();
        assert!(!Gist::of(&ours).same(&Gist::of(&theirs)));
        theirs.not_when.clear();
        theirs.kind = LessonKind::Strategy;
        assert!(!Gist::of(&ours).same(&Gist::of(&theirs)));
    }
}
