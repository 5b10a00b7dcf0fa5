//! Keeps track of the conversations whose run the daemon has not named yet.
//!
//! Such a conversation has a provisional session, and reports its whole history. Usually the reply to its first batch
//! says where it belongs. After an outage, the daemon's receipts do, before its first message is posted. Event ids
//! depend only on the turns, so the parts that several gateways report become one conversation, in any order.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_client::Relay;
use folklore_events::{
    FindReceipt, GatewayCall, GatewayRequest, Placement, Receipt, ReceiptScope, ReceiptSource,
    placement::{fill, move_origin},
};
use parking_lot::Mutex;

use super::{error::NoAnswer, table::Table};

/// A placement outlasts the requests that began before it was resolved.
const KEEP: Duration = Duration::from_secs(3600);

struct Provisional {
    placement: Placement,
    /// Where the conversation belongs.
    target: Option<Receipt>,
    used: Instant,
}

pub(crate) struct Placements {
    relay: Arc<Relay>,
    scope: ReceiptScope,
    /// This process's name at the daemon.
    gateway: u64,
    by_session: Mutex<HashMap<String, Provisional>>,
    /// The targets that the table does not have yet, by provisional session.
    unapplied: Mutex<HashMap<String, Receipt>>,
}

impl Placements {
    pub fn new(relay: Arc<Relay>, scope: ReceiptScope, gateway: u64) -> Self {
        Self { relay, scope, gateway, by_session: Mutex::default(), unapplied: Mutex::default() }
    }

    /// `target` is where the conversation belongs, if the daemon has said so.
    pub fn insert(&self, placement: Placement, target: Option<Receipt>) {
        let session = placement.first.session.clone();
        if let Some(target) = target.as_ref().filter(|target| target.session != session) {
            self.unapplied.lock().insert(session.clone(), target.clone());
        }
        self.by_session.lock().insert(session, Provisional { placement, target, used: Instant::now() });
    }

    /// `None` unless the messages of this session may belong to another.
    pub fn of(&self, session: &str) -> Option<Placement> {
        let mut by_session = self.by_session.lock();
        let provisional = by_session.get_mut(session)?;
        if provisional.target.as_ref().is_some_and(|target| target.session == session) {
            return None;
        }
        provisional.used = Instant::now();
        Some(provisional.placement.clone())
    }

    pub fn sweep(&self) {
        self.by_session.lock().retain(|_, provisional| provisional.used.elapsed() < KEEP);
    }

    /// Gives the table's conversations the sessions that have been found for them.
    pub fn apply(&self, table: &mut Table) {
        let targets = std::mem::take(&mut *self.unapplied.lock());
        for (session, target) in targets {
            let ids: Vec<u64> = table.in_session(&session).map(|(id, _)| id).collect();
            for id in ids {
                let Some(mut conversation) = table.remove(id) else { continue };
                move_origin(&mut conversation.channel.origin, &target);
                fill(&mut conversation.channel.subagent, &target.subagent);
                table.insert(id, conversation);
            }
        }
    }

    /// Forgets a provisional session that no further message will name, and returns its target. `None` if it has none.
    pub fn take_target(&self, session: &str, table: &mut Table) -> Option<Receipt> {
        let target = self.target(session)?;
        self.apply(table);
        self.by_session.lock().remove(session);
        Some(target)
    }

    fn target(&self, session: &str) -> Option<Receipt> {
        self.by_session.lock().get(session)?.target.clone()
    }

    /// A receipt of the conversation that `placement` stands for.
    pub async fn resolve(&self, placement: &Placement) -> Result<Receipt, NoAnswer> {
        if let Some(known) = self.target(&placement.first.session) {
            return Ok(known);
        }
        let target = self.search(placement).await?;
        self.insert(placement.clone(), Some(target.clone()));
        Ok(target)
    }

    async fn search(&self, placement: &Placement) -> Result<Receipt, NoAnswer> {
        let first = &placement.first;
        if !placement.reply_keys.is_empty()
            && let Some(earlier) = self.ask(placement.reply_keys.clone(), None).await?
            && earlier.run == first.run
        {
            return Ok(earlier);
        }
        if placement.run_keys.is_empty() {
            return Ok(first.clone());
        }
        let own = match self.ask(placement.keys_as_first(), Some(first.clone())).await? {
            Some(run) if run.session != first.session => placement.within(run),
            _ => return Ok(first.clone()),
        };
        if let Some(repeated) = placement.repeated(self, &own.session).await? {
            return Ok(repeated);
        }
        match self.ask(placement.keys_in(&own.session), Some(own.clone())).await? {
            // Two first requests are two conversations, even if they begin alike.
            Some(alike) if alike.number > 0 || own.number > 0 => Ok(alike),
            _ => Ok(own),
        }
    }

    async fn ask(&self, keys: Vec<u64>, or_begin: Option<Receipt>) -> Result<Option<Receipt>, NoAnswer> {
        let request = FindReceipt { scope: self.scope.clone(), keys, or_begin };
        Ok(self.relay.find_receipt(&request).await.ok_or(NoAnswer)?.found.map(|found| found.receipt))
    }
}

impl ReceiptSource for Placements {
    type Error = NoAnswer;

    async fn find(&self, key: u64) -> Result<Option<Receipt>, NoAnswer> {
        self.ask(vec![key], None).await
    }

    async fn is_gone(&self, gateway: u64) -> bool {
        if gateway == self.gateway {
            return false;
        }
        let call = GatewayCall::Probe { gateway };
        let request = GatewayRequest { scope: self.scope.clone(), gateway: self.gateway, call };
        matches!(self.relay.coordinate(&request).await, Some(Ok(reply)) if reply.is_gone)
    }
}
