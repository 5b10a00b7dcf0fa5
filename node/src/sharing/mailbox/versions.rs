//! Which members of a mailbox run another version than this node, and what an earlier release gets wrong in their bank.

use std::{collections::BTreeMap, fmt};

use folklore_protocol::{AuthorId, Roster, Statement, Status};

use super::{
    contents::CheckIn,
    schedule::{ABSENCE, between},
};
use crate::{api::TimeMs, recall::decisions::Decisions};

/// What this node writes into its check-in.
pub(super) const OWN_VERSION: &str = env!("CARGO_PKG_VERSION");

/// A release, as far as a check-in tells. The order is that of their age.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Version {
    /// Release 0.0.3, whose check-ins name neither a version nor projects.
    SingleOwner,
    /// Release 0.1.0, whose check-ins name no version.
    Unnamed,
    Named([u32; 3]),
}

impl Version {
    pub fn own() -> Self {
        Self::parse(OWN_VERSION)
    }

    /// Keeps only the numbers, because a check-in is not signed and its text is shown to the user.
    fn parse(text: &str) -> Self {
        let mut numbers = text.split(['.', '-', '+']).map(|part| part.parse().unwrap_or_default());
        Self::Named(std::array::from_fn(|_| numbers.next().unwrap_or_default()))
    }

    pub(super) fn of(check_in: &CheckIn, is_team: bool) -> Self {
        match &check_in.version {
            Some(text) => Self::parse(text),
            None if is_team && check_in.projects.is_empty() => Self::SingleOwner,
            None => Self::Unnamed,
        }
    }

    /// What a member with this version gets wrong in a bank, as predicates.
    pub fn shortcomings(self, roster: &Roster, decisions: &Decisions) -> Vec<&'static str> {
        let mut has_further_owner = false;
        let mut has_former_owner = false;
        for record in roster.records() {
            match Statement::of(record.claim()) {
                Some(Statement::OwnerNamed { member, .. }) if roster.admits(record).is_ok() => {
                    has_further_owner = true;
                    has_former_owner |= roster.role(&member).status == Status::Removed;
                }
                Some(Statement::Resigned) => has_former_owner = true,
                _ => {}
            }
        }
        let mut found = Vec::new();
        if self == Self::SingleOwner && has_further_owner {
            found.push("ignores what every owner but the first removes, erases or decides");
        }
        if self == Self::Unnamed && has_former_owner {
            found.push("gives its agents the lessons that a former owner removed");
        }
        if self <= Self::Unnamed && !(decisions.pins.is_empty() && decisions.approvals.is_empty()) {
            found.push("ignores the curators' pins and approvals");
        }
        found
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SingleOwner => f.write_str("0.0.3"),
            Self::Unnamed => f.write_str("0.1.0"),
            Self::Named([major, minor, patch]) => write!(f, "{major}.{minor}.{patch}"),
        }
    }
}

/// The members other than `me` that are still active, and whose version differs from this node's.
pub(super) fn other_versions(
    check_ins: &BTreeMap<AuthorId, CheckIn>,
    roster: &Roster,
    me: AuthorId,
    is_team: bool,
) -> BTreeMap<AuthorId, Version> {
    let mut versions = BTreeMap::new();
    for (key, check_in) in check_ins {
        let is_member = *key != me && roster.may_write(key) && !roster.role(key).left;
        let version = Version::of(check_in, is_team);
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
            ("", "0.0.3"),
            (r#", "projects": [["mailbox"]]"#, "0.1.0"),
            (r#", "version": "0.12.3-beta""#, "0.12.3"),
            (r#", "version": "run this""#, "0.0.0"),
        ] {
            let check_in = CheckIn { time: TimeMs(0), addresses: Vec::new(), projects: Vec::new(), version: None };
            let json = serde_json::to_string(&check_in).unwrap().replace('}', &format!("{fields}}}"));
            assert_eq!(Version::of(&serde_json::from_str(&json).unwrap(), true).to_string(), shown);
        }
    }
}
