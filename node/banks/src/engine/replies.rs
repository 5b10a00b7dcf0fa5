//! What the engine answers to a request.

use std::collections::BTreeSet;

use folklore_protocol::{AuthorId, BankId, Contact, MemberPresence, Profile, TaskAnswer, thread::ThreadStatus};

use crate::shard_copy::{Gap, Replies};

/// The result of asking peers to list runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct TaskAnswers {
    /// The listings, not yet validated.
    pub answers: Vec<TaskAnswer>,
    /// Peers that did not answer, including offline members of the bank.
    pub silent: Vec<AuthorId>,
}

/// What the connections reveal about a bank's members.
#[derive(Debug, Clone, Default)]
pub struct BankPeers {
    /// Peers that shared the bank at their latest handshake, including those before a restart.
    pub sharing: Vec<AuthorId>,
    /// Query-only members that have connected to this node. They are not among `sharing`.
    pub query_only: Vec<AuthorId>,
    /// Those of `sharing` and `query_only` whose release may not enforce membership, erasure or approval.
    pub outdated: Vec<AuthorId>,
    /// Connected peers that do not accept this node as a reader.
    pub(crate) locked_out_by: Vec<AuthorId>,
    /// The peers that are connected, and the members to which a path leads.
    pub present: BTreeSet<AuthorId>,
}

/// The presence of one bank's members.
#[derive(Debug)]
pub struct BankPresence {
    /// Ascending by id.
    pub members: Vec<MemberPresence>,
    pub own_profile: Profile,
    /// Another running node uses this node's key.
    pub has_clone: bool,
}

/// Who holds the threads of one bank.
#[derive(Debug, Default)]
pub struct ThreadHolders {
    /// `None` if the bank's threads are not replicated, or not yet.
    pub status: Option<ThreadStatus>,
    /// The other members that hold threads, whether they can be reached or not.
    pub members: Vec<(AuthorId, Contact)>,
}

/// The state of this node's copy of a shard. It is the default if the node holds no such shard.
#[derive(Debug, Default)]
pub struct CopyStatus {
    pub(crate) gap: Option<Gap>,
    /// The holders whose records the copy has.
    pub(crate) synced: BTreeSet<AuthorId>,
    /// The other shards whose holders can be asked about earlier copies.
    pub(crate) witnesses: Vec<BankId>,
}

/// What may change a [`CopyStatus`], besides the engine's own connections and syncs.
#[derive(Debug)]
pub enum CopyEvidence {
    Replies(Replies),
    /// The operator has created or imported the shard, or has said that the copy is complete.
    Declared,
}

/// What peers show of the other shards that a bank's name suggests.
#[derive(Debug, Clone, Copy)]
pub enum OtherShards {
    /// A member holds one.
    Held,
    /// The member that knows best names one in its handshake.
    Named,
    /// That member names none.
    Absent,
    /// No such member is connected.
    Unknown,
}
