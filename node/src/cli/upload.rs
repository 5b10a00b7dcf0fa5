//! Turns an import of local paths into the body of `import/upload`, for a daemon that cannot read them.

use std::{
    collections::BTreeSet,
    fs, io,
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use folklore_api::{
    ApiError, ApiResult, ImportRequest, MAX_UPLOAD_BYTES, MAX_UPLOAD_FILES, Skipped, UploadFile, UploadManifest,
};
use folklore_client::UPLOAD_CHUNK_BYTES;
use folklore_formats::{Found, ImportNotes, NoteKind, ReadOptions, outcomes::Outcomes};
use folklore_workspace::{Survey, note_origin, notes::is_note_file};
use futures::{StreamExt, TryStreamExt, stream};
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

/// A local file and its entry in the manifest.
struct Source {
    path: PathBuf,
    entry: UploadFile,
}

impl Source {
    fn new(path: &Path, name: String, format: Option<&str>) -> io::Result<Self> {
        // A pipe has no size to announce, and opening it may block.
        if !fs::metadata(path)?.is_file() {
            return Err(io::Error::other("only regular files can be uploaded"));
        }
        let size = fs::File::open(path)?.metadata()?.len();
        let note = is_note_file(path, format).then(|| note_origin(path));
        Ok(Self { path: path.to_owned(), entry: UploadFile { name, size, note } })
    }
}

/// A body that streams the request's files from disk. Files that cannot be read are added to `skipped`.
pub(super) fn body(
    request: ImportRequest,
    skipped: &mut Vec<Skipped>,
    notes: &mut ImportNotes,
) -> ApiResult<reqwest::Body> {
    let ImportRequest {
        paths,
        format,
        outcomes,
        induce,
        model,
        bank,
        max_calls,
        max_tokens,
        dry_run,
        shard,
        personal,
        project,
        cases,
    } = request;
    if !model.is_default() {
        return Err(ApiError::bad_request("a remote import uses the daemon's model settings: omit the model options"));
    }
    let mut files = collect(&paths, format.as_deref(), skipped, notes);
    if !personal {
        leave_out_excluded(&mut files, notes);
    }
    if files.is_empty() {
        let reason = notes.iter().map(|note| &note.reason).chain(skipped.iter().map(|item| &item.reason)).next();
        let reason = reason.map_or("no run files were found", String::as_str);
        return Err(ApiError::not_found(format!("nothing to upload: {reason}")));
    }
    // The labels are parsed here, so that a folder of reports travels as one table.
    let labels = outcomes.map(|path| Outcomes::read_with_notes(&path, notes)).transpose();
    let labels = labels.map_err(|error| ApiError::bad_request(error.to_string()))?;
    let table = labels.as_ref().map(|labels| labels.to_json().to_string()).unwrap_or_default();
    let outcomes =
        labels.map(|labels| UploadFile { name: labels.file().to_owned(), size: table.len() as u64, note: None });
    let entries = files.iter().map(|file| file.entry.clone()).collect();
    let manifest = UploadManifest {
        files: entries,
        outcomes,
        format,
        induce,
        bank,
        max_calls,
        max_tokens,
        dry_run,
        shard,
        personal,
        project,
        cases,
    };
    let head = format!("{}\n{table}", serde_json::json!(manifest));

    let bytes = files.iter().fold(head.len() as u64, |sum, source| sum.saturating_add(source.entry.size));
    if bytes > MAX_UPLOAD_BYTES as u64 || manifest.files.len() > MAX_UPLOAD_FILES {
        return Err(ApiError::bad_request(format!(
            "an upload is limited to {MAX_UPLOAD_FILES} files and {MAX_UPLOAD_BYTES} bytes: import it in parts"
        )));
    }
    let contents = stream::iter(files).then(|Source { path, entry }| async move {
        // A transcript may still be growing. If a file shrinks, the daemon refuses the short body.
        let file = tokio::fs::File::open(path).await?.take(entry.size);
        io::Result::Ok(ReaderStream::with_capacity(file, UPLOAD_CHUNK_BYTES))
    });
    Ok(reqwest::Body::wrap_stream(stream::iter([Ok(head.into())]).chain(contents.try_flatten())))
}

/// Only this machine can tell that a transcript's folder has opted out.
fn leave_out_excluded(files: &mut Vec<Source>, notes: &mut ImportNotes) {
    files.retain(|file| {
        let is_excluded = file.entry.note.is_none() && Survey::of(&file.path).is_ok_and(|survey| survey.opted_out);
        if is_excluded {
            let reason = "they come from an excluded folder, and were left out; --personal imports them";
            notes.add(NoteKind::Withheld, reason, &folklore_formats::file_name(&file.path));
        }
        !is_excluded
    });
}

/// The files that a local import would open. Names start at the path that the user gave and reveal nothing above it.
fn collect(
    paths: &[PathBuf],
    format: Option<&str>,
    skipped: &mut Vec<Skipped>,
    notes: &mut ImportNotes,
) -> Vec<Source> {
    let (mut sources, mut roots) = (Vec::new(), BTreeSet::new());
    for path in paths {
        let root = unique_name(path, &mut roots);
        for found in folklore_formats::expand_with_notes(std::slice::from_ref(path), notes) {
            let name = match found.path.strip_prefix(path) {
                Ok(below) if found.walked => format!("{root}/{}", below.display()),
                _ => root.clone(),
            };
            let source = match &found.problem {
                Some(problem) if found.passes_over(problem) => {
                    found.note_passed_over(problem, notes);
                    continue;
                }
                Some(problem) => Err(problem.to_string()),
                None if format.is_none() && is_passed_over(&found, notes) => continue,
                None => Source::new(&found.path, name, format).map_err(|error| error.to_string()),
            };
            match source {
                Ok(source) => sources.push(source),
                Err(reason) => {
                    skipped.push(Skipped { path: found.path.display().to_string(), item: None, reason, edit: None })
                }
            }
        }
    }
    sources
}

/// Notes a file that a local import would pass over. The daemon cannot tell, because it does not see the checkout.
fn is_passed_over(found: &Found, notes: &mut ImportNotes) -> bool {
    if !found.aside || found.is_companion() || is_note_file(&found.path, None) {
        return false;
    }
    let first_item = folklore_formats::read_path(&found.path, &ReadOptions::default(), &mut |_| ControlFlow::Break(()));
    let error = first_item.err().filter(|error| found.passes_over(error));
    error.inspect(|error| found.note_passed_over(error, notes)).is_some()
}

/// Some formats take the task id from the file name, so a name that is taken moves into a numbered directory.
fn unique_name(path: &Path, roots: &mut BTreeSet<String>) -> String {
    let name = path.file_name().map_or("files".into(), |name| name.to_string_lossy().into_owned());
    if roots.insert(name.clone()) {
        return name;
    }
    let mut number = roots.len();
    while !roots.insert(number.to_string()) {
        number += 1;
    }
    format!("{number}/{name}")
}
