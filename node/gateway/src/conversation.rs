//! What the gateway keeps in memory about one conversation.

use std::{collections::VecDeque, time::Instant};

use folklore_events::{Receipt, ReceiptScope, ReportedTurn};
use folklore_formats::turns::Reply;
use folklore_protocol::Outcome;
use folklore_store::run::{MAX_STEP_TEXT_BYTES, elide};

use super::{
    browsing::Browser,
    dropped::OpenCall,
    events::{Batch, Channel, Conclusion},
    history::{History, Mark, RequestState},
    labels::Labels,
    metering::reply_bytes,
    rebuilt,
};

/// The responses of a conversation that `previous_response_id` can continue without a receipt.
const MAX_STORED_RESPONSES: usize = 16;

pub(crate) struct Conversation {
    pub labels: Labels,
    pub history: History,
    pub channel: Channel,
    /// The table's id for the latest request.
    pub latest_request: u64,
    /// The number of requests so far, at all gateways.
    pub requests: u64,
    /// The number of turns in the first request that this gateway saw.
    pub opening_turns: usize,
    /// When the latest request or reply was seen.
    pub touched: Instant,
    /// The provider and the model of the latest request.
    pub model: (String, String),
    /// Whether any of its requests has offered tools.
    pub has_tools: bool,
    /// See [`agent_hash`](super::call::Call::agent_hash). `None` until one of its requests has been reported.
    pub agent: Option<Mark>,
    /// Whether a tool that the provider runs has failed.
    pub has_hosted_failure: bool,
    /// The latest reply, if it has no calls.
    pub answer: Option<String>,
    pub stored: VecDeque<StoredResponse>,
    /// The latest step, if its request had no history.
    pub step: Option<rebuilt::Step>,
    /// `None` until this gateway has reported one of its requests.
    pub browser: Option<Browser>,
    /// The latest reply's action, until the next request.
    pub open_call: Option<OpenCall>,
    /// False until a call shows that the conversation is an agent's task. The daemon hears nothing before that.
    pub is_reported: bool,
    /// The first prompt, until it is reported.
    pub opening: Option<String>,
    /// The call that came before it was reported.
    pub unreported_turn: Option<ReportedTurn>,
    /// Whether its end was sent to the daemon. A request with new turns opens it again.
    pub is_ended: bool,
    /// Whether the caller gave an outcome with that end.
    pub has_outcome: bool,
    /// Whether the caller asked for that end.
    pub is_closed: bool,
    /// It was first seen in its middle while the daemon was away, so the text that other gateways added is unknown.
    pub lacks_texts: bool,
}

/// A response that the server keeps with its history.
pub(crate) struct StoredResponse {
    pub id: String,
    /// The number of turns before it.
    pub turns: usize,
    /// `None` while it runs in the background.
    pub reply: Option<Reply>,
    pub has_program_calls: bool,
}

/// Cuts a text to the length that a step keeps.
pub(crate) fn shortened(text: &str) -> String {
    elide(text, MAX_STEP_TEXT_BYTES)
}

impl Conversation {
    pub fn new(labels: &Labels, channel: Channel, is_reported: bool) -> Self {
        Self {
            labels: labels.clone(),
            history: History::default(),
            channel,
            latest_request: 0,
            requests: 0,
            opening_turns: 0,
            touched: Instant::now(),
            model: Default::default(),
            has_tools: false,
            agent: None,
            has_hosted_failure: false,
            answer: None,
            stored: VecDeque::new(),
            step: None,
            browser: None,
            open_call: None,
            is_reported,
            opening: None,
            unreported_turn: None,
            is_ended: false,
            has_outcome: false,
            is_closed: false,
            lacks_texts: false,
        }
    }

    /// A conversation that only the daemon remembers.
    pub fn from_receipt(labels: &Labels, scope: &ReceiptScope, receipt: &Receipt) -> Self {
        let mut channel = Channel::new(scope, receipt.session.clone(), receipt.branch.clone(), receipt.project.clone());
        channel.subagent.clone_from(&receipt.subagent);
        Self {
            model: receipt.model.clone(),
            requests: receipt.number,
            agent: receipt.agent,
            ..Self::new(labels, channel, receipt.is_reported)
        }
    }

    /// Whether the daemon records it in the same run as the receipt's conversation.
    pub fn is_in_run_of(&self, receipt: &Receipt) -> bool {
        self.channel.origin.session == receipt.session && self.channel.origin.branch == receipt.branch
    }

    pub fn is_named_in(&self, receipt: &Receipt) -> bool {
        self.is_in_run_of(receipt) && self.channel.subagent == receipt.subagent
    }

    /// The receipt of its latest request, without texts and calls.
    pub fn receipt(&self) -> Receipt {
        let origin = &self.channel.origin;
        Receipt {
            session: origin.session.clone(),
            branch: origin.branch.clone(),
            subagent: self.channel.subagent.clone(),
            project: origin.project.clone(),
            run: self.labels.run_hash(),
            number: self.requests,
            is_reported: self.is_reported,
            has_tools: self.has_tools,
            agent: self.agent,
            model: self.model.clone(),
            refused_thinking: self.history.refused_thinking,
            ..Receipt::default()
        }
    }

    /// Notes the reply to the latest request. `mark` is the reply's.
    pub fn note_reply(&mut self, reply: &Reply, mark: Mark) {
        self.history.state = RequestState::Answered(mark);
        self.touched = Instant::now();
        self.answer = reply.calls.is_empty().then(|| shortened(&reply.text));
    }

    /// Notes that the model's server keeps the response to the latest request under `id`.
    pub fn note_stored(&mut self, id: &str, reply: Option<Reply>, has_program_calls: bool) {
        self.stored.push_back(StoredResponse {
            id: id.to_owned(),
            turns: self.history.marks.len(),
            reply,
            has_program_calls,
        });
        if self.stored.len() > MAX_STORED_RESPONSES {
            self.stored.pop_front();
        }
    }

    /// Marks the conversation as ended, and returns what the daemon is to be told.
    pub fn conclude(&mut self, outcome: Option<Outcome>) -> (Batch, Conclusion) {
        self.is_ended = true;
        self.has_outcome = outcome.is_some();
        (
            self.channel.batch(),
            Conclusion { outcome, answer: self.answer.clone(), grade: None, model: Some(self.model.clone()) },
        )
    }

    /// Whether the daemon has recorded the conversation, and has had no end event for it.
    pub fn is_running(&self) -> bool {
        self.is_reported && !self.is_ended
    }

    pub fn size_bytes(&self) -> usize {
        let stored: usize = self.stored.iter().map(|it| it.id.len() + it.reply.as_ref().map_or(0, reply_bytes)).sum();
        let texts: usize = [&self.answer, &self.opening].into_iter().flatten().map(String::len).sum();
        let step = self.step.as_ref().map_or(0, rebuilt::Step::size_bytes);
        let open_call = self.open_call.as_ref().map_or(0, |it| it.action.len());
        let page = self.browser.as_ref().map_or(0, Browser::size_bytes);
        self.history.size_bytes() + stored + texts + step + page + open_call + self.model.1.len()
    }
}
