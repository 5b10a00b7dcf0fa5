//! Turns an import of local paths into the body of `import/upload`, for a daemon that cannot read them.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use futures::{StreamExt, TryStreamExt, stream};
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

use crate::{
    api::{Answer, ApiError, ImportRequest, MAX_UPLOAD_BYTES, MAX_UPLOAD_FILES, Skipped, UploadFile, UploadManifest},
    formats::{self, file_name},
};

const CHUNK_BYTES: usize = 64 * 1024;

/// A local file and its entry in the manifest.
struct Source {
    path: PathBuf,
    entry: UploadFile,
}

impl Source {
    fn new(path: &Path, name: String) -> io::Result<Self> {
        // A pipe has no size to announce, and opening it may block.
        if !fs::metadata(path)?.is_file() {
            return Err(io::Error::other("only regular files can be uploaded"));
        }
        let size = fs::File::open(path)?.metadata()?.len();
        Ok(Self { path: path.to_owned(), entry: UploadFile { name, size } })
    }
}

/// A body that streams the request's files from disk. Files that cannot be read are added to `skipped`.
pub(super) fn body(request: ImportRequest, skipped: &mut Vec<Skipped>) -> Answer<reqwest::Body> {
    let ImportRequest { paths, format, outcomes, induce, model, bank, max_calls, max_tokens, dry_run } = request;
    if !model.is_default() {
        return Err(ApiError::bad_request("a remote import uses the daemon's model settings: omit the model options"));
    }
    let files = collect(&paths, skipped);
    if files.is_empty() {
        let reason = skipped.first().map_or("no run files were found", |first| &first.reason);
        return Err(ApiError::not_found(format!("nothing to upload: {reason}")));
    }
    let read_table = |path: PathBuf| {
        Source::new(&path, file_name(&path))
            .map_err(|error| ApiError::bad_request(format!("cannot read {}: {error}", path.display())))
    };
    let table = outcomes.map(read_table).transpose()?;
    let outcomes = table.as_ref().map(|table| table.entry.clone());
    let entries = files.iter().map(|file| file.entry.clone()).collect();
    let manifest = UploadManifest { files: entries, outcomes, format, induce, bank, max_calls, max_tokens, dry_run };
    let head = format!("{}\n", serde_json::json!(manifest));

    let sources: Vec<_> = table.into_iter().chain(files).collect();
    let bytes = sources.iter().fold(head.len() as u64, |sum, source| sum.saturating_add(source.entry.size));
    if bytes > MAX_UPLOAD_BYTES as u64 || manifest.files.len() > MAX_UPLOAD_FILES {
        return Err(ApiError::bad_request(format!(
            "an upload is limited to {MAX_UPLOAD_FILES} files and {MAX_UPLOAD_BYTES} bytes: import it in parts"
        )));
    }
    let contents = stream::iter(sources).then(|Source { path, entry }| async move {
        // A transcript may still be growing. If a file shrinks, the daemon refuses the short body.
        let file = tokio::fs::File::open(path).await?.take(entry.size);
        io::Result::Ok(ReaderStream::with_capacity(file, CHUNK_BYTES))
    });
    Ok(reqwest::Body::wrap_stream(stream::iter([Ok(head.into())]).chain(contents.try_flatten())))
}

/// The files that a local import would open. Names start at the path that the user gave and reveal nothing above it.
fn collect(paths: &[PathBuf], skipped: &mut Vec<Skipped>) -> Vec<Source> {
    let (mut sources, mut roots) = (Vec::new(), BTreeSet::new());
    for path in paths {
        let root = unique_name(path, &mut roots);
        for found in formats::expand(std::slice::from_ref(path)) {
            let name = match found.path.strip_prefix(path) {
                Ok(below) if found.walked => format!("{root}/{}", below.display()),
                _ => root.clone(),
            };
            let source = match &found.problem {
                Some(problem) if found.passes_over(problem) => continue,
                Some(problem) => Err(problem.to_string()),
                None => Source::new(&found.path, name).map_err(|error| error.to_string()),
            };
            match source {
                Ok(source) => sources.push(source),
                Err(reason) => skipped.push(Skipped { path: found.path.display().to_string(), item: None, reason }),
            }
        }
    }
    sources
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
