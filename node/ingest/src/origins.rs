//! Compares a new lesson with where it comes from: which of its words its readers have, and which of its names exist.

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use folklore_fixes::tags::Tags;
use folklore_pacing::timing;
use folklore_privacy::{Operator, PromptAndTools, Supplied};
use folklore_protocol::{BankId, Evidence, Lesson, LessonDraft};
use folklore_store::learn;
use folklore_workspace::{Anchor, Checkout, Project, ProjectHistory, anchors, named_in, tracked_lines};
use parking_lot::Mutex;

/// How long a commit waits for the search of one checkout.
const SEARCH_LIMIT: Duration = Duration::from_secs(2);

pub(crate) struct Origins {
    projects: ProjectHistory,
    operators: Mutex<BTreeMap<BankId, Arc<Operator>>>,
    /// System prompts are only in memory, so those from before the daemon's start are lost.
    started_ms: u64,
    /// When each bank last lost a system prompt since then.
    prompt_lost_ms: Mutex<BTreeMap<BankId, u64>>,
}

impl Origins {
    pub fn new(home: &Path, started_ms: u64) -> Self {
        Self {
            projects: ProjectHistory::new(home),
            operators: Mutex::default(),
            started_ms,
            prompt_lost_ms: Mutex::default(),
        }
    }

    pub fn note_operator(&self, bank: BankId, text: &PromptAndTools, keeps_examples: bool, now_ms: u64) {
        let mut operators = self.operators.lock();
        let operator = Arc::make_mut(operators.entry(bank).or_default());
        if operator.is_full() {
            self.note_lost_prompt(bank, now_ms);
        }
        operator.note(text);
        if keeps_examples {
            operator.note_secrets(text);
        }
    }

    pub fn note_lost_prompt(&self, bank: BankId, now_ms: u64) {
        self.prompt_lost_ms.lock().insert(bank, now_ms);
    }

    /// Whether the bank's operator may lack the system prompt of a run that began at `began_ms`.
    pub fn may_lack_prompt(&self, bank: &BankId, began_ms: u64) -> bool {
        began_ms <= self.prompt_lost_ms.lock().get(bank).copied().unwrap_or(self.started_ms)
    }

    pub fn operator(&self, bank: &BankId) -> Option<Arc<Operator>> {
        self.operators.lock().get(bank).cloned()
    }

    /// `supplied`, without what the readers of a lesson in the private `bank` have.
    pub fn unknown_to_readers(&self, bank: &BankId, lesson: &LessonDraft, mut supplied: Supplied) -> Supplied {
        if let Some(operator) = self.operator(bank) {
            supplied.set_operator(operator);
        }
        let LessonDraft { title, applies_when, not_when, content, task, .. } = lesson;
        let text = [title, applies_when, not_when, content, task].map(String::as_str).join("\n");
        supplied.keep_answers(&text);
        supplied.keep_vocabulary(&text);
        let projects: Vec<String> = lesson.tags.projects().cloned().collect();
        if !projects.is_empty() {
            supplied.keep_tracked(&text, |values| match self.projects.folder_of_all(&projects) {
                Some(checkout) => tracked_lines(&checkout, values),
                None => String::new(),
            });
        }
        supplied
    }

    /// Makes the working tree that contains `file` the one that its project's new lessons are compared with.
    pub fn note_file(&self, file: &Path) {
        self.projects.note_working_tree(&Project::of(file));
    }

    /// Adds to each lesson's evidence the anchors that its project's working tree has.
    pub fn record_anchors(&self, lessons: &mut [(Lesson, Evidence)]) {
        let mut by_project = BTreeMap::<Vec<String>, Vec<usize>>::new();
        for (index, (lesson, evidence)) in lessons.iter().enumerate() {
            // A hook may be waiting for the rules, whose fixes have `needs` instead.
            if lesson.tags.has_project() && evidence.induced_by != learn::INDUCED_BY {
                by_project.entry(lesson.tags.projects().cloned().collect()).or_default().push(index);
            }
        }
        for (tags, indexes) in by_project {
            let Some(project) = self.projects.working_tree(&tags) else { continue };
            let Some(tag) = project.tags().into_iter().find(|tag| tags.contains(tag)) else { continue };
            let named: BTreeMap<usize, Vec<Anchor>> =
                indexes.into_iter().map(|index| (index, named_in(&lessons[index].0.content))).collect();
            for (index, present) in Checkout::new(&project.root, timing::wait(SEARCH_LIMIT)).having(named) {
                let (lesson, evidence) = &mut lessons[index];
                anchors::record(lesson, &tag, &present, evidence);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prompts_count_as_lost_after_a_start_and_after_an_eviction() {
        let home = tempfile::tempdir().unwrap();
        let origins = Origins::new(home.path(), 10);
        let bank = BankId([1; 32]);
        assert!(origins.may_lack_prompt(&bank, 9));
        assert!(!origins.may_lack_prompt(&bank, 11));
        let filler = "x".repeat(200);
        for caller in 0..7 {
            let lines: Vec<String> = (0..1_000).map(|line| format!("Record {caller} {line} is {filler}.")).collect();
            origins.note_operator(
                bank,
                &PromptAndTools::new(&lines.join("\n"), std::iter::empty()).unwrap(),
                false,
                20,
            );
        }
        assert!(origins.may_lack_prompt(&bank, 11));
        assert!(!origins.may_lack_prompt(&bank, 21));
        assert!(!origins.may_lack_prompt(&BankId([2; 32]), 11));
    }
}
