//! A reflection as a question to the model: which answers get an objection, and which of two is kept.

mod doubtful_words;
mod ordered_steps;
mod routine_edits;
mod short_questions;

use std::{borrow::Cow, collections::BTreeSet, sync::Arc};

use self::{
    doubtful_words::DoubtfulWords,
    ordered_steps::{JudgedLines, LINES_OF_CALL, OrderedSteps},
    short_questions::ShortQuestions,
};
use super::{
    commit::{Committer, RoutineFault},
    modes::is_valid_edit,
    reflection::{Answered, Checked, LessonShape, Note, Operation, Reflection},
};
use folklore_api::TimeMs;
use folklore_banks::BlockingPool;
use folklore_ingest::RedactionLoss;
use folklore_model_jobs::{
    ModelCalls, ModelError, ModelQuestion, PromptBudget, clear_terms, damage_or_none, objections,
};
use folklore_models::chat::{Prompt, Schemas};
use folklore_privacy::WordJudgement;

struct ReflectionQuestion<'a> {
    whole: &'a Reflection,
    /// The part that the first prompt had room for. Every answer is checked against it.
    shown: Cow<'a, Reflection>,
    /// The budget of the first prompt, until that is answered.
    first_budget: Option<PromptBudget>,
    is_answered: bool,
    /// The doubtful words that the model has been asked about.
    asked_words: BTreeSet<String>,
    /// What it has said about words so far.
    judgement: WordJudgement,
    judged_lines: JudgedLines,
    calls: &'a ModelCalls<'a>,
    committer: &'a Arc<Committer>,
    pool: &'a BlockingPool,
}

/// Gets the operations that the model wants, as far as its runs support them.
pub(crate) async fn ask(
    reflection: &Reflection,
    calls: &ModelCalls<'_>,
    committer: &Arc<Committer>,
    pool: &BlockingPool,
) -> Result<Answered, ModelError> {
    let mut question = ReflectionQuestion {
        whole: reflection,
        shown: Cow::Borrowed(reflection),
        first_budget: None,
        is_answered: false,
        asked_words: BTreeSet::new(),
        judgement: WordJudgement::default(),
        judged_lines: JudgedLines::default(),
        calls,
        committer,
        pool,
    };
    let mut checked = folklore_model_jobs::ask(calls, &mut question).await?;
    if question.shown.form().lesson_shape == LessonShape::List {
        question.ask_about_lines(&mut checked).await;
    }
    let shown = question.shown.into_owned();
    if !checked.is_usable() && !shown.input.is_sample() {
        return Err(ModelError::NoLesson(checked.problems));
    }
    if !checked.problems.is_empty() {
        tracing::warn!(invalid = checked.problems.len(), "leaving out operations that the runs do not support");
    }
    let author = calls.work.target.name();
    let is_full = checked.is_full;
    let findings = std::mem::take(&mut checked.findings);
    let judgement = checked.judgement.clone();
    let operations = checked.into_operations();
    Ok(Answered { shown, operations, is_full, author, answered_ms: TimeMs::now().0, findings, judgement })
}

/// A host that the writer does not clear is hidden, and its playbook can then never be published.
fn with_host_probes(operations: &[Operation]) -> Vec<Operation> {
    let mut all = operations.to_vec();
    for operation in operations {
        if let Operation::Write(note) = operation {
            all.extend(note.host_probe());
        }
    }
    all
}

impl ModelQuestion for ReflectionQuestion<'_> {
    type Checked = Checked;
    /// The second is only about the doubtful words that the answer to the first has brought.
    const MAX_OBJECTIONS: usize = 2;

    fn render(&mut self, budget: PromptBudget) -> Option<(Prompt, Schemas)> {
        if self.is_answered {
            return self.shown.fit(budget).map(|(prompt, sent)| (prompt, sent.schemas()));
        }
        let (prompt, shown) = self.whole.fit(budget)?;
        self.shown = Cow::Owned(shown);
        self.first_budget = Some(budget);
        Some((prompt, self.shown.schemas()))
    }

    fn check(&mut self, answer: &str) -> Checked {
        self.is_answered = true;
        if let Some(budget) = self.first_budget.take() {
            self.note_lost_runs(budget);
        }
        self.shown.check(answer)
    }

    /// Tries each routine. The short questions come first, because they clear most doubts for less than an objection.
    async fn examine(&mut self, checked: &mut Checked) {
        let mut routines = Vec::new();
        for (position, operation) in checked.operations.iter().enumerate() {
            if matches!(operation, Operation::Write(note) if note.is_routine()) {
                routines.push(position);
            }
        }
        if routines.is_empty() {
            return;
        }
        self.ask_about_lines(checked).await;
        for position in routines.into_iter().rev() {
            self.try_routine(checked, position).await;
        }
    }

    /// Objects if no operation is usable, if one is refused that no later run would teach again, or if redaction would
    /// damage a lesson. A routine run of the sample gets no objection for these, because later runs will show the same.
    async fn objection(&mut self, checked: &Checked, round: usize) -> Option<String> {
        let objects_to_faults = round == 0 && !self.shown.input.is_sample();
        if !objects_to_faults && !self.shown.form().asks_about_words {
            return None;
        }
        let damages = match self.shown.form().lesson_shape {
            LessonShape::Whole => self.damages(&checked.operations).await,
            LessonShape::List | LessonShape::Routine => Vec::new(),
        };
        let words: BTreeSet<String> = damages.iter().flat_map(|damage| damage.words.clone()).collect();
        let has_fault = !checked.is_usable() || checked.loses_statement || !damages.is_empty();
        if !(objects_to_faults && has_fault) && words.is_subset(&self.asked_words) {
            return None;
        }
        let texts = Vec::from_iter(damages.into_iter().map(|damage| damage.text));
        let mut objection = objections(&checked.problems, &texts);
        if self.shown.input.job.judges_words && !words.is_empty() {
            objection += &clear_terms(&Vec::from_iter(&words));
        }
        self.asked_words.extend(words);
        Some(objection)
    }

    fn is_usable(checked: &Checked) -> bool {
        checked.is_usable()
    }

    fn keep_better(kept: &mut Checked, mut next: Checked) -> bool {
        if next.operations.len() < kept.operations.len() {
            kept.add_judgement(&next.judgement);
            return false;
        }
        next.add_judgement(&kept.judgement);
        kept.replace_by(next);
        true
    }
}

