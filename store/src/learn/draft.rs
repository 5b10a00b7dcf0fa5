//! Turns a rule's advice into a lesson draft with its evidence.

use super::quote::{self, Sources};
use super::task;
use crate::run::{Run, RunStatus, clean, one_line, shorten};
use crate::sameness::shares_most_words;
use folklore_fixes::lesson_text::{PROOF_LINE, with_example};
use folklore_protocol::{Evidence, Outcome, RunDigest};
use folklore_protocol::{
    Lesson, LessonDraft, LessonError, LessonKind, MAX_CONDITION_BYTES, MAX_DOMAIN_BYTES, MAX_TAG_BYTES, MAX_TAGS,
    MAX_TITLE_BYTES,
};
use std::collections::BTreeSet;

/// The maximum length of a lesson's advice. An agent reads it in the middle of a task, so it must be short.
pub const CONTENT_BUDGET_BYTES: usize = 1_500;
/// Length of the example request in `applies_when`.
const EXAMPLE_BYTES: usize = 400;
/// Steps cited in the evidence line.
const MAX_CITATIONS: usize = 6;
/// The `induced_by` value of lessons extracted without a model.
pub const INDUCED_BY: &str = "extractive";

/// Looks up an injected lesson by id; `None` if this node does not store it.
pub type Given<'a> = &'a dyn Fn(&str) -> Option<LessonDraft>;

/// A lesson with its evidence, ready to be taught.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Draft {
    /// The lesson's fields, within their limits.
    pub fields: LessonDraft,
    /// The runs it was extracted from.
    pub evidence: Evidence,
}

impl Draft {
    /// The checked lesson.
    pub fn lesson(&self) -> Result<Lesson, LessonError> {
        Lesson::new(self.fields.clone())
    }
}

/// The output of a rule.
#[derive(Debug, Clone)]
pub(super) struct Advice {
    pub kind: LessonKind,
    /// The condition and the advice in one line.
    pub title: String,
    /// When the advice applies, as a sentence.
    pub condition: String,
    /// The advice, most important first.
    pub lines: Vec<String>,
    /// Quotes with pointers, in the syntax of [`quote`].
    pub evidence: Vec<String>,
    pub tags: Vec<String>,
}

/// Why advice did not become a lesson.
#[derive(Debug, thiserror::Error)]
pub(super) enum Rejection {
    #[error("a rule cited a step incorrectly: {0}")]
    BadCitation(String),
    #[error("the run had been given this lesson: it is not learned again from its own injection")]
    Relearned,
}

/// Builds a draft within the lesson limits and verifies its citations against the runs.
pub(super) fn assemble(advice: Advice, sources: Sources<'_>, given: Given<'_>) -> Result<Draft, Rejection> {
    let run = sources.second.unwrap_or(sources.first);
    let mut content = shorten(&clean(&advice.lines.join("\n")), CONTENT_BUDGET_BYTES);
    let mut seen = BTreeSet::new();
    let citations = advice.evidence.iter().map(String::as_str).filter(|citation| seen.insert(*citation));
    let citations = citations.take(MAX_CITATIONS).collect::<Vec<_>>().join(", ");
    if !citations.is_empty() {
        quote::check(&citations, sources).map_err(Rejection::BadCitation)?;
        content += &format!("\n{PROOF_LINE}{citations}.");
    }
    let mut applies_when = advice.condition.replace('`', "");
    let task = task::general(run);
    if !task.is_empty() {
        applies_when = with_example(&applies_when, &shorten(&task, EXAMPLE_BYTES));
    }
    let tags: BTreeSet<_> = run.tags.iter().chain(&advice.tags).map(|tag| shorten(tag, MAX_TAG_BYTES)).collect();
    let fields = LessonDraft {
        kind: advice.kind,
        title: shorten(&one_line(&advice.title.replace('`', "")), MAX_TITLE_BYTES),
        applies_when: shorten(clean(&applies_when).trim(), MAX_CONDITION_BYTES),
        not_when: String::new(),
        content,
        task,
        domain: shorten(&run.domain, MAX_DOMAIN_BYTES),
        tags: tags.into_iter().take(MAX_TAGS).collect(),
    };
    let runs: Vec<&Run> = [sources.first].into_iter().chain(sources.second).collect();
    if is_relearned(&fields, &runs, given) {
        return Err(Rejection::Relearned);
    }
    Ok(Draft { fields, evidence: evidence(&runs) })
}

