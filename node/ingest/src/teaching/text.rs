//! What follows from a lesson's text: its title, and whether it expires.

use std::sync::LazyLock;

use folklore_api::TimeMs;
use folklore_fixes::tags::TEMPORARY;
use folklore_recall::expiry_tag;
use folklore_store::run::{one_line, shorten};
use regex::Regex;

const TITLE_BYTES: usize = 100;
const TEMPORARY_MS: u64 = 14 * 24 * 3_600_000;

/// Gives a note that is tagged as temporary its last day. Returns whether it is one.
pub fn add_expiry(tags: &mut Vec<String>, now_ms: u64) -> bool {
    let is_temporary = tags.iter().any(|tag| tag == TEMPORARY);
    if is_temporary {
        tags.push(expiry_tag(TimeMs(now_ms + TEMPORARY_MS)));
    }
    is_temporary
}

/// The first sentence.
pub fn title(content: &str) -> String {
    let line = one_line(content);
    let end = [". ", "。"].iter().filter_map(|stop| line.find(stop)).filter(|end| *end >= 20).min();
    shorten(&line[..end.unwrap_or(line.len())], TITLE_BYTES)
}

pub fn sounds_temporary(content: &str) -> bool {
    static TEMPORARY: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = concat!(
            r"(?i)\b(already|currently) (fail(s|ing)?|broken|red)\b|\b(fail(s|ing)?|broken|red) on (main|master|trunk)\b",
            r"|\bpre-?existing (test )?(fail|error)|\bfor now\b|\btemporarily (down|broken|unavailable)",
        );
        Regex::new(pattern).expect("the pattern is valid")
    });
    TEMPORARY.is_match(content)
}
