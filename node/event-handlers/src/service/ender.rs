//! Translates the end of a conversation for [`end_run`], and then closes or deletes its file.

use std::sync::Arc;

use folklore_api::{ApiResult, Grade, staying_lessons};
use folklore_banks::archive;
use folklore_events::ConversationEnded;
use folklore_ingest::{GradedRun, Ingest, LiveCase};
use folklore_model_jobs::{JobPlan, ReflectionKind, RunFacts, plan_jobs};
use folklore_precedents::{self as precedents, Listing};
use folklore_protocol::{BankId, LessonId, RunDigest};
use folklore_recall::TrialRun;
use folklore_run_lifecycle::{FinishedRun, RunEnd, RunTally, end_run};
use folklore_run_log::{Episodes, LiveRuns, RunLog, given_name};
use folklore_stats::{BankLesson, RunKey};
use folklore_store::run::{Run, digest_hex};
use folklore_writer::{CapturedRun, LessonWriter};

use super::{
    Counters, Learner, Routing,
    end_report::EndReport,
    finished_runs::{self, stored_versions, to_run},
    learner::{is_read, lesson_ids},
    logged,
};
use crate::retention::Expiry;

/// Thousands of runs may share a first prompt, and only a judge stores a conversation that has no outcome yet.
const RECENT_ATTEMPTS: usize = 32;

/// What the end of a conversation needs of its entries.
struct Closing {
    bank: BankId,
    key: RunKey,
    given: Vec<BankLesson>,
    tally: RunTally,
    case: Option<CapturedRun>,
}

/// A conversation as a finished run.
struct Stored {
    /// The runs that stand for it, the longest last. An earlier end may have stored as many steps.
    versions: Vec<(RunDigest, Run)>,
    /// Its run with the grade.
    graded: Run,
    /// The same with the agent's messages, from which its examples are made.
    dialogue: Run,
    name: String,
    listing: Arc<Listing>,
}

pub struct Ender {
    pub(super) ingest: Ingest,
    pub(super) episodes: Episodes,
    pub(super) lesson_writer: LessonWriter,
    pub(super) live_runs: Arc<LiveRuns>,
    pub(super) run_log: Arc<RunLog>,
    pub(super) routing: Arc<Routing>,
    pub(super) counters: Arc<Counters>,
    pub(super) learner: Arc<Learner>,
}

impl Ender {
    /// Ends a conversation whose agent has left without a report. The caller holds its lock for learning.
    pub(super) fn expire(&self, id: &str, expiry: Expiry) -> ApiResult<()> {
        let ended = self.learner.learn_and_announce(id).and(self.end_unreported(id, expiry));
        match expiry {
            // After an error the conversation stays open, and the idle timeout tries again.
            Expiry::End => ended.and_then(|()| self.close(id)),
            // The conversation is deleted even if learning failed, because the disk may be full.
            Expiry::Delete => self.delete(id).and(ended),
        }
    }

    fn end_unreported(&self, id: &str, expiry: Expiry) -> ApiResult<()> {
        let is_counted = self.run_log.with(id, |file| Ok(expiry == Expiry::Delete && file.is_ended()))?;
        let plan = self.learner.plan_unreported(id, expiry == Expiry::End)?;
        let Some(Closing { bank, key, given, tally, case }) = self.closing(id, &plan, None)? else { return Ok(()) };
        let given = lesson_ids(&given);
        let trial = TrialRun { key, given: &given };
        let tally = if is_counted { None } else { Some(tally) };
        let end = RunEnd { bank, plan: &plan, trial, tally, finished: None, case };
        end_run(&self.ingest, &self.lesson_writer, end)?.taken.map(drop)
    }

