//! Shows one run as a reviewer needs it: its task, answer and grade, what it was given and what it taught.

use folklore_api::{self as api, ApiError, ApiResult, RunDetail, RunSummary, TimeMs};
use folklore_banks::BankRun;
use folklore_event_handlers::{Conversations, ShownConversation};
use folklore_events::parse_digest;
use folklore_fixes::step::message_words;
use folklore_privacy::redacted;
use folklore_protocol::{LessonId, RunDigest};
use folklore_recall::TrialRun;
use folklore_run_log::file_id as open_file_of;
use folklore_stats::{EndedKind, Measured};
use folklore_store::{
    example::Example,
    run::{MAX_STEP_TEXT_BYTES, Run, elide},
    storage::runs::log::RunInfo,
};
use folklore_workspace::project;
use folklore_writer::{FeedbackOn, add_current_grade};

use super::{History, comparison::compare, recent::unless_erased, sources::RunLessons};
use crate::runs::{current_outcome, to_detail, to_summary};

impl History {
    /// One page of a run's steps. A hook conversation is shown only if `may_read_conversations` is `Ok`.
    pub fn show(
        &self,
        conversations: &Conversations,
        request: &api::ShowRunRequest,
        may_read_conversations: ApiResult<()>,
    ) -> ApiResult<RunDetail> {
        let mut detail = self.find_detail(conversations, request, may_read_conversations)?;
        self.name_agent(&mut detail.run);
        if let Some(outcome) = detail.run.outcome {
            let reason = detail.grade.reason.as_deref().unwrap_or_default();
            add_current_grade(&mut detail.feedback, outcome, reason, detail.run.touched);
        }
        detail.price = detail.cost.as_ref().and_then(|cost| self.finder.ingest.usage().price_of(cost));
        Ok(detail)
    }

    fn find_detail(
        &self,
        conversations: &Conversations,
        request: &api::ShowRunRequest,
        may_read_conversations: ApiResult<()>,
    ) -> ApiResult<RunDetail> {
        let store = &self.banks.store;
        if let Some(key) = parse_digest(&request.id).filter(|key| store.run_outcome(key).is_some()) {
            return self.show_stored(key, request.offset, may_read_conversations);
        }
        if let Some(info) = self.banks.view.runs(store).into_iter().find(|run| run.id.to_string() == request.id) {
            let given_precedents = self.precedents_of_recorded(&info, may_read_conversations.is_ok())?;
            let withheld = self.finder.ingest.library().ledger.withheld(&TrialRun::of(&info).key);
            let withheld = withheld.iter().map(|(_, lesson)| lesson.to_string()).collect();
            return Ok(RunDetail { given_precedents, withheld, ..self.show_recorded(info, request.offset)? });
        }
        let missing = || ApiError::not_found("no run has this id: it may have expired or been erased");
        let (summary, shown) = conversations.listing.get(&request.id, self.banks.view.bank)?.ok_or_else(missing)?;
        may_read_conversations?;
        self.show_conversation(summary, shown, request.offset)
    }

    fn show_stored(
        &self,
        key: RunDigest,
        offset: usize,
        may_read_conversations: ApiResult<()>,
    ) -> ApiResult<RunDetail> {
        let row = self.finder.ingest.usage().ended.find(|row| row.digest == Some(key));
        let is_visible_recording = row.as_ref().is_some_and(|row| {
            row.kind != EndedKind::Conversation && self.banks.view.shows(&self.banks.store, &row.bank)
        });
        let may_read_cases = may_read_conversations.is_ok();
        if !is_visible_recording {
            // It may be an imported transcript.
            may_read_conversations?;
        }
        let (summary, run) = self.archived(key)?;
        let mut detail = self.page(summary, &run, offset);
        add_cost(&mut detail, self.finder.ingest.usage().turns.finished(&key));
        if let Some(row) = row {
            detail.run.touched = TimeMs(row.at_ms);
            detail.run.control = row.is_control;
            detail.cost = detail.cost.take().or_else(|| row.cost.clone());
            detail.given_examples = self.shown_examples(&row.given_examples)?;
            detail.given_precedents = self.restored_precedents(&row, may_read_cases)?;
            // Lessons may name the conversation that it was made from.
            let conversation = RunSummary { id: row.id.clone(), ..detail.run.clone() };
            add_lessons(&mut detail, self.lessons_of(&conversation, None)?);
        }
        self.add_stored(&mut detail, &self.finder.load(key)?)?;
        Ok(detail)
    }

    fn show_recorded(&self, info: RunInfo, offset: usize) -> ApiResult<RunDetail> {
        let store = &self.banks.store;
        let summary = RunSummary { outcome: current_outcome(store, &info), ..to_summary(info.clone()) };
        if let Some(ended) = info.ended
            && !info.is_state()
        {
            let stored = self.finder.load(ended.digest)?;
            let mut detail = self.page(summary, &stored.run, offset);
            add_cost(&mut detail, self.runs.measured(&info)?);
            if let Some(row) = self.finder.ingest.usage().ended.find(|row| row.id == detail.run.id) {
                detail.cost = detail.cost.take().or_else(|| row.cost.clone());
                detail.given_examples = self.shown_examples(&row.given_examples)?;
            }
            self.add_stored(&mut detail, &stored)?;
            return Ok(detail);
        }
        let mut detail = self.page(summary, &self.runs.whole_run(store.checkpoint_of(&info.id)?)?, offset);
        let lessons = self.lessons_of(&detail.run, None)?;
        add_lessons(&mut detail, lessons);
        detail.given_examples = self.shown_examples(&self.runs.given_examples(&info)?)?;
        add_cost(&mut detail, self.runs.measured(&info)?);
        detail.feedback = self.lesson_writer.feedback(FeedbackOn::Logged(&open_file_of(&info)))?;
        detail.gradable = info.copy_of.is_none() && !info.is_state();
        Ok(detail)
    }

