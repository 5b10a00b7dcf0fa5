//! The grades, right answers, dates and prompts of tracing platforms' exports.

use folklore_store::run::RunStatus::{Failure, Partial, Success, Unknown};
use serde_json::{Value, json};

use super::grades::{JUNE_MS, import, prompt, with};

const JUNE: &str = "2026-06-01T10:00:00Z";

fn tool() -> Value {
    json!({"type": "function", "function": {"name": "look_up"}})
}

fn langfuse(id: &str, scores: Value) -> Value {
    json!({"id": id, "projectId": "p", "timestamp": JUNE, "scores": scores, "observations": [
        {"id": "search", "type": "SPAN", "parentObservationId": "root", "startTime": JUNE},
        {"id": "call", "type": "GENERATION", "startTime": JUNE, "input": {"messages": prompt(), "tools": [tool()]},
            "output": {"role": "assistant", "content": "replace"}}]})
}

fn score(name: &str, source: &str, value: Value) -> Value {
    let typed = match value {
        Value::String(category) => json!({"dataType": "CATEGORICAL", "value": 0, "stringValue": category}),
        Value::Bool(is_true) => json!({"dataType": "BOOLEAN", "value": u8::from(is_true)}),
        number => json!({"dataType": "NUMERIC", "value": number}),
    };
    with(typed, json!({"name": name, "source": source}))
}

fn langsmith(fields: Value) -> Value {
    let call = json!({"run_type": "llm", "dotted_order": "1.1", "inputs": {"messages": [prompt()]},
        "outputs": {"generations": [[{"text": "replace"}]]}, "extra": {"invocation_params": {"tools": [tool()]}}});
    let root = json!({"id": "t", "trace_id": "t", "run_type": "chain", "dotted_order": "1", "child_runs": [call],
        "start_time": "2026-06-01T10:00:00.000000", "inputs": {}, "outputs": {"decision": "replace", "tokens": 7}});
    with(root, fields)
}

fn mlflow(assessments: Value) -> Value {
    let reply = json!({"choices": [{"message": {"role": "assistant", "content": "replace"}}]});
    json!({"info": {"trace_id": "t", "request_time": JUNE, "assessments": assessments}, "data": {"spans": [
        {"name": "chat", "span_id": "AAAAAAAAAAE=", "parent_span_id": null, "start_time_unix_nano": 1, "attributes": {
            "mlflow.spanType": "\"CHAT_MODEL\"", "mlflow.spanInputs": json!({"messages": prompt()}).to_string(),
            "mlflow.spanOutputs": reply.to_string(), "mlflow.chat.tools": json!([tool()]).to_string()}}]}})
}

fn otlp(evaluation: Value) -> Value {
    let attributes = |fields: Value| -> Vec<Value> {
        let fields = fields.as_object().unwrap().iter();
        fields.map(|(key, text)| json!({"key": key, "value": {"stringValue": text}})).collect()
    };
    let call = attributes(json!({"gen_ai.input.messages": prompt().to_string(),
        "gen_ai.output.messages": r#"[{"role": "assistant", "content": "replace"}]"#,
        "gen_ai.tool.definitions": json!([tool()]).to_string()}));
    json!({"resourceSpans": [{"scopeSpans": [{"spans": [{"traceId": "t", "spanId": "1", "attributes": call,
        "startTimeUnixNano": (JUNE_MS * 1_000_000).to_string(),
        "events": [{"name": "gen_ai.evaluation.result", "attributes": attributes(evaluation)}]}]}]}]})
}

