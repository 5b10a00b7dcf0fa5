//! The lock files of npm, pnpm, Yarn and Bun. The last three are read by lines, which is fast enough for a hook.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use folklore_scope::Ecosystem;
use serde::Deserialize;

use super::{
    files,
    locks::{Dependent, Locked, Resolution},
};

type LockReader = fn(&Path) -> Option<Locked>;
const LOCKS: [(&str, LockReader); 5] = [
    ("npm-shrinkwrap.json", npm_lock),
    ("package-lock.json", npm_lock),
    ("pnpm-lock.yaml", pnpm_lock),
    ("yarn.lock", yarn_lock),
    ("bun.lock", bun_lock),
];
const PADDING: [char; 5] = [' ', '\u{a0}', ':', '\'', '"'];

/// A project that has changed its package manager may still have the lock file of the former one.
fn current(folder: &Path) -> Option<(&'static str, LockReader)> {
    let mut present: Vec<_> = LOCKS.into_iter().filter(|(name, _)| folder.join(name).is_file()).collect();
    if present.len() > 1 {
        let manifest: serde_json::Value = files::json(&folder.join("package.json")).unwrap_or_default();
        let (manager, _) = name_and_version(manifest["packageManager"].as_str().unwrap_or_default());
        present.sort_by_key(|(name, _)| !name.starts_with(manager));
    }
    present.first().copied()
}

pub(super) fn path(folder: &Path) -> Option<PathBuf> {
    current(folder).map(|(name, _)| folder.join(name))
}

pub(super) fn read(folder: &Path) -> Locked {
    current(folder).and_then(|(name, read)| read(&folder.join(name))).unwrap_or_default()
}

fn add(locked: &mut Locked, dependent: Dependent, key: &str, (name, version): (&str, &str)) {
    locked.releases.push((name.to_owned(), version.to_owned()));
    let key = Some(key.to_owned());
    locked.resolutions.push(Resolution { dependent, key, name: name.to_owned(), version: version.to_owned() });
}

#[derive(Deserialize)]
struct NpmEntry {
    name: Option<String>,
    version: Option<String>,
    /// For a link to a member, its path. npm 6 can write `false`.
    #[serde(default)]
    resolved: serde_json::Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NpmLock {
    /// By path.
    packages: BTreeMap<String, NpmEntry>,
    /// By name, in the first format.
    dependencies: BTreeMap<String, NpmEntry>,
}

fn npm_lock(path: &Path) -> Option<Locked> {
    let lock: NpmLock = files::json(path)?;
    let entries = if lock.packages.is_empty() { lock.dependencies } else { lock.packages };
    let mut locked = Locked::default();
    for (path, entry) in &entries {
        let linked = || entries.get(entry.resolved.as_str()?)?.version.as_deref();
        let Some(version) = entry.version.as_deref().or_else(linked) else { continue };
        let (folder, key) = path.rsplit_once("node_modules/").unwrap_or(("", path));
        let name = entry.name.as_deref().unwrap_or(key);
        add(&mut locked, Dependent::Folder(folder.into()), key, unalias(name, version));
    }
    Some(locked)
}

fn pnpm_lock(path: &Path) -> Option<Locked> {
    let text = files::text(path)?;
    let mut locked = Locked::default();
    // The keys that lead to the current line.
    let mut keys = Vec::new();
    for line in text.lines() {
        let is_detail = matches!(keys.first(), Some(&("packages" | "snapshots"))) && line.starts_with("   ");
        if is_detail || line.trim_start().starts_with('#') {
            continue;
        }
        let Some((key, value)) = line.split_once(':') else { continue };
        keys.truncate((key.len() - key.trim_start().len()) / 2);
        keys.push(key.trim_matches(PADDING));
        let (folder, entry) = match keys.as_slice() {
            ["packages", id] => {
                let (name, version) = name_and_version(id.trim_start_matches('/'));
                locked.releases.push((name.to_owned(), without_peers(version).to_owned()));
                continue;
            }
            ["importers", folder, entry @ ..] => (*folder, entry),
            // Before format 9, a single project has no importers.
            entry => ("", entry),
        };
        let value = value.trim_matches(PADDING);
        if let ["dependencies" | "devDependencies" | "optionalDependencies", key, field @ ..] = entry
            && matches!(field, [] | ["version"])
            && !value.is_empty()
        {
            add(&mut locked, Dependent::folder(folder), key, pnpm_release(key, value));
        }
    }
    Some(locked)
}

/// An alias resolves to `name@1.0.0`, and in earlier formats to `/name@1.0.0` or `/name/1.0.0`.
fn pnpm_release<'a>(key: &'a str, value: &'a str) -> (&'a str, &'a str) {
    let version = without_peers(value);
    if version.contains(':') || semver::Version::parse(version).is_ok() {
        return (key, version);
    }
    let (name, version) = name_and_version(value.trim_start_matches('/'));
    (name, without_peers(version))
}

/// pnpm appends them, as in `1.0.0(peer@2.0.0)` or `1.0.0_peer@2.0.0`.
fn without_peers(version: &str) -> &str {
    version.split(['(', '_']).next().unwrap_or_default()
}

/// Each entry has a line with the requirements that it satisfies, and then an indented one with its version.
fn yarn_lock(path: &Path) -> Option<Locked> {
    let text = files::text(path)?;
    let mut locked = Locked::default();
    let mut requirements = "";
    for line in text.lines() {
        if let Some(version) = line.strip_prefix("  version") {
            for requirement in requirements.split(',') {
                let (key, specifier) = name_and_version(requirement.trim_matches(PADDING));
                let (name, range) = unalias(key, specifier);
                add(&mut locked, Dependent::Range(range.to_owned()), key, (name, version.trim_matches(PADDING)));
            }
        } else if !line.starts_with(' ') {
            requirements = line;
        }
    }
    Some(locked)
}

/// Each package is one line, as in `"key": ["name@1.0.0", …`. One that is not hoisted has `"dependent/key"`.
fn bun_lock(path: &Path) -> Option<Locked> {
    let text = files::text(path)?;
    let mut locked = Locked::default();
    for (place, rest) in text.lines().filter_map(|line| line.split_once("\": [\"")) {
        let (name, version) = name_and_version(rest.split('"').next().unwrap_or_default());
        if version.is_empty() {
            continue;
        }
        let (first, rest) = Ecosystem::Npm.split_name(place.trim_start().trim_start_matches('"'));
        match rest.strip_prefix('/') {
            Some(key) => add(&mut locked, Dependent::Package(first.to_owned()), key, (name, version)),
            None => add(&mut locked, Dependent::folder(""), first, (name, version)),
        }
    }
    Some(locked)
}

/// The package and range of a specifier such as `^1` or `npm:other@^1`. Yarn also writes `npm:^1` and `npm:latest`.
pub(super) fn unalias<'a>(key: &'a str, specifier: &'a str) -> (&'a str, &'a str) {
    match specifier.strip_prefix("npm:") {
        Some(target) if target.contains('@') => name_and_version(target),
        Some(range) => (key, range),
        None => (key, specifier),
    }
}

pub(super) fn name_and_version(text: &str) -> (&str, &str) {
    let (name, rest) = Ecosystem::Npm.split_name(text);
    (name, rest.trim_start_matches(['@', '/']))
}
