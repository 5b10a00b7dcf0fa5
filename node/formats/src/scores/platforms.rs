//! Scores as Langfuse, LangSmith and MLflow write them.

use serde_json::Value;

use super::{Judge, Meaning, Score, is_blank};
use crate::{
    answers::{answer_text, sole_value},
    json::same_name,
    timestamp::epoch_ms,
    value::{list, text_of, unwrapped},
};

/// `{name, source, dataType, value, stringValue, comment, observationId}`, from the API or from a row of an export.
pub(crate) fn langfuse_score(record: &Value) -> Score {
    let data_type = text(record, &["dataType"]);
    let words = get(record, &["longStringValue", "stringValue"]);
    let value = get(record, &["value"]);
    let number = value.as_f64().or_else(|| value.as_str()?.parse().ok());
    let value = match (data_type.as_str(), number) {
        ("BOOLEAN", Some(number)) if words.is_null() => Value::from(number != 0.0),
        ("NUMERIC", _) => value,
        _ if !words.is_null() => words,
        // Without a score configuration, the number of every category is 0.
        ("CATEGORICAL", Some(_)) => "a category without a name".into(),
        ("CORRECTION" | "TEXT", Some(0.0)) => Value::Null,
        _ => value,
    };
    let mut score = Score::new("langfuse score", &text(record, &["name"]), value);
    match data_type.as_str() {
        "CORRECTION" => score.meaning = Meaning::Expected,
        "TEXT" if score.meaning == Meaning::Aspect => score.meaning = Meaning::Comment,
        _ => {}
    }
    score.judge = match text(record, &["source"]).as_str() {
        "ANNOTATION" => Judge::Person,
        "EVAL" => Judge::Model,
        _ => Judge::Program,
    };
    score.comment = text(record, &["comment"]);
    score.at_ms = epoch_ms(&get(record, &["timestamp", "createdAt"]));
    score.is_of_step = langfuse_observation(record).is_some();
    score
}

/// The id of the observation that a Langfuse score is about.
pub(crate) fn langfuse_observation(record: &Value) -> Option<String> {
    let subject = &record["subject"];
    let id = if subject["kind"] == "observation" { text(subject, &["id"]) } else { text(record, &["observationId"]) };
    Some(id).filter(|id| !id.is_empty())
}

/// `{key, score, value, comment, correction, feedback_source{type}}`: the score, and its correction if it has one.
pub(crate) fn langsmith_feedback(record: &Value) -> Vec<Score> {
    // The number of a category is only its position in a list.
    let category = Some(get(record, &["value"])).filter(Value::is_string);
    let value = category.unwrap_or_else(|| get(record, &["score", "value"]));
    let mut score = Score::new(LANGSMITH, &text(record, &["key"]), value);
    score.judge = match text(&unwrapped(&get(record, &["feedback_source"])), &["type"]).as_str() {
        "app" => Judge::Person,
        "model" | "auto_eval" => Judge::Model,
        _ => Judge::Program,
    };
    score.comment = text(record, &["comment"]);
    score.at_ms = epoch_ms(&get(record, &["created_at"]));
    let correction = unwrapped(&get(record, &["correction"]));
    if correction.is_null() || correction.as_object().is_some_and(|fields| fields.is_empty()) {
        return vec![score];
    }
    // A reviewer who overrules an evaluator corrects the score, and not the run's answer.
    if let Some(corrected) = correction.get("score") {
        return vec![Score { value: corrected.clone(), judge: Judge::Person, comment: String::new(), ..score }];
    }
    let meaning = if correction.is_string() { Meaning::Correction } else { Meaning::Expected };
    let value = sole_value(&correction).clone();
    let correction = Score { meaning, value, comment: String::new(), ..score.clone() };
    vec![score, correction]
}

const LANGSMITH: &str = "langsmith feedback";

/// A run's `feedback_stats`: `{KEY: {n, avg, min, max, stdev, values{CATEGORY: count}, comments[]}}`.
pub(crate) fn langsmith_stats(stats: &Value) -> Vec<Score> {
    let mut scores = Vec::new();
    for (key, stat) in stats.as_object().into_iter().flatten() {
        let comments: Vec<_> = list(&stat["comments"]).iter().map(text_of).filter(|text| !text.is_empty()).collect();
        let mut comment = comments.join("\n");
        for value in aggregated_values(stat) {
            scores.push(Score { comment: std::mem::take(&mut comment), ..Score::new(LANGSMITH, key, value) });
        }
    }
    scores
}