    /// Ends a conversation whose last event is recorded. The caller holds its lock for learning. `None` if it has
    /// no file.
    pub(super) fn end_reported(&self, id: &str, report: &EndReport) -> ApiResult<Option<ConversationEnded>> {
        let grade = &report.grade;
        // The model must be shown what the extractor learns from this run, or it would write that again.
        let learned = self.learner.learn_and_announce(id);
        let facts = RunFacts { is_corrected: grade.corrects(), ..self.learner.facts(id)? };
        let plan = plan_jobs(&facts, &report.models);
        let Some(Closing { bank, key, given, tally, mut case }) = self.closing(id, &plan, Some(report))? else {
            return Ok(None);
        };
        let is_corrected = matches!(plan.reflection, Some((ReflectionKind::Correction, _)));
        let is_stored = report.has_run_stored(&facts, is_corrected, self.keeps_answers(&bank));
        let stored = if is_stored || is_corrected { self.stored_form(id, &bank, report, is_corrected)? } else { None };
        if let Some(case) = &mut case {
            let strictness = self.ingest.library().strictness(&case.input.source.bank);
            if let Some(Stored { versions, graded, .. }) = stored.as_ref().filter(|_| is_corrected) {
                self.lesson_writer.intake.skip(case)?;
                // The stored run has the reason shortened.
                let grade = Grade { reason: graded.outcome.reason.clone(), ..grade.clone() };
                case.attach_grade(&grade, versions.iter().map(|(_, run)| run.digest()).collect(), strictness);
            } else if !facts.is_unanswered {
                case.attach_grade(grade, Vec::new(), strictness);
            }
        }

        let stored = stored.as_ref().filter(|_| is_stored);
        let latest = stored.and_then(Stored::latest);
        let has_answers = report.has_answers(self.keeps_answers(&bank));
        let earlier = match &latest {
            Some((_, run)) if has_answers && report.had_outcome => self.ends_with_examples(&bank, &key, run),
            _ => Vec::new(),
        };
        let finished = stored.zip(latest.as_ref()).map(|(stored, (digest, run))| {
            let origin = precedents::CaseOrigin::Conversation { name: stored.name.clone() };
            let live = LiveCase { origin, listing: stored.listing.clone(), follows_exception: facts.follows_exception };
            let answers = GradedRun::new(*digest, &stored.dialogue, run.outcome.status.into(), grade, live);
            let answers = if has_answers { Some(GradedRun { earlier: &earlier, ..answers }) } else { None };
            FinishedRun { digest: *digest, run, checkpoint: None, score: grade.score, answers }
        });
        let given = lesson_ids(&given);
        let trial = TrialRun { key, given: &given };
        let end = RunEnd { bank, plan: &plan, trial, tally: Some(tally), finished, case };
        let conclusion = end_run(&self.ingest, &self.lesson_writer, end)?;

        let run = latest.as_ref().map(|(digest, _)| digest_hex(digest));
        let mut ended =
            ConversationEnded { run, queued: None, warning: report.unread_correction(facts.follows_exception) };
        let mut queued = Ok(());
        if is_corrected {
            let taken = conclusion.taken?;
            ended.queued = Some(taken.jobs);
            ended.warning = taken.warning;
        } else {
            queued = conclusion.taken.map(drop);
        }
        ended.warning = ended.warning.or_else(|| staying_lessons(&report.staying_lessons));
        ended.warning = ended.warning.or_else(|| conclusion.no_example?.warning(report.has_model()));
        // After an error the conversation stays open, and the idle timeout tries again.
        logged("end a conversation", learned.and(queued).and_then(|()| self.close(id)));
        Ok(Some(ended))
    }

    /// Takes back the corrections that `grade` replaces, and returns the conversation's lessons that stay in use.
    ///
    /// It pauses the writer, as an erasure does before it takes the lock for learning, so that lock must not be held.
    pub(super) fn withdraw_corrections(&self, id: &str, grade: &Grade) -> ApiResult<Vec<LessonId>> {
        if !grade.replaces_corrections() {
            return Ok(Vec::new());
        }
        let Some(case) = self.run_log.read(id, |session| self.learner.to_reflect_on(id, session, &[]))? else {
            return Ok(Vec::new());
        };
        Ok(self.lesson_writer.withdraw_corrections(&case?, grade)?.unwrap_or_default())
    }

