//! What the thread store tells `doctor` and the readiness probe.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    path::{Path, PathBuf},
};

use folklore_config::DamagedFile;

use super::{
    DIR, Listing, LogError, ThreadId, ThreadStore,
    catalogue::Fault,
    inventory,
    loss::marker_of,
    records::{self, Kind, Records},
    scan,
};

impl ThreadStore {
    /// The cause and the remedy, for as long as writes fail.
    pub fn write_failure(&self) -> Option<String> {
        self.disk.write_failure()
    }

    /// Reads every file whole. [`ThreadStore::damage`] then has the findings.
    pub fn verify(&self) {
        let known = self.scanned().inventory();
        let mut checked = BTreeSet::new();
        for (id, _) in known {
            scan::check_thread(self, &id);
            checked.insert(id.path_in(&self.dir));
        }
        scan::check_other_files(self, &checked);
    }

    /// Waits for the scan after a start, which finds the damage that earlier runs have marked.
    pub fn damage(&self) -> Vec<DamagedFile> {
        let faults = self.scanned().faults.clone();
        let describe = |(path, fault): (PathBuf, Fault)| match fault {
            Fault::Loss(id) => self.describe_loss(path, &id),
            Fault::Unreadable(problem) => path.exists().then(|| DamagedFile {
                path,
                problem,
                remedy: "restore a backup, or remove the file, and run 'folklore doctor --verify'".into(),
            }),
        };
        faults.into_iter().filter_map(describe).collect()
    }

    /// `None` if the operator has accepted the loss.
    fn describe_loss(&self, path: PathBuf, id: &ThreadId) -> Option<DamagedFile> {
        let marker = marker_of(&path);
        let has_loss = || self.lock(&id.key).with(id.space, |log| Ok::<_, LogError>(log.loss().is_some()));
        if !marker.exists() && matches!(has_loss(), Ok(false)) {
            return None;
        }
        let from_member =
            if id.space.is_shared { "run 'folklore sync --wait' with a member that has them, " } else { "" };
        Some(DamagedFile {
            path,
            problem: format!("thread {} has lost entries to damage", id.key),
            remedy: format!(
                "{from_member}restore a backup, delete the thread, or accept the loss by removing {}",
                marker.display()
            ),
        })
    }
}

/// Checks the threads of a home whose daemon is stopped, and changes nothing.
pub fn verify_files(home: &Path) -> Vec<DamagedFile> {
    let dir = home.join(DIR);
    let known = inventory::read(&dir).unwrap_or_default();
    let mut files: BTreeMap<PathBuf, Listing> =
        known.iter().map(|(id, listing)| (id.path_in(&dir), *listing)).collect();
    for path in scan::files(&dir) {
        let path = path.unwrap_or_else(|error| error.path().unwrap_or(&dir).to_owned());
        if path.extension().is_none() {
            files.entry(path).or_default();
        }
    }
    let check = |(path, known): (PathBuf, Listing)| {
        let problem = match is_intact(&path, known) {
            Ok(true) if !marker_of(&path).exists() => return None,
            Ok(_) => "the thread is damaged".to_owned(),
            Err(error) => format!("the thread cannot be read: {error}"),
        };
        let remedy = "restore a backup, or start the node and run 'folklore doctor --verify' to salvage it".into();
        Some(DamagedFile { path, problem, remedy })
    };
    files.into_iter().filter_map(check).collect()
}

/// Whether all checksums match, and the file has at least the `known` state.
fn is_intact(path: &Path, known: Listing) -> io::Result<bool> {
    let file = File::open(path)?;
    let mut records = Records::new(&file, file.metadata()?.len());
    let mut committed = Listing::default();
    while let Some((place, _)) = records.next_record()? {
        if place.kind == Kind::Commit {
            committed = records::parse_commit(&records.payload).unwrap_or_default();
        }
    }
    Ok(!records.has_skipped && committed.progress() >= known.progress())
}
