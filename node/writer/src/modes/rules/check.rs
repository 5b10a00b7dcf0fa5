//! The limits and checks of an answer with rules, which may also merge, retire and dispute.

use serde_json::json;

use super::Rules;
use crate::{
    input::JobInput,
    reflection::{
        Action, AnswerForm, Change, Checker, Checks, KnownLesson, LessonShape, Limits, NOT_DISPUTABLE, NOT_RETIRABLE,
        Note, NoteKind, Operation, schema::list_of,
    },
    rewrites,
};

const LIMITS: Limits = Limits { operations: 12, words: 300, chars: 3_000 };
const RARE_CALL_LIMITS: Limits = Limits { operations: 32, ..LIMITS };
/// Sites with one policy also go back now and then, because some grades are wrong. So many reversals in a row are a
/// dispute even if no writer says so.
const DISPUTED_REVERSALS: u32 = 3;

impl Checks for Rules {
    fn form(&self, input: &JobInput) -> AnswerForm {
        AnswerForm {
            limits: if input.job.is_rare { RARE_CALL_LIMITS } else { LIMITS },
            actions: &["add", "confirm", "replace", "retire", "dispute"],
            kinds: &["strategy", "pitfall"],
            fields: vec![
                ("title", json!({"type": "string"})),
                ("merges", list_of("string")),
                ("runs", list_of("integer")),
            ],
            objects_to_every_refusal: true,
            lesson_shape: LessonShape::Whole,
            asks_about_words: input.job.judges_words,
        }
    }

    fn operation(&self, checker: &Checker<'_>, change: &Change<'_>) -> Result<Operation, String> {
        match (&change.action, &change.old[..]) {
            (Action::Retire, [old]) => retirement(checker, change, old),
            (action, [old]) => rewrite(old, rule(checker, change)?, action),
            (Action::Dispute, _) => Err(NOT_DISPUTABLE.into()),
            _ => Ok(Operation::Write(Box::new(rule(checker, change)?))),
        }
    }
}

fn rule(checker: &Checker<'_>, change: &Change<'_>) -> Result<Note, String> {
    let mut note = checker.note(change, Some(&checker.reflection.input.source.instructions))?;
    // A rule never counts as a user's word, which no trial may withhold.
    if note.kind != NoteKind::Pitfall {
        note.kind = NoteKind::Strategy;
    }
    Ok(note)
}

fn retirement(checker: &Checker<'_>, change: &Change<'_>, old: &KnownLesson) -> Result<Operation, String> {
    checker.check_authority(NoteKind::Strategy, &change.voices)?;
    if !old.is_own {
        return Err(NOT_RETIRABLE.into());
    }
    let against = change.value["runs"].as_array().map_or(0, Vec::len);
    if old.support > 1 && against < 2 && !checker.reflection.input.grade.is_corrected_in_words {
        return Err("one grade cannot retire that lesson: list the \"runs\" that contradict it".into());
    }
    Ok(Operation::Retire(old.id))
}

/// Decides what a new text for one rule amounts to.
fn rewrite(old: &KnownLesson, mut note: Note, action: &Action) -> Result<Operation, String> {
    // A new version starts without results, so a count must not end a rule's trial or lift its stop.
    let is_count = rewrites::is_same_rule(&old.content, &note.text);
    let adds_phrase = old.record.is_none() && note.when.iter().any(|phrase| !old.phrases.contains(phrase));
    if is_count && !adds_phrase && !note.risky {
        return Ok(Operation::Confirm(old.id));
    }
    if old.former.as_ref().is_some_and(|former| rewrites::goes_back(&former.content, &old.content, &note.text)) {
        note.reversals = old.reversals.saturating_add(1);
    } else if old.is_own {
        note.reversals = old.reversals;
    }
    match &old.former {
        Some(former) if *action == Action::Dispute || note.reversals >= DISPUTED_REVERSALS => {
            note.replaces = vec![former.id];
            note.disagrees = true;
        }
        None if *action == Action::Dispute => return Err(NOT_DISPUTABLE.into()),
        _ => {}
    }
    Ok(Operation::Write(Box::new(note)))
}
