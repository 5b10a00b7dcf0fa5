//! Connects the model worker to reflection: loads what a job reads, and commits the writer's answer.

use std::time::{Duration, Instant};

use folklore_protocol::LessonId;
use folklore_store::jobs::{JobId, Settings};

use super::{
    Reflections,
    digest::Digest,
    grade::CaseGrade,
    job_context::ShownRun,
    rule_test::{RuleTest, Scores},
    source::{Inquiry, Source},
    support,
    transcript::Transcript,
    writer::{Answered, Operation, Reflection},
};
use crate::{
    api::{Answer, ErrorCode},
    config::private_files as files,
    learning::{
        episodes::{Episode, State},
        induction::{
            Subject,
            worker::{Completion, ReflectionOutput},
        },
    },
    privacy::{run_policy::RunPolicy, sanitize::Caller},
};

/// What a job asks the model.
pub(crate) enum JobQuestion {
    Reflection(Box<Reflection>),
    Test(Box<RuleTest>),
}

/// The checked answer to a [`JobQuestion`].
#[derive(Clone)]
pub(crate) enum JobAnswer {
    Reflection(Box<Answered>),
    Test(Box<Scores>),
}

impl Reflections {
    /// How long a job should still wait, so that a burst of grades shares its call.
    pub fn delay(&self, subject: &Subject) -> Answer<Duration> {
        match subject {
            Subject::Digest(id) if self.writes_rules() => {
                let digest = self.queue.read(id)?;
                Ok(self.intake.evidence.lock().rest_of_burst(&digest))
            }
            _ => Ok(Duration::ZERO),
        }
    }

    /// What a job asks. `None` if it has become pointless.
    pub fn load(&self, subject: &Subject) -> Answer<Option<JobQuestion>> {
        let erasing = self.erasing.read();
        let loaded_at = Instant::now();
        let digest = match subject {
            Subject::Digest(id) => Some(self.queue.read(id)?),
            Subject::Episode(id) => self.open_episode(id)?.map(digest_of_episode),
        };
        let Some(mut digest) = digest else { return Ok(None) };
        if self.has_undone_grade(&digest)? {
            return Ok(None);
        }
        if let Some(held_out) = digest.source.cases_to_test().cloned() {
            return Ok(self.load_test(digest, &held_out)?.map(|test| JobQuestion::Test(Box::new(test))));
        }
        if let Some(Inquiry::Verification { lessons }) = &mut digest.source.inquiry {
            *lessons = self.known.latest_of_others(&digest.source.bank, lessons);
            if lessons.is_empty() {
                return Ok(None);
            }
        }
        self.intake.evidence.lock().fill_window(&mut digest)?;
        drop(erasing);
        let mut digest = self.with_labels(support::with_earlier_lessons(&self.ingest, digest)?);
        support::note_attempts_lessons(&self.ingest, &mut digest);
        digest.job.judges_words = self.committer.removes_only_identifiers(&digest.source);
        digest.job.task_wording = self.committer.task_wording(&digest);
        if digest.job.writes_rules && digest.new_grades().len() > 1 {
            // A report is about one conversation.
            digest.source.unreported.clear();
        }
        let source = &digest.source;
        let has_subject = match source.inquiry {
            Some(Inquiry::Merge { .. }) => self.known.has_open_pair(source),
            Some(Inquiry::History { .. } | Inquiry::Relearning(_)) => {
                digest.job.others.iter().any(|run| !run.place.is_earlier)
            }
            _ => !digest.job.others.is_empty(),
        };
        if !digest.has_run() && (!digest.job.writes_rules || !has_subject) {
            return Ok(None);
        }
        let known = self.known.with_holders(&digest);
        let reflection = Reflection { known, removed: self.known.removed(&digest)?, digest, loaded_at };
        Ok(Some(JobQuestion::Reflection(Box::new(reflection))))
    }

    /// The reflection on one digest by itself, for a dry run.
    pub fn preview(&self, mut digest: Digest) -> Reflection {
        digest.job.judges_words = self.committer.removes_only_identifiers(&digest.source);
        digest.job.task_wording = self.committer.task_wording(&digest);
        let removed = self.known.removed(&digest).unwrap_or_else(|error| {
            tracing::warn!(%error, "the preview lacks the rules that people have removed");
            Vec::new()
        });
        Reflection { known: self.known.stored(&digest), removed, digest, loaded_at: Instant::now() }
    }