    /// `None` if the conversation has no file.
    fn closing(&self, id: &str, plan: &JobPlan, report: Option<&EndReport>) -> ApiResult<Option<Closing>> {
        let closing = self.run_log.with(id, |file| {
            if !file.exists() {
                return Ok(None);
            }
            let session = file.session();
            let given = session.given();
            let last_words = report.map_or(&[][..], |report| &report.last_words);
            let is_read = is_read(file, plan, report.is_some());
            Ok(Some(Closing {
                bank: match report {
                    Some(_) => self.routing.target_bank(&session.origin)?,
                    None => self.routing.bank_of(&session.origin),
                },
                key: self.routing.run_key(session),
                tally: RunTally { row: self.counters.row_of(id, session), given: given.clone() },
                given,
                case: if is_read { Some(self.learner.to_reflect_on(id, session, last_words)?) } else { None },
            }))
        })?;
        if let Some(case) = closing.as_ref().and_then(|it| it.case.as_ref()) {
            self.routing.creation_of(case.input.source.bank).map_or(Ok(()), |create| create())?;
        }
        Ok(closing)
    }

    /// This copy outlasts the conversation's file. It is what `runs` shows then, and what a later grade finds.
    fn stored_form(
        &self,
        id: &str,
        bank: &BankId,
        report: &EndReport,
        is_corrected: bool,
    ) -> ApiResult<Option<Stored>> {
        let found = self.run_log.read(id, |session| -> ApiResult<_> {
            let name = given_name(&session.origin).unwrap_or(id).to_owned();
            let listing = self.live_runs.setup(id, session).listing();
            Ok((to_run(id, session), finished_runs::dialogue(&self.run_log, session)?, name, listing))
        })?;
        let Some((run, dialogue, name, listing)) = found.transpose()? else { return Ok(None) };
        let graded = report.graded_run(run);
        let mut versions = Vec::new();
        if is_corrected || (report.had_outcome && report.answer.is_none()) {
            let searched = if report.had_outcome { usize::MAX } else { RECENT_ATTEMPTS };
            versions = stored_versions(self.ingest.store(), bank, &graded, searched);
        }
        if versions.iter().all(|(_, stored)| stored.steps.len() < graded.steps.len()) {
            versions.push((archive::run_in_bank(bank, &graded.digest()), graded.clone()));
        }
        Ok(Some(Stored { versions, graded, dialogue, name, listing }))
    }

    /// Whether a bank makes examples or precedents of its runs' answers.
    fn keeps_answers(&self, bank: &BankId) -> bool {
        self.ingest.library().has_examples(bank) || self.ingest.library().keeps_cases(bank)
    }

    /// The earlier ends of a conversation that may have made examples. Usually that is only the previous one, which
    /// saves reading every run with the same first prompt.
    fn ends_with_examples(&self, bank: &BankId, key: &RunKey, run: &Run) -> Vec<RunDigest> {
        if let Some(digest) = self.ingest.usage().ended.digest_of(key)
            && (!self.ingest.library().has_examples(bank)
                || !self.ingest.examples().of_run(&digest).examples.is_empty())
        {
            return vec![digest];
        }
        stored_versions(self.ingest.store(), bank, run, usize::MAX).into_iter().map(|(digest, _)| digest).collect()
    }

    fn close(&self, id: &str) -> ApiResult<()> {
        self.counters.save_final_counts(id)?;
        // A step that came during the extraction keeps it open.
        self.run_log.with(id, |file| {
            let is_learned = file.session().unlearned == 0;
            Ok(file.set_ended(is_learned)?)
        })
    }

    /// Deletes a conversation without learning from it.
    pub fn delete_run(&self, id: &str) -> ApiResult<()> {
        self.run_log.learning(id, || self.lesson_writer.erase_conversation(id).and_then(|()| self.delete(id)))
    }

    fn delete(&self, id: &str) -> ApiResult<()> {
        self.episodes.erase_conversation(id)?;
        logged("keep the steps of an expired run for its jobs", self.lesson_writer.expire_conversation(id));
        logged("count a conversation", self.counters.save_final_counts(id));
        self.run_log.delete(id)
    }
}

impl Stored {
    /// The longest version, with the grade.
    fn latest(&self) -> Option<(RunDigest, Run)> {
        let (digest, run) = self.versions.last()?;
        Some((*digest, Run { outcome: self.graded.outcome.clone(), ..run.clone() }))
    }
}
