//! `.folklore-team.toml`: the committed file that names a project's team bank.
//!
//! It comes with a clone, so it is untrusted. Only `folklore team join` acts on it.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use folklore_api::{ApiError, ApiResult};
use folklore_os::Replacement;
use serde::Deserialize;
use toml_writer::ToTomlValue;

use super::remote;

const MAX_BYTES: u64 = 16 * 1024;
/// Enough of a bank's id to recognise it, but not to ask a peer for it.
const ID_CHARS: usize = 32;

#[derive(Deserialize)]
pub struct TeamFile {
    /// The start of the bank's id.
    pub bank: String,
    /// The URL of the mailbox, unless that is the project's own repository.
    pub remote: Option<String>,
    /// The URL of the project's repository. Only a checkout without a remote uses it.
    pub origin: Option<String>,
}

impl TeamFile {
    pub const NAME: &str = ".folklore-team.toml";

    /// The part of a bank's id that the file holds.
    pub fn id_of(bank: &str) -> &str {
        bank.get(..ID_CHARS).unwrap_or(bank)
    }

    pub fn is_id(text: &str) -> bool {
        text.len() == ID_CHARS && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    }

    /// Reads the file in a checkout's top folder, if there is one.
    pub fn read(root: &Path) -> ApiResult<Option<Self>> {
        let (path, mut bytes) = (root.join(Self::NAME), Vec::new());
        let invalid = |reason: &str| {
            ApiError::bad_request(format!("{} is invalid ({reason}): restore it with git", path.display()))
        };
        match path.metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Ok(metadata) if !metadata.is_file() || metadata.len() > MAX_BYTES => {
                return Err(invalid("it is not a small file"));
            }
            _ => File::open(&path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes)),
        }
        .map_err(|error| ApiError::failed(format!("cannot read {}: {error}", path.display())))?;
        let decoded = folklore_os::text::decode(&bytes);
        let text = decoded.exact().map_err(|_| invalid("it is not UTF-8"))?;
        let file: Self = toml::from_str(text).map_err(|error| invalid(error.message()))?;
        if !Self::is_id(&file.bank) {
            return Err(invalid(&format!("bank must be {ID_CHARS} hex digits")));
        }
        file.remote.as_deref().map(remote::check_shared).transpose().map_err(invalid)?;
        file.origin.as_deref().map(remote::check_shared).transpose().map_err(invalid)?;
        Ok(Some(file))
    }

    pub fn write(&self, root: &Path) -> ApiResult<()> {
        let mut text = String::from(
            "# This project's coding agents share their lessons through Folklore.\n\
             # To take part, run `folklore team join`. Nothing is joined or sent until you do.\n",
        );
        text += &format!("bank = {}\n", self.bank.to_toml_value());
        text.extend(self.remote.as_ref().map(|url| format!("remote = {}\n", url.to_toml_value())));
        if let Some(url) = &self.origin {
            text += &format!("# For checkouts without a remote:\norigin = {}\n", url.to_toml_value());
        }
        let path = root.join(Self::NAME);
        let written = Replacement::shared(&path).and_then(|file| file.with(text.as_bytes())?.commit());
        written.map(drop).map_err(|error| ApiError::failed(format!("cannot write {}: {error}", path.display())))
    }
}