    fn show_conversation(&self, summary: RunSummary, shown: ShownConversation, offset: usize) -> ApiResult<RunDetail> {
        let row = self.finder.ingest.usage().ended.find(|row| row.id == summary.id && row.at_ms >= summary.began.0);
        let mut detail = self.page(summary, &shown.run, offset);
        detail.withheld = shown.withheld.iter().map(ToString::to_string).collect();
        detail.cost = shown.meter.cost();
        detail.turns = shown.meter.turns();
        detail.answer = shown.answer.as_deref().map(shown_text);
        detail.given_examples = self.shown_examples(&shown.given_examples)?;
        detail.given_precedents = self.given_precedents(&shown.given_precedents, true)?;
        let lessons = self.lessons_of(&detail.run, None)?;
        add_lessons(&mut detail, lessons);
        detail.grade.corrections = self.lesson_writer.intake.corrections.of_conversation(&detail.run.id)?;
        detail.feedback = self.lesson_writer.feedback(FeedbackOn::Logged(&detail.run.id))?;
        let Some(row) = row else { return Ok(detail) };
        if detail.run.outcome.is_some() {
            // A model may have judged the stored run.
            detail.run.outcome = Some(row.outcome);
        }
        if let Some(key) = row.digest
            && let Some(stored) = unless_erased(self.finder.load(key))?
        {
            self.add_stored(&mut detail, &stored)?;
        }
        Ok(detail)
    }

    /// One page of steps. `run` may hold only the latest of the steps that `summary` counts.
    fn page(&self, summary: RunSummary, run: &Run, offset: usize) -> RunDetail {
        let first = (summary.steps as usize).saturating_sub(run.steps.len()) + 1;
        let steps = run.steps.iter().enumerate().skip(offset).take(api::RUN_PAGE);
        RunDetail {
            run: RunSummary { task: redacted(&run.task), ..summary },
            steps: steps.map(|(position, step)| to_detail(first + position, step)).collect(),
            total: run.steps.len(),
            given: run.injected.clone(),
            routine_steps: self.routine_steps(run, first),
            withheld: Vec::new(),
            lessons: Vec::new(),
            read_for: Vec::new(),
            project: project::main_name(&run.tags),
            answer: answer_of(run),
            grade: api::GradeDetail::default(),
            feedback: Vec::new(),
            gradable: true,
            given_examples: Vec::new(),
            given_precedents: Vec::new(),
            examples: Vec::new(),
            comparison: None,
            cost: None,
            price: None,
            turns: Vec::new(),
        }
    }

    /// Adds what is known from the finished run.
    fn add_stored(&self, detail: &mut RunDetail, BankRun { digest, bank, run }: &BankRun) -> ApiResult<()> {
        if detail.answer.is_none() {
            detail.answer = answer_of(run);
        }
        detail.grade.score = self.finder.ingest.usage().ended.score_of(digest);
        detail.grade.reason = run.outcome.reason.as_deref().map(shown_text);
        detail.grade.judged_by = run.outcome.judged_by.as_deref().map(shown_text);
        let made = self.finder.ingest.examples().of_run(digest);
        detail.grade.expected = made.expected.as_deref().map(shown_text);
        if let (Some(answer), Some(expected)) = (&detail.answer, &detail.grade.expected) {
            detail.comparison = Some(compare(answer, expected));
        }
        detail.examples = self.shown_examples(&made.examples)?;
        detail.grade.corrections.extend(self.lesson_writer.intake.corrections.of_run(bank.id, run)?);
        detail.feedback.extend(self.lesson_writer.feedback(FeedbackOn::Finished(bank.id, run))?);
        let lessons = self.lessons_of(&detail.run, Some((*digest, run)))?;
        add_lessons(detail, lessons);
        detail.lessons.retain(|id| detail.examples.iter().all(|example| example.id != *id));
        Ok(())
    }

    /// Leaves out those that this node does not store.
    fn shown_examples(&self, ids: &[LessonId]) -> ApiResult<Vec<api::RunExample>> {
        let mut shown = Vec::new();
        for id in ids {
            let Some(lesson) = self.banks.catalogue.lesson(id)? else { continue };
            let Some(example) = Example::of(&lesson) else { continue };
            let prompt = shown_text(&example.situation.prompt);
            shown.push(api::RunExample { id: id.to_string(), prompt, answer: shown_text(example.answer_text()) });
        }
        Ok(shown)
    }
}

/// A conversation and its stored run each have lessons.
fn add_lessons(detail: &mut RunDetail, RunLessons { taught, read_for }: RunLessons) {
    for (listed, new) in [(&mut detail.lessons, taught), (&mut detail.read_for, read_for)] {
        listed.extend(new.iter().map(ToString::to_string));
        listed.sort_unstable();
        listed.dedup();
    }
    detail.read_for.retain(|id| !detail.lessons.contains(id));
}

fn add_cost(detail: &mut RunDetail, measured: Option<Measured>) {
    if let Some(Measured { cost, turns, .. }) = measured {
        detail.cost = Some(cost);
        detail.turns = turns;
    }
}

/// The last message, or a last call that has no result.
pub(super) fn answer_of(run: &Run) -> Option<String> {
    let last = run.steps.last()?;
    let answer = match message_words(&last.action) {
        Some(words) => words,
        None if last.observation.is_empty() => last.action.as_str(),
        None => return None,
    };
    (!answer.is_empty()).then(|| shown_text(answer))
}

fn shown_text(text: &str) -> String {
    elide(&redacted(text.trim()), MAX_STEP_TEXT_BYTES)
}
