//! The keys under which the daemon keeps a reply's receipt.

use folklore_events::{MAX_KEYS, Receipt, hash};

use super::{
    history::{Mark, Outline, ReplyOutline},
    labels::Labels,
};

/// A key in a request, and the reply that it stands for.
#[derive(Clone, Copy)]
pub(crate) struct ReplyKey {
    pub key: u64,
    pub at: usize,
}

/// Derives the keys of one caller.
pub(crate) struct Keys<'a>(pub &'a Labels);

impl Keys<'_> {
    /// Only the conversation's client knows a signature, so this key does not depend on the token, which may change.
    pub fn signature(&self, signature: Mark) -> u64 {
        match &self.0.environment {
            Some(environment) => hash("signature", [environment.as_str(), &signature.to_string()]),
            None => signature,
        }
    }

    /// A call's id belongs to one reply, even if the client goes on under another run's name.
    fn call(&self, id: Mark) -> u64 {
        self.derive("call", &id.to_string())
    }

    /// A history can be the same in several runs and projects.
    fn history(&self, chain: Mark) -> u64 {
        let project = self.0.project.as_deref().unwrap_or_default();
        self.derive("history", &format!("{} {chain} {project}", self.0.run_hash()))
    }

    /// A response or conversation that the model's server keeps.
    pub fn stored(&self, id: &str) -> u64 {
        self.derive("stored", id)
    }

    /// A stored response with calls that the model's program has made.
    pub fn program(&self, id: &str) -> u64 {
        self.derive("program", id)
    }

    /// The last reply before a provider's summary replaced the history.
    pub fn compaction(&self, summary: Mark) -> u64 {
        self.history(summary)
    }

    /// A context cache with tools. Vertex AI has several spellings for the path before its id.
    pub fn cache(&self, name: &str) -> u64 {
        self.derive("cache", name.rsplit('/').next().unwrap_or(name))
    }

    /// The latest reply of a named run.
    pub fn run(&self) -> u64 {
        self.derive("run", &self.0.run_hash().to_string())
    }

    /// Like [`Self::run`], within one project. Each project has its own run of a name.
    pub fn run_in(&self, project: &str) -> u64 {
        self.derive("run", &format!("{} {project}", self.0.run_hash()))
    }

    /// The keys of a named run in `project`, first the one by which these labels find it. Empty without a name.
    pub fn of_run(&self, project: &str) -> Vec<u64> {
        match (&self.0.run, &self.0.project) {
            (None, _) => Vec::new(),
            (Some(_), None) => vec![self.run(), self.run_in(project)],
            (Some(_), Some(_)) => vec![self.run_in(project), self.run()],
        }
    }

    /// The latest reply of the receipt's conversation.
    pub fn conversation(&self, Receipt { session, branch, subagent, .. }: &Receipt) -> u64 {
        let subagent = subagent.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        self.derive("conversation", &format!("{} {session}{subagent}", branch.as_deref().unwrap_or_default()))
    }

    /// A reply that a client repeats only by the id of an item.
    pub fn item(&self, id: Mark) -> u64 {
        self.derive("item", &id.to_string())
    }

    /// The keys of a reply, the most exact one first. The last is for a client that rewrites the reply.
    pub fn of_reply(&self, reply: &ReplyOutline) -> Vec<u64> {
        let mut keys = self.unique_to(reply);
        keys.extend([self.history(reply.chain), self.history(reply.chain_before)]);
        keys
    }

    /// The keys that no other reply can have.
    fn unique_to(&self, reply: &ReplyOutline) -> Vec<u64> {
        [reply.signature.map(|it| self.signature(it)), reply.call_id.map(|id| self.call(id))]
            .into_iter()
            .flatten()
            .collect()
    }

    /// The keys of a request's replies, from the latest backwards.
    ///
    /// A rewritten reply is known only by the turns before it, which many conversations may share. That key is used
    /// only for the latest reply, and only `as_last_resort`.
    pub fn of_request(&self, request: &Outline, as_last_resort: bool) -> Vec<ReplyKey> {
        let mut keys = Vec::new();
        for (age, reply) in request.replies.iter().rev().enumerate() {
            let mut own = self.unique_to(reply);
            own.extend(reply.reference.map(|id| self.item(id)));
            // The same history may have had other text in another conversation, which a signature would expose.
            if reply.signature.is_none() {
                own.push(self.history(reply.chain));
                if age == 0 && as_last_resort {
                    own.push(self.history(reply.chain_before));
                }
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
