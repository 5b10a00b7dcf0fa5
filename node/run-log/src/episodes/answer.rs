//! Commits the lesson that a model wrote for an episode.

use folklore_api::{ApiError, ApiResult, SupersedeResponse, UsageCounts};
use folklore_formats::brief;
use folklore_ingest::{Replaced, Role, Stated};
use folklore_privacy::{CODING, Supplied};
use folklore_protocol::{Evidence, LessonId, Verdict};
use folklore_recall::triggers;
use folklore_scope::StatedScope;
use folklore_store::{
    evidence_labels::{FROM_EARLIER_ERROR, FROM_LATER_STEP, FROM_RECURRING_ERROR, FROM_USER},
    learn::Draft,
    run::Run,
};

use super::{Episode, EpisodeState, Episodes, draft::draft};

/// A lesson is read by many agents, and several must fit one briefing.
const MAX_CONTENT_CHARS: usize = 1_000;

/// A model's lesson for an episode.
pub struct Authored<'a> {
    pub content: &'a str,
    /// `agent`, or the name of a background model.
    pub author: &'a str,
    /// Tags that the author chose, such as `temporary` or `risky`.
    pub tags: Vec<String>,
    /// Its trigger phrases, besides the episode's error.
    pub when: &'a [String],
    pub scope: StatedScope,
    /// The lessons that the author says it replaces.
    pub supersedes: Vec<Replaced>,
}

impl Episodes {
    /// An episode has the policy of its run. Of the conversations, only those of coding agents are asked for lessons.
    fn supplied_in(&self, episode: &Episode) -> Supplied {
        let info = self.0.ingest.store().run_info(&episode.conversation);
        let run = Run {
            agent: episode.agent.clone(),
            domain: info.map_or_else(|_| CODING.to_owned(), |info| info.domain),
            source: Run::recorded(&episode.conversation, false),
            steps: episode.steps.clone(),
            ..Run::default()
        };
        self.0.ingest.redaction().supplied(&episode.bank, [&run])
    }

    /// The episode with this id. Models also pass the `episode=` of the request.
    pub fn find(&self, id: &str) -> ApiResult<Episode> {
        let found = self.0.archive.get(id.trim().trim_start_matches("episode="))?;
        found.ok_or_else(|| unknown_episode(id))
    }

    /// Every stored episode, in any state.
    pub fn all(&self) -> ApiResult<Vec<Episode>> {
        self.matching(|_| true)
    }

