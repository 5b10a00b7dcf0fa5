//! Names a package and some of its versions, as in `pypi:httpx >=0.28`.

pub(crate) mod versions;

use std::{fmt, str::FromStr};

use folklore_fixes::tags::Tags;
use folklore_protocol::LessonDraft;

pub(crate) use self::versions::{Ecosystem, VersionRange};

/// npm's limit, which is the highest.
const MAX_NAME_BYTES: usize = 214;
/// Marks a lesson for some versions of a package.
pub const PACKAGE_TAG: &str = "scope:package";
/// Begins the line of `not_when` that names them.
pub const PACKAGE_LINE: &str = "in a project without `";

/// The stored form of a lesson's [`PackageVersions`]. It may be of an ecosystem that only a later release knows.
pub fn package_of(lesson: &LessonDraft) -> Option<&str> {
    if !lesson.tags.has(PACKAGE_TAG) {
        return None;
    }
    lesson.not_when.lines().find_map(|line| line.strip_prefix(PACKAGE_LINE)?.strip_suffix('`'))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageVersions {
    pub ecosystem: Ecosystem,
    /// In its [normal form](Ecosystem::normal_name).
    pub name: String,
    pub range: VersionRange,
}

impl PackageVersions {
    /// The same package with other versions.
    pub fn with_range(&self, range: &str) -> Result<Self, String> {
        Ok(Self { range: VersionRange::parse(self.ecosystem, range)?, ..self.clone() })
    }

    pub(crate) fn covers(&self, other: &Self) -> bool {
        self.is_same_package(other) && self.range.covers(&other.range)
    }

    /// Whether one project can use both.
    pub(crate) fn may_overlap(&self, other: &Self) -> bool {
        !self.is_same_package(other) || self.range.overlaps(&other.range)
    }

    pub fn is_same_package(&self, other: &Self) -> bool {
        self.ecosystem == other.ecosystem && self.name == other.name
    }

    /// The name and the range, for a reader who knows the ecosystem.
    pub fn label(&self) -> String {
        format!("{} {}", self.name, self.range.as_str()).trim_end().to_owned()
    }
}

impl FromStr for PackageVersions {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = || "name a package as cargo:NAME, npm:NAME or pypi:NAME".to_owned();
        let (prefix, rest) = text.split_once(':').ok_or_else(expected)?;
        let ecosystem = Ecosystem::named(prefix.trim()).ok_or_else(expected)?;
        let (name, range) = ecosystem.split_name(rest.trim());
        if name.len() > MAX_NAME_BYTES || !name.ends_with(|c: char| c.is_ascii_alphanumeric() || c == '_') {
            return Err(expected());
        }
        let range = VersionRange::parse(ecosystem, range.trim_start_matches('@'))?;
        Ok(Self { ecosystem, name: ecosystem.normal_name(name), range })
    }
}

/// This form is stored in signed lessons.
impl fmt::Display for PackageVersions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.ecosystem.prefix(), self.label())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> PackageVersions {
        text.parse().unwrap()
    }

    #[test]
    fn usual_spellings_have_one_stored_form() {
        for (given, stored) in [
            ("PyPI: Zope.Interface>=6,  <7", "pypi:zope-interface >=6, <7"),
            ("npm:@scope/kit@^5", "npm:@scope/kit ^5"),
            ("cargo:rand_core 0.10", "cargo:rand_core 0.10"),
            ("pypi:quill *", "pypi:quill"),
        ] {
            assert_eq!(parse(given).to_string(), stored);
            assert_eq!(parse(stored), parse(given));
        }
    }

    #[test]
    fn another_ecosystems_syntax_is_refused() {
        for text in ["kit", "gem:kit", "npm:", "npm:@a/../b", "pypi:kit ^1", "npm:kit >=1, <2", "npm:kit 1 or later"] {
            assert!(text.parse::<PackageVersions>().is_err(), "{text}");
        }
        assert!("cargo:kit >2, <1".parse::<PackageVersions>().unwrap_err().contains("no version"));
    }

    #[test]
    fn each_ecosystem_has_its_own_rules() {
        for (text, inside, outside) in [
            ("cargo:kit 1.2.0", "1.9.0", "2.0.0"),
            ("npm:kit 1.2.0", "1.2.0", "1.9.0"),
            ("npm:kit 1.x || 3 - 4", "4.5.0", "2.1.0"),
            ("npm:kit >=6", "6.3.0-canary.14", "5.9.0-beta.1"),
            ("npm:kit <6", "5.9.0-beta.1", "6.0.0-rc.1"),
            ("npm:kit <6", "0.0.1", "0.0.0-experimental-5f2a"),
            ("npm:kit >=6.0.0-beta.3", "6.0.0-beta.10", "6.0.0-beta.2"),
            ("npm:kit >=6.0.0-beta.3", "6.1.0-alpha", "5.0.0-rc.1"),
            ("cargo:kit 0.10", "0.10.0-rc.2+build", "0.11.0-rc.1"),
            ("pypi:kit >=2", "2.0.dev3", "1.9rc1"),
            ("pypi:kit >=2.0b2", "2.0.0rc1", "2.0.0b1"),
            ("pypi:kit ~=1.4, !=1.5.*", "1.10.post1", "1.5.2"),
            ("cargo:kit =0.5.0-alpha", "0.5.0-alpha", "0.5.0"),
        ] {
            assert!(parse(text).range.contains(inside) && !parse(text).range.contains(outside), "{text}");
        }
    }

    #[test]
    fn a_range_covers_only_ranges_within_it() {
        for (one, other, covers, overlaps) in [
            ("pypi:kit >=0.28", "pypi:kit ~=0.29.1", true, true),
            ("pypi:kit >=0.28", "pypi:kit >=0.27", false, true),
            ("pypi:kit <2", "pypi:kit", false, true),
            ("pypi:kit >=4.9", "pypi:kit ==4.10.0.84", true, true),
            ("npm:kit >=1 <1.5", "npm:kit ^1.2", false, true),
            ("cargo:kit 0.9", "cargo:kit 0.10", false, false),
            ("cargo:kit", "npm:kit", false, true),
        ] {
            assert_eq!(parse(one).covers(&parse(other)), covers, "{one} {other}");
            assert_eq!(parse(one).may_overlap(&parse(other)), overlaps, "{one} {other}");
        }
    }
}
