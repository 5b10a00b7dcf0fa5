//! Each ecosystem's rules for names and version ranges.

use folklore_protocol::canonical::single_spaced;

const MAX_RANGE_BYTES: usize = 200;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ecosystem {
    Cargo,
    Npm,
    Pypi,
}

impl Ecosystem {
    pub const ALL: [Self; 3] = [Self::Cargo, Self::Npm, Self::Pypi];

    pub fn prefix(self) -> &'static str {
        match self {
            Self::Cargo => "cargo",
            Self::Npm => "npm",
            Self::Pypi => "pypi",
        }
    }

    pub(super) fn named(prefix: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.prefix().eq_ignore_ascii_case(prefix))
    }

    /// PyPI ignores case and the kind of separator. The others need a name's exact spelling.
    pub fn normal_name(self, name: &str) -> String {
        if self != Self::Pypi {
            return name.to_owned();
        }
        let words: Vec<&str> = name.split(['-', '_', '.']).filter(|word| !word.is_empty()).collect();
        words.join("-").to_lowercase()
    }

    /// The package name at the start of `text`, which may be empty, and the rest.
    pub fn split_name(self, text: &str) -> (&str, &str) {
        let is_in_name = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let mut rest = text;
        if self == Self::Npm
            && let Some(scoped) = text.strip_prefix('@')
        {
            rest = scoped.trim_start_matches(is_in_name).strip_prefix('/').unwrap_or(text);
        }
        text.split_at(text.len() - rest.trim_start_matches(is_in_name).len())
    }

    fn example_range(self) -> &'static str {
        match self {
            Self::Cargo | Self::Pypi => ">=1.2, <2",
            Self::Npm => ">=1.2 <2",
        }
    }
}

/// The default is every version.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VersionRange {
    text: String,
    rule: Rule,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Rule {
    #[default]
    Any,
    Cargo(semver::VersionReq),
    Npm(Box<nodejs_semver::Range>),
    Pypi(pep440_rs::VersionSpecifiers),
}

impl VersionRange {
    pub fn parse(ecosystem: Ecosystem, text: &str) -> Result<Self, String> {
        if text.len() > MAX_RANGE_BYTES {
            return Err(format!("a version range has at most {MAX_RANGE_BYTES} bytes"));
        }
        let text = single_spaced(text);
        if text.is_empty() || text == "*" {
            return Ok(Self::default());
        }
        let rule = match ecosystem {
            Ecosystem::Cargo => text.parse().ok().map(Rule::Cargo),
            Ecosystem::Npm => parse_npm(&text).map(|range| Rule::Npm(Box::new(range))),
            Ecosystem::Pypi => text.parse().ok().map(Rule::Pypi),
        };
        let Some(rule) = rule else {
            let example = ecosystem.example_range();
            return Err(format!("'{text}' is no version range for {}: write one like '{example}'", ecosystem.prefix()));
        };
        let range = Self { text, rule };
        if !range.overlaps(&Self::default()) {
            return Err(format!("no version is in the range '{}'", range.text));
        }
        Ok(range)
    }

    /// Empty for every version.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// A pre-release counts as the release that it leads to, whose changes it has. A range that names a pre-release of
    /// the same release tells them apart.
    pub fn contains(&self, version: &str) -> bool {
        let Some(release) = self.release_after(version) else { return self.matches(version) };
        let numbers = release.trim_end_matches(".0");
        let mut named = self.named_versions().filter_map(|named| self.release_after(named));
        if named.any(|named| named.trim_end_matches(".0") == numbers) {
            return self.matches(version);
        }
        // Snapshots such as `0.0.0-experimental-5f2a` do not say which release they are near.
        numbers != "0" && self.matches(release)
    }

    /// `6.3.0` for `6.3.0-canary.14`. `None` if the version is no pre-release.
    fn release_after<'a>(&self, version: &'a str) -> Option<&'a str> {
        let (release, suffix) = version.split_at(version.find(|c: char| !c.is_ascii_digit() && !".!".contains(c))?);
        let is_prerelease = match self.rule {
            Rule::Any => false,
            Rule::Cargo(_) | Rule::Npm(_) => suffix.starts_with('-'),
            Rule::Pypi(_) => version.parse::<pep440_rs::Version>().is_ok_and(|it| it.any_prerelease()),
        };
        is_prerelease.then(|| release.trim_end_matches('.'))
    }

    fn named_versions(&self) -> impl Iterator<Item = &str> {
        self.text.split([' ', ',', '|']).map(|word| word.trim_start_matches(|c: char| !c.is_ascii_digit()))
    }

    /// The ecosystem's own rule for installing.
    fn matches(&self, version: &str) -> bool {
        match &self.rule {
            Rule::Any => true,
            Rule::Cargo(range) => version.parse().is_ok_and(|version| range.matches(&version)),
            Rule::Npm(range) => version.parse().is_ok_and(|version| range.satisfies(&version)),
            Rule::Pypi(range) => version.parse().is_ok_and(|version| range.contains(&version)),
        }
    }

    /// Whether this has every release that `other` has.
    pub fn covers(&self, other: &Self) -> bool {
        self.boundaries(other).iter().all(|version| self.contains(version) || !other.contains(version))
    }

    pub fn overlaps(&self, other: &Self) -> bool {
        self.boundaries(other).iter().any(|version| self.contains(version) && other.contains(version))
    }

    /// The versions at which either range can begin or end: those that it names, and their next patch, minor and major
    /// release. No release between two of them is judged differently, so they stand for all versions.
    fn boundaries(&self, other: &Self) -> Vec<String> {
        let mut versions = vec!["0.0.0".to_owned()];
        for named in self.named_versions().chain(other.named_versions()) {
            let mut numbers = named.split(|c: char| !c.is_ascii_digit()).map_while(|it| it.parse::<u32>().ok());
            let [major, minor, patch] = std::array::from_fn(|_| u64::from(numbers.next().unwrap_or(0)));
            versions.push(format!("{major}.{minor}.{patch}"));
            versions.push(format!("{major}.{minor}.{}", patch + 1));
            versions.push(format!("{major}.{}.0", minor + 1));
            versions.push(format!("{}.0.0", major + 1));
            // It may be a pre-release, or have a fourth number.
            if [self, other].iter().any(|range| range.rule != Rule::Any && range.contains(named)) {
                versions.push(named.to_owned());
            }
        }
        versions
    }
}

/// npm skips the words that it cannot read, which would silently widen a range.
fn parse_npm(text: &str) -> Option<nodejs_semver::Range> {
    let is_readable = |word: &str| {
        let version = word.trim_start_matches(['<', '>', '=', '~', '^', '-']);
        let is_plain = version.chars().all(|c| c.is_ascii_alphanumeric() || ".-+*".contains(c));
        version.is_empty() || (is_plain && nodejs_semver::Range::parse(version).is_ok())
    };
    if text.split([' ', '|']).all(is_readable) { nodejs_semver::Range::parse(text).ok() } else { None }
}
