//! Tables of past cases: their shapes, columns, grades and dates.

use folklore_formats::table::{self, CaseTable, Mapping, is_comparable_answer, is_same_answer};
use folklore_store::run::RunStatus::{Failure, Partial, Success, Unknown};

use super::*;

const JANUARY_15: u64 = 1_705_276_800_000;
const DAY_MS: u64 = 86_400_000;

pub(super) fn try_cases(bytes: impl AsRef<[u8]>, mapping: &Mapping) -> Result<CaseTable, String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("table");
    fs::write(&path, bytes).unwrap();
    table::read_cases(&path, mapping).map_err(|error| error.to_string())
}

pub(super) fn cases(text: &str) -> CaseTable {
    try_cases(text, &Mapping::default()).unwrap()
}

pub(super) fn flags(input: &[&str], expected: &str) -> Mapping {
    Mapping::new(input.iter().map(ToString::to_string).collect(), Some(expected.to_owned()), None)
}

fn dated(date: &str) -> Mapping {
    Mapping::new(Vec::new(), None, Some(date.to_owned()))
}

fn statuses(table: &CaseTable) -> Vec<RunStatus> {
    table.cases.iter().map(|case| case.status).collect()
}

fn examples(table: &CaseTable) -> Vec<String> {
    table.to_examples().solved.into_iter().map(|row| row.answer).collect()
}

#[track_caller]
pub(super) fn assert_warns(table: &CaseTable, words: &str) {
    assert!(table.warnings.iter().any(|warning| warning.contains(words)), "{:?}", table.warnings);
}

#[test]
fn right_answers_are_found_in_every_usual_shape() {
    for text in [
        "query,ground_truth\n\"Cold kiln\", \"heron\"\n",
        "input_letter,output_desk\nCold kiln,heron\n",
        "inputs.letter,reference_outputs.desk\nCold kiln,heron\n",
        "ticket_id,body,label\nT1,Cold kiln,heron\n",
        "text,label,__expected\nCold kiln,heron,contains:her\n",
        "letter,__expected,__description\nCold kiln,equals:heron,first\n",
        r#"{"context":"Cold kiln","target":"heron"}"#,
        r#"{"input":"Cold kiln","ideal":["heron"]}"#,
        "input,output\n\"\"\"Cold kiln\"\"\",\"\"\"heron\"\"\"\n",
        r#"[{"fields":{"input":"Cold kiln"},"answer":"heron"}]"#,
        r#"[{"trace_id":"7","inputs":{"letter":"Cold kiln"},"outputs":{"desk":"heron"}}]"#,
        r#"{"item":{"id":"1","letter":"Cold kiln","correct_desk":"heron"}}"#,
        r#"{"record":{"text":"Cold kiln","label":"heron"}}"#,
        r#"{"name":"desks","owners":[{"name":"Anna"}],"data":{"examples":[{"input":"Cold kiln","expected":"heron"}]}}"#,
        r#"[{"vars":{"letter":"Cold kiln"},"assert":[{"type":"equals","value":"heron"}]}]"#,
        r#"{"messages":[{"role":"user","content":"Cold kiln"}],"reference_answer":"heron"}"#,
    ] {
        let table = cases(text);
        let case = &table.cases[0];
        assert_eq!(
            (&*case.task, case.expected.as_deref(), &case.answer),
            ("Cold kiln", Some("heron"), &None),
            "{text}"
        );
        assert_eq!(table.warnings, [""; 0], "{text}");
    }
}

