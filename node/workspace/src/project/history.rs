//! The other names under which a project's lessons are stored, so that they survive a rename or a move.
//!
//! A checkout that changes its name is the same project, and a copy of a checkout is another. Only clients see
//! checkouts, so they write down what they see, and the daemon reads it. Each file in a home's `projects` has one
//! subject, so that no writer needs a lock:
//!
//! ```text
//! checkout-ID  the names that a checkout had when it was last seen
//! moves-ID     the folders that a working tree's history has renamed
//! project-ID   a project's former names on this machine, and its folders
//! team-ID      the names that a project has in its team's bank
//! tree-ID      the working tree in which a project was last used
//! ```

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, Instant, UNIX_EPOCH},
};

use folklore_os::{Replacement, private};
use folklore_store::integrity;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{Moves, OPT_OUT_FILE, Project, common_git_dir, distinct, folder_name, main_tree, tag, tags};

const DIR: &str = "projects";
/// The entries of a folder among which checkouts are looked for.
const MAX_ENTRIES_BELOW: usize = 256;
/// The other names that are kept for one project, the latest first.
pub const MAX_OTHER_NAMES: usize = 16;
const MAX_FOLDERS: usize = 8;

#[derive(Clone)]
pub struct ProjectHistory {
    home: PathBuf,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Checkout {
    names: Vec<String>,
    folder: PathBuf,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Local {
    tags: Vec<String>,
    former_tags: Vec<String>,
    /// Its checkouts, the latest first.
    folders: Vec<PathBuf>,
}

impl ProjectHistory {
    pub fn new(home: &Path) -> Self {
        Self { home: home.to_owned() }
    }

    /// Notes a checkout's current name, and returns what to tell the user if it has another remote than before.
    ///
    /// Does nothing without a home. After a failure, the next call tries again.
    pub fn observe(&self, project: &Project) -> Option<String> {
        if project.opted_out || !self.home.join("home.json").exists() {
            return None;
        }
        self.note_working_tree(project);
        self.record(project).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot note the project's name, so a rename would not be followed");
            None
        })
    }

    /// Notes which of a project's clones and linked worktrees is in use.
    pub fn note_working_tree(&self, project: &Project) {
        if project.opted_out || !project.root.join(".git").exists() {
            return;
        }
        for tag in project.source_tags() {
            let file = file_of("tree", &[tag]);
            if self.read::<PathBuf>(&file).as_ref() != Some(&project.root)
                && let Err(error) = self.write_unsynced(&file, &project.root)
            {
                tracing::warn!(%error, "cannot note the working tree, so new lessons may be compared with another");
            }
        }
    }

    /// The renamed folders of a checkout, as [`Self::note_moves`] last saw them. Starts no process.
    pub fn moves(&self, project: &Project) -> Moves {
        self.read(&moves_file(&project.root)).unwrap_or_default()
    }

    /// Reads the renames in the commits that the checkout has gained, for at most `limit`. For a folder without git,
    /// does so for the checkouts directly below it, and for the deeper ones that have been observed.
    pub fn note_moves(&self, project: &Project, limit: Duration) {
        if project.opted_out || !self.home.join("home.json").exists() {
            return;
        }
        let deadline = Instant::now() + limit;
        let mut roots = vec![project.root.clone()];
        if !project.is_checkout() {
            let entries = fs::read_dir(&project.root).into_iter().flatten().flatten().take(MAX_ENTRIES_BELOW);
            roots = entries.map(|entry| entry.path()).filter(|root| !root.join(OPT_OUT_FILE).exists()).collect();
            roots.extend(self.observed_deep_below(&project.root));
        }
        for root in roots.iter().filter(|root| root.join(".git").exists()) {
            let file = moves_file(root);
            let known: Moves = self.read(&file).unwrap_or_default();
            if let Some(moves) = known.updated(root, deadline.saturating_duration_since(Instant::now()))
                && let Err(error) = self.write_unsynced(&file, &moves)
            {
                tracing::warn!(%error, "cannot note the renamed folders, so their lessons may not follow them");
            }
        }
    }

