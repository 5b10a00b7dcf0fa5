//! `export --format playbook`: writes a project's rules to a folder, or brings that folder up to date.

use std::path::{Path, PathBuf};

use folklore_api::{ApiError, ApiResult, FolderExport, LessonQuery};
use folklore_client::typed;
use folklore_sharing::{PlaybookFolder, cannot};
use folklore_workspace::project::name_in;
use serde::Serialize;

use super::project;
use crate::cli::{
    Context,
    incomplete::{self, Taken},
    words::{count, len},
};

#[derive(Serialize)]
struct Report<'a> {
    lessons: u64,
    held: u64,
    /// Files of an earlier export whose rules are gone.
    removed: u64,
    /// Files that were left edited, added or deleted.
    unimported: &'a [String],
    /// Says which banks or shards this node stores only in part.
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

pub(super) async fn export(
    dir: &Path,
    bank: Option<String>,
    project: Option<PathBuf>,
    context: &mut Context,
) -> ApiResult<u8> {
    let target = dir.display();
    let mut folder = PlaybookFolder::read(dir)
        .map_err(|mistakes| ApiError::bad_request(format!("nothing was exported:\n  {}", mistakes.join("\n  "))))?;
    let mut request = folder.request(bank);
    // The folder's project may have lost all its lessons, and is then no longer found by its name.
    if let Some(given) = project.filter(|given| given.to_str() != request.project.as_deref()) {
        let among = LessonQuery { bank: request.bank.clone(), ..LessonQuery::default() };
        let name = name_in(&project::select(&given, among, context).await?.tag()).to_owned();
        if let Some(other) = request.project.replace(name.clone()).filter(|other| *other != name) {
            let message = format!("{target} has the rules of project '{other}': name another directory with --out");
            return Err(ApiError::bad_request(message));
        }
    }
    let export: FolderExport = typed(&context.client()?.post("lessons/export", &request).await?)?;
    let note = incomplete::warn(Taken::Named(export.bank.bank.clone()), "the export", context).await?;
    folder.apply_export(&export).map_err(cannot(format!("export to {target}")))?;

    let FolderExport { rules, unimported, obsolete, held, .. } = &export;
    if *held > 0 {
        let reason = "that must stay private, or that agents do not get; see 'folklore review'";
        context.out.note(&format!("left out {} {reason}", count(*held, "lesson")));
    }
    if !obsolete.is_empty() {
        context.out.note(&format!("removed {} of rules that are gone", count(len(obsolete), "file")));
    }
    for name in unimported {
        context
            .out
            .note(&format!("kept your change to {name}, which is not in use yet: see 'folklore import {target}'"));
    }
    let report = Report { lessons: len(rules), held: *held, removed: len(obsolete), unimported, note };
    context.show_own(&report, |report| format!("exported {} to {target}", count(report.lessons, "rule")))
}
