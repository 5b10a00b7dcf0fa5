//! `teach`: stores a lesson or the answer to an episode, in place of the lessons that it names.

use folklore_api::{
    self as api, ApiError, ApiResult, SupersedeRequest, SupersedeResponse, dropped_code_points, supersede,
};
use folklore_banks::short_bank_id;
use folklore_event_handlers::Conversations;
use folklore_fixes::tags::{PRIVATE_TAG, PROJECT_PREFIX, Tags};
use folklore_ingest::{MAX_REPLACED, NewVersion, ProjectLesson, Replaced, Stated, add_expiry, title};
use folklore_privacy::redacted_passages;
use folklore_protocol::{Evidence, Outcome};
use folklore_recall::triggers;
use folklore_run_log::{Authored, unknown_episode};
use folklore_scope::personal::{EXCEPTION_TAG, PERSONAL_TAG, scope_tags};
use folklore_store::{
    learn::Draft,
    lesson_class::{Classified, LessonRoles},
    storage::bank::BankInfo,
};

use super::Lessons;

/// The author in the evidence of a lesson that the working agent wrote.
const AGENT: &str = "agent";
pub(super) const PERSON: &str = "person";

impl Lessons {
    /// A correction is stored before the old lesson is retired, so an interruption loses neither. Safe to repeat.
    ///
    /// With `conversations`, a lesson about a project gets the bank of that project's latest conversation.
    pub fn teach(
        &self,
        conversations: Option<&Conversations>,
        request: SupersedeRequest,
    ) -> ApiResult<SupersedeResponse> {
        let dropped_characters = request.dropped_characters();
        let dropped_from_task = dropped_code_points([request.lesson.task.as_str()]);
        let mut response = self.store_taught(conversations, request)?;
        response.dropped_characters =
            if self.is_stored_routine(&response) { dropped_from_task } else { dropped_characters };
        response.rules_left_out = self.rules_left_out(&response).unwrap_or_default();
        if !response.taught.redacted.is_empty()
            && let Ok(id) = response.taught.merged_into.as_ref().unwrap_or(&response.taught.id).parse()
            && let Some(lesson) = self.banks.catalogue.lesson(&id)?
        {
            response.redacted_passages = redacted_passages(lesson.fields());
        }
        self.send_to_team(&mut response)?;
        Ok(response)
    }

    /// A routine's code keeps its invisible characters as escapes, so its author needs no warning about them.
    pub(super) fn is_stored_routine(&self, response: &SupersedeResponse) -> bool {
        let stored = response.stored_id().and_then(|id| self.banks.catalogue.lesson(&id).ok()?);
        stored.is_some_and(|lesson| lesson.class().is_routine())
    }

    fn store_taught(
        &self,
        conversations: Option<&Conversations>,
        mut request: SupersedeRequest,
    ) -> ApiResult<SupersedeResponse> {
        if let Some(known) = request.same_as.take() {
            return self.teach_same(&known, &request);
        }
        if let Some(conversations) = conversations
            && (is_by_agent(&request.lesson) || request.episode.is_some())
        {
            // The step that supplied a password may still be in the spool, and a lesson does not name its session.
            conversations.recorder.replay_unsynced()?;
        }
        self.tag_request(conversations, &mut request)?;
        let stated = self.stated(&request);
        if let Some(episode) = request.episode.take() {
            return self.answer_episode(conversations, &episode, request, stated);
        }
        let mut old = self.replaced(request.supersedes.as_deref(), request.lesson.bank.as_deref())?;
        let lesson = &mut request.lesson;
        self.keep_personal(&mut lesson.tags, &stated, &old)?;
        if lesson.tags.has(PERSONAL_TAG) && !stated.scope.names_paths() && stated.scope.os_name().is_none() {
            self.mark_exception(&mut lesson.tags, &mut old)?;
        }
        let is_agent = is_by_agent(lesson);
        let is_about_project = |tags: &[String]| {
            let roles = LessonRoles::of(tags);
            roles.is_fact || roles.is_decision || (is_agent && roles.is_instruction && tags.has_project())
        };
        let mut is_project_lesson = is_about_project(&lesson.tags);
        if let Some(first) = old.first() {
            let bank = self.banks.resolve(Some(&lesson.bank.clone().unwrap_or_else(|| first.bank.to_string())))?;
            let mut draft = Draft { fields: lesson.draft(), evidence: evidence(PERSON, lesson.evidence.clone()) };
            triggers::set_phrases(&mut draft.fields, &request.when)?;
            let inherited = self.teacher.successor(bank.id, draft, &stated, &old)?.draft.fields.tags;
            is_project_lesson |= is_about_project(&inherited);
            // A person's text does not come from a checkout that it is not for, so that must not keep it from a team.
            if !is_agent && request.project.is_none() {
                lesson.tags.retain(|tag| !tag.starts_with(PROJECT_PREFIX) || inherited.has(tag));
            }
        }
        let mut response = if is_project_lesson {
            self.teach_project(conversations, request, stated, &old)?
        } else {
            self.teach_plain(conversations, request, &stated, &old)?
        };
        if !old.is_empty()
            && let Some(id) = response.stored_id()
            && let Some(lesson) = self.banks.catalogue.lesson(&id)?
        {
            response.projects = Some(lesson.tags.project_names().map(str::to_owned).collect());
        }
        Ok(response)
    }

