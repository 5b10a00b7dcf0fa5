//! Exchanges tokens for services.

use std::sync::Arc;

use super::{
    authorized::{Authorized, Daemon},
    policy::Grant,
    tokens::Tokens,
};
use crate::{hooks::Hooks, ingest::upload::Uploads, memory::Memory};

/// Holds the daemon's unrestricted services.
#[derive(Clone)]
pub(crate) struct Authority(Daemon);

impl Authority {
    pub(crate) fn new(memory: Memory, hooks: Arc<Hooks>, tokens: Tokens, uploads: Uploads) -> Self {
        Self(Daemon { memory, hooks, tokens: Arc::new(tokens), uploads: Arc::new(uploads), logins: Arc::default() })
    }

    /// The service for the per-start token.
    pub(crate) fn owner(&self) -> Authorized<Memory> {
        self.service(Arc::new(Grant::local()))
    }

    /// The service for a lasting token, a login code or a dashboard session, if it is valid.
    pub(crate) fn authenticate(&self, secret: &[u8]) -> Option<Authorized<Memory>> {
        self.0.tokens.grant(secret).or_else(|| self.0.logins.grant(secret)).map(|grant| self.service(grant))
    }

    /// Whether writes are accepted. Peers do not matter: a partitioned node keeps serving its agents.
    pub(crate) fn is_ready(&self) -> bool {
        self.0.memory.ingest().store().writable().is_ok()
    }

    fn service(&self, grant: Arc<Grant>) -> Authorized<Memory> {
        let memory = self.0.memory.restricted(grant.view());
        Authorized::new(grant, Daemon { memory, ..self.0.clone() })
    }
}
