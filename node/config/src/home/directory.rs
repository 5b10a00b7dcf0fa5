//! Locates a home, and reads and writes its files.

use std::{
    fmt::Display,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_os::{Replacement, dirs};
use folklore_store::integrity::{
    checksum,
    notes::{self, Note},
};
use serde::{Serialize, de::DeserializeOwned};

use super::error::HomeError;
use crate::{Config, private_files::optional};

pub const IDENTITY: &str = "identity.key";
pub const STORE: &str = "store";
/// The largest file that is read whole. It holds the most tickets at their largest.
const MAX_FILE_BYTES: u64 = 2 * 1024 * 1024;

/// An existing home. Cheap to clone; holds no lock and no key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    pub(super) dir: PathBuf,
    /// Set for a daemon.
    pub(super) config: Option<Arc<Config>>,
}

impl Home {
    /// The default location: `$XDG_DATA_HOME/folklore`, else `~/.local/share/folklore`, or
    /// `%LOCALAPPDATA%\folklore` on Windows.
    pub fn default_dir() -> Result<PathBuf, HomeError> {
        dirs::data().map(|share| share.join("folklore")).ok_or(HomeError::NoPlace)
    }

    /// Refers to `dir`, which need not hold a home yet.
    pub fn at(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), config: None }
    }

    /// Opens the home in `dir`.
    pub fn open(dir: &Path) -> Result<Self, HomeError> {
        let home = Self::at(dir);
        match fs::metadata(home.dir.join(IDENTITY)) {
            Ok(_) => Ok(home),
            // A home may exist, so the user must not be told to create one.
            Err(source) if source.kind() == io::ErrorKind::PermissionDenied => {
                Err(HomeError::Io { path: dir.to_owned(), source })
            }
            Err(_) => Err(home.without_key()),
        }
    }

    /// Tells a home that was never created from one whose key was lost.
    pub(super) fn without_key(&self) -> HomeError {
        let dir = self.dir.clone();
        // Another process may have created the key, and then the store, since the caller looked for the key.
        let is_lost = self.store_dir().exists() && !self.is_made();
        if is_lost { HomeError::KeyLost(dir) } else { HomeError::NotMade(dir) }
    }

    /// The directory, as it was named.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The store's directory, which exists once a daemon has run.
    pub fn store_dir(&self) -> PathBuf {
        self.dir.join(STORE)
    }

    pub fn database_file(&self) -> PathBuf {
        self.store_dir().join("bank").join("db")
    }

    pub fn vectors_dir(&self) -> PathBuf {
        self.store_dir().join("vectors")
    }

    pub fn with_config(self, config: Arc<Config>) -> Self {
        Self { config: Some(config), ..self }
    }

    /// Reads the home's `folklore.toml`, unless the home has a configuration already.
    pub fn configured(self) -> ApiResult<Self> {
        if self.config.is_some() {
            return Ok(self);
        }
        let config = Config::from_file(&self.dir)?;
        Ok(self.with_config(Arc::new(config)))
    }

    /// The daemon's configuration, or else the defaults.
    pub fn config(&self) -> Arc<Config> {
        self.config.clone().unwrap_or_else(|| Arc::new(Config::defaults(&self.dir)))
    }

    pub(super) fn damaged(&self, name: &str, reason: impl Display, remedy: &'static str) -> HomeError {
        HomeError::Damaged { path: self.dir.join(name), reason: reason.to_string(), remedy }
    }

    pub(super) fn read(&self, name: &str) -> Result<Option<Vec<u8>>, HomeError> {
        let (path, mut bytes) = (self.dir.join(name), Vec::new());
        let read = File::open(&path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes));
        Ok(optional(read).map_err(HomeError::io(&path))?.map(|_| bytes))
    }

    /// Returns `None` if the file does not exist.
    pub fn read_json<T: DeserializeOwned>(&self, name: &str, remedy: &'static str) -> Result<Option<T>, HomeError> {
        self.read(name)?
            .map(|bytes| folklore_formats::json::read(&bytes).map_err(|error| self.damaged(name, error, remedy)))
            .transpose()
    }

    pub fn write_json<T: Serialize>(&self, name: &str, value: &T) -> Result<(), HomeError> {
        // A person may have edited the file, so it was used in spite of its checksum. The new one must not hide that.
        if self.read(name).ok().flatten().is_some_and(|old| checksum::is_wrong(&old)) {
            notes::add(&self.dir.join(name), Note::Lost);
        }
        self.overwrite_json(name, value)
    }

    /// Writes a value that takes nothing from the old file, and so mends any damage to it.
    pub(super) fn overwrite_json<T: Serialize>(&self, name: &str, value: &T) -> Result<(), HomeError> {
        let text = serde_json::to_string_pretty(value)
            .map_err(|error| HomeError::Io { path: self.dir.join(name), source: io::Error::other(error) })?;
        self.write(name, &checksum::append(text.into_bytes()))
    }

    /// Writes without indentation, for a large file that no person edits.
    pub fn write_compact_json<T: Serialize>(&self, name: &str, value: &T) -> Result<(), HomeError> {
        let bytes = serde_json::to_vec(value)
            .map_err(|error| HomeError::Io { path: self.dir.join(name), source: io::Error::other(error) })?;
        self.write(name, &checksum::append(bytes))
    }

    /// Replaces a private file atomically and durably.
    pub(super) fn write(&self, name: &str, bytes: &[u8]) -> Result<(), HomeError> {
        let path = self.dir.join(name);
        // Only the holder of the lock writes.
        let staged = Replacement::via(&self.dir.join(format!("{name}.new")), &path);
        staged.and_then(|staged| staged.with(bytes)?.commit()).map(drop).map_err(HomeError::io(&path))
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), HomeError> {
        let path = self.dir.join(name);
        optional(fs::remove_file(&path)).map(drop).map_err(HomeError::io(&path))
    }
}
