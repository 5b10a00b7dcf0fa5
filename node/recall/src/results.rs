//! What the members' results mean for the lessons that agents get: which are stopped, and which a trial withholds.
//!
//! The rule is in [`folklore_protocol::results`]. It reads the bank's records alone, so a node's own runs count only
//! once they are published.

pub mod wording;

use std::collections::BTreeSet;

use folklore_api::{ApiResult, short_id};
use folklore_fixes::tags::{GUESS_TAG, ONE_SUBJECT_TAG, SAFETY_TAG, Tags};
use folklore_privacy::is_automatic;
use folklore_protocol::{
    BankId, Evidence, Lesson, LessonId, LessonKind, Standing,
    results::{Arm, Evaluation, is_withheld},
};
use folklore_scope::environment::environment_of;
use folklore_stats::{BankLesson, RunKey};
use folklore_store::{
    evidence_labels::{FROM_CONVERSATION, FROM_CORRECTION, FROM_PAST_CASES},
    lesson_class::Classified,
    storage::{
        bank::BankInfo,
        runs::log::{RunId, RunInfo},
    },
};

pub(crate) use super::result_index::BankView;
use super::{Candidate, Library, Selection, danger};

/// `induced_by` of a lesson that `tidy` merged or reworded. Its original may have been a person's. Stored too.
pub const TIDY_AUTHOR: &str = "tidy";

/// Whose agents a lesson may be kept from. That decides which pins protect it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Recipients {
    /// The curators' pins count, and this node's own.
    ThisNode,
    /// Only the curators' pins count.
    OtherNodes,
}

/// A run for which lessons are selected.
pub struct TrialRun<'a> {
    pub key: RunKey,
    /// The lessons that it has had. They can no longer be withheld.
    pub given: &'a [LessonId],
}

impl<'a> TrialRun<'a> {
    pub fn of(run: &'a RunInfo) -> Self {
        Self { key: Self::key(run.id, &run.bank, &run.agent, &run.tags), given: &run.given }
    }

    /// The key of a recorded run.
    pub fn key(id: RunId, bank: &BankId, agent: &str, tags: &[String]) -> RunKey {
        RunKey::new(&id.to_string(), bank, agent, tags.projects().next().map_or("", String::as_str))
    }
}

