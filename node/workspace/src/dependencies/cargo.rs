//! Cargo's manifests, lock files and downloaded sources.

use std::path::{Path, PathBuf};

use folklore_scope::Ecosystem;
use serde_json::Value;

use super::{
    files::{self, entries, members, strings},
    locks::Locked,
    manifest::{Manifest, Requirement},
    reader::{Installed, Reader},
};

const MANIFEST: &str = "Cargo.toml";
const LOCK: &str = "Cargo.lock";
/// Stands for the range of a dependency with `workspace = true`.
const INHERITED: &str = "workspace";

pub(super) struct Cargo;

impl Reader for Cargo {
    fn is_project(&self, folder: &Path) -> bool {
        [MANIFEST, LOCK].iter().any(|name| folder.join(name).exists())
    }

    fn manifest(&self, folder: &Path) -> Manifest {
        let manifest = files::toml(&folder.join(MANIFEST));
        let workspace = &manifest["workspace"];
        let excluded = strings(&workspace["exclude"]).map(|path| format!("!{path}"));
        Manifest {
            package: manifest["package"]["name"].as_str().map(str::to_owned),
            requirements: dependencies(&manifest).map(requirement).collect(),
            catalog: dependencies(workspace).map(|entry| (INHERITED.to_owned(), requirement(entry))).collect(),
            overrides: Vec::new(),
            members: strings(&workspace["members"]).map(str::to_owned).chain(excluded).collect(),
        }
    }

    fn lock_file(&self, folder: &Path) -> Option<PathBuf> {
        Some(folder.join(LOCK)).filter(|path| path.is_file())
    }

    fn locked(&self, folder: &Path) -> Locked {
        Locked::from_tables(Ecosystem::Cargo, &files::text(&folder.join(LOCK)).unwrap_or_default())
    }

    fn installed(&self, folder: &Path) -> Vec<Installed> {
        let manifest = files::toml(&folder.join(MANIFEST));
        let all = dependencies(&manifest).chain(dependencies(&manifest["workspace"]));
        let paths = all.filter_map(|(_, entry)| entry["path"].as_str());
        let mut found: Vec<Installed> = paths.filter_map(|path| package_in(&folder.join(path))).collect();

        let lock = files::text(&folder.join(LOCK)).unwrap_or_default();
        let locked = Locked::from_tables(Ecosystem::Cargo, &lock);
        let mut stores = in_cargo_home("registry/src");
        stores.push(folder.join("vendor"));
        for (name, version) in &locked.releases {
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

pub(super) fn dependencies(manifest: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let targets = members(&manifest["target"]).map(|(_, target)| target);
    let owners = std::iter::once(manifest).chain(targets);
    let kinds = ["dependencies", "dev-dependencies", "build-dependencies"];
    owners.flat_map(move |owner| kinds.map(|kind| &owner[kind])).flat_map(members)
}

fn requirement((key, entry): (&String, &Value)) -> Requirement {
    if entry["workspace"] == true {
        return Requirement::new(key, INHERITED);
    }
    let name = entry["package"].as_str().unwrap_or(key);
    let range = entry.as_str().or(entry["version"].as_str()).unwrap_or_default();
    Requirement { key: key.clone(), ..Requirement::new(name, range) }
}

fn package_in(folder: &Path) -> Option<Installed> {
    let manifest = files::toml(&folder.join(MANIFEST));
    let package = &manifest["package"];
    let bank = package["metadata"]["folklore"]["bank"].as_str().map(str::to_owned);
    Some(Installed { name: package["name"].as_str()?.to_owned(), bank })
}

pub(super) fn in_cargo_home(folder: &str) -> Vec<PathBuf> {
    let chosen = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = chosen.or_else(|| Some(folklore_os::dirs::home()?.join(".cargo")));
    home.map(|home| entries(&home.join(folder), |_| true)).unwrap_or_default()
}
