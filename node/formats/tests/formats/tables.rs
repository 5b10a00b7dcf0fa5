//! Tables of tasks and answers.

use folklore_formats::table::{self, Table};

use super::*;

/// Reads a file as `import` does: the other formats must refuse it first.
fn table_of(name: &str, bytes: impl AsRef<[u8]>) -> Result<Table, String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(name);
    fs::write(&path, bytes).unwrap();
    table::read_refused(&path, read(&path).0.unwrap_err()).map_err(|error| error.to_string())
}

fn pairs(table: &Table) -> Vec<(&str, &str)> {
    table.solved.iter().map(|row| (row.task.as_str(), row.answer.as_str())).collect()
}

fn bad_places(table: &Table) -> Vec<&str> {
    table.bad_rows.iter().map(|row| row.place.as_str()).collect()
}

#[test]
fn usual_column_names_are_found() {
    for text in [
        "text,category\nCold kiln,heron\n",
        "id,Question,Answer,Category\n1,Cold kiln,heron,repairs\n",
        "text,label,label_text\nCold kiln,7,heron\n",
        "text,prediction,label\nCold kiln,otter,heron\n",
        "User Input,Response,Ground Truth\nCold kiln,otter,heron\n",
        r#"{"question":"Cold kiln","answer":"heron"}"#,
        r#"{"id":1,"prompt":"Cold kiln","completion":"heron","passed":true}"#,
        r#"[{"instruction":"Cold kiln","input":"","output":"heron"}]"#,
        r#"{"inputs":{"question":"Cold kiln"},"outputs":{"answer":"heron"}}"#,
        r#"{"input":[{"role":"system","content":"Route."},{"role":"user","content":"Cold kiln"}],"ideal":"heron"}"#,
    ] {
        assert_eq!(pairs(&table_of("stdin", text).unwrap()), [("Cold kiln", "heron")], "{text}");
    }
}

#[test]
fn encodings_and_separators_of_spreadsheets_are_read() {
    let utf16: Vec<u8> =
        "\u{feff}input\tanswer\r\nCafé, cold\t007\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [
        &utf16[..],
        b"sep=;\r\nHistory;\r\n;\r\ninput;answer\r\nCaf\xe9, cold;007\r\n\x1a",
        "\u{feff}input,answer\r\"Café, cold\",007\rinput,answer\r".as_bytes(),
    ] {
        assert_eq!(pairs(&table_of("a.csv", bytes).unwrap()), [("Café, cold", "007")]);
    }
    let damaged = table_of("a.csv", b"input,answer\nCaf\xc3\xa9,a\nCaf\xc3,b\n").unwrap();
    assert_eq!(pairs(&damaged), [("Café", "a")]);
    assert_eq!(bad_places(&damaged), ["line 3"]);
}

#[test]
fn a_table_in_windows_1252_is_read_however_few_its_accents_and_symbols() {
    let cases: [(&[u8], &str); 9] = [
        (b"Cr\xe8me", "Crème"),
        (b"\x805", "€5"),
        (b"5\xa0\x80", "5\u{a0}€"),
        (b"\xa35", "£5"),
        (b"\xa3\xa3\xa3", "£££"),
        (b"it\x92s", "it’s"),
        (b"5 \xb5m", "5 µm"),
        (b"20\xb0C", "20°C"),
        (b"Un \xe9l\xe8ve a dit \xab\xa0d\xe9j\xe0 pay\xe9\x85\xa0\xbb", "Un élève a dit «\u{a0}déjà payé…\u{a0}»"),
    ];
    for (cell, expected) in cases {
        for rows in [1, 50] {
            let mut bytes = b"input,answer\r\n".to_vec();
            for row in 0..rows {
                bytes.extend([format!("Case {row},").as_bytes(), cell, b"\r\n"].concat());
            }
            let table = table_of("a.csv", bytes).unwrap();
            assert_eq!(Vec::from_iter(table.solved.iter().map(|row| &row.answer)), vec![expected; rows]);
        }
    }
}

