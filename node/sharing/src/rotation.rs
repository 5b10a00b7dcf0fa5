//! Key rotation: replaces a node's key and hands its role in every bank to the new one.
//!
//! The new key is saved before it signs anything, and replaces the old one only after every bank has both claims. A
//! daemon finishes an interrupted rotation before it starts.
//!
//! A reset instead gives a copied home a key of its own. It tells no peer, so the original keeps its key and roles.

use std::path::PathBuf;

use folklore_api::{ApiError, ApiResult, Ticket, TimeMs};
use folklore_banks::local_bank::is_local;
use folklore_config::{DEFAULT_BANK_SETTING, Home, HomeLock};
use folklore_protocol::{BankId, Claim, Keypair, Statement};
use folklore_store::{
    catalogue::Catalogue,
    storage::bank::{Batch, OpenOptions, Store},
};

pub(crate) fn generate_key() -> ApiResult<Keypair> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(no_randomness)?;
    Ok(Keypair::from_seed(&seed))
}

pub fn rotate(home: &Home, lock: &HomeLock) -> ApiResult<()> {
    if home.next_key()?.is_none() {
        home.stage_key(lock, &generate_key()?)?;
    }
    finish(home, lock)
}

/// Completes a rotation, if one is in progress. Blocks.
pub fn finish(home: &Home, lock: &HomeLock) -> ApiResult<()> {
    let Some(new) = home.next_key()? else { return Ok(()) };
    let (own, old, had_bank) = (home.bank()?, home.keypair()?, home.was_served()?);
    let store = open_store(home)?;
    // The store may have been lost, and a bank that misses the rotation would never accept the new key.
    let joined = if had_bank { home.tickets()? } else { Vec::new() };
    for bank in joined.iter().map(|ticket| ticket.bank()).chain([own]) {
        if !store.banks().contains(&bank) {
            store.add_bank(bank)?;
        }
    }
    store.banks().iter().try_for_each(|bank| hand_over(&store, bank.id, &old, &new))?;
    Ok(home.promote_key(lock)?)
}

/// Makes the home a new node with the same data. Returns the file that keeps the previous key. Blocks.
pub fn reset(home: &Home, lock: &HomeLock) -> ApiResult<PathBuf> {
    let (own, old, new, mut salt) = (home.bank()?, home.keypair()?, generate_key()?, [0; 16]);
    getrandom::fill(&mut salt).map_err(no_randomness)?;
    if !home.was_served()? {
        return Ok(home.replace_identity(lock, &new, salt, None)?);
    }
    let store = open_store(home)?;
    let catalogue = Catalogue::open(store.clone(), old.author(), &home.vectors_dir())?;
    let left: Vec<_> = store.banks().into_iter().filter(|bank| catalogue.has_left(&bank.id)).collect();
    catalogue.close();
    left.iter().try_for_each(|bank| sign(&store, bank.id, &new, Statement::Left.to_claim()))?;
    // After leaving the default bank, writes fall back to the home's own, which is about to change.
    if store.setting(DEFAULT_BANK_SETTING).is_some_and(|id| left.iter().any(|bank| id[..] == bank.id.0)) {
        store.set_setting(DEFAULT_BANK_SETTING, &own.id.0)?;
    }
    let former_bank = Ticket::new(own.owner, own.salt, &own.name, Vec::new());
    let former_bank = former_bank.map_err(|error| ApiError::failed(error.to_string()))?;
    let saved = home.replace_identity(lock, &new, salt, Some(former_bank))?;
    // No peer sees the local bank, so a rotation there is safe, and its lessons remain this node's own.
    store.banks().into_iter().filter(is_local).try_for_each(|bank| hand_over(&store, bank.id, &old, &new))?;
    Ok(saved)
}

fn open_store(home: &Home) -> ApiResult<Store> {
    let (entropy, had_bank) = (getrandom::u64().map_err(no_randomness)?, home.was_served()?);
    let opened = Store::open(&home.store_dir(), OpenOptions { entropy, had_bank, ..OpenOptions::default() });
    Ok(opened.map_err(|error| ApiError::failed(error.to_string()))?.store)
}

fn hand_over(store: &Store, bank: BankId, old: &Keypair, new: &Keypair) -> ApiResult<()> {
    sign(store, bank, old, Claim::Rotated { new_author: new.author() })?;
    sign(store, bank, new, Claim::Succeeds { old_author: old.author() })
}

fn sign(store: &Store, bank: BankId, key: &Keypair, claim: Claim) -> ApiResult<()> {
    store.write(bank, key, TimeMs::now().0, Batch { claims: vec![(claim, None)], ..Batch::default() })?;
    Ok(())
}

fn no_randomness(error: getrandom::Error) -> ApiError {
    ApiError::failed(format!("no randomness: {error}"))
}
