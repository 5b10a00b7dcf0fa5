//! A lesson's [`Scope`], and the tags and `not_when` lines in which it is stored.
//!
//! | part | tag | line in `not_when` |
//! | --- | --- | --- |
//! | paths | `scope:paths` | ``outside the paths `web/**`, `*.css` `` |
//! | operating system | `scope:os:macos` | `on a system other than macOS` |
//! | package | `scope:package` | ``in a project without `pypi:httpx >=0.28` `` |
//! | all of a team's repositories | `scope:team`, beside the tag of the project that it comes from | |
//! | personal | `scope:personal` | |
//! | a playbook's host | `scope:placed`, `scope:host:shop.example` | |
//! | a playbook's tools | `scope:placed`, `scope:tool:read_query`, `scope:definitions:` and a hash | |
//! | the tools of a host's routine | `scope:calls:` and their fingerprints | |
//!
//! Released nodes ignore these tags, but show `not_when` with every kind of lesson, and never merge lessons that differ
//! in it. The tags and lines are stored in signed lessons, so their spelling is fixed.

use folklore_api::{ApiError, ApiResult, short_id};
use folklore_fixes::tags::{SUPERSEDES_PREFIX, Tags};
use folklore_protocol::{Lesson, LessonDraft, LessonId, MAX_CONDITION_BYTES};

use crate::{
    os::Os,
    packages::{PACKAGE_LINE, PACKAGE_TAG, PackageVersions, package_of},
    pattern::{PathPattern, split_patterns},
    personal::is_personal,
    place::Place,
};

/// Marks a lesson for some paths.
pub const PATHS_TAG: &str = "scope:paths";
/// Marks a lesson for every repository that uses its bank.
pub const TEAM_TAG: &str = "scope:team";
const OS_PREFIX: &str = "scope:os:";
/// Followed by the short id of a wider lesson, which this one replaces only within its own scope.
pub const EXCEPTION_PREFIX: &str = "scope:except:";
const PATHS_LINE: &str = "outside the paths ";
const OS_LINE: &str = "on a system other than ";
const MAX_PATTERNS: usize = 16;

/// The projects that a lesson is for, the narrowest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    Project,
    Team,
    Everywhere,
}

/// Where a lesson applies. All parts hold together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scope {
    pub reach: Reach,
    /// Only the agents of its author's node get it.
    pub is_personal: bool,
    /// `None` for every system.
    pub os: Option<Os>,
    /// Empty for every path.
    pub paths: Vec<PathPattern>,
    /// `None` if the project may use any packages.
    pub package: Option<PackageVersions>,
    pub place: Place,
}

impl Scope {
    pub fn of(lesson: &LessonDraft) -> Self {
        let reach = match (lesson.tags.has_project(), lesson.tags.has(TEAM_TAG)) {
            (_, true) => Reach::Team,
            (true, false) => Reach::Project,
            (false, false) => Reach::Everywhere,
        };
        let package = package_of(lesson).and_then(|text| text.parse().ok());
        let place = Place::of(&lesson.tags);
        Self { reach, is_personal: is_personal(lesson), os: os_of(lesson), paths: paths_of(lesson), package, place }
    }

    /// Whether a lesson of this scope can stand in for one of `other`. A personal lesson and a shared one have
    /// different readers, so neither can.
    pub fn covers(&self, other: &Self) -> bool {
        let has_same_readers = self.is_personal == other.is_personal && self.place == other.place;
        has_same_readers && self.reach >= other.reach && self.covers_places_of(other)
    }

    /// Whether this has all the systems, paths and package versions of `other`.
    pub fn covers_places_of(&self, other: &Self) -> bool {
        let is_covered = |path: &PathPattern| self.paths.iter().any(|own| own.covers(path));
        let has_paths = self.paths.is_empty() || (!other.paths.is_empty() && other.paths.iter().all(is_covered));
        let has_versions =
            self.package.as_ref().is_none_or(|own| other.package.as_ref().is_some_and(|it| own.covers(it)));
        has_paths && has_versions && (self.os.is_none() || self.os == other.os)
    }

