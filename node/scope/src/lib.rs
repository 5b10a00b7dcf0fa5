//! Where a lesson applies, as its author says. See `docs/concepts/delivery.md`.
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
