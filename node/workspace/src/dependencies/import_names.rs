//! Reads the names under which a package is imported and run, such as `yaml` for PyYAML.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use folklore_scope::Ecosystem;
use serde_json::Value;

use super::{
    cargo,
    files::{self, entries, members},
    pypi,
};
use crate::used_code::is_among;

/// Folders that wheels include by mistake, and that projects have themselves.
const STRAY_MODULES: &str = "test tests docs examples scripts benchmarks src";

/// The spellings of the package's own name.
pub(super) fn usual(ecosystem: Ecosystem, name: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::from([name.to_owned()]);
    match ecosystem {
        Ecosystem::Cargo => names.extend([name.replace('-', "_")]),
        Ecosystem::Npm => names.extend(name.strip_prefix("@types/").map(str::to_owned)),
        Ecosystem::Pypi => names.extend([name.replace('-', "_"), name.replace('-', ".")]),
    }
    names
}

/// The modules and programs in the package's metadata, as it is found from `folder`.
pub(super) fn from_metadata(ecosystem: Ecosystem, folder: &Path, name: &str) -> Vec<String> {
    match ecosystem {
        Ecosystem::Cargo => Vec::from_iter(library_name(folder, name)),
        Ecosystem::Npm => {
            let path = folder.join("node_modules").join(name).join("package.json");
            let manifest: Value = files::json(&path).unwrap_or_default();
            members(&manifest["bin"]).map(|(program, _)| program.clone()).collect()
        }
        Ecosystem::Pypi => match pypi::metadata_folder(folder, name) {
            Some(metadata) => python_names(&metadata),
            None => {
                let short = name.trim_start_matches("python-").trim_start_matches("py").trim_end_matches("-python");
                Vec::from_iter(Some(short.replace('-', "_")).filter(|guess| !is_among(guess, STRAY_MODULES)))
            }
        },
    }
}

fn library_name(folder: &Path, name: &str) -> Option<String> {
    let manifest = files::toml(&folder.join("Cargo.toml"));
    let own_entries = cargo::dependencies(&manifest).filter(|(key, _)| *key == name);
    let mut sources: Vec<PathBuf> = own_entries.filter_map(|(_, it)| Some(folder.join(it["path"].as_str()?))).collect();
    if folder.join("Cargo.lock").exists() {
        let is_release = |entry: &str| match entry.strip_prefix(name) {
            Some(rest) => rest.is_empty() || rest.trim_start_matches('-').starts_with(|c: char| c.is_ascii_digit()),
            None => false,
        };
        for store in [folder.join("vendor")].into_iter().chain(cargo::in_cargo_home("registry/src")) {
            sources.extend(entries(&store, is_release).into_iter().rev());
        }
    }
    let mut manifests = sources.iter().map(|source| files::toml(&source.join("Cargo.toml")));
    manifests.find(|it| it["package"]["name"] == name)?["lib"]["name"].as_str().map(str::to_owned)
}

/// `top_level.txt` comes last, because it has only the shared part of a namespace package's name.
fn python_names(metadata: &Path) -> Vec<String> {
    let read = |name: &str| files::text(&metadata.join(name)).unwrap_or_default();
    let record = read("RECORD");
    let paths: Vec<&str> = record.lines().filter_map(|line| line.split(',').next()).collect();
    let description = read("METADATA");
    let headers = description.lines().take_while(|line| !line.is_empty());
    let declared = headers.filter_map(|line| line.strip_prefix("Import-Name:")?.split(';').next());
    let mut names: Vec<String> = declared.map(|name| name.trim().to_owned()).collect();
    if names.is_empty() {
        names = outermost_modules(&paths);
    }
    if names.is_empty() {
        names.extend(read("top_level.txt").split_whitespace().map(str::to_owned));
    }
    for path in paths.iter().map(|path| path.trim_start_matches("../")) {
        let program = path.strip_prefix("bin/").or_else(|| path.strip_prefix("Scripts/"));
        names.extend(program.map(|name| name.trim_end_matches(".exe").to_owned()));
    }
    names.retain(|name| !is_among(name, STRAY_MODULES));
    names
}

/// A folder without `__init__.py` is a namespace, which other packages share.
fn outermost_modules(paths: &[&str]) -> Vec<String> {
    let is_module = |path: &str| {
        !path.starts_with(['.', '_']) && [".py", ".so", ".pyd"].iter().any(|extension| path.ends_with(extension))
    };
    let stems = paths.iter().filter(|path| is_module(path)).filter_map(|path| path.split('.').next());
    let modules: BTreeSet<&str> = stems.map(|stem| stem.trim_end_matches("/__init__")).collect();
    let is_inner = |module: &str| module.match_indices('/').any(|(at, _)| modules.contains(&module[..at]));
    modules.iter().filter(|module| !is_inner(module)).map(|module| module.replace('/', ".")).collect()
}
