//! Lasting tokens, kept in `tokens.json` in the home.
//!
//! Only hashes are stored. A token has 256 random bits, so a fast hash without a salt is enough.

use std::{collections::HashMap, sync::Arc, time::Duration};

use folklore_api::{
    ApiError, ApiResult, Check, CreatedToken, ErrorCode, TimeMs, TokenCreateRequest, TokenInfo, TokenRevokeRequest,
};
use folklore_api_handlers::Services;
use folklore_config::{Home, HomeError, TOKENS, TokenFile};
use folklore_formats::brief;
use folklore_protocol::BankId;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use super::policy::Grant;

/// Lets people and secret scanners recognise a token.
const PREFIX: &str = "flk_";
const MAX_TOKENS: usize = 1000;
const MAX_NAME_BYTES: usize = 64;
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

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

/// A token whose secrets the operator supplies.
struct ConfiguredToken {
    info: TokenInfo,
    bank_id: Option<BankId>,
    file: TokenFile,
    /// The hashes of the secrets that are enabled.
    hashes: Vec<String>,
    is_revoked: bool,
}

/// The tokens of a home. Changes block until they are durable.
pub struct Tokens {
    home: Home,
    stored: Mutex<Vec<StoredToken>>,
    /// Tokens from the configuration, which are never saved.
    configured: Mutex<Vec<ConfiguredToken>>,
    /// A failed check for each configured token that could not be enabled.
    problems: Mutex<Vec<Check>>,
    /// By hash. Under its own lock, so that authentication never waits for the disk.
    grants: RwLock<HashMap<String, Arc<Grant>>>,
}

impl Tokens {
    pub fn open(home: &Home) -> Result<Self, HomeError> {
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

    pub(crate) fn create(&self, services: &Services, request: TokenCreateRequest) -> ApiResult<CreatedToken> {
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

    /// Enables a token whose secrets the operator supplied, until the daemon stops.
    pub fn add_configured(&self, info: TokenInfo, bank_id: Option<BankId>, file: TokenFile) -> ApiResult<()> {
        self.check_new_name(&self.stored.lock(), &info.name)?;
        let mut token = ConfiguredToken { info, bank_id, file, hashes: Vec::new(), is_revoked: false };
        self.apply_secrets(&mut token)?;
        self.configured.lock().push(token);
        Ok(())
    }

    /// Applies each change of a configured token's file, until `stop`.
    pub(crate) async fn follow_files(self: Arc<Self>, stop: CancellationToken) {
        if self.configured.lock().is_empty() {
            return;
        }
        while stop.run_until_cancelled(tokio::time::sleep(RELOAD_INTERVAL)).await.is_some() {
            let tokens = self.clone();
            if let Err(error) = tokio::task::spawn_blocking(move || tokens.reload_files()).await {
                tracing::warn!(%error, "cannot reload the token files");
            }
        }
    }

    fn reload_files(&self) {
        for token in self.configured.lock().iter_mut() {
            if token.is_revoked || !token.file.reload() {
                continue;
            }
            match self.apply_secrets(token) {
                Ok(()) => tracing::info!("reloaded tokens.{}.file", token.info.name),
                Err(error) => tracing::warn!("keeping the earlier secrets of tokens.{}: {error}", token.info.name),
            }
        }
    }

    /// Enables exactly the secrets in the token's file. Requests with a secret that stays are not interrupted.
    fn apply_secrets(&self, token: &mut ConfiguredToken) -> ApiResult<()> {
        let hashes: Vec<String> = token.file.secrets().iter().map(|secret| hash(secret.as_bytes())).collect();
        let added: Vec<&String> = hashes.iter().filter(|it| !token.hashes.contains(it)).collect();
        if added.iter().any(|it| self.grants.read().contains_key(*it)) {
            return Err(ApiError::bad_request("another token has the same secret: give each its own"));
        }
        for hash in added {
            self.grants.write().insert(hash.clone(), Arc::new(Grant::lasting(token.info.scope, token.bank_id)));
        }
        for removed in token.hashes.iter().filter(|it| !hashes.contains(it)) {
            self.disable(removed);
        }
        token.hashes = hashes;
        Ok(())
    }

    pub fn report_disabled(&self, reason: String) {
        tracing::error!("{reason}");
        self.problems.lock().push(Check::new("tokens", false, reason));
    }

    pub(crate) fn problems(&self) -> Vec<Check> {
        self.problems.lock().clone()
    }

    fn check_new_name(&self, stored: &[StoredToken], name: &str) -> ApiResult<()> {
        check_name(name)?;
        if self.list_with(stored).iter().any(|token| token.name == name) {
            let message = format!("a token named '{name}' exists: revoke it or choose another name");
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        Ok(())
    }

    pub(crate) fn list(&self) -> Vec<TokenInfo> {
        self.list_with(&self.stored.lock())
    }

    fn list_with(&self, stored: &[StoredToken]) -> Vec<TokenInfo> {
        let configured = self.configured.lock();
        stored.iter().map(|token| &token.info).chain(configured.iter().map(|token| &token.info)).cloned().collect()
    }

    /// Disables the token first, so that a full disk cannot keep it alive.
    pub(crate) fn revoke(&self, request: &TokenRevokeRequest) -> ApiResult<TokenInfo> {
        let (name, mut stored) = (request.name.as_str(), self.stored.lock());
        if let Some(token) = self.configured.lock().iter_mut().find(|token| token.info.name == name) {
            token.is_revoked = true;
            token.hashes.iter().for_each(|hash| self.disable(hash));
            let message =
                format!("the token is disabled only until a restart: remove tokens.{name} from the configuration");
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        let position = stored.iter().position(|token| token.info.name == name).ok_or_else(|| {
            ApiError::not_found(format!("no token is named '{}': see 'folklore token list'", brief(name)))
        })?;
        self.disable(&stored[position].hash);
        self.save(stored.iter().filter(|token| token.info.name != name).collect()).map_err(|error| {
            ApiError::failed(format!("the token is disabled only until a restart, so revoke it again: {error}"))
        })?;
        Ok(stored.remove(position).info)
    }

    fn disable(&self, hash: &str) {
        if let Some(grant) = self.grants.write().remove(hash) {
            grant.revoke();
        }
    }

    fn save(&self, tokens: Vec<&StoredToken>) -> Result<(), HomeError> {
        self.home.write_json(TOKENS, &tokens)
    }
}

pub(super) fn new_secret() -> ApiResult<String> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(|error| ApiError::failed(format!("no randomness: {error}")))?;
    Ok(format!("{PREFIX}{}", data_encoding::HEXLOWER.encode(&random)))
}

fn hash(secret: &[u8]) -> String {
    blake3::hash(secret).to_string()
}

fn check_name(name: &str) -> ApiResult<()> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    if is_plain && (1..=MAX_NAME_BYTES).contains(&name.len()) {
        return Ok(());
    }
    Err(ApiError::bad_request(format!("a token's name has 1 to {MAX_NAME_BYTES} letters, digits, '.', '_' or '-'")))
}
