//! Removes the private values of a conversation before it is written to disk.
//!
//! [`redact_prompt`] and [`redact_step`] do so in three stages:
//!
//! 1. Credentials that a pattern recognises only by their context become [markers](marker).
//! 2. All other matches of the patterns become placeholders, and a long text is shortened.
//! 3. The private values that [`scan()`] finds become markers. This is called masking, and it is idempotent.
//!
//! Each event is treated by itself, because a hook that finds no daemon has no other event. A merely
//! [unfamiliar](PrivacyReason::Unfamiliar) value stays: an earlier error may have proposed it, which only the lesson's
//! [`Supplied`](super::Supplied) can tell.

use std::collections::BTreeMap;

use aho_corasick::{AhoCorasick, MatchKind};
use folklore_fixes::{ErrorSignature, failure, lookup_tags};
use folklore_formats::page::typed_passwords;
use folklore_store::{
    redact::{Class, Classes, fires, redact},
    run::{MAX_LINE_BYTES, Step, elide},
};

use super::{
    marker::{self, Fingerprint},
    passwords::mark_passwords,
    placeholder, render,
    scan::{Syntax, credential_patterns, scan},
    shape::Shape,
    span::{PrivacyReason, Span, disjoint},
    steps::proposals,
    strictness::Strictness,
    text::unescape,
    tool_form::has_form_of_tool,
    word_ranges::identifier_around,
    words::is_digits,
};

/// Bounds the time that one output takes. It suffices to single out two words among fifty.
const MAX_SIGNATURE_CHECKS: usize = 24;

/// Redacts and masks a normalised prompt or message, and shortens it to about `limit` bytes.
pub fn redact_prompt(text: &mut String, limit: Option<usize>) {
    mark_credentials(text, &mut String::new());
    *text = redact_patterns(text, limit);
    mask_prompt(text);
}

/// Redacts and masks a normalised tool call and its output, and shortens each to about `limit` bytes.
pub fn redact_step(action: &mut String, output: &mut String, limit: Option<usize>) {
    mark_passwords(&typed_passwords(action), action, output);
    mark_credentials(action, output);
    *action = redact_patterns(action, limit);
    *output = redact_patterns(output, limit);
    mask_step(action, output);
}

/// Redacts and shortens a name, such as that of a session. It identifies the conversation, so it loses only credentials.
pub fn redact_name(name: &mut String) {
    *name = shorten(&redact(name, Classes::CREDENTIAL).text, MAX_LINE_BYTES);
}

/// Replaces the matches of all patterns. With a `limit`, credentials go before the text is cut, and the rest after.
fn redact_patterns(text: &str, limit: Option<usize>) -> String {
    let Some(limit) = limit else { return redact(text, Classes::ALL).text.into_owned() };
    if text.len() <= limit {
        // Most texts are short and have no credential, and then one scan gives the same result as two.
        let redacted = redact(text, Classes::ALL);
        if redacted.fired.iter().all(|fired| fired.class == Class::Identity) {
            return redacted.text.into_owned();
        }
    }
    let short = shorten(&redact(text, Classes::CREDENTIAL).text, limit);
    redact(&short, Classes::ALL).text.into_owned()
}

/// Cuts the middle out of a long text, but keeps its main error: a build log may have it anywhere.
fn shorten(text: &str, limit: usize) -> String {
    let short = elide(text, limit);
    if text.len() > limit
        && let Some(error) = ErrorSignature::of(text)
        && !short.contains(error.line())
        && let Some(at) = text.find(error.line())
    {
        return elide(&text[..at], limit / 2) + &elide(&text[at..], limit / 2);
    }
    short
}

/// Redacts the credentials that patterns find in what an agent or a user wrote, and their echoes in `output`.
fn mark_credentials(text: &mut String, output: &mut String) {
    let spans = credential_patterns(text);
    if spans.is_empty() {
        return;
    }
    let mut echoes = BTreeMap::new();
    *text = render::replace(text, &spans, |span| {
        mark_credential(span.value(text), &mut echoes).unwrap_or_else(|| placeholder::of_kind(&span.name))
    });
    // The automaton's size limit is far above that of an event.
    if !echoes.is_empty()
        && let Ok(values) = AhoCorasick::builder().match_kind(MatchKind::LeftmostLongest).build(echoes.keys())
    {
        *output = values.replace_all(output, &Vec::from_iter(echoes.values()));
    }
}

/// The credentials that [`mark_credentials`] would replace by markers.
pub(super) fn marked_credentials(text: &str) -> Vec<Fingerprint> {
    let spans = credential_patterns(text);
    let markers = spans.iter().filter_map(|span| mark_credential(span.value(text), &mut BTreeMap::new()));
    markers.map(|marker| Fingerprint::of(&marker)).collect()
}

/// Returns the marker of a credential that only its context gives away. Adds both to `echoes` if the value is distinct.
///
/// With a placeholder instead, a lesson could repeat the value without that context, and no rule would recognise it.
fn mark_credential(value: &str, echoes: &mut BTreeMap<String, String>) -> Option<String> {
    let is_single_value = !value.is_empty() && !placeholder::occurs_in(value) && !value.contains('\n');
    if !is_single_value || fires(value, Classes::CREDENTIAL).is_some() {
        return None;
    }
    let value = unescape(value);
    let marker = Fingerprint::of(&value).credential_marker();
    if matches!(Shape::of(&value), Shape::Uncommon | Shape::Opaque) {
        echoes.insert(value.into_owned(), marker.clone());
    }
    Some(marker)
}

