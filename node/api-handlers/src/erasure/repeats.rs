//! Tells a repeated erasure, some of whose names are gone, from a request with a mistyped name.
//!
//! A request is remembered after its end too, because its caller may have been killed before the answer came.

use std::collections::BTreeSet;

use folklore_api::ErasureRequest;
use folklore_banks::Banks;

/// The hashes of the latest requests, newest first. A run's name may be a customer's, so no name is stored.
const SETTING: &str = "erasure-requests";
const MAX_REQUESTS: usize = 64;
const HASH_BYTES: usize = 8;

/// Serialises the updates of the setting.
static UPDATE: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

pub(super) fn is_repeat(banks: &Banks, request: &ErasureRequest) -> bool {
    let hash = hash(banks, request);
    banks.store.setting(SETTING).unwrap_or_default().chunks(HASH_BYTES).any(|earlier| earlier == hash)
}

/// Call this before anything is erased. A failure is only logged, because erasure must work on a full disk.
pub(super) fn remember(banks: &Banks, request: &ErasureRequest) {
    // A name that stands alone is known for as long as any of its runs remains.
    let selectors = request.runs.len() + usize::from(request.words.is_some());
    let _alone = UPDATE.lock();
    if selectors < 2 || is_repeat(banks, request) {
        return;
    }
    let mut hashes = hash(banks, request);
    hashes.extend(banks.store.setting(SETTING).unwrap_or_default());
    hashes.truncate(MAX_REQUESTS * HASH_BYTES);
    if let Err(error) = banks.store.set_setting(SETTING, &hashes) {
        tracing::warn!(%error, "cannot note an erasure; if it is interrupted, repeat it with the names that remain");
    }
}

/// Covers the set of names, and the bank to which the caller is confined.
fn hash(banks: &Banks, request: &ErasureRequest) -> Vec<u8> {
    let bank = banks.view.bank.map(|bank| bank.to_string());
    let identity = serde_json::json!([bank, BTreeSet::from_iter(&request.runs)]).to_string();
    blake3::hash(identity.as_bytes()).as_bytes()[..HASH_BYTES].to_vec()
}
