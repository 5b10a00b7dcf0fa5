//! Plain chat logs and training sets: rows that each hold a conversation, or a file that is one list of messages.

use super::{
    Detect, Format, Gives, Read,
    chat::{Chat, Role},
    decode, mini_swe_agent,
    outcomes::verdict_in,
    parts::{Gather, Parts},
    session::Sessions,
    words::{field, id, string, unwrapped, words},
};
use folklore_store::run::{Run, Step};
use serde_json::{Value, json};

pub(super) const ROWS: Format = Format {
    name: "messages",
    shape: "{messages | conversations | contents, reward?} in OpenAI, Anthropic, Gemini or ShareGPT form, a run each",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Content(|fields| {
        let mut lists = LISTS.iter().filter_map(|name| decode::<Value>(fields.get(*name)?.get().as_bytes()).ok());
        lists.any(|list| has_messages(&unwrapped(&list)))
    }),
    read: Read::Several(parse),
};

pub(super) const LIST: Format = Format {
    name: "message-list",
    shape: "an array or JSON lines of {role, content, tool_calls}, one run a file; no label",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|names| {
        [["role", "content"], ["role", "parts"], ["from", "value"]]
            .iter()
            .any(|pair| pair.iter().all(|name| names.contains(name)))
    }),
    read: Read::Together(|_| Box::new(MessageList(Sessions::new(|_, agent, task, steps| run(agent, task, steps))))),
};

/// Fields that hold a conversation.
const LISTS: [&str; 5] = ["messages", "conversations", "conversation", "contents", "trajectory"];
const UNKNOWN_ROLE: &str = "its role is not system, user, assistant or tool";

fn has_messages(value: &Value) -> bool {
    value.as_array().is_some_and(|list| list.iter().any(|message| Role::of(message).is_some()))
}

fn parse(bytes: &[u8], file: &str, parts: &mut Parts) -> Result<(), String> {
    let mut row: Value = decode(bytes)?;
    let lists = LISTS.iter().filter_map(|name| row.get_mut(name).map(Value::take));
    let found = lists.map(|list| if list.is_string() { unwrapped(&list) } else { list }).find(has_messages);
    let Some(Value::Array(messages)) = found else { return Err("it has no list of messages".into()) };
    let reports_code =
        |message: &Value| message["role"] == "user" && words(&message["content"]).starts_with("<returncode>");
    let (task, steps) = if messages.iter().any(reports_code) {
        // The commands are in code fences.
        let run = mini_swe_agent::parse(json!({"messages": messages}).to_string().as_bytes(), file)?;
        (run.task, run.steps)
    } else {
        read(&messages, parts)
    };
    if steps.is_empty() {
        return Err("the assistant said and did nothing in it".into());
    }
    let mut run = run(string(&row, &["model", "model_name", "agent"]).to_owned(), task, steps);
    let levels = [&row, &row["info"], &row["metadata"]];
    run.task_key =
        levels.iter().find_map(|level| id(field(level, &["instance_id", "task_id"]))).unwrap_or(run.task_key);
    run.attempt = row["trial"].as_u64().and_then(|trial| trial.try_into().ok());
    match levels.into_iter().find_map(verdict_in).transpose() {
        Ok(outcome) => run.outcome = outcome.unwrap_or_default(),
        Err(reason) => parts.refuse("label", format!("{reason}; the run is imported without a label")),
    }
    let session = id(field(&row, &["session_id", "conversation_id", "id"]));
    parts.run(session.map(|id| format!("session {id}")).unwrap_or_default(), run);
    Ok(())
}

/// Reads a conversation and reports the first message that it cannot read in full.
fn read(messages: &[Value], parts: &mut Parts) -> (String, Vec<Step>) {
    let mut chat = Chat::verbatim();
    let mut errors = messages.iter().zip(1..).filter_map(|(message, at)| Some((at, add(&mut chat, message).err()?)));
    if let Some((at, reason)) = errors.next() {
        match errors.count() {
            0 => parts.refuse(format!("message {at}"), reason),
            more => parts.refuse(format!("message {at} and {more} more"), reason),
        }
    }
    chat.finish()
}

fn add(chat: &mut Chat, message: &Value) -> Result<(), String> {
    let unmatched = chat.unmatched_results();
    if !chat.message(message) {
        return Err(UNKNOWN_ROLE.into());
    }
    if chat.unmatched_results() > unmatched {
        return Err("it answers a tool call that is missing or has an unknown shape".into());
    }
    Ok(())
}

fn run(agent: String, task: String, steps: Vec<Step>) -> Run {
    Run { task_key: Run::key_from_task(&task), task, agent, steps, ..Run::default() }
}

struct MessageList(Sessions);

impl Gather for MessageList {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Result<(), String> {
        let message: Value = decode(bytes)?;
        let session = id(field(&message, &["session_id", "conversation_id"])).map(|id| format!("session {id}"));
        let chat = &mut self.0.of(&session.unwrap_or_default(), bytes.len(), parts).chat;
        chat.is_verbatim = true;
        add(chat, &message)
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts);
        if parts.0.is_empty() {
            parts.refuse("", "it holds no message of a user or an assistant");
        }
    }
}
