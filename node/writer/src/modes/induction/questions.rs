//! Induction's two questions to the model: for a verdict, and for lessons.

use std::sync::Arc;

use folklore_api::Ask;
use folklore_model_jobs::{
    Checked, ModelCalls, ModelError, ModelQuestion, PromptBudget, answer, check, damage_or_none, objections, prompt,
    rewords_callers_data, schema,
};
use folklore_models::chat::{Prompt, Schemas};
use folklore_privacy::{Caller, Supplied};
use folklore_protocol::BankId;
use folklore_store::{learn::Draft, run::Run};

use super::Inductions;

fn render(ask: Ask, runs: &[&Run], budget: PromptBudget) -> Option<(Prompt, Schemas)> {
    let shown = prompt::fitted(ask, runs, budget)?;
    let schemas = schema::of(ask, &shown, runs);
    Some((shown.prompt, schemas))
}

struct VerdictQuestion<'a> {
    run: &'a Run,
    judge: String,
}

/// The run with the model's verdict as its label. `None` if the model cannot judge it.
pub(super) async fn verdict(calls: &ModelCalls<'_>, run: &Run) -> Result<Option<Run>, ModelError> {
    let mut question = VerdictQuestion { run, judge: calls.work.target.name() };
    folklore_model_jobs::ask(calls, &mut question).await?.map_err(ModelError::NoVerdict)
}

impl ModelQuestion for VerdictQuestion<'_> {
    type Checked = Result<Option<Run>, String>;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        render(Ask::Judge, &[self.run], budget)
    }

    fn check(&mut self, answer: &str) -> Self::Checked {
        let mut run = self.run.clone();
        let is_labelled = check::verdict(&answer::verdict(answer)?, &mut run, &self.judge)?;
        Ok(is_labelled.then_some(run))
    }

    async fn objection(&mut self, checked: &Self::Checked, _: usize) -> Option<String> {
        checked.as_ref().err().map(|problem| folklore_model_jobs::objection(std::slice::from_ref(problem)))
    }

    fn is_usable(checked: &Self::Checked) -> bool {
        checked.is_ok()
    }
}

struct LessonsQuestion<'a> {
    mode: &'a Arc<Inductions>,
    calls: &'a ModelCalls<'a>,
    runs: &'a [Run],
    /// What the prompt has: all of `runs`, or a part of a trace.
    shown: &'a [Run],
}

impl ModelQuestion for LessonsQuestion<'_> {
    type Checked = Checked;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        render(self.calls.work.ask, &Vec::from_iter(self.shown), budget)
    }

    fn check(&mut self, answer: &str) -> Checked {
        let work = self.calls.work;
        let given = |id: &str| self.mode.ingest.injected_lesson(id);
        check::answer(answer, work.ask, &Vec::from_iter(self.runs), &work.target.name(), &given)
    }

    async fn objection(&mut self, checked: &Checked, _: usize) -> Option<String> {
        let bank = self.calls.work.bank;
        let runs = self.runs.to_vec();
        let drafts = checked.drafts.clone();
        let damaged = self.mode.pool.run(self.mode, move |mode| Ok(mode.damaged(&bank, &runs, &drafts))).await;
        let damaged = damage_or_none(damaged);
        let has_fault = !checked.problems.is_empty() || !damaged.is_empty();
        has_fault.then(|| objections(&checked.problems, &damaged))
    }

    fn is_usable(checked: &Checked) -> bool {
        checked.problems.is_empty() || !checked.drafts.is_empty()
    }

    fn keep_better(kept: &mut Checked, next: Checked) -> bool {
        let is_better = next.drafts.len() >= kept.drafts.len();
        if is_better {
            *kept = next;
        }
        is_better
    }
}

impl Inductions {
    pub(super) async fn lessons(
        self: &Arc<Self>,
        calls: &ModelCalls<'_>,
        runs: &[Run],
        shown: &[Run],
    ) -> Result<Checked, ModelError> {
        let checked = folklore_model_jobs::ask(calls, &mut LessonsQuestion { mode: self, calls, runs, shown }).await?;
        if LessonsQuestion::is_usable(&checked) { Ok(checked) } else { Err(ModelError::NoLesson(checked.problems)) }
    }

    /// The text that agents would get, for each of a model's lessons that redaction would damage.
    fn damaged(&self, bank: &BankId, runs: &[Run], drafts: &[Draft]) -> Vec<String> {
        let mut supplied = Supplied::default();
        if rewords_callers_data(runs, self.ingest.library().strictness(bank)) {
            supplied = self.ingest.redaction().supplied(bank, runs);
        } else {
            runs.iter().for_each(|run| supplied.read(Caller::Team, &run.task, &run.steps));
        }
        let supplied = supplied.induced_from(runs);
        drafts.iter().filter_map(|draft| Some(self.ingest.redaction().damage(bank, draft, &supplied)?.text)).collect()
    }
}
