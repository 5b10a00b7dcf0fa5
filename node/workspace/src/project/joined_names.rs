//! The names under which a checkout joined its team. They stand in for a remote, which some sandboxes remove.
//!
//! The file is in git's own directory, so no clone receives it. It holds only while the team file names the same team.

use std::{
    fs,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use folklore_os::Replacement;
use serde::{Deserialize, Serialize};

use super::{Project, TeamFile, common_git_dir};

#[derive(Serialize, Deserialize)]
struct JoinedNames {
    /// The id in the team file.
    bank: String,
    names: Vec<String>,
}

impl Project {
    /// Makes the checkout keep its present names whenever it has no remote.
    pub fn keep_names(&self, bank: &str) -> ApiResult<()> {
        let path = file(&self.root);
        let json = serde_json::json!(JoinedNames { bank: bank.to_owned(), names: self.names() }).to_string();
        let written = Replacement::shared(&path).and_then(|file| file.with(json.as_bytes())?.commit());
        written.map(drop).map_err(|error| ApiError::failed(format!("cannot write {}: {error}", path.display())))
    }
}

/// Never empty.
pub(super) fn read(root: &Path) -> Option<Vec<String>> {
    let JoinedNames { bank, names } = serde_json::from_slice(&fs::read(file(root)).ok()?).ok()?;
    let team = TeamFile::read(root).ok()??;
    (team.bank == bank && !names.is_empty()).then_some(names)
}

fn file(root: &Path) -> PathBuf {
    common_git_dir(root).join("folklore-names.json")
}
