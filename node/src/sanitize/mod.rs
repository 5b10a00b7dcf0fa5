//! Prepares text for storage and display: normalisation, redaction, and removal of blocks that Folklore injected.
//!
//! Redaction by pattern applies to all text. Automatically made lessons, notes ([`Supplied`]) and conversations on disk
//! ([`mask_step`]) also lose every supplied value that is not plainly harmless.

mod caller;
mod conversation;
mod marker;
mod names;
mod scan;
mod shape;
mod supplied;
pub(crate) mod words;

use std::{borrow::Cow, collections::BTreeMap, ops::Range};

pub(crate) use folklore_formats::brief;
use folklore_protocol::{
    Evidence, Lesson, LessonDraft, LessonError,
    canonical::{Lines, normalise},
};
use folklore_store::{
    learn::Draft,
    redact::{Classes, redact},
    run::Run,
};

pub(crate) use self::{
    caller::GATEWAY_AGENT,
    conversation::{mark_credentials, mask_prompt, mask_step, restore_proposed},
    marker::without_markers,
    scan::Reason,
    supplied::{RecentValues, Supplied, is_automatic, private_values_of},
};
use crate::api;

/// The name under which withheld values are counted and reported.
pub(crate) const SUPPLIED_VALUE: &str = "supplied-value";
const BLOCK_START: &str = "BEGIN FOLKLORE";
/// The start of a one-line request for a lesson.
pub(crate) const REQUEST_START: &str = "Folklore asks";
/// The start of the one-line invitation to teach, and of its reminder.
pub(crate) const INVITATION_START: &str = "Folklore invites:";
/// End markers of the prompt block and the compact block, longest first.
const BLOCK_ENDS: [&str; 2] = ["END FOLKLORE EVIDENCE", "END FOLKLORE"];

/// Redacts text in place and counts the matches of each rule.
#[derive(Debug, Default)]
pub(crate) struct Redactions(BTreeMap<&'static str, u64>);

impl Redactions {
    /// Normalises, then redacts. The order matters: an invisible character could hide a secret from the rules.
    pub fn sanitize(&mut self, text: &mut String, lines: Lines) {
        // Normalising alone would drop the ESC of a colour code and leave `[31m`.
        if text.contains('\u{1b}') {
            *text = folklore_store::run::clean(text);
        }
        *text = normalise(text, lines);
        self.redact(text, Classes::ALL);
    }

    /// Redacts text that is already normalised.
    pub fn redact(&mut self, text: &mut String, classes: Classes) {
        let redacted = redact(text, classes);
        for fired in &redacted.fired {
            *self.0.entry(fired.rule).or_default() += fired.count as u64;
        }
        if let Cow::Owned(clean) = redacted.text {
            *text = clean;
        }
    }

    /// Sanitizes and validates a lesson. Placeholders can push a field over its size limit.
    pub fn lesson(&mut self, mut draft: LessonDraft) -> Result<Lesson, LessonError> {
        self.fields(&mut draft);
        Lesson::new(draft)
    }

    fn fields(&mut self, draft: &mut LessonDraft) {
        let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain, tags } = draft;
        for text in [title, domain].into_iter().chain(tags) {
            self.sanitize(text, Lines::One);
        }
        for text in [applies_when, not_when, content, task] {
            self.sanitize(text, Lines::Many);
        }
    }

    /// Removes the `supplied` values from an automatically made lesson, then sanitizes and validates it.
    pub fn automatic(&mut self, draft: Draft, supplied: &Supplied) -> Result<(Lesson, Evidence), LessonError> {
        let Draft { mut fields, mut evidence } = draft;
        self.withhold(&mut fields, &mut evidence, supplied);
        Ok((Lesson::new(fields)?, self.evidence(evidence)))
    }

    /// Sanitizes a draft, and removes the `supplied` values and those that it supplies itself.
    pub fn withhold(&mut self, fields: &mut LessonDraft, evidence: &mut Evidence, supplied: &Supplied) {
        // Patterns go first, because they name the kind of a secret.
        self.fields(fields);
        let count = supplied.withhold(fields, evidence);
        if count > 0 {
            *self.0.entry(SUPPLIED_VALUE).or_default() += count;
        }
    }

    /// Sanitizes the fields of evidence that a user supplies.
    pub fn evidence(&mut self, mut evidence: Evidence) -> Evidence {
        self.sanitize(&mut evidence.agent, Lines::One);
        self.sanitize(&mut evidence.judged_by, Lines::One);
        evidence.normalised()
    }

    /// Prepares a [tidy](Run::tidy) run for hashing and storage, keeping `step_bytes` of each text of a step.
    pub fn sanitize_run(&mut self, run: &mut Run, step_bytes: usize) {
        let steps = run.steps.iter_mut().flat_map(|step| [&mut step.think, &mut step.action, &mut step.observation]);
        steps.chain([&mut run.task]).for_each(strip_injected);
        self.redact_run(run);
        // A placeholder may be longer than the secret it replaces.
        run.tidy_to(step_bytes);
    }

    /// Redacts every text of a tidy run, without enforcing size limits afterwards.
    pub fn redact_run(&mut self, run: &mut Run) {
        let Run { task_key, task, domain, agent, attempt: _, source, steps, outcome, tags, injected } = run;
        let header = [task_key, task, domain, agent, source].into_iter().chain(tags).chain(injected);
        let steps = steps.iter_mut().flat_map(|step| [&mut step.think, &mut step.action, &mut step.observation]);
        let verdict = outcome.reason.iter_mut().chain(&mut outcome.judged_by).chain(&mut outcome.missing_answers);
        for text in header.chain(steps).chain(verdict).chain(outcome.expected.iter_mut().flatten()) {
            self.redact(text, Classes::ALL);
        }
    }

    /// Adds the counts of another thread.
    pub fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|(rule, count)| *self.0.entry(rule).or_default() += count);
    }

    pub fn report(self) -> Vec<api::Redacted> {
        self.0.into_iter().map(|(rule, count)| api::Redacted { rule: rule.into(), count }).collect()
    }
}

