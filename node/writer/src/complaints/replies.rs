//! Takes a user's replies from a run, each with the little that is needed to understand it.

use folklore_formats::page;
use folklore_model_jobs::{Transcript, WHOLE, quoted, shortened, tool_of};
use folklore_protocol::canonical::single_spaced;
use folklore_store::run::Step;

/// What the model sees of the agent's words and of the user's. A longer text loses its middle.
const AGENT_BYTES: usize = 220;
const USER_BYTES: usize = 600;
/// The names of the agent's latest calls that it sees.
const MAX_TOOLS: usize = 4;
const TOOL_BYTES: usize = 80;

/// A user's message that follows an action or an answer of the agent.
pub(super) struct Reply {
    /// The number of the run's steps before it.
    pub step: usize,
    pub words: String,
    /// Its quoted lines for the prompt.
    pub shown: String,
}

/// What the agent has done since the user last spoke.
#[derive(Default)]
struct AgentTurn<'a> {
    has_acted: bool,
    /// The latest last.
    tools: Vec<&'a str>,
    last_words: &'a str,
}

impl<'a> AgentTurn<'a> {
    fn add(&mut self, step: &'a Step) {
        self.has_acted |= step.is_call();
        if step.is_call()
            && let Some(tool) = tool_of(step)
        {
            self.tools.retain(|earlier| *earlier != tool);
            self.tools.push(tool);
        }
        // A conversation has the agent's words before the step, and a recorded run has them as its action.
        for words in [step.think.as_str(), step.words().unwrap_or_default()] {
            if !words.trim().is_empty() {
                self.has_acted = true;
                self.last_words = words;
            }
        }
    }

    /// Each speaker gets one line, so that a user's text cannot pass for the agent's or for another item.
    fn show_with(&self, reply: &str) -> String {
        let mut agent = String::from("agent:");
        for tool in &self.tools[self.tools.len().saturating_sub(MAX_TOOLS)..] {
            agent += &format!(" [{}]", on_one_line(tool, TOOL_BYTES));
        }
        let words = on_one_line(self.last_words, AGENT_BYTES);
        quoted(&format!("{agent} {words}\nuser: {}", on_one_line(reply, USER_BYTES)), WHOLE)
    }
}

pub(super) fn replies_in(transcript: &Transcript) -> Vec<Reply> {
    let mut replies = Vec::new();
    let mut turn = AgentTurn::default();
    let mut is_answered = false;
    for (step, before) in transcript.steps.iter().zip(transcript.earlier_steps..) {
        // A user may send several messages in a row, which all follow the same turn.
        if is_answered && has_agents_part(step) {
            turn = AgentTurn::default();
            is_answered = false;
        }
        turn.add(step);
        if turn.has_acted && has_users_message(step) {
            let words = step.observation.trim();
            replies.push(Reply { step: before, words: words.to_owned(), shown: turn.show_with(words) });
            is_answered = true;
        }
    }
    replies
}

fn has_agents_part(step: &Step) -> bool {
    step.is_call() || !step.think.trim().is_empty() || step.words().is_some_and(|words| !words.trim().is_empty())
}

/// A browser agent gets its pages in the user's role.
fn has_users_message(step: &Step) -> bool {
    step.is_message() && !step.observation.trim().is_empty() && !page::is_described_in(&step.observation)
}

fn on_one_line(text: &str, max_bytes: usize) -> String {
    shortened(&single_spaced(text), max_bytes)
}
