//! The `tokens` section of a home's own `folklore.toml`, as a restore compares and edits it.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use serde_json::Value;

use super::{
    layer::{self, Layer, SettingSource},
    private_files, toml_file,
};

pub struct SuppliedTokens {
    path: PathBuf,
    text: String,
    layer: Layer,
    /// The path from which the file's relative paths count.
    final_path: PathBuf,
}

impl SuppliedTokens {
    /// Reads the file in `dir` as if it were in `home`. A missing file has no tokens.
    pub fn read(dir: &Path, home: &Path) -> ApiResult<Self> {
        let path = dir.join(toml_file::FILE);
        let text = private_files::optional(layer::read_text(&path))
            .map_err(|error| ApiError::failed(format!("cannot read {}: {error}", path.display())))?
            .unwrap_or_default();
        let final_path = home.join(toml_file::FILE);
        Ok(Self { layer: layer::from_toml(&final_path, &text)?, path, text, final_path })
    }

    /// The files with the tokens' secrets.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        let files = self.layer.iter().filter(|(key, _)| token_of(key).is_some() && key.ends_with(".file"));
        files.filter_map(|(_, entry)| entry.value.as_str()).map(Path::new)
    }

    /// Comments out the tokens that `later` has removed or changed, and returns their names.
    pub fn disable_unless_in(&self, later: &Self) -> ApiResult<Vec<String>> {
        let mut names: BTreeSet<&str> = self.layer.keys().filter_map(|key| token_of(key)).collect();
        names.retain(|name| self.settings_of(name) != later.settings_of(name));
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let mut lines = BTreeSet::new();
        let mut kept = self.layer.clone();
        for (key, entry) in self.layer.iter().filter(|(key, _)| token_of(key).is_some_and(|it| names.contains(it))) {
            kept.remove(key);
            if let SettingSource::File { line, .. } = entry.source {
                lines.insert(line);
            }
        }
        let mut text = String::new();
        for (number, line) in (1..).zip(self.text.split_inclusive('\n')) {
            if lines.contains(&number) {
                text += "# ";
            }
            text += line;
        }
        // One line may have several tokens.
        if layer::from_toml(&self.final_path, &text).ok() != Some(kept) {
            return Err(ApiError::refused(format!(
                "the backup's {} has tokens that this data directory has removed or changed: restore into a new \
                 directory with --data, and remove them there",
                toml_file::FILE
            )));
        }
        toml_file::write(&self.path, &text)?;
        Ok(names.into_iter().map(String::from).collect())
    }

    fn settings_of(&self, name: &str) -> BTreeMap<&String, &Value> {
        let own = self.layer.iter().filter(|(key, _)| token_of(key) == Some(name));
        own.map(|(key, entry)| (key, &entry.value)).collect()
    }
}

/// The name in a key of the form `tokens.NAME.FIELD`.
fn token_of(key: &str) -> Option<&str> {
    Some(key.strip_prefix("tokens.")?.rsplit_once('.')?.0)
}
