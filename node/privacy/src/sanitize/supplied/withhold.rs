//! Replaces the supplied values in a lesson by placeholders.

use folklore_fixes::{
    causes_in,
    lesson_text::{FixAdvice, FixCondition},
    tags::{FIX_PREFIX, PROJECT_PREFIX, TRACKED_TAG, TRIGGERS, Tags},
};
use folklore_protocol::{
    Evidence, LessonDraft, MAX_CONDITION_BYTES, MAX_CONTENT_BYTES, MAX_TAGS, MAX_TASK_BYTES, MAX_TITLE_BYTES,
    canonical::{Lines, normalise, shorten},
};
use folklore_store::phrases::{add_phrase, condition, phrases};

use super::Supplied;
use crate::sanitize::{
    audit::private_values_of,
    marker::{self, Fingerprint},
    names::mentions_credential,
    placeholder, reference, render,
    scan::{Syntax, is_labelled_id, scan},
    shape::Shape,
    span::{PrivacyReason, Span, disjoint, is_within},
};

/// So many words in a row identify a message.
const MIN_MESSAGE_WORDS: usize = 5;

/// What a lesson has lost.
#[derive(Debug, Default)]
pub(in crate::sanitize) struct Withheld {
    pub count: u64,
    /// The values that got a placeholder, other than credentials.
    pub words: Vec<String>,
}

impl Supplied {
    /// Replaces these values, and those that the draft itself supplies, by placeholders such as `[REDACTED:db-pw]`.
    pub(in crate::sanitize) fn withhold(&self, draft: &mut LessonDraft, evidence: &mut Evidence) -> Withheld {
        quote_normalised_error(draft);
        let fix_before = fix_clause(&draft.content).to_owned();
        let is_wary = texts(draft).iter().any(|(text, _)| mentions_credential(text));
        for (text, _) in texts(draft) {
            // An invisible character could hide a value.
            *text = normalise(text, Lines::Many);
        }
        let words = self.false_credentials(draft, is_wary);
        let mut with_samples = None;
        if let Some(subject) = self.context.note {
            let texts = texts(draft);
            with_samples = Some(self.with_samples_of(texts.iter().map(|(text, _)| text.as_str()), subject, is_wary));
        }
        let this = with_samples.as_ref().unwrap_or(self);
        let mut all = this.with_values_of(draft, evidence, is_wary);
        // The rules label nothing: they quote commands, whose ids belong to one task. A fleet's are a customer's.
        let ids = if is_by_rules(draft) || self.allows_no_holes() {
            Vec::new()
        } else {
            all.labelled_ids(&draft.content, is_wary)
        };
        for value in ids.iter().chain(&words) {
            all.forget(value);
        }
        let mut withheld = Withheld::default();
        let title = draft.title.clone();
        for (text, limit) in texts(draft) {
            let mut own = this.private_spans(text, &ids, is_wary);
            own.retain(|span| span.reason != PrivacyReason::Credential || !is_one_of(&words, span, text));
            all.replace(text, own, limit, &mut withheld);
        }
        if self.context.caller.has_caller {
            drop_damaged_phrases(draft);
        }
        // A title that only repeats the content lacks the context that let the content keep a word.
        if self.allows_no_holes() && draft.content.contains(title.trim_end_matches('…')) {
            draft.title = title;
        }
        withheld.count += all.withhold_from_labels(draft, evidence);
        // The hash of the original fix would let a reader test guesses, and would differ with each user's value.
        let fix = reference::without_references(fix_clause(&draft.content)).into_owned();
        if fix != fix_before {
            for tag in draft.tags.iter_mut().filter(|tag| tag.starts_with(FIX_PREFIX)) {
                *tag = format!("{FIX_PREFIX}{}", &blake3::hash(fix.as_bytes()).to_hex()[..16]);
            }
        }
        let is_kept = |value: &String| texts(draft).iter().any(|(text, _)| text.contains(value));
        let keeps_tracked = self.context.tracked.iter().filter(|value| looks_generated(value)).any(is_kept);
        let is_relaxed = !self.context.strictness.removes_customer_data()
            || self.allows_no_holes()
            || !words.is_empty()
            || !self.context.caller.tools.is_empty()
            || this.context.tracked.len() > self.context.tracked.len();
        let keeps_allowed = is_relaxed && !private_values_of(draft, true).is_empty();
        if (keeps_tracked || keeps_allowed) && draft.tags.len() < MAX_TAGS && !draft.tags.has(TRACKED_TAG) {
            draft.tags.push(TRACKED_TAG.into());
        }
        withheld
    }

