//! Which members of a mailbox run another version than this node.

use std::{collections::BTreeMap, fmt};

use folklore_api::TimeMs;
use folklore_protocol::{AuthorId, Roster};

use super::{
    contents::CheckIn,
    schedule::{ABSENCE, between},
};

/// What this node writes into its check-in.
pub(super) const OWN_VERSION: &str = env!("CARGO_PKG_VERSION");

/// A release, as far as a check-in tells. The order is that of their age.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version([u32; 3]);

impl Version {
    /// That of a check-in which names none.
    const UNKNOWN: Self = Self([0; 3]);
    pub(crate) const OLDEST_SUPPORTED: Self = Self([0, 1, 8]);

    pub(crate) fn own() -> Self {
        Self::parse(OWN_VERSION)
    }

    /// Keeps only the numbers, because a check-in is not signed and its text is shown to the user.
    fn parse(text: &str) -> Self {
        let mut numbers = text.split(['.', '-', '+']).map(|part| part.parse().unwrap_or_default());
        Self(std::array::from_fn(|_| numbers.next().unwrap_or_default()))
    }

    pub(super) fn of(check_in: &CheckIn) -> Self {
        check_in.version.as_deref().map_or(Self::UNKNOWN, Self::parse)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        if *self == Self::UNKNOWN { f.write_str("an unknown version") } else { write!(f, "{major}.{minor}.{patch}") }
    }
}

/// The members other than `me` that are still active, and whose version differs from this node's.
pub(super) fn other_versions(
    check_ins: &BTreeMap<AuthorId, CheckIn>,
    roster: &Roster,
    me: AuthorId,
) -> BTreeMap<AuthorId, Version> {
    let mut versions = BTreeMap::new();
    for (key, check_in) in check_ins {
        let is_member = *key != me && roster.may_write(key) && !roster.role(key).left;
        let version = Version::of(check_in);
        if is_member && between(check_in.time, TimeMs::now()) < ABSENCE && version != Version::own() {
            versions.insert(*key, version);
        }
    }
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_in_tells_its_release_and_shows_no_text() {
        for (fields, shown) in [
            ("", "an unknown version"),
            (r#", "version": "0.12.3-beta""#, "0.12.3"),
            (r#", "version": "run this""#, "an unknown version"),
        ] {
            let check_in = CheckIn { time: TimeMs(0), addresses: Vec::new(), projects: Vec::new(), version: None };
            let json = serde_json::to_string(&check_in).unwrap().replace('}', &format!("{fields}}}"));
            assert_eq!(Version::of(&serde_json::from_str(&json).unwrap()).to_string(), shown);
        }
    }
}
