//! Plain chat logs and training sets: rows that each hold a conversation, or a file that is one list of messages.

use super::{
    NoteKind,
    chat::Role,
    details::DetailedRun,
    mini_swe_agent,
    outcomes::verdict_in,
    prelude::*,
    scores::{Meaning, Score},
    session::Sessions,
    timestamp::epoch_ms,
    usage::TokenUsage,
};
use serde_json::json;

pub(super) const ROWS: Format = Format {
    name: "messages",
    shape: "{messages | conversations | contents, reward?, expected?} in OpenAI, Anthropic, Gemini or ShareGPT form, a run each",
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

/// Fields that say when a conversation or a message took place.
const DATES: [&str; 8] =
    ["timestamp", "created_at", "createdAt", "created", "start_time", "started_at", "datetime", "date"];
/// Fields that are the right answer if the conversation has no answer of its own, as in training sets for rewards.
const SOLUTIONS: [&str; 2] = ["answer", "solution"];
const OTHER_ANSWER: &str = "the field 'answer' or 'solution' is not in the chat's last message, and was not used: if it \
                            is the right answer, rename it to 'expected'";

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
    let mut usage = RunUsage::default();
    let (task, steps) = if messages.iter().any(reports_code) {
        // The commands are in code fences.
        let run = mini_swe_agent::parse(json!({"messages": messages}).to_string().as_bytes(), file, &mut usage)?;
        (run.task, run.steps)
    } else {
        read(&messages, parts, &mut usage)
    };
    let levels = [&row, &row["info"], &row["metadata"]];
    if usage.is_empty()
        && let Some(report) = levels.into_iter().flat_map(TokenUsage::reports_in).next()
    {
        usage.add_total(report, None);
    }
    let scores = scores_in(&levels, steps.is_empty());
    let has_expected = scores.iter().any(|score| score.meaning == Meaning::Expected);
    if steps.is_empty() && (task.is_empty() || !has_expected) {
        return Err("the assistant said and did nothing in it".into());
    }
    let mut run = Run { agent: string(&row, &["model", "model_name", "agent"]).to_owned(), ..new_run(task, steps) };
    run.task_key =
        levels.iter().find_map(|level| id(field(level, &["instance_id", "task_id"]))).unwrap_or(run.task_key);
    run.attempt = row["trial"].as_u64().and_then(|trial| trial.try_into().ok());
    match levels.into_iter().find_map(verdict_in).transpose() {
        Ok(outcome) => run.outcome = outcome.unwrap_or_default(),
        Err(error) => parts.skip("label", ItemError::BadLabel(error)),
    }
    let mut read = DetailedRun { run, scores, ..DetailedRun::default() };
    read.details.usage = usage;
    if !has_expected && has_other_answer(&row, &read.run) {
        read.notes.push((NoteKind::UnreadGrade, OTHER_ANSWER.to_owned()));
    }
    if read.run.outcome.status != RunStatus::Unknown {
        read.scores.retain(|score| !score.meaning.is_grade());
    }
    let date = levels.into_iter().chain(&messages).map(|level| field(level, &DATES)).find(|date| !date.is_null());
    read.read_date(date.unwrap_or(&Value::Null));
    read.details.read_request(&Value::Array(messages));
    read.details.read_request(&row);
    let session = id(field(&row, &["session_id", "conversation_id", "id", "trace_id"]));
    parts.detailed(session.map(|id| format!("session {id}")).unwrap_or_default(), read);
    Ok(())
}

/// Whether the row has an answer that is no copy of the assistant's.
fn has_other_answer(row: &Value, run: &Run) -> bool {
    let answer = text_of(field(row, &SOLUTIONS));
    let last_message = run.steps.iter().rev().find_map(Step::words).unwrap_or_default();
    !last_message.contains(answer.trim())
}

/// The grades, the right answer and the corrections in a row and in its metadata.
fn scores_in(levels: &[&Value], lacks_answer: bool) -> Vec<Score> {
    let mut scores = Vec::new();
    // Of several right answers the last one counts, so the row's own fields come last.
    if lacks_answer && let Some(solution) = levels.iter().map(|level| field(level, &SOLUTIONS)).find(|it| !it.is_null())
    {
        scores.push(Score::new("field", "expected", solution.clone()));
    }
    for level in levels.iter().rev() {
        scores.extend(Score::in_record(level));
        // In a preference set it judges the answer, and in a classification set it is the right one.
        if let Some(label) = level.get("label") {
            scores.push(Score::new("field", "label", label.clone()));
        }
    }
    scores
}

/// Reads a conversation and reports the first message that it cannot read in full.
fn read(messages: &[Value], parts: &mut Parts, usage: &mut RunUsage) -> (String, Vec<Step>) {
    let mut chat = Chat::verbatim();
    let mut errors = messages.iter().zip(1..).filter_map(|(message, at)| Some((at, add(&mut chat, message).err()?)));
    if let Some((at, reason)) = errors.next() {
        match errors.count() {
            0 => parts.skip(format!("message {at}"), reason),
            more => parts.skip(format!("message {at} and {more} more"), reason),
        }
    }
    chat.finish_into(usage)
}

fn add(chat: &mut Chat, message: &Value) -> Parsed {
    let unmatched = chat.unmatched_results();
    chat.usage.note_time(field(message, &DATES));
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
        let session = self.0.of(&session.unwrap_or_default(), bytes.len(), parts);
        let details = session.details.get_or_insert_default();
        details.at_ms = details.at_ms.or_else(|| epoch_ms(field(&message, &DATES)));
        if session.chat.is_empty() && Role::of(&message) == Some(Role::System) {
            details.read_request(&json!([message]));
        }
        session.chat.is_verbatim = true;
        add(&mut session.chat, &message)
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts, "it holds no message of a user or an assistant");
    }
}