/// Identifies a set of runs: the digest of their sorted digests.
#[must_use]
pub fn digest_together(runs: &[RunDigest]) -> RunDigest {
    let mut runs = runs.to_vec();
    runs.sort_unstable();
    runs.dedup();
    let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 digest of run digests v1");
    for digest in &runs {
        hasher.update(digest);
    }
    *hasher.finalize().as_bytes()
}

/// The combined evidence of some runs. Attempts at one task with one outcome are identified by the first of them.
#[must_use]
pub fn evidence(runs: &[&Run]) -> Evidence {
    let statuses: Vec<RunStatus> = runs.iter().map(|run| run.outcome.status).collect();
    let outcome = match statuses.first() {
        Some(&first) if statuses.iter().all(|&status| status == first) => first.into(),
        _ => Outcome::Partial,
    };
    let rewards: Vec<i64> = runs.iter().filter_map(|run| run.outcome.reward_milli).map(i64::from).collect();
    let mean = rewards.iter().sum::<i64>() / (rewards.len().max(1) as i64);
    let reward_milli = (!rewards.is_empty()).then(|| i32::try_from(mean).unwrap_or_default());
    let solved = statuses.iter().filter(|&&status| status == RunStatus::Success).count();
    let is_one_task = runs.windows(2).all(|pair| pair.iter().all(|run| run.task_key == pair[0].task_key));
    let run_digest = if is_one_task && (solved == 0 || solved == runs.len()) {
        runs.first().map(|run| run.digest())
    } else {
        Some(digest_together(&runs.iter().map(|run| run.digest()).collect::<Vec<_>>()))
    };
    let first = |pick: fn(&Run) -> Option<&str>| runs.iter().find_map(|run| pick(run)).unwrap_or_default().to_owned();
    // A claim holds only the first few ids; `is_relearned` reads the full lists in the runs.
    let injected = runs.iter().flat_map(|run| &run.injected).filter_map(|id| id.parse().ok()).collect();
    Evidence {
        outcome,
        reward_milli,
        attempts: u32::try_from(runs.len()).unwrap_or(u32::MAX),
        judged_by: first(|run| run.outcome.judged_by.as_deref()),
        induced_by: INDUCED_BY.into(),
        run_digest,
        agent: first(|run| Some(run.agent.as_str()).filter(|agent| !agent.is_empty())),
        injected,
    }
    .normalised()
}

/// Replaces a draft's evidence with that of all the runs that yielded it.
pub(super) fn with_runs(mut draft: Draft, runs: &[&Run]) -> Draft {
    if draft.evidence.outcome == Outcome::Unknown {
        // The lesson does not depend on a label and must not acquire one.
        draft.evidence.attempts = u32::try_from(runs.len()).unwrap_or(u32::MAX);
    } else if runs.len() > 1 {
        draft.evidence = evidence(runs);
    }
    draft
}

/// Whether a lesson repeats one that was injected into its runs: the same id, or 80 % of the words.
#[must_use]
pub fn is_relearned(fields: &LessonDraft, runs: &[&Run], given: Given<'_>) -> bool {
    let mut ids: Vec<&str> = runs.iter().flat_map(|run| &run.injected).map(String::as_str).collect();
    ids.sort_unstable();
    ids.dedup();
    if ids.is_empty() {
        return false;
    }
    let id = Lesson::new(fields.clone()).map(|lesson| lesson.id().to_string()).unwrap_or_default();
    ids.into_iter().any(|other| other == id || given(other).is_some_and(|lesson| shares_most_words(fields, &lesson)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evidence_of_a_run_that_was_given_much_names_only_what_it_was_given() {
        use folklore_protocol::{LessonId, MAX_INJECTED};
        let given: Vec<LessonId> = (0..2_000_u32).map(|n| LessonId::of(&n.to_le_bytes())).collect();
        let mut run = Run { injected: given.iter().map(ToString::to_string).collect(), ..Run::default() };
        run.tidy();
        assert_eq!(run.injected.len(), given.len(), "the run itself names all");
        let evidence = evidence(&[&run]);
        assert!(evidence.injected.len() == MAX_INJECTED && evidence.injected.iter().all(|id| given.contains(id)));
        // And what comes last among them is not learned again either.
        let fields = LessonDraft {
            kind: LessonKind::Pitfall,
            title: "Weigh it".into(),
            applies_when: String::new(),
            not_when: String::new(),
            content: "Weigh the parcel before the label is printed.".into(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        let last = run.injected.last().cloned();
        let known = |id: &str| (Some(id) == last.as_deref()).then(|| fields.clone());
        assert!(is_relearned(&fields, &[&run], &known));
    }
}
