//! The job that reads the remaining runs of lost rules, oldest first, in as many calls as that takes.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_ingest::SourceId;
use folklore_model_jobs::JobMaterial;
use folklore_protocol::LessonId;
use folklore_run_log::{Inquiry, Relearning};
use folklore_stats::EndedKind;
use folklore_store::storage::jobs::JobId;

use super::{
    LessonWriter,
    input::JobInput,
    ledger,
    reflection::{Answered, Operation},
};

/// A full answer may have left rules out, so its runs are read again: all of them while that can bring lost rules
/// back, and then half as many at a time. Each branch has a bound, so the calls end whatever the writer answers.
fn advance(relearning: &mut Relearning, answer: &Answered) {
    let new = answer.shown.input.new_runs();
    let shown = BTreeSet::from_iter(new.map(|run| run.id));
    let written = answer.operations.iter().filter(|it| matches!(it, Operation::Write(_))).count();
    if answer.is_full && written > 0 && relearning.written + written <= relearning.rules.len() {
        relearning.written += written;
    } else if answer.is_full && shown.len() > 1 {
        relearning.max_runs = Some(shown.len().div_ceil(2));
    } else {
        relearning.runs.retain(|id| !shown.contains(id));
        relearning.read.extend(shown);
    }
}

impl LessonWriter {
    /// What a relearning goes on with after `answer`. `None` if it has read all runs, or if the job was dropped.
    pub(crate) fn rest_of_relearning(&self, job: &JobId, subject: &JobMaterial, answer: &Answered) -> Option<JobInput> {
        let JobMaterial::Input(id) = subject else { return None };
        answer.shown.input.source.relearning()?;
        let mut rest = self.queue.read(id).ok()?;
        let Some(Inquiry::Relearning(relearning)) = &mut rest.source.inquiry else { return None };
        advance(relearning, answer);
        if self.queue.has_job(job) && !relearning.runs.is_empty() { Some(rest) } else { None }
    }

    /// The lost rules of the jobs that are waiting, running or given up.
    pub fn rules_being_relearned(&self) -> BTreeSet<LessonId> {
        let inputs = self.queue.relearning_inputs();
        inputs.iter().filter_map(|it| it.source.relearning()).flat_map(|it| it.rules.iter().copied()).collect()
    }

    /// Durably keeps some runs from the writer, and the conversations that they were stored from. Their rules are
    /// learned again after a crash too, and that may come before the runs themselves are erased.
    pub fn withhold(&self, mut runs: BTreeSet<SourceId>) -> ApiResult<()> {
        for ended in self.ingest.usage().ended.newest_first() {
            let is_withheld = ended.digest.is_some_and(|digest| runs.contains(&SourceId::Run(digest)));
            if ended.kind == EndedKind::Conversation && is_withheld {
                runs.insert(SourceId::conversation(&ended.id));
            }
        }
        let evidence = self.intake.evidence.lock();
        let Some(agent) = evidence.agents_with(&Vec::from_iter(runs.iter().copied())).pop() else { return Ok(()) };
        let kept = evidence.entries().filter(|it| runs.contains(&it.id));
        self.queue.update(agent.bank, kept.map(|it| (ledger::set_aside(&it.id, it.graded_ms), 1)))
    }
}
