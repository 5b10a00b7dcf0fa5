//! The other names under which a project's lessons are stored, so that they survive a rename or a move.
//!
//! A checkout that changes its name is the same project, and a copy of a checkout is another. Only clients see
//! checkouts, so they write down what they see, and the daemon reads it. Each file in a home's `projects` has one
//! subject, so that no writer needs a lock:
//!
//! ```text
//! checkout-ID  the names that a checkout had when it was last seen
//! project-ID   a project's former names on this machine, and its folder
//! team-ID      the names that a project has in its team's bank
//! ```

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use folklore_os::{Replacement, private};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{Project, common_git_dir, distinct, folder_name, main_tree, tag, tags};

const DIR: &str = "projects";
/// The other names that are kept for one project, the latest first.
pub(crate) const MAX_OTHER_NAMES: usize = 16;

#[derive(Clone)]
pub(crate) struct ProjectHistory {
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
    former_tags: Vec<String>,
    folder: Option<PathBuf>,
}

/// How a team's members know one project.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TeamNames {
    /// The tags of its lessons in the team's bank, apart from those that it has here.
    pub tags: Vec<String>,
    /// The first commit of its history, which all complete clones have in common.
    pub root_commit: Option<String>,
}

impl ProjectHistory {
    pub fn new(home: &Path) -> Self {
        Self { home: home.to_owned() }
    }

    /// Notes a checkout's current name. Does nothing without a home, and a failure is repeated at the next call.
    pub fn observe(&self, project: &Project) {
        if !project.opted_out
            && self.home.join("home.json").exists()
            && let Err(error) = self.record(project)
        {
            tracing::warn!(%error, "cannot note the project's name, so a rename would not be followed");
        }
    }

    fn record(&self, project: &Project) -> io::Result<()> {
        let Some(id) = checkout_id(&project.root) else { return Ok(()) };
        let (file, now) =
            (format!("checkout-{id}"), Checkout { names: project.names(), folder: main_tree(&project.root) });
        let before: Option<Checkout> = self.read(&file);
        if before.as_ref() == Some(&now) {
            return Ok(());
        }
        let earlier_tags = match before.as_ref().and_then(|it| it.names.split_first()) {
            Some((name, aliases)) => tags(name, aliases),
            // It was named after its folder until it got a remote.
            None if !is_clone(&project.root) => vec![tag(&folder_name(&now.folder))],
            None => Vec::new(),
        };
        let own = project.tags();
        let inherited = earlier_tags.iter().take(1).cloned().chain(self.former_tags(&earlier_tags));
        let mut former_tags = distinct(inherited.chain(self.former_tags(&own)).filter(|tag| !own.contains(tag)));
        former_tags.truncate(MAX_OTHER_NAMES);
        self.write(&file_of("project", &own), &Local { former_tags, folder: Some(now.folder.clone()) })?;
        self.write(&file, &now)
    }

    /// The main tags that the project with these tags has had on this machine.
    pub fn former_tags(&self, project: &[String]) -> Vec<String> {
        self.read::<Local>(&file_of("project", project)).unwrap_or_default().former_tags
    }

    /// The checkout in which the project was last seen, unless that is gone.
    pub fn folder(&self, project: &[String]) -> Option<PathBuf> {
        self.read::<Local>(&file_of("project", project))?.folder.filter(|folder| folder.join(".git").exists())
    }

    pub fn team_names(&self, project: &[String]) -> Option<TeamNames> {
        self.read(&file_of("team", project))
    }

    pub fn set_team_names(&self, project: &[String], names: &TeamNames) -> io::Result<()> {
        self.write(&file_of("team", project), names)
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        let path = self.home.join(DIR).join(name);
        let parsed = serde_json::from_slice(&fs::read(&path).ok()?);
        parsed.inspect_err(|error| tracing::warn!(%error, "ignoring the damaged file {}", path.display())).ok()
    }

    fn write(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        let dir = self.home.join(DIR);
        private::create_dir(&dir)?;
        Replacement::new(&dir.join(name))?.with(&serde_json::to_vec(value)?)?.commit().map(drop)
    }
}

fn file_of(kind: &str, project: &[String]) -> String {
    format!("{kind}-{}", short_hash(&project.join("\n")))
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
