//! A model request as turns of a conversation, and whether it belongs to an agent's task.

use std::{borrow::Cow, collections::HashSet, sync::Arc};

use folklore_events::hash;
use folklore_formats::{
    page::Page,
    turns::{self, MessagePosition, Reply, ToolResult, Turn},
};
use serde_json::json;

use super::{
    compaction::Compaction,
    history::{Mark, Outline},
    hosted,
    labels::Labels,
    rebuilt,
    request::{ModelRequest, with_parts},
    splice::Spot,
};

/// A system prompt that teaches a model to write actions is longer. A short one may be shared with any other call.
const MIN_AGENT_PROMPT_BYTES: usize = 200;
/// A system prompt says at its start which agent it is for.
const AGENT_LETTERS: usize = 400;

pub(crate) struct Call<'a> {
    pub request: &'a ModelRequest<'a>,
    pub labels: &'a Labels,
    pub outline: Outline,
    turns: Cow<'a, [Turn]>,
    /// The position of the first of `turns`. The request does not repeat the earlier ones.
    pub first: usize,
    /// Whether the call is taken for an agent's task.
    pub is_followed: bool,
    /// The table's id of the call's conversation, if something other than the turns has identified it.
    pub conversation: Option<u64>,
    /// The request's only prompt, if it has no history.
    pub prompt: Option<Arc<rebuilt::Prompt>>,
    /// The failure of a call that the request leaves out. It stands at the end of the last turn.
    pub dropped: Option<ToolResult>,
    /// Whether the program asks again for the reply to a rebuilt prompt, whose page is then no news.
    pub is_retry: bool,
    /// The place of the only prompt, if it is a later step of a conversation. All added text goes there.
    rebuilt_at: Option<MessagePosition>,
    /// The hash of the provider's latest summary of the history, and the position of its turn.
    pub compaction: Option<(Mark, usize)>,
    /// Whether the first turn is that summary, in the place of a prompt.
    pub begins_with_summary: bool,
    /// Whether the request or its message thread offers tools.
    pub offers_tools: bool,
    /// The ids of the calls whose results go to the model's program, and must stay as they are.
    program_calls: HashSet<String>,
}

/// The part of a conversation that a request continues without repeating it.
#[derive(Default)]
pub(crate) struct Earlier {
    pub conversation: Option<u64>,
    pub marks: Vec<Mark>,
    pub reply: Option<Reply>,
    pub has_tools: bool,
    /// Whether the model's program has made any of the reply's calls.
    pub has_program_calls: bool,
}

impl<'a> Call<'a> {
    pub fn new(request: &'a ModelRequest<'a>, labels: &'a Labels, earlier: Earlier) -> Self {
        let program_calls = program_calls(request, &earlier);
        let mut turns = Cow::Borrowed(request.messages.turns.as_slice());
        if let Some(reply) = earlier.reply {
            turns = turns::read(&request.messages, Some(reply.clone())).into();
            if turns.is_empty() {
                // A request without messages resumes a reply that the server has paused.
                turns.to_mut().push(Turn::Reply(reply));
            }
        }
        let summary = if request.continues.is_none() { Compaction::find(&request.messages) } else { None };
        let begins_with_summary = summary.is_some() && !matches!(turns.first(), Some(Turn::Prompt(..)));
        let mut compaction = None;
        if let Some(Compaction { mark, message, text }) = summary {
            let mut at = turns::read(&request.messages[..message], None).len();
            if begins_with_summary {
                turns.to_mut().insert(0, Turn::Prompt(text.to_owned(), MessagePosition::of_message(message)));
                at += 1;
            }
            compaction = Some((mark, at.min(turns.len() - 1)));
        }
        let has_prompt = request.continues.is_some() || turns.iter().any(|turn| matches!(turn, Turn::Prompt(..)));
        if !has_prompt && !request.system_text().trim().is_empty() {
            // The task is in the system message, which also takes its lessons unless media follow it.
            turns.to_mut().insert(0, Turn::Prompt(String::new(), request.system_place()));
        }
        let first = earlier.marks.len();
        let mut outline = match &turns {
            Cow::Borrowed(_) if first == 0 => request.messages.outline.clone(),
            _ => Outline::new(earlier.marks, &turns, false),
        };
        outline.is_named = labels.run.is_some();
        let prompt = match &turns[..] {
            [Turn::Prompt(text, _)] if request.continues.is_none() && compaction.is_none() => {
                Some(Arc::new(rebuilt::Prompt::new(&request.system_text(), text, outline.marks[first])))
            }
            _ => None,
        };
        Self {
            request,
            labels,
            outline,
            turns,
            first,
            is_followed: false,
            conversation: earlier.conversation,
            prompt,
            dropped: None,
            is_retry: false,
            rebuilt_at: None,
            compaction,
            begins_with_summary,
            offers_tools: request.offers_tools() || (request.is_in_message_thread && earlier.has_tools),
            program_calls,
        }
    }

