//! The cure service: finds recurring errors and the lessons for them. It writes nothing and asks no peer.

pub(crate) mod wording;

use std::{cmp::Reverse, collections::BTreeSet};

use folklore_api::{self as api, ApiError, ApiResult, Cure, CureRequest, Cures, ErrorExample, OtherBanks};
use folklore_banks::is_within;
use folklore_event_handlers::Conversations;
use folklore_fixes::{
    Analysis, causes_in,
    lesson_text::FixCondition,
    tags::{ERROR_PREFIX, PROJECT_PREFIX},
};
use folklore_protocol::{BankId, LessonId};
use folklore_recall::{Audience, Candidate, Eligibility, Selector};
use folklore_stats::{CountedError, ErrorSource};
use folklore_store::lesson_class::LessonMark;
use folklore_workspace::project;

use self::wording::write_cure;
use super::{Services, stats::shown_banks};

const MAX_CURES: usize = 10;
/// The project's most frequent errors whose lessons are looked up.
const RANKED_ERRORS: usize = 64;

/// An error, and the lesson for it if there is one.
struct Problem {
    error: String,
    tags: Vec<String>,
    count: u64,
    example: Option<ErrorExample>,
    lesson: Option<Candidate>,
}

impl Problem {
    /// A lesson's authors may have met the error more often than this node.
    fn with_statistics(self, counted: CountedError) -> Self {
        Self { count: self.count.max(counted.error.count), example: Some(counted.example), ..self }
    }

    /// Whether `words`, in lower case, are part of the error as it was printed or as `scan` shows it.
    fn is_named_by(&self, words: &str) -> bool {
        let cause = causes_in(&self.error).into_iter().next();
        let shown = cause.map(|cause| cause.general.map_or(cause.text, |general| general.text));
        shown.iter().chain([&self.error]).any(|text| text.to_lowercase().contains(words))
    }
}

struct Search<'a> {
    services: &'a Services,
    only: Option<BankId>,
    audience: Audience<'a>,
    /// Where the error lines that the caller may read come from.
    sources: &'a [ErrorSource],
}

impl Services {
    pub fn cure(
        &self,
        conversations: &Conversations,
        request: &CureRequest,
        sources: &[ErrorSource],
    ) -> ApiResult<Cures> {
        let only = self.banks.search_filter(request.bank.as_deref())?;
        let (bank, other_banks) = match only {
            Some(_) => (only, OtherBanks::None),
            None => (self.briefings.trusted_bank(conversations, request.project.as_deref())?, OtherBanks::Own),
        };
        let audience = Audience {
            projects: request.project.as_ref().map(|name| project::tags(name, &[])).unwrap_or_default(),
            ..Audience::new(bank, other_banks)
        };
        let search = Search { services: self, only, audience, sources };
        let cures = match (&request.error, &request.lesson) {
            (Some(_), Some(_)) => return Err(ApiError::bad_request("give an error or a lesson, not both")),
            (Some(error), None) => vec![search.cure(search.of_error(error, request.tag.as_deref())?)],
            (None, Some(id)) => vec![search.of_lesson(self.lessons.resolve(id)?)?],
            (None, None) => {
                let recurring = search.known()?.into_iter().filter(|problem| problem.count > 1);
                recurring.take(MAX_CURES).map(|problem| search.cure(problem)).collect()
            }
        };
        Ok(Cures { cures })
    }
}

