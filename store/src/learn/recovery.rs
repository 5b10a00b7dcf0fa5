//! Lessons that need no outcome label: errors that a run recovered from, and a user's standing corrections.

use folklore_fixes::{Recovery, corrections, failure, lesson_text, recoveries, step::Step, tags};
use folklore_protocol::{Evidence, Outcome};
use folklore_protocol::{LessonDraft, LessonKind, MAX_CONDITION_BYTES, MAX_DOMAIN_BYTES, MAX_TITLE_BYTES};

use super::draft::{Draft, Given, evidence};
use crate::{
    evidence_labels::FROM_USER,
    lesson_class::LessonMark,
    run::{Run, one_line, shorten},
};

/// The recovery and correction lessons of a run, except for fixes that the run copied from an injected lesson.
pub(super) fn lessons(run: &Run, given: Given<'_>) -> Vec<Draft> {
    let steps: Vec<Step<'_>> = run.steps.iter().map(Step::from).collect();
    let fixes = recoveries(&run.task, &steps).into_iter().filter(|recovery| !was_injected(recovery, run, given));
    let fixes = fixes.map(|recovery| {
        let (failed, fixed) = (recovery.failed_step + 1, recovery.fixed_step + 1);
        (of_recovery(recovery), format!("step {failed} failed, step {fixed} got past the error"))
    });
    // A subagent's "user" is another model.
    let has_user = !run.tags.iter().any(|tag| tag == "subagent");
    let rules = if has_user { corrections(&run.task, &steps) } else { Vec::new() };
    let rules = rules.into_iter().map(|rule| (of_correction(rule), FROM_USER.to_owned()));
    let of_run = std::cell::LazyCell::new(|| evidence(&[run]));
    let draft = |(mut fields, judged_by): (LessonDraft, String)| {
        fields.domain = shorten(&run.domain, MAX_DOMAIN_BYTES);
        fields.tags.extend(run.tags.iter().find(|tag| tag.starts_with(tags::PROJECT_PREFIX)).cloned());
        fields.tags.sort();
        let evidence = Evidence { outcome: Outcome::Unknown, reward_milli: None, judged_by, ..of_run.clone() };
        Draft { fields, evidence }
    };
    fixes.chain(rules).map(draft).collect()
}

fn was_injected(recovery: &Recovery, run: &Run, given: Given<'_>) -> bool {
    let repair = run.steps.get(recovery.failed_step + 1..=recovery.fixed_step).unwrap_or_default();
    // A fix that could not be run has repaired nothing.
    let has_run = |step: &&crate::run::Step| failure(&step.action, &step.observation).is_none();
    let is_same_error = |lesson: &LessonDraft| lesson.tags.contains(&recovery.error_tag);
    run.injected.iter().filter_map(|id| given(id)).filter(is_same_error).any(|lesson| {
        // An injected fix that did not work precedes the last failed step, so it is not part of `repair`.
        lesson.tags.contains(&recovery.fix_tag)
            || repair.iter().filter(has_run).any(|step| folklore_fixes::applies_fix(&lesson.content, &step.action))
    })
}

fn of_recovery(recovery: Recovery) -> LessonDraft {
    let mut tags = vec![LessonMark::Fix.tag().to_owned(), recovery.error_tag, recovery.fix_tag];
    if !recovery.is_conclusive {
        tags.push(tags::UNCONFIRMED.to_owned());
    }
    if recovery.is_unprompted {
        tags.push(tags::UNPROMPTED.to_owned());
    }
    LessonDraft {
        kind: LessonKind::Pitfall,
        title: shorten(&one_line(&recovery.title), MAX_TITLE_BYTES),
        applies_when: shorten(&recovery.condition, MAX_CONDITION_BYTES),
        not_when: String::new(),
        content: recovery.advice,
        task: shorten(&recovery.error, MAX_CONDITION_BYTES),
        domain: String::new(),
        tags,
    }
}

fn of_correction(rule: String) -> LessonDraft {
    LessonDraft {
        kind: LessonKind::Strategy,
        title: shorten(&one_line(&rule), MAX_TITLE_BYTES),
        applies_when: lesson_text::RULE_CONDITION.to_owned(),
        not_when: String::new(),
        content: lesson_text::standing_rule(&rule),
        task: rule,
        domain: String::new(),
        tags: vec![LessonMark::Instruction.tag().to_owned()],
    }
}
