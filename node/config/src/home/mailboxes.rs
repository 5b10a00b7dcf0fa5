//! What the parts below `sharing` need to know of `mailboxes.json`.

use std::path::Path;

use serde::Deserialize;

use super::Home;

pub(crate) const MAILBOXES: &str = "mailboxes.json";

#[derive(Deserialize)]
struct Mailbox {
    ci: bool,
}

/// Whether the home has joined a team with `--ci`. One whose file cannot be read may have.
pub fn is_sandbox(home: &Path) -> bool {
    match Home::at(home).read_json::<Vec<Mailbox>>(MAILBOXES, "") {
        Ok(mailboxes) => mailboxes.unwrap_or_default().iter().any(|mailbox| mailbox.ci),
        Err(_) => true,
    }
}
