//! Label tables: task outcomes for formats that do not record them (`--outcomes FILE`).
//!
//! A table is JSON, JSON lines or CSV, detected from the content, or a folder of such files.

mod agent;
mod loader;
mod report;
mod row;
mod spreadsheet;

pub use crate::scores::MAX_CORRECTION_BYTES;
pub use crate::verdict::verdict_words;
pub(super) use row::{is_verdict_column, verdict_in};

use super::{
    paths::{file_name, has_extension},
    session,
    walk::{MAX_WALK_DEPTH, MAX_WALK_FILES},
};
use crate::{ImportNotes, NoteKind, answers::compare, error::TableError, verdict::Label};
use folklore_store::run::{Run, RunOutcome};
use loader::Loader;
use row::Row;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::Read,
    path::Path,
};
use walkdir::WalkDir;

/// Bytes of a label table. A row is about 100 bytes; this is for half a million of them.
pub(crate) const MAX_TABLE_BYTES: u64 = 64 * 1024 * 1024;

/// Why a label table cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OutcomesError {
    /// The file cannot be read.
    #[error("cannot read the label table {file}: {reason}")]
    Unreadable {
        /// File name.
        file: String,
        /// What the system said.
        reason: String,
    },
    /// The file is larger than [`MAX_TABLE_BYTES`].
    #[error("the label table {file} is larger than {} MiB; split it", MAX_TABLE_BYTES / (1024 * 1024))]
    TooLarge {
        /// File name.
        file: String,
    },
    /// The content is not a supported table.
    #[error(
        "{file} is not a label table: {reason}; expected rows like {{\"instance_id\":\"...\",\"resolved\":true}}, \
         or an object from id to true or false"
    )]
    NotATable {
        /// File name.
        file: String,
        /// The first thing that is wrong.
        reason: String,
    },
}

/// A label table, by task key.
///
/// Rows may name the agent (`model` or `agent`), so that one table can label several agents' runs of one task. A row
/// never labels a run of another model, but it may spell the name differently, as tables of submissions often do.
#[derive(Debug, Clone, Default)]
pub struct Outcomes {
    file: String,
    /// By task, then by agent; the empty agent is a row that names none.
    labels: BTreeMap<String, BTreeMap<String, Label>>,
    /// The right answers, keyed like `labels`. A row without a verdict may have one too.
    expected: BTreeMap<String, BTreeMap<String, String>>,
    /// The corrections in the order of their rows, keyed like `labels`. A row without a verdict may have one too.
    corrections: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    /// The keys of `corrections`, which include those of the other maps, by their lower-case form; `None` where that is ambiguous.
    folded: BTreeMap<String, Option<String>>,
}

impl Outcomes {
    /// Reads a table, or every table below a folder.
    pub fn read(path: &Path) -> Result<Self, OutcomesError> {
        Self::read_with_notes(path, &mut ImportNotes::default())
    }

    /// Like [`Self::read`], and reports input that was passed over.
    pub fn read_with_notes(path: &Path, notes: &mut ImportNotes) -> Result<Self, OutcomesError> {
        let folder = file_name(path);
        let mut table = Loader::new(&folder);
        if !path.is_dir() {
            table.add_file(rows(&read_file(path, &folder)?), &folder)?;
            return table.finish(notes);
        }
        let unreadable = |reason| OutcomesError::Unreadable { file: folder.clone(), reason };
        for (at, entry) in WalkDir::new(path).max_depth(MAX_WALK_DEPTH).sort_by_file_name().into_iter().enumerate() {
            let found = entry.map_err(|error| unreadable(error.to_string()))?.into_path();
            if at > MAX_WALK_FILES {
                return Err(unreadable(format!("it has more than {MAX_WALK_FILES} files")));
            }
            if !found.is_file() || !has_extension(&found, &["json", "jsonl", "csv", "tsv"]) {
                continue;
            }
            let file = found.strip_prefix(path).unwrap_or(&found).display().to_string();
            match rows(&read_file(&found, &file)?) {
                Err(_) if !file.ends_with("report.json") => notes.add(NoteKind::PassedOver, "not a label table", &file),
                rows => table.add_file(rows, &file)?,
            }
        }
        table.finish(notes)
    }

    /// Parses a table's bytes; `file` is the name that messages and outcomes carry.
    pub fn parse(bytes: &[u8], file: &str) -> Result<Self, OutcomesError> {
        let mut table = Loader::new(file);
        table.add_file(rows(bytes), file)?;
        table.finish(&mut ImportNotes::default())
    }

