//! Storage's reports about withheld bodies and failed reads.

use super::Node;
use crate::{
    config::MAX_BODILESS,
    event::EffectId,
    model::{bank::BankId, record::RecordId, time::Time},
    outbox::{Origin, StorageRequest},
    wire::message::Message,
};

impl Node {
    /// Makes the node relay these records of an outstanding [`Effect::Admit`](crate::Effect::Admit) by id, even if they
    /// were pushed with a body.
    pub fn withhold_bodies(&mut self, effect_id: EffectId, ids: &[RecordId]) {
        let Some(StorageRequest::Admit { items, .. }) = self.cx.out.request_mut(effect_id) else { return };
        for (id, origin) in items {
            if matches!(origin, Origin::Pushed { .. }) && ids.contains(id) {
                *origin = Origin::Fetched;
            }
        }
    }

    /// Sets for each stored record whether its missing body is requested from peers. Drain [`Node::next_effect`]
    /// afterwards.
    pub fn set_bodies_wanted(&mut self, bank: BankId, records: &[(RecordId, bool)], now: Time) {
        self.cx.now = now;
        self.with_bank(bank, |state, cx| {
            let (replica, peers) = (&mut state.replica, cx.peers.sharing(&bank));
            for (id, wanted) in records {
                if !wanted {
                    replica.missing_bodies.remove(id);
                } else if replica.known.holds(id)
                    && replica.missing_bodies.len() < MAX_BODILESS
                    && replica.missing_bodies.insert(*id)
                {
                    peers.iter().for_each(|peer| _ = replica.wanted.want(*id, *peer));
                }
            }
            state.fetch_missing(cx);
        });
    }

    /// Answers a read on behalf of a peer with `Busy`, so that the peer does not take a short answer for a complete
    /// one. Drain [`Node::next_effect`] afterwards.
    pub fn read_failed(&mut self, effect_id: EffectId) {
        let (peer, bank, request) = match self.cx.out.requests().get(&effect_id) {
            None | Some(StorageRequest::Admit { .. }) => return,
            Some(
                StorageRequest::Serve { peer, bank, request, .. }
                | StorageRequest::Search { peer, bank, request }
                | StorageRequest::Hits { peer, bank, request, .. }
                | StorageRequest::Claims { peer, bank, request }
                | StorageRequest::Suggest { peer, bank, request }
                | StorageRequest::Steps { peer, bank, request, .. }
                | StorageRequest::Attempts { peer, bank, request }
                | StorageRequest::Attempt { peer, bank, request },
            ) => (*peer, *bank, *request),
        };
        self.cx.out.complete(effect_id);
        self.cx.release_read_slot(&peer);
        self.cx.out.send(peer, Message::Busy { bank, request });
    }
}
