//! Duplicate detection: exact for taught text and for recall, approximate for extracted lessons.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, State};

use super::{Catalogue, Wish, keys::Key};
use crate::learn::merge::{Gist, adds_nothing};

/// The number of lessons that are read from disk and compared.
const CANDIDATES: usize = 8;

/// Whether two lessons are equal apart from repeated spaces, blank lines, and each field's initial capital and final
/// full stop. Any other edit may change the meaning (`-d` and `-D`, `==` and `!=`, indentation).
pub(super) fn equivalent(a: &LessonDraft, b: &LessonDraft) -> bool {
    fn texts(lesson: &LessonDraft) -> impl Iterator<Item = String> {
        let LessonDraft { title, applies_when, not_when, content, task, .. } = lesson;
        [content, title, applies_when, not_when, task].into_iter().map(|text| normal_form(text))
    }
    (a.kind, &a.domain, &a.tags) == (b.kind, &b.domain, &b.tags) && texts(a).eq(texts(b))
}

fn normal_form(text: &str) -> String {
    // The dot of `git add .` is not a full stop, and spaces inside a string literal are significant.
    let text = text.strip_suffix('.').filter(|rest| rest.ends_with(char::is_alphanumeric)).unwrap_or(text);
    let collapse = |line: &str| {
        if line.starts_with(char::is_whitespace) || line.contains(['"', '\'', '`']) {
            return line.to_owned();
        }
        line.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    };
    let lines: Vec<String> = text.lines().map(str::trim_end).filter(|line| !line.is_empty()).map(collapse).collect();
    let mut text = lines.join("\n");
    let starts_with_word = text.chars().skip(1).take_while(|c| !c.is_whitespace()).all(char::is_lowercase);
    if let Some(initial) = text.get_mut(..1).filter(|_| starts_with_word) {
        initial.make_ascii_lowercase();
    }
    text
}

impl Catalogue {
    /// A recallable lesson of `bank` that equals `lesson` after trivial normalisation; `lesson` itself if it is there.
    pub fn equal_to(&self, bank: &BankId, lesson: &Lesson) -> Option<Lesson> {
        let candidates: Vec<LessonId> = {
            let inner = self.read();
            let eligible = inner.eligible(&Wish { bank: Some(*bank), ..Wish::default() }, &BTreeSet::new());
            if inner.slot(&lesson.id()).is_some_and(|slot| eligible.contains(slot)) {
                return Some(lesson.clone());
            }
            let mut slots: Vec<u32> = inner
                .keys
                .slots(Key::topic(lesson))
                .filter(|slot| eligible.contains(*slot))
                .take(CANDIDATES + 1)
                .collect();
            if slots.len() > CANDIDATES {
                slots = inner.ranker.nearest_by_rare_words(&lesson.content, CANDIDATES, Some(&eligible));
            }
            slots.into_iter().filter_map(|slot| Some(inner.entries.get(slot as usize)?.id)).collect()
        };
        candidates.iter().filter_map(|id| self.read_lesson(id)).find(|stored| equivalent(stored, lesson))
    }

    /// A recallable near-duplicate of `lesson` in `bank` that can be taught instead, or `lesson` itself if it is there.
    /// Teaching signs the whole text, so a longer lesson qualifies only if this node already trusts it.
    ///
    /// The match is approximate and can miss a negation. Use [`Catalogue::equal_to`] for text that a person wrote.
    pub fn same_as(&self, bank: &BankId, lesson: &Lesson) -> Option<Lesson> {
        let nearest: Vec<LessonId> = {
            let inner = self.read();
            let options = Wish { bank: Some(*bank), kinds: vec![lesson.kind], ..Wish::default() };
            let open = inner.eligible(&options, &BTreeSet::new());
            let slots = inner.ranker.nearest_by_rare_words(&lesson.content, CANDIDATES, Some(&open));
            slots.into_iter().filter_map(|slot| Some(inner.entries.get(slot as usize)?.id)).collect()
        };
        let gist = Gist::of(lesson.fields());
        // Skip unreadable candidates: they must not block the new lesson.
        nearest.iter().filter_map(|id| self.read_lesson(id)).find(|held| {
            let may_stand =
                |held: &Lesson| adds_nothing(held.fields(), lesson.fields()) || self.is_vouched_for(bank, held);
            held.id() == lesson.id() || (gist.same(&Gist::of(held.fields())) && may_stand(held))
        })
    }

    /// Whether this node, several principals or a curator vouch for a lesson. A `helped` rating is not enough, because
    /// its author could add one with a second key.
    fn is_vouched_for(&self, bank: &BankId, lesson: &Lesson) -> bool {
        self.standing(&lesson.id(), Some(bank)).is_some_and(|(_, state, standing)| {
            standing.authors.contains(&self.me)
                || (state == State::Trusted && (standing.taught_by > 1 || standing.endorsed_by_curator))
        })
    }
}