    /// Makes a personal lesson that replaces a fleet's rule the site's exception. It also replaces the rule's present
    /// exceptions, so that agents never get two.
    fn mark_exception(&self, tags: &mut Vec<String>, old: &mut Vec<Replaced>) -> ApiResult<()> {
        let library = self.ingest.library();
        let local = library.local_bank();
        let exceptions = library.site_exceptions();
        for Replaced { id, bank } in old.clone().into_iter().filter(|it| Some(it.bank) != local) {
            let is_rule = self.banks.catalogue.lesson(&id)?.is_some_and(|lesson| lesson.class().is_rule());
            // A coding team's bank may be closed too, but its nodes write no rules.
            let is_fleets = library.has_wide_window() && self.mailboxes.is_fleet(&bank);
            if (is_rule || is_fleets) && !tags.has(EXCEPTION_TAG) {
                tags.push(EXCEPTION_TAG.into());
            }
            for present in exceptions.replacing(&id).iter().filter_map(|id| Some(Replaced { id: *id, bank: local? })) {
                if !old.contains(&present) {
                    old.push(present);
                }
            }
        }
        Ok(())
    }

    /// A successor that stays personal needs its tag before its bank is chosen.
    fn keep_personal(&self, tags: &mut Vec<String>, stated: &Stated, old: &[Replaced]) -> ApiResult<()> {
        for Replaced { id, .. } in old {
            if self.banks.catalogue.lesson(id)?.is_some_and(|old| stated.keeps_personal(&old)) {
                tags.push(PERSONAL_TAG.into());
            }
        }
        Ok(())
    }

    fn teach_same(&self, known: &str, request: &SupersedeRequest) -> ApiResult<SupersedeResponse> {
        if request.supersedes.is_some() || request.episode.is_some() || request.personal {
            return Err(ApiError::bad_request(
                "same_as keeps a known lesson: give no supersedes, episode or personal with it",
            ));
        }
        let known = self.resolve(known)?;
        let bank = self.banks.of_lesson(&known, request.lesson.bank.as_deref())?;
        if request.lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        self.ingest.check_may_write(&bank.id)?;
        if !self.may_judge(&known) {
            return Err(ApiError::refused("that lesson is of another environment: teach your text without same_as"));
        }
        self.conclude(self.teacher.teach_same(&bank.id, &known, request.lesson.content.trim())?, bank)
    }