impl Search<'_> {
    fn eligibility(&self) -> Eligibility<'_> {
        self.services.teacher.eligibility(self.audience.clone())
    }

    fn selector(&self) -> Selector<'_> {
        self.services.teacher.selector(self.audience.clone())
    }

    /// Leaves out a lesson that agents would not be given.
    fn cure(&self, problem: Problem) -> Cure {
        let selection = self.selector().among(problem.lesson.iter().map(|it| it.lesson.id()));
        let held = selection.held_ids().next().map(|id| id.to_string());
        let lesson = selection.injected.first().map(|it| &it.lesson);
        Cure { held, ..write_cure(&problem.error, problem.count, problem.example.as_ref(), lesson) }
    }

    fn of_lesson(&self, id: LessonId) -> ApiResult<Cure> {
        let selection = self.selector().among([id].into_iter());
        if let Some((_, danger)) = selection.held.first() {
            return Err(ApiError::refused(format!(
                "lesson {id} is pending review because it {danger}: see 'folklore review'"
            )));
        }
        let lesson = selection.injected.into_iter().next().ok_or_else(|| {
            ApiError::refused(format!("agents do not get lesson {id}: see 'folklore show {id} --why'"))
        })?;
        Ok(self.cure(self.answered(lesson)))
    }

    fn of_error(&self, text: &str, tag: Option<&str>) -> ApiResult<Problem> {
        if text.trim().is_empty() || text.len() > api::MAX_RECALL_QUERY_BYTES {
            return Err(ApiError::bad_request(format!("an error has 1 to {} bytes", api::MAX_RECALL_QUERY_BYTES)));
        }
        let given = self.problem(text, tag);
        if let Some(tag) = tag {
            return Ok(match self.counted().into_iter().find(|it| it.error.cause == tag || it.error.tag == tag) {
                Some(counted) => given.with_statistics(counted),
                None => given,
            });
        }
        // `scan` shortens long errors.
        let words = text.trim().trim_end_matches('…').to_lowercase();
        let is_same = |known: &Problem| match given.lesson {
            Some(_) => known.tags.iter().any(|tag| given.tags.contains(tag)),
            None => known.is_named_by(&words) || known.tags.first().is_some_and(|tag| given.tags.first() == Some(tag)),
        };
        Ok(match self.known()?.into_iter().find(is_same) {
            Some(known) if given.lesson.is_none() => known,
            Some(known) => Problem { count: given.count.max(known.count), example: known.example, ..given },
            None => given,
        })
    }

    fn problem(&self, error: &str, tag: Option<&str>) -> Problem {
        let mut errors = Analysis::of_output(error);
        errors.tags.splice(0..0, tag.map(str::to_owned));
        let lesson = self.selector().working(error, &errors);
        let count = self.conversations(&self.audience.projects, &errors.tags);
        let count = count.max(lesson.as_ref().map_or(0, |lesson| self.occurrences(lesson)));
        Problem { error: error.to_owned(), tags: errors.tags, count, example: None, lesson }
    }

    /// The problem that a lesson is about.
    fn answered(&self, candidate: Candidate) -> Problem {
        let lesson = &candidate.lesson;
        let condition = if lesson.applies_when.is_empty() { &lesson.title } else { &lesson.applies_when };
        let error = FixCondition::parse(condition).map_or(condition.as_str(), |fix| fix.error).to_owned();
        Problem {
            error,
            tags: tags(&candidate, ERROR_PREFIX),
            count: self.occurrences(&candidate),
            example: None,
            lesson: Some(candidate),
        }
    }

    /// A lower bound on how often a lesson's error occurred. The counts overlap, so the largest is taken.
    fn occurrences(&self, candidate: &Candidate) -> u64 {
        let projects = tags(candidate, PROJECT_PREFIX);
        let reported_by_authors = candidate.standing.evidence.iter().map(|it| u64::from(it.attempts.max(1))).sum();
        let conversations = self.conversations(&projects, &tags(candidate, ERROR_PREFIX));
        let sightings = projects.iter().flat_map(|project| self.services.ingest.library().sightings.most_seen(project));
        let runs_with_fix = sightings.filter(|(id, _)| *id == candidate.lesson.id()).map(|(_, runs)| runs).max();
        conversations.max(reported_by_authors).max(runs_with_fix.unwrap_or(0).into())
    }

    /// The conversations on this node that had an error. They are counted across banks.
    fn conversations(&self, projects: &[String], tags: &[String]) -> u64 {
        if self.services.banks.view.bank.is_some() {
            return 0;
        }
        let history = self.services.teacher.history();
        let counts = projects.iter().flat_map(|project| tags.iter().map(|tag| history.conversations(project, tag)));
        counts.max().unwrap_or(0).into()
    }

    /// The errors in the statistics, the most frequent first.
    fn counted(&self) -> Vec<CountedError> {
        let ingest = &self.services.ingest;
        ingest.usage().errors(&shown_banks(ingest.catalogue(), self.only), self.sources, self.eligibility().projects())
    }

    /// The errors in the statistics that belong to the project, without its slips and failing tests.
    fn of_statistics(&self) -> Vec<Problem> {
        let of_project = |counted: CountedError| {
            let problem = self.problem(&counted.example.line, Some(&counted.error.cause));
            let is_projects = self.audience.projects.is_empty() || counted.is_scanned || problem.count > 0;
            is_projects.then(|| problem.with_statistics(counted))
        };
        self.counted().into_iter().take(RANKED_ERRORS).filter_map(of_project).collect()
    }

    /// The errors of the project's lessons that agents would be given.
    fn of_lessons(&self) -> Vec<Problem> {
        let history = self.services.teacher.history();
        let ranked = self.audience.projects.iter().flat_map(|project| history.ranking(project)).take(RANKED_ERRORS);
        let tags = ranked.map(|(tag, _)| tag).chain([LessonMark::Fix.tag().to_owned()]);
        let eligibility = self.eligibility();
        // These errors are quoted from their lessons, so one that is held, expired or replaced must not supply any.
        let is_given = |it: &Candidate| eligibility.allows(&it.lesson.id());
        tags.flat_map(|tag| eligibility.in_project(&tag)).filter(is_given).map(|it| self.answered(it)).collect()
    }

    /// The errors of the project's episodes that lack a lesson.
    fn of_episodes(&self) -> ApiResult<Vec<Problem>> {
        if !self.sources.contains(&ErrorSource::Conversation) {
            return Ok(Vec::new());
        }
        let projects = &self.audience.projects;
        let open = self.services.episodes.unanswered(u64::MAX)?.into_iter().filter(|episode| {
            is_within(&self.services.banks.store, self.only, &episode.bank)
                && (projects.is_empty() || projects.iter().any(|project| project == episode.project()))
        });
        let mut problems = Vec::new();
        for (error, projects) in open.filter_map(|it| Some((it.error?, it.projects))).take(RANKED_ERRORS) {
            let problem = self.problem(&error.exact.text, Some(&error.id));
            problems.push(Problem { count: problem.count.max(self.conversations(&projects, &[error.id])), ..problem });
        }
        Ok(problems)
    }

    /// The errors of the statistics, of lessons and of episodes, each once and the most frequent first.
    fn known(&self) -> ApiResult<Vec<Problem>> {
        // Among equal counts the first stays, and only the statistics know a command.
        let mut known = self.of_statistics();
        known.extend(self.of_lessons());
        known.extend(self.of_episodes()?);
        known.sort_by_key(|problem| Reverse(problem.count));
        let mut seen = BTreeSet::new();
        known.retain(|problem| {
            let keys = problem.lesson.iter().map(|it| it.lesson.id().to_string());
            let keys: Vec<_> = keys.chain(problem.tags.first().cloned()).collect();
            let is_new = keys.iter().all(|key| !seen.contains(key));
            seen.extend(keys);
            is_new
        });
        Ok(known)
    }
}

fn tags(candidate: &Candidate, prefix: &str) -> Vec<String> {
    candidate.lesson.tags.iter().filter(|tag| tag.starts_with(prefix)).cloned().collect()
}
