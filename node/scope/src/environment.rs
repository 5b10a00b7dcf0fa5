//! The environment of a request or a run, such as staging. See `docs/concepts/environments.md`.
//!
//! A request's [`Environment`] is resolved when its caller is authorised, and services read it from their
//! `View`. The functions here spell it in what is stored.
//!
//! Each environment of a project is a project of its own, named like `shop [env:staging]`, or `[env:staging]` for runs
//! without a project. Whatever is kept by project therefore stays apart: evidence, rules, merges, cases and statistics.
//! The shared environment, production, has the plain name. Its lessons reach the others only through
//! `Audience::shared_projects`, which nothing is written to.
//!
//! The names are stored in signed lessons, so their spelling is fixed.

use std::fmt;

use folklore_api::{ApiError, ApiResult};
use folklore_fixes::tags::{PROJECT_PREFIX, Tags};
use folklore_protocol::{
    MAX_TAG_BYTES,
    canonical::{Lines, normalise},
};
use folklore_store::redact::{Classes, fires};

/// Marks every lesson outside production, so that one lookup in the index of tags can leave them all out. Sites of
/// 0.1.8 look for it too. It has the form of an expiry, which hid such lessons from earlier releases.
pub const OUTSIDE_PRODUCTION_TAG: &str = "expires:0:outside-its-environment";
/// The start of the stored tags that have the form of an expiry, and are none.
pub const FALSE_EXPIRY_PREFIX: &str = "expires:0:";
/// Langfuse calls an unnamed environment `default`.
const SHARED_NAMES: [&str; 5] = ["production", "prod", "prd", "live", "default"];
const OPENING: &str = "[env:";
const MAX_NAME_BYTES: usize = 24;
const NAME_HASH_DIGITS: usize = 8;
const PROJECT_HASH_DIGITS: usize = 16;

/// Where a request or a run takes place. The default is production.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Environment {
    /// The stored form of its name, padded with zeros. It is inline so that a view can be copied.
    name: [u8; MAX_NAME_BYTES],
}

impl Environment {
    pub const PRODUCTION: Self = Self { name: [0; MAX_NAME_BYTES] };
    /// Names the environment of a request to the daemon or to a gateway.
    pub const HEADER: &str = "Folklore-Environment";
    /// Names the environment of a command.
    pub const VARIABLE: &str = "FOLKLORE_ENVIRONMENT";

    /// The environment that a client calls `given`.
    pub fn named(given: &str) -> Self {
        Self::stored(named(given).as_deref())
    }

    /// The environment of a lesson or a run with these tags.
    pub fn of(tags: &[String]) -> Self {
        Self::stored(environment_of(tags))
    }

    /// The environment in a project's name, such as `shop [env:staging]`.
    pub fn of_project(project: &str) -> Self {
        Self::stored(split(project).1)
    }

    fn stored(name: Option<&str>) -> Self {
        let bytes = name.unwrap_or_default().as_bytes();
        Self { name: std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0)) }
    }

    /// `None` for production.
    pub fn name(&self) -> Option<&str> {
        let length = self.name.iter().position(|byte| *byte == 0).unwrap_or(MAX_NAME_BYTES);
        str::from_utf8(&self.name[..length]).ok().filter(|name| !name.is_empty())
    }

    pub fn is_production(self) -> bool {
        self == Self::PRODUCTION
    }

    /// Whether a caller in this environment may change a run or a lesson of `other`, given its id.
    ///
    /// Operators name no environment, and so are production's callers. They look after every environment.
    pub fn reaches(self, other: Self) -> bool {
        self.is_production() || self == other
    }
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name().unwrap_or("production"))
    }
}

impl fmt::Debug for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The stored form of a name that a client has given. `None` for the shared environment.
pub fn named(given: &str) -> Option<String> {
    let lower = normalise(&given.to_lowercase(), Lines::One);
    if lower.is_empty() || SHARED_NAMES.contains(&lower.as_str()) {
        return None;
    }
    let mut name: String = lower.chars().map(|c| if is_name_char(c) { c } else { '-' }).collect();
    let is_secret = fires(given, Classes::CREDENTIAL).is_some() || fires(&name, Classes::ALL).is_some();
    if is_secret {
        name.clear();
    } else if name.len() <= MAX_NAME_BYTES {
        return Some(name);
    }
    while name.len() > MAX_NAME_BYTES - NAME_HASH_DIGITS {
        name.pop();
    }
    Some(name + &blake3::hash(lower.as_bytes()).to_hex()[..NAME_HASH_DIGITS])
}

