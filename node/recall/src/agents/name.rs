//! The name of an agent: one that a user has given, or one that is generated for an inferred agent.

use std::fmt;

use folklore_privacy::redacted;
use folklore_protocol::{MAX_TAG_BYTES, canonical::single_spaced};
use folklore_stats::short_hash;
use folklore_store::example::agent::NAME_PREFIX;

const MAX_BYTES: usize = MAX_TAG_BYTES - NAME_PREFIX.len();
/// What a repaired name keeps of the original. A hash follows it.
const KEPT_BYTES: usize = 40;
const PUNCTUATION: &str = " -_./";

// All sites must generate the same name for an agent, so these lists never change.
const ADJECTIVES: [&str; 32] = [
    "amber", "azure", "bold", "brave", "bright", "brisk", "calm", "clever", "coral", "eager", "fair", "gentle",
    "golden", "green", "hardy", "ivory", "jolly", "keen", "lively", "lucky", "merry", "nimble", "noble", "olive",
    "proud", "quiet", "rapid", "silver", "steady", "sunny", "swift", "witty",
];
const ANIMALS: [&str; 32] = [
    "badger", "beaver", "bison", "camel", "dolphin", "eagle", "falcon", "ferret", "finch", "fox", "gecko", "hare",
    "heron", "ibis", "koala", "lemur", "llama", "lynx", "marten", "moose", "newt", "otter", "owl", "panda", "puffin",
    "raven", "robin", "seal", "stork", "tapir", "walrus", "wren",
];

/// A name that fits into a tag, and that redaction leaves as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentName(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadName {
    #[error("an agent's name must have 1 to {MAX_BYTES} bytes")]
    Length,
    #[error("an agent's name may have only letters, digits, spaces and - _ . /")]
    Character,
    #[error("an agent's name must not look like a secret or a person's detail, because all sites see it")]
    Private,
}

impl AgentName {
    pub fn parse(text: &str) -> Result<Self, BadName> {
        let name = Self(single_spaced(text));
        if is_private(&name.0) {
            Err(BadName::Private)
        } else if name.0.is_empty() || name.0.len() > MAX_BYTES {
            Err(BadName::Length)
        } else if !name.0.chars().all(is_allowed) {
            Err(BadName::Character)
        } else {
            Ok(name)
        }
    }

    /// A valid name for a text that is none. Different texts get different names.
    pub(crate) fn repaired(text: &str) -> Self {
        let hash = short_hash(text);
        let mut kept = String::new();
        for character in text.chars().filter(|it| is_allowed(*it)) {
            if kept.len() + character.len_utf8() > KEPT_BYTES {
                break;
            }
            kept.push(character);
        }
        match Self::parse(&format!("{}-{hash}", kept.trim_end())) {
            Ok(name) if !kept.trim().is_empty() && !is_private(text) => name,
            _ => Self(format!("agent-{hash}")),
        }
    }

    /// A name such as `brisk-heron-42`. It depends only on the agent's tag, so it has no word of any prompt.
    pub(crate) fn generated(tag: &str) -> Self {
        let [adjective, animal, number, ..] = blake3::hash(tag.as_bytes()).as_bytes().map(usize::from);
        let adjective = ADJECTIVES[adjective % ADJECTIVES.len()];
        let animal = ANIMALS[animal % ANIMALS.len()];
        Self(format!("{adjective}-{animal}-{}", 10 + number % 90))
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for AgentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

pub(super) fn tag_of(name: &str) -> String {
    format!("{NAME_PREFIX}{name}")
}

fn is_allowed(character: char) -> bool {
    character.is_alphanumeric() || PUNCTUATION.contains(character)
}

/// Tags are redacted too, and the prefix may change what a pattern matches.
fn is_private(name: &str) -> bool {
    [name.to_owned(), tag_of(name)].iter().any(|text| redacted(text) != *text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_name_is_refused_and_its_repair_is_valid() {
        assert_eq!(AgentName::parse("  Triage   Agent ").unwrap().as_str(), "Triage Agent");
        let long = "billing ".repeat(10);
        for (text, error, start) in [
            (long.as_str(), BadName::Length, "billing billing"),
            ("<b>crane</b>", BadName::Character, "bcrane/b-"),
            ("ida.berg@northwind-books.net", BadName::Private, "agent-"),
        ] {
            assert_eq!(AgentName::parse(text), Err(error));
            let repaired = AgentName::repaired(text);
            assert!(repaired.as_str().starts_with(start), "{repaired}");
            assert_eq!(AgentName::parse(repaired.as_str()), Ok(repaired));
        }
        assert_ne!(AgentName::repaired(&format!("{long}a")), AgentName::repaired(&format!("{long}b")));
    }
}
