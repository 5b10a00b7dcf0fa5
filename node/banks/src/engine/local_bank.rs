//! The bank that never leaves this node. Hooks write to it unless the user chooses another.
//!
//! It is an ordinary bank in the store, but the engine never opens it in the protocol, so it is neither advertised
//! nor served. Its salt marks it, so the mark cannot be lost apart from the bank.

use folklore_api::{ApiError, ApiResult, LOCAL_BANK};
use folklore_protocol::Keypair;
use folklore_store::{
    catalogue::Catalogue,
    storage::{
        bank::{BankInfo, Store},
        error::WriteError,
    },
};

/// Selects the local bank even in a home that created a shareable bank called [`LOCAL_BANK`] before it was reserved. No
/// bank can have this name, because names are trimmed.
pub const SELECTOR: &str = " hooks-local";
const SALT_MARK: &[u8] = b"locl";

/// Whether `bank` must stay on this node.
pub fn is_local(bank: &BankInfo) -> bool {
    bank.name == LOCAL_BANK && bank.salt.starts_with(SALT_MARK)
}

/// In the settings of hooks and MCP, [`LOCAL_BANK`] always means the local bank.
pub fn disambiguate(name: &str) -> &str {
    if name == LOCAL_BANK { SELECTOR } else { name }
}

/// Refuses a ticket for a local bank.
pub fn check_shareable(bank: &BankInfo) -> ApiResult<()> {
    if is_local(bank) {
        let remedy = "to share lessons, run `folklore install CLIENT --bank BANK`";
        return Err(ApiError::refused(format!("bank '{LOCAL_BANK}' is never shared; {remedy}")));
    }
    Ok(())
}

/// The local bank of the node with this key, whether or not it exists yet.
pub fn info(key: &Keypair) -> BankInfo {
    let secret = blake3::derive_key("folklore 2026 local bank salt v1", &key.seed());
    let salt = std::array::from_fn(|at| *SALT_MARK.get(at).unwrap_or(&secret[at]));
    BankInfo::new(key.author(), salt, LOCAL_BANK)
}

/// Returns this node's local bank, creating it durably on first use. Idempotent, also for concurrent callers.
pub fn ensure(store: &Store, catalogue: &Catalogue, key: &Keypair) -> Result<BankInfo, WriteError> {
    let bank = info(key);
    if !catalogue.banks().contains(&bank) {
        store.add_bank(bank.clone())?;
        catalogue.open_bank(bank.clone());
    }
    Ok(bank)
}

/// Makes a stored bank ready for writes. A concurrent [`ensure`] may have stored it without opening it yet.
pub fn open(catalogue: &Catalogue, bank: BankInfo) -> BankInfo {
    if !catalogue.banks().contains(&bank) {
        catalogue.open_bank(bank.clone());
    }
    bank
}
