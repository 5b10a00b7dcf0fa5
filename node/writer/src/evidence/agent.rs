//! The kept runs of one agent in one project.

use folklore_api::ApiResult;
use folklore_privacy::{GATEWAY_AGENT, RunPolicy};
use folklore_protocol::Outcome;
use folklore_recall::kind_of_work::{has_name, main_tags};
use folklore_run_log::CaseSource;
use folklore_store::example::agent::may_be_same;

use super::{
    Hold,
    entry::{EvidenceEntry, State},
    retries::Retries,
    system_prompts::FixedText,
};

/// The latest runs whose files lose a sentence that is no longer fixed. It bounds the writes after an edit of the prompt.
const REVISED_RUNS: usize = 32;

pub(crate) struct Agent {
    /// Has the bank, the project and the agent, and nothing of any run.
    pub source: CaseSource,
    /// Oldest first.
    pub runs: Vec<EvidenceEntry>,
    fixed_text: FixedText,
    retries: Retries,
}

impl Agent {
    pub fn new(of: &CaseSource) -> Self {
        Self { source: source_of(of), runs: Vec::new(), fixed_text: FixedText::default(), retries: Retries::default() }
    }

    /// Whether the lessons of `source` are for this agent.
    pub fn gets_lessons_of(&self, source: &CaseSource) -> bool {
        shares_lessons(&self.source, source)
    }

    /// Whether `source` is a run of this agent. Runs without a name may be those of several named agents.
    pub fn has_done(&self, source: &CaseSource) -> bool {
        let own = &self.source;
        let has_gateway = own.agent == GATEWAY_AGENT || source.agent == GATEWAY_AGENT;
        let tags_decide = has_name(&own.work) || (!own.work.is_empty() && has_gateway);
        self.gets_lessons_of(source)
            && own.work.is_empty() == source.work.is_empty()
            && has_name(&own.work) == has_name(&source.work)
            && (tags_decide || own.agent == source.agent)
    }

    /// Notes a run's system prompt, and returns its fixed text. A sentence that is no longer fixed may have been a
    /// caller's, so the latest runs lose it.
    pub(super) fn note_prompt(&mut self, run: &str, prompt: &str) -> ApiResult<String> {
        if self.fixed_text.is_new()
            && let Some(stored) = self.stored_fixed_text()?
        {
            self.fixed_text.resume(stored);
        }
        let before = self.fixed_text.current().to_owned();
        let fixed = self.fixed_text.of(run, prompt);
        if self.fixed_text.narrowed(&before).is_some()
            && let Err(error) = self.narrow_stored_texts()
        {
            // The next prompt starts from the files, and so tries again.
            self.fixed_text = FixedText::default();
            return Err(error);
        }
        Ok(fixed)
    }

    fn stored_fixed_text(&self) -> ApiResult<Option<String>> {
        for entry in self.runs.iter().rev().take(REVISED_RUNS) {
            let text = entry.instructions()?;
            if !text.is_empty() {
                return Ok(Some(text));
            }
        }
        Ok(None)
    }

    /// The latest run comes last, because a repetition after a crash starts from its text.
    fn narrow_stored_texts(&self) -> ApiResult<()> {
        for entry in &self.runs[self.runs.len().saturating_sub(REVISED_RUNS)..] {
            if let Some(text) = self.fixed_text.narrowed(&entry.instructions()?) {
                entry.set_instructions(text)?;
            }
        }
        Ok(())
    }

    /// Sets the state of the latest run, which is worth a call.
    pub(super) fn schedule(&mut self, hold: Hold<'_>, now_ms: u64) {
        let Some((run, before)) = self.runs.split_last_mut() else { return };
        let Some(mut hold_ms) = hold(run, before) else { return };
        if !run.is_corrected && before.iter().chain([&*run]).any(|it| it.task == run.task && it.rank.score.is_some()) {
            hold_ms = hold_ms.max(self.retries.hold_ms(&run.task));
        }
        run.state = if hold_ms == 0 { State::Queued } else { State::Held { until_ms: now_ms + hold_ms } };
        let mut held =
            Vec::from_iter(before.iter_mut().filter(|it| it.task == run.task && it.state.held_until().is_some()));
        // Each attempt lets the task wait for another, until they fill a comparison.
        if hold_ms > 0 && held.len() + 1 < super::MAX_ATTEMPTS {
            held.iter_mut().for_each(|attempt| attempt.state = run.state);
        }
    }

    /// Notes how soon a run has followed the previous attempt at its task. Call it before the run is added.
    pub(super) fn note_attempt(&mut self, run: &EvidenceEntry) {
        let previous = self.runs.iter().rfind(|it| it.task == run.task && it.rank.score.or(run.rank.score).is_some());
        // A first attempt that passes does not show whether its agent tries again.
        if previous.is_some() || (run.rank.score.is_some() && run.rank.outcome != Outcome::Success) {
            self.retries.note(&run.task, previous.map(|it| run.graded_ms.saturating_sub(it.graded_ms)));
        }
    }
}

/// The bank, the project and the agent of a run, without anything else of it.
pub(super) fn source_of(run: &CaseSource) -> CaseSource {
    let policy = RunPolicy::of_conversation(run.projects.clone(), false, true);
    CaseSource {
        work: main_tags(&run.work),
        model: run.model.clone(),
        track: run.track.clone(),
        ..CaseSource::new(String::new(), run.agent.clone(), run.bank, policy, 0)
    }
}

/// Whether the lessons of one run's agent are for that of the other, and one call may read both.
pub(super) fn shares_lessons(one: &CaseSource, other: &CaseSource) -> bool {
    let is_same_project = one.bank == other.bank && one.projects.first() == other.projects.first();
    is_same_project && has_same_reader(one, other) && may_be_same(&one.work, &other.work)
}

/// Whether two runs are for the same model, and on the same track.
pub(super) fn has_same_reader(one: &CaseSource, other: &CaseSource) -> bool {
    one.model == other.model && one.track == other.track
}
