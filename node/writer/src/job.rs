//! The job of any reflection: chooses its runs and lessons, asks, and commits. Its [`Mode`] decides what differs.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{ApiResult, ErrorCode};
use folklore_banks::BlockingPool;
use folklore_config::private_files as files;
use folklore_model_jobs::{Completion, JobMaterial, LoadedJob, ModelCalls, ModelError, PromptBudget, Transcript, Work};
use folklore_privacy::{Caller, RunMemo, RunPolicy};
use folklore_protocol::{BankId, LessonId};
use folklore_run_log::{CaseGrade, CaseSource, Episode, EpisodeState, Inquiry};
use folklore_stats::AgentKey;
use folklore_store::{
    catalogue::RemoteHits,
    storage::jobs::{JobId, Settings},
};
use folklore_workspace::project;
use futures::future::BoxFuture;

use super::{
    LessonWriter, asking,
    commit::{Committer, EffectLog},
    followed::Followed,
    input::JobInput,
    modes::{self, Mode},
    reflection::{Answered, Reflection},
    support,
};

struct ReflectionJob {
    lesson_writer: LessonWriter,
    pool: BlockingPool,
    subject: JobMaterial,
    work: Work,
    /// `None` if the job has become pointless.
    question: Option<(Reflection, Arc<Committer>)>,
    answer: Option<Answered>,
}

impl LoadedJob for ReflectionJob {
    fn has_question(&self) -> bool {
        self.question.is_some()
    }

    fn agent(&self) -> Option<AgentKey> {
        let (reflection, _) = self.question.as_ref()?;
        let source = &reflection.input.source;
        Some(AgentKey { project: project::main_name(&source.projects), work: source.work.first().cloned() })
    }

    fn ask<'a>(&'a mut self, calls: &'a ModelCalls<'_>) -> BoxFuture<'a, Result<(), ModelError>> {
        Box::pin(async move {
            if let Some((reflection, committer)) = &self.question {
                self.answer = Some(asking::ask(reflection, calls, committer, &self.pool).await?);
            }
            Ok(())
        })
    }

    /// Commits nothing if the job was dropped while the model was answering, or if what it has read is outdated.
    fn commit(&self, id: &JobId) -> ApiResult<Completion> {
        let Self { lesson_writer, subject, .. } = self;
        let _committing = lesson_writer.committing();
        let answer = self.answer.as_ref();
        let answered = answer.zip(self.question.as_ref().map(|(_, committer)| committer));
        let answered = answered.map(|(it, committer)| (it, committer, committer.followed(&it.shown.input)));
        if let Some((answer, committer, _)) = &answered
            && lesson_writer.is_outdated(answer, committer)?
        {
            return Ok(Completion::Requeue);
        }
        let rest = lesson_writer.rest_of_history(id, subject, answer);
        let rest = rest.or_else(|| lesson_writer.rest_of_relearning(id, subject, answer?));
        let mut is_applied = false;
        let completion = lesson_writer.finish_job(id, subject, self.work.bank, rest, || {
            let written = match &answered {
                Some((answer, committer, followed)) => lesson_writer.apply(answer, committer, followed)?,
                None => Vec::new(),
            };
            if let JobMaterial::Episode(id) = subject
                && let Some(episode) = lesson_writer.open_episode(id)?
            {
                lesson_writer.episodes.close(episode, written.first().copied())?;
            }
            is_applied = true;
            Ok(())
        })?;
        if let Some(answer) = answer
            && is_applied
            && completion == Completion::Done
        {
            lesson_writer.queue.drop_shared(&answer.shown.input)?;
        }
        Ok(completion)
    }

    /// A job without a usable answer stands for all runs of its call, whose own jobs would repeat that call. They stay
    /// unread.
    fn give_up(&self, error: &ModelError) -> String {
        if let (ModelError::NoLesson(_), Some((reflection, _))) = (error, &self.question)
            && let Some((_, shown)) = reflection.fit(PromptBudget::of_bytes(self.work.prompt_bytes as usize))
            && let Err(error) = self.lesson_writer.queue.drop_shared(&shown.input)
        {
            tracing::warn!(%error, "cannot drop the jobs that have shared a failed call");
        }
        if let Some((reflection, _)) = &self.question
            && let Err(error) = self.lesson_writer.settle_failure(&self.subject, reflection, error)
        {
            tracing::warn!(%error, "cannot list the feedback of a failed job");
        }
        error.to_string()
    }
}

