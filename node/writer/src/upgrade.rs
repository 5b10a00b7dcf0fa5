//! Moves the cases and the corrections that earlier releases kept in files of their own into the run log.
//!
//! A file goes only once its contents are durable in the log, so this can be repeated after a crash.

use std::{collections::HashMap, fs, path::Path};

use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_run_log::{CaseSteps, CaseSummary, KeptCase, RunLog, StoredCase, is_conversation};
use folklore_store::integrity;
use serde::Deserialize;

use super::{
    case::CapturedRun,
    case_store::stored_run_id,
    evidence::{CaseLine, summary_of},
    queue::{DIR as INPUTS_DIR, Reference},
};
use crate::lesson_writer::short_hash;

const CASES_DIR: &str = "episodes/attempts";
const CORRECTIONS_DIR: &str = "episodes/corrections";

/// How a job's input has named a file in [`CASES_DIR`].
#[derive(Deserialize)]
struct FileReference {
    kept_file: String,
    graded_ms: u64,
}

pub fn move_into_run_log(home: &Path) -> ApiResult<()> {
    let log = RunLog::new(home);
    if home.join(CASES_DIR).exists() {
        move_cases(home, &log)?;
    }
    if home.join(CORRECTIONS_DIR).exists() {
        move_corrections(home, &log)?;
    }
    Ok(())
}

fn move_cases(home: &Path, log: &RunLog) -> ApiResult<()> {
    let inputs = home.join(INPUTS_DIR);
    let mut jobs = HashMap::<String, Vec<_>>::new();
    for path in files::list(&inputs)?.into_iter().map(|name| inputs.join(name)).filter(|path| path.is_file()) {
        let bytes = files::read(&path)?.unwrap_or_default();
        if let Ok(FileReference { kept_file, graded_ms }) = integrity::decode(&path, &bytes) {
            jobs.entry(kept_file).or_default().push((path, graded_ms));
        }
    }
    move_files(&home.join(CASES_DIR), |name, path, bytes| {
        let Ok(run) = integrity::decode(path, bytes).map(CaseLine::into_case) else { return Ok(()) };
        let conversation = &run.input.source.conversation;
        let is_logged = run.input.source.run.is_none() && log.head(conversation)?.is_some();
        let id = if is_logged { conversation.clone() } else { stored_run_id(&run) };
        let case = to_kept(name, run, bytes.len() as u64);
        let source = case.source_id();
        // A crash has left some runs with two files, of which the later grade counts.
        let graded_ms = case.stored.grade.graded_ms;
        if log.cases(&id)?.iter().all(|it| it.source_id() != source || it.stored.grade.graded_ms < graded_ms) {
            log.add_case(&id, case)?;
        }
        log.sync(&id)?;
        log.erase_case(&id, source, 1)?;
        for (path, graded_ms) in jobs.remove(name).unwrap_or_default() {
            files::replace_json(&path, &Reference { log: id.clone(), source, graded_ms })?;
        }
        Ok(())
    })
}

fn to_kept(name: &str, run: CapturedRun, bytes: u64) -> KeptCase {
    let summary = CaseSummary { bytes, ..summary_of(&run) };
    let CapturedRun { identity, task_key, steps, input, .. } = run;
    let stored = StoredCase { source: input.source, grade: input.grade, steps: CaseSteps::Owned(input.transcript) };
    KeptCase { name: name.to_owned(), identity, task_key, step_count: steps, summary, stored }
}

/// Such a file is named like the log of a run that is no conversation.
fn move_corrections(home: &Path, log: &RunLog) -> ApiResult<()> {
    let conversations = log.latest_first(is_conversation)?.into_iter().map(|(id, _)| (short_hash(&id), id));
    let conversations = HashMap::<String, String>::from_iter(conversations);
    move_files(&home.join(CORRECTIONS_DIR), |name, path, bytes| {
        let stem = name.trim_end_matches(".json");
        let Some((conversation, _)) = stem.split_once('-') else { return Ok(()) };
        let Ok(corrections) = integrity::decode(path, bytes) else { return Ok(()) };
        log.set_corrections(conversations.get(conversation).map_or(stem, String::as_str), corrections)
    })
}

/// Deletes each file once `keep` has had its name, its path and its bytes. `doctor` reports a damaged one as lost.
fn move_files(dir: &Path, mut keep: impl FnMut(&str, &Path, &[u8]) -> ApiResult<()>) -> ApiResult<()> {
    for name in files::list(dir)? {
        let path = dir.join(&name);
        keep(&name, &path, &files::read(&path)?.unwrap_or_default())?;
        files::remove(&path)?;
    }
    Ok(files::at(dir, || fs::remove_dir_all(dir))?)
}
