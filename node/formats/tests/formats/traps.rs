//! What misleads a reader in the real files, one test each; each first looks into the file itself that the trap is there.
//!
//! Two more have their tests elsewhere: runs that were handed in and failed all the same
//! (`submitting_is_no_success_without_a_label`), and reflections that repeat one another almost word for word (`merging.rs`).

use super::*;
use serde_json::Value;

fn text_of(data: &Path, file: &str) -> String {
    fs::read_to_string(data.join(file)).unwrap()
}

fn lines_of(data: &Path, file: &str) -> Vec<Value> {
    text_of(data, file).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn runs_of(data: &Path, file: &str) -> Vec<Run> {
    let (summary, runs, _) = read(&data.join(file));
    summary.unwrap_or_else(|error| panic!("{error}"));
    runs
}

#[test]
#[ignore = "needs the shared data set"]
fn a_state_that_is_a_text_and_one_that_is_an_object_are_both_read() {
    let data = required_data("");
    let issue = "install-1__marshmallow-code__marshmallow-1867.traj";
    let old = format!("swe-agent/xml_sys-env_window100__t-0.20__p-0.95__c-2.00__{issue}");
    for (file, is_text) in [(old, true), (format!("swe-agent/function_calling__{issue}"), false)] {
        let document: Value = serde_json::from_str(&text_of(&data, &file)).unwrap();
        let steps = document["trajectory"].as_array().unwrap();
        assert_eq!(steps[0]["state"].is_string(), is_text, "{file}");
        let runs = runs_of(&data, &file);
        assert!(runs.len() == 1 && runs[0].steps.len() >= steps.len(), "{file}: {} steps", runs[0].steps.len());
    }
}

#[test]
#[ignore = "needs the shared data set"]
fn a_label_called_is_corrected_counts_as_one_called_is_correct() {
    let data = required_data("");
    let text = text_of(&data, "who-and-when/Algorithm-Generated/100.json");
    assert!(text.contains("\"is_correct\": false"));
    // The other half of the collection, which is not here, has the other name.
    for text in [text.clone(), text.replace("\"is_correct\"", "\"is_corrected\"")] {
        let (summary, runs, _) = reading("100.json", text.as_bytes());
        assert_eq!((summary.unwrap().format, count(&runs, RunStatus::Failure)), ("who-and-when", 1));
    }
}

#[test]
#[ignore = "needs the shared data set"]
fn a_message_without_content_still_makes_its_tool_calls() {
    let data = required_data("");
    let file = "tau-bench/gpt-4o-airline.json";
    let rows: Vec<Value> = serde_json::from_str(&text_of(&data, file)).unwrap();
    let runs = runs_of(&data, file);
    assert_eq!(rows.len(), runs.len());
    let mut silent = 0;
    for (row, run) in rows.iter().zip(&runs) {
        for message in row["traj"].as_array().unwrap().iter().filter(|message| message["content"].is_null()) {
            for call in message["tool_calls"].as_array().into_iter().flatten() {
                let name = call["function"]["name"].as_str().unwrap();
                assert!(run.steps.iter().any(|step| step.action.starts_with(name)), "{}: {name}", run.source);
                silent += 1;
            }
        }
    }
    assert!(silent > 100, "{silent}");
}

#[test]
#[ignore = "needs the shared data set"]
fn a_plan_that_is_json_inside_a_text_becomes_its_steps() {
    let data = required_data("");
    let file = "lesson-banks/memento_case_bank.jsonl";
    assert!(lines_of(&data, file).iter().all(|row| row["plan"].as_str().is_some_and(|plan| plan.contains("\"id\""))));
    let lessons = out(&data.join(file), &ReadOptions::default()).lessons;
    assert!(!lessons.is_empty());
    for lesson in lessons {
        let content = &lesson.fields.content;
        assert!(content.starts_with("1. ") && !content.contains("\"id\""), "{content}");
    }
}

#[test]
#[ignore = "needs the shared data set"]
fn a_memory_without_a_trajectory_keeps_its_advice() {
    let data = required_data("");
    let file = "lesson-banks/skillrl_alfworld_memories.json";
    let rows: Vec<Value> = serde_json::from_str(&text_of(&data, file)).unwrap();
    let lessons = out(&data.join(file), &ReadOptions::default()).lessons;
    let without = rows.iter().filter(|row| row["content"]["refined_trajectory"].is_null());
    let mut advice = 0;
    for mistake in
        without.flat_map(|row| row["content"]["strategic_guidelines"]["mistakes_to_avoid"].as_array().unwrap())
    {
        let action = mistake["bad_action"].as_str().unwrap().trim();
        assert!(lessons.iter().any(|lesson| lesson.fields.content.contains(action)), "{action}");
        advice += 1;
    }
    assert!(advice > 20, "{advice}");
}

#[test]
#[ignore = "needs the shared data set"]
fn both_documents_of_a_file_that_has_two_are_read() {
    let data = required_data("");
    let file = "traces/otlp_test-traces.json";
    let text = text_of(&data, file);
    let documents: Vec<Value> =
        serde_json::Deserializer::from_str(&text).into_iter().collect::<Result<_, _>>().unwrap();
    assert_eq!(documents.len(), 2);
    // Neither has a model's span, and the reason names the trace of each.
    let skips = out(&data.join(file), &ReadOptions::default()).skips;
    for document in &documents {
        let trace = document.pointer("/resourceSpans/0/scopeSpans/0/spans/0/traceId").and_then(Value::as_str).unwrap();
        assert!(skips.iter().any(|(item, _)| item.contains(trace)), "{trace}: {skips:?}");
    }
}

#[test]
#[ignore = "needs the shared data set"]
fn a_trace_id_above_all_numbers_does_no_harm() {
    let data = required_data("");
    let file = "traces/any-agent_otel/LANGCHAIN_trace.json";
    let id = text_of(&data, file).split("\"trace_id\": ").nth(1).unwrap().split([',', '\n']).next().unwrap().to_owned();
    assert!(id.parse::<u64>().is_err() && id.parse::<u128>().is_ok(), "{id}");
    let runs = runs_of(&data, file);
    assert!(runs.len() == 1 && runs[0].steps.len() > 1, "{runs:?}");
}

#[test]
#[ignore = "needs the shared data set"]
fn the_running_rate_of_lats_is_not_taken_for_a_label() {
    let data = required_data("");
    let file = "lats/humaneval_gpt4_mcts.jsonl";
    let rows = lines_of(&data, file);
    let of = |label: Option<bool>| rows.iter().filter(|row| row["is_solved"].as_bool() == label).count();
    // It is 1 in rows without a label, and above a half in rows that failed.
    assert!(rows.iter().any(|row| row["is_solved"].is_null() && row["acc"] == 1.0));
    assert!(rows.iter().any(|row| row["is_solved"] == false && row["acc"].as_f64() > Some(0.5)));
    let runs = runs_of(&data, file);
    let judged = (count(&runs, RunStatus::Success), count(&runs, RunStatus::Failure), count(&runs, RunStatus::Unknown));
    assert_eq!(judged, (of(Some(true)), of(Some(false)), 0));
}

#[test]
#[ignore = "needs the shared data set"]
fn a_socratic_answer_gives_a_procedure_a_line_and_its_last_line_none() {
    let data = required_data("");
    let file = "procedural/gsm8k_test_socratic_1-660.jsonl";
    let rows = lines_of(&data, file);
    let answers = rows.iter().map(|row| row["answer"].as_str().unwrap());
    assert!(answers.clone().all(|answer| answer.lines().last().is_some_and(|line| line.starts_with("#### "))));
    let steps: usize = answers.map(|answer| answer.matches(" ** ").count()).sum();
    let read = out(&data.join(file), &ReadOptions::default());
    assert_eq!(read.lessons.len() + read.skips.len(), steps);
    for lesson in read.lessons {
        let (question, content) = (&lesson.fields.task, &lesson.fields.content);
        assert!(!question.contains("**") && !content.contains("**") && !content.contains("####"), "{content}");
    }
}
