//! Keeps an ended script's report across a restart, until its run has it.
//!
//! A report cannot be redacted yet, because only its run knows which typed values are passwords. So it is encrypted with
//! a key that is derived from the script's id. The id is in the script's result, which the agent holds: without that
//! result, the file says nothing.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use data_encoding::HEXLOWER;
use folklore_os::private;
use serde::{Serialize, de::DeserializeOwned};

/// The directory in a home.
const DIR: &str = "scripts";
const NAME_CONTEXT: &str = "folklore 2027-01 script report name";
const KEY_CONTEXT: &str = "folklore 2027-01 script report key";

pub(crate) struct ReportFiles {
    dir: PathBuf,
}

impl ReportFiles {
    pub fn of_home(home: &Path) -> Self {
        Self { dir: home.join(DIR) }
    }

    /// Does not wait for the disk, so the file outlasts the process, but perhaps not a power cut.
    pub fn write(&self, id: &str, report: &impl Serialize) -> io::Result<()> {
        let mut content = serde_json::to_vec(report)?;
        key_of(id)?.seal_in_place_append_tag(nonce(), Aad::empty(), &mut content).map_err(io::Error::other)?;
        private::create_dir(&self.dir)?;
        private::options().write(true).create_new(true).open(self.path_of(id))?.write_all(&content)
    }

    /// `None` if the script has no file.
    pub fn read<T: DeserializeOwned>(&self, id: &str) -> io::Result<Option<T>> {
        let mut content = match fs::read(self.path_of(id)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            content => content?,
        };
        let is_damaged = |_| io::Error::new(io::ErrorKind::InvalidData, "the file is damaged");
        let plain = key_of(id)?.open_in_place(nonce(), Aad::empty(), &mut content).map_err(is_damaged)?;
        Ok(Some(serde_json::from_slice(plain)?))
    }

    pub fn delete(&self, id: &str) {
        delete(&self.path_of(id));
    }

    /// Returns whether any file is left.
    pub fn delete_older_than(&self, age: Duration) -> bool {
        let mut has_more = false;
        for file in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let Ok(written) = file.metadata().and_then(|it| it.modified()) else { continue };
            if written.elapsed().is_ok_and(|elapsed| elapsed >= age) {
                delete(&file.path());
            } else {
                has_more = true;
            }
        }
        has_more
    }

    fn path_of(&self, id: &str) -> PathBuf {
        self.dir.join(HEXLOWER.encode(&blake3::derive_key(NAME_CONTEXT, id.as_bytes())[..16]))
    }
}

fn key_of(id: &str) -> io::Result<LessSafeKey> {
    let key = UnboundKey::new(&AES_256_GCM, &blake3::derive_key(KEY_CONTEXT, id.as_bytes()));
    Ok(LessSafeKey::new(key.map_err(io::Error::other)?))
}

/// A script ends once, so its key encrypts one message.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

fn delete(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(%error, path = %path.display(), "cannot delete a script's report");
    }
}
