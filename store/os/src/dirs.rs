//! The user's directories.

use std::{env, path::PathBuf};

/// The path without links, `.` and `..`. On Windows it has the usual form `C:\…` wherever that is possible.
pub use dunce::canonicalize;

/// `HOME`, or `USERPROFILE` on Windows.
pub fn home() -> Option<PathBuf> {
    variable(if cfg!(windows) { "USERPROFILE" } else { "HOME" })
}

/// `XDG_DATA_HOME`, else `~/.local/share`, or `LOCALAPPDATA` on Windows. Relative paths are ignored.
pub fn data() -> Option<PathBuf> {
    let absolute = |path: Option<PathBuf>| path.filter(|path| path.is_absolute());
    absolute(variable("XDG_DATA_HOME")).or_else(|| absolute(local(".local/share")))
}

/// `XDG_CACHE_HOME`, else `~/.cache`, or `LOCALAPPDATA` on Windows.
pub fn cache() -> Option<PathBuf> {
    variable("XDG_CACHE_HOME").or_else(|| local(".cache"))
}

fn local(below_home: &str) -> Option<PathBuf> {
    if cfg!(windows) { variable("LOCALAPPDATA") } else { Some(home()?.join(below_home)) }
}

fn variable(name: &str) -> Option<PathBuf> {
    env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}
