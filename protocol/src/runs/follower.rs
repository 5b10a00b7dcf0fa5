//! Copies peers' active runs into local storage.

use std::collections::BTreeMap;

use crate::{
    config::SERVED_PER_PEER,
    context::Context,
    event::Effect,
    model::{bank::BankId, canonical, identity::AuthorId},
    outbox::Timer,
    survey,
    wire::{
        message::Message,
        run_log::{MAX_RUN_STEP_BYTES, MAX_RUNS_OF_PEER, MAX_RUNS_TOLD, RunAbout, RunHead, RunKey, StepPiece},
    },
};

/// The offers of one peer's state logs that wait for their turn, and the size of one.
const MAX_WAITING: usize = 8192;
const MAX_WAITING_BYTES: usize = 1024;

/// The operation in flight for a followed run. Allowing only one keeps responses from racing with state changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    Idle,
    /// A `RunFetch` with this request number.
    Fetching(u64),
    /// The pause after a `Busy` response.
    Paused,
    /// A storage write.
    Storing,
}

/// A peer's run that this node is copying.
#[derive(Debug)]
struct FollowedRun {
    head: RunHead,
    /// Number of durable steps; `None` until storage reports it.
    have: Option<u32>,
    /// The number and received bytes of an incomplete step.
    partial: (u32, Vec<u8>),
    operation: Operation,
    /// `head` has changed since it was last sent to storage.
    dirty: bool,
    /// The peer disconnected. The entry is removed once its head is stored.
    disconnected: bool,
}

impl FollowedRun {
    /// Whether the peer has advertised steps that are not stored locally.
    fn is_behind(&self) -> bool {
        self.have.is_some_and(|have| have < self.head.steps)
    }
}

type Offers = BTreeMap<(BankId, RunKey), (RunHead, RunAbout)>;

/// The runs being copied, by origin node, bank and run id.
#[derive(Debug, Default)]
pub(crate) struct Follower {
    followed: BTreeMap<(AuthorId, BankId, RunKey), FollowedRun>,
    /// A peer offers all its state logs at once, which may be more than are followed at a time.
    waiting: BTreeMap<AuthorId, Offers>,
}

impl Follower {
    /// Counts the active and the finished runs followed from `peer`.
    fn followed_of(&self, peer: AuthorId) -> (usize, usize) {
        let first = (peer, BankId([0; 32]), RunKey([0; 16]));
        let of_peer = self.followed.range(first..).take_while(|((other, ..), _)| *other == peer);
        of_peer.fold((0, 0), |(open, ended), (_, followed)| match followed.head.open {
            true => (open + 1, ended),
            false => (open, ended + 1),
        })
    }

    /// At the limit, stops following one of the peer's runs that is up to date. Its copy stays in storage.
    fn make_room(&mut self, peer: AuthorId) {
        if self.followed_of(peer).0 < MAX_RUNS_OF_PEER {
            return;
        }
        let is_settled = |run: &FollowedRun| run.head.open && run.operation == Operation::Idle && !run.dirty;
        if let Some((&key, _)) = self.followed.iter().find(|(key, run)| key.0 == peer && is_settled(run)) {
            self.followed.remove(&key);
        }
    }

    pub(crate) fn receive_run(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        head: RunHead,
        about: Option<RunAbout>,
    ) {
        let waited = self.waiting.get_mut(&peer).and_then(|waiting| waiting.remove(&(bank, head.run)));
        let about = about.or(waited.map(|(_, about)| about));
        let is_new = head.open && !self.followed.contains_key(&(peer, bank, head.run));
        match about {
            Some(about) if is_new && about.is_state_log() && self.is_busy_with(peer) => {
                let waiting = self.waiting.entry(peer).or_default();
                if waiting.len() < MAX_WAITING && canonical::encoded_len(&(&head, &about)) <= MAX_WAITING_BYTES {
                    waiting.insert((bank, head.run), (head, about));
                }
            }
            about => self.follow(cx, peer, bank, head, about),
        }
    }

