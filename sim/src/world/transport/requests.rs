//! Tracks the requests that have arrived and are not answered yet.

use std::collections::BTreeMap;

use folklore_protocol::message::Message;

/// A request's sender, receiver, kind and number.
type Request = (usize, usize, &'static str, u64);

/// The unanswered requests on open connections.
#[derive(Default)]
pub(crate) struct OpenRequests {
    arrived_ms: BTreeMap<Request, u64>,
}

impl OpenRequests {
    /// Records a request that reached `to`, or clears one whose reply did.
    pub(super) fn note(&mut self, from: usize, to: usize, message: &Message, now_ms: u64) {
        let asked = |what, number| (from, to, what, number);
        let answered = |what, number| (to, from, what, number);
        let open = &mut self.arrived_ms;
        match message {
            Message::Fetch { request, .. } => drop(open.insert(asked("fetch", *request), now_ms)),
            Message::Ask { request, .. } => drop(open.insert(asked("ask", *request), now_ms)),
            Message::Probe { session, .. } => drop(open.insert(asked("probe", *session), now_ms)),
            Message::Compare { session, .. } | Message::Sketch { session, last: true, .. } => {
                open.insert(asked("sketch", *session), now_ms);
            }
            Message::Suggest { request, .. } => drop(open.insert(asked("suggest", *request), now_ms)),
            Message::Suggested { request, .. } => drop(open.remove(&answered("suggest", *request))),
            Message::Busy { request, .. } => {
                for what in ["fetch", "ask", "suggest"] {
                    open.remove(&answered(what, *request));
                }
            }
            Message::Records { request, .. } => drop(open.remove(&answered("fetch", *request))),
            Message::Answer { request, .. } => drop(open.remove(&answered("ask", *request))),
            Message::Probed { session, .. } => drop(open.remove(&answered("probe", *session))),
            Message::Sketched { session, .. } => drop(open.remove(&answered("sketch", *session))),
            // A refusal may answer any of the open requests.
            Message::Refusal { .. } => open.retain(|(asker, other, ..), _| (*asker, *other) != (to, from)),
            _ => {}
        }
    }

    /// Forgets the requests between two nodes, in both directions.
    pub(super) fn forget(&mut self, a: usize, b: usize) {
        self.arrived_ms.retain(|(asker, asked, ..), _| (*asker, *asked) != (a, b) && (*asker, *asked) != (b, a));
    }

    /// The requests that arrived at least `ms` ago, each as its receiver and a description.
    pub(crate) fn overdue(&self, ms: u64, now_ms: u64) -> Vec<(usize, String)> {
        let due = self.arrived_ms.iter().filter(|(_, at)| now_ms >= **at + ms);
        due.map(|((asker, asked, what, _), at)| (*asked, format!("{what} of node {asker} at {at} ms"))).collect()
    }
}
