//! Builds a precedent case from a graded run, using the same steps as its examples.

use std::sync::Arc;

use folklore_precedents::{
    Basis, Case, CaseAgent, CaseDecision, CaseId, CaseOrigin, Listing, Provenance, RightAnswer, SituationHashes,
    WrongAnswer, answer_key, has_phrase, labels_of,
};
use folklore_privacy::{altered, find as find_markers, mask_message, placeholder};
use folklore_protocol::{BankId, Outcome};
use folklore_recall::{kind_of_work::precedents_tag, shared_form};
use folklore_store::{
    example::{Situation, action_text},
    run::{Run, Step},
};

use super::{
    Examples, GradedRun,
    account::AnswerEvidence,
    scrubber::{Scrubber, has_unseen_media},
    steps::{corrected_steps, graded_steps},
};
use crate::error::{IngestError, Result};

/// A longer run keeps its last decisions.
const MAX_DECISIONS: usize = 8;

/// What a case needs of a run that was not imported.
#[derive(Clone)]
pub struct LiveCase {
    pub origin: CaseOrigin,
    /// What its system prompt and schemas list.
    pub listing: Arc<Listing>,
    /// It was given its site's exception to a shared rule, so its answers must not reach other sites.
    pub follows_exception: bool,
}

/// A run with all that its grades say about it.
pub struct GradedCase<'a> {
    pub run: &'a Run,
    pub outcome: Outcome,
    pub expected: Option<&'a str>,
    pub is_corrected: bool,
    /// Its expected answer is a table's, and not a reviewer's.
    pub is_imported: bool,
    /// What its system prompt and schemas list.
    pub listing: &'a Listing,
    /// The operator has given that prompt, so nothing in it is about one caller.
    pub is_listing_fixed: bool,
}

impl GradedCase<'_> {
    /// The decisions that have a label. `scrub` removes the secrets from a text.
    pub fn decisions(&self, mut scrub: impl FnMut(&str) -> String) -> Vec<CaseDecision> {
        let steps_of = if self.is_corrected { corrected_steps } else { graded_steps };
        let inputs = self.run.steps.iter().map(|step| step.observation.as_str()).chain([self.run.task.as_str()]);
        let inputs = Vec::from_iter(inputs).join("\n").to_lowercase();
        let mut decisions: Vec<CaseDecision> = Vec::new();
        for step in steps_of(self.run, self.outcome, self.expected) {
            if has_unseen_media(&step.situation.prompt) || altered::is_marked(action_text(&step.action)) {
                continue;
            }
            let mut labels = labels_of(&step.action);
            labels.retain(|it| [&it.field, &it.value].iter().all(|text| !is_masked(text) && scrub(text) == **text));
            for label in &mut labels {
                label.provenance = self.provenance(&label.value, &inputs);
            }
            let mut decision = new_decision(&shared_form(&step.situation, &mut scrub));
            if let Some(at) = decisions.iter().position(|earlier| earlier.context == decision.context) {
                decision = decisions.remove(at);
            }
            if !step.source.is_against() {
                decision.right = Some(RightAnswer { basis: self.basis(step.source), labels });
            } else if !labels.is_empty() {
                let is_corrected = step.source == AnswerEvidence::Correction;
                decision.wrong = Some(WrongAnswer { key: answer_key(&labels), is_corrected });
            }
            decisions.push(decision);
        }
        decisions.retain(|it| it.wrong.is_some() || it.right.as_ref().is_some_and(|right| !right.labels.is_empty()));
        decisions.split_off(decisions.len().saturating_sub(MAX_DECISIONS))
    }

    fn basis(&self, source: AnswerEvidence) -> Basis {
        match source {
            AnswerEvidence::Expected if self.is_imported => Basis::Table,
            AnswerEvidence::Expected => Basis::Expected,
            _ => Basis::Pass,
        }
    }

    /// A value counts as copied if most of its words are in the run's `inputs`, since an agent may rearrange them.
    fn provenance(&self, value: &str, inputs: &str) -> Provenance {
        if self.listing.has(value) {
            return if self.is_listing_fixed { Provenance::Listed } else { Provenance::Copied };
        }
        let words = Vec::from_iter(value.split([' ', ',']).filter(|word| !word.is_empty()));
        let copied = words.iter().filter(|word| has_phrase(inputs, word)).count();
        if 2 * copied > words.len() { Provenance::Copied } else { Provenance::Chosen }
    }
}

fn new_decision(situation: &Situation) -> CaseDecision {
    CaseDecision { prompt: situation.prompt.clone(), context: SituationHashes::of(situation), right: None, wrong: None }
}

fn is_masked(text: &str) -> bool {
    placeholder::occurs_in(text) || find_markers(text).next().is_some()
}

impl Examples<'_> {
    /// Replaces a live run's case by that of its new grade. Returns whether the run now counts for any precedent.
    pub(super) fn grade_precedents(
        &self,
        bank: &BankId,
        graded: &GradedRun<'_>,
        expected: Option<&str>,
    ) -> Result<bool> {
        let precedents = &self.ingest.library.precedents;
        let Some(live) = &graded.live else { return Ok(false) };
        let id = CaseId(graded.digest);
        let earlier = Vec::from_iter(graded.earlier.iter().map(|digest| CaseId(*digest)).filter(|other| *other != id));
        precedents.erase(&earlier).map_err(IngestError::Case)?;

        let policy = self.ingest.redaction().policy(bank, graded.run);
        let work = precedents_tag(&graded.run.tags);
        let agent = CaseAgent { bank: *bank, project: policy.projects.first().cloned(), work };
        let is_kept = self.ingest.library.keeps_cases(bank) && policy.is_comparable();
        if is_kept {
            for message in graded.run.steps.iter().filter_map(Step::words) {
                precedents.note_message(&agent, message);
            }
        }
        let mut decisions = Vec::new();
        if is_kept && precedents.serves(&agent) {
            let was_corrected = |case: Case| case.decisions.iter().filter_map(|it| it.wrong).any(|it| it.is_corrected);
            let keeps_correction = graded.keeps_correction()
                && precedents.read_own(&id).map_err(IngestError::Case)?.is_some_and(was_corrected);
            let verdict = GradedCase {
                run: graded.run,
                outcome: graded.outcome,
                expected,
                is_corrected: graded.is_corrected || keeps_correction,
                is_imported: false,
                listing: &live.listing,
                is_listing_fixed: false,
            };
            let mut scrubber = Scrubber::new(&graded.run.task, &graded.run.steps);
            let strictness = self.ingest.library.strictness(bank);
            decisions = verdict.decisions(|text| {
                // A conversation is masked when it is recorded, but a checkpointed run and an expected answer are not.
                let mut text = text.to_owned();
                self.ingest.redaction().mask_operator_secrets(bank, &mut text);
                mask_message(&mut text, strictness);
                scrubber.scrub(&text)
            });
        }
        let counts = decisions.iter().any(|decision| decision.right.is_some());
        let case = Case {
            id,
            agent,
            origin: live.origin.clone(),
            graded_ms: self.ingest.now_ms(),
            dated_ms: None,
            position: 0,
            stays_local: live.follows_exception,
            decisions,
        };
        precedents.keep(vec![case]).map_err(IngestError::Case)?;
        Ok(counts)
    }
}
