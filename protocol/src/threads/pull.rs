//! Fetches the items of one thread that a neighbour has and this node lacks.

use std::collections::VecDeque;

use super::route::{Route, Want};
use crate::{
    context::Context,
    event::EffectId,
    model::{
        thread::{ItemId, ThreadKey},
        time::Time,
    },
    thread_event::ThreadEffect,
    wire::threads::{LogReply, LogRequest, MAX_REQUESTED_ITEMS, ThreadMessage},
};

/// What a pull waits for. It has one operation in flight, which bounds its memory by one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Awaited {
    Reply { request: u64, deadline: Time },
    Storage(EffectId),
}

#[derive(Debug)]
pub(super) struct Pull {
    route: Route,
    key: ThreadKey,
    pub want: Want,
    pub began: Time,
    pub awaited: Awaited,
    /// The ids of the current page that remain to be fetched.
    missing: VecDeque<ItemId>,
    next_page: Option<u32>,
    /// An item refers to a chunk that lies before the part of the log that was asked for.
    pub lacks_chunks: bool,
    is_second_pass: bool,
}

impl Pull {
    pub fn start(cx: &mut Context, route: Route, key: ThreadKey, want: Want, own_digest: ItemId) -> Self {
        let awaited = ask(cx, route, &key, LogRequest::Since(own_digest));
        let missing = VecDeque::new();
        let began = cx.now;
        Self { route, key, want, began, awaited, missing, next_page: None, lacks_chunks: false, is_second_pass: false }
    }

    /// Hands the neighbour's reply to storage.
    pub fn receive(&mut self, cx: &mut Context, reply: LogReply) {
        let effect = match reply {
            LogReply::Ids { ids, next } => {
                self.next_page = next;
                ThreadEffect::Select { ids }
            }
            LogReply::Items { generation, items, answered } => {
                // At least one id goes, so that no reply can make the pull repeat itself.
                self.missing.drain(..self.missing.len().min(answered.max(1) as usize));
                ThreadEffect::Store { peer: self.route.peer, generation, items }
            }
        };
        self.awaited = Awaited::Storage(self.route.emit(cx, self.key.clone(), effect));
    }

    pub fn set_missing(&mut self, missing: Vec<ItemId>) {
        self.missing = missing.into();
    }

    /// Sends the next request. Returns false if the pull is over.
    pub fn advance(&mut self, cx: &mut Context) -> bool {
        let request = if !self.missing.is_empty() {
            LogRequest::Items(self.missing.iter().take(MAX_REQUESTED_ITEMS).copied().collect())
        } else if let Some(position) = self.next_page.take() {
            LogRequest::From(position)
        } else if self.lacks_chunks && !self.is_second_pass {
            self.lacks_chunks = false;
            self.is_second_pass = true;
            LogRequest::From(0)
        } else {
            return false;
        };
        self.awaited = ask(cx, self.route, &self.key, request);
        true
    }
}

fn ask(cx: &mut Context, route: Route, key: &ThreadKey, request: LogRequest) -> Awaited {
    let (request, deadline) = route.request(cx, ThreadMessage::Pull { key: key.clone(), request });
    Awaited::Reply { request, deadline }
}
