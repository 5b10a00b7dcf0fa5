//! Applies the decision about who may read a lesson to one that is taught.

use folklore_api::{self as api, ApiError, ApiResult, SupersededLesson};
use folklore_banks::local_bank;
use folklore_event_handlers::Conversations;
use folklore_fixes::tags::{PRIVATE_TAG, PROJECT_PREFIX, Tags};
use folklore_ingest::Replaced;
use folklore_privacy::{LessonSource, Readers};
use folklore_scope::personal::{self, PERSONAL_TAG};
use folklore_store::storage::bank::BankInfo;

use super::Lessons;

/// The bank that gets a lesson.
pub(super) struct Destination {
    pub bank: BankInfo,
    /// Why the intended bank's readers may not get the lesson, so that it goes to the local bank.
    pub withheld: Option<String>,
    is_personal: bool,
}

impl Destination {
    /// Those of the `named` lessons that the new one may replace. Readers who will not get it keep the old ones.
    pub fn replaceable(&self, named: &[Replaced]) -> Vec<Replaced> {
        if self.withheld.is_some() { Vec::new() } else { named.to_vec() }
    }

    /// Adds to a response why the lesson is withheld, and that the `named` lessons stay for that reason.
    pub fn explain(self, mut response: api::SupersedeResponse, named: &[Replaced]) -> api::SupersedeResponse {
        response.personal = self.is_personal;
        if let Some(reason) = self.withheld {
            response.warning = Some(reason);
            let stays = |old: &Replaced| SupersededLesson::unchanged(&old.id, "its readers do not get the new lesson");
            response.set_superseded(response.all_superseded().cloned().chain(named.iter().map(stays)).collect());
        }
        response
    }
}

impl Lessons {
    /// Decides whether `bank` may get a lesson with these trigger `phrases`, and adjusts the tags that record its source.
    ///
    /// Clients pass a project's bank, or the one in their settings, by id. A bank that is given by name, except through
    /// MCP, was chosen for this lesson and always gets it, unless the lesson is personal.
    pub(super) fn destination(
        &self,
        conversations: Option<&Conversations>,
        bank: BankInfo,
        lesson: &mut api::TeachRequest,
        phrases: &[String],
    ) -> ApiResult<Destination> {
        if lesson.tags.has(PERSONAL_TAG) {
            if self.banks.view.bank.is_some() {
                return Err(ApiError::refused(
                    "a token for one bank cannot store a personal lesson, because the bank's members would get it: \
                     teach it on your own node",
                ));
            }
            let local = self.banks.resolve(Some(local_bank::SELECTOR))?;
            personal::mark(&mut lesson.tags, &bank.id, &local.id);
            return Ok(Destination { bank: local, withheld: None, is_personal: true });
        }
        let readers = self.mailboxes.readers(&bank);
        let is_by_tool = lesson.evidence.as_ref().is_some_and(|evidence| evidence.agent == api::MCP_AGENT);
        let is_named =
            |name: &str| name == bank.name || self.banks.shard(&bank).is_some_and(|shard| shard.bank == name);
        let is_chosen = lesson.bank.as_deref().is_some_and(is_named) && !is_by_tool;
        // A caller that is confined to one bank has no other, and must not learn of conversations.
        let is_confined = self.banks.view.bank.is_some();
        let projects: Vec<_> = lesson.tags.projects().cloned().collect();
        let mut source = None;
        let needs_source = !is_chosen || readers == Readers::ThisNode;
        if needs_source
            && !is_confined
            && let Some(project) = visit_behind(conversations, lesson, phrases)?
        {
            lesson.tags.push(PRIVATE_TAG.into());
            source = Some(format!("the conversation's work in {project}"));
        }
        let verdict = readers.admit(&LessonSource::of_tags(&lesson.tags));
        // A bank in a client's settings is the user's choice for all projects, but not for what is private.
        let is_for_all = lesson.bank.is_some() && LessonSource::of_tags(&lesson.tags) != LessonSource::Private;
        let may_divert = !is_chosen && !is_for_all && !is_confined;
        if may_divert && let Err(reason) = verdict {
            let source = source.unwrap_or_else(|| reason.to_string());
            let explanation = format!(
                "the lesson stays on this machine, because it may come from {source}; the user can share it with \
                 'folklore teach --bank {}'",
                bank.name
            );
            let bank = self.banks.resolve(Some(local_bank::SELECTOR))?;
            return Ok(Destination { bank, withheld: Some(explanation), is_personal: false });
        }
        if verdict.is_ok() && matches!(readers, Readers::Team(_)) {
            let kept = readers.source_tags(projects);
            lesson.tags.retain(|tag| !tag.starts_with(PROJECT_PREFIX) || kept.contains(tag));
        }
        Ok(Destination { bank, withheld: None, is_personal: false })
    }
}

/// The other project whose visit a lesson with these trigger `phrases` may come from.
pub(super) fn visit_behind(
    conversations: Option<&Conversations>,
    lesson: &api::TeachRequest,
    phrases: &[String],
) -> ApiResult<Option<String>> {
    let Some(conversations) = conversations else { return Ok(None) };
    let projects: Vec<_> = lesson.tags.projects().cloned().collect();
    let fields = [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.not_when, &lesson.task];
    let text: Vec<_> = fields.into_iter().chain(phrases).map(String::as_str).collect();
    conversations.listing.visit_behind(&projects, &text.join("\n"))
}
