//! Reports the grades that could not be used.

use std::collections::BTreeSet;

use crate::{ImportNotes, NoteKind};

/// Notes name scores, and a file may have any number of names.
const MAX_REASONS: usize = 16;
const MORE_REASONS: &str = "further scores were not understood: give each run's verdict with --outcomes";

/// Reports what was wrong with the grades of one file, in a bounded number of notes.
#[derive(Default)]
pub(crate) struct GradeNotes {
    reasons: BTreeSet<String>,
}

impl GradeNotes {
    pub(crate) fn add(&mut self, problems: Vec<String>, example: &str, notes: &mut ImportNotes) {
        for problem in BTreeSet::from_iter(problems) {
            if self.reasons.len() < MAX_REASONS {
                self.reasons.insert(problem.clone());
            }
            let reason = if self.reasons.contains(&problem) { &problem } else { MORE_REASONS };
            notes.add(NoteKind::UnreadGrade, reason, example);
        }
    }
}
