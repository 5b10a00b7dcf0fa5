//! Groups the lessons of a page into topics: by package or domain, and else by a word that their titles and phrases share.
//!
//! The result depends only on the lessons, so all curators write the same page.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_privacy::{among, is_function_word};
use folklore_protocol::LessonDraft;
use folklore_recall::Danger;
use folklore_scope::Scope;
use folklore_store::search::index::lexical::specificity;

/// Fewer lessons are one list.
const MIN_LESSONS: usize = 12;
const MIN_TOPIC_LESSONS: usize = 3;
const MAX_TOPICS: usize = 32;
const MIN_WORD_CHARS: usize = 3;
/// Splitting at hyphens makes words of these, as in "non-empty".
const PREFIXES: &str = "anti auto multi non post pre semi sub";

/// What one lesson is about.
pub(super) struct Subject {
    package: Option<String>,
    /// Its domain, if it has one.
    domain: BTreeSet<String>,
    /// The uncommon words of its title and its phrases.
    words: BTreeSet<String>,
}

impl Subject {
    pub fn new<'a>(lesson: &LessonDraft, title: &'a str, phrases: impl Iterator<Item = &'a str>) -> Self {
        let mut domain = BTreeSet::new();
        if !lesson.domain.is_empty() && Danger::of(&lesson.domain, &[]).is_none() {
            domain.insert(lesson.domain.to_lowercase());
        }
        let words = phrases.chain([title]).flat_map(|text| text.split(|c: char| !c.is_alphanumeric()));
        let package = Scope::of(lesson).package.map(|package| package.name);
        Self { package, domain, words: words.map(str::to_lowercase).filter(|word| may_name_topic(word)).collect() }
    }
}

fn may_name_topic(word: &str) -> bool {
    let mut forms = ["", "s", "es", "d", "ed", "ing"].into_iter().filter_map(|ending| word.strip_suffix(ending));
    word.chars().count() >= MIN_WORD_CHARS
        && word.starts_with(char::is_alphabetic)
        && !is_function_word(word)
        && !among(word, PREFIXES)
        && forms.all(|form| specificity(form) >= 1.0)
}

pub(super) struct Topic {
    /// `None` for the lessons that fit no topic.
    pub name: Option<String>,
    /// Positions among the subjects, ascending.
    pub members: Vec<usize>,
}

/// Puts each lesson into one topic. Topics are ordered by name, and the rest comes last.
pub(super) fn group(subjects: &[&Subject]) -> Vec<Topic> {
    let mut left: BTreeSet<usize> = (0..subjects.len()).collect();
    let mut topics = BTreeMap::<&str, BTreeSet<usize>>::new();
    if subjects.windows(2).any(|pair| pair[0].package != pair[1].package) {
        for (at, subject) in subjects.iter().enumerate() {
            if let Some(package) = &subject.package {
                topics.entry(package).or_default().insert(at);
                left.remove(&at);
            }
        }
    }
    let domains = postings(subjects.iter().map(|subject| &subject.domain));
    let words = postings(subjects.iter().map(|subject| &subject.words));
    for candidates in [domains, words].iter().filter(|_| subjects.len() >= MIN_LESSONS) {
        while topics.len() < MAX_TOPICS {
            let sized = candidates.iter().map(|(name, members)| (members.intersection(&left).count(), Reverse(*name)));
            let Some((MIN_TOPIC_LESSONS.., Reverse(name))) = sized.max() else { break };
            let members = &candidates[name] & &left;
            left = &left - &members;
            topics.entry(name).or_default().extend(members);
        }
    }
    let named = topics.into_iter().map(|(name, members)| (Some(name.to_owned()), members));
    let all = named.chain([(None, left)]).filter(|(_, members)| !members.is_empty());
    all.map(|(name, members)| Topic { name, members: members.into_iter().collect() }).collect()
}

/// The lessons of each name that could be a topic. A name of nearly all lessons is that of the whole bank.
fn postings<'a>(names: impl ExactSizeIterator<Item = &'a BTreeSet<String>>) -> BTreeMap<&'a str, BTreeSet<usize>> {
    let max_lessons = names.len() * 3 / 4;
    let mut postings = BTreeMap::<&str, BTreeSet<usize>>::new();
    for (at, names) in names.enumerate() {
        for name in names {
            postings.entry(name).or_default().insert(at);
        }
    }
    postings.retain(|_, members| (MIN_TOPIC_LESSONS..=max_lessons).contains(&members.len()));
    postings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn function_words_and_prefixes_name_no_topic() {
        for word in ["already", "only", "nicht", "non", "multi"] {
            assert!(!may_name_topic(word), "{word}");
        }
        for word in ["fuse", "ipns", "gradle"] {
            assert!(may_name_topic(word), "{word}");
        }
    }
}
