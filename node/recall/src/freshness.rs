//! Notes what tells a reader whether a lesson still holds: its age, and the project whose checkout has its names.
//!
//! Neither decides which lessons are given.

use std::time::Duration;

use super::Selector;

impl Selector<'_> {
    /// Notes the age of each selected lesson, and the project whose checkout the lessons can be compared with.
    pub(crate) fn note_freshness(&mut self) {
        let now_ms = self.library.engine.clock.now().0;
        for candidate in &self.selection.injected {
            if let Some(record) = self.eligibility.teaching(candidate) {
                let age = Duration::from_millis(now_ms.saturating_sub(record.fields().at_ms));
                self.selection.ages.insert(candidate.lesson.id(), age);
            }
        }
        self.selection.projects.clone_from(&self.eligibility.projects);
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Lesson, LessonDraft, LessonKind, Standing};

    use super::*;
    use crate::{Candidate, Selection};

    fn block(days: u64, budget: usize) -> String {
        let lesson = Lesson::new(LessonDraft {
            kind: LessonKind::Strategy,
            title: "Seed".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Seed first.\nThen test.".into(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        })
        .unwrap();
        let standing = Standing {
            authors: Vec::new(),
            taught_by: 1,
            helped: 0,
            hurt: 0,
            disputed: 0,
            endorsed: 0,
            endorsed_by_curator: false,
            withdrawn: false,
            evidence: Vec::new(),
        };
        let mut selection = Selection::default();
        selection.ages.insert(lesson.id(), Duration::from_secs(days * 24 * 3600));
        selection.injected.push(Candidate { lesson, bank: BankId([0; 32]), standing });
        selection.render(budget).unwrap()
    }

    #[test]
    fn the_age_follows_the_quoted_text() {
        for (days, line) in
            [(0, ""), (1, "(1 day old)\n"), (60, "(60 days old)\n"), (61, "(2 months old)\n"), (800, "(2 years old)\n")]
        {
            let block = block(days, 500);
            assert!(block.ends_with(&format!("]\n| Seed first.\n| Then test.\n{line}END FOLKLORE")), "{block}");
        }
    }

    #[test]
    fn an_authors_clock_takes_no_room_from_lessons() {
        let fresh = block(0, 500);
        assert_eq!(block(90, fresh.len()), fresh);
    }
}
