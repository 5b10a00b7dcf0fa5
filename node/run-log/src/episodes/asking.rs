//! Decides which errors are worth a request for a lesson, or for the revision of one.

use folklore_api::{ApiResult, Reason};
use folklore_fixes::{Analysis, CauseKind, Episode as Found, EpisodeEnd, Progress, ToolKind};
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, Verdict};
use folklore_scope::environment;
use folklore_stats::Recurrence;
use folklore_store::run::Step;

use super::{
    Episode, EpisodeState, Episodes, Request, StepContext, Watch,
    trial::{self, ToolCall},
};

/// The conversations that make an error a recurring one.
const RECURRING: u32 = 2;

/// What an episode shows about the fix of its error's lesson.
#[derive(Debug, PartialEq, Eq)]
enum FixResult {
    Worked,
    /// It could not be run, and another command cured the error.
    Blocked,
    /// A set-up command that the lesson does not name cured the error.
    Bypassed,
    Unknown,
}

impl Episodes {
    /// Stores the episodes that a step ended, and asks about the first that lacks a lesson.
    pub(super) fn ask_about_ended(
        &self,
        step_context: &StepContext<'_>,
        watch: &Watch,
        progress: &Progress,
        unasked: &mut dyn FnMut(&str, Reason),
    ) -> ApiResult<Option<Request>> {
        let mut request = None;
        for found in &progress.episodes {
            let project = step_context.project();
            let error = found.cause.id();
            let revises = match self.needs_lesson(step_context, watch, found) {
                Ok(revises) => revises,
                Err(reason) => {
                    unasked(error, reason);
                    continue;
                }
            };
            let episode =
                Episode { revises, ..Episode::of_failure(step_context, watch, found, self.0.ingest.now_ms()) };
            let seen = self.0.teacher.history().get(project, error);
            let waiting = self.open_episode(&seen);
            if let Some(asked) =
                waiting.as_ref().filter(|it| it.is_unresolved() && it.conversation == step_context.conversation)
            {
                // The agent was asked before it got past the error. Its answer can now rest on the fix.
                self.store(step_context, &Episode { id: asked.id.clone(), ..episode })?;
                continue;
            }
            if !seen.may_ask() {
                unasked(error, Reason::BackingOff);
                continue;
            }
            if step_context.may_ask && request.is_none() {
                request = Some(self.ask_about(step_context, &episode, error)?);
                continue;
            }
            unasked(error, Reason::OtherRequest);
            if waiting.is_none_or(|waiting| waiting.is_unresolved()) {
                self.store(step_context, &episode)?;
                self.0.teacher.history().update(project, error, |seen| seen.episode = Some(episode.id.clone()));
            }
        }
        Ok(request)
    }

    /// Asks about a recurring error without a lesson, although no step has shown what became of it.
    pub(super) fn ask_about_unresolved(
        &self,
        step_context: &StepContext<'_>,
        watch: &Watch,
        progress: &Progress,
        unasked: &mut dyn FnMut(&str, Reason),
    ) -> ApiResult<Option<Request>> {
        for found in progress.unresolved.iter().filter(|found| self.is_due(step_context, found)) {
            let error = found.cause.id();
            let Some((failed, errors)) = failure(watch, found) else { continue };
            if self.0.teacher.selector(step_context.audience.clone()).working(&failed.observation, &errors).is_some() {
                continue;
            }
            if !self.0.teacher.history().get(step_context.project(), error).may_ask() {
                unasked(error, Reason::BackingOff);
            } else if !step_context.may_ask {
                unasked(error, Reason::OtherRequest);
            } else {
                let episode = Episode::of_failure(step_context, watch, found, self.0.ingest.now_ms());
                return self.ask_about(step_context, &episode, error).map(Some);
            }
        }
        Ok(None)
    }

    /// Whether an unresolved error recurs, and the agent has had its time to get past it.
    fn is_due(&self, step_context: &StepContext<'_>, found: &Found) -> bool {
        let seen = self.0.teacher.history().get(step_context.project(), found.cause.id());
        // A compiler rejects the code of many tasks in the same words, so its symbols must recur too.
        let conversations = match found.cause.kind {
            CauseKind::Code => self.0.teacher.history().conversations(step_context.project(), &found.cause.exact_tag),
            _ => seen.conversations,
        };
        is_time_to_ask(&seen, conversations, found.changes.is_empty())
    }

    fn ask_about(&self, step_context: &StepContext<'_>, episode: &Episode, error: &str) -> ApiResult<Request> {
        let request =
            self.ask(step_context, episode, self.0.teacher.history().conversations(step_context.project(), error))?;
        self.0.teacher.history().update(step_context.project(), error, |seen| {
            seen.asked();
            seen.episode = Some(episode.id.clone());
        });
        Ok(request)
    }

    /// The latest episode about an error, if it still awaits a lesson.
    fn open_episode(&self, seen: &Recurrence) -> Option<Episode> {
        self.0.archive.get(seen.episode.as_ref()?).ok()?.filter(|episode| episode.state == EpisodeState::Open)
    }

