//! Replaces the private values of a conversation by [markers](super::marker) before it is written to disk.
//!
//! Each event is masked by itself, because a hook that finds no daemon knows no other. A merely
//! [unfamiliar](Reason::Unfamiliar) value stays: an earlier error may have proposed it, which only the lesson's
//! [`Supplied`](super::Supplied) can tell. Masking is idempotent.

use std::{borrow::Cow, collections::BTreeMap};

use folklore_fixes::{failure, lookup_tags};
use folklore_store::{
    redact::{Classes, fires, redact},
    run::Step,
};

use super::{
    marker::{self, Fingerprint},
    scan::{self, Reason, Syntax, Value},
    shape::Shape,
    supplied::proposals,
};

/// Bounds the time that one output takes. It suffices to single out two words among fifty.
const MAX_SIGNATURE_CHECKS: usize = 24;

/// Redacts the credentials that patterns find in what an agent or a user wrote, and their echoes in `output`.
///
/// A credential that only its context gives away gets a marker and not a placeholder. Otherwise a lesson could repeat
/// it without that context, and nothing would recognise it.
pub(crate) fn mark_credentials(text: &mut String, mut output: Option<&mut String>) {
    const OPEN: &str = "[REDACTED:";
    let Cow::Owned(redacted) = redact(text, Classes::CREDENTIAL).text else { return };
    let mut parts = redacted.split(OPEN).peekable();
    let mut marked = parts.next().unwrap_or_default().to_owned();
    // The text between two placeholders shows where the first one's value ends.
    let mut rest = text.strip_prefix(&marked);
    while let Some(part) = parts.next() {
        let gap = part.split_once(']').map_or(part, |(_, gap)| gap);
        let is_last = parts.peek().is_none();
        let split = |rest: &str| if is_last { rest.strip_suffix(gap).map(str::len) } else { rest.find(gap) };
        let value = rest.and_then(|rest| Some(&rest[..split(rest)?]));
        rest = rest.zip(value).map(|(rest, value)| &rest[value.len() + gap.len()..]);
        let needs_marker = |value: &&str| {
            !value.is_empty()
                && !value.contains(OPEN)
                && !value.contains('\n')
                && fires(value, Classes::CREDENTIAL).is_none()
        };
        let Some(value) = value.filter(needs_marker) else {
            marked.extend([OPEN, part]);
            continue;
        };
        let value = scan::unescape(value).0;
        let marker = Fingerprint::of(&value).marker(false);
        if let Some(output) = output.as_mut().filter(|_| matches!(Shape::of(&value), Shape::Uncommon | Shape::Opaque)) {
            **output = output.replace(&*value, &marker);
        }
        marked.extend([&marker, gap]);
    }
    *text = marked;
}

/// Masks a user's prompt, and returns why each value was masked.
pub(crate) fn mask_prompt(text: &mut String) -> Vec<Reason> {
    let values = private(text, Syntax::Prose);
    mask(text, &values)
}

/// Masks a tool call and its output, and returns why each value was masked.
///
/// The output keeps its error tags, so a word that is part of an error's identity stays. The exception is a word that
/// is certainly a secret: a tag that depends on one matches no other user's error, and is a hash of the secret.
pub(crate) fn mask_step(action: &mut String, observation: &mut String) -> Vec<Reason> {
    let given = private(action, Syntax::Command);
    let is_secret = |value: &Value| {
        let is_assigned = observation[..value.range.start].trim_end_matches(['"', '\'']).ends_with('=');
        (value.reason == Reason::Credential || is_assigned)
            && Shape::of(&observation[value.range.clone()]) == Shape::Opaque
    };
    let (mut certain, mut doubtful): (Vec<_>, Vec<_>) =
        private(observation, Syntax::Prose).into_iter().partition(is_secret);
    let named = given.iter().filter(|value| !value.name.is_empty());
    for (literal, value) in named.map(|value| (&action[value.range.clone()], value)).collect::<BTreeMap<_, _>>() {
        let echoes =
            observation.match_indices(literal).map(|(at, _)| Value { range: at..at + literal.len(), ..value.clone() });
        match Shape::of(literal) {
            Shape::Common => {}
            Shape::Opaque => certain.extend(echoes),
            _ if value.reason == Reason::Credential => certain.extend(echoes),
            _ => doubtful.extend(echoes),
        }
    }
    if !certain.is_empty() || !doubtful.is_empty() {
        let proposed: Vec<&str> = proposals(observation).filter(|word| !action.contains(word)).collect();
        let is_kept =
            |value: &Value| value.reason != Reason::Credential && proposed.contains(&&observation[value.range.clone()]);
        certain.retain(|value| !is_kept(value));
        doubtful.retain(|value| !is_kept(value));
    }
    let echoed = with_same_tags(observation, scan::disjoint(certain), &doubtful);
    [mask(action, &given), mask(observation, &echoed)].concat()
}

/// `accepted`, and those of `doubtful` whose masking leaves the error tags as they are.
fn with_same_tags(output: &str, mut accepted: Vec<Value>, doubtful: &[Value]) -> Vec<Value> {
    if doubtful.is_empty() {
        return accepted;
    }
    let tags = |values: &[Value]| lookup_tags(&masked(output, values));
    let (expected, mut pending) = (tags(&accepted), vec![doubtful]);
    for _ in 0..MAX_SIGNATURE_CHECKS {
        let Some(group) = pending.pop() else { break };
        let tried = scan::disjoint([&accepted[..], group].concat());
        if tags(&tried) == expected {
            accepted = tried;
        } else if group.len() > 1 {
            pending.extend(<[_; 2]>::from(group.split_at(group.len() / 2)));
        }
    }
    accepted
}

/// Puts back the values that an earlier error proposed, which masking a later step could not know to be harmless.
pub(crate) fn restore_proposed(steps: &mut [Step]) {
    let mut proposed = BTreeMap::<String, String>::new();
    for step in steps {
        for (marker, value) in &proposed {
            step.action = step.action.replace(marker, value);
        }
        if marker::find(&step.action).next().is_none() && failure(&step.action, &step.observation).is_some() {
            let values =
                proposals(&step.observation).map(|value| (Fingerprint::of(value).marker(true), value.to_owned()));
            proposed = values.collect();
        }
    }
}

fn private(text: &str, syntax: Syntax) -> Vec<Value> {
    let mut values = scan::values(text, syntax, false);
    values.retain(|value| value.reason != Reason::Unfamiliar && !marker::is_marker(&text[value.range.clone()]));
    values
}

fn masked(text: &str, values: &[Value]) -> String {
    scan::replace(text, values, |value| {
        let literal = scan::unescape(&text[value.range.clone()]).0;
        Fingerprint::of(&literal).marker(value.reason != Reason::Credential)
    })
}

fn mask(text: &mut String, values: &[Value]) -> Vec<Reason> {
    if !values.is_empty() {
        *text = masked(text, values);
    }
    values.iter().map(|value| value.reason).collect()
}