#[test]
fn utf16_is_read_in_both_byte_orders_with_or_without_a_mark() {
    let table = "input,answer\r\nCafé 💻,heron\r\n";
    for mark in ["", "\u{feff}"] {
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let encode = |text: &str| Vec::from_iter(format!("{mark}{text}").encode_utf16().flat_map(order));
            assert_eq!(pairs(&table_of("a.csv", encode(table)).unwrap()), [("Café 💻", "heron")]);
            assert_eq!(reading("runs.jsonl", &encode(GOOD)).1, reading("runs.jsonl", GOOD.as_bytes()).1);
        }
    }
}

#[test]
fn only_the_last_passed_or_expected_answer_of_a_task_is_kept() {
    let text = "input,answer,grade,expected\na,1,pass,N/A\nb,2,fail,3\nc,4,0.5,\nd,5,,\n\
                e,6,TRUE,\ne,7,1,\ne,7,yes,\nf,8,pass,\nf,8,fail,\na,9,fail,\n";
    let table = table_of("a.csv", text).unwrap();
    assert_eq!(pairs(&table), [("a", "1"), ("b", "3"), ("e", "7")]);
    assert_eq!(table.unsolved, ["line 4", "line 5", "line 10", "line 11"]);
    assert_eq!(table.overruled, ["line 6", "line 9"]);
    assert_eq!(table.repeats, 1);
}

