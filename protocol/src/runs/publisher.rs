//! Advertises this node's active runs to a bank's readers and serves their steps.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    context::Context,
    event::{Effect, EffectId},
    model::{
        bank::{Access, BankId},
        identity::AuthorId,
    },
    outbox::StorageRequest,
    wire::{
        message::{ITEMS_BUDGET_BYTES, Message},
        run_log::{MAX_RUNS_OF_PEER, MAX_RUNS_TOLD, RunAbout, RunHead, RunKey, StepPiece},
    },
};

/// A local run advertised to peers.
#[derive(Debug)]
struct SharedRun {
    head: RunHead,
    about: RunAbout,
}

/// The local runs that peers may copy.
#[derive(Debug, Default)]
pub(crate) struct Publisher {
    shared: BTreeMap<(BankId, RunKey), SharedRun>,
    /// Per peer and bank, the runs that ended since the last round. Their end is advertised once more in case it was
    /// lost. A new connection has no entry and is sent all finished runs.
    ended: BTreeMap<(AuthorId, BankId), BTreeSet<RunKey>>,
}

impl Publisher {
    /// Sets a bank's readers, and advertises its runs to the peers that gained access.
    pub(crate) fn set_readers(&mut self, cx: &mut Context, bank: BankId, readers: Access) {
        let mut denied = cx.peers.sharing(&bank);
        denied.retain(|peer| !cx.is_reader(&bank, peer));
        cx.readers.insert(bank, readers);
        denied.into_iter().for_each(|peer| self.advertise(cx, bank, peer));
    }

    /// Advertises that a local run started, advanced or ended.
    pub(crate) fn publish(&mut self, cx: &mut Context, bank: BankId, head: RunHead, about: RunAbout) {
        let key = (bank, head.run);
        let is_new = !self.shared.contains_key(&key);
        if is_new && self.shared.len() >= MAX_RUNS_TOLD {
            let ended = self.shared.iter().filter(|(_, shared)| !shared.head.open);
            match ended.min_by_key(|(_, shared)| shared.about.began_ms).map(|(key, _)| *key) {
                Some(oldest) => self.shared.remove(&oldest),
                None => return,
            };
        }
        for peer in cx.peers.sharing(&bank) {
            if !cx.is_reader(&bank, &peer) {
                continue;
            }
            if let Some(again) = self.ended.get_mut(&(peer, bank)).filter(|_| !head.open)
                && again.len() < MAX_RUNS_TOLD
            {
                again.insert(head.run);
            }
            let about = (is_new && head.open).then(|| about.clone());
            cx.out.send(peer, Message::Run { bank, head: head.clone(), about: about.map(Box::new) });
        }
        self.shared.insert(key, SharedRun { head, about });
    }

    /// Advertises a bank's active runs, newest first, then the finished runs still due on this connection.
    pub(crate) fn advertise(&mut self, cx: &mut Context, bank: BankId, peer: AuthorId) {
        if !cx.is_reader(&bank, &peer) {
            return;
        }
        let again = self.ended.insert((peer, bank), BTreeSet::new());
        let of_bank = (bank, RunKey([0; 16]))..=(bank, RunKey([255; 16]));
        let (mut open, mut ended) = (Vec::new(), Vec::new());
        for ((_, run), shared) in self.shared.range(of_bank) {
            if shared.head.open {
                open.push(shared);
            } else if again.as_ref().is_none_or(|again| again.contains(run)) {
                ended.push(shared);
            }
        }
        open.sort_by_key(|shared| (u64::MAX - shared.about.began_ms, shared.head.run));
        // A peer follows a limited number of runs. For the rest send only the head, in case it has a copy.
        let is_wanted = |n: usize| n < MAX_RUNS_OF_PEER;
        let open = open.into_iter().enumerate();
        let open = open.map(|(n, shared)| (shared.head.clone(), is_wanted(n).then(|| shared.about.clone())));
        // Deleting a copy needs no metadata.
        let ended = ended.into_iter().map(|shared| (shared.head.clone(), None));
        let messages: Vec<Message> =
            open.chain(ended).map(|(head, about)| Message::Run { bank, head, about: about.map(Box::new) }).collect();
        messages.into_iter().for_each(|message| cx.out.send(peer, message));
    }

    pub(crate) fn receive_run_fetch(
        &self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        run: RunKey,
        (from, offset): (u32, u32),
    ) {
        if !self.shared.contains_key(&(bank, run)) || !cx.is_reader(&bank, &peer) {
            cx.out.send(peer, Message::RunSteps { bank, request, run, pieces: Vec::new() });
        } else if cx.acquire_read_slot(peer, bank, request) {
            let effect_id = cx.out.issue(StorageRequest::Steps { peer, bank, request, run });
            cx.out.emit(Effect::LoadSteps {
                ticket: effect_id,
                peer,
                bank,
                run,
                from,
                offset,
                budget_bytes: ITEMS_BUDGET_BYTES,
            });
        }
    }

    pub(crate) fn disconnected(&mut self, peer: &AuthorId) {
        self.ended.retain(|(other, _), _| other != peer);
    }
}

pub(crate) fn steps_loaded(cx: &mut Context, effect_id: EffectId, pieces: Vec<StepPiece>) {
    let Some(StorageRequest::Steps { peer, bank, request, run }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    cx.out.send(peer, Message::RunSteps { bank, request, run, pieces });
}
