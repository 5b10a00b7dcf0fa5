//! Pydantic AI's message history: requests and responses, each with a list of parts.

use super::{prelude::*, session::Sessions, timestamp::epoch_ms};

pub(super) const FORMAT: Format = Format {
    name: "pydantic-ai",
    shape: "Pydantic AI's all_messages_json(): an array of {kind, parts}, a run for each conversation; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["parts"]) && item.is("kind", &["request", "response"])),
    read: Read::Grouped(|| Box::new(History(Sessions::default()))),
};

struct History(Sessions);

impl Assembler for History {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let message: Value = decode(bytes)?;
        let Some(content) = message["parts"].as_array() else { return Err("it has no list of parts".into()) };
        let key = id(&message["conversation_id"]).map(|id| format!("session {id}")).unwrap_or_default();
        let session = self.0.of(&key, bytes.len(), parts);
        if let Some(model) = message["model_name"].as_str() {
            model.clone_into(&mut session.agent);
        }
        let details = session.details.get_or_insert_default();
        details.at_ms = details.at_ms.or_else(|| epoch_ms(&message["timestamp"]));
        details.system_prompt = details.system_prompt.take().or_else(|| system_prompt(&message));

        let chat = &mut session.chat;
        chat.is_verbatim = true;
        chat.marks_unanswered = true;
        chat.usage.note_time(&message["timestamp"]);
        // A response that was rejected, or that broke off, is billed too.
        list(&message["failed_attempts"]).iter().for_each(|attempt| chat.note_usage(attempt));
        chat.note_usage(&message);
        let unmatched = chat.unmatched_results();
        content.iter().for_each(|part| read_part(part, chat));
        if chat.unmatched_results() > unmatched {
            return Err("it answers a tool call that is missing".into());
        }
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts, "it holds no prompt and no response");
    }
}

fn system_prompt(request: &Value) -> Option<String> {
    let mut prompt = String::new();
    for part in list(&request["parts"]).iter().filter(|part| part["part_kind"] == "system-prompt") {
        join(&mut prompt, string(part, &["content"]));
    }
    join(&mut prompt, string(request, &["instructions"]));
    (!prompt.is_empty()).then_some(prompt)
}

fn read_part(part: &Value, chat: &mut Chat) {
    let id = string(part, &["tool_call_id"]);
    let tool = string(part, &["tool_name"]);
    let content = &part["content"];
    match string(part, &["part_kind"]) {
        "user-prompt" => chat.user(&prompt(content)),
        "text" => chat.say(&text_of(content)),
        "speech" if part["speaker"] == "user" => chat.user(transcript(part)),
        "speech" => chat.say(transcript(part)),
        "thinking" => chat.think(&text_of(content)),
        "tool-call" | "builtin-tool-call" => chat.call(id, tool, &part["args"]),
        "tool-return" | "builtin-tool-return" => match string(part, &["outcome"]) {
            "denied" | "skipped" => chat.refused(id),
            // The call stays open, and so counts as unfinished.
            "interrupted" => {}
            outcome => chat.result(id, tool, content, !["", "success"].contains(&outcome)),
        },
        "retry-prompt" if !tool.is_empty() => chat.result(id, tool, content, true),
        // A validator has rejected the answer. No person wrote this.
        "retry-prompt" | "retry-feedback" => chat.observe(&text_of(content)),
        _ => {}
    }
}

fn transcript(speech: &Value) -> &str {
    speech["transcript"].as_str().unwrap_or("[audio]")
}

/// A prompt is a text, or a list of texts and attachments.
fn prompt(content: &Value) -> String {
    let mut text = String::new();
    for item in list(content).iter().filter(|item| item["kind"] != "cache-point") {
        join(&mut text, item.as_str().or(item["content"].as_str()).unwrap_or("[file]"));
    }
    text
}
