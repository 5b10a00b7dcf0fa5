//! Tells the user once that earlier releases have shared sentences from their prompts.

use std::sync::atomic::Ordering;

use super::Conversations;
use crate::{
    api::Answer,
    conversations::event::{Event, Kind},
};

/// The store's setting that exists once the user has been told.
const TOLD: &str = "shared-rules-notice";

impl Conversations {
    /// The notice, if it is due with the reply to `event`. The banks are searched once after each start.
    pub(super) fn shared_rules_notice(&self, event: &Event) -> Answer<Option<String>> {
        let is_user = !event.origin.unattended && !event.origin.confined && event.subagent.is_none();
        if !is_user || !matches!(event.kind, Kind::Prompt { .. }) {
            return Ok(None);
        }
        let store = self.ingest.store();
        if self.has_searched_rules.swap(true, Ordering::Relaxed) || store.setting(TOLD).is_some() {
            return Ok(None);
        }
        if self.ingest.shared_rules()?.is_empty() {
            return Ok(None);
        }
        store.set_setting(TOLD, b"1")?;
        Ok(Some(
            "Folklore: an earlier release put sentences from your prompts into a bank that others may read. Run \
             `folklore doctor` to see them, and how to erase those that are personal."
                .into(),
        ))
    }
}
