//! The messages of a survey, which are sent only to peers that announce the `SURVEYS` capability.

use serde::{Deserialize, Serialize};

use super::limits::at_most;
use crate::model::{canonical::DecodeError, identity::AuthorId};

/// The longest path that a question or a reply may take.
pub(crate) const MAX_PATH: usize = 64;
pub(crate) const MAX_QUESTION_BYTES: usize = 4096;
/// Leaves room in a frame for the longest path.
pub(crate) const MAX_REPLY_BYTES: usize = 56 * 1024;
const SIGNATURE_BYTES: usize = 64;

/// A survey is identified by its origin and the request number of the enclosing message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SurveyMessage {
    pub origin: AuthorId,
    pub packet: Packet,
}

/// Variant order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Packet {
    Ask(Ask),
    Reply(Reply),
    /// The sender will send no further reply. It has sent `replies` in all.
    Done {
        replies: u32,
        complete: bool,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ask {
    /// The hops after the receiver, of which only the last replies. `None` asks every member.
    pub route: Option<Vec<AuthorId>>,
    pub within_ms: u32,
    pub question: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reply {
    /// The hops from the sender to the member that replied. Empty if that is the sender.
    pub path: Vec<AuthorId>,
    /// Empty if the member has nothing to report.
    pub payload: Vec<u8>,
    /// Empty if the payload is.
    pub signature: Vec<u8>,
}

impl SurveyMessage {
    pub(crate) fn check(&self) -> Result<(), DecodeError> {
        match &self.packet {
            Packet::Ask(ask) => {
                at_most("hops", ask.route.as_ref().map_or(0, Vec::len), MAX_PATH)?;
                at_most("bytes of a question", ask.question.len(), MAX_QUESTION_BYTES)
            }
            Packet::Reply(reply) => {
                at_most("hops", reply.path.len(), MAX_PATH)?;
                at_most("bytes of a signature", reply.signature.len(), SIGNATURE_BYTES)?;
                at_most("bytes of a reply", reply.payload.len(), MAX_REPLY_BYTES)
            }
            Packet::Done { .. } => Ok(()),
        }
    }
}
