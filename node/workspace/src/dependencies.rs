//! Reads which packages a project uses, and which banks they name. See `docs/guides/community.md`.
//!
//! Only files are read. A package manager could run the project's code or contact a registry.

mod cargo;
mod files;
mod import_names;
mod imports;
pub(crate) mod involvement;
mod locks;
mod manifest;
mod npm;
mod npm_locks;
mod pypi;
mod python_locks;
mod reader;
mod resolver;
mod step;
#[cfg(test)]
mod tests;

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_scope::{Ecosystem, PackageVersions};
use serde::Serialize;

use self::{
    reader::Reader,
    resolver::{Candidate, Resolver},
    step::Step,
};

fn reader(ecosystem: Ecosystem) -> &'static dyn Reader {
    match ecosystem {
        Ecosystem::Cargo => &cargo::Cargo,
        Ecosystem::Npm => &npm::Npm,
        Ecosystem::Pypi => &pypi::Pypi,
    }
}

/// The packages that are in use at some places of a project.
pub struct Dependencies {
    root: PathBuf,
    places: Vec<PathBuf>,
    step: Arc<Step>,
    /// The files in the step's stack traces.
    traced: OnceCell<Vec<PathBuf>>,
    resolvers: BTreeMap<Ecosystem, Resolver>,
    /// By package, since many lessons ask about the same one.
    found: BTreeMap<(Ecosystem, String), Vec<Candidate>>,
}

/// A version that the code in a folder may run with.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct VersionInUse {
    /// From the project's root.
    pub folder: String,
    /// A range, if only the manifest has the package.
    pub version: String,
    pub source: String,
}

impl Dependencies {
    /// `paths` are the files and folders in work, from the `root`. A folder that holds another of them is left out,
    /// because a file says more than the working directory does.
    pub fn at(root: &Path, paths: &[String]) -> Self {
        let all: BTreeSet<PathBuf> = paths.iter().map(|path| root.join(path)).chain([root.to_owned()]).collect();
        let is_innermost = |path: &&PathBuf| !all.iter().any(|other| other != *path && other.starts_with(path));
        let places = all.iter().filter(is_innermost).cloned().collect();
        Self {
            root: root.to_owned(),
            places,
            step: Arc::default(),
            traced: OnceCell::new(),
            resolvers: BTreeMap::new(),
            found: BTreeMap::new(),
        }
    }

    /// A tool call can show which member of a workspace, or which copy of a package, has run.
    pub fn with_step(self, action: &str, output: &str) -> Self {
        Self { step: Arc::new(Step { action: action.to_owned(), output: output.to_owned() }), ..self }
    }

    /// Adds to `used` those of a daemon's `asked` packages that are in use. Returns whether there was a new one.
    pub fn confirm(&mut self, asked: &[String], used: &mut Vec<String>) -> bool {
        let known = used.len();
        for text in asked {
            if !used.contains(text) && text.parse().is_ok_and(|wanted| self.uses(&wanted)) {
                used.push(text.clone());
            }
        }
        used.len() > known
    }

    /// Whether the package is in use, and each version that the code may run with is in the range.
    fn uses(&mut self, wanted: &PackageVersions) -> bool {
        let package = (wanted.ecosystem, wanted.name.clone());
        if !self.found.contains_key(&package) {
            let candidates = self.candidates(wanted.ecosystem, &wanted.name);
            self.found.insert(package.clone(), candidates);
        }
        let candidates = &self.found[&package];
        !candidates.is_empty() && candidates.iter().all(|it| it.is_in(&wanted.range))
    }

    /// The versions of a package in the whole project, for `folklore why`.
    pub fn versions(&mut self, ecosystem: Ecosystem, name: &str) -> BTreeSet<VersionInUse> {
        let mut members = BTreeSet::from_iter(projects_below(reader(ecosystem), &self.root));
        members.retain(|member| self.resolver(ecosystem).requires(member, name));
        members.extend(self.dependents(ecosystem, name));
        let mut versions = BTreeSet::new();
        for member in members {
            for candidate in self.resolver(ecosystem).candidates(&member, name, &Step::default()) {
                let (version, source) = match candidate {
                    Candidate::Installed(it) => (it.version, format!("installed in {}", self.shown(&it.source))),
                    Candidate::Locked(it) => (it.version, format!("locked in {}", self.shown(&it.source))),
                    Candidate::Declared(range) => {
                        let range = if range.as_str().is_empty() { "*" } else { range.as_str() };
                        (range.to_owned(), "allowed by the manifest".to_owned())
                    }
                };
                versions.insert(VersionInUse { folder: self.shown(&member), version, source });
            }
        }
        versions
    }

    fn shown(&self, path: &Path) -> String {
        if path == self.root {
            return ".".to_owned();
        }
        path.strip_prefix(&self.root).unwrap_or(path).display().to_string()
    }

    fn resolver(&mut self, ecosystem: Ecosystem) -> &mut Resolver {
        self.resolvers.entry(ecosystem).or_insert_with(|| Resolver::new(ecosystem, reader(ecosystem), &self.root))
    }

