//! The path from a token to the services: authentication, then the permission check.

use std::{ops::Deref, sync::Arc};

use folklore_api::ApiResult;
use folklore_api_handlers::{Grades, Memory, Services};
use folklore_banks::{View, short_bank_id};
use folklore_event_handlers::Conversations;
use folklore_events::Event;
use folklore_ingest::Uploads;
use folklore_scope::Environment;
use folklore_store::storage::bank::ReadWatch;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    logins::Logins,
    policy::{Action, Grant},
    substitutions::Substitutions,
    tokens::Tokens,
};

/// Holds the daemon's unrestricted services.
#[derive(Clone)]
pub struct Authority(Authorized);

impl Authority {
    pub fn new(memory: Memory, conversations: Arc<Conversations>, tokens: Tokens, uploads: Uploads) -> Self {
        let (grant, tokens, uploads) = (Arc::new(Grant::local()), Arc::new(tokens), Arc::new(uploads));
        Self(Authorized {
            grant,
            action: Action::ManageNode,
            memory,
            conversations,
            tokens,
            logins: Arc::default(),
            uploads,
        })
    }

    pub(crate) fn tokens(&self) -> Arc<Tokens> {
        self.0.tokens.clone()
    }

    /// The holder of the per-start token.
    pub(crate) fn owner(&self) -> Caller {
        Caller(self.0.clone())
    }

    /// The holder of a lasting token, a login code or a dashboard session, if it is valid.
    pub(crate) fn authenticate(&self, secret: &[u8]) -> Option<Caller> {
        let grant = self.0.tokens.grant(secret).or_else(|| self.0.logins.grant(secret))?;
        Some(Caller(Authorized { grant, ..self.0.clone() }))
    }

    /// Why the node should be sent no traffic. A partitioned node is ready, because it keeps serving its agents.
    pub(crate) fn unreadiness(&self) -> Option<&'static str> {
        if self.0.admin.write_failure().is_some() {
            Some("writes are suspended")
        } else if self.0.conversations.is_refused.load(std::sync::atomic::Ordering::Relaxed) {
            Some("the fleet does not accept this node")
        } else {
            None
        }
    }
}

/// An authenticated caller, who has not been permitted anything yet.
#[derive(Clone)]
pub(crate) struct Caller(Authorized);

impl Caller {
    /// Fails as [`Self::authorize`] will, for a request whose body has yet to be read.
    pub(crate) fn check(&self, action: Action) -> ApiResult<()> {
        self.0.require(action)
    }

    /// The services as the caller's token and the request's environment show them.
    pub(crate) fn authorize(self, action: Action, environment: Environment) -> ApiResult<Authorized> {
        self.check(action)?;
        let memory = self.0.memory.restricted(View { environment, ..self.0.grant.view() });
        Ok(Authorized { action, memory, ..self.0 })
    }

    /// Whether the caller's rights come from the per-start token, and so hold only on the loopback listener.
    pub(crate) fn is_local(&self) -> bool {
        self.0.grant.is_local
    }
}

/// The services, for a caller who may perform one action. Dereferences to those of `memory`.
#[derive(Clone)]
pub(crate) struct Authorized {
    action: Action,
    pub grant: Arc<Grant>,
    pub memory: Memory,
    pub conversations: Arc<Conversations>,
    pub tokens: Arc<Tokens>,
    pub logins: Arc<Logins>,
    pub uploads: Arc<Uploads>,
}

impl Deref for Authorized {
    type Target = Services;

    fn deref(&self) -> &Services {
        self.memory.services()
    }
}

impl Authorized {
    /// Checks a further action, for an option or a part of a response that needs more than its operation.
    pub(crate) fn require(&self, action: Action) -> ApiResult<()> {
        self.grant.require(action)
    }

    pub(crate) fn environment(&self) -> Environment {
        self.banks.view.environment
    }

    /// Fails if the token was revoked since it was authorised.
    pub(crate) fn recheck(&self) -> ApiResult<()> {
        self.require(self.action)
    }

    /// Runs an operation, and removes from its result what the caller must not learn.
    ///
    /// With `watch_reads` it fails if the database failed meanwhile, because queries skip what they cannot read.
    pub(crate) async fn call<T: Serialize + DeserializeOwned>(
        &self,
        watch_reads: bool,
        work: impl Future<Output = ApiResult<T>>,
    ) -> ApiResult<T> {
        self.recheck()?;
        let reads = watch_reads.then(|| self.ingest.store().watch_reads());
        let answer = work.await;
        if !self.action.only_reads() && !matches!(self.action, Action::RecordRuns) {
            folklore_pacing::activity::note_lesson_change();
        }
        let complete = reads.as_ref().map_or(Ok(()), ReadWatch::check);
        self.substitutions().apply(complete.map_err(Into::into).and(answer))
    }

    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let this = self.clone();
        self.memory.blocking(move |_| work(&this)).await
    }

    pub(crate) fn grades(&self) -> Grades {
        Grades { memory: self.memory.clone(), conversations: self.conversations.clone() }
    }

    /// Shortens bank ids: with a full id, the caller could join the bank as a peer and outlive revocation.
    pub(crate) fn substitutions(&self) -> Substitutions {
        let mut substitutions = Substitutions::default();
        if self.grant.view().short_ids {
            for bank in self.ingest.store().banks() {
                substitutions.add(&bank.id.to_string(), &short_bank_id(&bank.id));
            }
        }
        substitutions
    }

    /// Applies the caller's view to a hook event, because the hook service resolves names among all banks. Blocks.
    pub(crate) fn confine(&self, mut event: Event) -> ApiResult<Event> {
        let view = self.grant.view();
        if view.bank.is_some() {
            event.confine_to(short_bank_id(&self.banks.resolve(event.bank())?.id));
        } else if view.short_ids {
            self.banks.resolve(event.bank())?;
        }
        event.enter(self.environment());
        Ok(event)
    }
}
