//! Assigns the folders that transcripts name to projects.
//!
//! A folder that is gone, or on a teammate's machine, has no git remote to go by. Such folders count as one project if
//! their agents worked on the same files.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use folklore_workspace::{Project, Survey};

use super::totals::ProjectTotals;

/// Two missing folders are joined if they share this many file names, and at least one in `SHARED_PART`.
const MIN_SHARED_FILES: usize = 3;
const SHARED_PART: usize = 5;
/// A folder with fewer components, such as a user's home, may hold several projects.
const MIN_PROJECT_COMPONENTS: usize = 4;

#[derive(Default)]
pub struct ScannedProject {
    /// `None` for the transcripts that name no folder.
    pub project: Option<Project>,
    /// Whether the project's folder is not on this machine.
    pub is_missing: bool,
    /// The transcripts, without copies.
    pub files: Vec<PathBuf>,
    /// Those whose runs have outcomes, and so are not made of episodes.
    pub labelled_files: Vec<PathBuf>,
    pub totals: ProjectTotals,
}

/// Missing folders that count as one project, and the file names of their calls.
struct Group<'a> {
    folders: Vec<&'a Path>,
    file_names: BTreeSet<u64>,
}

impl Group<'_> {
    fn includes(&self, folder: &Path, file_names: &BTreeSet<u64>) -> bool {
        let contains = |outer: &Path, inner: &Path| {
            inner.starts_with(outer) && outer.components().count() >= MIN_PROJECT_COMPONENTS
        };
        let shared = file_names.intersection(&self.file_names).count();
        shared >= MIN_SHARED_FILES.max(file_names.len() / SHARED_PART)
            || self.folders.iter().any(|known| contains(known, folder) || contains(folder, known))
    }
}

pub(super) struct Projects {
    all: Vec<ScannedProject>,
    /// Positions in `all`. Any other folder belongs to the first.
    by_folder: BTreeMap<PathBuf, usize>,
}

impl Projects {
    pub fn of<'a>(surveys: impl Iterator<Item = &'a Survey>, as_project: Option<&Path>) -> Self {
        let first = ScannedProject { project: as_project.map(Project::of), ..ScannedProject::default() };
        let mut projects = Self { all: vec![first], by_folder: BTreeMap::new() };
        if as_project.is_some() {
            return projects;
        }
        let mut folders: BTreeMap<&Path, BTreeSet<u64>> = BTreeMap::new();
        for survey in surveys {
            let Some(folder) = &survey.folder else { continue };
            folders.entry(folder).or_default().extend(&survey.file_names);
        }
        let mut missing = Vec::new();
        for (folder, file_names) in folders {
            let project = Project::of(folder);
            if project.root.exists() {
                projects.add_present(folder, project);
            } else {
                missing.push((folder, file_names));
            }
        }
        missing.sort_by_key(|(_, file_names)| file_names.len());
        while let Some((folder, file_names)) = missing.pop() {
            let mut group = Group { folders: vec![folder], file_names };
            // Each folder that joins brings file names, which may let an earlier one join too.
            while let Some(at) = missing.iter().rposition(|(folder, file_names)| group.includes(folder, file_names)) {
                let (folder, file_names) = missing.remove(at);
                group.folders.push(folder);
                group.file_names.extend(file_names);
            }
            projects.by_folder.extend(group.folders.iter().map(|folder| (folder.to_path_buf(), projects.all.len())));
            let project = Some(Project::of(folder));
            projects.all.push(ScannedProject { project, is_missing: true, ..ScannedProject::default() });
        }
        projects
    }

    fn add_present(&mut self, folder: &Path, project: Project) {
        let known = self.all.iter().position(|known| known.project.as_ref().is_some_and(|it| it.name == project.name));
        self.by_folder.insert(folder.to_owned(), known.unwrap_or(self.all.len()));
        if known.is_none() {
            self.all.push(ScannedProject { project: Some(project), ..ScannedProject::default() });
        }
    }

    pub fn get_mut(&mut self, survey: &Survey) -> &mut ScannedProject {
        let at = survey.folder.as_ref().and_then(|folder| self.by_folder.get(folder));
        &mut self.all[at.copied().unwrap_or(0)]
    }

    /// The projects that have conversations, those with the most first.
    pub fn finish(mut self) -> Vec<ScannedProject> {
        self.all.retain(|project| project.totals.conversations() > 0);
        self.all.sort_by_key(|project| Reverse(project.totals.conversations()));
        self.all
    }
}