    /// Those of these values that the draft repeats, and those that it supplies itself.
    fn with_values_of(&self, draft: &mut LessonDraft, evidence: &Evidence, is_wary: bool) -> Self {
        let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain, tags } = &*draft;
        let fields = [title, applies_when, not_when, content, task, domain, &evidence.judged_by, &evidence.agent];
        let values = self.values.repeated_in(fields.into_iter().chain(tags).map(String::as_str));
        let mut all = Self { values, context: self.context.clone() };
        for (text, _) in texts(draft) {
            all.note(text, Syntax::Prose, is_wary, PrivacyReason::Unfamiliar);
            // A title may be cut in the middle of a value of which only the marker was known.
            let repeated = all.repetitions(text);
            all.values.texts.extend(repeated.iter().map(|span| span.value(text).to_owned()));
        }
        // The lesson's own tag has the project's name, so repeating that name reveals nothing.
        let projects = draft.tags.iter().filter_map(|tag| tag.strip_prefix(PROJECT_PREFIX));
        for name in projects.flat_map(|project| project.split('/')) {
            all.forget(name);
        }
        all
    }

    /// The values that an author's `text` calls ids or checksums, and that nothing shows to be credentials.
    fn labelled_ids(&self, text: &str, is_wary: bool) -> Vec<String> {
        let parts = [scan(text, Syntax::Prose, is_wary), self.repetitions(text)].concat();
        let is_credential = |part: &&Span| self.values.credentials.contains(&Fingerprint::of(part.value(text)));
        let credentials: Vec<usize> = parts.iter().filter(is_credential).map(|part| part.range.start).collect();
        let is_id = |span: &Span| {
            !credentials.iter().any(|start| span.range.contains(start))
                && is_labelled_id(&text[..span.range.start], span.value(text))
        };
        disjoint(parts).into_iter().filter(is_id).map(|span| span.value(text).to_owned()).collect()
    }

    /// The private values of one field, except for the labelled `ids` and values that the work shows to be harmless.
    fn private_spans(&self, text: &str, ids: &[String], is_wary: bool) -> Vec<Span> {
        let mut spans = scan(text, Syntax::Prose, is_wary);
        spans.retain(|span| {
            let value = span.value(text);
            let is_id = span.reason != PrivacyReason::Credential && ids.iter().any(|id| id.contains(value));
            marker::is_marker(value) || !is_id && !self.is_harmless(value, span.reason)
        });
        spans.extend(self.context.caller.find(text));
        spans
    }

    /// Replaces `spans` and every repetition of a known value. A text that fitted `limit` still does.
    pub(super) fn replace(&self, text: &mut String, own: Vec<Span>, limit: usize, withheld: &mut Withheld) {
        let vocabulary = &self.context.caller.vocabulary;
        let labels = vocabulary.labels.find(text);
        let corrected = vocabulary.correction.find(text);
        let own = own.into_iter().map(|span| (span.reason, span));
        let repeated = self.repetitions(text).into_iter().map(|span| (self.reason_of(span.value(text)), span));
        let repeated = repeated
            .filter(|(reason, span)| *reason != PrivacyReason::Unfamiliar || !self.is_cleared(span.value(text)));
        let mut credentials = Vec::new();
        let mut spans = Vec::new();
        for (reason, span) in own.chain(repeated) {
            let value = span.value(text);
            let is_corrections = reason == PrivacyReason::Unfamiliar
                && is_within(&span.range, &corrected)
                && !self.context.commanded.contains(&Fingerprint::of(value));
            if reason == PrivacyReason::Credential || marker::find(value).next().is_some() {
                credentials.push(span.range.clone());
                spans.push(span);
            } else if !is_corrections && !is_within(&span.range, &labels) && self.removes(reason, value, text) {
                spans.push(span);
            }
        }
        if self.context.strictness.removes_customer_data() {
            let identities = vocabulary.correction.identities_in(text).into_iter();
            spans.extend(identities.map(|range| Span::new(range, "", PrivacyReason::Unfamiliar)));
        }
        let kept = self.context.kept_lines.iter().filter(|line| !line.is_empty());
        let kept = kept.flat_map(|line| text.match_indices(line)).map(|(at, line)| at..at + line.len());
        let kept = Vec::from_iter(kept);
        spans.retain(|span| credentials.contains(&span.range) || !is_within(&span.range, &kept));
        let tools = self.context.caller.tools.find(text);
        spans.retain(|span| !is_within(&span.range, &tools));
        let operator = &self.context.caller.operator;
        let mut spans = disjoint(spans);
        if self.allows_no_holes() {
            // A name such as `zip_code` would let the placeholder pass for a credential's.
            for span in spans.iter_mut().filter(|span| !credentials.iter().any(|it| span.range.contains(&it.start))) {
                span.name.clear();
            }
        } else {
            spans = spans.into_iter().flat_map(|span| operator.with_references(text, span)).collect();
        }
        let is_word = |span: &&Span| {
            !reference::is_kind(&span.name) && !credentials.iter().any(|it| span.range.contains(&it.start))
        };
        withheld.words.extend(spans.iter().filter(is_word).map(|span| span.value(text).to_owned()));
        withheld.count += spans.len() as u64;
        let replaced = render::placeholders(text, &spans);
        *text = if text.len() <= limit { shorten(&replaced, limit) } else { replaced };
    }

    /// Why a known value is private.
    fn reason_of(&self, value: &str) -> PrivacyReason {
        if self.values.credentials.contains(&Fingerprint::of(value)) {
            PrivacyReason::Credential
        } else if Shape::of(value) == Shape::Opaque {
            PrivacyReason::Opaque
        } else {
            PrivacyReason::Unfamiliar
        }
    }

    fn removes(&self, reason: PrivacyReason, value: &str, text: &str) -> bool {
        self.context.strictness.removes(reason, value, text) || self.context.commanded.contains(&Fingerprint::of(value))
    }
}

