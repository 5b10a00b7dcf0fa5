//! Keeps a restore from granting access again that the replaced home had taken away.
//!
//! No log of revocations is needed: the replaced home is the later state, so what it lacks has been revoked.

use std::{
    fs,
    path::{self, Path},
};

use folklore_api::ApiResult;
use folklore_config::{Home, HomeLock, SWARM_KEY, SuppliedTokens, drop_tokens_missing_from, private_files};
use folklore_protocol::{Claim, Record, Statement};
use folklore_store::storage::bank::Store;
use serde::Serialize;

use super::cannot;

/// What a restore has taken over from the home that it replaces.
#[derive(Debug, Default, Serialize)]
pub struct Revocations {
    /// Whether the replaced home is a later state of the restored one, and all its revocations could be read.
    pub revocations_kept: bool,
    /// The backup's tokens that stay revoked.
    pub revoked_tokens: Vec<String>,
    /// Files with secrets that have changed since the backup, and keep their later contents.
    pub kept_secrets: Vec<String>,
}

/// The signed records that say who belongs to a store's banks: removals, revoked and used invitations, retired keys.
/// Also the requests to erase lessons, which may have reached no other member yet.
#[derive(Default)]
pub(super) struct Memberships {
    pub records: Vec<Record>,
    is_complete: bool,
}

impl Memberships {
    /// Reads what it can of a damaged store.
    pub fn of(store: &Store) -> Self {
        let mut records = Vec::new();
        let mut is_complete = !store.may_lack();
        for bank in store.banks() {
            let read = store.for_each_record(&bank.id, |record| {
                // Leaving takes no one else's access, and the restored home has the bank's ticket again.
                let is_leave = matches!(Statement::of(record.claim()), Some(Statement::Left | Statement::Returned));
                let is_erasure =
                    record.claim().is_erasure() && record.claim().lesson_id().is_some_and(|id| store.is_forgotten(&id));
                if (record.claim().is_control() && !is_leave) || is_erasure {
                    records.push(record.clone());
                }
            });
            is_complete &= read.is_ok();
        }
        Self { records, is_complete }
    }
}

/// Applies the revocations of `home` to the files of `staged`, which is about to replace it.
pub(super) fn apply(home: &Home, lock: &HomeLock, staged: &Home, memberships: &Memberships) -> ApiResult<Revocations> {
    // A home keeps its own bank through every rotation. Another home says nothing about this one's tokens.
    if home.bank().ok() != Some(staged.bank()?) {
        return Ok(Revocations::default());
    }
    keep_rotated_key(home, lock, staged, memberships)?;
    let mut kept = Revocations { revocations_kept: memberships.is_complete, ..Revocations::default() };
    match drop_tokens_missing_from(staged, home)? {
        Some(names) => kept.revoked_tokens = names,
        None => kept.revocations_kept = false,
    }
    let dir = path::absolute(home.dir()).map_err(cannot("find the data directory"))?;
    let mut secrets = vec![dir.join(SWARM_KEY)];
    match (SuppliedTokens::read(staged.dir(), home.dir()), SuppliedTokens::read(home.dir(), home.dir())) {
        (Ok(restored), Ok(later)) => {
            kept.revoked_tokens.extend(restored.disable_unless_in(&later)?);
            secrets.extend(restored.files().map(Path::to_owned));
        }
        _ => kept.revocations_kept = false,
    }
    for name in secrets.iter().filter_map(|path| path.strip_prefix(&dir).ok()) {
        let restored = staged.dir().join(name);
        if let (Ok(old), Ok(new)) = (fs::read(&restored), fs::read(dir.join(name)))
            && old != new
        {
            private_files::replace(&restored, &new)?;
            kept.kept_secrets.push(name.display().to_string());
        }
    }
    Ok(kept)
}

/// The restored banks have the records that retire the backup's key, so the node must go on with its successor.
fn keep_rotated_key(home: &Home, lock: &HomeLock, staged: &Home, memberships: &Memberships) -> ApiResult<()> {
    let restored = staged.node()?;
    let retires_it = |record: &Record| record.author() == restored && matches!(record.claim(), Claim::Rotated { .. });
    if !memberships.records.iter().any(retires_it) {
        return Ok(());
    }
    let current = home.keypair()?;
    if current.author() != restored {
        staged.stage_key(lock, &current)?;
        staged.promote_key(lock)?;
    }
    // The daemon finishes an interrupted rotation.
    if let Some(next) = home.next_key()? {
        staged.stage_key(lock, &next)?;
    }
    Ok(())
}