/// The different values that an aggregate stands for. The mean of a pass and a failure is no partial success.
fn aggregated_values(stat: &Value) -> Vec<Value> {
    if !stat.is_object() {
        return vec![stat.clone()];
    }
    if let Some(categories) = stat["values"].as_object().filter(|categories| !categories.is_empty()) {
        return categories.keys().map(|category| Value::from(category.as_str())).collect();
    }
    if stat["min"].is_number() && stat["max"].is_number() && stat["min"] != stat["max"] {
        return vec![stat["min"].clone(), stat["max"].clone()];
    }
    let is_fraction = stat["avg"].as_f64().is_some_and(|mean| mean > 0.0 && mean < 1.0);
    let is_unanimous = stat["n"].as_u64().is_none_or(|n| n <= 1) || stat["stdev"] == 0.0 || stat["min"].is_number();
    if is_fraction && !is_unanimous { vec![0.into(), 1.into()] } else { vec![stat["avg"].clone()] }
}

/// `{assessment_name, source{source_type}, feedback{value} | expectation{value}, rationale, valid}`. `None` if it
/// was overridden.
pub(crate) fn mlflow_assessment(record: &Value) -> Option<Score> {
    if record["valid"] == false {
        return None;
    }
    let name = text(record, &["assessment_name", "name"]);
    let mut score = Score::new("mlflow assessment", &name, record["feedback"]["value"].clone());
    let expectation = &record["expectation"];
    if expectation.is_object() {
        let serialized = unwrapped(&expectation["serialized_value"]["value"]);
        score.value = expectation.get("value").cloned().unwrap_or(serialized);
        // Facts and guidelines say what a right answer has, and are no answer themselves.
        if score.meaning != Meaning::Expected {
            score.meaning = Meaning::Remark;
            score.value = format!("{name}: {}", answer_text(&score.value)).into();
        }
    }
    score.judge = match text(&record["source"], &["source_type"]).as_str() {
        "HUMAN" => Judge::Person,
        "LLM_JUDGE" | "AI_JUDGE" => Judge::Model,
        _ => Judge::Program,
    };
    score.comment = text(record, &["rationale"]);
    score.at_ms = epoch_ms(&get(record, &["last_update_time", "create_time", "create_time_ms"]));
    Some(score)
}

/// The run that a row of an export of scores is about, and its scores. `None` for a row of any other table.
pub(crate) fn exported_row(row: &Value) -> Option<(String, Vec<Score>)> {
    let names: Vec<&str> = row.as_object()?.keys().map(String::as_str).collect();
    if !is_export(&names) {
        return None;
    }
    let ids = [
        text(row, &["trace_id", "run_id"]),
        text(&row["subject"], &["trace_id", "id"]),
        text(row, &["session_id", "dataset_run_id", "id"]),
    ];
    let id = ids.into_iter().find(|id| !id.is_empty())?;
    if text(row, &["key"]).is_empty() {
        return Some((id, vec![langfuse_score(row)]));
    }
    let mut scores = langsmith_feedback(row);
    let run = text(row, &["run_id"]);
    for score in &mut scores {
        score.is_of_step = !run.is_empty() && run != id;
    }
    Some((id, scores))
}

/// Whether a table with these columns has a row for each score, as Langfuse and LangSmith export them.
pub(crate) fn is_export(columns: &[&str]) -> bool {
    let has = |names: &[&str]| names.iter().any(|name| columns.iter().any(|column| same_name(column, name)));
    let is_langfuse = has(&["name"]) && has(&["value", "stringValue"]) && has(&["traceId", "dataType"]);
    let is_langsmith = has(&["key"]) && has(&["score", "value"]) && has(&["run_id"]);
    is_langfuse || is_langsmith
}

/// The first of these fields that is not blank, in any letter case. Exports may quote a cell's text once more.
fn get(record: &Value, names: &[&str]) -> Value {
    let Some(fields) = record.as_object() else { return Value::Null };
    let named = names.iter().flat_map(|name| fields.iter().filter(move |(key, _)| same_name(key, name)));
    let mut values = named.map(|(_, value)| match value.as_str() {
        Some(text) if text.starts_with('"') => serde_json::from_str(text).unwrap_or_else(|_| value.clone()),
        _ => value.clone(),
    });
    values.find(|value| !is_blank(value)).unwrap_or_default()
}

fn text(record: &Value, names: &[&str]) -> String {
    text_of(&get(record, names)).trim().to_owned()
}
