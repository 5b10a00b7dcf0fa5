//! Gives a job the agent's known mistakes, the fixes that its runs had, and the operator's questions.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_ingest::{KeptQuestion, SourceId, WaitingLesson};
use folklore_protocol::LessonId;
use folklore_recall::line_body;

use crate::{
    LessonWriter,
    feedback_context::{FeedbackContext, HeldText},
    input::JobInput,
    reflection::{Reflection, findings::RunRef},
};

impl LessonWriter {
    pub(crate) fn with_feedback_context(&self, mut shown: Reflection) -> ApiResult<Reflection> {
        let source = &shown.input.source;
        let mut context = FeedbackContext { questions: self.questions.all()?, ..FeedbackContext::default() };
        context.questions.retain(|it| it.bank == source.bank && source.gets_rule(&it.tags));
        let held = BTreeSet::from_iter(context.questions.iter().flat_map(|it| it.held.iter().copied()));
        if !held.is_empty() {
            let waiting = self.ingest.waiting().all()?;
            context.held =
                waiting.iter().filter(|it| held.contains(&it.id())).map(|it| held_text(&shown, it)).collect();
        }
        if shown.asks_for_findings() {
            context.mistakes = self.mistakes.known(&source.bank, &source.mistakes_agent())?;
            for run in shown.runs_with_feedback() {
                context.given.insert(run.id, self.lessons_given_to(&run)?);
            }
        }
        quote_confirmed(&mut shown.input, &context.questions);
        shown.input.job.feedback = context;
        Ok(shown)
    }

    /// The case of a run that was graded late lacks them. A conversation's file has them until it expires, and the ledger
    /// of results once a run has ended.
    fn lessons_given_to(&self, run: &RunRef<'_>) -> ApiResult<BTreeSet<LessonId>> {
        let mut given = BTreeSet::from_iter(run.given.iter().copied());
        let digest = match run.id {
            SourceId::Run(digest) => Some(digest),
            SourceId::Conversation(_) => {
                let logged = self.cases.log.read(run.conversation, |session| session.given())?;
                given.extend(logged.into_iter().flatten().map(|(_, lesson)| lesson));
                self.ingest.usage().ended.find(|ended| ended.id == run.conversation).and_then(|ended| ended.digest)
            }
        };
        if let Some(digest) = digest {
            given.extend(self.ingest.library().ledger.given_to_ended(&digest));
        }
        Ok(given)
    }
}

/// Adds a question's text to the correction that [confirms](KeptQuestion::confirmation) it, for this call only.
fn quote_confirmed(JobInput { source, grade, job, .. }: &mut JobInput, questions: &[KeptQuestion]) {
    let others = job.others.iter_mut().map(|run| (run.id, &mut run.grade));
    for (run, grade) in others.chain([(source.id(), grade)]) {
        let Some(correction) = &mut grade.correction else { continue };
        for remark in correction.earlier.iter_mut().chain([&mut correction.latest]) {
            let confirmed = questions.iter().find(|it| it.run == run && remark.text.contains(&it.confirmation()));
            if let Some(question) = confirmed {
                remark.text = format!("{} It was: {}", remark.text, question.text);
            }
        }
    }
}

fn held_text(shown: &Reflection, waiting: &WaitingLesson) -> HeldText {
    // A draft that waits only for its private words may be written again without them.
    if waiting.concern.is_none() {
        return HeldText { id: waiting.id(), lines: Vec::new() };
    }
    let known = Vec::from_iter(shown.known.iter().flat_map(|known| known.content.lines()).map(line_body));
    let new = waiting.fields.content.lines().filter(|line| !known.contains(&line_body(line)));
    HeldText { id: waiting.id(), lines: new.map(String::from).collect() }
}