    /// Commits nothing if the job was dropped while the model was answering, or if what it has read is outdated.
    ///
    /// The operations are committed before the job is removed. Each can be repeated without counting twice.
    pub fn complete(&self, job: &JobId, output: &ReflectionOutput<JobAnswer>) -> Answer<Completion> {
        // An undo must find either the job or its lessons.
        let _running = self.ingest.imports.running.read();
        let _erasing = self.erasing.read();
        let answer = match &output.answer {
            Some(JobAnswer::Reflection(answer)) => Some(&**answer),
            _ => None,
        };
        if let Some(answer) = answer
            && (self.is_outdated(answer) || self.has_undone_grade(&answer.shown.digest)?)
        {
            return Ok(Completion::Requeue);
        }
        let commit = |mut settings: Settings| -> Answer<()> {
            let written = answer.map_or(Ok(Vec::new()), |answer| self.apply(answer))?;
            if let Some(JobAnswer::Test(scores)) = &output.answer {
                self.count_test(scores)?;
            }
            if let Subject::Episode(id) = &output.subject
                && let Some(episode) = self.open_episode(id)?
            {
                self.episodes.close(episode, written.first().copied())?;
            }
            settings.push(self.queue.induction.spending());
            self.queue.write(output.bank, &settings)
        };
        let rest = self.rest_of_history(job, &output.subject, answer);
        let rest = rest.or_else(|| self.rest_of_relearning(job, &output.subject, answer?));
        let committed = match &rest {
            Some(_) => commit(Settings::new()).map(Some),
            None => self.queue.induction.jobs.done(job, commit),
        };
        let committed = match committed {
            Err(error) if matches!(error.code, ErrorCode::BadRequest | ErrorCode::Refused) => {
                return Ok(Completion::Fail(error.message));
            }
            committed => committed?,
        };
        if let Subject::Digest(id) = &output.subject {
            if let Some(rest) = rest {
                files::replace_json(&self.queue.path(id), &rest)?;
                return Ok(Completion::Requeue);
            }
            files::remove(&self.queue.path(id))?;
        }
        if let (Some(()), Some(answer)) = (committed, answer) {
            self.queue.drop_shared(&answer.shown.digest)?;
        }
        Ok(Completion::Done)
    }

    /// What a job about imported cases goes on with: those that the model's context had no room for, or else the test
    /// of the rules, if it is the last job. `None` if there is nothing, or if the job was dropped.
    fn rest_of_history(&self, job: &JobId, subject: &Subject, answer: Option<&Answered>) -> Option<Digest> {
        let Subject::Digest(id) = subject else { return None };
        if answer.is_some_and(|it| !it.shown.digest.source.is_history()) {
            return None;
        }
        let mut rest = self.queue.read(id).ok()?;
        let Some(Inquiry::History { runs, .. }) = &mut rest.source.inquiry else { return None };
        let is_dropped = self.queue.induction.jobs.list().iter().all(|(other, _)| other.id() != *job);
        if runs.is_empty() || is_dropped {
            return None;
        }
        match answer {
            Some(answer) => runs.retain(|id| answer.shown.digest.job.others.iter().all(|run| run.id != *id)),
            None => runs.clear(),
        }
        if !runs.is_empty() {
            return Some(rest);
        }
        let held_out = rest.source.held_out()?;
        if self.queue.has_open_job(job, |other| other.source.held_out() == Some(held_out)) { None } else { Some(rest) }
    }

    /// Lets a job that fails stand for all runs of its call, whose own jobs would repeat that call. They stay unread.
    pub fn fail_together(&self, reflection: &Reflection, prompt_bytes: usize) -> Answer<()> {
        let shown = reflection.fit(prompt_bytes, u64::MAX);
        shown.map_or(Ok(()), |(_, shown)| self.queue.drop_shared(&shown.digest))
    }

