//! Cargo's manifests, lock files and downloaded sources.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{
    files::{self, entries, members},
    reader::{Declared, Installed, Locked, Reader},
};
use crate::packages::Ecosystem;

const MANIFEST: &str = "Cargo.toml";
const LOCK: &str = "Cargo.lock";

pub(super) struct Cargo;

impl Reader for Cargo {
    fn is_project(&self, folder: &Path) -> bool {
        [MANIFEST, LOCK].iter().any(|name| folder.join(name).exists())
    }

    fn declared(&self, folder: &Path) -> Declared {
        let manifest = files::toml(&folder.join(MANIFEST));
        let mut declared = Declared::default();
        // An inherited dependency is found in the workspace's manifest.
        for (key, entry) in dependencies(&manifest).filter(|(_, entry)| entry["workspace"] != true) {
            let name = entry["package"].as_str().unwrap_or(key);
            let range = entry.as_str().or(entry["version"].as_str()).unwrap_or_default();
            declared.0.push((name.to_owned(), range.to_owned()));
        }
        declared
    }

    fn locked(&self, folder: &Path) -> Locked {
        Locked::from_tables(Ecosystem::Cargo, &files::text(&folder.join(LOCK)).unwrap_or_default())
    }

    fn installed(&self, folder: &Path) -> Vec<Installed> {
        let manifest = files::toml(&folder.join(MANIFEST));
        let paths = dependencies(&manifest).filter_map(|(_, entry)| entry["path"].as_str());
        let mut found: Vec<Installed> = paths.filter_map(|path| package_in(&folder.join(path))).collect();

        let lock = files::text(&folder.join(LOCK)).unwrap_or_default();
        let locked = Locked::from_tables(Ecosystem::Cargo, &lock);
        let mut stores = in_cargo_home("registry/src");
        stores.push(folder.join("vendor"));
        for (name, version) in &locked.0 {
            let sources = stores.iter().map(|store| store.join(format!("{name}-{version}")));
            found.extend(sources.chain([folder.join("vendor").join(name)]).find_map(|source| package_in(&source)));
        }
        // A git checkout is named after the start of its commit, with which a source in the lock file ends.
        for repository in in_cargo_home("git/checkouts") {
            for checkout in entries(&repository, |commit| lock.contains(&format!("#{commit}"))) {
                let packages = files::source_folders(&checkout).filter_map(|source| package_in(&source));
                found.extend(packages.filter(|package| !locked.versions_of(&package.name).is_empty()));
            }
        }
        found
    }
}

fn dependencies(manifest: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let targets = members(&manifest["target"]).map(|(_, target)| target);
    let owners = [manifest, &manifest["workspace"]].into_iter().chain(targets);
    let kinds = ["dependencies", "dev-dependencies", "build-dependencies"];
    owners.flat_map(move |owner| kinds.map(|kind| &owner[kind])).flat_map(members)
}

fn package_in(folder: &Path) -> Option<Installed> {
    let manifest = files::toml(&folder.join(MANIFEST));
    let package = &manifest["package"];
    let bank = package["metadata"]["folklore"]["bank"].as_str().map(str::to_owned);
    Some(Installed { name: package["name"].as_str()?.to_owned(), bank })
}

fn in_cargo_home(folder: &str) -> Vec<PathBuf> {
    let chosen = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = chosen.or_else(|| Some(folklore_os::dirs::home()?.join(".cargo")));
    home.map(|home| entries(&home.join(folder), |_| true)).unwrap_or_default()
}