/// Redacts a run and returns the name of a rule that matched, if any did.
pub(crate) fn redact_run(run: &mut Run) -> Option<&'static str> {
    let mut redactions = Redactions::default();
    redactions.redact_run(run);
    redactions.0.into_keys().next()
}

/// A redacted copy for display. Signed records cannot be changed, and a peer may have used other rules.
pub(crate) fn redacted(text: &str) -> String {
    redact(text, Classes::ALL).text.into_owned()
}

/// Removes the lesson blocks that Folklore put into a prompt, so that they are not learned as the agent's own work.
pub(crate) fn strip_injected(text: &mut String) {
    // A request quotes an error, which would make the success that it follows look like a failure.
    for opening in [&format!("{REQUEST_START} (episode="), INVITATION_START] {
        while let Some(start) = text.find(opening) {
            let end = text[start..].find('\n').map_or(text.len(), |length| start + length);
            text.replace_range(start..end, "");
        }
    }
    // The second line break is that of a block inside a JSON string, such as a tool call's argument.
    for newline in ["\n", "\\n"] {
        if !text.contains(BLOCK_START) {
            return;
        }
        let (mut kept, mut from) = (String::new(), 0);
        for block in injected_blocks(text, newline) {
            kept.push_str(&text[from..block.start]);
            from = block.end;
        }
        *text = kept + &text[from..];
    }
}

/// Byte ranges of injected blocks, ascending. A block whose end marker was truncated ends with its last quoted line.
fn injected_blocks(text: &str, newline: &str) -> Vec<Range<usize>> {
    let mut blocks = Vec::new();
    let mut open: Option<Range<usize>> = None;
    // Without an end marker, a start marker in the middle of a line is only a mention.
    let mut starts_line = false;
    let mut end = 0;
    for line in text.split_inclusive(newline) {
        end += line.len();
        let mut rest = line.trim_start();
        if rest.starts_with(['>', '|']) {
            open.iter_mut().filter(|_| starts_line).for_each(|block| block.end = end);
            continue;
        }
        if let Some(after) = BLOCK_ENDS.iter().find_map(|marker| rest.strip_prefix(marker)) {
            rest = after.strip_prefix(newline).unwrap_or(after);
            blocks.extend(open.take().map(|block| block.start..end - rest.len()));
        }
        if let Some(at) = rest.rfind(BLOCK_START) {
            let start = end - rest.len() + at;
            blocks.extend(open.replace(start..start));
            starts_line = at == 0;
        }
    }
    blocks.extend(open);
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn injected_blocks_are_removed_and_the_text_around_them_stays() {
        let mention = "grep 'BEGIN FOLKLORE' log\n> a quote\n";
        for (text, expected) in [
            ("é\nBEGIN FOLKLORE EVIDENCE\nintro\n> END FOLKLORE EVIDENCE\n> x\nEND FOLKLORE EVIDENCE\nb", "é\nb"),
            ("<hook>BEGIN FOLKLORE (data)\n> BEGIN FOLKLORE\nEND FOLKLORE</hook>", "<hook></hook>"),
            ("BEGIN FOLKLORE\n> x\nEND FOLKLORE\na\nBEGIN FOLKLORE\n> y\nEND FOLKLORE", "a\n"),
            (r#"ask {"q":"BEGIN FOLKLORE\n> x\nEND FOLKLORE\nwhy"}"#, r#"ask {"q":"why"}"#),
            ("BEGIN FOLKLORE EVIDENCE\nintro\n> trunca\nthe task", "the task"),
            ("BEGIN FOLKLORE\n[id]\n| x BEGIN FOLKLORE\n| trunca\nthe task", "the task"),
            (mention, mention),
            (&format!("{mention}BEGIN FOLKLORE\n> x\nEND FOLKLORE"), mention),
        ] {
            let mut stripped = text.to_owned();
            strip_injected(&mut stripped);
            assert_eq!(stripped, expected, "{text:?}");
        }
    }
}
