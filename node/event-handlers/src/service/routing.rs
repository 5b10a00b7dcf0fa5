//! Decides a conversation's bank, its audience and its key in the statistics.

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult, LOCAL_BANK, OtherBanks};
use folklore_banks::local_bank;
use folklore_events::{Event, EventKind, Origin};
use folklore_ingest::Ingest;
use folklore_privacy::altered;
use folklore_protocol::BankId;
use folklore_recall::Audience;
use folklore_run_log::Session;
use folklore_sharing::{MailboxLink, Mailboxes};
use folklore_stats::RunKey;
use folklore_store::storage::bank::BankInfo;
use folklore_workspace::{ProjectHistory, project};

/// As much of a bank's id as `install` puts into a hook's command.
const BANK_PREFIX_CHARS: usize = 16;

/// Finds a bank by name or id.
pub type BankResolver = dyn Fn(&str) -> ApiResult<BankInfo> + Send + Sync;

pub struct Routing {
    pub(super) resolve_bank: Arc<BankResolver>,
    /// The id that the local bank gets when it is first used.
    pub(super) unused_local_bank: BankId,
    pub(super) ingest: Ingest,
    pub(super) mailboxes: Arc<Mailboxes>,
}

impl Routing {
    /// Joining a project's team overrides the bank that the hooks were installed with, but not a gateway's, whose
    /// callers name their projects. Returns the team's mailbox.
    pub(super) fn route_to_team(&self, origin: &mut Origin) -> Option<Arc<MailboxLink>> {
        // Tags are scanned for secrets, which every event would otherwise pay for.
        if origin.confined || origin.is_mixed() || self.mailboxes.all().is_empty() {
            return None;
        }
        let projects = match origin.environment() {
            Some(_) => project::shared_tags(&origin.project, &origin.aliases),
            None => origin.projects(),
        };
        let team = self.mailboxes.of_project(&projects)?;
        if is_bound_to_bank(origin) && self.bank_of(origin).to_string() != team.settings.bank {
            return None;
        }
        origin.bank = team.settings.bank.get(..BANK_PREFIX_CHARS).map(Into::into);
        Some(team)
    }

    /// The audience for which a conversation's lessons are selected, as if it had been given none yet.
    pub(super) fn audience<'a>(&self, session: &'a Session) -> Audience<'a> {
        let bank = self.chosen_bank(&session.origin).ok().flatten().map(|bank| bank.id);
        let other_banks = if session.origin.confined {
            OtherBanks::None
        } else if is_bound_to_bank(&session.origin) {
            OtherBanks::Followed
        } else {
            OtherBanks::Own
        };
        Audience {
            projects: session.projects(),
            shared_projects: project::shared_tags(&session.origin.project, &session.origin.aliases),
            missing: &session.missing,
            packages: Some(&session.uses),
            os: session.origin.os,
            is_hook: true,
            gets_exceptions: session.origin.unattended,
            is_fleet: self.is_fleet(&session.origin),
            work: session.work.clone(),
            ..Audience::new(bank, other_banks)
        }
    }

    pub(super) fn is_fleet(&self, origin: &Origin) -> bool {
        origin.kind().is_fleet(|| self.mailboxes.use_for_advice(&self.bank_of(origin)))
    }

    pub(super) fn chosen_bank(&self, origin: &Origin) -> ApiResult<Option<BankInfo>> {
        // The first project's bank may have members who have no access to the other project.
        if origin.is_mixed() && !origin.confined {
            return Ok(None);
        }
        match origin.bank.as_deref().map(&*self.resolve_bank).transpose()? {
            Some(bank) if bank.is_public() => Err(ApiError::refused(format!("bank '{}' is public", bank.name))),
            bank => Ok(bank),
        }
    }

    /// The bank under which a conversation is listed and counted.
    pub(super) fn bank_of(&self, origin: &Origin) -> BankId {
        self.chosen_bank(origin).ok().flatten().map_or_else(|| self.local_bank(), |bank| bank.id)
    }

    /// Whether the conversation's replies may become examples or precedents, and so must be recorded.
    pub(super) fn keeps_examples(&self, origin: &Origin) -> bool {
        let library = self.ingest.library();
        let keeps_any = |bank: BankId| library.has_examples(&bank) || (origin.unattended && library.keeps_cases(&bank));
        origin.bank.is_some() && keeps_any(self.bank_of(origin))
    }

    /// Marks what would make a false example of the agent's words. Only an event that is not yet redacted shows it.
    pub(super) fn prepare_for_examples(&self, event: &mut Event) {
        let bank = self.keeps_examples(&event.origin).then(|| self.bank_of(&event.origin));
        if bank.is_some() {
            event.mark_altered();
        } else {
            event.attachments = None;
        }
        let mut texts = Vec::from_iter(&mut event.said);
        if let EventKind::Tool { action, observation } = &mut event.kind {
            texts.extend([action, observation]);
        }
        for text in texts {
            match &bank {
                Some(bank) => self.ingest.redaction().mask_operator_secrets(bank, text),
                // A client on another machine does not know the bank's policy.
                None => altered::unmark(text),
            }
        }
    }

    /// The id of the local bank. The bank is not created here, since that takes a sync.
    pub(super) fn local_bank(&self) -> BankId {
        self.ingest
            .store()
            .banks()
            .into_iter()
            .find(local_bank::is_local)
            .map_or(self.unused_local_bank, |bank| bank.id)
    }

    /// A session whose file was deleted begins again as another run.
    pub(super) fn run_key(&self, session: &Session) -> RunKey {
        let Session { origin, began_ms, .. } = session;
        let id = format!("{} {} {began_ms}", self.ingest.author(), origin.run_id());
        let project = session.projects().into_iter().next().unwrap_or_default();
        RunKey::new(&id, &self.bank_of(origin), &origin.agent, &project).in_session(&origin.session)
    }

    /// The bank that gets a conversation's lessons.
    pub(super) fn target_bank(&self, origin: &Origin) -> ApiResult<BankId> {
        let may_write = |bank: &BankInfo| self.ingest.check_may_write(&bank.id).is_ok();
        let chosen = self.chosen_bank(origin).ok().flatten().filter(may_write);
        if chosen.is_none() && origin.confined {
            return Err(ApiError::refused("the conversation is confined to a bank that this node cannot write to"));
        }
        Ok(chosen.map_or_else(|| self.local_bank(), |bank| bank.id))
    }

    /// The write that creates `bank`, if that is the local bank and has not been used yet.
    pub(super) fn creation_of(&self, bank: BankId) -> Option<impl FnOnce() -> ApiResult<()> + use<>> {
        let resolve = self.resolve_bank.clone();
        let is_new = bank == self.unused_local_bank && self.ingest.catalogue().roster(&bank).is_none();
        is_new.then_some(move || resolve(LOCAL_BANK).map(drop))
    }

    pub fn project_history(&self) -> &ProjectHistory {
        self.mailboxes.history()
    }
}

/// An agent without a user may serve strangers. Once it has a bank, the node's other private banks are not its own.
fn is_bound_to_bank(origin: &Origin) -> bool {
    origin.unattended && origin.bank.is_some()
}
