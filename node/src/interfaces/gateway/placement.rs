//! Finds the run of a conversation that a gateway first saw while the daemon did not answer.
//!
//! Such a conversation gets a provisional session, and reports its whole history. Before its first message is posted,
//! the daemon's receipts say where it belongs. Event ids depend only on the turns, so the parts that several gateways
//! report become one conversation, in whichever order they arrive.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{
    history::{Mark, hash},
    table::Table,
};
use crate::{
    conversations::{
        Event, Origin,
        gateways::{GatewayCall, GatewayRequest},
        receipts::{FindReceipt, Receipt, Scope},
    },
    interfaces::hooks::Relay,
};

/// A placement outlasts the requests that began before it was resolved.
const KEEP: Duration = Duration::from_secs(3600);

/// What is needed to find a conversation's run.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Placement {
    /// The receipt with which it would begin a run. Its `number` is that of the replies in its request.
    pub first: Receipt,
    /// Its name as a further conversation of a run.
    pub subagent: String,
    /// The keys of its latest replies.
    pub reply_keys: Vec<u64>,
    /// Empty if its run has no name.
    pub run_keys: Vec<u64>,
    /// The hash of its first turn.
    pub opening: Mark,
    /// The hash of all turns of its request.
    pub request: Mark,
}

impl Placement {
    /// The keys by which other gateways find the conversation in `session` before any of its replies is saved.
    pub fn keys_in(&self, session: &str) -> Vec<u64> {
        vec![hash("opening", [session, self.opening.to_string().as_str()]), request_key(session, self.request)]
    }

    /// The keys under which it begins a run.
    pub fn keys_as_first(&self) -> Vec<u64> {
        [self.run_keys.clone(), self.keys_in(&self.first.session)].concat()
    }

    /// Its receipt as a further conversation of `run`.
    pub fn within(&self, run: Receipt) -> Receipt {
        let Receipt { session, branch, project, .. } = run;
        Receipt { session, branch, project, subagent: Some(self.subagent.clone()), ..self.first.clone() }
    }
}

pub(super) fn request_key(session: &str, chain: Mark) -> u64 {
    hash("request", [session, chain.to_string().as_str()])
}

/// Has a receipt once the model has answered the first request of a named run's conversation.
pub(super) fn answered_key(receipt: &Receipt) -> u64 {
    hash("answered", [receipt.session.as_str(), receipt.subagent.as_deref().unwrap_or_default()])
}

/// Has a receipt once that request has failed.
pub(super) fn failed_key(receipt: &Receipt) -> u64 {
    hash("failed", [receipt.session.as_str(), receipt.subagent.as_deref().unwrap_or_default()])
}

/// The gateway that has begun a conversation, from the [name](super::recorder::Recorder::unique_name) that it gave it.
fn first_gateway(receipt: &Receipt) -> Option<u64> {
    let name = receipt.subagent.as_ref().unwrap_or(&receipt.session);
    u64::from_str_radix(name.rsplit('.').nth(1)?, 16).ok()
}

struct Provisional {
    placement: Placement,
    /// Where the conversation belongs.
    target: Option<Receipt>,
    used: Instant,
}

pub(super) struct Placements {
    relay: Arc<Relay>,
    scope: Scope,
    /// This process's name at the daemon.
    gateway: u64,
    by_session: Mutex<HashMap<String, Provisional>>,
    /// The targets that the table does not have yet, by provisional session.
    unapplied: Mutex<HashMap<String, Receipt>>,
}

impl Placements {
    pub fn new(relay: Arc<Relay>, scope: Scope, gateway: u64) -> Self {
        Self { relay, scope, gateway, by_session: Mutex::default(), unapplied: Mutex::default() }
    }

    pub fn insert(&self, placement: Placement, target: Option<Receipt>) {
        let session = placement.first.session.clone();
        self.by_session.lock().insert(session, Provisional { placement, target, used: Instant::now() });
    }

    /// `None` unless the session is provisional.
    pub fn of(&self, session: &str) -> Option<Placement> {
        let mut by_session = self.by_session.lock();
        let provisional = by_session.get_mut(session)?;
        provisional.used = Instant::now();
        Some(provisional.placement.clone())
    }

    pub fn sweep(&self) {
        self.by_session.lock().retain(|_, provisional| provisional.used.elapsed() < KEEP);
    }

