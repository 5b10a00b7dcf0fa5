//! The private folder of a backtest, and the names of its files.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use folklore_config::private_files as files;
use folklore_os::{dirs, lock, private};

use super::{Options, wording::quoted};

/// It also marks a folder as a backtest's.
const LOCK: &str = "backtest.lock";
const DIGEST_CHARS: usize = 32;
const NAME_CHARS: usize = 12;

/// Locked until it is dropped.
pub(super) struct Folder {
    path: PathBuf,
    _lock: File,
}

impl Folder {
    pub fn open(options: &Options) -> ApiResult<Self> {
        let path = match &options.dir {
            Some(dir) => files::at(dir, || std::path::absolute(dir))?,
            None => default_path(options)?,
        };
        let has_files = files::at(&path, || {
            private::create_dir(&path)?;
            Ok(fs::read_dir(&path)?.next().is_some())
        })?;
        // The user is told to delete the whole folder.
        if has_files && !path.join(LOCK).exists() {
            return Err(ApiError::bad_request(format!(
                "{} has other files: name a new or empty folder with --dir",
                path.display()
            )));
        }
        let (file, is_locked) = files::at(&path, || {
            private::restrict(&path)?;
            let file = private::options().create(true).write(true).open(path.join(LOCK))?;
            lock::try_acquire(&file).map(|is_locked| (file, is_locked))
        })?;
        if !is_locked {
            return Err(ApiError::failed(format!(
                "another backtest is working in {}: wait for it, or name another folder with --dir",
                path.display()
            )));
        }
        Ok(Self { path, _lock: file })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn system_prompt(&self) -> PathBuf {
        self.path.join("system.txt")
    }

    pub fn journal(&self) -> PathBuf {
        self.path.join("answers.jsonl")
    }

    pub fn page(&self) -> PathBuf {
        self.path.join("report.html")
    }

    /// The directory of the site whose inputs have this [`digest`].
    pub fn site(&self, digest: &str) -> PathBuf {
        self.path.join(format!("site-{}", &digest[..NAME_CHARS]))
    }

    pub fn describe(&self) -> String {
        let path = quoted(&self.path.to_string_lossy());
        format!("A private folder keeps copies of the cases, and all answers. To delete it: rm -r {path}")
    }
}

/// One folder for each set of files and model, so that two models can be tested at once.
fn default_path(options: &Options) -> ApiResult<PathBuf> {
    let cache = dirs::cache().filter(|dir| dir.is_absolute());
    let cache = cache.ok_or_else(|| ApiError::bad_request("HOME is not set: name a folder with --dir"))?;
    let mut parts = Vec::from_iter(options.models.iter().flat_map(|models| [models.url.clone(), models.agent.clone()]));
    for file in &options.files {
        parts.push(files::at(file, || dirs::canonicalize(file))?.to_string_lossy().into_owned());
    }
    // On Windows, the folder `folklore` beside it is the user's own home.
    Ok(cache.join("folklore-backtests").join(&digest(&parts)[..NAME_CHARS]))
}

/// A hash in hexadecimal, which differs for different lists.
pub(super) fn digest(parts: &[impl AsRef<[u8]>]) -> String {
    let mut hasher = blake3::Hasher::new();
    for part in parts.iter().map(AsRef::as_ref) {
        hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
    }
    hasher.finalize().to_hex()[..DIGEST_CHARS].to_owned()
}
