//! The file of lasting tokens, as far as code below the interfaces needs to know it.

use std::{fs, io::ErrorKind, path::Path};

use serde::de::IgnoredAny;

pub(crate) const TOKENS: &str = "tokens.json";

/// Whether the node has lasting tokens. A file that cannot be read may have some.
pub(crate) fn has_tokens(home: &Path) -> bool {
    match fs::read(home.join(TOKENS)) {
        Ok(bytes) => !serde_json::from_slice::<Vec<IgnoredAny>>(&bytes).is_ok_and(|tokens| tokens.is_empty()),
        Err(error) => error.kind() != ErrorKind::NotFound,
    }
}
