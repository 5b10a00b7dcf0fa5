//! `teach`: stores a lesson or the answer to an episode, and retires the lesson that it replaces.

use folklore_fixes::tags::{ALL_PROJECTS, CORRECTION, DECISION, FACT, PROJECT_PREFIX, Tags};
use folklore_protocol::{BankId, Evidence, Lesson, LessonId, Outcome, Verdict};
use folklore_store::bank::BankInfo;

use super::Lessons;
use crate::{
    api::{
        self, Answer, ApiError, ErrorCode, LessonState, SupersedeEffect, SupersedeRequest, SupersedeResponse, supersede,
    },
    banks::visibility::short_bank_id,
    conversations::Conversations,
    learning::episodes::{Authored, ProjectLesson, add_expiry, title, unknown_episode},
    privacy::{
        readers::PRIVATE_TAG,
        sanitize::{Supplied, redacted, redacted_passages},
    },
    recall::{supersedes_tag, triggers},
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
        let mut response = self.store_taught(conversations, request)?;
        if !response.taught.redacted.is_empty()
            && let Ok(id) = response.taught.merged_into.as_ref().unwrap_or(&response.taught.id).parse()
            && let Some(lesson) = self.banks.catalogue.lesson(&id)?
        {
            response.redacted_passages = redacted_passages(lesson.fields());
        }
        Ok(response)
    }

    fn store_taught(
        &self,
        conversations: Option<&Conversations>,
        mut request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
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

    /// Teaches what is neither the answer to an episode nor a [`ProjectLesson`].
    fn teach_plain(
        &self,
        conversations: Option<&Conversations>,
        request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
        let SupersedeRequest { mut lesson, mut supersedes, when, .. } = request;
        let is_rule = lesson.tags.iter().any(|tag| tag == CORRECTION);
        let bank = match (&lesson.bank, &supersedes) {
            (None, Some(old)) => self.banks.of_lesson(&self.resolve(old)?, None)?,
            (name, _) => self.banks.resolve(name.as_deref())?,
        };
        let destination = self.destination(conversations, bank, &mut lesson, &when)?;
        let bank = destination.bank.clone();
        if destination.diversion.is_some() {
            // The old lesson's readers will not get the new one, so they keep the old one.
            supersedes = None;
        }
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        add_expiry(&mut lesson.tags, self.ingest.now_ms());
        self.add_review_tags(&mut lesson);
        let mut fields = lesson.draft();
        let ignored_phrases = triggers::set_phrases(&mut fields, &when)?;
        lesson.applies_when = fields.applies_when;
        lesson.tags = fields.tags;
        if lesson.title.is_empty() && !when.is_empty() {
            lesson.title = title(&lesson.content);
        }
        let old = supersedes.map(|old| self.read(&api::ShowRequest { limit: 0, ..api::ShowRequest::new(old) }, None));
        let old = old.transpose()?.map(|shown| shown.lesson.id);
        if old.is_some() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        // A `hurt` rating cannot outvote the confirmations of a teammate's rule, but its successor's tag can.
        if let Some(old) = &old
            && is_rule
            && !bank.is_public()
        {
            let old = self.resolve(old)?;
            let is_reworded = self.banks.catalogue.lesson(&old)?.is_some_and(|it| it.content != lesson.content);
            if is_reworded {
                lesson.tags.push(supersedes_tag(&old));
            }
        }
        let mut response = SupersedeResponse { ignored_phrases, ..SupersedeResponse::of(self.commit(&bank, lesson)?) };
        if let Some(id) = old {
            let effect = match supersede::successor(&response.taught, &id) {
                Some(new) => self.retire(&id, new).map_err(|error| supersede::not_retired(&id, new, &error))?,
                None => SupersedeEffect::Unchanged,
            };
            response.superseded = Some(api::SupersededLesson { id, effect });
        }
        Ok(destination.explain(self.conclude(response, bank)?))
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
        let old = match &request.supersedes {
            Some(prefix) => self.banks.catalogue.lesson(&self.resolve(prefix)?)?,
            None => None,
        };
        let old = old.filter(|old| old.tags.is_fact_or_decision());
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
        let SupersedeRequest { mut lesson, supersedes, when, .. } = request;
        let projects: Vec<_> = lesson.tags.projects().cloned().collect();
        let only = self.banks.view.bank;
        let conversation = match conversations {
            Some(conversations) => conversations.latest_in_project(&projects, only)?,
            None => None,
        };
        let mut supersedes = self.replaced(supersedes)?;
        let implied = match supersedes {
            Some((_, bank)) => Some(bank.to_string()),
            None if only.is_some() => None,
            None => {
                let team = self.mailboxes.of_project(&projects).map(|team| team.settings.bank.clone());
                team.or(conversation.as_ref().map(|it| it.bank.clone()))
            }
        };
        let bank = self.banks.resolve(lesson.bank.as_deref().or(implied.as_deref()))?;
        if supersedes.is_some() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        let destination = self.destination(conversations, bank, &mut lesson, &when)?;
        let bank = destination.bank.clone();
        if destination.diversion.is_some() {
            supersedes = None;
        }
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        self.add_review_tags(&mut lesson);
        let author = if is_by_agent(&lesson) { AGENT } else { PERSON };
        let taught = self.episodes.teach_project(ProjectLesson {
            counted: Vec::new(),
            fields: lesson.draft(),
            when,
            evidence: evidence(author, lesson.evidence),
            projects,
            bank: bank.id,
            supersedes,
            supplied: Supplied::of_runs(conversation.as_ref().map(|it| &it.run)),
        })?;
        Ok(destination.explain(self.conclude(taught, bank)?))
    }

    /// The lesson that an author names as replaced, with its bank.
    fn replaced(&self, prefix: Option<String>) -> Answer<Option<(LessonId, BankId)>> {
        let Some(prefix) = prefix else { return Ok(None) };
        let id = self.resolve(&prefix)?;
        Ok(Some((id, self.banks.of_lesson(&id, None)?.id)))
    }

    /// Lets a new rule retire those that it contradicts, and completes the response.
    pub(super) fn conclude(&self, mut response: SupersedeResponse, bank: BankInfo) -> Answer<SupersedeResponse> {
        let catalogue = &self.banks.catalogue;
        let stored = response.taught.merged_into.as_ref().unwrap_or(&response.taught.id).parse().ok();
        if let Some(lesson) = stored.map(|id| catalogue.lesson(&id)).transpose()?.flatten() {
            response.retired_rules = self.enact(&bank.id, &lesson)?;
            response.held = self.held(&lesson);
        }
        let warning = self.banks.engine.sharing_warning(&self.banks.catalogue, &bank);
        Ok(SupersedeResponse { bank: Some(bank.id.to_string()), bank_name: Some(bank.name), warning, ..response })
    }

    /// Puts a stored lesson into effect. Returns the titles of the project's rules that this retires.
    fn enact(&self, bank: &BankId, lesson: &Lesson) -> Answer<Vec<String>> {
        let catalogue = &self.banks.catalogue;
        let is_rule = lesson.tags.iter().any(|tag| tag == CORRECTION);
        let mut rules = match lesson.tags.iter().find(|tag| tag.starts_with(PROJECT_PREFIX)) {
            Some(project) if is_rule => catalogue.tagged_ids(&[project.as_str(), CORRECTION]),
            _ => Vec::new(),
        };
        let is_given = |id: &LessonId| catalogue.assess(bank, id).is_some_and(|it| it.injectable(false));
        rules.retain(is_given);
        self.episodes.enact_taught(bank, &lesson.id())?;
        let retired = rules.iter().filter(|id| !is_given(id)).filter_map(|id| catalogue.lesson(id).ok()?);
        Ok(retired.map(|rule| redacted(&rule.title)).collect())
    }

    /// Stores a lesson as it is given.
    pub fn commit(&self, bank: &BankInfo, request: api::TeachRequest) -> Answer<api::TeachResponse> {
        self.ingest.check_may_write(&bank.id)?;
        Ok(self.ingest.teach(&bank.id, request.draft(), evidence(PERSON, request.evidence))?)
    }

    /// Withdraws a replaced lesson. If that is refused or leaves it in force, rates it as harmful.
    fn retire(&self, id: &str, successor: &str) -> Answer<SupersedeEffect> {
        match self.withdraw(supersede::withdrawal(id, successor).into()) {
            Ok(it) if it.response.standing.state == LessonState::Withdrawn => Ok(SupersedeEffect::Withdrawn),
            Err(error) if error.code != ErrorCode::Refused => Err(error),
            _ => {
                self.rate(api::RateRequest { id: id.into(), verdict: Verdict::Hurt, run: None }.into())?;
                Ok(SupersedeEffect::RatedHurt)
            }
        }
    }

    fn answer_episode(
        &self,
        conversations: Option<&Conversations>,
        id: &str,
        request: SupersedeRequest,
    ) -> Answer<SupersedeResponse> {
        let mut episode = self.episodes.find(id)?;
        let bank = self.banks.all().into_iter().find(|bank| bank.id == episode.bank);
        let bank = bank.ok_or_else(|| unknown_episode(id))?;
        let mut supersedes = self.replaced(request.supersedes)?;
        let tags = episode.projects.iter().take(2).cloned().collect();
        let mut answer = api::TeachRequest { bank: Some(bank.id.to_string()), tags, ..request.lesson.clone() };
        let destination = self.destination(conversations, bank, &mut answer, &request.when)?;
        if destination.diversion.is_some() {
            episode.bank = destination.bank.id;
            episode.revises = None;
            supersedes = None;
        }
        let api::TeachRequest { content, mut tags, .. } = request.lesson;
        tags.extend(answer.tags.into_iter().find(|tag| tag == PRIVATE_TAG));
        let authored = Authored { content: &content, author: AGENT, tags, when: &request.when, supersedes };
        Ok(destination.explain(self.episodes.answer(episode, authored)?))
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