    /// `Ok` if the episode is worth a model's time, with the lesson that is to be revised, if any.
    fn needs_lesson(
        &self,
        step_context: &StepContext<'_>,
        watch: &Watch,
        found: &Found,
    ) -> Result<Option<(LessonId, BankId)>, Reason> {
        let (failed, errors) = failure(watch, found).ok_or(Reason::NoCause)?;
        let selector = self.0.teacher.selector(step_context.audience.clone());
        if let Some(known) = selector.working(&failed.observation, &errors) {
            if step_context.is_control || !self.needs_revision(step_context, watch, found, &known.lesson) {
                return Err(Reason::Known);
            }
            return Ok(Some((known.lesson.id(), known.bank)));
        }
        if !step_context.is_control
            && let Some(disputed) = selector.disputed(&errors).into_iter().next()
        {
            let is_cleared = step_context.verdicts.contains(&(disputed.lesson.id(), Verdict::Helped));
            return if is_cleared { Err(Reason::Known) } else { Ok(Some((disputed.lesson.id(), disputed.bank))) };
        }
        let recurs = self.0.teacher.history().conversations(step_context.project(), found.cause.id()) >= RECURRING;
        if found.ending == EpisodeEnd::Fix && !recurs { Err(Reason::FirstOccurrence) } else { Ok(None) }
    }

    fn needs_revision(&self, step_context: &StepContext<'_>, watch: &Watch, found: &Found, lesson: &Lesson) -> bool {
        if !environment::is_same(&lesson.tags, &step_context.audience.projects) {
            return false;
        }
        let project = step_context.project();
        let error = found.cause.id();
        match fix_result(watch, found, lesson) {
            FixResult::Worked => {
                self.0.teacher.history().update(project, error, Recurrence::fix_worked);
                self.0.teacher.lesson_use().set_blocked(&lesson.id(), false, self.0.ingest.now_ms());
                false
            }
            FixResult::Blocked => {
                self.0.teacher.lesson_use().set_blocked(&lesson.id(), true, self.0.ingest.now_ms());
                true
            }
            _ if step_context.verdicts.contains(&(lesson.id(), Verdict::Hurt)) => true,
            FixResult::Bypassed => self.0.teacher.history().update(project, error, Recurrence::returned),
            FixResult::Unknown => false,
        }
    }
}

/// Whether to ask about an unresolved error that this many `conversations` have had.
fn is_time_to_ask(seen: &Recurrence, conversations: u32, has_just_failed: bool) -> bool {
    if seen.was_dismissed || conversations < RECURRING {
        return false;
    }
    // The agent normally gets a few steps to get past the error. Conversations may end right after it, though, so
    // once a recurrence has gone by without an episode, the next one is asked at the failure itself.
    !has_just_failed || conversations > RECURRING && seen.episode.is_none()
}

/// The failed step of an episode, and the one of its errors that the episode is about.
fn failure<'w>(watch: &'w Watch, found: &Found) -> Option<(&'w Step, Analysis)> {
    let (step, errors) = watch.parsed(found.failed_step)?;
    Some((step, errors.as_ref()?.about(&found.cause)))
}

fn fix_result(watch: &Watch, found: &Found, lesson: &LessonDraft) -> FixResult {
    if found.ending == EpisodeEnd::AlreadyBroken {
        return FixResult::Unknown;
    }
    let Some(failed) = watch.step(found.failed_step) else { return FixResult::Unknown };
    let changes: Vec<&Step> = found.changes.iter().filter_map(|index| watch.step(*index)).collect();
    let was_blocked = |step: &&Step| ToolCall::new(&step.action, &step.observation).was_blocked();
    let (fixes, others): (Vec<&Step>, Vec<&Step>) =
        changes.iter().partition(|step| trial::follows(lesson, &failed.action, &step.action));
    if !fixes.iter().all(was_blocked) {
        return FixResult::Worked;
    }
    // Code cannot tell whether an edit or a changed call does what a lesson's prose says.
    if others.iter().any(|step| ToolKind::of_action(&step.action) == ToolKind::Edit) {
        return FixResult::Unknown;
    }
    if !fixes.is_empty() {
        return FixResult::Blocked;
    }
    let is_call_unchanged = changes.last().is_some_and(|last| last.action == failed.action);
    let is_echoed = others.iter().any(|step| trial::echoes(lesson, &failed.action, &step.action));
    if found.ending == EpisodeEnd::QuickFix && is_call_unchanged && !is_echoed {
        FixResult::Bypassed
    } else {
        FixResult::Unknown
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::episodes::fixtures::*;

    #[test]
    fn an_unresolved_error_is_asked_about_once_it_recurs() {
        let plain = Recurrence::default();
        let mut dismissed = Recurrence::default();
        dismissed.was_dismissed = true;
        let mut with_episode = Recurrence::default();
        with_episode.episode = Some("id".into());
        for (seen, conversations, has_just_failed, expected) in [
            (&plain, 1, false, false),
            (&plain, 2, false, true),
            (&plain, 2, true, false),
            (&plain, 3, true, true),
            (&with_episode, 3, true, false),
            (&with_episode, 3, false, true),
            (&dismissed, 3, false, false),
        ] {
            let is_asked = is_time_to_ask(seen, conversations, has_just_failed);
            assert_eq!(is_asked, expected, "{seen:?}, {conversations}, {has_just_failed}");
        }
    }

    #[test]
    fn an_episode_shows_what_became_of_the_known_fix() {
        let cases: [(&[Call], FixResult); 4] = [
            (&[FAIL, FIX, PASS], FixResult::Worked),
            (&[FAIL, BLOCKED_FIX, OTHER_FIX, PASS], FixResult::Blocked),
            (&[FAIL, OTHER_FIX, PASS], FixResult::Bypassed),
            (&[FAIL, EDIT, PASS], FixResult::Unknown),
        ];
        for (calls, expected) in cases {
            let mut watch = Watch::default();
            let mut episodes = Vec::new();
            for &(action, observation) in calls {
                let step = Step { action: action.into(), observation: observation.into(), ..Step::default() };
                episodes.extend(watch.push(&step).episodes);
            }
            let found = episodes.iter().find(|episode| episode.failed_step == 0).unwrap();
            assert_eq!(fix_result(&watch, found, &tagged_lesson()), expected, "{calls:?}");
        }
    }
}
