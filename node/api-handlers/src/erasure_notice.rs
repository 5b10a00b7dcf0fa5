//! Leaves the ids of erased runs with the fleet, which returns them if this site loses its disk.

use folklore_api::ApiResult;
use folklore_banks::{Banks, ErasedId, ErasedRuns};
use folklore_ingest::{Ingest, SourceId};
use folklore_protocol::canonical;
use folklore_sharing::{Erasure, Mailboxes};

const DONE_SETTING: &str = "erased-runs:";

/// Returns a warning if it fails, because erasure must work on a full disk.
pub(crate) fn leave_with_fleet(
    ingest: &Ingest,
    banks: &Banks,
    mailboxes: &Mailboxes,
    erasure: &Erasure,
) -> Option<String> {
    let records = ErasedRuns::in_records(ingest.now_ms(), &ids_of(erasure));
    if records.is_empty() {
        return None;
    }
    let publish = || -> ApiResult<()> {
        for bank in banks.all() {
            if mailboxes.is_fleet(&bank.id) && ingest.library().takes_reports(&bank.id) && banks.is_shared(&bank)? {
                ingest.write_settings(&bank.id, &records.iter().map(done_mark).collect())?;
                ingest.claim(&bank.id, records.iter().map(ErasedRuns::to_claim).collect())?;
            }
        }
        Ok(())
    };
    let error = publish().err()?;
    Some(format!("the fleet was not told, so a restore onto a new disk would undo this ({error}): take a new backup"))
}

fn ids_of(erasure: &Erasure) -> Vec<ErasedId> {
    // An import's time stands for all of its runs.
    if !erasure.imports.is_empty() {
        return erasure.imports.iter().copied().map(ErasedId::Import).collect();
    }
    let sources = erasure.sources.iter().map(|source| match *source {
        SourceId::Run(key) => ErasedId::Run(key),
        SourceId::Conversation(hash) => ErasedId::Conversation(hash),
    });
    sources.chain(erasure.run_logs.iter().cloned().map(ErasedId::RunLog)).collect()
}

/// The setting that marks one record's erasure as done. A backup from before the erasure lacks it.
pub(crate) fn done_mark(erased: &ErasedRuns) -> (String, Vec<u8>) {
    (format!("{DONE_SETTING}{:.32}", blake3::hash(&canonical::encode(erased)).to_hex().as_str()), vec![1])
}
