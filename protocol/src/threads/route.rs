//! The messages to one neighbour about threads, and what that neighbour is known to have.

use crate::{
    context::Context,
    event::EffectId,
    model::{
        bank::BankId,
        identity::AuthorId,
        thread::{Summary, ThreadKey},
        time::Time,
    },
    query_event::QueryEffect,
    thread_event::ThreadEffect,
    wire::{
        query::{Body, QueryMessage},
        threads::{Cause, MAX_SUMMARIES, ThreadMessage},
    },
};

/// Where a link's messages go.
#[derive(Debug, Clone, Copy)]
pub(super) struct Route {
    pub bank: BankId,
    pub peer: AuthorId,
}

impl Route {
    pub fn send(self, cx: &mut Context, request: u64, message: ThreadMessage) {
        let message = QueryMessage { bank: self.bank, request, body: Body::Thread(message) };
        cx.out.emit_query(QueryEffect::Send { peer: self.peer, message });
    }

    /// Returns the request's number and deadline.
    pub fn request(self, cx: &mut Context, message: ThreadMessage) -> (u64, Time) {
        let request = cx.out.next_number();
        self.send(cx, request, message);
        (request, cx.now + cx.config.request_timeout_ms)
    }

    pub fn announce(self, cx: &mut Context, cause: Cause, threads: &[(ThreadKey, Summary)]) {
        for page in threads.chunks(MAX_SUMMARIES) {
            self.send(cx, 0, ThreadMessage::Have { cause, threads: page.to_vec() });
        }
    }

    pub fn emit(self, cx: &mut Context, key: ThreadKey, effect: ThreadEffect) -> EffectId {
        let effect_id = EffectId(cx.out.next_number());
        cx.out.emit_query(QueryEffect::Thread { effect_id, bank: self.bank, key, effect });
        effect_id
    }
}

/// A neighbour's state of a thread that differs from this node's.
#[derive(Debug, Clone, Copy)]
pub(super) struct Want {
    pub theirs: Summary,
    pub cause: Cause,
    pub since: Time,
}

impl Want {
    /// A neighbour that announces less progress is usually just behind. If it has other entries too, it will have more
    /// once it has pulled. A round does not rely on that, because the neighbour may be unable to store anything.
    pub fn is_worth_a_pull(&self, own: &Summary) -> bool {
        let may_have_more = match self.cause {
            Cause::Changed => self.theirs.progress() >= own.progress(),
            Cause::Reconciled | Cause::Asked => self.theirs.erasures() >= own.erasures(),
        };
        may_have_more && self.theirs.entries > 0 && self.theirs.digest != own.digest
    }
}
