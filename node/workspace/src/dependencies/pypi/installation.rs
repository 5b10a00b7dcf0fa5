//! Finds the packages of one Python installation or virtual environment.

use std::{
    env,
    path::{Path, PathBuf},
};

use folklore_os::dirs;
use folklore_scope::Ecosystem;

use crate::dependencies::files::{self, entries};

/// The folders that an interpreter imports packages from, in its order.
#[derive(Default)]
pub(super) struct Sites(Vec<PathBuf>);

impl Sites {
    /// Those of the environment at `prefix`, if there is one.
    pub fn at(prefix: &Path) -> Option<Self> {
        let config = files::text(&prefix.join("pyvenv.cfg")).unwrap_or_default();
        let setting = |key: &str| {
            let mut pairs = config.lines().filter_map(|line| line.split_once('='));
            pairs.find(|(name, _)| name.trim() == key).map(|(_, value)| value.trim())
        };
        let minor = setting("version").or_else(|| setting("version_info")).and_then(minor_version);
        let mut folders = site_folders(prefix, minor);
        if setting("include-system-site-packages") == Some("true")
            && let Some(programs) = setting("home").and_then(local_path)
        {
            folders.extend(system_folders(programs, minor));
        }
        if folders.is_empty() { None } else { Some(Self(folders)) }
    }

    pub fn of_interpreter(program: &Path) -> Option<Self> {
        let prefix = program.parent()?.parent()?;
        if prefix.join("pyvenv.cfg").exists() {
            return Self::at(prefix);
        }
        let program = dirs::canonicalize(program).ok()?;
        Some(Self(system_folders(program.parent()?, minor_version(program.file_name()?.to_str()?))))
    }

    pub fn holding(file: &Path) -> Option<Self> {
        let site = file.ancestors().find(|folder| folder.ends_with("site-packages"))?;
        Some(Self(vec![site.to_owned()]))
    }

    pub fn distributions(&self) -> Vec<Distribution> {
        self.0.iter().flat_map(|site| entries(site, |_| true)).filter_map(Distribution::at).collect()
    }

    pub fn find(&self, name: &str) -> Option<Distribution> {
        let is_wanted = |entry: &str| name_and_version(entry).is_some_and(|(found, _)| found == name);
        // If two installers left metadata in one folder, the later one overwrote the code.
        let written = |path: &PathBuf| path.metadata().and_then(|it| it.modified()).ok();
        Distribution::at(self.0.iter().find_map(|site| entries(site, is_wanted).into_iter().max_by_key(written))?)
    }
}

/// A path from a project's file, unless opening it would make Windows contact a server.
pub(super) fn local_path(text: &str) -> Option<&Path> {
    let is_remote = text.starts_with('\\') || text.starts_with("//") || text.starts_with("/\\");
    if is_remote { None } else { Some(Path::new(text)) }
}

/// The 12 of `python3.12` or `3.12.4`.
fn minor_version(text: &str) -> Option<u32> {
    text.split_once("3.")?.1.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// A prefix may also hold the libraries of other versions of Python than `minor`.
fn site_folders(prefix: &Path, minor: Option<u32>) -> Vec<PathBuf> {
    let is_library = |name: &str| {
        let is_python = name.starts_with("python3") || name.starts_with("pypy");
        is_python && minor.zip(minor_version(name)).is_none_or(|(wanted, found)| wanted == found)
    };
    let mut libraries = entries(&prefix.join("lib"), is_library);
    // Conda links `python3.1` to `python3.12`, and `why` should show the real name.
    libraries.sort_by_key(|library| library.is_symlink());
    if !prefix.join("lib64").is_symlink() {
        libraries.extend(entries(&prefix.join("lib64"), is_library));
    }
    libraries.push(prefix.join("Lib"));
    let folders = libraries.iter().flat_map(|library| ["site-packages", "dist-packages"].map(|it| library.join(it)));
    folders.filter(|folder| folder.is_dir()).collect()
}

/// For an interpreter in the folder `programs`, which is itself the prefix on Windows.
fn system_folders(programs: &Path, minor: Option<u32>) -> Vec<PathBuf> {
    let mut prefixes = Vec::new();
    if minor.is_some() && env::var_os("PYTHONNOUSERSITE").is_none() {
        prefixes.extend(dirs::home().map(|home| home.join(".local")));
    }
    let prefix = programs.parent().unwrap_or(programs);
    prefixes.extend([prefix.join("local"), prefix.to_owned(), programs.to_owned()]);
    prefixes.iter().flat_map(|prefix| site_folders(prefix, minor)).collect()
}

/// An installed package.
pub(super) struct Distribution {
    pub name: String,
    pub version: String,
    pub metadata: PathBuf,
}

impl Distribution {
    fn at(metadata: PathBuf) -> Option<Self> {
        let (name, version) = name_and_version(metadata.file_name()?.to_str()?)?;
        Some(Self { name, version: version.to_owned(), metadata })
    }

    pub fn bank(&self) -> Option<String> {
        let metadata = ["METADATA", "PKG-INFO"].iter().find_map(|name| files::text(&self.metadata.join(name)))?;
        let headers = metadata.lines().take_while(|line| !line.is_empty());
        let mut urls = headers.filter_map(|line| line.strip_prefix("Project-URL:")?.split_once(','));
        urls.find(|(label, _)| label.trim().eq_ignore_ascii_case("folklore")).map(|(_, url)| url.to_owned())
    }
}

/// Reads `NAME-VERSION.dist-info`, and the `NAME-VERSION[-py3.N].egg-info` that conda and Debian still install.
fn name_and_version(entry: &str) -> Option<(String, &str)> {
    let stem = entry.strip_suffix(".dist-info").or_else(|| entry.strip_suffix(".egg-info")?.split("-py3.").next())?;
    let (name, version) = stem.rsplit_once('-')?;
    Some((Ecosystem::Pypi.normal_name(name), version))
}
