//! Where a gateway's new conversation belongs: it begins a run, joins one, or repeats a conversation of one.
//!
//! The daemon decides that with the conversation's first [batch](crate::batch). After an outage, the gateway's queue
//! asks the same receipts one by one.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    Event, Origin,
    receipts::{Receipt, hash},
};

/// What is needed to find a conversation's run.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookPlacement")]
pub struct Placement {
    /// The receipt with which it would begin a run. Its `number` is that of the replies in its request.
    pub first: Receipt,
    /// Its name as a further conversation of a run.
    pub subagent: String,
    /// The keys of its latest replies.
    pub reply_keys: Vec<u64>,
    /// Empty if its run has no name.
    pub run_keys: Vec<u64>,
    /// The hash of its first turn.
    pub opening: u64,
    /// The hash of all turns of its request.
    pub request: u64,
    /// Whether the client says that it has sent the request before.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retry: bool,
}

/// What the daemon knows of other conversations, as one gateway sees it.
#[expect(async_fn_in_trait, reason = "every caller knows the type, and so whether its futures are Send")]
pub trait ReceiptSource {
    type Error;

    async fn find(&self, key: u64) -> Result<Option<Receipt>, Self::Error>;

    /// Whether a gateway other than the asking one has stopped, or does not answer.
    async fn is_gone(&self, gateway: u64) -> bool;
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

    /// The conversation in `session` whose first request this one repeats, because its client may have had no reply.
    ///
    /// Equal requests are otherwise conversations of their own, as when a program samples several answers.
    pub async fn repeated<S: ReceiptSource>(&self, source: &S, session: &str) -> Result<Option<Receipt>, S::Error> {
        if self.first.number > 0 {
            return Ok(None);
        }
        let Some(earlier) = source.find(request_key(session, self.request)).await? else { return Ok(None) };
        match source.find(answered_key(&earlier)).await? {
            // A second request shows that the client has had the first reply.
            Some(latest) if latest.number > 1 => return Ok(None),
            Some(_) => {}
            None => {
                if source.find(failed_key(&earlier)).await?.is_some() {
                    return Ok(Some(earlier));
                }
            }
        }
        // A reply's receipt is saved before the client gets the reply, so a crash can come between the two.
        let is_lost = match first_gateway(&earlier) {
            _ if self.is_retry => true,
            Some(gateway) => source.is_gone(gateway).await,
            None => false,
        };
        Ok(if is_lost { Some(earlier) } else { None })
    }
}

pub fn request_key(session: &str, chain: u64) -> u64 {
    hash("request", [session, chain.to_string().as_str()])
}

/// Leads to the latest reply in a named run's conversation, whichever caller asks.
pub fn answered_key(receipt: &Receipt) -> u64 {
    hash("answered", [receipt.session.as_str(), receipt.subagent.as_deref().unwrap_or_default()])
}

/// Has a receipt once the first request of such a conversation has failed.
pub fn failed_key(receipt: &Receipt) -> u64 {
    hash("failed", [receipt.session.as_str(), receipt.subagent.as_deref().unwrap_or_default()])
}

/// The gateway that has begun a conversation. It gives each a name that ends in `GATEWAY.NUMBER`.
fn first_gateway(receipt: &Receipt) -> Option<u64> {
    let name = receipt.subagent.as_ref().unwrap_or(&receipt.session);
    u64::from_str_radix(name.rsplit('.').nth(1)?, 16).ok()
}

pub fn move_origin(origin: &mut Origin, target: &Receipt) {
    origin.session.clone_from(&target.session);
    origin.project.clone_from(&target.project);
    fill(&mut origin.branch, &target.branch);
}

pub fn move_event(event: &mut Event, target: &Receipt) {
    move_origin(&mut event.origin, target);
    if let (None, Some(subagent)) = (&event.subagent, &target.subagent) {
        event.id = format!("{subagent}-{}", event.id);
    }
    fill(&mut event.subagent, &target.subagent);
}

pub fn move_receipt(receipt: &mut Receipt, target: &Receipt) {
    receipt.session.clone_from(&target.session);
    receipt.project.clone_from(&target.project);
    fill(&mut receipt.branch, &target.branch);
    fill(&mut receipt.subagent, &target.subagent);
}

/// A branch of a provisional conversation keeps its own name.
pub fn fill(name: &mut Option<String>, of_target: &Option<String>) {
    if name.is_none() {
        name.clone_from(of_target);
    }
}
