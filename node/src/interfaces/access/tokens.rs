//! Lasting tokens, kept in `tokens.json` in the home.
//!
//! Only hashes are stored. A token has 256 random bits, so a fast hash without a salt is enough.

use std::{collections::HashMap, sync::Arc};

use folklore_protocol::BankId;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};

use super::policy::Grant;
use crate::{
    api::{
        Answer, ApiError, Check, CreatedToken, ErrorCode, TimeMs, TokenCreateRequest, TokenInfo, TokenRevokeRequest,
    },
    config::home::{Home, HomeError, TOKENS},
    memory::Services,
    privacy::sanitize::brief,
};

/// Lets people and secret scanners recognise a token.
const PREFIX: &str = "flk_";
const MAX_TOKENS: usize = 1000;
const MAX_NAME_BYTES: usize = 64;

/// An unknown field could be a restriction that a later release added, so it must not be ignored.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredToken {
    info: TokenInfo,
    bank_id: Option<BankId>,
    hash: String,
}

impl StoredToken {
    fn grant(&self) -> (String, Arc<Grant>) {
        (self.hash.clone(), Arc::new(Grant::lasting(self.info.scope, self.bank_id)))
    }
}

/// The tokens of a home. Changes block until they are durable.
pub(crate) struct Tokens {
    home: Home,
    stored: Mutex<Vec<StoredToken>>,
    /// Tokens from the configuration, which are never saved.
    configured: Mutex<Vec<StoredToken>>,
    /// A failed check for each configured token that could not be enabled.
    problems: Mutex<Vec<Check>>,
    /// By hash. Under its own lock, so that authentication never waits for the disk.
    grants: RwLock<HashMap<String, Arc<Grant>>>,
}

impl Tokens {
    pub(crate) fn open(home: &Home) -> Result<Self, HomeError> {
        let remedy = "restore it, or remove it to revoke all tokens";
        let stored: Vec<StoredToken> = home.read_json(TOKENS, remedy)?.unwrap_or_default();
        let grants = RwLock::new(stored.iter().map(StoredToken::grant).collect());
        Ok(Self {
            home: home.clone(),
            stored: Mutex::new(stored),
            configured: Mutex::default(),
            problems: Mutex::default(),
            grants,
        })
    }

    /// The lookup is by hash, so its timing reveals nothing about a token.
    pub(super) fn grant(&self, secret: &[u8]) -> Option<Arc<Grant>> {
        self.grants.read().get(&hash(secret)).cloned()
    }

    pub(crate) fn create(&self, services: &Services, request: TokenCreateRequest) -> Answer<CreatedToken> {
        let bank = request.bank.map(|name| services.banks.resolve(Some(&name))).transpose()?;
        let (bank, bank_id) = bank.map(|bank| (bank.name, bank.id)).unzip();
        let created = TimeMs(services.ingest.now_ms());
        let info = TokenInfo { name: request.name, scope: request.scope, bank, created };
        let mut stored = self.stored.lock();
        self.check_new_name(&stored, &info.name)?;
        if stored.len() >= MAX_TOKENS {
            return Err(ApiError::refused(format!("there are {MAX_TOKENS} tokens, the limit: revoke one")));
        }
        let token = new_secret()?;
        let new = StoredToken { info: info.clone(), bank_id, hash: hash(token.as_bytes()) };
        self.save(stored.iter().chain([&new]).collect())?;
        self.grants.write().extend([new.grant()]);
        stored.push(new);
        Ok(CreatedToken { info, token })
    }

    /// Enables a token whose secret the operator supplied, until the daemon stops.
    pub(crate) fn add_configured(&self, info: TokenInfo, bank_id: Option<BankId>, secret: &str) -> Answer<()> {
        self.check_new_name(&self.stored.lock(), &info.name)?;
        if self.grant(secret.as_bytes()).is_some() {
            return Err(ApiError::bad_request("another token has the same secret: give each its own"));
        }
        let new = StoredToken { info, bank_id, hash: hash(secret.as_bytes()) };
        self.grants.write().extend([new.grant()]);
        self.configured.lock().push(new);
        Ok(())
    }

    pub(crate) fn report_disabled(&self, reason: String) {
        tracing::error!("{reason}");
        self.problems.lock().push(Check::new("tokens", false, reason));
    }

    pub(crate) fn problems(&self) -> Vec<Check> {
        self.problems.lock().clone()
    }

    fn check_new_name(&self, stored: &[StoredToken], name: &str) -> Answer<()> {
        check_name(name)?;
        if stored.iter().chain(&*self.configured.lock()).any(|token| token.info.name == name) {
            let message = format!("a token named '{name}' exists: revoke it or choose another name");
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        Ok(())
    }

    pub(crate) fn list(&self) -> Vec<TokenInfo> {
        self.stored.lock().iter().chain(&*self.configured.lock()).map(|token| token.info.clone()).collect()
    }

    /// Disables the token first, so that a full disk cannot keep it alive.
    pub(crate) fn revoke(&self, request: &TokenRevokeRequest) -> Answer<TokenInfo> {
        let (name, mut stored) = (request.name.as_str(), self.stored.lock());
        if let Some(token) = self.configured.lock().iter().find(|token| token.info.name == name) {
            self.disable(token);
            let message =
                format!("the token is disabled only until a restart: remove tokens.{name} from the configuration");
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        let position = stored.iter().position(|token| token.info.name == name).ok_or_else(|| {
            ApiError::not_found(format!("no token is named '{}': see 'folklore token list'", brief(name)))
        })?;
        self.disable(&stored[position]);
        self.save(stored.iter().filter(|token| token.info.name != name).collect()).map_err(|error| {
            ApiError::failed(format!("the token is disabled only until a restart, so revoke it again: {error}"))
        })?;
        Ok(stored.remove(position).info)
    }

    fn disable(&self, token: &StoredToken) {
        if let Some(grant) = self.grants.write().remove(&token.hash) {
            grant.revoke();
        }
    }

    fn save(&self, tokens: Vec<&StoredToken>) -> Result<(), HomeError> {
        self.home.write_json(TOKENS, &tokens)
    }
}

pub(super) fn new_secret() -> Answer<String> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(|error| ApiError::failed(format!("no randomness: {error}")))?;
    Ok(format!("{PREFIX}{}", data_encoding::HEXLOWER.encode(&random)))
}

fn hash(secret: &[u8]) -> String {
    blake3::hash(secret).to_string()
}

fn check_name(name: &str) -> Answer<()> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    if is_plain && (1..=MAX_NAME_BYTES).contains(&name.len()) {
        return Ok(());
    }
    Err(ApiError::bad_request(format!("a token's name has 1 to {MAX_NAME_BYTES} letters, digits, '.', '_' or '-'")))
}