fn is_name_char(c: char) -> bool {
    c.is_alphanumeric() || c == '-' || c == '_'
}

/// The environment of a lesson or a run with these tags. `None` for the shared one.
pub fn environment_of(tags: &[String]) -> Option<&str> {
    tags.iter().filter_map(|tag| tag.strip_prefix(PROJECT_PREFIX)).find_map(|name| split(name).1)
}

/// Whether lessons or runs with these tags are of one environment.
pub fn is_same(one: &[String], other: &[String]) -> bool {
    environment_of(one) == environment_of(other)
}

/// Whether the tags name a project, and not only an environment.
pub fn names_project(tags: &[String]) -> bool {
    tags.project_names().any(|name| !matches!(split(name), ("", Some(_))))
}

/// The name of a project, which may be empty, in an environment that is already [`named`].
pub fn join(project: &str, environment: Option<&str>) -> String {
    let Some(environment) = environment else { return project.to_owned() };
    match split(project).0 {
        "" => format!("{OPENING}{environment}]"),
        plain => format!("{plain} {OPENING}{environment}]"),
    }
}

/// The reverse of [`join`].
pub fn split(project: &str) -> (&str, Option<&str>) {
    match project.strip_suffix(']').and_then(|rest| rest.rsplit_once(OPENING)) {
        Some((plain, name)) if (1..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(is_name_char) => {
            (plain.trim_end(), Some(name))
        }
        _ => (project, None),
    }
}

/// The tag that stands for `project_tag`, or for no project, in an environment. A project's name that leaves no room is
/// hashed.
pub fn tag(project_tag: Option<&str>, environment: &str) -> String {
    let name = project_tag.and_then(|tag| tag.strip_prefix(PROJECT_PREFIX)).unwrap_or_default();
    let tag_of = |name: &str| format!("{PROJECT_PREFIX}{}", join(name, Some(environment)));
    let readable = tag_of(name);
    if readable.len() <= MAX_TAG_BYTES {
        return readable;
    }
    tag_of(&blake3::hash(name.as_bytes()).to_hex()[..PROJECT_HASH_DIGITS])
}

/// Moves a run or a lesson into an environment. It keeps only its main project.
pub fn enter(tags: &mut Vec<String>, environment: &str) {
    let own = tag(tags.projects().next().map(String::as_str), environment);
    tags.retain(|tag| !tag.starts_with(PROJECT_PREFIX));
    // A run loses its excess tags from the end.
    tags.insert(0, own);
}

/// Like [`enter`], for a run whose tags must still tell which project's shared lessons it gets.
pub fn enter_recorded(tags: &mut Vec<String>, environment: &str) -> ApiResult<()> {
    let name = join(tags.project_names().next().unwrap_or_default(), Some(environment));
    match (PROJECT_PREFIX.len() + name.len()).saturating_sub(MAX_TAG_BYTES) {
        0 => {
            enter(tags, environment);
            Ok(())
        }
        excess => Err(ApiError::bad_request(format!(
            "the names of the project and the environment are {excess} bytes too long together: shorten one"
        ))),
    }
}

/// Gives a new lesson the [`OUTSIDE_PRODUCTION_TAG`] if it is an environment's, and removes that otherwise.
pub fn mark_if_outside_production(tags: &mut Vec<String>) {
    tags.retain(|tag| tag != OUTSIDE_PRODUCTION_TAG);
    if environment_of(tags).is_some() {
        tags.push(OUTSIDE_PRODUCTION_TAG.into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_never_changes() {
        assert_eq!(tag(Some("project:shop"), "staging"), "project:shop [env:staging]");
        assert_eq!(tag(None, "staging"), "project:[env:staging]");
    }

    #[test]
    fn every_name_gives_a_tag_that_fits_and_is_read_back() {
        let long_project = format!("{PROJECT_PREFIX}{}", "p".repeat(56));
        for given in ["Staging", "QA 1", "a] [env:b", "测试", "preview-of-pull-request-1234", "ann@example.com"] {
            let name = named(given).unwrap();
            assert_eq!(named(&name).as_ref(), Some(&name));
            assert_eq!(Environment::named(given).name(), Some(name.as_str()));
            for project in [None, Some("project:shop"), Some(long_project.as_str())] {
                let tags = [tag(project, &name)];
                assert!(tags[0].len() <= MAX_TAG_BYTES, "{tags:?}");
                assert_eq!(environment_of(&tags), Some(name.as_str()));
                assert_eq!(names_project(&tags), project.is_some());
            }
        }
        assert_ne!(named("preview-of-pull-request-1234"), named("preview-of-pull-request-1235"));
    }
}
