//! Collects the values that an agent or a user supplied, so that automatically made lessons do not repeat them.

mod recent;
mod withhold;

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::failure;
use folklore_store::run::{Run, Step};

pub(crate) use self::recent::RecentValues;
use super::{
    caller::{self, CallerData},
    marker::{self, Fingerprint},
    names::mentions_credential,
    render,
    scan::{Syntax, public_ids, scan, tool_operands},
    shape::is_plain,
    span::{Reason, Span},
    steps::{proposals, reads_manual},
    text::unescape,
    words::{is_listed, pieces, segments},
};

/// The most words, or parts between punctuation, of a value that is recognised when a lesson repeats it.
const MAX_PARTS: usize = 24;
/// A shorter value is replaced only where it is assigned: elsewhere the same letters mean something else.
const MIN_REPEATED_BYTES: usize = 4;

/// The private values of the work that a lesson came from.
#[derive(Debug, Default, Clone)]
pub(crate) struct Supplied {
    /// The name that each value was given for.
    names: BTreeMap<Fingerprint, String>,
    /// The values that were given as credentials or after a failed login. Calling one an id does not make it harmless.
    credentials: BTreeSet<Fingerprint>,
    /// The text of each value, unless only its marker was seen.
    texts: BTreeSet<String>,
    /// Words of earlier errors, of manuals and of paths: the project's own names for things.
    familiar: BTreeSet<String>,
    /// Values that an error told the agent to use, or that a command used as a commit's id.
    proposed: BTreeSet<Fingerprint>,
    caller: CallerData,
}

