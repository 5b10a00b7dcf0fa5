//! `package.json`, `node_modules`, and the workspace settings of npm, pnpm, Yarn and Bun.

use std::path::{Path, PathBuf};

use folklore_scope::{Ecosystem, VersionRange};
use serde::Deserialize;
use serde_json::Value;

use super::{
    files::{self, entries, members, strings},
    locks::Locked,
    manifest::{Manifest, Override, Requirement},
    npm_locks::{self, name_and_version, unalias},
    reader::{Found, Installed, Reader},
};

const MANIFEST: &str = "package.json";
pub(super) const MODULES: &str = "node_modules";
const PNPM_SETTINGS: &str = "pnpm-workspace.yaml";
const DEFAULT_CATALOG: &str = "catalog:default";

pub(super) struct Npm;

impl Reader for Npm {
    fn is_project(&self, folder: &Path) -> bool {
        [MANIFEST, MODULES, PNPM_SETTINGS].iter().any(|name| folder.join(name).exists())
            || self.lock_file(folder).is_some()
    }

    fn manifest(&self, folder: &Path) -> Manifest {
        let package: Value = files::json(&folder.join(MANIFEST)).unwrap_or_default();
        let pnpm = files::yaml(&folder.join(PNPM_SETTINGS));
        let yarn = files::yaml(&folder.join(".yarnrc.yml"));
        let workspaces = &package["workspaces"];

        let kinds = ["dependencies", "devDependencies", "optionalDependencies"];
        let mut required: Vec<Requirement> = kinds.iter().flat_map(|kind| requirements(&package[kind])).collect();
        // A library is tested with its development dependency, however wide the range for its peer is.
        for peer in requirements(&package["peerDependencies"]) {
            if required.iter().all(|it| it.key != peer.key) {
                required.push(peer);
            }
        }
        let tables =
            [&package["overrides"], &package["resolutions"], &package["pnpm"]["overrides"], &pnpm["overrides"]];
        let patterns = [workspaces, &workspaces["packages"], &pnpm["packages"]];
        Manifest {
            package: package["name"].as_str().map(str::to_owned),
            catalog: [&pnpm, &yarn, workspaces, &package].into_iter().flat_map(catalogs).collect(),
            overrides: tables.into_iter().flat_map(|table| overrides(table, &required)).collect(),
            members: patterns.into_iter().flat_map(strings).map(str::to_owned).collect(),
            requirements: required,
        }
    }

    fn lock_file(&self, folder: &Path) -> Option<PathBuf> {
        npm_locks::path(folder)
    }

    fn locked(&self, folder: &Path) -> Locked {
        npm_locks::read(folder)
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

    fn installed_version(&self, folder: &Path, wanted: &Requirement) -> Option<Found> {
        version_in(&folder.join(MODULES).join(&wanted.key), &wanted.name)
    }

    fn version_of_file(&self, file: &Path, name: &str) -> Option<Found> {
        let modules = file.ancestors().find(|folder| folder.ends_with(MODULES))?;
        let inside = file.strip_prefix(modules).ok()?.to_str()?.replace('\\', "/");
        let (key, _) = Ecosystem::Npm.split_name(&inside);
        version_in(&modules.join(key), name)
    }
}

#[derive(Deserialize)]
struct Release {
    name: Option<String>,
    version: Option<String>,
}

/// `None` if the folder holds another package.
fn version_in(folder: &Path, name: &str) -> Option<Found> {
    let release: Release = files::json(&folder.join(MANIFEST))?;
    if !release.name.map_or(folder.ends_with(name), |real| real == name) {
        return None;
    }
    Some(Found { version: release.version?, source: folder.to_owned() })
}

fn requirements(table: &Value) -> impl Iterator<Item = Requirement> {
    members(table).map(|(key, specifier)| requirement(key, specifier.as_str().unwrap_or_default()))
}

fn requirement(key: &str, specifier: &str) -> Requirement {
    let (name, range) = match specifier.strip_prefix("npm:") {
        // A manifest's alias needs no range.
        Some(target) if target.starts_with(char::is_alphabetic) => name_and_version(target),
        None if specifier == "catalog:" => (key, DEFAULT_CATALOG),
        _ => unalias(key, specifier),
    };
    Requirement { key: key.to_owned(), ..Requirement::new(name, range) }
}

fn catalogs(settings: &Value) -> Vec<(String, Requirement)> {
    let mut entries: Vec<_> = requirements(&settings["catalog"]).map(|it| (DEFAULT_CATALOG.to_owned(), it)).collect();
    for (name, table) in members(&settings["catalogs"]) {
        entries.extend(requirements(table).map(|it| (format!("catalog:{name}"), it)));
    }
    entries
}

/// npm nests a package's rules in its entry, where `.` is the package itself.
fn overrides(table: &Value, required: &[Requirement]) -> Vec<Override> {
    let mut rules = Vec::new();
    for (selector, entry) in members(table) {
        rules.extend(entry.as_str().or(entry["."].as_str()).and_then(|it| parse_override(selector, it, required)));
        for (child, entry) in members(entry) {
            rules.extend(entry.as_str().and_then(|it| parse_override(&format!("{selector}>{child}"), it, required)));
        }
    }
    rules
}

/// A selector is `name` or `name@range`, after pnpm's `parent>`, or Yarn's `parent/` or `**/`.
/// The specifier `$name` stands for the range that the root has `required`.
fn parse_override(selector: &str, specifier: &str, required: &[Requirement]) -> Option<Override> {
    let selector = selector.trim_start_matches("**/");
    let (first, rest) = Ecosystem::Npm.split_name(selector);
    let (parent, target) = match rest.strip_prefix(['>', '/']) {
        Some(child) => (Some(first.to_owned()), child.trim_start_matches("**/")),
        None => (None, selector),
    };
    let (key, range) = name_and_version(target);
    let versions = VersionRange::parse(Ecosystem::Npm, range.trim_start_matches("npm:")).ok()?;
    let specifier = match specifier.strip_prefix('$') {
        Some(reference) => &required.iter().find(|it| it.key == reference)?.range,
        None => specifier,
    };
    Some(Override { parent, versions, replacement: requirement(key, specifier) })
}