    /// Teaches what is neither the answer to an episode nor a [`ProjectLesson`].
    fn teach_plain(
        &self,
        conversations: Option<&Conversations>,
        request: SupersedeRequest,
        stated: &Stated,
        named: &[Replaced],
    ) -> ApiResult<SupersedeResponse> {
        let SupersedeRequest { mut lesson, when, .. } = request;
        let implied = named.first().map(|old| old.bank.to_string());
        let bank = self.banks.resolve(lesson.bank.as_deref().or(implied.as_deref()))?;
        let destination = self.destination(conversations, bank, &mut lesson, &when)?;
        let bank = destination.bank.clone();
        let supersedes = destination.replaceable(named);
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        add_expiry(&mut lesson.tags, self.ingest.now_ms());
        self.add_review_tags(&mut lesson);
        let mut fields = lesson.draft();
        let ignored_phrases = triggers::set_phrases(&mut fields, &when)?;
        stated.scope.apply(&mut fields)?;
        if fields.title.is_empty() && !(when.is_empty() && stated.scope.paths.is_empty()) {
            fields.title = title(&fields.content);
        }
        if !supersedes.is_empty() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        let draft = Draft { fields, evidence: evidence(PERSON, lesson.evidence) };
        let successor = self.teacher.successor(bank.id, draft, stated, &supersedes)?;
        let response = self.teacher.replace(successor, |draft, version| self.commit_draft(&bank, draft, version))?;
        Ok(destination.explain(self.conclude(SupersedeResponse { ignored_phrases, ..response }, bank)?, named))
    }

    fn teach_project(
        &self,
        conversations: Option<&Conversations>,
        request: SupersedeRequest,
        stated: Stated,
        named: &[Replaced],
    ) -> ApiResult<SupersedeResponse> {
        let SupersedeRequest { mut lesson, when, .. } = request;
        let projects: Vec<_> = lesson.tags.projects().cloned().collect();
        let only = self.banks.view.bank;
        let conversation = match conversations {
            Some(conversations) => conversations.listing.latest_in_project(&projects, only)?,
            None => None,
        };
        let implied = match named.first() {
            Some(old) => Some(old.bank.to_string()),
            None if only.is_some() => None,
            None => {
                let team = self.mailboxes.of_project(&projects).map(|team| team.settings.bank.clone());
                team.or(conversation.as_ref().map(|it| it.bank.clone()))
            }
        };
        let bank = self.banks.resolve(lesson.bank.as_deref().or(implied.as_deref()))?;
        let destination = self.destination(conversations, bank, &mut lesson, &when)?;
        let bank = destination.bank.clone();
        let supersedes = destination.replaceable(named);
        if !supersedes.is_empty() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        self.add_review_tags(&mut lesson);
        let author = if is_by_agent(&lesson) { AGENT } else { PERSON };
        let taught = self.teacher.teach_project(ProjectLesson {
            untagged: Vec::new(),
            counted: Vec::new(),
            fields: lesson.draft(),
            when,
            stated,
            evidence: evidence(author, lesson.evidence),
            projects,
            bank: bank.id,
            supersedes,
            supplied: self.ingest.redaction().supplied(&bank.id, conversation.as_ref().map(|it| &it.run)),
        })?;
        Ok(destination.explain(self.conclude(taught, bank)?, named))
    }

    /// The lessons that an author names as replaced. Each is replaced in the new lesson's `bank`, if that has it.
    pub(super) fn replaced(&self, prefixes: Option<&str>, bank: Option<&str>) -> ApiResult<Vec<Replaced>> {
        let prefixes: Vec<&str> = prefixes.into_iter().flat_map(|all| all.splitn(MAX_REPLACED + 1, ',')).collect();
        if prefixes.len() > MAX_REPLACED {
            return Err(ApiError::bad_request(format!("one lesson supersedes at most {MAX_REPLACED}: do it in steps")));
        }
        let mut replaced = Vec::new();
        for prefix in prefixes {
            // Models copy an id with the brackets in which a block shows it.
            let id = self.resolve(prefix.trim().trim_matches(['[', ']']))?;
            let bank = self.banks.of_lesson(&id, bank).or_else(|_| self.banks.of_lesson(&id, None))?;
            let old = Replaced { id, bank: bank.id };
            if !replaced.contains(&old) {
                replaced.push(old);
            }
        }
        Ok(replaced)
    }

