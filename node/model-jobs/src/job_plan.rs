//! Decides which model jobs a run gets. Every route asks [`plan_jobs`], and only queues what it returns.

#[cfg(test)]
mod tests;

use folklore_api::Ask;
use folklore_fixes::tags::{PRIVATE_TAG, Tags};
use folklore_privacy::{RunKind, Strictness};
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_store::run::Run;

use crate::{
    induction::trace,
    worker::{InductionPlan, Work},
};

/// The models that may read a run.
#[derive(Debug, Clone, Default)]
pub struct Models {
    pub induction: Option<InductionPlan>,
    pub reflection: Option<InductionPlan>,
    /// The request has named the model, in place of the configured ones.
    pub is_requested: bool,
}

impl Models {
    pub fn requested(model: &InductionPlan) -> Self {
        Self { induction: Some(model.clone()), reflection: Some(model.clone()), is_requested: true }
    }

    /// Whether a run gets one reflection at most, and most routine runs get none. A requested model reads every run.
    pub fn samples(&self) -> bool {
        self.reflection.is_some() && !self.is_requested
    }

    /// The model that writes from corrections and verdicts.
    pub fn author(&self) -> Option<&InductionPlan> {
        self.induction.as_ref().or(self.reflection.as_ref())
    }
}

/// What a run's jobs depend on.
#[derive(Debug, Clone, Copy, Default)]
pub struct RunFacts {
    /// `None` and `Unknown` both mean that it has no grade.
    pub outcome: Option<Outcome>,
    /// It came from hooks, the gateway or OTLP. Any other run was recorded or imported.
    pub is_conversation: bool,
    pub is_corrected: bool,
    /// Its grade has come after its end.
    pub is_late: bool,
    /// It was stored with another grade before.
    pub is_regraded: bool,
    /// It has ended here, outside the control group, in a bank whose trials would judge a guess.
    pub is_under_trials: bool,
    /// Its last model call has failed, so its grade says nothing about its work.
    pub is_unanswered: bool,
    /// It was given its site's exception to a shared rule, so no shared lesson may be learned from it.
    pub follows_exception: bool,
    pub has_project: bool,
    pub has_steps: bool,
    /// It is a stored run that has worked in several projects.
    pub is_private: bool,
    pub is_reasoning_trace: bool,
}

impl RunFacts {
    /// What a recorded or imported run shows by itself.
    pub fn of(run: &Run) -> Self {
        Self {
            outcome: Some(run.outcome.status.into()),
            has_project: run.tags.has_project(),
            has_steps: !run.steps.is_empty(),
            is_private: run.tags.has(PRIVATE_TAG),
            is_reasoning_trace: trace::is_trace(run),
            ..Self::default()
        }
    }

    pub fn is_graded(&self) -> bool {
        self.outcome.is_some_and(|outcome| outcome != Outcome::Unknown)
    }
}

/// Why a model reads a run beside its project's lessons.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReflectionKind {
    Correction,
    Guess,
    Routine,
    /// One reflection in place of all routine jobs, if the run is of interest.
    Selective,
}

#[derive(Debug, Clone, Default)]
pub struct JobPlan {
    pub reflection: Option<(ReflectionKind, InductionPlan)>,
    /// The induction jobs about the stored run.
    pub inductions: Vec<(Ask, InductionPlan)>,
    /// No model induces lessons, so the extractor learns from the grade.
    pub extracts: bool,
    /// The run is contrasted with the other runs of its task.
    pub contrasts: bool,
    /// A graded run may be kept as evidence, and read together with others.
    pub keeps_evidence: bool,
    /// The writer must not read the run. Its case is taken only so that its rejections and complaints are listed.
    pub only_lists_feedback: bool,
}

impl JobPlan {
    /// For a grade that an import brings for a run that it has stored and planned already.
    pub fn of_imported_grade(model: &InductionPlan, is_corrected: bool) -> Self {
        let kind = if is_corrected { ReflectionKind::Correction } else { ReflectionKind::Selective };
        Self { reflection: Some((kind, model.clone())), keeps_evidence: true, ..Self::default() }
    }

