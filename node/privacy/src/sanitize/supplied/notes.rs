//! Keeps the samples in an imported note: its selectors, the plain parts of its URLs, and the values in its source code.
//!
//! A person wrote these for others to copy. The values of shell commands and settings files are judged as in any lesson.

use std::{collections::BTreeSet, sync::LazyLock};

use regex::Regex;

use super::Supplied;
use crate::sanitize::{
    marker,
    names::{hints_at_credential, mentions_credential},
    scan::{Syntax, scan},
    shape::{is_decorated, is_opaque},
    span::{PrivacyReason, Span},
    strictness::MIN_KEY_BYTES,
    terms::is_term,
    text::{head, is_variable_name, tail},
    words::{among, is_digits, segments},
};

/// The languages of code blocks whose values are a program's own literals.
const PROGRAMS: &str = "python py javascript js jsx typescript ts tsx css html graphql";
/// The bytes on each side of a value that are read as its line.
const CONTEXT_BYTES: usize = 400;

/// The separators of a query, and its escaped brackets, spaces and signs.
static URL_SIGNS: LazyLock<Regex> = LazyLock::new(|| pattern("(?i)[&=]|%(?:5[BD]|2[0C]|3[AD])"));

/// What an imported note is about.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum NoteSubject {
    Any,
    /// Its ids, codes and numbers are the site's own, wherever they stand.
    WebSite,
}

/// Where a value stands.
#[derive(Clone, Copy, PartialEq)]
enum Position {
    /// In a CSS selector.
    Selector,
    /// In a URL's path or query, or in a parameter or an attribute that stands by itself, as in `sort=price_desc`.
    Url,
    /// In a program, or by itself in backticks.
    Code,
    Elsewhere,
}

impl Supplied {
    /// A copy that keeps the values which some `texts` of a note have only as samples.
    pub(super) fn with_samples_of<'t>(
        &self,
        texts: impl Iterator<Item = &'t str>,
        subject: NoteSubject,
        is_wary: bool,
    ) -> Self {
        let mut samples = BTreeSet::new();
        let mut others = BTreeSet::new();
        for text in texts {
            for span in scan(text, Syntax::Prose, is_wary) {
                let values = if is_sample(text, &span, subject) { &mut samples } else { &mut others };
                values.insert(span.value(text));
            }
        }
        let mut kept = self.clone();
        kept.context_mut().tracked.extend(samples.difference(&others).map(|value| (*value).to_owned()));
        kept
    }
}

fn is_sample(text: &str, span: &Span, subject: NoteSubject) -> bool {
    let value = span.value(text);
    if span.reason == PrivacyReason::Credential
        || hints_at_credential(&span.name)
        || marker::find(value).next().is_some()
    {
        return false;
    }
    let before = tail(&text[..span.range.start], CONTEXT_BYTES).rsplit('\n').next().unwrap_or_default();
    let after = head(&text[span.range.end..], CONTEXT_BYTES).split('\n').next().unwrap_or_default();
    let is_short = segments(value).all(|part| part.len() < MIN_KEY_BYTES || !is_opaque(part));
    if subject == NoteSubject::WebSite && !mentions_credential(before) && !mentions_credential(after) {
        let is_grouped_key =
            value.len() >= MIN_KEY_BYTES && span.reason != PrivacyReason::Unfamiliar && may_be_key(value);
        if is_short && !is_grouped_key && !is_decorated(value) {
            return true;
        }
    }
    match position(before, after, is_in_program(&text[..span.range.start])) {
        Position::Selector => is_short,
        Position::Url => !URL_SIGNS.split(value).any(may_be_key),
        Position::Code => {
            let is_word =
                span.reason == PrivacyReason::Unfamiliar && !span.name.is_empty() && !is_variable_name(&span.name);
            let is_code = span.reason == PrivacyReason::Opaque && value.len() < MIN_KEY_BYTES;
            (is_word || is_code) && !may_be_key(value)
        }
        Position::Elsewhere => false,
    }
}

/// `before` and `after` are the rest of the value's line.
fn position(before: &str, after: &str, is_in_program: bool) -> Position {
    static SELECTOR: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"\[[\w-]+[*^$~|]?=\\?["']?$|[`'"][^`'"/@=]*[.#]_*$"#));
    static URL: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(?:https?://[^\s/@"'`]+/|[?&][\w.%\[\]-]+=)[^\s"'`]*$"#));
    static PARAMETER: LazyLock<Regex> = LazyLock::new(|| pattern(r"[?&]([\w.-]+)=[^&]*$"));
    static LONE_PARAMETER: LazyLock<Regex> = LazyLock::new(|| pattern(r#"[`"](?:&|[a-z][\w.-]*="?)$"#));
    static ARGUMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r#"\w\([^()]*\b\w+["']?(?:: ?|=)["']$"#));
    if let Some(url) = URL.find(before) {
        let is_credentials = PARAMETER.captures(url.as_str()).is_some_and(|found| hints_at_credential(&found[1]));
        if is_credentials { Position::Elsewhere } else { Position::Url }
    } else if mentions_credential(before) || mentions_credential(after) {
        Position::Elsewhere
    } else if SELECTOR.is_match(before) {
        Position::Selector
    } else if LONE_PARAMETER.is_match(before) && after.starts_with(['`', '"', '&', '=']) {
        Position::Url
    } else if is_in_program || ARGUMENT.is_match(before) || before.ends_with('`') && after.starts_with('`') {
        Position::Code
    } else {
        Position::Elsewhere
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// Whether `before` ends inside a code block in one of the [`PROGRAMS`].
fn is_in_program(before: &str) -> bool {
    let fences = Vec::from_iter(before.lines().filter_map(|line| line.trim().strip_prefix("```")));
    fences.len() % 2 == 1 && fences.last().is_some_and(|language| among(language, PROGRAMS))
}

/// A short code in capitals, such as `B08N5WRWNW`, is a product's or a series'.
fn may_be_key(value: &str) -> bool {
    let is_short_code = |part: &str| part.len() < MIN_KEY_BYTES && !part.contains(char::is_lowercase);
    let is_generated = |part: &str| is_opaque(part) && !is_short_code(part) && !is_term(part);
    let is_long_number = |part: &str| is_digits(part) && part.len() >= MIN_KEY_BYTES;
    let is_grouped = segments(value).filter(|part| is_short_code(part) && part.len() > 3).count() > 2;
    is_decorated(value) || is_grouped || segments(value).any(|part| is_generated(part) || is_long_number(part))
}
