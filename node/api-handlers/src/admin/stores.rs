//! The health and verification of each store in the [table of a home's files](files).
//!
//! Every function here matches on [`StoreKind`] without a default, so a new kind of store must take part in all.

use std::{io::Write, path::Path};

use folklore_api::{self as api, Check};
use folklore_banks::{Snapshot, verify_files};
use folklore_config::{DamagedFile, Home, StoreKind, files};
use folklore_os::file::free_space;
use folklore_store::storage::bank::{self, VerifyProgress, VerifyReport};

use super::Admin;

/// The damaged files of one store that a report names. The rest are only counted.
const MAX_NAMED: usize = 50;
/// With less free space than this, a write of that size is tried. Some file systems always report none.
const PROBE_BYTES: usize = 64 * 1024;
const DATABASE_CHECK: &str = "hashes and signatures";

impl Admin {
    /// Why a store refuses writes, with the remedy. Readiness, `status`, `doctor` and the metrics all report this.
    pub fn write_failure(&self) -> Option<String> {
        files::stores().into_iter().find_map(|store| match store {
            StoreKind::Database => self.database_write_failure(),
            // A lesson is stored even if its index entries cannot be saved.
            StoreKind::Indexes => None,
            StoreKind::Threads => self.banks.engine.threads()?.write_failure(),
            StoreKind::PlainFiles => full_disk(self.banks.home.dir()),
        })
    }

    /// The number of files that are known to be damaged.
    pub(super) fn damaged_files(&self) -> usize {
        let database = &self.banks.store;
        let count = |store| match store {
            StoreKind::Database => usize::from(database.still_lost().is_some() || !database.unreadable().is_empty()),
            StoreKind::Indexes => 0,
            StoreKind::Threads => self.banks.engine.threads().map_or(0, |threads| threads.damage().len()),
            StoreKind::PlainFiles => self.banks.home.known_damage().len(),
        };
        files::stores().into_iter().map(count).sum()
    }

    /// Reports known damage. With `verify`, all stored data is read first.
    pub(super) fn check_stores(&self, snapshot: &Snapshot, verify: bool) -> Vec<Check> {
        let mut checks = Vec::from_iter(self.write_failure().map(|reason| Check::new("writing", false, reason)));
        for store in files::stores() {
            match store {
                StoreKind::Database => {
                    checks.extend(self.check_database(snapshot));
                    if verify {
                        checks.push(self.verify_database());
                    }
                }
                StoreKind::Indexes => checks.push(self.check_vectors()),
                StoreKind::Threads => {
                    let Some(threads) = self.banks.engine.threads() else { continue };
                    if verify {
                        threads.verify();
                    }
                    checks.extend(check_threads(threads.damage(), verify));
                }
                StoreKind::PlainFiles => checks.extend(check_plain_files(&self.banks.home, verify)),
            }
        }
        checks
    }

    fn database_write_failure(&self) -> Option<String> {
        let error = self.banks.store.writable().err()?;
        Some(match self.banks.store.upkeep().resume_failed {
            Some(again) => format!("{error} (tried again: {again})"),
            None => error.to_string(),
        })
    }

    /// `status` shows the progress.
    fn verify_database(&self) -> Check {
        let _guard = ProgressGuard(self);
        let report = self.banks.store.verify(|at| {
            *self.verifying.lock() = Some(api::Verifying { done: at.done as u64, total: at.total as u64 });
        });
        database_check(&self.banks.home, report.map_err(|error| error.to_string()), "restart the daemon")
    }
}

/// Like [`Admin::check_stores`], for a home without a daemon, even one that no daemon can open. The caller locks it.
pub fn check_closed_stores(home: &Home, verify: bool, mut progress: impl FnMut(VerifyProgress)) -> Vec<Check> {
    let mut checks = Vec::new();
    for store in files::stores() {
        match store {
            StoreKind::Database if verify => {
                let report = bank::verify_files(&home.store_dir(), &mut progress).map_err(|error| error.to_string());
                let mut check = database_check(home, report, "start the daemon and verify again");
                check.detail.insert_str(0, "read from the files, since no daemon runs; nothing was changed: ");
                checks.push(check);
            }
            StoreKind::Threads if verify => checks.extend(check_threads(verify_files(home.dir()), verify)),
            StoreKind::Database | StoreKind::Threads => {}
            // A start verifies them, and rebuilds what is damaged.
            StoreKind::Indexes => {}
            StoreKind::PlainFiles => checks.extend(check_plain_files(home, verify)),
        }
    }
    checks
}

fn database_check(home: &Home, report: Result<VerifyReport, String>, first_step: &str) -> Check {
    let path = home.database_file();
    match report {
        Ok(report) if report.ok() => Check::new(DATABASE_CHECK, true, report.to_string()),
        Ok(report) => {
            let remedy = format!("to salvage what is intact and fetch the rest from peers, {first_step}");
            Check::new(DATABASE_CHECK, false, DamagedFile { path, problem: report.to_string(), remedy }.to_string())
        }
        Err(error) => Check::new(DATABASE_CHECK, false, format!("{}: {error}", path.display())),
    }
}

fn check_threads(found: Vec<DamagedFile>, is_verified: bool) -> Vec<Check> {
    if is_verified && found.is_empty() {
        return vec![Check::new("thread files", true, "no damage found")];
    }
    report(found)
}

fn check_plain_files(home: &Home, verify: bool) -> Vec<Check> {
    if !verify {
        return report(home.known_damage().into_values().collect());
    }
    let (count, found) = home.verify_files();
    if found.is_empty() {
        return vec![Check::new("other files", true, format!("{count} read, no damage found"))];
    }
    report(found)
}

fn report(found: Vec<DamagedFile>) -> Vec<Check> {
    let mut details: Vec<String> = found.iter().take(MAX_NAMED).map(DamagedFile::to_string).collect();
    if found.len() > MAX_NAMED {
        details.push(format!("and {} more", found.len() - MAX_NAMED));
    }
    details.into_iter().map(|detail| Check::new("damaged file", false, detail)).collect()
}

fn full_disk(home: &Path) -> Option<String> {
    if free_space(home).ok()? >= PROBE_BYTES as u64 {
        return None;
    }
    let error = tempfile::tempfile_in(home).and_then(|mut probe| probe.write_all(&[1; PROBE_BYTES])).err()?;
    Some(format!(
        "the disk that holds {} is full ({error}): free some space, for example with 'folklore runs retention'",
        home.display()
    ))
}

/// Clears the verification progress on drop.
struct ProgressGuard<'a>(&'a Admin);

impl Drop for ProgressGuard<'_> {
    fn drop(&mut self) {
        *self.0.verifying.lock() = None;
    }
}
