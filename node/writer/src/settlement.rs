//! Settles the feedback that a job has read: each point ends in a fix, a question for the operator, or a stated reason,
//! and is counted in the ledger of mistakes.
//!
//! It follows the commit of the lessons, and precedes the removal of the job. Both the questions and the occurrences
//! replace those of an earlier reading, so a job that runs again after a crash loses and doubles nothing.

mod context;
mod decisions;
mod lost_questions;
mod names;
mod outcome;
mod wording;

use std::collections::BTreeMap;

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, KeptQuestion, SourceId, Topic};
use folklore_mistakes::{MistakeRef, MistakenRun, Occurrence};
use folklore_model_jobs::{JobMaterial, ModelError};
use folklore_recall::MistakeId;

use self::outcome::{Outcome, Reply};
use super::{
    LessonWriter,
    commit::{Applied, Committer},
    reflection::{
        Answered, Reflection,
        findings::{Finding, MistakeName, RunRef},
    },
};

/// A person is asked once so many runs have made a mistake although they had its fix.
const FAILED_FIXES_TO_ASK: u32 = 2;

/// A finding, and what it has come to.
struct Point<'a> {
    finding: &'a Finding,
    /// Those of its runs that this job accounts for. Never empty.
    runs: Vec<RunRef<'a>>,
    outcome: Outcome,
    name: Option<MistakeRef>,
    /// Known once it is recorded.
    mistake: Option<MistakeId>,
}

impl LessonWriter {
    pub(crate) fn settle(&self, answer: &Answered, committer: &Committer, applied: &Applied<'_>) -> ApiResult<()> {
        let shown = &answer.shown;
        self.remove_obsolete_questions(&shown.input.job.feedback)?;
        let runs = shown.runs_with_feedback();
        if runs.is_empty() {
            return Ok(());
        }
        let mut points = Vec::new();
        for (position, finding) in answer.findings.points.iter().enumerate() {
            let own = Vec::from_iter(runs.iter().copied().filter(|run| finding.runs.contains(&run.id)));
            if !own.is_empty() {
                let outcome = outcome::of(&self.ingest, answer, applied, position, &own)?;
                let name = names::publishable(committer, answer, position)?;
                points.push(Point { finding, runs: own, outcome, name, mistake: None });
            }
        }
        let known = &shown.input.job.feedback.mistakes;
        for (one, other) in &answer.findings.same {
            self.mistakes.join(&shown.input.source.bank, known[*one].id, known[*other].id)?;
        }
        for run in &runs {
            self.record_points(shown, run, &mut points)?;
        }
        let seen = known.iter().map(|it| it.id).chain(points.iter().filter_map(|point| point.mistake));
        self.mistakes.note_compared(&shown.input.source.bank, &shown.input.source.mistakes_agent(), &seen.collect())?;
        let mut questions = self.questions_about_failed_fixes(shown, &points)?;
        for point in &points {
            if let Some(Reply::Question { topic, text, held }) = &point.outcome.reply {
                let question = self.question(shown, point, *topic, text.clone());
                questions.push(KeptQuestion { held: held.clone(), ..question });
            }
        }
        let sources = sources_of(committer, shown);
        questions.iter_mut().for_each(|question| question.sources.clone_from(&sources));
        self.questions.replace_open(&Vec::from_iter(runs.iter().map(|run| run.id)), questions)
    }

    /// Lists the feedback of a job that has failed as having led to nothing. A retry replaces that.
    pub(crate) fn settle_failure(
        &self,
        subject: &JobMaterial,
        shown: &Reflection,
        error: &ModelError,
    ) -> ApiResult<()> {
        // The error itself may quote another run.
        let reason = match error {
            ModelError::NoLesson(_) => "the guards refused all that the writer drew from it; see 'folklore jobs'",
            ModelError::TooLong => "its run does not fit the model's context window; see 'folklore jobs'",
            _ => "the writer's model failed; see 'folklore jobs'",
        };
        let _erasing = self.erasing.read();
        let is_erased = matches!(subject, JobMaterial::Input(id) if !self.queue.path(id).exists());
        if is_erased || self.intake.evidence.lock().has_revoked(&shown.input, shown.loaded_at) {
            return Ok(());
        }
        for run in shown.runs_with_feedback().iter().filter(|run| run.needs_reply()) {
            self.mistakes.record_unused(&shown.input.source.bank, &mistaken_run(&self.ingest, shown, run), reason)?;
        }
        Ok(())
    }