    /// Gives the table's conversations the sessions that have been found for them.
    pub fn apply(&self, table: &mut Table) {
        let targets = std::mem::take(&mut *self.unapplied.lock());
        if targets.is_empty() {
            return;
        }
        for channel in table.open.values_mut().map(|conversation| &mut conversation.channel) {
            if let Some(target) = targets.get(&channel.origin.session) {
                move_origin(&mut channel.origin, target);
                fill(&mut channel.subagent, &target.subagent);
            }
        }
    }

    /// A receipt of the conversation that `placement` stands for. `None` if the daemon does not answer.
    pub async fn resolve(&self, placement: &Placement) -> Option<Receipt> {
        let session = &placement.first.session;
        let known = self.by_session.lock().get(session).and_then(|provisional| provisional.target.clone());
        if known.is_some() {
            return known;
        }
        let target = self.search(placement).await?;
        self.unapplied.lock().insert(session.clone(), target.clone());
        self.insert(placement.clone(), Some(target.clone()));
        Some(target)
    }

    async fn search(&self, placement: &Placement) -> Option<Receipt> {
        let first = &placement.first;
        if !placement.reply_keys.is_empty()
            && let Some(earlier) = self.find(placement.reply_keys.clone(), None).await?
            && earlier.run == first.run
        {
            return Some(earlier);
        }
        if placement.run_keys.is_empty() {
            return Some(first.clone());
        }
        let own = match self.find(placement.keys_as_first(), Some(first.clone())).await? {
            Some(run) if run.session != first.session => placement.within(run),
            _ => return Some(first.clone()),
        };
        if let Some(abandoned) = self.abandoned(placement, &own.session).await? {
            return Some(abandoned);
        }
        match self.find(placement.keys_in(&own.session), Some(own.clone())).await? {
            // Two first requests are two conversations, even if they begin alike.
            Some(alike) if alike.number > 0 || own.number > 0 => Some(alike),
            _ => Some(own),
        }
    }

    /// The conversation in `session` that a first request repeats, if the earlier attempt has failed or its gateway is
    /// gone. Otherwise the two are conversations of their own. `None` if the daemon does not answer.
    pub async fn abandoned(&self, placement: &Placement, session: &str) -> Option<Option<Receipt>> {
        if placement.first.number > 0 {
            return Some(None);
        }
        let Some(earlier) = self.find(vec![request_key(session, placement.request)], None).await? else {
            return Some(None);
        };
        let is_abandoned = if self.find(vec![answered_key(&earlier)], None).await?.is_some() {
            false
        } else {
            self.find(vec![failed_key(&earlier)], None).await?.is_some() || self.has_lost_gateway(&earlier).await
        };
        Some(is_abandoned.then_some(earlier))
    }

    async fn has_lost_gateway(&self, conversation: &Receipt) -> bool {
        let Some(gateway) = first_gateway(conversation).filter(|gateway| *gateway != self.gateway) else {
            return false;
        };
        let call = GatewayCall::Probe { gateway };
        let request = GatewayRequest { scope: self.scope.clone(), gateway: self.gateway, call };
        matches!(self.relay.coordinate(&request).await, Some(Ok(reply)) if reply.is_gone)
    }

    async fn find(&self, keys: Vec<u64>, or_begin: Option<Receipt>) -> Option<Option<Receipt>> {
        let search = self.relay.find_receipt(&FindReceipt { scope: self.scope.clone(), keys, or_begin }).await?;
        Some(search.found.map(|found| found.receipt))
    }
}

pub(super) fn move_origin(origin: &mut Origin, target: &Receipt) {
    origin.session.clone_from(&target.session);
    origin.project.clone_from(&target.project);
    fill(&mut origin.branch, &target.branch);
}

pub(super) fn move_event(event: &mut Event, target: &Receipt) {
    move_origin(&mut event.origin, target);
    if let (None, Some(subagent)) = (&event.subagent, &target.subagent) {
        event.id = format!("{subagent}-{}", event.id);
    }
    fill(&mut event.subagent, &target.subagent);
}

pub(super) fn move_receipt(receipt: &mut Receipt, target: &Receipt) {
    receipt.session.clone_from(&target.session);
    receipt.project.clone_from(&target.project);
    fill(&mut receipt.branch, &target.branch);
    fill(&mut receipt.subagent, &target.subagent);
}

/// A branch of a provisional conversation keeps its own name.
fn fill(name: &mut Option<String>, of_target: &Option<String>) {
    if name.is_none() {
        name.clone_from(of_target);
    }
}