impl ReflectionQuestion<'_> {
    /// Asks about the doubtful words and the possibly ordered steps that are new in an answer. If a call fails, all
    /// lines that it was about wait.
    async fn ask_about_lines(&mut self, checked: &mut Checked) {
        let mut words = self.new_doubtful_words(checked).await;
        let input = &self.shown.input;
        let nominees = self.judged_lines.nominate(&checked.operations, input);
        let mut batches = nominees.chunks(LINES_OF_CALL);
        while words.is_some() || batches.len() > 0 {
            let batch = batches.next();
            let steps = batch.map(|nominees| OrderedSteps { input, nominees });
            let answers =
                folklore_model_jobs::ask(self.calls, &mut ShortQuestions { words: words.take(), steps }).await;
            match &answers {
                Ok(answers) => checked.add_judgement(&WordJudgement::new(&[""; 0], &answers.cleared_words)),
                Err(error) => tracing::warn!(%error, "cannot ask about doubtful lines, so they wait for review"),
            }
            let waiting = answers.as_ref().ok().map(|answers| answers.waiting_lines.as_slice());
            self.judged_lines.record(batch.unwrap_or_default(), waiting);
        }
        self.judgement.clone_from(&checked.judgement);
        self.judged_lines.mark(&mut checked.operations);
    }

    async fn new_doubtful_words(&mut self, checked: &mut Checked) -> Option<DoubtfulWords> {
        if !self.shown.input.job.judges_words {
            return None;
        }
        checked.add_judgement(&self.judgement);
        let written = with_host_probes(&checked.operations);
        let damages = self.damages(&written).await;
        let mut words = BTreeSet::from_iter(damages.into_iter().flat_map(|damage| damage.words));
        words.retain(|word| self.asked_words.insert(word.clone()));
        DoubtfulWords::of(&written, words, &checked.judgement)
    }

    /// Refuses the routine at `position` if it is faulty. A doubtful one is edited, or else stays for a person to approve.
    async fn try_routine(&mut self, checked: &mut Checked, position: usize) {
        let Operation::Write(note) = checked.operations[position].clone() else { return };
        let Some(fault) = self.fault_of(&note).await else { return };
        if fault.doubts.is_none() {
            checked.problems.push(format!("the routine {}: {}", note.title, fault.problem));
            checked.loses_statement = true;
            checked.refuse(position);
        } else if let Some(edited) = routine_edits::ask(self.calls, &note, &fault.problem).await
            && is_valid_edit(&note, &edited, &self.shown)
        {
            checked.operations[position] = Operation::Write(Box::new(edited));
            self.ask_about_lines(checked).await;
            if let Operation::Write(judged) = &checked.operations[position]
                && self.fault_of(judged).await.is_some()
            {
                checked.operations[position] = Operation::Write(note);
            }
        }
    }

    async fn fault_of(&self, routine: &Note) -> Option<RoutineFault> {
        let shown = Reflection::clone(&self.shown);
        let routine = routine.clone();
        let tried = self.pool.run(self.committer, move |it: &Committer| it.try_routine(&shown, &routine)).await;
        tried.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot try a routine, so it is left out");
            Some(RoutineFault::fatal("it could not be tried: give it again".into()))
        })
    }

    /// What redaction would take from each lesson.
    async fn damages(&self, operations: &[Operation]) -> Vec<RedactionLoss> {
        let input = self.shown.input.clone();
        let operations = operations.to_vec();
        let find = move |committer: &Committer| {
            operations.iter().filter_map(|it| committer.damage(&input, it).transpose()).collect()
        };
        damage_or_none(self.pool.run(self.committer, find).await)
    }

    /// Tells the worker how many runs the model's context window has cost.
    fn note_lost_runs(&self, budget: PromptBudget) {
        if !self.whole.prompts.loses_runs_that_do_not_fit(&self.whole.input) {
            return;
        }
        let sent = self.shown.input.runs().len();
        let unlimited =
            if budget.tokens < u64::MAX { self.whole.fit(PromptBudget::of_bytes(budget.bytes)) } else { None };
        self.calls.note_runs(sent, unlimited.map_or(sent, |(_, shown)| shown.input.runs().len()));
    }
}
