//! `package.json`, `node_modules`, and the lock files of npm, pnpm, Yarn and Bun.

use std::{collections::BTreeMap, path::Path};

use serde::Deserialize;
use serde_json::Value;

use super::{
    files::{self, entries, members},
    reader::{Declared, Installed, Locked, Reader},
};
use crate::packages::Ecosystem;

const MANIFEST: &str = "package.json";
const MODULES: &str = "node_modules";

type LockReader = fn(&Path) -> Option<Locked>;
const LOCKS: [(&str, LockReader); 5] = [
    ("npm-shrinkwrap.json", npm_lock),
    ("package-lock.json", npm_lock),
    ("pnpm-lock.yaml", pnpm_lock),
    ("yarn.lock", yarn_lock),
    ("bun.lock", bun_lock),
];

pub(super) struct Npm;

impl Reader for Npm {
    fn is_project(&self, folder: &Path) -> bool {
        [MANIFEST, MODULES].into_iter().chain(LOCKS.map(|(name, _)| name)).any(|name| folder.join(name).exists())
    }

    fn declared(&self, folder: &Path) -> Declared {
        let manifest: Value = files::json(&folder.join(MANIFEST)).unwrap_or_default();
        let mut declared = Declared::default();
        for kind in ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"] {
            for (name, range) in members(&manifest[kind]) {
                let range = range.as_str().unwrap_or_default();
                let aliased = range.strip_prefix("npm:").map(name_and_version);
                declared.0.push(aliased.unwrap_or_else(|| (name.clone(), range.to_owned())));
            }
        }
        declared
    }

    fn locked(&self, folder: &Path) -> Locked {
        LOCKS.iter().find_map(|(name, read)| read(&folder.join(name))).unwrap_or_default()
    }

    /// Those that the project's own code can import.
    fn installed(&self, folder: &Path) -> Vec<Installed> {
        let modules = folder.join(MODULES);
        let mut folders = entries(&modules, |name| !name.starts_with(['.', '@']));
        for scope in entries(&modules, |name| name.starts_with('@')) {
            folders.extend(entries(&scope, |_| true));
        }
        let package = |manifest: Value| {
            let bank = manifest["folklore"]["bank"].as_str().map(str::to_owned);
            Some(Installed { name: manifest["name"].as_str()?.to_owned(), bank })
        };
        folders.iter().filter_map(|folder| files::json(&folder.join(MANIFEST)).and_then(package)).collect()
    }

    fn installed_version(&self, folder: &Path, name: &str) -> Option<String> {
        let entry: Release = files::json(&folder.join(MODULES).join(name).join(MANIFEST))?;
        let is_alias = entry.name.is_some_and(|real| real != name);
        if is_alias { None } else { entry.version }
    }
}

#[derive(Deserialize)]
struct Release {
    name: Option<String>,
    version: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NpmLock {
    /// By path.
    packages: BTreeMap<String, Release>,
    /// By name, in the first format.
    dependencies: BTreeMap<String, Release>,
}

fn npm_lock(path: &Path) -> Option<Locked> {
    let lock: NpmLock = files::json(path)?;
    let named = |(path, release): (String, Release)| {
        let name = release.name.or_else(|| path.rsplit("node_modules/").next().map(str::to_owned))?;
        Some((name, release.version?))
    };
    Some(Locked(lock.packages.into_iter().chain(lock.dependencies).filter_map(named).collect()))
}

/// The keys of `packages` are `name@1.0.0`, and in earlier formats `/name@1.0.0(peer)` and `/name/1.0.0_peer`.
fn pnpm_lock(path: &Path) -> Option<Locked> {
    let mut locked = Locked::default();
    let mut is_in_packages = false;
    for line in files::text(path)?.lines().filter(|line| !line.trim().is_empty() && !line.starts_with("   ")) {
        if !line.starts_with(' ') {
            is_in_packages = line.trim_end() == "packages:";
        } else if is_in_packages {
            let key = line.trim_start_matches([' ', '\'', '"', '/']);
            let (name, rest) = name_and_version(key);
            let version = rest.split(['(', '_', ':', '\'', '"']).next().unwrap_or_default();
            locked.0.push((name, version.to_owned()));
        }
    }
    Some(locked)
}

/// Each entry has a line with the ranges that it satisfies, and then an indented one with its version.
fn yarn_lock(path: &Path) -> Option<Locked> {
    let mut locked = Locked::default();
    let mut name = "";
    let text = files::text(path)?;
    for line in text.lines() {
        if let Some(version) = line.strip_prefix("  version") {
            locked.0.push((name.to_owned(), version.trim_matches([' ', ':', '"']).to_owned()));
        } else if !line.starts_with(' ') {
            name = Ecosystem::Npm.split_name(line.trim_start_matches('"')).0;
        }
    }
    Some(locked)
}

/// Each package is one line, as in `"key": ["name@1.0.0", …`.
fn bun_lock(path: &Path) -> Option<Locked> {
    let text = files::text(path)?;
    let releases = text.lines().filter_map(|line| line.split_once("\": [\"")?.1.split('"').next());
    Some(Locked(releases.map(name_and_version).filter(|(_, version)| !version.is_empty()).collect()))
}

fn name_and_version(text: &str) -> (String, String) {
    let (name, rest) = Ecosystem::Npm.split_name(text);
    (name.to_owned(), rest.trim_start_matches(['@', '/']).to_owned())
}