impl LessonWriter {
    /// How long a job should still wait, so that a burst of runs shares its call.
    pub(crate) fn delay(&self, subject: &JobMaterial) -> ApiResult<Duration> {
        let JobMaterial::Input(id) = subject else { return Ok(Duration::ZERO) };
        let input = self.queue.read(id)?;
        Ok(self.mode_of(&input).runs.delay(&self.intake.evidence.lock(), &input))
    }

    pub(crate) fn load(&self, subject: JobMaterial, work: Work, pool: BlockingPool) -> ApiResult<Box<dyn LoadedJob>> {
        let erasing = self.erasing.read();
        let loaded_at = Instant::now();
        let mut input = match &subject {
            JobMaterial::Input(id) => Some(self.queue.read(id)?),
            JobMaterial::Episode(id) => self.open_episode(id)?.map(input_of_episode),
            JobMaterial::Replies(_) => None,
        };
        if let Some(read) = &input
            && self.has_undone_grade(read)?
        {
            input = None;
        }
        if let Some(input) = &input
            && let Some(test) = self.load_test(input, &subject)?
        {
            return Ok(Box::new(test));
        }
        let filled = input.map(|input| self.choose_runs(input)).transpose()?.flatten();
        drop(erasing);
        let question = filled.map(|(mode, input)| self.choose_lessons(mode, input, loaded_at)).transpose()?;
        Ok(Box::new(ReflectionJob { lesson_writer: self.clone(), pool, subject, work, question, answer: None }))
    }

    /// `None` if the job has nothing left to read.
    fn choose_runs(&self, mut input: JobInput) -> ApiResult<Option<(&'static Mode, JobInput)>> {
        if let Some(Inquiry::Verification { lessons }) = &mut input.source.inquiry {
            *lessons = self.known.latest_of_others(&input.source.bank, lessons);
            if lessons.is_empty() {
                return Ok(None);
            }
        }
        let mode = self.mode_of(&input);
        if !mode.runs.fill_window(&self.intake.evidence.lock(), &mut input)? {
            return Ok(None);
        }
        let has_subject = match input.source.inquiry {
            _ if input.has_run() => true,
            Some(Inquiry::Merge { .. }) => self.known.has_open_pair(&input.source),
            Some(Inquiry::History { .. } | Inquiry::Relearning(_)) => input.new_runs().next().is_some(),
            _ => !input.job.others.is_empty(),
        };
        Ok(has_subject.then_some((mode, input)))
    }

    fn choose_lessons(
        &self,
        mode: &Mode,
        input: JobInput,
        loaded_at: Instant,
    ) -> ApiResult<(Reflection, Arc<Committer>)> {
        let committer = self.committer(mode);
        let mut input = self.with_labels(support::with_earlier_lessons(&self.ingest, input)?);
        committer.note_redaction(&mut input);
        self.known.note_routines(&mut input);
        let known = self.known.with_holders(mode.lessons, &input);
        let removed = mode.lessons.removed(&self.known, &input)?;
        let Mode { prompts, checks, .. } = *mode;
        let reflection =
            self.with_feedback_context(Reflection { prompts, checks, input, known, removed, loaded_at })?;
        Ok((reflection, Arc::new(committer)))
    }

    /// The reflection on one input by itself, for a dry run. It asks no other node.
    pub fn preview(&self, mut input: JobInput) -> Reflection {
        let mode = self.mode_of(&input);
        self.committer(mode).note_redaction(&mut input);
        self.known.note_routines(&mut input);
        let known = self.known.choose(mode.lessons, &input, &RemoteHits::default());
        let removed = mode.lessons.removed(&self.known, &input).unwrap_or_else(|error| {
            tracing::warn!(%error, "the preview lacks the rules that people have removed");
            Vec::new()
        });
        let Mode { prompts, checks, .. } = *mode;
        Reflection { prompts, checks, input, known, removed, loaded_at: Instant::now() }
    }

