//! The dashboard's login codes and sessions. They exist only in memory, so a restart ends them.
//!
//! Both are bearer tokens. A cookie would be sent to every port of the host, and with requests that other sites cause.

use std::{collections::HashMap, sync::Arc};

use folklore_api::{ApiError, ApiResult, DashboardSession, Empty, LoginLink, LoginLinkRequest, TimeMs};
use parking_lot::Mutex;

use super::policy::{Grant, Holder};

const LINK_SECONDS: u64 = 5 * 60;
const DEFAULT_SESSION_SECONDS: u64 = 12 * 3600;
const MAX_SESSION_SECONDS: u64 = 30 * 24 * 3600;
/// Codes and sessions per token, so that one token cannot displace the logins of another.
const MAX_PER_TOKEN: usize = 32;

struct Login {
    grant: Arc<Grant>,
    expires: TimeMs,
}

/// By the hash of their secret.
#[derive(Default)]
pub(crate) struct Logins(Mutex<HashMap<blake3::Hash, Login>>);

impl Logins {
    pub fn create_link(&self, token: &Grant, request: &LoginLinkRequest) -> ApiResult<LoginLink> {
        let seconds = request.expires_in_seconds.map_or(DEFAULT_SESSION_SECONDS, u64::from);
        if seconds > MAX_SESSION_SECONDS {
            return Err(ApiError::bad_request("a dashboard session lasts at most 30 days"));
        }
        let [session_ends, expires] =
            [seconds, seconds.min(LINK_SECONDS)].map(|it| TimeMs(TimeMs::now().0 + it * 1000));
        Ok(LoginLink { code: self.insert(token.delegate(Holder::Link { session_ends }), expires)?, expires })
    }

    /// Exchanges a code for a session. Of concurrent calls, only one succeeds.
    pub fn redeem(&self, link: &Arc<Grant>) -> ApiResult<DashboardSession> {
        match link.holder {
            Holder::Link { session_ends: expires } if self.remove(link) => Ok(DashboardSession {
                token: self.insert(link.delegate(Holder::Session), expires)?,
                expires,
                scope: link.scope,
                all_banks: link.view().bank.is_none(),
            }),
            _ => Err(ApiError::refused("logging in needs the code of an unused link: run 'folklore ui'")),
        }
    }

    pub fn log_out(&self, session: &Arc<Grant>) -> ApiResult<Empty> {
        let refused = || ApiError::refused("not a session: use 'folklore token revoke'");
        self.remove(session).then_some(Empty {}).ok_or_else(refused)
    }

    /// Ends a login, and returns whether it existed.
    fn remove(&self, grant: &Arc<Grant>) -> bool {
        self.0.lock().extract_if(|_, login| Arc::ptr_eq(&login.grant, grant)).count() > 0
    }

    pub(super) fn grant(&self, secret: &[u8]) -> Option<Arc<Grant>> {
        self.0.lock().get(&blake3::hash(secret)).filter(|login| login.is_valid()).map(|login| login.grant.clone())
    }

    fn insert(&self, grant: Grant, expires: TimeMs) -> ApiResult<String> {
        let secret = super::tokens::new_secret()?;
        let mut logins = self.0.lock();
        logins.retain(|_, login| login.is_valid());
        let siblings = || logins.iter().filter(|(_, login)| login.grant.has_same_token(&grant));
        let next_to_expire = siblings().min_by_key(|(_, login)| login.expires).map(|(hash, _)| *hash);
        if let Some(hash) = next_to_expire.filter(|_| siblings().count() >= MAX_PER_TOKEN) {
            logins.remove(&hash);
        }
        logins.insert(blake3::hash(secret.as_bytes()), Login { grant: Arc::new(grant), expires });
        Ok(secret)
    }
}

impl Login {
    /// Uses the wall clock, which also advances while the machine is suspended.
    fn is_valid(&self) -> bool {
        TimeMs::now() < self.expires && !self.grant.is_revoked()
    }
}
