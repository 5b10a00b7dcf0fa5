//! The lock files of uv, Poetry, PDM and Pipenv, and the standard `pylock.toml`.

use std::path::{Path, PathBuf};

use folklore_scope::Ecosystem;
use serde_json::Value;

use super::{
    files::{self, entries, members},
    locks::Locked,
};

const PIPENV_LOCK: &str = "Pipfile.lock";
const LOCKS: [&str; 5] = ["uv.lock", "poetry.lock", "pdm.lock", "pylock.toml", PIPENV_LOCK];

/// The main lock file, or else each `pylock.NAME.toml`, since any of those may be the one in use.
fn paths(folder: &Path) -> Vec<PathBuf> {
    match LOCKS.iter().map(|name| folder.join(name)).find(|path| path.is_file()) {
        Some(main) => vec![main],
        None => entries(folder, |name| name.starts_with("pylock.") && name.ends_with(".toml")),
    }
}

pub(super) fn path(folder: &Path) -> Option<PathBuf> {
    paths(folder).into_iter().next()
}

pub(super) fn read(folder: &Path) -> Locked {
    match paths(folder).as_slice() {
        [path] if path.ends_with(PIPENV_LOCK) => pipenv_lock(path),
        paths => {
            let texts: Vec<String> = paths.iter().filter_map(|path| files::text(path)).collect();
            Locked::from_tables(Ecosystem::Pypi, &texts.join("\n"))
        }
    }
}

fn pipenv_lock(path: &Path) -> Locked {
    let lock: Value = files::json(path).unwrap_or_default();
    let mut locked = Locked::default();
    for (name, entry) in members(&lock).flat_map(|(_, category)| members(category)) {
        if let Some(version) = entry["version"].as_str().and_then(|pin| pin.strip_prefix("==")) {
            locked.releases.push((Ecosystem::Pypi.normal_name(name), version.to_owned()));
        }
    }
    locked
}