    /// The labels as rows that [`Self::parse`] reads back.
    pub fn to_json(&self) -> Value {
        let mut rows = Vec::new();
        for (id, agents) in &self.corrections {
            for (agent, corrections) in agents {
                let mut row = json!({"id": id, "agent": agent, "reward": null, "reason": null, "correction": null});
                if let Some(label) = self.labels.get(id).and_then(|labels| labels.get(agent)) {
                    row["reward"] =
                        label.reward_milli.map_or(json!(label.status), |milli| json!(f64::from(milli) / 1000.0));
                    row["reason"] = json!(label.reason);
                }
                if let Some(expected) = self.expected.get(id).and_then(|answers| answers.get(agent)) {
                    row["expected"] = json!(expected);
                }
                if corrections.is_empty() {
                    rows.push(row.clone());
                }
                for correction in corrections {
                    row["correction"] = json!(correction);
                    rows.push(row.clone());
                }
            }
        }
        rows.into()
    }

    /// The table's file, by which the runs are judged that it labels.
    #[must_use]
    pub fn file(&self) -> &str {
        &self.file
    }

    /// How many tasks have a label or a right answer.
    #[must_use]
    pub fn len(&self) -> usize {
        self.task_keys().count()
    }

    /// Whether there is no label and no right answer at all.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.expected.is_empty()
    }

    /// The tasks that have a label or a right answer, in order.
    pub fn task_keys(&self) -> impl Iterator<Item = &str> {
        self.labels.keys().chain(self.expected.keys()).map(String::as_str).collect::<BTreeSet<_>>().into_iter()
    }

    /// Gives a run the table's label for its session id or task key, and says whether there is one. The table overrides
    /// what the file says, because the user named it.
    ///
    /// A right answer without a verdict labels a run whose answer can be compared with it.
    pub fn label(&self, run: &mut Run) -> bool {
        self.label_with_output(run, None)
    }

    /// Like [`Self::label`], for a run whose program has returned `output`.
    pub(crate) fn label_with_output(&self, run: &mut Run, output: Option<&str>) -> bool {
        let by_comparison = || compare(run, output, self.expected(run)?).map(Label::new);
        let Some(label) = self.find(&self.labels, run).cloned().or_else(by_comparison) else { return false };
        let old = std::mem::take(&mut run.outcome);
        run.outcome = RunOutcome {
            status: label.status,
            reward_milli: label.reward_milli,
            judged_by: Some(self.file.clone()),
            reason: label.reason.or(old.reason),
            ..old
        };
        run.tidy();
        true
    }

    /// The first of a run's [corrections](Self::corrections).
    #[must_use]
    pub fn correction(&self, run: &Run) -> Option<&str> {
        self.corrections(run).first().map(String::as_str)
    }

    /// What would have been right in a run, in the order of its rows.
    #[must_use]
    pub fn corrections(&self, run: &Run) -> &[String] {
        self.find(&self.corrections, run).map_or(&[], Vec::as_slice)
    }

    /// The right answer of a run, if the table has one.
    #[must_use]
    pub fn expected(&self, run: &Run) -> Option<&str> {
        self.find(&self.expected, run).map(String::as_str)
    }

    /// The one of [`Self::task_keys`] that names a run.
    #[must_use]
    pub fn key_of(&self, run: &Run) -> Option<&str> {
        let labelled = self.entry(&self.labels, run).map(|(key, _)| key.as_str());
        labelled.or_else(|| self.entry(&self.expected, run).map(|(key, _)| key.as_str()))
    }

    fn find<'a, T>(&self, rows: &'a BTreeMap<String, BTreeMap<String, T>>, run: &Run) -> Option<&'a T> {
        agent::row_for(self.entry(rows, run)?.1, &run.agent)
    }

    fn entry<'a, T>(&self, rows: &'a BTreeMap<String, T>, run: &Run) -> Option<(&'a String, &'a T)> {
        let find = |id: &str| {
            rows.get_key_value(id).or_else(|| rows.get_key_value(self.folded.get(&id.to_lowercase())?.as_ref()?))
        };
        // A session's verdict says nothing about the tasks that it gave to subagents.
        let session = if run.source.contains(session::SIDECHAIN) { None } else { session::session_id(run) };
        session.and_then(find).or_else(|| find(&run.task_key))
    }
}

fn read_file(path: &Path, file: &str) -> Result<Vec<u8>, OutcomesError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|open| open.take(MAX_TABLE_BYTES + 1).read_to_end(&mut bytes));
    read.map_err(|error| OutcomesError::Unreadable { file: file.to_owned(), reason: error.to_string() })?;
    if bytes.len() as u64 > MAX_TABLE_BYTES {
        Err(OutcomesError::TooLarge { file: file.to_owned() })
    } else {
        Ok(bytes)
    }
}