    /// The observed checkouts that are more than one level below `folder`. Searching for others would mean walking
    /// through a user's whole home at every prompt.
    fn observed_deep_below(&self, folder: &Path) -> Vec<PathBuf> {
        let observed = self.all_local().flat_map(|local| local.folders);
        let below = observed.filter(|root| root.strip_prefix(folder).is_ok_and(|rest| rest.iter().count() > 1));
        below.filter(|root| !root.ancestors().any(|dir| dir.join(OPT_OUT_FILE).exists())).collect()
    }

    /// The working tree in which a project with one of these tags was last used, or else any checkout of it.
    pub fn working_tree(&self, tags: &[String]) -> Option<Project> {
        let open = |root: PathBuf| {
            let project = Project::of(&root);
            let is_same = project.root == root && project.tags().iter().any(|tag| tags.contains(tag));
            (is_same && !project.opted_out).then_some(project)
        };
        let latest = tags.iter().find_map(|tag| open(self.read(&file_of("tree", std::slice::from_ref(tag)))?));
        latest.or_else(|| open(self.folder_of_all(tags)?))
    }

    fn record(&self, project: &Project) -> io::Result<Option<String>> {
        let Some(id) = checkout_id(&project.root) else { return Ok(None) };
        let file = format!("checkout-{id}");
        let now = Checkout { names: project.names(), folder: main_tree(&project.root) };
        let before: Option<Checkout> = self.read(&file);
        if before.as_ref() == Some(&now) {
            return Ok(None);
        }
        let old_names = before.as_ref().and_then(|it| it.names.split_first());
        let old_tags = match old_names {
            Some((name, aliases)) => tags(name, aliases),
            // It was named after its folder until it got a remote.
            None if !is_clone(&project.root) => vec![tag(&folder_name(&now.folder))],
            None => Vec::new(),
        };
        let old = self.local(&old_tags);
        // While another checkout keeps the old name, this one is more likely a new project than a renamed one.
        let is_copy = old.folders.iter().any(|other| other.exists() && Project::of(other).tags() == old_tags);
        let mut local = self.local(&project.tags());
        if !is_copy {
            local.former_tags.splice(..0, old_tags.first().cloned().into_iter().chain(old.former_tags));
        }
        local.folders.retain(|folder| *folder != now.folder);
        local.folders.insert(0, now.folder.clone());
        let old_remote = old_names.map(|(name, _)| name).filter(|name| name.contains('/'));
        let notice = old_remote.filter(|name| !now.names.contains(name)).map(|old| {
            if local.former_tags.contains(&tag(old)) {
                format!(
                    "this project keeps the lessons of {old}. If it is another, run: folklore project --was-not {old}"
                )
            } else {
                format!("this project lacks the lessons of {old}. If it was renamed, run: folklore project --was {old}")
            }
        });
        self.save(local)?;
        self.write(&file, &now).map(|()| notice)
    }

    fn local(&self, project: &[String]) -> Local {
        Local { tags: project.to_vec(), ..self.read(&file_of("project", project)).unwrap_or_default() }
    }

    /// Reads every project's file.
    fn all_local(&self) -> impl Iterator<Item = Local> {
        let files = fs::read_dir(self.home.join(DIR)).into_iter().flatten().flatten();
        let names = files.filter_map(|file| file.file_name().into_string().ok());
        names.filter(|name| name.starts_with("project-")).filter_map(|name| self.read::<Local>(&name))
    }

    fn save(&self, mut local: Local) -> io::Result<()> {
        local.former_tags = distinct(local.former_tags.into_iter().filter(|tag| !local.tags.contains(tag)));
        local.former_tags.truncate(MAX_OTHER_NAMES);
        local.folders.truncate(MAX_FOLDERS);
        self.write(&file_of("project", &local.tags), &local)
    }

    /// The main tags that the project with these tags has had on this machine.
    pub fn former_tags(&self, project: &[String]) -> Vec<String> {
        self.local(project).former_tags
    }

