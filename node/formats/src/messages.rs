//! Plain chat logs and training sets: rows that each hold a conversation, or a file that is one list of messages.

use super::{chat::Role, mini_swe_agent, outcomes::verdict_in, prelude::*, session::Sessions};
use serde_json::json;

pub(super) const ROWS: Format = Format {
    name: "messages",
    shape: "{messages | conversations | contents, reward?} in OpenAI, Anthropic, Gemini or ShareGPT form, a run each",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|fields| {
        let mut lists = LISTS.iter().filter_map(|name| decode::<Value>(fields.raw(name)?.as_bytes()).ok());
        lists.any(|list| has_messages(&unwrapped(&list)))
    }),
    read: Read::Several(parse),
};

pub(super) const LIST: Format = Format {
    name: "message-list",
    shape: "an array or JSON lines of {role, content, tool_calls}, one run a file; no label",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| {
        item.all(&["role"]) && item.any(&["content", "parts"]) || item.all(&["from", "value"])
    }),
    read: Read::Grouped(|| Box::new(MessageList(Sessions::default()))),
};

/// Fields that hold a conversation.
const LISTS: [&str; 5] = ["messages", "conversations", "conversation", "contents", "trajectory"];

fn has_messages(value: &Value) -> bool {
    value.as_array().is_some_and(|list| list.iter().any(|message| Role::of(message).is_some()))
}

fn parse(bytes: &[u8], file: &str, parts: &mut Parts) -> Parsed {
    let mut row: Value = decode(bytes)?;
    let lists = LISTS.iter().filter_map(|name| row.get_mut(name).map(Value::take));
    let found = lists.map(|list| if list.is_string() { unwrapped(&list) } else { list }).find(has_messages);
    let Some(Value::Array(messages)) = found else { return Err("it has no list of messages".into()) };
    let reports_code =
        |message: &Value| message["role"] == "user" && text_of(&message["content"]).starts_with("<returncode>");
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
    let mut run = Run { agent: string(&row, &["model", "model_name", "agent"]).to_owned(), ..new_run(task, steps) };
    let levels = [&row, &row["info"], &row["metadata"]];
    run.task_key =
        levels.iter().find_map(|level| id(field(level, &["instance_id", "task_id"]))).unwrap_or(run.task_key);
    run.attempt = row["trial"].as_u64().and_then(|trial| trial.try_into().ok());
    match levels.into_iter().find_map(verdict_in).transpose() {
        Ok(outcome) => run.outcome = outcome.unwrap_or_default(),
        Err(error) => parts.skip("label", ItemError::BadLabel(error)),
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
            0 => parts.skip(format!("message {at}"), reason),
            more => parts.skip(format!("message {at} and {more} more"), reason),
        }
    }
    chat.finish()
}

fn add(chat: &mut Chat, message: &Value) -> Parsed {
    let unmatched = chat.unmatched_results();
    if !chat.message(message) {
        return Err("its role is not system, user, assistant or tool".into());
    }
    if chat.unmatched_results() > unmatched {
        return Err("it answers a tool call that is missing or has an unknown shape".into());
    }
    Ok(())
}

struct MessageList(Sessions);

impl Assembler for MessageList {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let message: Value = decode(bytes)?;
        let session = id(field(&message, &["session_id", "conversation_id"])).map(|id| format!("session {id}"));
        let chat = &mut self.0.of(&session.unwrap_or_default(), bytes.len(), parts).chat;
        chat.is_verbatim = true;
        add(chat, &message)
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts, "it holds no message of a user or an assistant");
    }
}