    /// False if no agent can be in both scopes at once.
    pub fn may_overlap(&self, other: &Self) -> bool {
        let meets = |own: &PathPattern| other.paths.iter().any(|path| own.may_overlap(path));
        let shares_path = self.paths.is_empty() || other.paths.is_empty() || self.paths.iter().any(meets);
        let packages = self.package.as_ref().zip(other.package.as_ref());
        let shares_version = packages.is_none_or(|(own, other)| own.may_overlap(other));
        let shares_place = self.place == other.place || [&self.place, &other.place].contains(&&Place::Agent);
        shares_path
            && shares_version
            && shares_place
            && (self.os.is_none() || other.os.is_none() || self.os == other.os)
    }

    /// The place, the paths, the package and the system in words, as in ``for `web/**` on Linux``. `None` if there are none.
    pub fn places(&self) -> Option<String> {
        let mut parts = Vec::from_iter(self.place.condition());
        if !self.paths.is_empty() {
            parts.push(format!("for {}", listed(&self.paths)));
        }
        if let Some(package) = &self.package {
            parts.push(format!("with `{}`", package.label()));
        }
        if let Some(os) = self.os {
            parts.push(format!("on {os}"));
        }
        if parts.is_empty() { None } else { Some(parts.join(" ")) }
    }
}

/// The tag of the lessons that replace `lesson` within their own, narrower scope.
pub fn exception_tag(lesson: &LessonId) -> String {
    format!("{EXCEPTION_PREFIX}{}", short_id(&lesson.to_string()))
}

/// The tags of the exceptions to a lesson, and to the earlier versions that it names.
pub fn exception_tags(lesson: &Lesson) -> Vec<String> {
    let earlier = lesson.tags.iter().filter_map(|tag| tag.strip_prefix(SUPERSEDES_PREFIX));
    let inherited = earlier.map(|id| format!("{EXCEPTION_PREFIX}{}", short_id(id)));
    [exception_tag(&lesson.id())].into_iter().chain(inherited).collect()
}

pub fn is_exception_tag(tag: &str) -> bool {
    tag.starts_with(EXCEPTION_PREFIX)
}

/// Whether a tag limits a lesson to some paths, a package or one system.
pub fn is_place_tag(tag: &str) -> bool {
    tag == PATHS_TAG || tag == PACKAGE_TAG || tag.starts_with(OS_PREFIX)
}

/// The only system that a lesson is for.
pub fn os_of(lesson: &LessonDraft) -> Option<Os> {
    lesson.tags.iter().find_map(|tag| Os::named(tag.strip_prefix(OS_PREFIX)?))
}

/// A peer may have stored a pattern that this node would have refused. That one is left out.
fn paths_of(lesson: &LessonDraft) -> Vec<PathPattern> {
    if !lesson.tags.has(PATHS_TAG) {
        return Vec::new();
    }
    let line = lesson.not_when.lines().find_map(|line| line.strip_prefix(PATHS_LINE)).unwrap_or_default();
    let quoted = line.split('`').skip(1).step_by(2);
    quoted.take(MAX_PATTERNS).filter_map(|text| PathPattern::parse(text).ok()).collect()
}

/// A lesson's `not_when` without the lines that store its scope.
pub fn own_not_when(lesson: &LessonDraft) -> String {
    let is_scope = |line: &str| {
        (line.starts_with(PATHS_LINE) && !paths_of(lesson).is_empty())
            || (line.starts_with(PACKAGE_LINE) && Scope::of(lesson).package.is_some())
            || (line.starts_with(OS_LINE) && os_of(lesson).is_some())
    };
    lesson.not_when.lines().filter(|line| !is_scope(line)).collect::<Vec<_>>().join("\n")
}

/// Limits a lesson to these patterns, in place of any that it had. None, or one that matches everything, lifts the
/// limit. After an error the lesson is unchanged.
pub fn set_paths(lesson: &mut LessonDraft, patterns: &[String]) -> ApiResult<()> {
    let texts: Vec<&str> = patterns.iter().flat_map(|it| split_patterns(it)).take(MAX_PATTERNS + 1).collect();
    if texts.len() > MAX_PATTERNS {
        return Err(ApiError::bad_request(format!("a lesson takes at most {MAX_PATTERNS} paths: name their folder")));
    }
    let mut paths = texts.into_iter().map(PathPattern::parse).collect::<ApiResult<Vec<_>>>()?;
    paths.sort_by(|one, other| one.as_str().cmp(other.as_str()));
    paths.dedup();
    let is_limited = !paths.is_empty() && !paths.iter().any(PathPattern::matches_everything);
    set_line(lesson, PATHS_LINE, is_limited.then(|| listed(&paths)))?;
    lesson.tags.retain(|tag| tag != PATHS_TAG);
    if is_limited {
        lesson.tags.push(PATHS_TAG.into());
    }
    Ok(())
}