    pub fn set_former_tags(&self, project: &[String], former_tags: Vec<String>) -> io::Result<()> {
        self.save(Local { former_tags, ..self.local(project) })
    }

    /// The project's latest checkout that still exists.
    pub fn folder(&self, project: &[String]) -> Option<PathBuf> {
        self.local(project).folders.into_iter().find(|folder| folder.join(".git").exists())
    }

    /// A checkout of a project that has all these tags, in any order. Reads every project's file.
    pub fn folder_of_all(&self, tags: &[String]) -> Option<PathBuf> {
        let matching = self.all_local().filter(|local| tags.iter().all(|tag| local.tags.contains(tag)));
        // A fork has more tags than the original, and words that the original's readers lack.
        self.folder(&matching.min_by_key(|local| local.tags.len())?.tags)
    }

    /// The tags of the project's lessons in its team's bank, apart from those that it has here. `None` before a sync.
    pub fn team_names(&self, project: &[String]) -> Option<Vec<String>> {
        self.read(&file_of("team", project))
    }

    pub fn set_team_names(&self, project: &[String], names: &[String]) -> io::Result<()> {
        self.write(&file_of("team", project), &names)
    }

    /// A tag, and then all other tags of the projects that have it as any of their names. Reads every project's file.
    pub fn synonyms(&self, tag: &str) -> Vec<String> {
        let mut all = vec![tag.to_owned()];
        for local in self.all_local() {
            let team_names = self.team_names(&local.tags).unwrap_or_default();
            let known: Vec<_> = local.tags.into_iter().take(1).chain(local.former_tags).chain(team_names).collect();
            if known.iter().any(|other| other == tag) {
                all.extend(known);
            }
        }
        distinct(all.into_iter())
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        let path = self.home.join(DIR).join(name);
        let parsed = integrity::decode(&path, &fs::read(&path).ok()?);
        parsed.inspect_err(|error| tracing::warn!(%error, "ignoring the damaged file {}", path.display())).ok()
    }

    fn write(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        let dir = self.home.join(DIR);
        private::create_dir(&dir)?;
        Replacement::new(&dir.join(name))?.with(&integrity::encode(value)?)?.commit().map(drop)
    }

    /// For what may change at every prompt, when a hook must not wait for the disk.
    fn write_unsynced(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        let dir = self.home.join(DIR);
        private::create_dir(&dir)?;
        Replacement::new(&dir.join(name))?.with(&integrity::encode(value)?)?.commit_unsynced().map(drop)
    }
}

fn file_of(kind: &str, project: &[String]) -> String {
    format!("{kind}-{}", short_hash(&project.join("\n")))
}

fn moves_file(root: &Path) -> String {
    format!("moves-{}", short_hash(&root.to_string_lossy()))
}

fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..24].to_owned()
}

/// Identifies a checkout by its git directory's inode and age, which a move keeps and a copy does not.
fn checkout_id(root: &Path) -> Option<String> {
    let dir = if root.join(".git").exists() { common_git_dir(root) } else { root.to_owned() };
    let metadata = dir.metadata().ok()?;
    // Not every system records a creation time. Git writes this file once.
    let created = metadata.created().or_else(|_| dir.join("description").metadata()?.modified()).ok()?;
    #[cfg(unix)]
    let inode = std::os::unix::fs::MetadataExt::ino(&metadata);
    #[cfg(not(unix))]
    let inode = 0;
    Some(short_hash(&format!("{inode} {}", created.duration_since(UNIX_EPOCH).ok()?.as_nanos())))
}

/// Whether `git clone` made the checkout. Such a one never had the lessons of an earlier folder at its path.
fn is_clone(root: &Path) -> bool {
    let log = fs::File::open(common_git_dir(root).join("logs/HEAD")).map(io::BufReader::new);
    let first = log.ok().and_then(|log| io::BufRead::lines(log).next()?.ok());
    first.is_some_and(|line| line.contains("\tclone: "))
}
