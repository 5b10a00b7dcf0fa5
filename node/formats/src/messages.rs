//! Plain chat logs and training sets: rows that each hold a conversation, or a file that is one list of messages.

use super::{
    NoteKind, call_marks,
    chat::Role,
    details::DetailedRun,
    mini_swe_agent,
    outcomes::verdict_in,
    prelude::*,
    scores::{Meaning, Score},
    session::Sessions,
    timestamp::epoch_ms,
    usage::UsageByModel,
    value::brief,
};
use serde_json::json;

pub(super) const ROWS: Format = Format {
    name: "messages",
    shape: "{messages | conversations | contents, reward?, expected?} in OpenAI, Anthropic, Gemini, Bedrock or ShareGPT form, a run each",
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
    read_row(decode(bytes)?, Chat::verbatim(), file, parts)
}

/// Reads a row that was made from a framework's saved run. Such a run may be paused at a call that has no result yet.
pub(super) fn read_saved_run(row: Value, file: &str, parts: &mut Parts) -> Parsed {
    let mut chat = Chat::verbatim();
    chat.marks_unanswered = true;
    read_row(row, chat, file, parts)
}

fn read_row(mut row: Value, mut chat: Chat, file: &str, parts: &mut Parts) -> Parsed {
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
        read(&messages, &mut chat, parts)?;
        if chat.calls_and_results() == 0
            && let Some(name) = field_of_calls(&row)
        {
            return Err(ItemError::UnreadCall(format!("the field '{}'", brief(name))));
        }
        chat.finish_into(&mut usage)
    };
    let levels = [&row, &row["info"], &row["metadata"]];
    if usage.is_empty()
        && let Some(report) = levels.into_iter().flat_map(UsageByModel::reports_in).next()
    {
        usage.add_total(report, report["requests"].as_u64());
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
    let mut agent_names = levels.iter().map(|level| string(level, &["agent_name", "agentName"]));
    read.details.agent_name = agent_names.find(|name| !name.is_empty()).map(str::to_owned);
    for level in levels {
        read.read_environment(&level["environment"]);
    }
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

/// The field in which a row lists calls beside its messages, which does not show when they were made.
fn field_of_calls(row: &Value) -> Option<&str> {
    let found = row.as_object()?.iter().find(|(name, value)| value.is_array() && call_marks::holds_calls(name, value));
    found.map(|(name, _)| name.as_str())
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
///
/// An unread call is an error, because the run would seem to have succeeded without it.
fn read(messages: &[Value], chat: &mut Chat, parts: &mut Parts) -> Parsed {
    let mut errors = Vec::new();
    for (message, at) in messages.iter().zip(1_usize..) {
        match add(chat, message) {
            Ok(()) => {}
            Err(ItemError::UnreadCall(_)) => return Err(ItemError::UnreadCall(format!("message {at}"))),
            Err(reason) => errors.push((at, reason)),
        }
    }
    let mut errors = errors.into_iter();
    if let Some((at, reason)) = errors.next() {
        match errors.count() {
            0 => parts.skip(format!("message {at}"), reason),
            more => parts.skip(format!("message {at} and {more} more"), reason),
        }
    }
    Ok(())
}

fn add(chat: &mut Chat, message: &Value) -> Parsed {
    let unmatched = chat.unmatched_results();
    chat.usage.note_time(field(message, &DATES));
    let calls_and_results = chat.calls_and_results();
    let has_role = chat.message(message);
    let is_system = |message: &Value| Role::of(message) == Some(Role::System);
    if chat.calls_and_results() == calls_and_results && call_marks::has_call(message, is_system) {
        return Err(ItemError::UnreadCall("a message".to_owned()));
    }
    if !has_role {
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
        match add(&mut session.chat, &message) {
            Err(reason @ ItemError::UnreadCall(_)) => {
                session.refusal = Some(reason);
                Ok(())
            }
            other => other,
        }
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts, "it holds no message of a user or an assistant");
    }
}