    fn traced(&self) -> &[PathBuf] {
        self.traced.get_or_init(|| self.step.traced_files(&self.root, &self.places))
    }

    fn candidates(&mut self, ecosystem: Ecosystem, name: &str) -> Vec<Candidate> {
        let copies = self.traced().iter().filter_map(|file| reader(ecosystem).version_of_file(file, name));
        let mut candidates: Vec<Candidate> = copies.map(Candidate::Installed).collect();
        if candidates.is_empty() {
            let step = Arc::clone(&self.step);
            for member in self.dependents(ecosystem, name) {
                candidates.extend(self.resolver(ecosystem).candidates(&member, name, &step));
            }
        }
        candidates
    }

    /// The members whose version counts: those in a stack trace, or else those in work. A member that requires the
    /// package comes before one that only sees another's copy.
    fn dependents(&mut self, ecosystem: Ecosystem, name: &str) -> BTreeSet<PathBuf> {
        let own_files =
            self.traced().iter().filter(|file| !file.iter().any(|it| it == npm::MODULES || it == "site-packages"));
        let mut traced: BTreeSet<PathBuf> = own_files.filter_map(|file| self.nearest(ecosystem, file)).collect();
        traced.retain(|member| self.resolver(ecosystem).requires(member, name));
        if !traced.is_empty() {
            return traced;
        }
        let members = self.members(ecosystem);
        let mut requiring = members.clone();
        requiring.retain(|member| self.resolver(ecosystem).requires(member, name));
        if requiring.is_empty() { members } else { requiring }
    }

    /// The projects in work. A folder stands for the members of its workspace, unless the command selects some.
    fn members(&mut self, ecosystem: Ecosystem) -> BTreeSet<PathBuf> {
        let reader = reader(ecosystem);
        let step = Arc::clone(&self.step);
        let mut members = BTreeSet::new();
        for place in self.places.clone() {
            let nearest = self.nearest(ecosystem, &place);
            if !place.is_dir() {
                members.extend(nearest);
                continue;
            }
            let resolver = self.resolver(ecosystem);
            let mut below = match &nearest {
                Some(top) => files::matching(top, &resolver.manifest(top).members),
                None => BTreeSet::from_iter(projects_below(reader, &place)),
            };
            below.retain(|folder| folder.starts_with(&place) && reader.is_project(folder));
            below.extend(nearest);
            let mut selected = BTreeSet::new();
            for word in step.selected() {
                let named = below.iter().filter(|it| resolver.manifest(it).package.as_deref() == Some(word.as_str()));
                selected.extend(named.cloned());
                selected.extend(files::matching(&place, &[word]).into_iter().filter(|it| reader.is_project(it)));
            }
            members.extend(if selected.is_empty() { below } else { selected });
        }
        if members.is_empty() {
            // Scripts without a manifest may still run in an activated environment.
            members.insert(self.root.clone());
        }
        members
    }

    fn nearest(&self, ecosystem: Ecosystem, place: &Path) -> Option<PathBuf> {
        self.upwards(place).into_iter().find(|folder| reader(ecosystem).is_project(folder))
    }

    /// The folders from `place` up to the root.
    fn upwards(&self, place: &Path) -> Vec<PathBuf> {
        let inside = place.ancestors().take_while(|folder| folder.starts_with(&self.root));
        inside.filter(|folder| folder.is_dir()).map(Path::to_owned).collect()
    }
}

fn projects_below(reader: &dyn Reader, top: &Path) -> Vec<PathBuf> {
    files::source_folders(top).filter(|folder| reader.is_project(folder)).collect()
}

/// What the metadata of a project's dependencies says. Packages are named as in `pypi:httpx`.
#[derive(Default)]
pub struct NamedBanks {
    /// The packages that name each URL. These are strangers' texts.
    pub by_url: BTreeMap<String, BTreeSet<String>>,
    pub installed: BTreeSet<String>,
    /// The direct dependencies whose metadata is not on this machine.
    pub not_installed: BTreeSet<String>,
}

impl NamedBanks {
    pub fn of(root: &Path, working_directory: &Path) -> Self {
        let mut found = Self::default();
        for ecosystem in Ecosystem::ALL {
            let reader = reader(ecosystem);
            let label = |name: &str| format!("{}:{name}", ecosystem.prefix());
            let above = working_directory.ancestors().take_while(|folder| folder.starts_with(root));
            let folders: BTreeSet<PathBuf> = above.map(Path::to_owned).chain(projects_below(reader, root)).collect();
            let mut resolver = Resolver::new(ecosystem, reader, root);
            for folder in folders {
                found.not_installed.extend(resolver.requirements(&folder).iter().map(|it| label(&it.name)));
                for package in reader.installed(&folder) {
                    found.installed.insert(label(&package.name));
                    if let Some(url) = package.bank {
                        let url = url.trim().trim_start_matches("git+").to_owned();
                        found.by_url.entry(url).or_default().insert(label(&package.name));
                    }
                }
            }
        }
        found.not_installed = &found.not_installed - &found.installed;
        found
    }
}