    /// Teaches the lesson and retires the one that it replaces. A second answer replaces the first.
    pub fn answer(&self, mut episode: Episode, authored: Authored<'_>) -> ApiResult<SupersedeResponse> {
        let ingest = &self.0.ingest;
        let teacher = &self.0.teacher;
        let content = authored.content.trim();
        if content.is_empty() || content.chars().count() > MAX_CONTENT_CHARS {
            let limit =
                format!("the lesson must have 1 to {MAX_CONTENT_CHARS} characters: give the cause and the remedy");
            return Err(ApiError::bad_request(limit));
        }
        ingest.check_may_write(&episode.bank)?;
        let mut replaced = authored.supersedes;
        if replaced.is_empty() {
            replaced.extend(episode.revises.map(|(id, bank)| Replaced { id, bank }));
        }
        let mut fields = draft(&episode, content, authored.tags, ingest.now_ms());
        let ignored_phrases = triggers::set_phrases(&mut fields, authored.when)?;
        if let [only] = replaced[..]
            && let Some(old) = ingest.catalogue().lesson(&only.id)?.filter(|old| old.content == content)
        {
            // The same words, after the agent has met the error, are evidence for the lesson and not a revision.
            teacher.rate(&only.bank, only.id, Verdict::Helped)?;
            fields = old.fields().clone();
        }
        authored.scope.apply(&mut fields)?;
        let earlier = if let EpisodeState::Answered(first) = episode.state { Some(first) } else { None };
        if let Some(id) = earlier.filter(|id| replaced.iter().all(|old| old.id != *id)) {
            let is_repeat = ingest.catalogue().lesson(&id)?.is_some_and(|first| first.content == fields.content);
            if !is_repeat || replaced.is_empty() {
                replaced.push(Replaced { id, bank: episode.bank });
            }
        }
        // An episode without an error is the user's statement of a rule.
        let role = if episode.error.is_none() { Some(Role::Rule) } else { None };
        let stated = Stated { scope: authored.scope, role, ..Stated::default() };
        let lesson = Draft { fields, evidence: self.evidence(&episode, authored.author) };
        let response =
            teacher.replace(teacher.successor(episode.bank, lesson, &stated, &replaced)?, |lesson, version| {
                let taught =
                    ingest.for_version(version).teach_from(&episode.bank, lesson, self.supplied_in(&episode))?;
                if let (None, Some(statement)) = (&episode.error, episode.steps.last())
                    && let Ok(id) = taught.merged_into.as_ref().unwrap_or(&taught.id).parse()
                {
                    teacher.approvals().approve_as_stated(&id, &statement.observation)?;
                }
                Ok(taught)
            })?;
        let id = response.stored_id().ok_or_else(|| unknown_episode(&episode.id))?;
        teacher.enact_taught(&episode.bank, &id)?;
        if earlier.is_none() {
            ingest.usage().add(episode.bank, UsageCounts { answers: 1, ..UsageCounts::default() });
        }
        if let Some(error) = &episode.error {
            teacher.history().update(episode.project(), &error.id, |seen| seen.answered());
        }
        episode.state = EpisodeState::Answered(id);
        self.0.archive.put(&episode)?;
        if response.taught.new {
            teacher.unannounced().insert(&id)?;
        }
        let bank = ingest.library().bank_info(&episode.bank);
        let warning = bank.as_ref().and_then(|bank| ingest.engine().sharing_warning(ingest.catalogue(), bank));
        let stored = ingest.catalogue().lesson(&id)?;
        let held = stored.and_then(|lesson| teacher.approvals().holds(&lesson)).map(|danger| danger.to_string());
        Ok(SupersedeResponse {
            bank: Some(episode.bank.to_string()),
            bank_name: bank.map(|bank| bank.name),
            warning,
            held,
            ignored_phrases,
            ..response
        })
    }

    /// Closes an episode that a reflection has read, with the lesson that it wrote.
    pub fn close(&self, mut episode: Episode, lesson: Option<LessonId>) -> ApiResult<()> {
        let Some(lesson) = lesson else { return self.decline(episode) };
        episode.state = EpisodeState::Answered(lesson);
        Ok(self.0.archive.put(&episode)?)
    }

    /// The stored episodes that are `wanted`, in any state.
    pub fn matching(&self, wanted: impl Fn(&Episode) -> bool) -> ApiResult<Vec<Episode>> {
        let all = self.0.archive.ids()?.into_iter().filter_map(|id| self.0.archive.get(&id).transpose());
        Ok(all.filter(|episode| episode.as_ref().map_or(true, &wanted)).collect::<Result<_, _>>()?)
    }

    fn evidence(&self, episode: &Episode, author: &str) -> Evidence {
        let count = |id: &str| self.0.teacher.history().conversations(episode.project(), id);
        Evidence {
            attempts: episode.error.as_ref().map_or(1, |error| count(&error.id).max(1)),
            judged_by: match &episode.error {
                None => FROM_USER,
                Some(error) if error.was_broken => FROM_EARLIER_ERROR,
                Some(error) if error.is_unresolved => FROM_RECURRING_ERROR,
                Some(_) => FROM_LATER_STEP,
            }
            .into(),
            agent: episode.agent.clone(),
            ..Evidence::told(author)
        }
    }
}

/// The error for an episode that does not exist, or that the caller may not see.
pub fn unknown_episode(id: &str) -> ApiError {
    ApiError::not_found(format!(
        "there is no episode '{}': use the id after 'episode=' in Folklore's request",
        brief(id)
    ))
}