impl Supplied {
    /// Reads a first prompt and the steps after it, in order. A later prompt is a step whose action is `respond:`.
    pub fn of<'s>(task: &str, steps: impl IntoIterator<Item = &'s Step>) -> Self {
        Self::of_agent("", task, steps)
    }

    /// Like [`Self::of`]. If `agent` is the gateway, all the data of its caller is private too.
    pub fn of_agent<'s>(agent: &str, task: &str, steps: impl IntoIterator<Item = &'s Step>) -> Self {
        let mut supplied = Self::default();
        supplied.read(agent, task, steps);
        supplied
    }

    pub fn of_runs<'r>(runs: impl IntoIterator<Item = &'r Run>) -> Self {
        let mut supplied = Self::default();
        for run in runs {
            supplied.read(&run.agent, &run.task, &run.steps);
        }
        supplied
    }

    /// The credentials that an imported note states. Another passage may repeat one without its context.
    pub fn of_note(text: &str) -> Self {
        let mut supplied = Self::default();
        supplied.note(text, Syntax::Prose, false, Reason::Credential);
        supplied
    }

    fn read<'s>(&mut self, agent: &str, task: &str, steps: impl IntoIterator<Item = &'s Step>) {
        let steps: Vec<&Step> = steps.into_iter().collect();
        if agent == caller::GATEWAY_AGENT {
            self.caller.read(task, &steps);
        }
        self.note(task, Syntax::Prose, false, Reason::Unfamiliar);
        let mut is_wary = false;
        for step @ Step { action, observation, .. } in steps {
            if !step.is_call() {
                self.note(observation, Syntax::Prose, false, Reason::Unfamiliar);
                continue;
            }
            let given = self.note(action, Syntax::Command, is_wary, Reason::Unfamiliar);
            if is_wary {
                self.credentials.extend(given);
            }
            self.learn_harmless(step);
            if let Some(error) = failure(action, observation) {
                is_wary = mentions_credential(error.line());
            }
            self.note(observation, Syntax::Prose, false, Reason::Credential);
        }
    }

    /// Remembers the values that a step proposes, and the project's words in its paths, its error or a manual.
    fn learn_harmless(&mut self, Step { action, observation, .. }: &Step) {
        let paths = action.split_whitespace().filter(|word| word.contains('/') && !word.contains([':', '@', '=']));
        self.familiar.extend(paths.flat_map(pieces).map(str::to_lowercase));
        self.familiar.extend(tool_operands(action).flat_map(pieces).map(str::to_lowercase));
        self.proposed.extend(public_ids(action).map(Fingerprint::of));
        let has_failed = failure(action, observation).is_some();
        if !has_failed && !reads_manual(action) {
            return;
        }
        let mut quoted = scan(observation, Syntax::Prose, false);
        if has_failed {
            self.proposed.extend(proposals(observation).map(Fingerprint::of));
        } else {
            // A manual shows the unfamiliar values in it to be harmless. An error that quotes a setting does not.
            quoted.retain(|span| span.reason != Reason::Unfamiliar);
        }
        self.familiar.extend(pieces(&render::replace(observation, &quoted, |_| String::new())).map(str::to_lowercase));
    }

    /// Remembers the private values of `text` whose reason is at least as certain as `floor`, and returns them.
    fn note(&mut self, text: &str, syntax: Syntax, is_wary: bool, floor: Reason) -> Vec<Fingerprint> {
        let mut noted = Vec::new();
        // A marker also counts inside a longer value.
        for span in scan(text, syntax, is_wary).into_iter().chain(marker::spans(text)) {
            let value = unescape(span.value(text));
            let is_distinct = value.len() >= MIN_REPEATED_BYTES && !is_vocabulary(&value);
            if span.reason > floor || !is_distinct || self.is_harmless(&value, span.reason) {
                continue;
            }
            let fingerprint = Fingerprint::of(&value);
            if span.reason == Reason::Credential || marker::is_credential(&value) {
                self.credentials.insert(fingerprint);
            }
            self.names.entry(fingerprint).or_insert(span.name);
            if !marker::is_marker(&value) {
                self.texts.insert(value.into_owned());
            }
            noted.push(fingerprint);
        }
        noted
    }

    /// Whether the work shows a value to be harmless although its name and shape do not.
    fn is_harmless(&self, value: &str, reason: Reason) -> bool {
        let is_familiar = |segment: &str| {
            let is_known = |piece: &&str| self.familiar.contains(&piece.to_lowercase());
            is_plain(segment)
                || pieces(segment).any(|it| it.len() > 3 && is_known(&it))
                    && pieces(segment).all(|it| is_plain(it) || is_known(&it))
        };
        let is_proposed = self.proposed.contains(&Fingerprint::of(value));
        match reason {
            Reason::Credential => false,
            Reason::Opaque | Reason::LongNumber => is_proposed,
            Reason::Unfamiliar => {
                let is_named = segments(value).any(|it| !is_plain(it)) && segments(value).all(is_familiar);
                is_proposed || is_named
            }
        }
    }

    /// The places where `text` repeats a known value, whole or cut short.
    fn repetitions(&self, text: &str) -> Vec<Span> {
        if self.names.is_empty() {
            return Vec::new();
        }
        let edges = value_edges(text);
        let mut found = Vec::new();
        for (n, &start) in edges.iter().enumerate().filter(|(_, at)| !text[**at..].starts_with(' ')) {
            for &end in edges[n + 1..].iter().take(MAX_PARTS).filter(|end| **end >= start + MIN_REPEATED_BYTES) {
                let part = &text[start..end];
                let is_cut = text[end..].trim_start().starts_with('…');
                let whole = if is_cut { self.completed(part) } else { part };
                // A value that is known only by its marker may be an ordinary word.
                if let Some(name) = self.names.get(&Fingerprint::of(whole))
                    && !is_vocabulary(part)
                {
                    found.push(Span::new(start..end, name, Reason::Credential));
                }
            }
        }
        // A long value is also recognised inside a longer word.
        for known in self.texts.iter().filter(|known| known.len() >= 2 * MIN_REPEATED_BYTES) {
            let name = self.names.get(&Fingerprint::of(known)).map_or("", String::as_str);
            for (at, _) in text.match_indices(known.as_str()) {
                found.push(Span::new(at..at + known.len(), name, Reason::Credential));
            }
        }
        found
    }

    /// The first known value that begins with `start`, or else `start` itself.
    fn completed<'a>(&'a self, start: &'a str) -> &'a str {
        self.texts.iter().find(|known| known.starts_with(start)).map_or(start, String::as_str)
    }
}

/// The ascending offsets at which a value can start or end: all that are not inside a run of letters and digits.
fn value_edges(text: &str) -> Vec<usize> {
    let is_alphanumeric = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_alphanumeric);
    let is_inside = |at: usize| at > 0 && is_alphanumeric(at - 1) && is_alphanumeric(at);
    let mut edges: Vec<usize> = (0..=text.len()).filter(|at| text.is_char_boundary(*at) && !is_inside(*at)).collect();
    // In `-pVALUE`, the value starts after the option's letter.
    let attached = text.match_indices(" -").chain(text.match_indices("`-")).map(|(at, _)| at + 3);
    edges.extend(attached.filter(|at| is_inside(*at)));
    edges.sort_unstable();
    edges
}

/// Whether a value is one ordinary word, which a lesson may also use in its ordinary sense.
fn is_vocabulary(value: &str) -> bool {
    is_listed(&value.to_lowercase())
}
