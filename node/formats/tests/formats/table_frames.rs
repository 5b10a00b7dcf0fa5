//! Data frames that were saved as one JSON object.

use folklore_formats::table::{CaseTable, Mapping};
use serde_json::json;

use super::table_cases::{assert_warns, cases, flags, try_cases};

const RECORDS: &str = r#"[{"question":"Cold kiln","answer":"heron"},{"question":"Wet, \"clay\"]","answer":7}]"#;

fn rows(table: &CaseTable) -> Vec<(&str, &str)> {
    table.cases.iter().map(|case| (case.task.as_str(), case.right_answer().unwrap())).collect()
}

#[track_caller]
fn assert_equals_records(table: &CaseTable) {
    let keys = |table: &CaseTable| table.cases.iter().map(|case| case.key).collect::<Vec<_>>();
    assert_eq!(rows(table), [("Cold kiln", "heron"), ("Wet, \"clay\"]", "7")]);
    assert_eq!(keys(table), keys(&cases(RECORDS)));
}

#[test]
fn the_layouts_of_pandas_give_the_same_cases_as_records() {
    for text in [
        r#"{"question":{"0":"Cold kiln","1":"Wet, \"clay\"]"},"answer":{"0":"heron","1":7}}"#,
        r#" { "question" : { "10" : "Cold kiln" , "2" : "Wet, \"clay\"]" }, "answer": { "10": "heron", "2": 7 } } "#,
        r#"{"columns":["question","answer"],"index":[0,1],"data":[["Cold kiln","heron"],["Wet, \"clay\"]",7]]}"#,
        r#"{"0":{"question":"Cold kiln","answer":"heron"},"1":{"question":"Wet, \"clay\"]","answer":7}}"#,
    ] {
        let table = cases(text);
        assert_equals_records(&table);
        assert!(table.warnings.is_empty(), "{text}: {:?}", table.warnings);
    }
}

#[test]
fn lists_of_one_length_are_split_with_a_warning_whose_remedy_works() {
    let text = r#"{"question":["Cold kiln","Wet, \"clay\"]"],"answer":["heron",7]}"#;
    let table = cases(text);
    assert_equals_records(&table);
    assert_warns(&table, "enclose it in [ and ]");

    let enclosed = cases(&format!("[{text}]"));
    assert_eq!(enclosed.cases.len(), 1);
    assert!(enclosed.warnings.is_empty(), "{:?}", enclosed.warnings);
    assert_eq!(cases(&format!("{text}\n{text}\n")).cases[0].task, enclosed.cases[0].task);
}

#[test]
fn uneven_columns_stay_one_row_with_a_warning() {
    for text in [
        r#"{"question":["a","b"],"answer":["x"]}"#,
        r#"{"id":1,"question":["a","b"],"answer":["x","y"]}"#,
        r#"{"question":{"0":"a","1":"b"},"answer":{"1":"y"}}"#,
    ] {
        let table = cases(text);
        assert_eq!(table.cases.len(), 1, "{text}");
        assert_warns(&table, "read as one row");
    }
}

#[test]
fn a_single_row_with_structured_fields_is_not_split() {
    for text in [
        r#"{"input":[{"role":"user","content":"a"}],"output":[{"role":"assistant","content":"x"}]}"#,
        r#"{"input":{"role":"user","content":"a"},"output":{"role":"assistant","content":"x"}}"#,
        r#"{"messages":[{"role":"user","content":"a"},{"role":"assistant","content":"x"}]}"#,
        r#"{"input":{"text":"a"},"output":{"text":"x"}}"#,
        r#"{"question":"a","answer":["x","y"]}"#,
        r#"{"question":"a","answer":"x","columns":["n"],"data":[[1],[2]]}"#,
        r#"{"train":[{"question":"a","answer":"x"}],"labels":["x"]}"#,
    ] {
        let table = cases(text);
        assert_eq!(table.cases.len(), 1, "{text}");
        assert!(!table.warnings.iter().any(|warning| warning.contains("enclose")), "{text}");
    }
}

#[test]
fn a_frame_with_a_named_index_is_refused_with_the_remedy() {
    for text in [
        r#"{"question":{"t1":"a","t2":"b"},"answer":{"t1":"x","t2":"y"}}"#,
        r#"{"t1":{"question":"a","answer":"x"},"t2":{"question":"b","answer":"y"}}"#,
    ] {
        let error = try_cases(text, &Mapping::default()).unwrap_err();
        assert!(error.contains("orient='records'"), "{error}");
    }
}

#[test]
fn a_short_row_of_the_split_layout_is_reported() {
    let text = r#"{"columns":[0,"desk"],"data":[["a"],["b","y"]]}"#;
    let table = try_cases(text, &flags(&["0"], "desk")).unwrap();
    assert_eq!(rows(&table), [("b", "y")]);
    assert_eq!(table.bad_rows[0].place, "item 1");

    let error = try_cases(r#"{"columns":["question","answer"],"data":[]}"#, &Mapping::default()).unwrap_err();
    assert!(error.contains("no rows"), "{error}");
}

#[test]
fn a_frame_may_exceed_the_limits_of_one_row() {
    let column = |text: &str| (0..3_000).map(|row| (row.to_string(), json!(format!("{text} {row}")))).collect();
    let [questions, answers]: [serde_json::Map<_, _>; 2] = [column(&"kiln ".repeat(100)), column("desk")];
    let frame = json!({"question": questions, "answer": answers});
    for text in [frame.to_string(), format!("{frame:#}")] {
        let table = cases(&text);
        assert_eq!(table.cases.len(), 3_000);
        assert!(rows(&table).iter().all(|(task, answer)| task.rsplit(' ').next() == answer.rsplit(' ').next()));
    }
}