    /// For a run that was given its site's exception. `model` only searches its users' replies for complaints.
    pub fn of_exception(model: &InductionPlan) -> Self {
        let reflection = Some((ReflectionKind::Routine, model.clone()));
        Self { reflection, only_lists_feedback: true, ..Self::default() }
    }

    /// For a run that turns out to be stored with another grade. Induction has read it then.
    pub fn without_inductions(&self) -> Self {
        Self { inductions: Vec::new(), ..self.clone() }
    }

    /// The induction jobs for the run that is stored under `digest`.
    pub fn works(&self, bank: BankId, digest: RunDigest) -> impl Iterator<Item = Work> {
        self.inductions.iter().map(move |(ask, model)| model.work(bank, *ask, vec![digest]))
    }

    /// Whether the reflection takes the place of the routine jobs.
    pub fn replaces_routine(&self) -> bool {
        matches!(
            self.reflection,
            Some((ReflectionKind::Correction | ReflectionKind::Guess | ReflectionKind::Selective, _))
        )
    }
}

/// Plans the jobs of a run. The queues drop those that were done before.
pub fn plan_jobs(run: &RunFacts, models: &Models) -> JobPlan {
    if run.follows_exception {
        return models.reflection.as_ref().or(models.author()).map(JobPlan::of_exception).unwrap_or_default();
    }
    let is_corrected = run.is_corrected && models.author().is_some();
    if run.is_unanswered && !is_corrected {
        let reflection = models.reflection.clone().map(|model| (ReflectionKind::Routine, model));
        return JobPlan { reflection: reflection.filter(|_| run.has_steps), ..JobPlan::default() };
    }
    let extracts = run.is_graded() && models.induction.is_none() && !is_corrected;
    let contrasts = extracts || (run.is_graded() && !run.is_conversation && !run.is_late);
    let mut plan = JobPlan { extracts, contrasts, keeps_evidence: models.samples(), ..JobPlan::default() };

    if is_corrected || (run.outcome == Some(Outcome::Failure) && run.is_under_trials && !run.is_private) {
        let kind = if is_corrected { ReflectionKind::Correction } else { ReflectionKind::Guess };
        plan.reflection = models.author().map(|model| (kind, model.clone()));
        return plan;
    }
    if let Some(model) = &models.induction
        && !run.is_regraded
    {
        plan.inductions = asks(run, model, models.is_requested).into_iter().map(|ask| (ask, model.clone())).collect();
    }
    let may_reflect = !run.is_reasoning_trace && !run.is_private;
    let is_judged = !run.is_graded() && !plan.inductions.is_empty();
    if models.samples() && may_reflect && !is_judged {
        // Only a reflection is shown the existing lessons, so only it can tell that a run teaches nothing new.
        plan.inductions.retain(|(ask, _)| *ask != Ask::Lessons);
        plan.reflection = models.reflection.clone().map(|model| (ReflectionKind::Selective, model));
        return plan;
    }
    // Induction reads the whole run too, so a further call pays only if there is a project to keep lessons for.
    if may_reflect && !run.is_regraded && (run.has_project || plan.inductions.is_empty()) {
        plan.reflection = models.reflection.clone().map(|model| (ReflectionKind::Routine, model));
    }
    plan
}

fn asks(run: &RunFacts, model: &InductionPlan, is_requested: bool) -> Vec<Ask> {
    let has_passed = run.outcome == Some(Outcome::Success);
    if run.is_reasoning_trace {
        return if has_passed || !run.is_graded() { vec![Ask::Procedures] } else { Vec::new() };
    }
    // A conversation is judged only on request, and one that has only an answer is not worth the two calls.
    let is_judged = model.judge && (!run.is_conversation || (is_requested && run.has_steps));
    let mut asks = Vec::new();
    if run.is_graded() || is_judged {
        asks.push(Ask::Lessons);
    }
    if has_passed && model.procedures && !run.is_conversation {
        asks.push(Ask::Procedures);
    }
    asks
}

/// Whether induction gets a second call to reword a lesson that has a caller's data. Otherwise the lesson waits for a
/// person. A bank that has the rule of earlier releases pays for that call only where they did.
pub fn rewords_callers_data(runs: &[Run], strictness: Strictness) -> bool {
    strictness != Strictness::CustomerData || runs.iter().any(|run| RunKind::of_agent(&run.agent) == RunKind::Gateway)
}