/// Masks a user's prompt, and returns why each value was masked.
pub fn mask_prompt(text: &mut String) -> Vec<PrivacyReason> {
    let spans = private_spans(text, Syntax::Prose);
    mask(text, &spans)
}

/// Like [`mask_prompt`], for a text whose bank is known.
pub fn mask_message(text: &mut String, strictness: Strictness) {
    let mut spans = private_spans(text, Syntax::Prose);
    spans.retain(|span| strictness.removes(span.reason, span.value(text), text));
    if strictness == Strictness::Identifiers {
        // The writer needs to see how a right answer formats a number. Its lesson still loses the number.
        spans.retain(|span| span.reason != PrivacyReason::LongNumber);
    }
    mask(text, &spans);
}

/// Masks a tool call and its output, and returns why each value was masked.
pub fn mask_step(action: &mut String, output: &mut String) -> Vec<PrivacyReason> {
    let given = private_spans(action, Syntax::Command);
    let shown = output_spans(output, action, &given);
    [mask(action, &given), mask(output, &shown)].concat()
}

/// The private values of an output, including its echoes of the values that were `given` in the action.
///
/// The output keeps its error tags, so a word that is part of an error's identity stays. The exception is a word that
/// is certainly a secret: a tag that depends on one matches no other user's error, and is a hash of the secret.
fn output_spans(output: &str, action: &str, given: &[Span]) -> Vec<Span> {
    let is_secret = |span: &Span| {
        let is_assigned = output[..span.range.start].trim_end_matches(['"', '\'']).ends_with('=');
        (span.reason == PrivacyReason::Credential || is_assigned) && Shape::of(span.value(output)) == Shape::Opaque
    };
    let (mut certain, mut doubtful): (Vec<_>, Vec<_>) =
        private_spans(output, Syntax::Prose).into_iter().partition(is_secret);
    let named: BTreeMap<&str, &Span> =
        given.iter().filter(|span| !span.name.is_empty()).map(|span| (span.value(action), span)).collect();
    for (value, span) in named {
        let echoes =
            output.match_indices(value).map(|(at, _)| Span::new(at..at + value.len(), &span.name, span.reason));
        let echoes = echoes.filter(|echo| !is_number_of_tool(output, echo));
        match Shape::of(value) {
            Shape::Common => {}
            Shape::Opaque => certain.extend(echoes),
            _ if span.reason == PrivacyReason::Credential => certain.extend(echoes),
            _ => doubtful.extend(echoes),
        }
    }
    if certain.is_empty() && doubtful.is_empty() {
        return Vec::new();
    }
    let proposed: Vec<&str> = proposals(output).filter(|word| !action.contains(word)).collect();
    let is_private = |span: &Span| span.reason == PrivacyReason::Credential || !proposed.contains(&span.value(output));
    certain.retain(is_private);
    doubtful.retain(is_private);
    with_same_tags(output, disjoint(certain), &doubtful)
}

/// Whether an echo is only the number in a name such as `order_card_5739`.
fn is_number_of_tool(output: &str, echo: &Span) -> bool {
    let value = echo.value(output);
    is_digits(value) && has_form_of_tool(&output[identifier_around(output, &echo.range)])
}

/// `accepted`, and those of `doubtful` whose masking leaves the error tags as they are. They are found by bisection.
fn with_same_tags(output: &str, mut accepted: Vec<Span>, doubtful: &[Span]) -> Vec<Span> {
    if doubtful.is_empty() {
        return accepted;
    }
    let tags = |spans: &[Span]| lookup_tags(&render::markers(output, spans));
    let expected = tags(&accepted);
    let mut pending = vec![doubtful];
    for _ in 0..MAX_SIGNATURE_CHECKS {
        let Some(group) = pending.pop() else { break };
        let tried = disjoint([&accepted[..], group].concat());
        if tags(&tried) == expected {
            accepted = tried;
        } else if group.len() > 1 {
            let (first, second) = group.split_at(group.len() / 2);
            pending.extend([first, second]);
        }
    }
    accepted
}

fn private_spans(text: &str, syntax: Syntax) -> Vec<Span> {
    let mut spans = scan(text, syntax, false);
    spans.retain(|span| span.reason != PrivacyReason::Unfamiliar && !marker::is_marker(span.value(text)));
    spans
}

fn mask(text: &mut String, spans: &[Span]) -> Vec<PrivacyReason> {
    if !spans.is_empty() {
        *text = render::markers(text, spans);
    }
    spans.iter().map(|span| span.reason).collect()
}

/// Puts back the values that an earlier error proposed, which masking a later step could not know to be harmless.
pub fn restore_proposed(steps: &mut [Step]) {
    let mut proposed = BTreeMap::<String, String>::new();
    for step in steps {
        for (marker, value) in &proposed {
            step.action = step.action.replace(marker, value);
        }
        if marker::find(&step.action).next().is_none() && failure(&step.action, &step.observation).is_some() {
            let values =
                proposals(&step.observation).map(|value| (Fingerprint::of(value).id_marker(), value.to_owned()));
            proposed = values.collect();
        }
    }
}
