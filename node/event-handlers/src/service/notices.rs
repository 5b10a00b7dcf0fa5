//! Tells the user about new lessons, outages, and sentences that earlier releases have shared from their prompts.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use folklore_api::{ApiResult, short_id};
use folklore_events::{Event, EventKind, Origin};
use folklore_ingest::{Ingest, Teacher};
use folklore_protocol::LessonId;
use folklore_run_log::{LogEntry, RunFile, Session};
use folklore_scope::personal;
use folklore_sharing::Mailboxes;
use folklore_store::storage::bank::BankInfo;

use super::{Routing, is_awaited, logged, notice, read_lesson};
use crate::outages::Outages;

/// The store's setting that exists once the user has been told about shared rules.
const TOLD: &str = "shared-rules-notice";

pub(super) struct Notices {
    pub outages: Outages,
    /// Whether the banks were searched for rules from prompts since the start.
    pub has_searched_rules: AtomicBool,
    pub ingest: Ingest,
    pub teacher: Teacher,
    pub mailboxes: Arc<Mailboxes>,
    pub routing: Arc<Routing>,
}

impl Notices {
    /// The notices about new lessons and outages. A confined conversation is told about the bank `only` and no other.
    pub(super) fn announce(
        &self,
        file: &mut RunFile,
        event: &Event,
        only: Option<&BankInfo>,
        mut learned: Vec<LessonId>,
    ) -> ApiResult<Vec<String>> {
        if !is_awaited(file, event) {
            return self.teacher.announce_later(&learned).map(|()| Vec::new());
        }
        let session = file.session();
        if event.replaces_reply() {
            learned.extend(session.announced_by(&event.id));
        }
        let is_visible = |id: &LessonId| {
            only.is_none_or(|bank| self.ingest.catalogue().teaches(&self.ingest.shard_of(&bank.id, id), id))
        };
        // A notice states the fix, and some agents can read it. The control group hears only of its own lessons.
        let has_reader = !event.origin.unattended && !session.is_control();
        let unannounced = if has_reader { self.teacher.unannounced().ids()? } else { Vec::new() };
        for id in unannounced.into_iter().filter(is_visible) {
            if self.teacher.unannounced().remove_unsynced(&id)? {
                learned.push(id);
            }
        }
        let is_watched =
            event.subagent.is_none() && (matches!(event.kind, EventKind::Prompt { .. }) || !learned.is_empty());
        let outage = if is_watched { self.outage_notice(session, event) } else { None };
        let mut notices = Vec::new();
        let mut entries = Vec::new();
        if !learned.is_empty() {
            notices.extend(learned.iter().filter_map(|id| self.learned_notice(id, only)));
            notices.extend(self.sharing_notice(&event.origin));
            entries.push(LogEntry::Announced { event: event.id.clone(), lessons: learned });
        }
        if let Some(outage) = outage {
            notices.push(outage);
            entries.push(LogEntry::OutageReported);
        }
        notices.extend(logged("search for shared rules", self.shared_rules_notice(event)));
        file.append(entries)?;
        Ok(notices)
    }

    fn learned_notice(&self, id: &LessonId, only: Option<&BankInfo>) -> Option<String> {
        let catalogue = self.ingest.catalogue();
        let banks = only.map_or_else(|| catalogue.banks(), BankInfo::shards).into_iter();
        let holders: Vec<_> = banks.filter(|bank| catalogue.teaches(&bank.id, id)).map(|bank| bank.name).collect();
        let lesson = read_lesson(&self.ingest, id)?;
        let learned = match self.teacher.approvals().holds(&lesson) {
            // Without the title, which states the advice: some agents can read these lines.
            Some(danger) => format!("Folklore learned [{}], and holds it: it {danger}", short_id(&id.to_string())),
            None => notice("learned", &lesson),
        };
        let mut text = format!("{learned} (bank {})", holders.join(", "));
        if personal::words_from_prompt(&lesson).is_some() && personal::names_bank(&lesson.tags) {
            text += ". It stays on this machine. If it holds for the whole project, share it with `folklore teach`.";
        }
        Some(text)
    }

    /// Follows the notices of learned lessons, if the conversation's bank does not accept this node.
    fn sharing_notice(&self, origin: &Origin) -> Option<String> {
        let bank = self.routing.chosen_bank(origin).ok()??;
        Some(format!("Folklore: {}", self.ingest.engine().sharing_warning(self.ingest.catalogue(), &bank)?))
    }

    /// Says once in a conversation that its bank is cut off. A bank with a mailbox is made for members who are often
    /// offline, so its notice is only about lessons that cannot be exchanged.
    fn outage_notice(&self, session: &Session, event: &Event) -> Option<String> {
        let bank = self.routing.chosen_bank(&session.origin).ok()??.id;
        match self.mailboxes.of_bank(&bank) {
            Some(_) if event.origin.unattended => None,
            Some(team) => team.take_notice(&event.id),
            None if session.outage_reported => None,
            None => self.outages.notice(&bank),
        }
    }

    /// The notice about shared rules, if it is due with the reply to `event`. The banks are searched once after each start.
    fn shared_rules_notice(&self, event: &Event) -> ApiResult<Option<String>> {
        let is_user = !event.origin.unattended && !event.origin.confined && event.subagent.is_none();
        if !is_user || !matches!(event.kind, EventKind::Prompt { .. }) {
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