#[test]
fn every_platforms_trace_has_its_id_date_prompt_and_tools() {
    for trace in [langfuse("t", json!([])), langsmith(json!({})), mlflow(json!([])), otlp(json!({}))] {
        let read = import(std::slice::from_ref(&trace), "trace_id,success,expected\nt,false,voucher\n");
        let details = &read.details[0];
        assert_eq!((read.statuses(), read.expected()), (vec![Failure], vec![Some("voucher")]), "{trace}");
        assert_eq!((details.system_prompt.as_deref(), details.at_ms), (Some("You decide claims."), Some(JUNE_MS)));
        assert_eq!(details.tools, [r#"{"name":"look_up"}"#], "{trace}");
        assert_eq!((read.runs[0].task.as_str(), read.notes.as_str()), ("A kettle, 85 days old.", ""));
    }
}

#[test]
fn langfuse_observations_are_read_in_time_order_in_either_spelling() {
    let spellings = [("startTime", "statusMessage"), ("start_time", "status_message")];
    let times = [
        ["2026-06-01 10:00:00+00:00", "2026-06-01 10:00:01.500000+00:00", "2026-06-01 10:00:02+00:00"],
        ["2026-06-01T10:00:00.000100Z", "2026-06-01T10:00:00.000200Z", "2026-06-01T10:00:00.000300Z"],
        // These do not sort as texts.
        ["2026-06-01T10:00:00Z", "2026-06-01T10:00:00.500Z", "2026-06-01T09:00:02-01:00"],
    ];
    for (start, status) in spellings {
        for [first, second, third] in times {
            let trace = json!({"id": "t", "projectId": "p", "observations": [
                {"type": "GENERATION", start: third, "input": [{"role": "user", "content": "Now decide."}],
                    "output": {"role": "assistant", "content": "repair"}},
                {"type": "GENERATION", start: first, "input": prompt()},
                {"type": "TOOL", start: second, "name": "look_up", "input": {"part": "kettle"},
                    "level": "ERROR", status: "no such part"}]});
            let read = import(std::slice::from_ref(&trace), "");
            let run = &read.runs[0];
            let actions: Vec<_> = run.steps.iter().map(|step| step.action.as_str()).collect();
            assert_eq!(run.task, "A kettle, 85 days old.", "{trace}");
            // The empty reply holds the second message of the user.
            assert_eq!(actions, [r#"look_up {"part":"kettle"}"#, "respond:", "respond: repair"], "{trace}");
            assert!(run.steps[0].observation.contains("no such part"), "{trace}");
        }
    }
}

#[test]
fn langfuse_scores_of_every_type_grade_a_trace() {
    for (name, source, value, status) in [
        ("correctness", "API", json!("correct"), Success),
        ("correctness", "API", json!("Partially correct"), Partial),
        ("review", "ANNOTATION", json!("incorrect"), Failure),
        ("Success", "ANNOTATION", json!(true), Success),
        ("is_wrong", "ANNOTATION", json!(true), Failure),
        ("accuracy", "API", json!(0), Failure),
        ("user-feedback", "API", json!(1), Success),
        ("user-feedback", "API", json!(-1), Failure),
        ("answerCorrectness", "EVAL", json!(0.5), Partial),
    ] {
        let read = import(&[langfuse("t", json!([score(name, source, value)]))], "");
        assert_eq!((read.statuses(), read.notes.as_str()), (vec![status], ""), "{name}");
    }
}

#[test]
fn a_score_that_is_not_understood_gives_a_note_and_no_outcome() {
    for (scores, says) in [
        (json!([score("correctness", "API", json!(4))]), "'correctness' has an unknown scale"),
        (json!([score("rating", "API", json!(1))]), "'rating' has an unknown scale"),
        (json!([score("correctness", "API", json!("gold"))]), "'correctness' has a value that is no pass"),
        (json!([score("hallucination", "EVAL", json!(1))]), "'hallucination' does not say"),
        (json!([score("format_correct", "API", json!(true))]), "'format_correct' does not say"),
        (json!([score("accuracy", "API", json!(1)), score("passed", "API", json!(false))]), "'passed' conflict"),
        (json!([score("rating", "API", json!(2)), score("correct", "EVAL", json!(true))]), "'rating'"),
        (json!(["id-of-a-score"]), "only the ids of its scores"),
    ] {
        let read = import(&[langfuse("t", scores)], "");
        assert_eq!(read.statuses(), [Unknown], "{says}");
        assert!(read.notes.contains(says) && read.notes.contains("--outcomes"), "{}", read.notes);
    }
}

#[test]
fn one_of_five_is_no_pass_even_if_it_comes_first() {
    let traces = [1, 5].map(|mark| langfuse("t", json!([score("accuracy", "API", json!(mark))])));
    assert_eq!(import(&traces, "").statuses(), [Unknown; 2]);
}

#[test]
fn a_person_outranks_a_judge_and_a_trace_its_steps() {
    let wrong = with(score("correct", "ANNOTATION", json!(false)), json!({"comment": "Too old."}));
    let of_step = with(score("correct", "ANNOTATION", json!(true)), json!({"observationId": "search"}));
    let read = import(&[langfuse("t", json!([score("correct", "EVAL", json!(true)), of_step, wrong]))], "");
    assert_eq!((read.statuses(), read.runs[0].outcome.reason.as_deref()), (vec![Failure], Some("Too old.")));
}

#[test]
fn a_langfuse_correction_is_the_right_answer_unless_it_is_one_steps() {
    let corrected = |observation: Value| {
        let correction = json!({"name": "output", "dataType": "CORRECTION", "value": 0, "stringValue": "voucher"});
        langfuse("t", json!([with(correction, json!({"observationId": observation}))]))
    };
    let read = import(&[corrected(json!(null)), corrected(json!("call")), corrected(json!("search"))], "");
    assert_eq!(read.statuses(), [Failure, Failure, Unknown]);
    assert_eq!(read.expected(), [Some("voucher"), Some("voucher"), None]);
    assert!(read.details[2].corrections[0].ends_with("voucher"));
}

#[test]
fn an_export_of_scores_is_a_label_table() {
    let traces = ["a", "b", "c"].map(|id| langfuse(id, json!([])));
    let csv = "id,traceId,sessionId,name,source,dataType,value,stringValue,comment\n\
               1,a,s,correctness,API,CATEGORICAL,0,correct,\n2,a,s,toxicity,EVAL,NUMERIC,0,,\n\
               3,b,s,correctness,API,BOOLEAN,0,False,Too old.\n4,b,s,output,ANNOTATION,CORRECTION,0,voucher,\n\
               5,c,s,stars,API,NUMERIC,1,,\n";
    let page = json!({"meta": {"page": 1}, "data": [
        with(score("correctness", "API", json!("correct")), json!({"id": "1", "traceId": "a"})),
        {"id": "2", "traceId": "b", "name": "correct", "value": false, "dataType": "BOOLEAN", "comment": "Too old."},
        {"id": "3", "subject": {"kind": "trace", "id": "b"}, "name": "output", "dataType": "CORRECTION", "value": "voucher"},
        with(score("stars", "API", json!(1)), json!({"id": "4", "traceId": "c"}))]});
    let feedback = json!([
        {"id": "1", "session_id": "s", "run_id": "a", "key": "correctness", "score": 1},
        {"id": "2", "session_id": "s", "run_id": "b", "key": "correctness", "score": 0, "comment": "Too old.",
            "correction": {"output": "voucher"}},
        {"id": "3", "session_id": "s", "run_id": "c", "key": "stars", "score": 1}]);
    for labels in [csv, &page.to_string(), &feedback.to_string()] {
        let read = import(&traces, labels);
        assert_eq!(
            (read.statuses(), read.expected()),
            (vec![Success, Failure, Unknown], vec![None, Some("voucher"), None])
        );
        assert_eq!(read.runs[1].outcome.reason.as_deref(), Some("Too old."));
        assert!(read.notes.contains("'stars'") && !read.notes.contains("toxicity"), "{}", read.notes);
    }
}

#[test]
fn langsmith_feedback_and_reference_outputs_grade_a_trace() {
    for (fields, status) in [
        (json!({"feedback_stats": {"correctness": {"n": 1, "avg": 0.0, "values": {}}}}), Failure),
        (json!({"feedback_stats": {"correctness": {"n": 1, "avg": 0.0, "values": {"CORRECT": 1}}}}), Success),
        (json!({"feedback_stats": {"user_score": {"n": 2, "avg": 1.0}}}), Success),
        (json!({"feedback_stats": {"correctness": {"n": 2, "avg": 0.5, "stdev": 0.5}}}), Unknown),
        (json!({"feedback": [{"key": "correctness", "score": 1, "correction": {"score": 0}}]}), Failure),
        (json!({"reference_outputs": {"decision": "replace"}}), Success),
        (json!({"reference_example": {"outputs": {"decision": "voucher"}}}), Failure),
        (json!({"reference_example_id": "e"}), Unknown),
    ] {
        let read = import(&[langsmith(fields.clone())], "");
        assert_eq!((read.statuses(), read.notes.is_empty()), (vec![status], status != Unknown), "{fields}");
    }
    assert_eq!(
        import(&[langsmith(json!({"reference_outputs": {"decision": "voucher"}}))], "").expected(),
        [Some("voucher")]
    );
}

#[test]
fn mlflow_assessments_grade_a_trace_unless_they_were_overridden() {
    let trace = mlflow(json!([
        {"assessment_name": "correctness", "source": {"source_type": "HUMAN"}, "feedback": {"value": "yes"}, "valid": false},
        {"assessment_name": "correctness", "source": {"source_type": "LLM_JUDGE"}, "feedback": {"value": "no"},
            "rationale": "Too old."},
        {"assessment_name": "expected_response", "span_id": "0000000000000001", "expectation": {"value": "voucher"}},
        {"assessment_name": "expected_facts", "expectation": {"serialized_value": {"value": "[\"60 days\"]"}}}]));
    let read = import(&[trace], "");
    assert_eq!((read.statuses(), read.expected()), (vec![Failure], vec![Some("voucher")]));
    assert_eq!(read.runs[0].outcome.reason.as_deref(), Some("Too old."));
    assert_eq!(read.details[0].corrections, [r#"expected_facts: ["60 days"]"#]);
}

#[test]
fn an_evaluation_gives_its_right_answer_or_a_note() {
    let read = import(&[otlp(json!({"gen_ai.evaluation.score.label": "fail", "folklore.expected": "voucher"}))], "");
    assert_eq!((read.statuses(), read.expected()), (vec![Failure], vec![Some("voucher")]));
    let read = import(&[otlp(json!({"gen_ai.evaluation.name": "quality", "gen_ai.evaluation.score.value": "3"}))], "");
    assert!(read.statuses() == [Unknown] && read.notes.contains("'quality' has no label"), "{}", read.notes);
}
