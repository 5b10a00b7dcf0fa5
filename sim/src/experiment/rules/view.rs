//! One node's rulebook. Its only inputs are that node's records.

use std::collections::BTreeMap;

use folklore_protocol::{LessonId, rulebook::Rulebook};

use crate::library::{Library, Number, Numbers};

#[derive(Clone)]
pub(super) struct RulesView {
    pub book: Rulebook,
    is_public: bool,
    held: Numbers,
    teachings: BTreeMap<LessonId, Vec<Number>>,
}

impl RulesView {
    pub fn new(is_public: bool) -> Self {
        Self { book: Rulebook::new(is_public), is_public, held: Numbers::default(), teachings: BTreeMap::new() }
    }

    pub fn add(&mut self, library: &Library, number: Number) {
        if !self.held.insert(number) {
            return;
        }
        let record = library.record(number);
        if let Some(lesson) = record.claim().body() {
            self.teachings.entry(lesson).or_default().push(number);
        }
        for lesson in self.book.add(record) {
            for teaching in self.teachings.get(&lesson).into_iter().flatten() {
                drop(self.book.add(library.record(*teaching)));
            }
        }
    }

    pub fn catch_up(&mut self, library: &Library, held: &Numbers) {
        if self.held.same_as(held) {
            return;
        }
        if self.held.iter().any(|number| !held.contains(number)) {
            *self = Self::new(self.is_public);
        }
        held.iter().for_each(|number| self.add(library, number));
    }

    /// Takes records as added, without reading them.
    pub fn skip(&mut self, held: &Numbers) {
        self.held = held.clone();
    }
}