    /// Replaces the request's turns by `reply` and its `result`, which follow the turns `marks` of `conversation`.
    pub fn continue_step(&mut self, conversation: u64, marks: Vec<Mark>, reply: Reply, result: &str) {
        let Some(Turn::Prompt(_, place)) = self.turns.first() else { return };
        self.rebuilt_at = Some(*place);
        self.turns = turns::read(&[json!({"role": "tool", "content": result})], Some(reply)).into();
        self.first = marks.len();
        self.outline = Outline::new(marks, &self.turns, self.labels.run.is_some());
        self.conversation = Some(conversation);
    }

    pub fn is_rebuilt(&self) -> bool {
        self.rebuilt_at.is_some()
    }

    pub fn turn(&self, at: usize) -> Option<&Turn> {
        self.turns.get(at.checked_sub(self.first)?)
    }

    /// The position of the prompt with the task, if the call begins its conversation.
    ///
    /// Earlier turns that no gateway has seen are examples or finished business, unless the model has signed one, or the
    /// last prompt answers its question. An unnamed agent with tool results is in the middle of its work.
    pub fn task_position(&self) -> usize {
        let [.., before, Turn::Prompt(..)] = &self.turns[..] else { return 0 };
        let is_dialogue = matches!(before, Turn::Reply(it) if it.has_references || it.text.ends_with(['?', '？', '؟']));
        let is_at_work = self.labels.run.is_none() && self.has_results();
        let is_continued = self.first > 0 || self.request.continues.is_some() || self.outline.is_signed();
        if is_dialogue || is_at_work || is_continued { 0 } else { self.turns.len() - 1 }
    }

    /// Where text for the turn at `at` goes. `None` if the request does not have that turn, or the turn can take none.
    pub fn spot(&self, at: usize) -> Option<Spot> {
        match (self.rebuilt_at, self.turn(at)) {
            (Some(place), _) => self.request.spot_of_prompt(place),
            _ if at == 0 && self.begins_with_summary => None,
            (None, Some(Turn::Prompt(_, place))) => self.request.spot_of_prompt(*place),
            (None, Some(Turn::Result(result, place))) if !self.program_calls.contains(&result.call_id) => {
                self.request.spot(*place)
            }
            _ => None,
        }
    }

    /// The message with which the prompt that takes the text for the turn at `at` begins. `None` if that is no prompt
    /// of the user's, or follows a result, which must stay next to its call.
    pub fn start_of_prompt(&self, at: usize) -> Option<usize> {
        let follows_result =
            at.checked_sub(1).is_some_and(|before| matches!(self.turn(before), Some(Turn::Result(..))));
        match (self.rebuilt_at, self.turn(at)) {
            (Some(place), _) => self.request.start_of_prompt(place),
            (None, Some(Turn::Prompt(_, place))) if !follows_result => self.request.start_of_prompt(*place),
            _ => None,
        }
    }

    /// The text of the request's last message, as the client wrote it.
    pub fn last_text(&self) -> Option<&str> {
        let content = &self.request.messages.last()?["content"];
        content.as_str().or_else(|| content.as_array()?.last()?["text"].as_str())
    }

    /// The id of the event for the turn at `at`.
    pub fn event_id(&self, at: usize) -> String {
        format!("{:016x}", self.outline.chains[at])
    }

    pub fn has_results(&self) -> bool {
        self.dropped.is_some() || self.turns.iter().any(|turn| matches!(turn, Turn::Result(..)))
    }

    fn has_calls(&self) -> bool {
        self.turns.iter().any(|turn| matches!(turn, Turn::Reply(reply) if !reply.calls.is_empty()))
    }

    /// Whether the request itself shows that it belongs to an agent's task.
    pub fn is_task(&self) -> bool {
        let is_labelled = self.labels.run.is_some() || self.labels.outcome.is_some();
        self.labels
            .is_task
            .unwrap_or_else(|| is_labelled || self.offers_tools || self.has_results() || self.ends_with_page())
    }

