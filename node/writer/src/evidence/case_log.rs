//! The files of imported cases. One file has many, because a sync for each row of a table would take minutes.
//!
//! The first line has the system prompt that the cases share, and each further line one case. An erased line is
//! overwritten with spaces, which needs no disk space and leaves the other lines in place.

use std::{
    fs::File,
    io::{BufRead, BufReader, Read, Seek, SeekFrom},
    ops::Range,
    path::Path,
};

use folklore_config::private_files::{self as files, FileError};
use folklore_protocol::LessonId;
use folklore_run_log::Inquiry;
use folklore_store::integrity;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::case::CapturedRun;

/// The directory in a home.
pub const DIR: &str = "episodes/cases";
pub(super) const EXTENSION: &str = ".jsonl";

/// The bytes of a line in its file, with the line break.
pub(super) type Line = Range<u64>;

#[derive(Default, Serialize, Deserialize)]
struct Header {
    instructions: String,
}

/// The contents of a case's line.
#[derive(Serialize, Deserialize)]
pub(crate) struct CaseLine {
    run: CapturedRun,
    graded_ms: u64,
    /// Release 0.1.4 kept a guess's lessons here.
    #[serde(default, skip_serializing)]
    guess: Option<Vec<LessonId>>,
}

impl CaseLine {
    pub fn of(run: CapturedRun) -> Self {
        Self { graded_ms: run.input.grade.graded_ms, run, guess: None }
    }

    pub fn into_case(self) -> CapturedRun {
        let Self { mut run, graded_ms, guess } = self;
        run.input.grade.graded_ms = graded_ms;
        let source = &mut run.input.source;
        source.replaces_induction = true;
        if let Some(given) = guess {
            source.inquiry = Some(Inquiry::Guess { given });
        }
        run
    }
}

/// Durably writes a new file, and returns where each of the encoded `cases` is.
pub(super) fn create(path: &Path, instructions: &str, cases: &[&[u8]]) -> Result<Vec<Line>, FileError> {
    let mut content = files::at(path, || integrity::encode(&Header { instructions: instructions.to_owned() }))?;
    let mut lines = Vec::new();
    for case in cases {
        let start = content.len() as u64;
        content.extend_from_slice(case);
        lines.push(start..content.len() as u64);
    }
    files::replace(path, &content).map(|()| lines)
}

/// A case and its system prompt. `None` if it is gone or damaged.
pub(super) fn read<T: DeserializeOwned>(path: &Path, line: &Line) -> Result<Option<(T, String)>, FileError> {
    let Some(file) = files::at(path, || files::optional(File::open(path)))? else { return Ok(None) };
    let mut header = Vec::new();
    let mut case = Vec::new();
    files::at(path, || {
        let mut reader = BufReader::new(file);
        reader.read_until(b'\n', &mut header)?;
        reader.seek(SeekFrom::Start(line.start))?;
        reader.take(line.end - line.start).read_to_end(&mut case)
    })?;
    let header: Header = integrity::decode_line(path, &header).unwrap_or_default();
    Ok(integrity::decode_line(path, &case).map(|case| (case, header.instructions)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_erased_line_leaves_no_text_and_moves_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(DIR).join("1.jsonl");
        let cases = ["kettle", "toaster"].map(|text| integrity::encode(&text).unwrap());
        let placed = create(&path, "Decide.", &[&cases[0], &cases[1]]).unwrap();
        files::blank_lines(&path, &placed[..1]).unwrap();

        assert_eq!(read::<String>(&path, &placed[0]).unwrap(), None);
        assert_eq!(read(&path, &placed[1]).unwrap(), Some(("toaster".to_owned(), "Decide.".to_owned())));
        let content = std::fs::read_to_string(&path).unwrap();
        assert!(!content.contains("kettle"));
        assert_eq!(Vec::from_iter(files::lines_at(content.as_bytes()).skip(1).map(|(line, _)| line)), placed);
    }
}