/// The fields of a lesson that hold sentences, each with its size limit.
fn texts(draft: &mut LessonDraft) -> [(&mut String, usize); 5] {
    let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain: _, tags: _ } = draft;
    [
        (content, MAX_CONTENT_BYTES),
        (title, MAX_TITLE_BYTES),
        (applies_when, MAX_CONDITION_BYTES),
        (not_when, MAX_CONDITION_BYTES),
        (task, MAX_TASK_BYTES),
    ]
}

/// What is left of such a phrase would bring its lesson to unrelated requests. The exception is the fixed part of a
/// message that names its customer, which becomes a phrase of its own.
fn drop_damaged_phrases(draft: &mut LessonDraft) {
    let (damaged, whole): (Vec<_>, Vec<_>) =
        phrases(draft).map(String::from).partition(|it| placeholder::occurs_in(it));
    if damaged.is_empty() {
        return;
    }
    draft.applies_when = condition(draft);
    draft.tags.retain(|tag| tag != TRIGGERS);
    for phrase in &whole {
        add_phrase(draft, phrase);
    }
    for phrase in &damaged {
        let parts = placeholder::replace_all(phrase, "\n");
        if let Some(message) = parts.lines().find(|part| part.split_whitespace().count() >= MIN_MESSAGE_WORDS) {
            add_phrase(draft, message.trim());
        }
    }
}

/// Whether a span of `text` is one of `words`, whole or cut short.
fn is_one_of(words: &[String], span: &Span, text: &str) -> bool {
    let value = span.value(text);
    let is_cut = text[span.range.end..].trim_start().starts_with('…');
    words.iter().any(|word| word == value || is_cut && word.starts_with(value))
}

fn looks_generated(value: &str) -> bool {
    scan(value, Syntax::Prose, false).iter().any(|span| span.reason != PrivacyReason::Unfamiliar)
}

fn is_by_rules(draft: &LessonDraft) -> bool {
    draft.tags.iter().any(|tag| tag.starts_with(FIX_PREFIX))
}

/// Normalises the error in a recovery's condition. The rules quote the raw line, with the paths and ids of one run.
fn quote_normalised_error(draft: &mut LessonDraft) {
    if is_by_rules(draft)
        && let Some(condition) = FixCondition::parse(&draft.applies_when)
    {
        // The task is normalised too, but may leave out names that help to find the lesson.
        let error =
            causes_in(condition.error).into_iter().find(|cause| cause.line == condition.error).map(|cause| cause.text);
        let condition = condition.with_error(error.as_ref().unwrap_or(&draft.task));
        draft.applies_when = shorten(&condition, MAX_CONDITION_BYTES);
    }
}

/// The advice of a recovery without the error that it quotes.
fn fix_clause(content: &str) -> &str {
    FixAdvice::parse(content).map_or(content, |advice| advice.remedy)
}