    /// Whether the last turn shows a page whose elements the model can act on.
    pub fn ends_with_page(&self) -> bool {
        match (&self.prompt, self.turns.last()) {
            (Some(prompt), _) => prompt.has_page(),
            (None, Some(Turn::Prompt(text, _))) => Page::find(text).is_some(),
            (None, Some(Turn::Result(result, _))) => Page::find(&result.output).is_some(),
            (None, _) => false,
        }
    }

    /// Whether it has calls and then a prompt, but offers no tools, as a request for a summary or a grade does.
    pub fn may_be_about_a_task(&self) -> bool {
        let ends_with_prompt = matches!(self.turns.last(), Some(Turn::Prompt(..)));
        self.labels.is_task.is_none()
            && self.labels.outcome.is_none()
            && ends_with_prompt
            && self.has_calls()
            && !self.offers_tools
    }

    /// Whether the agent writes its actions into its replies, and has had a result.
    pub fn has_written_actions(&self) -> bool {
        self.has_results() && (self.is_rebuilt() || !self.has_calls())
    }

    /// The hash of the caller and its system prompt, if the request offers no tools and the prompt is long enough to
    /// identify an agent.
    pub fn agent_prompt(&self) -> Option<Mark> {
        if self.offers_tools {
            return None;
        }
        let prompt = self.request.system_prompt();
        let is_distinct = prompt.len() >= MIN_AGENT_PROMPT_BYTES;
        is_distinct.then(|| hash("system", [self.labels.caller().as_str(), &prompt]))
    }

    /// Differs between the requests of a conversation if their agent does. A clock in the system prompt changes nothing.
    pub fn agent_hash(&self) -> Mark {
        let prompt: String =
            self.request.system_text().chars().filter(|c| c.is_alphabetic()).take(AGENT_LETTERS).collect();
        let name = self.labels.agent.as_deref().unwrap_or_default();
        hash("agent", [name, prompt.as_str()].into_iter().chain(self.request.tools.definitions()))
    }
}

fn program_calls(request: &ModelRequest<'_>, earlier: &Earlier) -> HashSet<String> {
    let mut ids = HashSet::new();
    for item in request.messages.iter().flat_map(with_parts) {
        ids.extend(hosted::program_call_id(item).map(String::from));
        if earlier.has_program_calls {
            // Anthropic's results do not name their caller, and a receipt may not list all the calls.
            ids.extend(item["tool_use_id"].as_str().or(item["call_id"].as_str()).map(String::from));
        }
    }
    ids
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::Api, splice::splice, testing::labels};

    #[test]
    fn text_is_spliced_into_the_last_turn_and_no_other_byte_changes() {
        // The text belongs at the `@`.
        for (api, template) in [
            (Api::Chat, r#"{"top_p": 1.0e0,  "messages": [{"content": "caf\u00e9@", "role": "user"}]}"#),
            (
                Api::Chat,
                r#"{"messages": [{"role": "user", "content": "hi"},
                    {"role": "assistant", "tool_calls": [{"id": "1", "function": {"name": "ls", "arguments": "{}"}}]},
                    {"role": "tool", "tool_call_id": "1", "content": "empty@"}]}"#,
            ),
            (
                Api::Messages,
                r#"{"system": "s", "messages": [{"role": "user", "content": "hi"},
                    {"role": "assistant", "content": [{"type": "tool_use", "id": "1", "name": "ls", "input": {}}]},
                    {"role": "user", "content": [{"type": "tool_result", "tool_use_id": "1",
                        "content": [{"type": "text", "text": "empty@"}]}]}]}"#,
            ),
            (Api::Responses, r#"{"input": "hi@", "store": false}"#),
            (Api::Gemini, r#"{"contents": [{"role": "user", "parts": [{"text": "a"}, {"text": "b@"}]}]}"#),
        ] {
            let body = template.replace('@', "");
            let request = ModelRequest::parse(api, "", body.as_bytes()).unwrap();
            let labels = labels(&[]);
            let call = Call::new(&request, &labels, Earlier::default());
            let spot = call.spot(call.outline.marks.len() - 1).unwrap();
            let spliced = splice(body.as_bytes(), vec![(spot, "lesson".into())]);
            assert_eq!(String::from_utf8_lossy(&spliced), template.replace('@', r"\n\nlesson"));
        }
    }
}
