//! Python's manifests, lock files and environments.

use std::{
    env,
    path::{Path, PathBuf},
};

use serde_json::Value;

use super::{
    files::{self, entries, members},
    reader::{Declared, Installed, Locked, Reader},
};
use crate::packages::{Ecosystem, VersionRange};

const MANIFEST: &str = "pyproject.toml";
const TOML_LOCKS: [&str; 4] = ["uv.lock", "poetry.lock", "pdm.lock", "pylock.toml"];
const PIPENV_LOCK: &str = "Pipfile.lock";
const ENVIRONMENTS: [&str; 3] = [".venv", "venv", "env"];

pub(super) struct Pypi;

impl Reader for Pypi {
    fn is_project(&self, folder: &Path) -> bool {
        [MANIFEST, PIPENV_LOCK].iter().chain(&TOML_LOCKS).any(|name| folder.join(name).exists())
            || !requirement_files(folder).is_empty()
            || !project_sites(folder).is_empty()
    }

    fn declared(&self, folder: &Path) -> Declared {
        let mut declared = Declared::default();
        for text in requirement_files(folder).iter().filter_map(|path| files::text(path)) {
            declared.0.extend(text.lines().filter_map(requirement));
        }
        let manifest = files::toml(&folder.join(MANIFEST));
        let project = &manifest["project"];
        let groups = members(&project["optional-dependencies"]).chain(members(&manifest["dependency-groups"]));
        for list in groups.map(|(_, list)| list).chain([&project["dependencies"]]).filter_map(Value::as_array) {
            declared.0.extend(list.iter().filter_map(Value::as_str).filter_map(requirement));
        }
        let poetry = &manifest["tool"]["poetry"];
        for group in members(&poetry["group"]).map(|(_, group)| group).chain([poetry]) {
            for (name, entry) in members(&group["dependencies"]).filter(|(name, _)| *name != "python") {
                let range = entry.as_str().or(entry["version"].as_str()).unwrap_or_default();
                declared.0.push((normal(name), from_poetry(range)));
            }
        }
        declared
    }

    fn locked(&self, folder: &Path) -> Locked {
        if let Some(text) = TOML_LOCKS.iter().find_map(|name| files::text(&folder.join(name))) {
            return Locked::from_tables(Ecosystem::Pypi, &text);
        }
        let lock: Value = files::json(&folder.join(PIPENV_LOCK)).unwrap_or_default();
        let packages = members(&lock).flat_map(|(_, category)| members(category));
        let pinned = packages.filter_map(|(name, entry)| Some((name, entry["version"].as_str()?.strip_prefix("==")?)));
        Locked(pinned.map(|(name, version)| (normal(name), version.to_owned())).collect())
    }

    fn installed(&self, folder: &Path) -> Vec<Installed> {
        let mut found = distributions(&project_sites(folder), None);
        if found.is_empty() {
            found = distributions(&activated_sites(), None);
        }
        if found.is_empty() {
            let needed = [self.declared(folder).0, self.locked(folder).0].concat();
            found = distributions(&shared_sites(), None);
            found.retain(|it| needed.iter().any(|(name, _)| *name == it.name));
        }
        found.into_iter().map(|it| Installed { bank: it.bank(), name: it.name }).collect()
    }

    fn installed_version(&self, folder: &Path, name: &str) -> Option<String> {
        version_in(&project_sites(folder), name)
    }

    /// A shared installation has the packages of many projects, so it counts only for one that the project declares.
    fn version_in_shell(&self, name: &str, declared: Option<&VersionRange>) -> Option<String> {
        version_in(&activated_sites(), name).or_else(|| {
            let declared = declared?;
            version_in(&shared_sites(), name).filter(|version| declared.contains(version))
        })
    }
}

fn normal(name: &str) -> String {
    Ecosystem::Pypi.normal_name(name)
}

fn requirement_files(folder: &Path) -> Vec<PathBuf> {
    let mut paths = entries(folder, |name| name.contains("requirements") && name.ends_with(".txt"));
    paths.extend(entries(&folder.join("requirements"), |name| name.ends_with(".txt")));
    paths
}

