//! The flags that say how a table of past cases is read.

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{ApiError, ApiResult, CaseOptions};
use folklore_formats::table::{Mapping, is_spreadsheet};

const MAX_PROMPT_BYTES: u64 = 256 * 1024;

#[derive(Debug, Default, Args)]
pub(super) struct TableArgs {
    /// A table's column with the task; repeat it for a task of several columns [default: found by its name, or all
    /// other columns]
    #[arg(long, value_name = "COLUMN")]
    pub input: Vec<String>,
    /// A table's column with the right answer [default: found by its name]
    #[arg(long, value_name = "COLUMN")]
    pub expected: Option<String>,
    /// A table's column with the date, optionally with ':dmy' or ':mdy'; 'none' ignores dates [default: found by its
    /// name]
    #[arg(long, value_name = "COLUMN")]
    pub date: Option<String>,
    /// A text file with the agent's system prompt
    #[arg(long, value_name = "FILE")]
    pub system: Option<PathBuf>,
}

impl TableArgs {
    pub fn mapping(&self) -> Mapping {
        Mapping::new(self.input.clone(), self.expected.clone(), self.date.clone())
    }

    /// The flags as an import request has them.
    pub fn options(&self) -> ApiResult<CaseOptions> {
        Ok(CaseOptions {
            input: self.input.clone(),
            expected: self.expected.clone(),
            date: self.date.clone(),
            system_prompt: self.system_prompt()?,
        })
    }

    /// The text of the file that `--system` names.
    pub fn system_prompt(&self) -> ApiResult<Option<String>> {
        let Some(path) = &self.system else { return Ok(None) };
        let refuse = |problem| ApiError::bad_request(format!("cannot use {} for --system: {problem}", path.display()));
        read_prompt(path).map(Some).map_err(refuse)
    }
}

fn read_prompt(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_PROMPT_BYTES + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > MAX_PROMPT_BYTES {
        return Err(format!("it is longer than {} KiB", MAX_PROMPT_BYTES >> 10));
    }
    let decoded = folklore_os::text::decode(&bytes);
    let text = decoded.exact().ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("it is not text in UTF-8; save it as that")?;
    if text.trim().is_empty() {
        return Err("it is empty".into());
    }
    Ok(text.trim().replace("\r\n", "\n"))
}

/// `paths`, with the tables that each folder among them has at its top level in its place.
pub(super) fn tables_in(paths: &[PathBuf]) -> ApiResult<Vec<PathBuf>> {
    let is_table = |path: &PathBuf| {
        let is_json = path.extension().is_some_and(|extension| extension == "json" || extension == "jsonl");
        path.is_file() && (is_json || is_spreadsheet(path))
    };
    let mut tables = Vec::new();
    for path in paths {
        if !path.is_dir() {
            tables.push(path.clone());
            continue;
        }
        let refuse = |problem| ApiError::bad_request(format!("cannot read tables from {}: {problem}", path.display()));
        let entries = path.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut files: Vec<PathBuf> = entries.map_err(|error| refuse(error.to_string()))?;
        files.retain(is_table);
        if files.is_empty() {
            return Err(refuse("it has no CSV, XLSX or JSON file".to_owned()));
        }
        files.sort();
        tables.extend(files);
    }
    Ok(tables)
}
