//! `teach`: stores a lesson or the answer to an episode, in place of the lessons that it names.

use folklore_fixes::tags::{ALL_PROJECTS, CORRECTION, DECISION, FACT, Tags};
use folklore_protocol::{Evidence, LessonDraft, Outcome};
use folklore_store::bank::BankInfo;

use super::{Lessons, scope::stated_scope};
use crate::{
    api::{self, Answer, ApiError, SupersedeRequest, SupersedeResponse, supersede},
    banks::visibility::short_bank_id,
    conversations::Conversations,
    learning::episodes::{Authored, MAX_REPLACED, ProjectLesson, Replaced, add_expiry, title, unknown_episode},
    privacy::{
        personal::scope_tags,
        readers::PRIVATE_TAG,
        sanitize::{Supplied, redacted_passages},
    },
    recall::triggers,
    workspace::project,
};

/// The author in the evidence of a lesson that the working agent wrote.
const AGENT: &str = "agent";
const PERSON: &str = "person";

impl Lessons {
    /// A correction is stored before the old lesson is retired, so an interruption loses neither. Safe to repeat.
    ///
    /// With `conversations`, a lesson about a project gets the bank of that project's latest conversation.
    pub fn teach(&self, conversations: Option<&Conversations>, request: SupersedeRequest) -> Answer<SupersedeResponse> {
        let dropped_characters = request.dropped_characters();
        let mut response = SupersedeResponse { dropped_characters, ..self.store_taught(conversations, request)? };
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

    /// A sandbox may vanish at any time, so its lesson must be on its way before the author hears of success.
    fn send_to_team(&self, response: &mut SupersedeResponse) -> Answer<()> {
        let link = response.bank.as_ref().and_then(|id| self.mailboxes.of_bank(&id.parse().ok()?));
        let Some(lesson) = response.stored_id() else { return Ok(()) };
        let warning = match link {
            Some(link) if link.settings.ci => {
                response.file = link.deliver(&lesson)?.map(|file| file.display().to_string());
                return Ok(());
            }
            Some(link) if response.taught.new && link.report().following.is_some() => {
                "this machine only follows its team, which gets the lesson once this machine may push"
            }
            None if !response.personal && self.mailboxes.all().iter().any(|link| link.settings.ci) => {
                "this bank is not the team's, so the lesson is not pushed and may be lost with this sandbox"
            }
            _ => return Ok(()),
        };
        response.warning.get_or_insert_with(|| warning.to_owned());
        Ok(())
    }

    fn store_taught(
        &self,
        conversations: Option<&Conversations>,
        mut request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
        if let Some(known) = request.same_as.take() {
            return self.teach_same(&known, &request);
        }
        self.settle_scope(conversations, &mut request)?;
        if let Some(episode) = request.episode.take() {
            return self.answer_episode(conversations, &episode, request);
        }
        self.add_scope(&mut request)?;
        let has_tag = |tag: &str| request.lesson.tags.iter().any(|own| own == tag);
        let is_in_project = request.lesson.tags.has_project();
        let is_agents_rule = has_tag(CORRECTION) && is_in_project && is_by_agent(&request.lesson);
        if has_tag(FACT) || has_tag(DECISION) || is_agents_rule {
            return self.teach_project(conversations, request);
        }
        self.teach_plain(conversations, request)
    }

    fn teach_same(&self, known: &str, request: &SupersedeRequest) -> Answer<SupersedeResponse> {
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
        self.conclude(self.episodes.teach_same(&bank.id, &known, request.lesson.content.trim())?, bank)
    }

    /// Teaches what is neither the answer to an episode nor a [`ProjectLesson`].
    fn teach_plain(
        &self,
        conversations: Option<&Conversations>,
        request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
        let scope = stated_scope(&request);
        let SupersedeRequest { mut lesson, supersedes, when, .. } = request;
        let mut supersedes = self.replaced(supersedes.as_deref(), lesson.bank.as_deref())?;
        let implied = supersedes.first().map(|old| old.bank.to_string());
        let bank = self.banks.resolve(lesson.bank.as_deref().or(implied.as_deref()))?;
        let destination = self.destination(conversations, bank, &mut lesson, &when)?;
        let bank = destination.bank.clone();
        if destination.diversion.is_some() {
            // The old lesson's readers will not get the new one, so they keep the old one.
            supersedes.clear();
        }
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        add_expiry(&mut lesson.tags, self.ingest.now_ms());
        self.add_review_tags(&mut lesson);
        let mut fields = lesson.draft();
        let ignored_phrases = triggers::set_phrases(&mut fields, &when)?;
        scope.apply(&mut fields)?;
        if fields.title.is_empty() && !(when.is_empty() && scope.paths.is_empty()) {
            fields.title = title(&fields.content);
        }
        if !supersedes.is_empty() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        let commit = |fields| self.commit_fields(&bank, fields, lesson.evidence);
        let response = self.episodes.replace_in_scope(&bank.id, fields, &scope, &supersedes, commit)?;
        Ok(destination.explain(self.conclude(SupersedeResponse { ignored_phrases, ..response }, bank)?))
    }

    /// Turns the request's `project` and `decision` into tags, and tags what is to be taught as a [`ProjectLesson`].
    fn add_scope(&self, request: &mut SupersedeRequest) -> Answer<()> {
        let is_agent = is_by_agent(&request.lesson);
        let tags = &mut request.lesson.tags;
        if let Some(name) = &request.project {
            if name.trim().is_empty() {
                return Err(ApiError::bad_request("the project is empty: give its name or git remote"));
            }
            tags.extend(project::tags(name, &[]).into_iter().take(1));
        }
        let mut old = Vec::new();
        for Replaced { id, .. } in self.replaced(request.supersedes.as_deref(), None)? {
            old.extend(self.banks.catalogue.lesson(&id)?);
        }
        let old = old.into_iter().find(|old| old.tags.is_fact_or_decision());
        if let Some(old) = &old {
            // What replaces a fact or a decision is not a rule, and stays in the same project. The command line tags
            // plain text as a rule by default, so those tags are dropped. An agent sets them on purpose.
            if !is_agent {
                tags.retain(|tag| tag != CORRECTION && tag != ALL_PROJECTS);
            }
            if request.lesson.bank.is_none() && !tags.has_project() {
                tags.extend(old.tags.projects().cloned());
            }
        }
        let is_rule = tags.iter().any(|tag| tag == CORRECTION);
        if request.decision {
            tags.push(DECISION.into());
        } else if !is_rule && (old.is_some() || request.project.is_some() || !request.when.is_empty()) {
            tags.push(FACT.into());
        }
        Ok(())
    }

    fn teach_project(
        &self,
        conversations: Option<&Conversations>,
        request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
        let scope = stated_scope(&request);
        let SupersedeRequest { mut lesson, supersedes, when, .. } = request;
        let projects: Vec<_> = lesson.tags.projects().cloned().collect();
        let only = self.banks.view.bank;
        let conversation = match conversations {
            Some(conversations) => conversations.latest_in_project(&projects, only)?,
            None => None,
        };
        let mut supersedes = self.replaced(supersedes.as_deref(), lesson.bank.as_deref())?;
        let implied = match supersedes.first() {
            Some(old) => Some(old.bank.to_string()),
            None if only.is_some() => None,
            None => {
                let team = self.mailboxes.of_project(&projects).map(|team| team.settings.bank.clone());
                team.or(conversation.as_ref().map(|it| it.bank.clone()))
            }
        };
        let bank = self.banks.resolve(lesson.bank.as_deref().or(implied.as_deref()))?;
        if !supersedes.is_empty() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        let destination = self.destination(conversations, bank, &mut lesson, &when)?;
        let bank = destination.bank.clone();
        if destination.diversion.is_some() {
            supersedes.clear();
        }
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        self.add_review_tags(&mut lesson);
        let author = if is_by_agent(&lesson) { AGENT } else { PERSON };
        let taught = self.episodes.teach_project(ProjectLesson {
            counted: Vec::new(),
            fields: lesson.draft(),
            when,
            scope,
            evidence: evidence(author, lesson.evidence),
            projects,
            bank: bank.id,
            supersedes,
            supplied: Supplied::of_runs(conversation.as_ref().map(|it| &it.run)),
        })?;
        Ok(destination.explain(self.conclude(taught, bank)?))
    }

    /// The lessons that an author names as replaced. Each is replaced in the new lesson's `bank`, if that has it.
    pub(super) fn replaced(&self, prefixes: Option<&str>, bank: Option<&str>) -> Answer<Vec<Replaced>> {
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
    pub(super) fn conclude(&self, mut response: SupersedeResponse, bank: BankInfo) -> Answer<SupersedeResponse> {
        if let Some(lesson) = response.stored_id().map(|id| self.banks.catalogue.lesson(&id)).transpose()?.flatten() {
            self.episodes.enact_taught(&bank.id, &lesson.id())?;
            self.episodes.nominate(&bank.id, &lesson, &mut response);
            response.held = self.held(&lesson);
            response.scope = self.describe_scope(&lesson, &bank);
        }
        let warning = self.banks.engine.sharing_warning(&self.banks.catalogue, &bank);
        Ok(SupersedeResponse { bank: Some(bank.id.to_string()), bank_name: Some(bank.name), warning, ..response })
    }

    /// Stores a lesson as it is given.
    pub fn commit(&self, bank: &BankInfo, request: api::TeachRequest) -> Answer<api::TeachResponse> {
        self.commit_fields(bank, request.draft(), request.evidence)
    }

    pub(super) fn commit_fields(
        &self,
        bank: &BankInfo,
        fields: LessonDraft,
        given: Option<api::TeachEvidence>,
    ) -> Answer<api::TeachResponse> {
        self.ingest.check_may_write(&bank.id)?;
        Ok(self.ingest.teach(&bank.id, fields, evidence(PERSON, given))?)
    }

    fn answer_episode(
        &self,
        conversations: Option<&Conversations>,
        id: &str,
        request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
        let scope = stated_scope(&request);
        let mut episode = self.episodes.find(id)?;
        let bank = self.banks.all().into_iter().find(|bank| bank.id == episode.bank);
        let bank = bank.ok_or_else(|| unknown_episode(id))?;
        let mut supersedes = self.replaced(request.supersedes.as_deref(), Some(&bank.id.to_string()))?;
        let tags = episode.projects.iter().take(2).chain(scope_tags(&request.lesson.tags)).cloned().collect();
        let mut answer = api::TeachRequest { bank: Some(bank.id.to_string()), tags, ..request.lesson.clone() };
        let destination = self.destination(conversations, bank, &mut answer, &request.when)?;
        if destination.diversion.is_some() {
            episode.bank = destination.bank.id;
            episode.revises = None;
            supersedes.clear();
        }
        let api::TeachRequest { content, mut tags, .. } = request.lesson;
        tags.extend(scope_tags(&answer.tags).cloned());
        tags.extend(answer.tags.into_iter().find(|tag| tag == PRIVATE_TAG));
        let authored = Authored { content: &content, author: AGENT, tags, when: &request.when, scope, supersedes };
        let response = self.conclude(self.episodes.answer(episode, authored)?, destination.bank.clone())?;
        Ok(destination.explain(response))
    }

    /// Marks an agent's lesson that recent steps show to need a person's approval.
    fn add_review_tags(&self, lesson: &mut api::TeachRequest) {
        if is_by_agent(lesson) {
            let text = [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.not_when].map(String::as_str);
            lesson.tags.extend(self.episodes.review_tags(&text.join("\n")));
        }
    }
}

fn is_by_agent(lesson: &api::TeachRequest) -> bool {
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