/// The name and range in a line such as `httpx[http2] >=0.28 ; python_version > "3.9"`.
fn requirement(line: &str) -> Option<(String, String)> {
    let line = line.split(['#', ';', '\\']).next()?.split(" --").next()?.trim();
    let (name, rest) = Ecosystem::Pypi.split_name(line);
    let is_url_or_path = rest.starts_with(['+', ':', '/']);
    if !name.starts_with(char::is_alphanumeric) || is_url_or_path {
        return None;
    }
    let range = rest.rsplit(']').next()?.trim_matches([' ', '(', ')']);
    Some((normal(name), range.to_owned()))
}

/// Poetry's `^1.2`, `~1.2` and `1.2` in the standard syntax.
fn from_poetry(range: &str) -> String {
    let version = range.trim_start_matches(['^', '~']);
    if !version.starts_with(|c: char| c.is_ascii_digit()) {
        return range.to_owned();
    }
    let mut fixed: Vec<&str> = version.split('.').collect();
    match range.chars().next() {
        Some('^') => fixed.truncate(fixed.iter().take_while(|number| **number == "0").count() + 1),
        Some('~') => fixed.truncate(2),
        _ => return format!("=={version}"),
    }
    format!(">={version}, =={}.*", fixed.join("."))
}

/// The folders that hold the packages of the installation at `prefix`.
fn sites(prefix: &Path) -> Vec<PathBuf> {
    let mut libraries = entries(&prefix.join("lib"), |name| name.starts_with("python3") || name.starts_with("pypy"));
    libraries.push(prefix.join("Lib"));
    let folders = libraries.iter().flat_map(|library| ["site-packages", "dist-packages"].map(|it| library.join(it)));
    folders.filter(|folder| folder.is_dir()).collect()
}

fn project_sites(folder: &Path) -> Vec<PathBuf> {
    ENVIRONMENTS.iter().flat_map(|name| sites(&folder.join(name))).collect()
}

fn activated_sites() -> Vec<PathBuf> {
    let prefix = env::var_os("VIRTUAL_ENV").filter(|prefix| !prefix.is_empty());
    prefix.map(|prefix| sites(Path::new(&prefix))).unwrap_or_default()
}

/// Those of the first Python on the `PATH`, which may be conda's or a container's.
fn shared_sites() -> Vec<PathBuf> {
    let has_python = |folder: &PathBuf| ["python3", "python.exe"].iter().any(|name| folder.join(name).exists());
    let Some(folder) = env::split_paths(&env::var_os("PATH").unwrap_or_default()).find(has_python) else {
        return Vec::new();
    };
    ["../local", "..", "."].iter().flat_map(|prefix| sites(&folder.join(prefix))).collect()
}

/// An installed package, whose metadata is in the folder `NAME-VERSION.dist-info`.
struct Distribution {
    name: String,
    version: String,
    folder: PathBuf,
}

impl Distribution {
    fn at(folder: PathBuf) -> Option<Self> {
        let (name, version) = folder.file_stem()?.to_str()?.rsplit_once('-')?;
        Some(Self { name: normal(name), version: version.to_owned(), folder })
    }

    fn bank(&self) -> Option<String> {
        let metadata = files::text(&self.folder.join("METADATA"))?;
        let headers = metadata.lines().take_while(|line| !line.is_empty());
        let mut urls = headers.filter_map(|line| line.strip_prefix("Project-URL:")?.split_once(','));
        urls.find(|(label, _)| label.trim().eq_ignore_ascii_case("folklore")).map(|(_, url)| url.to_owned())
    }
}

/// All packages in `sites`, or `only` one.
fn distributions(sites: &[PathBuf], only: Option<&str>) -> Vec<Distribution> {
    let is_wanted = |entry: &str| {
        let Some((name, _)) = entry.strip_suffix(".dist-info").and_then(|it| it.rsplit_once('-')) else { return false };
        only.is_none_or(|only| only == normal(name))
    };
    sites.iter().flat_map(|site| entries(site, is_wanted)).filter_map(Distribution::at).collect()
}

fn version_in(sites: &[PathBuf], name: &str) -> Option<String> {
    distributions(sites, Some(name)).into_iter().next().map(|it| it.version)
}