#[test]
fn bad_rows_are_reported_by_line() {
    let text = "grade,input,answer\n1,\"two\nlines\",a\n\n1,,b\n1,c,d,e\nmaybe,f,g\n1,12\" pot,h\n1,i,\"open\n1,j,k\n";
    let table = table_of("a.csv", text).unwrap();
    assert_eq!(pairs(&table), [("two\nlines", "a"), ("12\" pot", "h")]);
    assert_eq!(bad_places(&table), ["line 5", "line 6", "line 7", "line 9"]);

    let text = r#"{"input":"a","output":{"z":1.50,"a":2},"grade":true}

{"input":"cut
{"input":"b","output":"c","grade":false,"expected":"d"}"#;
    let table = table_of("a.jsonl", text).unwrap();
    assert_eq!(pairs(&table), [("a", r#"{"z":1.50,"a":2}"#), ("b", "d")]);
    assert_eq!(bad_places(&table), ["line 3"]);
}

#[test]
fn a_comment_a_total_or_a_stray_byte_does_not_refuse_the_table() {
    let commented = table_of("a.jsonl", "// exported\n{\"input\":\"a\",\"answer\":\"b\"}\n").unwrap();
    assert_eq!(pairs(&commented), [("a", "b")]);
    assert_eq!(bad_places(&commented), ["line 1"]);

    let totalled = table_of("a.csv", "input,answer,score\na,b,1\nc\0,d,1\nTotal,,2\n").unwrap();
    assert_eq!(totalled.solved.len(), 2);
    assert_eq!(bad_places(&totalled), ["line 4"]);
}

#[test]
fn an_unclear_table_is_refused_with_the_remedy() {
    let cases: [(&str, &[u8], &str); 10] = [
        ("a.csv", b"Title\nFrage;Antwort\na;b\n", "its columns are 'Frage', 'Antwort'; name the column"),
        ("a.jsonl", br#"{"input":"a","desk":"b"}"#, "the right answers with --expected"),
        ("a.csv", b"input,output,label\na,b,0\n", "rename it to 'expected' or 'grade'"),
        ("a.csv", b"input,answer,Answer\na,b,c\n", "two columns are named 'answer'"),
        ("a.csv", b"input,answer,score\na,b,1\nc,d,5\n", "line 3: the grade in 'score' is 5"),
        ("a.csv", b"input,answer,status\na,b,closed\n", "none of its rows can be read; line 2"),
        ("a.csv", b"input,answer\n", "no rows"),
        ("a.csv", b"input,answer\n\xcf\xf0\xe8\xe2\xe5\xf2,a\n", "save it as CSV in UTF-8"),
        ("a.txt", b"Dear diary, hello", "it is not JSON"),
        ("a.json", br#"[{"instance_id":"a","resolved":true}]"#, "--outcomes"),
    ];
    for (name, bytes, remedy) in cases {
        let error = table_of(name, bytes).unwrap_err();
        assert!(error.starts_with(name) && error.contains(remedy), "{error}");
    }
}

#[test]
fn a_long_table_is_read_beyond_the_start_that_shows_its_columns() {
    let padding = "kiln ".repeat(1_000);
    let rows: Vec<String> = (0..220).map(|n| format!(r#"{{"input":"{padding}{n}","answer":"heron"}}"#)).collect();
    let table = table_of("long.json", format!("[{}]", rows.join(","))).unwrap();
    assert_eq!((table.solved.len(), table.bad_rows.len()), (220, 0));
}

fn forced(text: &str) -> Table {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("table");
    fs::write(&path, text).unwrap();
    table::read(&path).unwrap()
}

#[test]
fn a_rejection_in_any_column_is_no_pass() {
    for (names, good, bad) in [
        ("feedback", "Thumbs up", "thumbs_down"),
        ("status,humanRating", "success,good", "success,"),
        ("success,user_feedback", "true,", "true,not this desk"),
        ("flagged", "false", "true"),
        ("anna,urgent", "fine,false", "wrong,false"),
    ] {
        let table = forced(&format!("input,answer,{names}\na,b,{good}\nc,d,{bad}\n"));
        assert_eq!(pairs(&table), [("a", "b")], "{names}");
    }
}

#[test]
fn a_training_chat_gives_its_only_exchange() {
    let text = r#"{"messages":[{"role":"system","content":"s"},{"role":"user","content":"a"},{"role":"assistant","content":"b"}]}
{"messages":[{"from":"human","value":"c"},{"from":"gpt","value":"d"}]}
{"messages":[{"role":"user","content":"e"},{"role":"assistant","content":"f","weight":0}]}
{"messages":[{"role":"user","content":[{"type":"image_url"}]},{"role":"assistant","content":"g"}]}"#;
    let table = forced(text);
    assert_eq!(pairs(&table), [("a", "b"), ("c", "d")]);
    assert_eq!(bad_places(&table), ["line 3", "line 4"]);
}

#[test]
fn sql_is_never_taken_for_a_header() {
    let sql = "SELECT id, text, label, day FROM t";
    assert_eq!(pairs(&forced(&format!("question;query\na;{sql}\n"))), [("a", sql)]);
    let error = table_of("a.csv", "Frage,Abfrage\na,SELECT 1; SELECT 2; SELECT 3;\n").unwrap_err();
    assert!(error.contains("'Abfrage'") && !error.contains("SELECT"), "{error}");
}

#[test]
fn reading_continues_after_an_oversized_row() {
    let table = forced(&format!("input,answer\na,b\n{}\nc,d\n,e\n", ",".repeat(1_100_000)));
    assert_eq!(pairs(&table), [("a", "b"), ("c", "d")]);
    assert_eq!(bad_places(&table), ["line 3", "line 5"]);
}

#[test]
fn an_exported_row_is_read_back_unchanged() {
    for answer in ["=1+1", "'=1", "'a'", "007", "-", "  a\r\n\"b\";c "] {
        let rows = ["desk", ""].map(|project| table::export_row("@task", answer, project)).join("\n");
        let table = forced(&format!("{}\n{rows}\n", table::EXPORT_HEADER));
        assert_eq!(pairs(&table), [("@task", answer); 2]);
        assert_eq!(table.solved[0].project.as_deref(), Some("desk"));
    }
    assert_eq!(pairs(&forced("input,answer\na,'=1\n")), [("a", "'=1")]);
}
