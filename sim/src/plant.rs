//! Injected bugs that prove the checks can fail. They sit between a node and its network or disk, outside production
//! code.

use folklore_protocol::{
    Claim, Node,
    message::{Message, SketchAnswer},
};

/// A bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Plant {
    /// One reply in this many is never sent.
    DropReplies(u64),
    /// A node comes back from a crash without the withdrawals it had, as from an old copy.
    BringBackWithdrawn,
    /// Node `.0` stores the body that came beside another record.
    AcceptWrongHash(usize),
    /// Node `.0` files each fifth record under a second id too.
    CountTwice(usize),
    /// Node `.0` says that all of a batch is durable, and the last of it is not.
    LoseTail(usize),
    /// Nodes answer every comparison with "the same", whatever differs.
    SayComplete,
}

impl Plant {
    /// Each bug, with a placeholder for its parameter.
    pub(crate) const KINDS: [Self; 6] = [
        Self::DropReplies(0),
        Self::BringBackWithdrawn,
        Self::AcceptWrongHash(0),
        Self::CountTwice(0),
        Self::LoseTail(0),
        Self::SayComplete,
    ];

    /// Its name in scenario files.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::DropReplies(_) => "drop-replies",
            Self::BringBackWithdrawn => "bring-back-withdrawn",
            Self::AcceptWrongHash(_) => "accept-wrong-hash",
            Self::CountTwice(_) => "count-twice",
            Self::LoseTail(_) => "lose-tail",
            Self::SayComplete => "say-complete",
        }
    }
}

/// A bug in how nodes treat a bank's policy, history, results, rules or members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum PolicyBug {
    /// Nodes never pass the roster to the protocol.
    ServeRemoved,
    /// Nodes apply the policy to arriving records, but not to those that they already store.
    CheckOnArrival,
    /// Of rival corrections, a node keeps only the one that reached it last.
    LatestByArrival,
    /// A node with five neighbours dials nobody, not even the members that it cannot reach.
    NeverProbe,
    /// A node judges a lesson by its own results alone.
    OwnResultsOnly,
    /// A node stops a lesson if most runs with it fail, whatever happens without it.
    StopByPassRate,
    /// A node that starts does not read the revisions on its disk.
    ForgetRevisions,
    /// A person's revision is signed as a writer's.
    PeopleSignAsWriters,
    /// Every node merges the concurrent versions that it sees.
    MergeEverywhere,
}

impl PolicyBug {
    pub(crate) const NAMES: [(&str, Self); 9] = [
        ("serve-removed", Self::ServeRemoved),
        ("check-on-arrival", Self::CheckOnArrival),
        ("latest-by-arrival", Self::LatestByArrival),
        ("never-probe", Self::NeverProbe),
        ("own-results-only", Self::OwnResultsOnly),
        ("stop-by-pass-rate", Self::StopByPassRate),
        ("forget-revisions", Self::ForgetRevisions),
        ("people-sign-as-writers", Self::PeopleSignAsWriters),
        ("merge-everywhere", Self::MergeEverywhere),
    ];
}

/// A bug in the exchange with a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum MailboxBug {
    /// The remote acknowledges every push and keeps none.
    LosePush,
    /// Each fetch leaves out the first new batch.
    SkipBatch,
}

impl MailboxBug {
    pub(crate) const NAMES: [(&str, Self); 2] = [("lose-push", Self::LosePush), ("skip-batch", Self::SkipBatch)];
}

/// Whether [`PolicyBug::NeverProbe`] drops the node's dial.
pub(crate) fn drops_dial(bug: Option<PolicyBug>, node: &Node) -> bool {
    bug == Some(PolicyBug::NeverProbe) && node.peers().connected().len() >= 5
}

/// Whether a message answers a request.
pub(crate) fn is_reply(message: &Message) -> bool {
    matches!(
        message,
        Message::Records { .. } | Message::Answer { .. } | Message::Probed { .. } | Message::Sketched { .. }
    )
}

/// What a node says instead of `message`; `None` if nothing. `replies` counts those there were so far.
pub(crate) fn said(plant: Option<Plant>, replies: &mut u64, message: Message) -> Option<Message> {
    *replies += u64::from(is_reply(&message));
    match (plant, message) {
        (Some(Plant::DropReplies(one_in)), message) if is_reply(&message) && replies.is_multiple_of(one_in) => None,
        (Some(Plant::SayComplete), Message::Sketched { bank, session, .. }) => {
            Some(Message::Sketched { bank, session, answer: SketchAnswer::Same })
        }
        (_, message) => Some(message),
    }
}

/// Whether a claim is one that [`Plant::BringBackWithdrawn`] loses.
pub(crate) fn is_withdrawal(claim: &Claim) -> bool {
    matches!(claim, Claim::Withdrawn { .. })
}
