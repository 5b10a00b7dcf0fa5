//! Records which definitions the tools had for which a host's routine was written. Every agent that visits the host is a
//! candidate for the routine, and many have a `click` of their own.

use folklore_protocol::MAX_TAG_BYTES;

/// Followed by the start of each tool's fingerprint. The tag is stored in lessons, so its form is fixed.
pub(crate) const CALLS_PREFIX: &str = "scope:calls:";
/// The digits of one fingerprint. They only have to tell an agent's tools from another's.
const DIGITS: usize = 4;

/// The tag for tools with these fingerprints, as far as it has room. `None` without any.
pub(crate) fn tag<'a>(fingerprints: impl Iterator<Item = &'a str>) -> Option<String> {
    let room = (MAX_TAG_BYTES - CALLS_PREFIX.len()) / DIGITS;
    let starts: String = fingerprints.filter_map(|it| it.get(..DIGITS)).take(room).collect();
    if starts.is_empty() { None } else { Some(format!("{CALLS_PREFIX}{starts}")) }
}

pub fn is_calls_tag(tag: &str) -> bool {
    tag.starts_with(CALLS_PREFIX)
}

/// The starts of the fingerprints that a lesson with these tags needs.
pub(crate) fn needed(tags: &[String]) -> impl Iterator<Item = &[u8]> {
    tags.iter().filter_map(|tag| tag.strip_prefix(CALLS_PREFIX)).flat_map(|starts| starts.as_bytes().chunks(DIGITS))
}
