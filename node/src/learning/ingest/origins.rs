//! Finds what the readers of a bank have already, so that a lesson need not lose it.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, LessonDraft};
use parking_lot::Mutex;

use crate::{
    privacy::sanitize::{Operator, OperatorText, Supplied},
    workspace::project::{ProjectHistory, tracked_lines},
};

pub(super) struct Origins {
    projects: ProjectHistory,
    operators: Mutex<BTreeMap<BankId, Arc<Operator>>>,
}

impl Origins {
    pub fn new(home: &Path) -> Self {
        Self { projects: ProjectHistory::new(home), operators: Mutex::default() }
    }

    pub fn note_operator(&self, bank: BankId, text: &OperatorText) {
        Arc::make_mut(self.operators.lock().entry(bank).or_default()).note(text);
    }

    /// `supplied`, without what the readers of a lesson in the private `bank` have.
    pub fn unknown_to_readers(&self, bank: &BankId, lesson: &LessonDraft, mut supplied: Supplied) -> Supplied {
        let operator = self.operators.lock().get(bank).cloned();
        if let Some(operator) = operator {
            supplied.set_operator(operator);
        }
        let projects: Vec<String> = lesson.tags.projects().cloned().collect();
        if !projects.is_empty() {
            let LessonDraft { title, applies_when, not_when, content, task, .. } = lesson;
            let text = [title, applies_when, not_when, content, task].map(String::as_str).join("\n");
            supplied.keep_tracked(&text, |values| match self.projects.folder_of_all(&projects) {
                Some(checkout) => tracked_lines(&checkout, values),
                None => String::new(),
            });
        }
        supplied
    }
}
