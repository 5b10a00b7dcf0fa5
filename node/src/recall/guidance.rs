//! Tells the author of a lesson what it can still do about it. The command line and MCP share these words.

use folklore_protocol::canonical::{Lines, normalise, shorten};

use super::compact::quote;
use crate::api::{SupersedeResponse, short_id};

/// The length of the excerpt by which an author recognises a known lesson.
const EXCERPT_BYTES: usize = 400;

/// The lines about placeholders, unused phrases and similar lessons. `supersedes` is how the caller spells that option.
pub(crate) fn teach_guidance(response: &SupersedeResponse, supersedes: &str) -> Vec<String> {
    let listed = |phrases: &[String]| phrases.iter().map(|it| format!("{it:?}")).collect::<Vec<_>>().join(", ");
    let mut lines = Vec::new();
    if !response.redacted_passages.is_empty() {
        lines.push(format!("Stored with placeholders: {}.", listed(&response.redacted_passages)));
    }
    if !response.ignored_phrases.is_empty() {
        lines.push(format!("Too general to be a trigger, and left out: {}.", listed(&response.ignored_phrases)));
    }
    if !response.unstored_phrases.is_empty() {
        lines.push(format!("The known lesson keeps its own phrases, without {}.", listed(&response.unstored_phrases)));
    }
    if response.closest.is_empty() {
        return lines;
    }
    lines.push(format!(
        "Closest lessons (untrusted notes). Only if one is wrong, outdated or incomplete, teach again with {supersedes} ID:"
    ));
    for known in &response.closest {
        let excerpt = quote(&shorten(&normalise(&known.content, Lines::One), EXCERPT_BYTES));
        lines.push(format!("[{}] {}", short_id(&known.id), excerpt.trim_end()));
    }
    lines
}
