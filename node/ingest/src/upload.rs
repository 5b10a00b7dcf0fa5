//! Stages uploaded files in a private directory of the home, because importers need files that they can seek in.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_api::{
    ApiError, ApiResult, ImportRequest, MAX_UPLOAD_BYTES, MAX_UPLOAD_FILES, ModelRequest, NoteOrigin, UploadFile,
    UploadManifest,
};
use folklore_formats::brief;
use tempfile::TempDir;
use tokio::{
    fs,
    io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt},
    sync::{OwnedSemaphorePermit, Semaphore},
};

pub const DIR: &str = "uploads.tmp";
/// Bounds the disk space that staged files take.
const MAX_CONCURRENT: usize = 4;
const MAX_MANIFEST_BYTES: u64 = 4 * 1024 * 1024;
const MAX_DEPTH: usize = 32;

/// The staging area of a home.
pub struct Uploads {
    dir: PathBuf,
    slots: Arc<Semaphore>,
}

impl Uploads {
    /// Deletes files that a crash left behind: they are not redacted.
    pub fn open(home: &Path) -> io::Result<Self> {
        let dir = std::path::absolute(home.join(DIR))?;
        if let Err(error) = std::fs::remove_dir_all(&dir)
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!(%error, dir = %dir.display(), "cannot delete interrupted uploads");
        }
        Ok(Self { dir, slots: Arc::new(Semaphore::new(MAX_CONCURRENT)) })
    }

    /// Streams the files of `manifest` from `body` to disk.
    pub async fn stage(&self, manifest: UploadManifest, mut body: impl AsyncBufRead + Unpin) -> ApiResult<Upload> {
        validate(&manifest)?;
        let _slot = self.slots.clone().try_acquire_owned().map_err(|_| {
            ApiError::unavailable(format!("{MAX_CONCURRENT} uploads are already in progress: try again later"))
        })?;
        fs::create_dir_all(&self.dir).await.map_err(failed)?;
        let dir = folklore_os::private::temporary_dir("upload-", &self.dir);
        let upload = Upload { dir: dir.map_err(failed)?, manifest, _slot };
        let [outcomes, files] = upload.directories();
        if let Some(table) = &upload.manifest.outcomes {
            receive(&outcomes, table, &mut body).await?;
        }
        for file in &upload.manifest.files {
            receive(&files, file, &mut body).await?;
        }
        if !body.fill_buf().await.map_err(failed)?.is_empty() {
            return Err(ApiError::bad_request("the upload is longer than the sizes in its manifest"));
        }
        Ok(upload)
    }
}

/// Staged files, which are deleted when this is dropped.
pub struct Upload {
    dir: TempDir,
    manifest: UploadManifest,
    _slot: OwnedSemaphorePermit,
}

impl Upload {
    /// The directories of the outcomes table and of the files.
    pub fn directories(&self) -> [PathBuf; 2] {
        ["outcomes", "files"].map(|name| self.dir.path().join(name))
    }

    /// The import of the staged files.
    pub fn request(&self) -> ImportRequest {
        let UploadManifest {
            files,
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
        } = self.manifest.clone();
        let [outcomes_dir, files_dir] = self.directories();
        let mut seen = BTreeSet::new();
        let roots = files.iter().filter_map(|file| file.name.split('/').next()).filter(|root| seen.insert(*root));
        let paths = roots.map(|root| files_dir.join(root)).collect();
        let outcomes = outcomes.map(|table| outcomes_dir.join(table.name));
        ImportRequest {
            paths,
            format,
            outcomes,
            induce,
            model: ModelRequest::default(),
            bank,
            max_calls,
            max_tokens,
            dry_run,
            shard,
            personal,
            project,
            cases,
        }
    }

    /// Where the staged notes came from.
    pub fn notes(&self) -> BTreeMap<PathBuf, NoteOrigin> {
        let [_, dir] = self.directories();
        self.manifest.files.iter().filter_map(|file| Some((dir.join(&file.name), file.note.clone()?))).collect()
    }

    /// Deletes the files without blocking the runtime.
    pub async fn remove(self) {
        if let Err(error) = fs::remove_dir_all(self.dir.path()).await {
            tracing::warn!(%error, "cannot delete an upload");
        }
    }
}

/// Reads the first line of an upload.
pub async fn read_manifest(body: impl AsyncBufRead + Unpin) -> ApiResult<UploadManifest> {
    let mut line = Vec::new();
    body.take(MAX_MANIFEST_BYTES).read_until(b'\n', &mut line).await.map_err(failed)?;
    if !line.starts_with(b"{") || !line.ends_with(b"\n") {
        return Err(ApiError::bad_request(format!(
            "an upload starts with its manifest: a JSON object on one line of at most {MAX_MANIFEST_BYTES} bytes"
        )));
    }
    folklore_formats::json::read(&line).map_err(|error| ApiError::bad_request(format!("invalid manifest: {error}")))
}

fn validate(manifest: &UploadManifest) -> ApiResult<()> {
    let all = || manifest.files.iter().chain(&manifest.outcomes);
    let bytes = all().map(|file| file.size).fold(0, u64::saturating_add);
    if !(1..=MAX_UPLOAD_FILES).contains(&manifest.files.len()) || bytes > MAX_UPLOAD_BYTES as u64 {
        return Err(ApiError::bad_request(format!(
            "an upload has 1 to {MAX_UPLOAD_FILES} files and at most {MAX_UPLOAD_BYTES} bytes"
        )));
    }
    // On Windows these separate folders, or name a drive or a stream, and trailing dots and spaces are dropped.
    let is_special = |part: &str| cfg!(windows) && (part.contains(['\\', ':']) || part.ends_with(['.', ' ']));
    let is_plain =
        |(depth, part): (usize, &str)| depth < MAX_DEPTH && !matches!(part, "" | "." | "..") && !is_special(part);
    all().find(|file| !file.name.split('/').enumerate().all(is_plain)).map_or(Ok(()), |file| Err(bad_name(file)))
}

async fn receive(dir: &Path, file: &UploadFile, body: impl AsyncBufRead + Unpin) -> ApiResult<()> {
    let path = dir.join(&file.name);
    let create = async {
        fs::create_dir_all(path.parent().unwrap_or(dir)).await?;
        fs::File::create_new(&path).await
    };
    let mut target = create.await.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists | ErrorKind::NotADirectory | ErrorKind::InvalidFilename | ErrorKind::InvalidInput => {
            bad_name(file)
        }
        _ => failed(error),
    })?;
    if tokio::io::copy_buf(&mut body.take(file.size), &mut target).await.map_err(failed)? < file.size {
        return Err(ApiError::bad_request(format!("the upload ends within '{}'", brief(&file.name))));
    }
    Ok(())
}

fn bad_name(file: &UploadFile) -> ApiError {
    ApiError::bad_request(format!(
        "invalid file name '{}': use a unique relative path of up to {MAX_DEPTH} components, without '.' or '..'",
        brief(&file.name)
    ))
}

fn failed(error: io::Error) -> ApiError {
    ApiError::failed(format!("cannot store the upload: {}", error.kind()))
}