pub fn set_os(lesson: &mut LessonDraft, os: Option<Os>) -> ApiResult<()> {
    set_line(lesson, OS_LINE, os.map(|os| os.to_string()))?;
    lesson.tags.retain(|tag| !tag.starts_with(OS_PREFIX));
    if let Some(os) = os {
        lesson.tags.push(format!("{OS_PREFIX}{}", os.to_string().to_lowercase()));
    }
    Ok(())
}

pub fn set_package(lesson: &mut LessonDraft, package: Option<&PackageVersions>) -> ApiResult<()> {
    set_line(lesson, PACKAGE_LINE, package.map(|package| format!("{package}`")))?;
    lesson.tags.retain(|tag| tag != PACKAGE_TAG);
    if package.is_some() {
        lesson.tags.push(PACKAGE_TAG.into());
    }
    Ok(())
}

/// Replaces or removes the line of `not_when` that begins with `start`.
fn set_line(lesson: &mut LessonDraft, start: &str, value: Option<String>) -> ApiResult<()> {
    let line = value.map(|value| format!("{start}{value}"));
    let kept = lesson.not_when.lines().filter(|line| !line.starts_with(start));
    let mut lines: Vec<&str> = kept.chain(line.as_deref()).collect();
    // Equal scopes must give equal text, whichever part was set first.
    lines.sort_by_key(|line| (line.starts_with(OS_LINE), line.starts_with(PATHS_LINE), line.starts_with(PACKAGE_LINE)));
    let text = lines.join("\n");
    if text.len() > MAX_CONDITION_BYTES {
        return Err(ApiError::bad_request(format!(
            "the paths and not_when together exceed {MAX_CONDITION_BYTES} bytes: give fewer or shorter ones"
        )));
    }
    lesson.not_when = text;
    Ok(())
}

fn listed(paths: &[PathPattern]) -> String {
    paths.iter().map(|path| format!("`{}`", path.as_str())).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;

    use super::*;
    use crate::StatedScope;

    fn lesson(paths: &str, os: &str) -> Lesson {
        let mut fields = LessonDraft {
            kind: LessonKind::Strategy,
            title: "A title".into(),
            applies_when: String::new(),
            not_when: "in CI".into(),
            content: "Use pnpm.".into(),
            task: String::new(),
            domain: String::new(),
            tags: vec!["project:shop".into()],
        };
        StatedScope { paths: vec![paths.into()], os: Some(os.into()), ..StatedScope::default() }
            .apply(&mut fields)
            .unwrap();
        Lesson::new(fields).unwrap()
    }

    #[test]
    fn the_stored_form_never_changes() {
        let stored = lesson("web/**, *.{css,scss}", "Darwin");
        assert_eq!(stored.not_when, "in CI\noutside the paths `*.{css,scss}`, `web/**`\non a system other than macOS");
        assert_eq!(stored.tags, ["project:shop", "scope:os:macos", "scope:paths"]);
        assert_eq!(Scope::of(&stored).places().unwrap(), "for `*.{css,scss}`, `web/**` on macOS");
        assert_eq!(own_not_when(&stored), "in CI");
        assert_eq!(lesson("**/*", "any").tags, ["project:shop"]);
    }

    #[test]
    fn a_scope_covers_narrower_ones_and_is_apart_from_its_siblings() {
        for (one, other, covers, overlaps) in [
            (("", ""), ("web/**", "linux"), true, true),
            (("web/", ""), ("web/src/*.ts", ""), true, true),
            (("web/**", ""), ("", ""), false, true),
            (("web/**", ""), ("web/**, api/**", ""), false, true),
            (("web/**", ""), ("*.ts", ""), false, true),
            (("web/**", ""), ("mobile/**", ""), false, false),
            (("", "linux"), ("", "macos"), false, false),
        ] {
            let [first, second] = [one, other].map(|(paths, os)| Scope::of(&lesson(paths, os)));
            assert_eq!(first.covers(&second), covers, "{one:?} {other:?}");
            assert_eq!(first.may_overlap(&second), overlaps, "{one:?} {other:?}");
        }
    }
}