    /// Sets aside the grades behind the changes that people have undone or refused, as far as this node has heard.
    pub fn follow_restorations(&self) -> Answer<()> {
        if self.writes_rules() {
            let restorations = self.known.lineage.restorations_with_lost(self.ingest.library())?;
            for restoration in restorations.iter().filter(|it| !it.only_overrules(&restorations)) {
                let mut evidence = self.intake.evidence.lock();
                self.queue.update(restoration.bank, evidence.set_aside(restoration)?)?;
            }
            self.follow_removals()?;
        }
        Ok(())
    }

    /// A restoration or a removal may have arrived a moment ago, so a job cannot rely on the periodic scan.
    fn has_undone_grade(&self, digest: &Digest) -> Answer<bool> {
        self.follow_restorations()?;
        let evidence = self.intake.evidence.lock();
        let is_set_aside = |run: &ShownRun| {
            evidence.is_set_aside(&run.id, run.grade.graded_ms)
                || evidence.is_import_set_aside(run.import_stamp_ms, &digest.source)
        };
        Ok(evidence.is_set_aside(&digest.source.id(), digest.grade.graded_ms)
            || digest.job.others.iter().any(is_set_aside))
    }

    fn is_outdated(&self, Answered { shown, operations, .. }: &Answered) -> bool {
        let digest = &shown.digest;
        let changed = operations.iter().filter(|it| match it {
            Operation::Write(note) => !note.disagrees,
            other => matches!(other, Operation::Retire(_)),
        });
        let has_lost_lesson = || {
            changed.flat_map(Operation::subjects).any(|id| !self.known.is_open_to_change(&digest.source.bank, id))
                || shown.known.iter().any(|known| self.ingest.store().is_forgotten(&known.id))
                || shown.removed.iter().any(|removed| self.ingest.store().is_forgotten(&removed.id))
        };
        self.intake.evidence.lock().has_revoked(digest, shown.loaded_at)
            || (digest.job.writes_rules && has_lost_lesson())
    }

    /// Returns the lessons that were written.
    fn apply(&self, answer: &Answered) -> Answer<Vec<LessonId>> {
        let digest = &answer.shown.digest;
        let written = self.committer.apply(answer)?;
        if !written.is_empty() && digest.is_sample() {
            digest.source.sampled_kinds.iter().for_each(|kinds| self.intake.sample.note_lesson(kinds));
        }
        let mut evidence = self.intake.evidence.lock();
        let keys = evidence.note_read(digest);
        self.queue.update(digest.source.bank, keys.into_iter().map(|key| (key, 0)))?;
        Ok(written)
    }

    /// Unmasks the labels in the corrections and in the agent's answers. What a user calls a password stays masked.
    pub(super) fn with_labels(&self, mut digest: Digest) -> Digest {
        let Digest { source, grade, transcript, job } = &mut digest;
        let others = job.others.iter_mut().map(|run| (&mut run.grade, &mut run.transcript));
        for (grade, transcript) in others.chain([(grade, transcript)]) {
            let remarks = grade.correction.iter_mut().flat_map(|it| it.earlier.iter_mut().chain([&mut it.latest]));
            let corrections = remarks.flat_map(|remark| [&mut remark.text, &mut remark.reason]);
            let answers = transcript.steps.iter_mut().filter(|step| !step.is_call()).map(|step| &mut step.action);
            self.ingest.restore_labels(&source.bank, corrections.chain(&mut grade.expected).chain(answers));
        }
        self.ingest.restore_labels(&source.bank, std::iter::once(&mut source.instructions));
        digest
    }

    fn open_episode(&self, id: &str) -> Answer<Option<Episode>> {
        match self.episodes.find(id) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?).filter(|episode| episode.state == State::Open)),
        }
    }
}

/// Earlier releases queued a job for each episode. Such a job reflects on the episode's steps.
fn digest_of_episode(episode: Episode) -> Digest {
    let has_caller = RunPolicy::caller(false, &episode.agent, &episode.steps) != Caller::Team;
    let policy = RunPolicy::of_conversation(episode.projects, false, has_caller);
    let source = Source {
        // An episode does not say who its user was.
        is_unattended: true,
        drops_personal: true,
        ..Source::new(episode.conversation, episode.agent, episode.bank, policy, episode.at_ms)
    };
    Digest::new(source, CaseGrade::default(), Transcript { steps: episode.steps, ..Transcript::default() })
}
