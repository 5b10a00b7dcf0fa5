//! Collects the rows of a label table's files. Scores are weighed at the end, because a run may have several rows.

use std::collections::BTreeMap;

use folklore_store::run::RunStatus;

use super::{Outcomes, OutcomesError, row::Row};
use crate::{
    ImportNotes,
    error::TableError,
    grade_notes::GradeNotes,
    scores::{Review, Scales, Score},
    value::join,
    verdict::Label,
};

pub(super) struct Loader {
    table: Outcomes,
    /// By task and agent.
    scores: BTreeMap<(String, String), Vec<Score>>,
    scales: Scales,
}

impl Loader {
    pub(super) fn new(file: &str) -> Self {
        let table = Outcomes { file: file.to_owned(), ..Outcomes::default() };
        Self { table, scores: BTreeMap::new(), scales: Scales::default() }
    }

    pub(super) fn add_file(&mut self, rows: Result<Vec<Row>, TableError>, file: &str) -> Result<(), OutcomesError> {
        let added = rows.and_then(|rows| rows.into_iter().try_for_each(|row| self.add(row)));
        added.map_err(|error| OutcomesError::NotATable { file: file.to_owned(), reason: error.to_string() })
    }

    fn add(&mut self, Row { id, agent, label, scores }: Row) -> Result<(), TableError> {
        self.table.folded.entry(id.to_lowercase()).or_insert_with(|| Some(id.clone())).take_if(|other| *other != id);
        self.table.corrections.entry(id.clone()).or_default().entry(agent.clone()).or_default();
        if !scores.is_empty() {
            self.scales.observe(&scores);
            self.scores.entry((id.clone(), agent.clone())).or_default().extend(scores);
        }
        let Some(label) = label else { return Ok(()) };
        let known = self.table.labels.entry(id.clone()).or_default().entry(agent).or_insert_with(|| label.clone());
        if known.status != label.status || known.reward_milli.zip(label.reward_milli).is_some_and(|(a, b)| a != b) {
            return Err(TableError::Conflict(id));
        }
        known.reason = known.reason.take().or(label.reason);
        Ok(())
    }

    pub(super) fn finish(self, notes: &mut ImportNotes) -> Result<Outcomes, OutcomesError> {
        let Self { mut table, scores, scales } = self;
        let mut grade_notes = GradeNotes::default();
        let mut first_problem = None;
        for ((id, agent), scores) in scores {
            let problems = table.add_review(id, agent, Review::of(scores, &scales));
            first_problem = first_problem.or_else(|| problems.first().cloned());
            grade_notes.add(problems, &table.file, notes);
        }
        let has_corrections = table.corrections.values().flat_map(BTreeMap::values).any(|texts| !texts.is_empty());
        if table.is_empty() && !has_corrections {
            let reason = first_problem.unwrap_or_else(|| "it has no labels".into());
            return Err(OutcomesError::NotATable { file: table.file, reason });
        }
        Ok(table)
    }
}

impl Outcomes {
    /// Adds what a run's scores say, and returns what could not be used.
    fn add_review(&mut self, id: String, agent: String, mut review: Review) -> Vec<String> {
        let outcome = review.outcome;
        if outcome.status != RunStatus::Unknown {
            let label = Label { status: outcome.status, reward_milli: outcome.reward_milli, reason: outcome.reason };
            self.labels.entry(id.clone()).or_default().entry(agent.clone()).or_insert(label);
        }
        match self.labels.get_mut(&id).and_then(|labels| labels.get_mut(&agent)) {
            Some(label) if label.status == RunStatus::Success => {}
            Some(label) => {
                review.corrections.append(&mut review.remarks);
                review.comments.iter().for_each(|comment| join(label.reason.get_or_insert_default(), comment));
            }
            None => review.problems.append(&mut review.unused),
        }
        if let Some(expected) = review.expected {
            self.expected.entry(id.clone()).or_default().insert(agent.clone(), expected);
        }
        self.corrections.entry(id).or_default().insert(agent, review.corrections);
        [review.problems, review.too_long].concat()
    }
}
