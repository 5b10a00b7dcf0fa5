//! What [`crate::overlay`] and [`crate::routing`] remember about a peer.

use crate::model::{bank::BankId, time::Time};

/// Why a peer's latest connection ended, or is ending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DisconnectCause {
    /// One end had too many neighbours.
    Shed,
    /// The connection failed, or the peer stopped.
    Lost,
}

/// The state that lasts from the start of one connection to the start of the next.
#[derive(Debug, Clone, Default)]
pub(crate) struct Link {
    pub opened: Time,
    pub is_outbound: bool,
    pub ending: Option<DisconnectCause>,
    /// When this node last asked the peer to close the connection.
    pub asked_at: Option<Time>,
    pub requests_sent: u32,
    /// When this node last considered such a request from the peer.
    pub considered_at: Option<Time>,
    /// The banks in which the peer was introduced since its last handshake.
    pub introduced_in: Vec<BankId>,
    /// A ticket or discovery has named the peer since, so it may have banks that this node does not know of.
    pub may_have_other_banks: bool,
    /// At the last review, no path led to the peer in one of its banks.
    pub is_cut_off: bool,
    /// The overlay does not dial the peer, except as a probe.
    pub is_standby: bool,
    /// The end of the referral with which this holder has said that it is full.
    pub full_until: Time,
    /// This node is a query-only member that has given the holder up.
    pub is_released: bool,
}

impl Link {
    pub(crate) fn is_full(&self, now: Time) -> bool {
        now < self.full_until
    }
}