impl Library {
    /// Reads a bank's results.
    pub fn read_results<T: Default>(&self, bank: &BankId, read: impl FnOnce(BankView<'_>) -> T) -> ApiResult<T> {
        let Some((info, roster)) = self.bank_info(bank).zip(self.catalogue.roster(bank)) else {
            return Ok(T::default());
        };
        self.decisions.results(&self.store, &info, &roster, read)
    }

    /// What a bank's results say about a lesson. If they cannot be read, the lesson counts as untried.
    pub fn evaluation(&self, bank: &BankId, id: &LessonId) -> Evaluation {
        let evaluation = self.read_results(bank, |mut view| view.evaluation(id));
        evaluation.inspect_err(|error| tracing::warn!(%error, "cannot read a lesson's results")).unwrap_or_default()
    }

    /// The current lessons of a bank that hurt, have declined or are contested.
    pub fn troubled(&self, bank: &BankId) -> ApiResult<Vec<(LessonId, Evaluation)>> {
        let mut troubled = self.read_results(bank, |mut view| view.troubled())?;
        troubled.retain(|(id, _)| self.catalogue.standing(id, Some(bank)).is_some_and(|(.., it)| !it.withdrawn));
        Ok(troubled)
    }

    /// The lessons of a bank that its results have stopped.
    pub(crate) fn stopped(&self, bank: &BankId, recipients: Recipients) -> ApiResult<Vec<LessonId>> {
        let troubled = self.troubled(bank)?.into_iter().map(|(id, _)| id);
        Ok(troubled.filter(|id| self.is_stopped(bank, id, recipients)).collect())
    }

    /// Whether results have shown that a lesson hurts, so that the recipients do not get it.
    pub fn is_stopped(&self, bank: &BankId, id: &LessonId, recipients: Recipients) -> bool {
        self.evaluation(bank, id).is_stopped() && self.may_withhold(bank, id, recipients)
    }

    /// Like [`Self::is_stopped`] for this node's agents, whether or not the lesson is stored.
    pub fn stops(&self, candidate: &Candidate) -> bool {
        self.evaluation(&candidate.bank, &candidate.lesson.id()).is_stopped()
            && !self.is_exempt(candidate, Recipients::ThisNode)
    }

    /// Whether results may keep a stored lesson from the recipients.
    pub fn may_withhold(&self, bank: &BankId, id: &LessonId, recipients: Recipients) -> bool {
        let Some((.., standing)) = self.catalogue.standing(id, Some(bank)) else { return false };
        let Ok(Some(lesson)) = self.catalogue.lesson(id) else { return false };
        !self.is_exempt(&Candidate { lesson, bank: *bank, standing }, recipients)
    }

    /// Whether no trial and no stop may keep a lesson from the recipients.
    pub(crate) fn is_exempt(&self, Candidate { lesson, bank, standing }: &Candidate, recipients: Recipients) -> bool {
        !self.is_open_to_trials(lesson, standing) || self.is_pinned(bank, &lesson.id(), recipients)
    }

    /// Whether a bank may learn what this node's agents meet. Strangers can read a public bank, so that takes consent.
    pub fn may_reveal_runs(&self, bank: &BankId) -> bool {
        let is_public = self.bank_info(bank).is_some_and(|info| info.is_public());
        let is_owner = || self.catalogue.roster(bank).is_some_and(|roster| roster.owners().contains(&self.me));
        !is_public || self.shares_public_results || is_owner()
    }

    /// Whether this node tells a bank how its runs went.
    pub fn shares_results(&self, bank: &BankId) -> bool {
        let is_member =
            self.bank_info(bank).is_some() && self.catalogue.roster(bank).is_some() && !self.catalogue.has_left(bank);
        is_member && self.may_reveal_runs(bank) && self.catalogue.check_write(bank).is_ok()
    }

    /// Whether a bank has trials on, and this node's runs would count in them.
    pub fn runs_trials(&self, bank: &BankId) -> bool {
        let decisions = self.bank_info(bank).and_then(|info| self.decisions(&info).ok());
        decisions.is_some_and(|decisions| decisions.trials.is_on) && self.shares_results(bank)
    }

    /// Whether a run may count for a lesson, which takes that both are of one environment.
    pub fn may_count(&self, run: &RunKey, id: &LessonId) -> bool {
        self.is_of_environment(id, run.environment.as_deref())
    }

    /// A lesson that this node does not store is taken for production's.
    pub fn is_of_environment(&self, id: &LessonId, environment: Option<&str>) -> bool {
        let lesson = self.catalogue.lesson(id).ok().flatten();
        lesson.as_ref().and_then(|it| environment_of(&it.tags)) == environment
    }

    /// Enters a run in the trials of the lessons that were selected for it, and returns those that it is denied.
    ///
    /// The caller has checked that each may be withheld. If the ledger fails, nothing is.
    pub fn withhold(&self, run: &TrialRun<'_>, lessons: impl IntoIterator<Item = BankLesson>) -> BTreeSet<LessonId> {
        let mut draws = Vec::new();
        let is_new = |id: &LessonId| !run.given.contains(id) && self.may_count(&run.key, id);
        for (bank, id) in lessons.into_iter().filter(|(bank, id)| is_new(id) && self.runs_trials(bank)) {
            let is_denied = is_withheld(run.key.id.as_bytes(), &id, &self.evaluation(&bank, &id));
            draws.push(((bank, id), if is_denied { Arm::Withheld } else { Arm::Given }));
        }
        if draws.is_empty() {
            return BTreeSet::new();
        }
        let arms = self.ledger.enrol(&run.key, &draws);
        let arms = arms.inspect_err(|error| tracing::warn!(%error, "a run takes part in no trial")).unwrap_or_default();
        let denied = draws.into_iter().filter(|(lesson, _)| arms.get(lesson) == Some(&Arm::Withheld));
        denied.map(|((_, id), _)| id).collect()
    }

    /// Whether a model or the extractor wrote a lesson that is neither a person's word nor a warning about harm.
    fn is_open_to_trials(&self, lesson: &Lesson, standing: &Standing) -> bool {
        if may_be_persons_word(lesson, standing) {
            return false;
        }
        let is_marked = lesson.tags.iter().any(|tag| tag == SAFETY_TAG || danger::is_hold_tag(tag));
        !is_marked && !self.warnings.get_or_compute(lesson.id(), || danger::may_be_warning(&lesson.content))
    }

    /// A pin passes on to the later versions of its lesson. If the pins cannot be read, any lesson counts as pinned.
    pub fn is_pinned(&self, bank: &BankId, id: &LessonId, recipients: Recipients) -> bool {
        let leads_to_lesson = |pin: &LessonId| pin == id || self.catalogue.current_versions(bank, pin).contains(id);
        match self.pinned_lessons(bank, recipients) {
            Ok(pinned) => pinned.iter().any(leads_to_lesson),
            Err(error) => {
                tracing::warn!(%error, lesson = %id, "cannot read the pins, so the lesson counts as pinned");
                true
            }
        }
    }

    fn pinned_lessons(&self, bank: &BankId, recipients: Recipients) -> ApiResult<Vec<LessonId>> {
        let mut pinned = Vec::new();
        if let Some(info) = self.bank_info(bank) {
            pinned.extend(self.decisions(&info)?.pins.iter().map(|pin| pin.lesson));
        }
        if recipients == Recipients::ThisNode {
            pinned.extend(self.pins.all()?);
        }
        Ok(pinned)
    }

    pub fn bank_info(&self, bank: &BankId) -> Option<BankInfo> {
        self.store.banks().into_iter().find(|info| info.id == *bank)
    }
}

/// Whether a lesson's writer was told what is right, by a correction or by imported cases.
pub fn rests_on_right_answer(evidence: &Evidence) -> bool {
    [FROM_CORRECTION, FROM_PAST_CASES].contains(&evidence.judged_by.as_str())
}

/// Whether a person wrote a lesson, or a model may have recorded in it what a person said.
pub fn may_be_persons_word(lesson: &Lesson, standing: &Standing) -> bool {
    // A model's lesson from a grader's correction has the decision tag, but it is not a user's decision.
    let is_decision = lesson.class().is_decision() && !lesson.tags.has(ONE_SUBJECT_TAG);
    let may_be_users = |evidence: &Evidence| {
        !is_automatic(evidence)
            || evidence.induced_by == TIDY_AUTHOR
            || (evidence.judged_by == FROM_CONVERSATION && lesson.kind != LessonKind::Pitfall)
    };
    lesson.class().is_instruction() || is_decision || standing.evidence.iter().any(may_be_users)
}

impl Candidate {
    /// Whether a model drew the lesson from a run by itself, with no correction, verdict, error or warning behind it.
    pub(crate) fn is_ordinary(&self) -> bool {
        let tags = &self.lesson.tags;
        let is_reflected = |evidence: &Evidence| {
            is_automatic(evidence)
                && evidence.attempts > 0
                && evidence.induced_by != TIDY_AUTHOR
                && !rests_on_right_answer(evidence)
        };
        let is_marked = self.lesson.class().is_users_word()
            || tags.has(SAFETY_TAG)
            || tags.has(GUESS_TAG)
            || tags.errors().next().is_some();
        !is_marked && self.standing.evidence.iter().all(is_reflected)
    }
}

impl Selection {
    /// Tells the ledger which rules are unrelated to `run`, and which lessons have turned out to be on its subject.
    pub fn note_subjects(&self, library: &Library, run: &TrialRun<'_>) {
        let injected = self.injected.iter().map(|it| it.lesson.id());
        let (mut unrelated, mut related): (Vec<_>, Vec<_>) = injected.partition(|id| self.unrelated.contains(id));
        unrelated.retain(|id| !run.given.contains(id));
        related.extend(&self.found_again);
        if let Err(error) = library.ledger.note_subjects(&run.key, &unrelated, &related) {
            tracing::warn!(%error, "after a restart, a run's grade may count for rules on other subjects");
        }
    }

