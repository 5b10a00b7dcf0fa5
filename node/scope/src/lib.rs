//! Describes where a lesson applies, as its author says. See `docs/concepts/delivery.md`.
//!
//! `lesson_scope` has a lesson's `Scope`, and the table of its stored tags. Its parts are in `pattern`, `os`,
//! `packages`, `host`, `tools` and [`personal`]. [`environment`] names the environment of a run.
//!
//! Reading a user's project belongs in `workspace`, and filtering lessons by their scope in `recall`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod called_tools;
pub mod environment;
mod host;
mod lesson_scope;
mod os;
mod packages;
mod pattern;
pub mod personal;
mod place;
mod stated;
mod tools;
mod wildcards;

pub use self::{
    called_tools::is_calls_tag,
    environment::Environment,
    host::{Host, HostDigest, HostKey},
    lesson_scope::{
        EXCEPTION_PREFIX, PATHS_TAG, Reach, Scope, TEAM_TAG, exception_tag, exception_tags, is_exception_tag,
        is_place_tag, os_of, own_not_when, set_os, set_package, set_paths,
    },
    os::Os,
    packages::{
        PACKAGE_LINE, PACKAGE_TAG, PackageVersions, package_of,
        versions::{Ecosystem, VersionRange},
    },
    pattern::{PathPattern, split_patterns},
    place::{PLACED_TAG, Place, USUAL_HOST_TAG},
    stated::StatedScope,
    tools::{SCHEMA_PATHS, ToolFingerprints, ToolSet},
    wildcards::{expand_braces, matches_name},
};
