//! `teach`: stores a lesson or the answer to an episode, and retires the lesson that it replaces.

use folklore_fixes::tags::{CORRECTION, PROJECT_PREFIX};
use folklore_protocol::{Evidence, LessonId, Outcome, Verdict};
use folklore_store::bank::BankInfo;

use super::Lessons;
use crate::{
    api::{self, Answer, ErrorCode, LessonState, SupersedeEffect, SupersedeRequest, SupersedeResponse, supersede},
    episodes::{Authored, add_expiry, unknown_episode},
    memory::visibility::short_bank_id,
    sanitize::redacted,
};

/// The author in the evidence of a lesson that the working agent wrote.
const AGENT: &str = "agent";

impl Lessons {
    /// A correction is stored before the old lesson is retired, so an interruption loses neither. Safe to repeat.
    pub fn teach(&self, request: SupersedeRequest) -> Answer<SupersedeResponse> {
        let SupersedeRequest { mut lesson, supersedes, episode } = request;
        if let Some(episode) = episode {
            return self.answer_episode(&episode, lesson, supersedes);
        }
        let bank = match (&lesson.bank, &supersedes) {
            (None, Some(old)) => self.banks.of_lesson(&self.resolve(old)?, None)?,
            (name, _) => self.banks.resolve(name.as_deref())?,
        };
        let _span = tracing::info_span!("teach", bank = %short_bank_id(&bank.id)).entered();
        self.add_derived_tags(&mut lesson);
        let old = supersedes.map(|old| self.read(&api::ShowRequest { limit: 0, ..api::ShowRequest::new(old) }, None));
        let old = old.transpose()?.map(|shown| shown.lesson.id);
        if old.is_some() && lesson.bank.is_none() && bank.is_public() {
            return Err(supersede::implicit_public_bank(&bank.name));
        }
        let mut response = SupersedeResponse::of(self.commit(&bank, lesson)?);
        if let Some(id) = old {
            let effect = match supersede::successor(&response.taught, &id) {
                Some(new) => self.retire(&id, new).map_err(|error| supersede::not_retired(&id, new, &error))?,
                None => SupersedeEffect::Unchanged,
            };
            response.superseded = Some(api::SupersededLesson { id, effect });
        }
        self.conclude(response, bank)
    }

    /// Lets a new rule retire those that it contradicts, and completes the response.
    pub(super) fn conclude(&self, mut response: SupersedeResponse, bank: BankInfo) -> Answer<SupersedeResponse> {
        let catalogue = &self.banks.catalogue;
        let stored = response.taught.merged_into.as_ref().unwrap_or(&response.taught.id).parse().ok();
        if let Some(lesson) = stored.map(|id| catalogue.lesson(&id)).transpose()?.flatten() {
            let is_rule = lesson.tags.iter().any(|tag| tag == CORRECTION);
            let project = lesson.tags.iter().find(|tag| is_rule && tag.starts_with(PROJECT_PREFIX));
            let mut rules = project.map(|tag| catalogue.tagged_ids(&[tag, CORRECTION])).unwrap_or_default();
            let is_given = |id: &LessonId| catalogue.assess(&bank.id, id).is_some_and(|it| it.injectable(false));
            rules.retain(is_given);
            self.episodes.enact_taught(&bank.id, &lesson.id())?;
            let retired = rules.iter().filter(|id| !is_given(id)).filter_map(|id| catalogue.lesson(id).ok()?);
            response.retired_rules = retired.map(|rule| redacted(&rule.title)).collect();
            response.held = self.held(&lesson);
        }
        let warning = self.banks.engine.sharing_warning(&self.banks.catalogue, &bank);
        Ok(SupersedeResponse { bank: Some(bank.id.to_string()), bank_name: Some(bank.name), warning, ..response })
    }

    /// Stores a lesson as it is given.
    pub fn commit(&self, bank: &BankInfo, request: api::TeachRequest) -> Answer<api::TeachResponse> {
        self.ingest.check_may_write(&bank.id)?;
        let draft = request.draft();
        let mut evidence = Evidence::told("person");
        if let Some(given) = request.evidence {
            evidence.outcome = given.outcome.unwrap_or(Outcome::Unknown);
            evidence.attempts = u32::from(evidence.outcome != Outcome::Unknown);
            evidence.reward_milli = given.reward_milli;
            evidence.agent = given.agent;
            evidence.judged_by = given.judged_by;
        }
        Ok(self.ingest.teach(&bank.id, draft, evidence)?)
    }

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

    fn answer_episode(&self, id: &str, lesson: api::TeachRequest, old: Option<String>) -> Answer<SupersedeResponse> {
        let episode = self.episodes.find(id)?;
        if self.banks.all().iter().all(|bank| bank.id != episode.bank) {
            return Err(unknown_episode(id));
        }
        let in_bank = |id: LessonId| self.banks.of_lesson(&id, None).map(|bank| (id, bank.id));
        let supersedes = old.map(|prefix| self.resolve(&prefix).and_then(in_bank)).transpose()?;
        let api::TeachRequest { content, tags, .. } = lesson;
        self.episodes.answer(episode, Authored { content: &content, author: AGENT, tags, supersedes })
    }

    /// Adds the tags that follow from a lesson without an episode: its last day, and an agent's unused link.
    fn add_derived_tags(&self, lesson: &mut api::TeachRequest) {
        add_expiry(&mut lesson.tags, self.ingest.now_ms());
        if lesson.evidence.as_ref().is_some_and(|evidence| evidence.agent == api::MCP_AGENT) {
            let text = [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.not_when].map(String::as_str);
            lesson.tags.extend(self.episodes.link_tag(&text.join("\n")));
        }
    }
}