    fn record_points(&self, shown: &Reflection, run: &RunRef<'_>, points: &mut [Point<'_>]) -> ApiResult<()> {
        let mut recorded = Vec::new();
        let mut occurrences = Vec::new();
        for point in points.iter_mut().filter(|point| point.finding.runs.contains(&run.id)) {
            if point.name.is_some() || run.needs_reply() {
                let had_fix = had_fix(shown, run, point.finding);
                let effect = point.outcome.effect();
                let line = point.outcome.line.clone();
                occurrences.push(Occurrence { mistake: point.name.clone(), had_fix, effect, line });
                recorded.push(point);
            }
        }
        // A hundred wrong decisions that the writer has not named must not cost a hundred writes.
        if occurrences.is_empty() {
            return Ok(());
        }
        let ids =
            self.mistakes.record(&shown.input.source.bank, &mistaken_run(&self.ingest, shown, run), occurrences)?;
        for (point, id) in recorded.into_iter().zip(ids) {
            point.mistake = id;
        }
        Ok(())
    }

    /// One question for each mistake, until it is answered.
    fn questions_about_failed_fixes(&self, shown: &Reflection, points: &[Point<'_>]) -> ApiResult<Vec<KeptQuestion>> {
        let mut repeated = BTreeMap::new();
        for point in points {
            if let Some(id) = point.mistake
                && let Some(run) = point.runs.iter().rev().find(|run| had_fix(shown, run, point.finding))
            {
                repeated.insert(id, (point, run));
            }
        }
        if repeated.is_empty() {
            return Ok(Vec::new());
        }
        let source = &shown.input.source;
        let read = Vec::from_iter(shown.runs_with_feedback().iter().map(|run| run.id));
        let mut asked = self.questions.all()?;
        asked.retain(|it| it.topic == Topic::FixFailed && it.is_open() && !read.contains(&it.run));
        let mut questions = Vec::new();
        for mistake in self.mistakes.known(&source.bank, &source.mistakes_agent())? {
            if let Some((point, run)) = repeated.get(&mistake.id)
                && mistake.fix_failures >= FAILED_FIXES_TO_ASK
                && asked.iter().all(|it| it.mistake != Some(mistake.id))
            {
                let question = self.question(shown, point, Topic::FixFailed, wording::failed_fix(&mistake.name));
                questions.push(question_about(run, question));
            }
        }
        Ok(questions)
    }

    /// It is about the first of the point's runs on which a person has commented. The caller sets its sources.
    fn question(&self, shown: &Reflection, point: &Point<'_>, topic: Topic, text: String) -> KeptQuestion {
        let source = &shown.input.source;
        let run = point.runs.iter().find(|run| run.needs_reply()).unwrap_or(&point.runs[0]);
        KeptQuestion {
            bank: source.bank,
            tags: source.projects.iter().chain(&source.work).cloned().collect(),
            run: run.id,
            conversation: run.conversation.to_owned(),
            like_runs: point.runs.iter().map(|it| it.id).filter(|id| *id != run.id).collect(),
            topic,
            text,
            asked_ms: self.ingest.now_ms(),
            held: Vec::new(),
            mistake: point.mistake,
            sources: Vec::new(),
            import_stamp_ms: run.import_stamp_ms,
            answer: None,
        }
    }
}

fn question_about(run: &RunRef<'_>, question: KeptQuestion) -> KeptQuestion {
    KeptQuestion {
        run: run.id,
        conversation: run.conversation.to_owned(),
        like_runs: Vec::new(),
        import_stamp_ms: run.import_stamp_ms,
        ..question
    }
}

/// The writer's words may come from any run that it has read. A recorded run is also erased under its name.
fn sources_of(committer: &Committer, shown: &Reflection) -> Vec<SourceId> {
    let mut sources = Vec::new();
    for (run, ids) in committer.ids_of_runs(&shown.input) {
        sources.extend(ids);
        sources.push(SourceId::conversation(&run.conversation));
    }
    sources.sort();
    sources.dedup();
    sources
}

fn had_fix(shown: &Reflection, run: &RunRef<'_>, finding: &Finding) -> bool {
    let context = &shown.input.job.feedback;
    match finding.mistake {
        Some(MistakeName::Known(position)) => context.was_given_any(&run.id, &context.mistakes[position].fix_versions),
        _ => false,
    }
}

fn mistaken_run(ingest: &Ingest, shown: &Reflection, run: &RunRef<'_>) -> MistakenRun {
    let ended_runs = &ingest.usage().ended;
    let (label, ended) = match run.id {
        SourceId::Run(digest) => (run.id.to_string(), ended_runs.find(|it| it.digest == Some(digest))),
        SourceId::Conversation(_) => (run.conversation.to_owned(), ended_runs.find(|it| it.id == run.conversation)),
    };
    // A case has the time of its latest feedback. An old run that is corrected after a fix is no recurrence.
    let at_ms = ended.map_or(run.at_ms, |ended| ended.at_ms.min(run.at_ms));
    MistakenRun { id: run.id.into(), label, agent: shown.input.source.mistakes_agent(), at_ms }
}