    fn mode_of(&self, input: &JobInput) -> &'static Mode {
        modes::of_job(&self.queue.induction, input)
    }

    fn committer(&self, mode: &Mode) -> Committer {
        let Self { ingest, queue, known, .. } = self.clone();
        let teacher = known.teacher.clone();
        Committer {
            mode: mode.commits,
            ingest,
            teacher,
            queue,
            known,
            memo: RunMemo::default(),
            effects: EffectLog::default(),
        }
    }

    fn is_outdated(&self, answer: &Answered, committer: &Committer) -> ApiResult<bool> {
        let shown = &answer.shown;
        let has_revoked_run = self.intake.evidence.lock().has_revoked(&shown.input, shown.loaded_at);
        Ok(has_revoked_run || committer.mode.is_outdated(&self.known, answer) || self.has_undone_grade(&shown.input)?)
    }

    /// Returns the lessons that were written.
    fn apply(&self, answer: &Answered, committer: &Committer, followed: &Followed) -> ApiResult<Vec<LessonId>> {
        let input = &answer.shown.input;
        let applied = committer.apply(answer, followed)?;
        self.settle(answer, committer, &applied)?;
        let written = applied.written;
        if !written.is_empty() && input.is_sample() {
            input.source.sampled_kinds.iter().for_each(|kinds| self.intake.sample.note_lesson(kinds));
        }
        let mut evidence = self.intake.evidence.lock();
        let keys = evidence.note_read(input);
        let runs = input.new_runs().map(|run| run.id).chain([input.source.id()]);
        let readings = runs.map(|run| (super::ledger::read(&run), 1));
        self.queue.update(input.source.bank, keys.into_iter().map(|key| (key, 0)).chain(readings))?;
        Ok(written)
    }

    /// Has `apply` store a job's results, unless the job was dropped, and then removes the job. With a `rest`, the job
    /// goes on with that input instead. `apply` must be safe to repeat.
    pub(crate) fn finish_job(
        &self,
        job: &JobId,
        subject: &JobMaterial,
        bank: BankId,
        rest: Option<JobInput>,
        apply: impl FnOnce() -> ApiResult<()>,
    ) -> ApiResult<Completion> {
        let commit = |mut settings: Settings| {
            apply()?;
            settings.push(self.queue.induction.spending());
            self.queue.write(bank, &settings)
        };
        let committed = match &rest {
            Some(_) => commit(Settings::new()),
            None => self.queue.induction.jobs.done(job, commit).map(drop),
        };
        match committed {
            Err(error) if matches!(error.code, ErrorCode::BadRequest | ErrorCode::Refused) => {
                return Ok(Completion::Fail(error.message));
            }
            committed => committed?,
        }
        if let JobMaterial::Input(id) = subject {
            if let Some(rest) = rest {
                files::replace_json(&self.queue.path(id), &rest)?;
                return Ok(Completion::Requeue);
            }
            files::remove(&self.queue.path(id))?;
        }
        Ok(Completion::Done)
    }

    /// Unmasks the labels in the corrections and in the agent's answers. What a user calls a password stays masked.
    pub(crate) fn with_labels(&self, mut input: JobInput) -> JobInput {
        let JobInput { source, grade, transcript, job, .. } = &mut input;
        let others = job.others.iter_mut().map(|run| (&mut run.grade, &mut run.transcript));
        for (grade, transcript) in others.chain([(grade, transcript)]) {
            let remarks = grade.correction.iter_mut().flat_map(|it| it.earlier.iter_mut().chain([&mut it.latest]));
            let corrections = remarks.flat_map(|remark| [&mut remark.text, &mut remark.reason]);
            let answers = transcript.steps.iter_mut().filter(|step| !step.is_call()).map(|step| &mut step.action);
            self.ingest.redaction().restore_labels(&source.bank, corrections.chain(&mut grade.expected).chain(answers));
        }
        self.ingest.redaction().restore_labels(&source.bank, std::iter::once(&mut source.instructions));
        input
    }

    fn open_episode(&self, id: &str) -> ApiResult<Option<Episode>> {
        match self.episodes.find(id) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?).filter(|episode| episode.state == EpisodeState::Open)),
        }
    }
}

/// Earlier releases queued a job for each episode. Such a job reflects on the episode's steps.
fn input_of_episode(episode: Episode) -> JobInput {
    let has_caller = RunPolicy::caller(false, &episode.agent, &episode.steps) != Caller::Team;
    let policy = RunPolicy::of_conversation(episode.projects, false, has_caller);
    let source = CaseSource {
        // An episode does not say who its user was.
        is_unattended: true,
        drops_personal: true,
        ..CaseSource::new(episode.conversation, episode.agent, episode.bank, policy, episode.at_ms)
    };
    JobInput::new(source, CaseGrade::default(), Transcript { steps: episode.steps, ..Transcript::default() })
}