    /// Completes the response with what keeps the lesson from agents, and with the lessons that it disagrees with.
    pub(super) fn conclude(&self, mut response: SupersedeResponse, bank: BankInfo) -> ApiResult<SupersedeResponse> {
        let shard = response.stored_id().map_or(bank.id, |id| self.ingest.shard_of(&bank.id, &id));
        let bank = bank.shards().into_iter().find(|it| it.id == shard).unwrap_or(bank);
        if let Some(lesson) = response.stored_id().map(|id| self.banks.catalogue.lesson(&id)).transpose()?.flatten() {
            self.teacher.enact_taught(&bank.id, &lesson.id())?;
            self.teacher.nominate(&bank.id, &lesson, &mut response);
            response.held = self.held(&lesson);
            response.scope = self.describe_scope(&lesson, &bank);
        }
        self.banks.engine.await_verdict(&self.banks.catalogue, &bank, &self.banks.me);
        let warning = self.banks.engine.sharing_warning(&self.banks.catalogue, &bank);
        Ok(SupersedeResponse { bank: Some(bank.id.to_string()), bank_name: Some(bank.name), warning, ..response })
    }

    pub(super) fn commit_draft(
        &self,
        bank: &BankInfo,
        draft: Draft,
        version: NewVersion,
    ) -> ApiResult<api::TeachResponse> {
        self.ingest.check_may_write(&bank.id)?;
        Ok(self.ingest.for_version(version).teach(&bank.id, draft.fields, draft.evidence)?)
    }

    fn answer_episode(
        &self,
        conversations: Option<&Conversations>,
        id: &str,
        mut request: SupersedeRequest,
        stated: Stated,
    ) -> ApiResult<SupersedeResponse> {
        let mut episode = self.episodes.find(id)?;
        if !self.banks.view.reaches(&episode.projects) {
            return Err(unknown_episode(id));
        }
        let bank = self.banks.all().into_iter().find(|bank| bank.id == episode.bank);
        let bank = bank.ok_or_else(|| unknown_episode(id))?;
        let named = self.replaced(request.supersedes.as_deref(), Some(&bank.id.to_string()))?;
        let revised = Vec::from_iter(episode.revises.map(|(id, bank)| Replaced { id, bank }));
        self.keep_personal(&mut request.lesson.tags, &stated, if named.is_empty() { &revised } else { &named })?;
        let tags = episode.projects.iter().take(2).chain(scope_tags(&request.lesson.tags)).cloned().collect();
        let mut answer = api::TeachRequest { bank: Some(bank.id.to_string()), tags, ..request.lesson.clone() };
        let destination = self.destination(conversations, bank, &mut answer, &request.when)?;
        episode.bank = destination.bank.id;
        if destination.withheld.is_some() {
            episode.revises = None;
        }
        let supersedes = destination.replaceable(&named);
        let api::TeachRequest { content, mut tags, .. } = request.lesson;
        tags.extend(scope_tags(&answer.tags).cloned());
        tags.extend(answer.tags.into_iter().find(|tag| tag == PRIVATE_TAG));
        let authored =
            Authored { content: &content, author: AGENT, tags, when: &request.when, scope: stated.scope, supersedes };
        let response = self.conclude(self.episodes.answer(episode, authored)?, destination.bank.clone())?;
        Ok(destination.explain(response, &named))
    }

    /// Marks an agent's lesson that recent steps show to need a person's approval.
    fn add_review_tags(&self, lesson: &mut api::TeachRequest) {
        if is_by_agent(lesson) {
            let text = [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.not_when].map(String::as_str);
            lesson.tags.extend(self.teacher.review_tags(&text.join("\n")));
        }
    }
}

pub(super) fn is_by_agent(lesson: &api::TeachRequest) -> bool {
    lesson.evidence.as_ref().is_some_and(|it| [api::MCP_AGENT, api::SHELL_AGENT].contains(&it.agent.as_str()))
}

fn evidence(author: &str, given: Option<api::TeachEvidence>) -> Evidence {
    let mut evidence = Evidence::told(author);
    if let Some(given) = given {
        evidence.outcome = given.outcome.unwrap_or(Outcome::Unknown);
        evidence.attempts = u32::from(evidence.outcome != Outcome::Unknown);
        evidence.reward_milli = given.reward_milli;
        evidence.agent = given.agent;
        evidence.judged_by = given.judged_by;
    }
    evidence
}
