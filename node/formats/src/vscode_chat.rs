//! VS Code's chat sessions: `{requests[{message{text}, response[]}]}`, exported or from `chatSessions`.
//!
//! Newer versions store a log of changes to that object: `{kind, k: path, v: value}`. A response is what the chat
//! displayed, so only terminal commands have their arguments and output.

use serde_json::json;

use super::{MAX_VALUE_BYTES, prelude::*, session::coding_run, steps::user_text};

pub(super) const FORMAT: Format = Format {
    name: "vscode-chat",
    shape: "{requests[{message, response}]} or JSON lines of {kind, k, v} from Copilot Chat in VS Code, one run; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        let is_session =
            |fields: &Fields<'_>| fields.all(&["requests"]) && fields.any(&["responderUsername", "sessionId"]);
        let state = if item.all(&["kind"]) { item.raw("v") } else { None };
        let initial = state.and_then(|state| Fields::parse(state.as_bytes()));
        is_session(initial.as_ref().unwrap_or(item))
    }),
    read: Read::Grouped(|| Box::<Stored>::default()),
};

const INITIAL: u64 = 0;
const SET: u64 = 1;
const PUSH: u64 = 2;
/// The values of `isConfirmed.type` for a call that the user denied or skipped.
const NOT_RUN: [u64; 2] = [0, 5];

#[derive(Default)]
struct Stored {
    session: Value,
    bytes: usize,
}

impl Assembler for Stored {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let mut line: Value = decode(bytes)?;
        let value = line.get_mut("v").map(Value::take).unwrap_or_default();
        let kind = line["kind"].as_u64();
        if kind == Some(INITIAL) || line["requests"].is_array() {
            self.end(parts);
            *self = Self { session: if kind.is_some() { value } else { line }, bytes: bytes.len() };
            return Ok(());
        }
        let path = list(&line["k"]);
        if path.first().is_none_or(|key| key != "requests") || path.get(2).is_some_and(|key| key != "response") {
            return Ok(());
        }
        self.bytes += bytes.len();
        if self.bytes > MAX_VALUE_BYTES {
            return Err(ItemError::TooLong(MAX_VALUE_BYTES));
        }
        let target = path.iter().try_fold(&mut self.session, |parent, key| match (parent, key) {
            (Value::Object(fields), Value::String(name)) => Some(fields.entry(name).or_insert(json!([]))),
            (parent, index) => parent.get_mut(usize::try_from(index.as_u64()?).ok()?),
        });
        match (kind, target.ok_or("it changes a part of the session that is missing")?) {
            (Some(SET), target) => *target = value,
            (Some(PUSH), Value::Array(elements)) => {
                elements.truncate(line["i"].as_u64().and_then(|kept| kept.try_into().ok()).unwrap_or(usize::MAX));
                elements.extend_from_slice(list(&value));
            }
            (_, target) => *target = Value::Null,
        }
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        let session = self.session.take();
        if session.is_null() {
            return;
        }
        let mut chat = Chat::verbatim();
        let mut agent = "Copilot Chat";
        chat.marks_unanswered = true;
        for request in list(&session["requests"]) {
            agent = request["modelId"].as_str().unwrap_or(agent);
            // A confirmation is a click on a button, and its text is the client's.
            if request["confirmation"].is_null() && request["isSystemInitiated"] != true {
                chat.user(&user_text(string(&request["message"], &["text"])));
            }
            list(&request["response"]).iter().for_each(|part| read_part(part, &mut chat));
        }
        let key = format!("session {}", id(&session["sessionId"]).as_deref().unwrap_or("without id"));
        match chat.finish() {
            (_, steps) if steps.is_empty() => parts.skip(key, "nothing was done in it"),
            (task, steps) => parts.run(&key, coding_run(&key, agent.to_owned(), task, steps)),
        }
    }
}

fn read_part(part: &Value, chat: &mut Chat) {
    let id = string(part, &["toolCallId"]);
    let terminal = &part["toolSpecificData"];
    match string(part, &["kind"]) {
        // An edit is displayed between two code fences.
        "" if string(part, &["value"]).trim().trim_matches('`').is_empty() => {}
        "" => chat.continue_saying(string(part, &["value"])),
        "thinking" => chat.think(&text_of(&part["value"])),
        "textEditGroup" => {
            chat.call("edit", "edit_file", &json!({"path": part["uri"]["path"]}));
            chat.result("edit", "", &Value::Null, false);
        }
        "toolInvocationSerialized" if terminal["kind"] == "terminal" => {
            let command = field(&terminal["commandLine"], &["userEdited", "original"]);
            chat.call(id, "shell", &json!({"command": if command.is_null() { &terminal["command"] } else { command }}));
            let output = string(&terminal["terminalCommandOutput"], &["text"]);
            let confirmed = &part["isConfirmed"];
            if *confirmed == false || NOT_RUN.iter().any(|kind| confirmed["type"] == *kind) {
                chat.refused(id);
            } else if let Some(code) = integer(&terminal["terminalCommandState"]["exitCode"]) {
                chat.result(id, "", &json!({"output": output, "exit_code": code}), false);
            } else if !output.is_empty() {
                chat.result(id, "", &json!({"output": output, "backgroundTaskId": id}), false);
            }
        }
        _ => {}
    }
}
