//! What one node concludes from the results that it holds. Its only inputs are that node's records.

use std::collections::BTreeMap;

use folklore_protocol::{
    LessonId,
    results::{BankResults, Evaluation, Finding},
};

use super::Trials;
use crate::{experiment::Experiment, library::Numbers, plant::PolicyBug};

#[derive(Default)]
pub(super) struct ResultsView {
    pub results: BankResults,
    held: Numbers,
    /// Those that no record has outdated.
    evaluations: BTreeMap<LessonId, Evaluation>,
}

impl Experiment<'_> {
    pub(super) fn update_view(&self, trials: &mut Trials<'_>, node: usize) {
        let view = &mut trials.members[node].view;
        let held = self.readable(node).unwrap_or(Numbers::EMPTY);
        if view.held.same_as(held) {
            return;
        }
        if view.held.iter().any(|number| !held.contains(number)) {
            *view = ResultsView::default();
        }
        let ignores_others = self.options.bank.plant == Some(PolicyBug::OwnResultsOnly);
        for number in held.iter().filter(|number| view.held.insert(*number)) {
            let record = self.world.library().record(number);
            if ignores_others && record.author() != self.world.author(node) {
                continue;
            }
            let lessons = view.results.add(record);
            // Any other record may have changed the roster.
            view.evaluations.retain(|lesson, _| !lessons.is_empty() && !lessons.contains(lesson));
        }
    }

    pub(super) fn evaluation(&self, trials: &mut Trials<'_>, node: usize, lesson: &LessonId) -> Evaluation {
        self.update_view(trials, node);
        let view = &mut trials.members[node].view;
        let evaluate = || view.results.evaluate(lesson, &self.roster(node), self.options.bank.public);
        let mut evaluation = view.evaluations.entry(*lesson).or_insert_with(evaluate).clone();
        if self.options.bank.plant == Some(PolicyBug::StopByPassRate)
            && 2 * evaluation.with.passed < evaluation.with.runs
        {
            evaluation.finding = Finding::Hurts;
        }
        evaluation
    }
}