    /// Whether one more fetch would exceed what the peer serves at once.
    fn is_busy_with(&self, peer: AuthorId) -> bool {
        let first = (peer, BankId([0; 32]), RunKey([0; 16]));
        let of_peer = self.followed.range(first..).take_while(|((other, ..), _)| *other == peer);
        of_peer.filter(|(_, run)| run.operation != Operation::Idle).count() >= SERVED_PER_PEER
    }

    /// Starts to follow the state logs whose turn has come.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        self.waiting.retain(|_, waiting| !waiting.is_empty());
        for peer in self.waiting.keys().copied().collect::<Vec<_>>() {
            while !self.is_busy_with(peer)
                && let Some(((bank, _), (head, about))) = self.waiting.get_mut(&peer).and_then(BTreeMap::pop_first)
            {
                self.follow(cx, peer, bank, head, Some(about));
            }
        }
    }

    fn follow(&mut self, cx: &mut Context, peer: AuthorId, bank: BankId, head: RunHead, about: Option<RunAbout>) {
        let key = (peer, bank, head.run);
        if !self.followed.contains_key(&key) {
            // Such a peer repeats the metadata whenever it writes to one of too many runs.
            if head.open && about.is_some() && survey::takes_part(cx, &bank, &peer) {
                self.make_room(peer);
            }
            let (open, ended) = self.followed_of(peer);
            // Following needs the metadata, which the next anti-entropy round will resend. A finished run always goes
            // to storage, which may have a copy to delete.
            let wanted = !head.open || (about.is_some() && open < MAX_RUNS_OF_PEER);
            if !wanted || open + ended >= MAX_RUNS_OF_PEER + MAX_RUNS_TOLD {
                return;
            }
        }
        let followed = self.followed.entry(key).or_insert_with(|| FollowedRun {
            head: head.clone(),
            have: None,
            partial: (0, Vec::new()),
            operation: Operation::Idle,
            dirty: true,
            disconnected: false,
        });
        followed.disconnected = false;
        followed.dirty |= followed.head != head;
        followed.head = head;
        if followed.operation != Operation::Idle {
            return;
        }
        if about.is_some() || !followed.is_behind() {
            self.store_head(cx, key, about);
        } else {
            self.advance(cx, key);
        }
    }

    /// Sends a changed head or new metadata to storage, unless an operation is in flight.
    fn store_head(&mut self, cx: &mut Context, key: (AuthorId, BankId, RunKey), about: Option<RunAbout>) {
        let Some(followed) = self.followed.get_mut(&key).filter(|f| f.operation == Operation::Idle) else { return };
        if !followed.dirty && about.is_none() {
            return;
        }
        (followed.operation, followed.dirty) = (Operation::Storing, false);
        let ((peer, bank, _), head) = (key, followed.head.clone());
        cx.out.emit(Effect::RunHeard { peer, bank, head, about });
    }

    /// Starts the next operation for an idle run: fetch steps, store the head, or stop following.
    fn advance(&mut self, cx: &mut Context, key: (AuthorId, BankId, RunKey)) {
        let request = cx.out.next_number();
        let Some(followed) = self.followed.get_mut(&key).filter(|f| f.operation == Operation::Idle) else { return };
        if followed.disconnected && !followed.dirty {
            self.followed.remove(&key);
            return;
        }
        if followed.disconnected || !followed.head.open || !followed.is_behind() {
            self.store_head(cx, key, None);
            return;
        }
        let from = followed.have.unwrap_or_default().saturating_add(1);
        if followed.partial.0 != from {
            followed.partial = (from, Vec::new());
        }
        followed.operation = Operation::Fetching(request);
        let ((peer, bank, run), offset) = (key, followed.partial.1.len() as u32);
        cx.out.send(peer, Message::RunFetch { bank, request, run, from, offset });
        cx.out.set_timer(cx.now + cx.config.request_timeout_ms, Timer::Steps { peer, bank, run, request });
    }

    /// Like [`Self::advance`], but stores a changed head first, because the peer may be failing.
    fn flush_and_advance(&mut self, cx: &mut Context, key: (AuthorId, BankId, RunKey)) {
        self.store_head(cx, key, None);
        self.advance(cx, key);
    }

    /// Handles storage's report of the durable step count. `None` stops following the run.
    pub(crate) fn run_held(&mut self, cx: &mut Context, peer: AuthorId, bank: BankId, run: RunKey, have: Option<u32>) {
        let key = (peer, bank, run);
        let Some(followed) = self.followed.get_mut(&key).filter(|f| f.operation == Operation::Storing) else { return };
        followed.operation = Operation::Idle;
        followed.have = have;
        if have.is_none() || (!followed.head.open && !followed.dirty) {
            self.followed.remove(&key);
            return;
        }
        self.advance(cx, key);
    }

    /// Counts a timeout against the peer and retries the request.
    pub(crate) fn steps_timed_out(&mut self, cx: &mut Context, key: (AuthorId, BankId, RunKey), request: u64) {
        let asked = self.followed.get_mut(&key).filter(|f| f.operation == Operation::Fetching(request));
        let Some(followed) = asked else { return };
        followed.operation = Operation::Idle;
        cx.timed_out(key.0);
        self.flush_and_advance(cx, key);
    }

    pub(crate) fn receive_run_steps(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        run: RunKey,
        pieces: Vec<StepPiece>,
    ) {
        let key = (peer, bank, run);
        let asked = self.followed.get_mut(&key).filter(|f| f.operation == Operation::Fetching(request));
        let Some(followed) = asked else { return };
        followed.operation = Operation::Idle;
        if pieces.is_empty() {
            // The peer has fewer steps than it advertised. Wait for its next head.
            followed.partial.1.clear();
            self.store_head(cx, key, None);
            return;
        }
        let mut steps = Vec::new();
        let (from, mut partial) = std::mem::take(&mut followed.partial);
        for piece in pieces {
            partial.extend_from_slice(&piece.bytes);
            if partial.len().saturating_add(piece.left as usize) > MAX_RUN_STEP_BYTES {
                self.followed.remove(&key);
                cx.strike(peer);
                return;
            }
            if piece.left == 0 {
                steps.push(std::mem::take(&mut partial));
            }
        }
        // Drop steps beyond the advertised head, because no chain hash can verify them yet.
        let advertised = followed.head.steps.saturating_add(1).saturating_sub(from) as usize;
        if steps.len() > advertised {
            steps.truncate(advertised);
            partial.clear();
        }
        followed.partial = (from.saturating_add(steps.len() as u32), partial);
        if steps.is_empty() || !followed.head.open {
            self.advance(cx, key);
            return;
        }
        (followed.operation, followed.dirty) = (Operation::Storing, false);
        let head = followed.head.clone();
        cx.out.emit(Effect::StoreSteps { peer, bank, head, from, steps });
    }

    /// Stores any changed heads from `peer`, which may never return, and stops following its runs.
    pub(crate) fn disconnected(&mut self, cx: &mut Context, peer: &AuthorId) {
        self.waiting.remove(peer);
        let of_peer: Vec<_> = self.followed.keys().filter(|(other, ..)| other == peer).copied().collect();
        for key in of_peer {
            let Some(followed) = self.followed.get_mut(&key) else { continue };
            followed.disconnected = true;
            followed.partial.1.clear();
            if followed.operation != Operation::Storing {
                followed.operation = Operation::Idle;
                self.advance(cx, key);
            }
        }
    }

    /// Schedules a retry of a request that the peer rejected as `Busy`.
    pub(crate) fn receive_busy(&mut self, cx: &mut Context, peer: AuthorId, bank: BankId, request: u64) {
        let mut of_bank = self.followed.iter_mut().filter(|((p, b, _), _)| *p == peer && *b == bank);
        let Some((&(_, _, run), followed)) = of_bank.find(|(_, f)| f.operation == Operation::Fetching(request)) else {
            return;
        };
        followed.operation = Operation::Paused;
        cx.out.set_timer(cx.now + cx.config.busy_pause_ms, Timer::StepsRetry { peer, bank, run });
    }

    /// Resumes after the `Busy` pause.
    pub(crate) fn resume(&mut self, cx: &mut Context, key: (AuthorId, BankId, RunKey)) {
        let paused = self.followed.get_mut(&key).filter(|f| f.operation == Operation::Paused);
        let Some(followed) = paused else { return };
        followed.operation = Operation::Idle;
        self.flush_and_advance(cx, key);
    }
}