#[test]
fn a_wide_row_becomes_one_object_without_its_id_date_and_grade() {
    let table =
        cases("id,Date,Item,customer_id,status,answer,passed\n1,2024-01-15,\"12\"\" pot\",007,rejected,refund,yes\n");
    assert_eq!(table.cases[0].task, r#"{"Item":"12\" pot","customer_id":"007","status":"rejected"}"#);
    assert_eq!((table.cases[0].status, table.cases[0].at_ms), (Success, Some(JANUARY_15)));

    let table = cases("{\"price\": 1.50, \"buyer\": {\"town\": \"K\\u00f6ln\", \"age\": 7}, \"expected\": \"refund\"}");
    assert_eq!(table.cases[0].task, r#"{"price":1.50,"buyer":{"town":"Köln","age":7}}"#);
}

#[test]
fn other_inputs_beside_a_named_task_are_kept_or_reported() {
    let wide = cases("price,message,reason,expected\n20,Cold kiln,broken,refund\n");
    assert_eq!(wide.cases[0].task, r#"{"price":"20","message":"Cold kiln","reason":"broken"}"#);

    let narrow = cases("context,question,answer\nKilns are ours.,Whose kiln?,ours\n");
    assert_eq!(narrow.cases[0].task, "Whose kiln?");
    assert_warns(&narrow, "--input 'context,question'");
}

#[test]
fn flags_name_columns_in_any_spelling() {
    let text = "Claims,2024\nItem,\"Price, net\",Category,Final Decision\nkettle,20,kitchen,refund\n";
    let error = try_cases(text, &Mapping::default()).unwrap_err();
    assert!(error.contains("'Final Decision'") && error.contains("--expected"), "{error}");

    let table = try_cases(text, &flags(&["price, net", "category,ITEM"], "final_decision")).unwrap();
    assert_eq!(table.cases[0].task, r#"{"Item":"kettle","Price, net":"20","Category":"kitchen"}"#);
    assert_eq!(examples(&table), ["refund"]);

    let nested = try_cases(r#"{"a":{"x":1,"y":2},"b":{"y":3}}"#, &flags(&["x"], "b.y")).unwrap();
    assert_eq!((&*nested.cases[0].task, examples(&nested)), ("1", vec!["3".to_owned()]));
    for (mapping, remedy) in [
        (flags(&["colour"], "Category"), "--input names 'colour', but its columns are 'Item'"),
        (flags(&["Category"], "Category"), "both --input and --expected"),
    ] {
        assert!(try_cases(text, &mapping).unwrap_err().contains(remedy), "{remedy}");
    }
}

#[test]
fn an_answer_is_graded_as_stated_or_by_comparison() {
    let table = cases(
        "input,answer,expected,grade,comment\na,Heron.,heron,,\nb,otter,heron,,\nc,otter,heron,pass,close enough\n\
         d,We will send you a new kiln.,A new kiln is on its way.,,\ne,otter,,0.5,\nf,otter,,,\n",
    );
    assert_eq!(statuses(&table), [Success, Failure, Success, Unknown, Partial]);
    assert_eq!(table.cases[2].reason.as_deref(), Some("close enough"));
    assert_eq!(table.ungraded, ["line 7"]);
    assert_eq!(statuses(&cases("item,price,agent_desk,correct_desk\npot,2,otter,heron\n")), [Failure]);
    assert_eq!(statuses(&cases("input,output,expected,status\na,otter,heron,success\n")), [Failure]);
}

#[test]
fn a_wrong_answer_never_becomes_an_example() {
    for (name, good, bad) in [
        ("accuracy", "[1]", "[0]"),
        ("user-feedback", "[1]", "[0,0]"),
        ("right_desk", r#"["correct"]"#, r#"["incorrect"]"#),
        ("toxicity", "[0]", "[1]"),
        ("faithfulness", "1.0", "0.0"),
        ("scores", "1", "0"),
        ("scores", r#"{"Factuality":1,"brevity":0,"latency":31}"#, r#"{"Factuality":0,"brevity":1}"#),
        ("scores", r#"[{"name":"check","value":0,"stringValue":"correct"}]"#, r#"[{"name":"check","value":0}]"#),
        ("feedback_stats", r#"{"correctness":{"n":1,"avg":1}}"#, r#"{"correctness":{"n":1,"avg":0}}"#),
        ("correction", "null", r#""Kilns go to heron.""#),
    ] {
        let row =
            |answer: &str, score: &str| format!(r#"{{"input":"{answer}?","output":"{answer}","{name}":{score}}}"#);
        let table = cases(&format!("{}\n{}\n", row("heron", good), row("otter", bad)));
        assert_eq!(examples(&table), ["heron"], "{name}: {bad}");
    }
}

#[test]
fn scores_on_an_unknown_scale_grade_nothing() {
    let table = cases("id,timestamp,input,output,tone\n1,2024-01-15,a,heron,[5]\n2,2024-01-16,b,otter,[1]\n");
    assert_eq!(table.ungraded.len(), 2);
    assert_warns(&table, "'tone'");

    let table = cases("input,output,expected,rating\na,heron,heron,5\nb,otter,heron,1\n");
    assert_eq!(statuses(&table), [Success, Failure]);
    assert_warns(&table, "'rating'");
}

#[test]
fn a_reference_is_the_right_answer_unless_it_cites_a_source() {
    let ragas = cases("user_input,retrieved_contexts,response,reference,faithfulness\na,[],otter,heron,1.0\n");
    assert_eq!((statuses(&ragas), examples(&ragas)), (vec![Failure], vec!["heron".to_owned()]));

    let faq = cases("question,answer,reference\na,heron,Handbook\n");
    assert_eq!(examples(&faq), ["heron"]);
    assert_warns(&faq, "--expected 'reference'");
}

#[test]
fn an_assertion_is_no_answer_unless_the_user_says_so() {
    let text = "letter,__expected\na,contains:heron\nb,llm-rubric: is polite\nc,is-json\n";
    assert!(try_cases(text, &Mapping::default()).unwrap_err().contains("--expected '__expected'"));
    let table = try_cases(text, &flags(&[], "__expected")).unwrap();
    assert_eq!(examples(&table), ["heron"]);
    assert_eq!(table.ungraded, ["line 3", "line 4"]);
}

#[test]
fn an_evaluations_results_keep_their_grades_and_reasons() {
    let row = r#"{"prompt":{"raw":"Route: kiln","label":"Route: {{x}}"},"vars":{"x":"kiln"},"response":{"output":"otter"},
        "success":false,"score":0,"gradingResult":{"pass":false,"reason":"Wrong desk"}}"#;
    let view = r#"{"outputs":[{"text":"otter"}],"test":{"vars":{"query":"kiln"}}}"#;
    let views = [view; 9].join(",");
    let table = cases(&format!(r#"{{"results":{{"results":[{row}],"table":{{"body":[{views}]}}}}}}"#));
    let case = &table.cases[0];
    assert_eq!((&*case.task, case.answer.as_deref(), case.status), ("Route: kiln", Some("otter"), Failure));
    assert_eq!(case.reason.as_deref(), Some("Wrong desk"));
}

#[test]
fn a_chat_keeps_its_system_prompt() {
    let chat =
        r#"[{"role":"system","content":"Route."},{"role":"user","content":"a"},{"role":"assistant","content":"b"}]"#;
    for text in [format!(r#"{{"messages":{chat}}}"#), format!("id,messages\n1,\"{}\"\n", chat.replace('"', "\"\""))] {
        let case = cases(&text).cases.remove(0);
        assert_eq!((&*case.task, case.expected.as_deref()), ("a", Some("b")));
        assert_eq!(case.system_prompt.as_deref(), Some("Route."));
    }
}

#[test]
fn a_key_survives_regrading_reordering_and_other_flags() {
    let keys = |table: CaseTable| table.cases.iter().map(|case| case.key).collect::<Vec<_>>();
    let first = keys(cases("item,price,expected\npot,2,refund\npot,2,refund\nkiln,9,repair\n"));
    assert_ne!(first[0], first[1]);

    let text = "Item,PRICE,answer,grade,Expected,comment\nkiln,9,a,fail,voucher,no\npot,2,b,pass,,\npot,2,c,pass,,\n";
    let second = keys(try_cases(text, &flags(&["item"], "expected")).unwrap());
    assert_eq!(second, [first[2], first[0], first[1]]);
    assert_eq!(keys(cases(r#"{"item":"kiln","price":9,"expected":"x"}"#)), [first[2]]);
}

#[test]
fn dates_are_read_in_every_usual_spelling() {
    for (date, after_midnight_ms) in [
        ("2024-01-15", 0),
        ("2024-01-15T01:00:00.25+01:00", 250),
        ("2024-01-15 00:00:01 UTC", 1000),
        ("1705276800", 0),
        ("1705276800007", 7),
        ("45306.5", DAY_MS / 2),
        ("20240115", 0),
        ("15-Jan-24", 0),
        ("January 15th, 2024 12:00 PM", DAY_MS / 2),
        ("Mon, 15 Jan 2024 00:00:00 GMT", 0),
        ("15.01.2024", 0),
        ("1/15/24 12:00 am", 0),
        ("2024年1月15日", 0),
    ] {
        let table = cases(&format!("Paid Date,input,expected\n\"{date}\",a,b\n"));
        assert_eq!(table.cases[0].at_ms, Some(JANUARY_15 + after_midnight_ms), "{date}");
    }
}

#[test]
fn the_whole_column_decides_the_order_of_day_and_month() {
    let first_date = |table: CaseTable| table.cases[0].at_ms;
    let february_1 = Some(JANUARY_15 + 17 * DAY_MS);
    let wide = "date,item,price,expected\n01/02/2024,a,1,b\n";
    assert_eq!(first_date(cases(&format!("{wide}13/02/2024,c,2,d\n"))), february_1);
    for text in [wide.to_owned(), format!("{wide}13/02/2024,c,2,d\n02/13/2024,e,3,f\n")] {
        assert!(try_cases(text, &Mapping::default()).unwrap_err().contains("--date 'date:dmy'"));
    }
    assert_eq!(first_date(try_cases(wide, &dated("Date:dmy")).unwrap()), february_1);
    assert_eq!(first_date(try_cases(wide, &dated("date:mdy")).unwrap()), Some(JANUARY_15 - 13 * DAY_MS));
    assert_eq!(first_date(try_cases(wide, &dated("none")).unwrap()), None);

    let read_by_earlier_releases = cases("date,input,expected\n01/02/2024,a,b\n");
    assert_warns(&read_by_earlier_releases, "--date 'date:mdy'");
    assert_eq!(first_date(read_by_earlier_releases), None);
}

#[test]
fn unreadable_and_competing_dates_are_reported() {
    let table = cases("date,input,expected\n2024-01-15,a,b\n2024-02-30,c,d\n2024-01-16,e,f\n");
    assert_eq!(table.cases[1].at_ms, None);
    assert_warns(&table, "line 3 has '2024-02-30'");
    for text in
        ["order_date,ship_date,input,expected\n2024-01-15,2024-01-16,a,b\n", "paid_date,input,expected\n00:00:00,a,b\n"]
    {
        let table = cases(text);
        assert_eq!(table.cases[0].at_ms, None);
        assert_warns(&table, "--date");
    }
    let facts = cases("date_of_birth,response_time,expected\n1990-01-15,45306,b\n");
    assert_eq!((facts.cases[0].at_ms, facts.warnings.len()), (None, 0));
}

#[test]
fn only_a_column_that_gives_the_answer_away_is_reported() {
    let mut text = "supplier,invoice,code,memo,menu,expected\n".to_owned();
    for row in 0..300 {
        let supplier = row % 30;
        let desk = if row % 11 == 0 { row % 7 % 3 } else { supplier % 3 };
        let name = ["heron", "otter", "mole"][desk];
        text.push_str(&format!("S{supplier},N{row},K{desk},Booked {row} to {name},heron or otter or mole,{name}\n"));
    }
    let table = cases(&text);
    assert_eq!(table.warnings.len(), 2, "{:?}", table.warnings);
    assert_warns(&table, "'code' determines");
    assert_warns(&table, "'memo' contains");
    assert_warns(&table, "--input 'supplier,invoice,menu'");
    assert!(try_cases(&text, &flags(&["supplier,invoice,menu"], "expected")).unwrap().warnings.is_empty());
}

#[test]
fn a_refused_file_that_is_no_table_keeps_its_refusal() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("settings.json");
    fs::write(&path, r#"{"name":"kiln","output":"dist"}"#).unwrap();
    let error = table::read_refused_cases(&path, read(&path).0.unwrap_err()).unwrap_err();
    assert!(matches!(error, FileError::UnknownFormat { .. }), "{error}");
}

#[test]
fn answers_are_compared_by_value() {
    for (answer, expected) in [
        (" **\"Login Issues\"**. ", "login issues"),
        ("`STRASSE`", "Straße"),
        ("«Возврат».", "возврат"),
        ("「退款」。", "退款"),
        ("Cafe\u{301}", "café"),
        ("1,000.50", "1000.5"),
        ("1.000,50", "$1,000.5"),
        ("-0.50.", "−.5"),
        ("٣٫٥", "3.5"),
        ("```json\n{\"b\": [1.0], \"a\": null}\n```", r#"{"a":null,"b":[1]}"#),
    ] {
        assert!(is_same_answer(answer, expected), "{answer}");
    }
    for (answer, expected) in [
        ("007", "7"),
        ("12345678901234567890", "12345678901234567891"),
        ("12E3", "12000"),
        ("1,2", "12"),
        ("1,000", "1"),
        ("-5", "5"),
        ("$5", "€5"),
        ("C++", "C"),
        ("A*", "A"),
        ("[1,2]", "[2,1]"),
        (r#"{"a":"1"}"#, r#"{"a":1}"#),
        ("", ""),
    ] {
        assert!(!is_same_answer(answer, expected), "{answer}");
    }
}

#[test]
fn a_bare_quotation_mark_is_text_beside_a_cell_of_several_lines() {
    let table = cases("input,expected\n\"Pot,\nblue\",12\"\n\"open,Tile\n\"Vase\",Glass\nMug,Cup\n");
    let read: Vec<_> = table.cases.iter().map(|case| (case.task.as_str(), case.expected.as_deref())).collect();
    assert_eq!(read, [("Pot,\nblue", Some("12\"")), ("Mug", Some("Cup"))]);
    assert_eq!(table.bad_rows[0].reason, "a quotation mark is not closed, so the row reaches to line 5");
}

#[test]
fn a_line_break_is_dropped_from_a_label_and_kept_in_other_answers() {
    let table = cases("input,expected\na,Staff welfare\nb,\"Staff\r\nwelfare\"\nc,Rent\nd,Rent\ne,\"ls\npwd\"\n");
    let answers: Vec<_> = table.cases.iter().filter_map(|case| case.expected.as_deref()).collect();
    assert_eq!(answers, ["Staff welfare", "Staff welfare", "Rent", "Rent", "ls\npwd"]);
}

#[test]
fn prose_and_code_are_not_comparable() {
    for label in ["refund", "Repairs & Minor Works (Day to Day)", "1 234,5", "{\n\"a\": 1}", "账单问题", "Yes."] {
        assert!(is_comparable_answer(label), "{label}");
    }
    for text in [
        "",
        "The kiln is on its way",
        "我们会尽快为您寄出一台新的窑炉。",
        "SELECT name FROM kilns",
        "fire(kiln)",
        "ls -la",
        "heron\notter",
    ] {
        assert!(!is_comparable_answer(text), "{text}");
    }
}
