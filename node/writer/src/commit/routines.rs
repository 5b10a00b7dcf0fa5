//! Applies the guards for text to a routine, which is stored whole, waits whole, or is left out.

use folklore_api::ApiResult;
use folklore_formats::brief;
use folklore_ingest::{Doubts, OmissionReason, RedactionLoss, links};
use folklore_privacy::{ids_in_code, placeholder, routine::effective_words};
use folklore_protocol::LessonId;
use folklore_recall::{Danger, held_words};
use folklore_store::redact::{Classes, fires};

use super::{
    Committer,
    discarded::Discarded,
    lines::{MAY_BE_ORDERED, used_links},
};
use crate::{
    reflection::{Answered, Note, Operation, Reflection},
    replay,
};

/// The passages that an objection quotes.
const MAX_QUOTED: usize = 6;

/// Why agents cannot get a routine as it is.
pub(crate) struct RoutineFault {
    /// Worded for the model.
    pub problem: String,
    /// Present if a person may still approve the routine.
    pub doubts: Option<Doubts>,
}

impl RoutineFault {
    pub fn fatal(problem: String) -> Self {
        Self { problem, doubts: None }
    }
}

impl Committer {
    /// Runs a routine on its example, and then applies the guards. Blocks.
    pub fn try_routine(&self, shown: &Reflection, note: &Note) -> ApiResult<Option<RoutineFault>> {
        let engine = self.ingest.library().scripts.processes.take()?;
        match replay::failure(engine, &shown.input, note) {
            Some(problem) => Ok(Some(RoutineFault::fatal(problem))),
            None => self.guard_routine(shown, note),
        }
    }

    /// Like [`Self::add`], for a routine that has been tried.
    pub(super) fn add_routine(&self, answer: &Answered, note: &Note) -> ApiResult<Option<LessonId>> {
        let source = &answer.shown.input.source;
        if Discarded::for_note(&self.ingest, &answer.shown, note)?.has_rule(note) {
            self.leave_out(source, OmissionReason::Removed, &note.text)?;
            return Ok(None);
        }
        match self.guard_routine(&answer.shown, note)?.map(|fault| fault.doubts) {
            None => match note.holds.first() {
                Some(hold) => {
                    self.hold_note(answer, note, Doubts { words: Vec::new(), concern: Some(hold.concern()) }, None)?
                }
                None => return self.add(answer, note),
            },
            Some(Some(doubts)) => self.hold_note(answer, note, doubts, None)?,
            Some(None) => self.leave_out(source, OmissionReason::Invalid, &note.text)?,
        }
        Ok(None)
    }

    fn guard_routine(&self, shown: &Reflection, note: &Note) -> ApiResult<Option<RoutineFault>> {
        // These patterns apply wherever a lesson is shown or copied, so no approval could keep such code whole.
        let lines = note.task.lines().chain(note.text.lines());
        if [&note.task, &note.text].iter().any(|text| fires(text, Classes::ALL).is_some()) {
            let lines = quoted_list(lines.filter(|line| fires(line, Classes::ALL).is_some()));
            return Ok(Some(RoutineFault::fatal(format!("it seems to have a secret or a private address: {lines}"))));
        }
        let damage = self.damage(&shown.input, &Operation::Write(Box::new(note.clone())))?;
        if let Some(damage) = damage.as_ref().filter(|damage| has_credential(damage)) {
            let lines = quoted_list(damage.text.lines().filter(|line| placeholder::occurs_in(line)));
            return Ok(Some(RoutineFault::fatal(format!("redaction would take a secret out of it: {lines}"))));
        }
        let words = damage.map(|damage| damage.words).unwrap_or_default();
        let mut concerns = concerns_about(shown, note);
        let ids = Vec::from_iter(new_ids(shown, note).filter(|id| !words.contains(id)));
        if !ids.is_empty() {
            let concern = format!("would use an id of its runs in every customer's run: {}", ids.join(", "));
            let lines = note.text.lines().map(str::trim).filter(|line| ids.iter().any(|id| line.contains(id.as_str())));
            concerns.push((concern, quoted_list(lines)));
        }
        let concern = concerns.first().map(|(concern, _)| concern.clone());
        if !words.is_empty() {
            let quoted = quoted_list(words.iter().map(String::as_str));
            concerns.push(("has words that may identify a customer".into(), quoted));
        }
        if concerns.is_empty() {
            return Ok(None);
        }
        let reasons = Vec::from_iter(concerns.iter().map(|(concern, passages)| format!("{concern} ({passages})")));
        let problem = format!(
            "no agent gets it until a person has read it, because it {}. Do without that, or take it as an option. \
             Never disguise it",
            reasons.join(", and it ")
        );
        Ok(Some(RoutineFault { problem, doubts: Some(Doubts { words, concern }) }))
    }
}

/// Why a person must read a routine whose single words are harmless, each with its passages.
fn concerns_about(shown: &Reflection, note: &Note) -> Vec<(String, String)> {
    let text = effective_words(&note.task, &note.text);
    let mut concerns = Vec::new();
    if let Some(danger) = Danger::of(&text, &[]) {
        concerns.push((danger.to_string(), quoted_list(held_words(&text).as_deref().into_iter())));
    }
    let used = used_links(shown, note);
    if links::has_unused(&text, used.iter()) {
        let lines = text.lines().filter(|line| links::has_unused(line, used.iter()));
        let lines = lines.map(|line| line.trim_end_matches('.'));
        concerns.push((Danger::UnverifiedLink.to_string(), quoted_list(lines)));
    }
    if !note.ordered_lines.is_empty() {
        concerns.push((MAY_BE_ORDERED.to_owned(), quoted_list(note.ordered_lines.iter().map(String::as_str))));
    }
    concerns
}

/// The runs' ids in a routine's code. Those that an existing routine has need no second review.
fn new_ids(shown: &Reflection, note: &Note) -> impl Iterator<Item = String> {
    let ids_in = |code: &str| ids_in_code(code, shown.input.transcripts().flat_map(|run| &run.steps));
    let mut ids = ids_in(&note.text);
    for known in &shown.known {
        if known.routine.is_some() && !ids.is_empty() {
            ids = &ids - &ids_in(&known.content);
        }
    }
    ids.into_iter()
}

/// A credential is the one kind of removed value that is not among the words.
fn has_credential(RedactionLoss { text, words }: &RedactionLoss) -> bool {
    words.is_empty()
        || words.iter().any(|word| placeholder::occurs_in(word))
        || placeholder::ranges(text).len() > placeholder::holes(text).count()
}

fn quoted_list<'a>(passages: impl Iterator<Item = &'a str>) -> String {
    Vec::from_iter(passages.take(MAX_QUOTED).map(|passage| format!("{:?}", brief(passage)))).join(", ")
}
