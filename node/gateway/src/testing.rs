//! Requests and conversations for unit tests.
//!
//! Turns are written as words with a space between them. A single capital letter is a reply of the model, and any other
//! word is a prompt, so "a B c" is a prompt, its reply and a second prompt.

use axum::http::{HeaderMap, HeaderValue};
use folklore_client::ModelContext;
use folklore_events::ReceiptScope;
use folklore_formats::turns::{self, Reply};
use serde_json::{Value, json};

use super::{
    api::Api,
    call::{Call, Earlier},
    conversation::Conversation,
    events::Channel,
    history::{Additions, History, Outline, ReplyOutline, RequestState},
    labels::Labels,
    request::ModelRequest,
};

fn messages(words: &str) -> Vec<Value> {
    let message = |word: &str| {
        let is_reply = matches!(word.as_bytes(), [b'A'..=b'Z']);
        json!({"role": if is_reply { "assistant" } else { "user" }, "content": word})
    };
    words.split(' ').map(message).collect()
}

pub(crate) fn outline(words: &str, is_named: bool) -> Outline {
    Outline::new(Vec::new(), &turns::read(&messages(words), None), is_named)
}

/// The history of a request that was answered with `reply`, or that failed if `reply` is empty.
pub(crate) fn history(words: &str, reply: &str) -> History {
    let mut history = History::new(&outline(words, false), Additions::new());
    history.state = match reply {
        "" => RequestState::Failed,
        _ => RequestState::Answered(ReplyOutline::new(&Reply::of(&messages(reply)), 0, 0).mark),
    };
    history
}

/// A text for the turn at each of these positions.
pub(crate) fn additions(positions: &[usize]) -> Additions {
    positions.iter().map(|at| (*at, vec![ModelContext { id: None, text: "lesson".into(), leading: None }])).collect()
}

pub(crate) fn labels(headers: &[(&'static str, &'static str)]) -> Labels {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        map.insert(*name, HeaderValue::from_static(value));
    }
    Labels::take(&mut map, None).unwrap()
}

/// A conversation that the daemon knows as "session".
pub(crate) fn conversation(labels: &Labels) -> Conversation {
    Conversation::new(labels, Channel::new(&ReceiptScope::default(), "session".into(), None, "project".into()), true)
}

pub(crate) fn with_call<T>(words: &str, labels: &Labels, test: impl FnOnce(&mut Call<'_>) -> T) -> T {
    let body = json!({"messages": messages(words)}).to_string();
    let request = ModelRequest::parse(Api::Chat, "", body.as_bytes()).unwrap();
    test(&mut Call::new(&request, labels, Earlier::default()))
}
