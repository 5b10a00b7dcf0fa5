//! Finds URLs and host names. A web page or a tool's output can talk an agent into recommending one.

use std::sync::LazyLock;

use folklore_store::run::Step;
use regex::Regex;

/// The links that are remembered of a conversation.
pub(super) const MAX_LINKS: usize = 256;
/// Marks a lesson with a link that its author never used. It waits for approval.
pub(super) const UNVERIFIED_TAG: &str = "unverified-link";

/// A URL, an IPv4 address, or a name in a top-level domain that is no usual file extension or method.
static LINK: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = concat!(
        r#"(?i)(?:[a-z][a-z0-9+.-]*://(?:[^\s/@]*@)?([^\s'"`<>{}$()\\,;…]+))|(?:^|[\s'"`(=@])((?:[0-9]{1,3}(?:\.[0-9]{1,3}){3}"#,
        r"|[a-z0-9-]+(?:\.[a-z0-9-]+)*\.(?:com|net|org|io|dev|ai|co|xyz|biz|cloud|site|online|top|me|cc|tk|ru|cn|de|uk",
        r#"|eu|fr|us|example|invalid|internal|corp|lan|test))(?:[:/][^\s'"`<>{}$()\\,;…]*)?)(?:[^a-z0-9_.(-]|\.?$|\.\s)"#,
    );
    Regex::new(pattern).expect("the pattern is valid")
});

/// The links of a text in lower case, without scheme or credentials. This machine's own addresses are left out.
fn links(text: &str) -> impl Iterator<Item = String> {
    let found = LINK.captures_iter(text).filter_map(|parts| parts.get(1).or(parts.get(2)));
    let plain = found.map(|link| link.as_str().trim_end_matches(['.', ':', '/', '!', '?']).to_lowercase());
    plain.filter(|link| {
        !["", "localhost", "127.0.0.1", "0.0.0.0", "["].contains(&link.split([':', '/']).next().unwrap_or_default())
    })
}

/// The links in the agent's own call, or in the user's turn.
pub(super) fn used_by(step: &Step) -> Vec<String> {
    let is_user = step.action.is_empty() || step.action.starts_with("respond:");
    links(if is_user { &step.observation } else { &step.action }).take(MAX_LINKS).collect()
}

/// Whether `text` has a link that is neither one of `used` nor the start of one.
pub(super) fn has_unused<'a>(text: &str, used: impl Iterator<Item = &'a String> + Clone) -> bool {
    let starts = |link: &str, other: &str| {
        other.strip_prefix(link).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', ':', '?', '#']))
    };
    links(text).any(|link| !used.clone().any(|other| starts(&link, other)))
}
