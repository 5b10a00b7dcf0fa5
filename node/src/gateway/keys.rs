//! The keys under which the daemon keeps a reply's receipt.

use super::{
    history::{Mark, Outline, ReplyOutline, hash},
    labels::Labels,
};
use crate::hooks::receipts::MAX_KEYS;

/// A key in a request, and the reply that it stands for.
#[derive(Clone, Copy)]
pub(super) struct ReplyKey {
    pub key: u64,
    pub at: usize,
}

/// Derives the keys of one caller.
pub(super) struct Keys<'a>(pub &'a Labels);

impl Keys<'_> {
    /// A signature or a call's id belongs to one reply, even if the client goes on under another run's name.
    pub fn unique(&self, id: Mark) -> u64 {
        self.derive("unique", &id.to_string())
    }

    /// A history can be the same in several runs.
    fn history(&self, chain: Mark) -> u64 {
        self.derive("history", &format!("{} {chain}", self.0.run_hash()))
    }

    /// A response or conversation that the model's server keeps.
    pub fn stored(&self, id: &str) -> u64 {
        self.derive("stored", id)
    }

    /// The latest reply of a named run.
    pub fn run(&self) -> u64 {
        self.derive("run", &self.0.run_hash().to_string())
    }

    /// The latest reply of a conversation.
    pub fn conversation(&self, session: &str, branch: Option<&str>) -> u64 {
        self.derive("conversation", &format!("{} {session}", branch.unwrap_or_default()))
    }

    /// The keys of a reply, the most exact one first. The last is for a client that rewrites the reply.
    pub fn of_reply(&self, reply: &ReplyOutline) -> Vec<u64> {
        let unique = [reply.signature, reply.call_id].into_iter().flatten().map(|id| self.unique(id));
        unique.chain([self.history(reply.chain), self.history(reply.chain_before)]).collect()
    }

    /// The keys of a request's replies, from the latest backwards.
    pub fn of_request(&self, request: &Outline) -> Vec<ReplyKey> {
        let mut keys = Vec::new();
        for (age, reply) in request.replies.iter().rev().enumerate() {
            let mut own = self.of_reply(reply);
            if reply.signature.is_some() {
                // The same history may have had other text in another conversation, which the signature would expose.
                own.truncate(own.len() - 2);
            } else if age > 0 {
                own.pop();
            }
            keys.extend(own.into_iter().map(|key| ReplyKey { key, at: reply.at }));
        }
        keys.truncate(MAX_KEYS);
        keys
    }

    fn derive(&self, kind: &str, value: &str) -> u64 {
        hash(kind, [self.0.caller().as_str(), value])
    }
}