    /// Drops the lessons that a trial denies to `run`, and those that do not fit. Returns how many were denied.
    ///
    /// Only a lesson that fits enters its trial, so that the runs with and without it are alike.
    pub fn withhold(&mut self, library: &Library, run: &TrialRun<'_>, budget: usize) -> usize {
        let mut denied_earlier = Vec::new();
        if !self.unrelated.is_empty() {
            let denied = library.ledger.withheld(&run.key).into_iter().map(|(_, id)| id);
            denied_earlier.extend(denied.filter(|id| self.unrelated.contains(id)));
        }
        if self.in_trials.is_empty() && self.stopped.is_empty() && denied_earlier.is_empty() {
            return 0;
        }
        self.render_parts(budget);
        let in_trials = self.injected.iter().filter(|it| self.in_trials.contains(&it.lesson.id()));
        let mut withheld = library.withhold(run, in_trials.chain(&self.stopped).map(|it| (it.bank, it.lesson.id())));
        withheld.extend(denied_earlier);
        let selected = self.injected.len();
        self.injected.retain(|it| !withheld.contains(&it.lesson.id()));
        for label in withheld.iter().map(|id| format!(" [{}]", short_id(&id.to_string()))) {
            // A note must not name a lesson that the agent does not get.
            self.conflicts.retain(|_, note| {
                *note = note.replace(&label, "");
                note.contains(" [")
            });
        }
        selected - self.injected.len()
    }
}