fn rows(bytes: &[u8]) -> Result<Vec<Row>, TableError> {
    let decoded = folklore_os::text::decode(bytes);
    // DOS tools end a file with Ctrl-Z.
    let text = decoded.as_str().trim_end_matches('\u{1a}');
    match text.trim_start().chars().next() {
        None => Err(TableError::Empty),
        _ if text.contains('\0') => Err(TableError::Binary),
        Some('[' | '{') => report::rows(text),
        Some(_) => spreadsheet::rows(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use folklore_store::run::RunStatus;

    fn status(table: &str, key: &str) -> Option<RunStatus> {
        let table = Outcomes::parse(table.as_bytes(), "labels.json").unwrap();
        let mut run = Run { task_key: key.into(), ..Run::default() };
        table.label(&mut run).then_some(run.outcome.status)
    }

    #[test]
    fn every_shape_gives_the_same_labels() {
        for table in [
            r#"[{"instance_id":"a","resolved":true},{"instance_id":"b","resolved":false,"messages":3}]"#,
            "{\"instance_id\":\"a\",\"resolved\":true}\n\n{\"instance_id\":\"b\",\"resolved\":false}\n",
            r#"{"a":true,"b":false}"#,
            r#"{"a":{"resolved":true},"b":{"reward":0.0}}"#,
            r#"{"resolved_ids":["a"],"unresolved_ids":["b"],"schema_version":2}"#,
            "\u{feff}[{\"task_id\":\"a\",\"reward\":1},{\"task_id\":\"b\",\"success\":false}]",
        ] {
            assert_eq!(status(table, "a"), Some(RunStatus::Success), "{table}");
            assert_eq!(status(table, "b"), Some(RunStatus::Failure), "{table}");
            assert_eq!(status(table, "c"), None, "{table}");
        }
        assert_eq!(status(r#"{"a":0.5}"#, "a"), Some(RunStatus::Partial));
    }

    #[test]
    fn several_rows_of_one_task_are_told_apart_by_agent() {
        let table = r#"[{"id":"a","model":"m1","resolved":true},{"id":"a","agent":"m2","resolved":false,"reason":"too slow"},
            {"id":"b","model":"Vendor/M-1","resolved":true}]"#;
        let table = Outcomes::parse(table.as_bytes(), "labels.json").unwrap();
        let labelled = |key: &str, agent: &str| {
            let mut run = Run { task_key: key.into(), agent: agent.into(), ..Run::default() };
            table.label(&mut run).then_some((run.outcome.status, run.outcome.reason))
        };
        assert_eq!(labelled("a", "m1"), Some((RunStatus::Success, None)));
        assert_eq!(labelled("a", "m2"), Some((RunStatus::Failure, Some("too slow".into()))));
        assert_eq!(labelled("a", "m3"), None);
        assert_eq!(labelled("b", "m1"), Some((RunStatus::Success, None)));
    }

    #[test]
    fn a_run_gets_the_corrections_of_all_its_rows_in_order() {
        let table = "id,resolved,correction\na,false,One.\nb,true,\na,,Two.\na,false,Three.\nc,,Four.\n";
        let table = Outcomes::parse(table.as_bytes(), "labels.csv").unwrap();
        let uploaded = Outcomes::parse(table.to_json().to_string().as_bytes(), "labels.json").unwrap();
        for table in [table, uploaded] {
            let run = |key: &str| Run { task_key: key.into(), ..Run::default() };
            assert_eq!(table.corrections(&run("a")), ["One.", "Two.", "Three."]);
            assert_eq!(table.corrections(&run("c")), ["Four."]);
            assert!(table.corrections(&run("b")).is_empty());
            assert_eq!(["a", "b", "c"].map(|key| table.label(&mut run(key))), [true, true, false]);
        }
    }

    #[test]
    fn a_bad_table_says_what_is_wrong_with_it() {
        for (table, says) in [
            ("", "empty"),
            ("[]", "no labels"),
            ("7", "no header row"),
            ("[{\"resolved\":true}]", "row 1: no instance_id"),
            ("[{\"instance_id\":\"a\"}]", "has no resolved"),
            ("[{\"instance_id\":\"a\",\"resolved\":\"maybe\"}]", "neither true, false nor a number"),
            ("{\"a\":true,\"a\":1,\"b\":[]}", "b: neither"),
            ("[{\"id\":\"a\",\"resolved\":true},{\"id\":\"a\",\"resolved\":false}]", "two different labels"),
            ("{\"messages\":[],\"info\":{}}", "info: no"),
            ("[{\"instance_id\":\"a\",", "EOF"),
            ("{\"id\":\"a\",\"resolved\":true}\nnonsense", "line 2"),
            ("{\"a\":7}", "neither"),
        ] {
            let error = Outcomes::parse(table.as_bytes(), "labels.json").unwrap_err().to_string();
            assert!(error.contains("labels.json"), "{error}");
            if table != "{\"messages\":[],\"info\":{}}" {
                assert!(error.contains(says), "{table}: {error}");
            }
        }
        assert!(Outcomes::parse(b"\xff\xfe\x00", "labels.json").is_err());
    }
}
