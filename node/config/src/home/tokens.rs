//! The file of lasting tokens, as far as code below the interfaces needs to know it.

use std::{fs, io::ErrorKind, path::Path};

use serde::de::IgnoredAny;
use serde_json::Value;

use super::{Home, HomeError};

pub const TOKENS: &str = "tokens.json";

/// Whether the node has lasting tokens. A file that cannot be read may have some.
pub fn has_tokens(home: &Path) -> bool {
    match fs::read(home.join(TOKENS)) {
        Ok(bytes) => !serde_json::from_slice::<Vec<IgnoredAny>>(&bytes).is_ok_and(|tokens| tokens.is_empty()),
        Err(error) => error.kind() != ErrorKind::NotFound,
    }
}

/// Removes the tokens that `later` lacks from `home`, and returns their names. `None` if either file cannot be read.
///
/// Removing the file is a way to revoke all tokens, so a missing one counts as empty.
pub fn drop_tokens_missing_from(home: &Home, later: &Home) -> Result<Option<Vec<String>>, HomeError> {
    let read = |home: &Home| home.read_json::<Vec<Value>>(TOKENS, "remove it").map(Option::unwrap_or_default);
    let (Ok(tokens), Ok(valid)) = (read(home), read(later)) else { return Ok(None) };
    // A revoked token's name may have been given to a new one.
    let is_valid = |token: &Value| valid.iter().any(|other| other["hash"] == token["hash"]);
    let (kept, revoked): (Vec<Value>, Vec<Value>) = tokens.into_iter().partition(is_valid);
    if !revoked.is_empty() {
        home.write_json(TOKENS, &kept)?;
    }
    Ok(Some(revoked.iter().filter_map(|token| token["info"]["name"].as_str()).map(String::from).collect()))
}
