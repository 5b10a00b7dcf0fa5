//! The settings of a home, and the record of its active embedder.

use folklore_embedding::EmbedderSettings;
use folklore_store::redact::Allow;

use super::{
    directory::Home,
    error::{CORRECT_OR_REMOVE, HomeError},
    serving::HomeLock,
};
use crate::Config;

const ANSWERING: &str = "answering.json";
/// Values that redaction leaves alone, one a line.
const ALLOW: &str = "redact.allow";

impl Home {
    /// Whether the home has an embedder besides the built-in one. That of its file counts even if a flag keeps this
    /// daemon from using it.
    pub fn names_embedder(&self) -> bool {
        let in_file = Config::from_file(&self.dir).is_ok_and(|config| config.has_other_embedder());
        in_file || self.config().has_other_embedder()
    }

    /// The service or local model that last served queries.
    pub fn active_embedder(&self) -> Result<EmbedderSettings, HomeError> {
        let Some(fields) = self.read_json(ANSWERING, CORRECT_OR_REMOVE)? else { return Ok(Default::default()) };
        EmbedderSettings::from_fields(fields, &self.dir).map_err(|it| self.damaged(ANSWERING, it, CORRECT_OR_REMOVE))
    }

    pub fn set_active_embedder(&self, _lock: &HomeLock, settings: &EmbedderSettings) -> Result<(), HomeError> {
        if self.active_embedder().is_ok_and(|active| active == *settings) {
            return Ok(());
        }
        self.overwrite_json(ANSWERING, &settings.to_json())
    }

    /// The contents of `redact.allow`, if that file exists.
    pub fn allow_list(&self) -> Result<Option<Allow>, HomeError> {
        let Some(bytes) = self.read(ALLOW)? else { return Ok(None) };
        let text =
            str::from_utf8(&bytes).map_err(|_| self.damaged(ALLOW, "it is not UTF-8 text", CORRECT_OR_REMOVE))?;
        Allow::parse(text).map(Some).map_err(|error| self.damaged(ALLOW, error, CORRECT_OR_REMOVE))
    }
}
