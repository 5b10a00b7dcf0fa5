//! What every step of a pass needs, and which lessons the pass covers.

use folklore_api::{ApiResult, OtherBanks};
use folklore_banks::{Banks, local_bank};
use folklore_fixes::tags::Tags;
use folklore_ingest::{Ingest, Teacher};
use folklore_protocol::{BankId, History, LessonId, LessonKind, State};
use folklore_recall::{Audience, Candidate, folds_tag};
use folklore_scope::personal::is_personal;
use folklore_store::{
    catalogue::{Listed, QueryOptions},
    lesson_class::Classified,
    storage::bank::BankInfo,
};
use folklore_workspace::Project;

use super::journal::Journal;

/// The newest lessons of a bank that are read.
const MAX_LESSONS: usize = 50_000;
/// Writers wait while a page is read, and its records must fit into the catalogue's cache.
const PAGE: usize = 500;

pub(super) struct Pass<'a> {
    pub banks: &'a Banks,
    pub ingest: &'a Ingest,
    pub teacher: &'a Teacher,
    pub journal: Journal,
    /// The project's agents.
    pub audience: Audience<'static>,
    pub checkout: Option<Project>,
    /// The checkout's `HEAD`.
    pub commit: Option<String>,
    pub checks_all: bool,
}

impl Pass<'_> {
    /// The project's tags, with those of its former names.
    pub fn projects(&self) -> Vec<String> {
        self.teacher.eligibility(self.audience.clone()).projects().to_vec()
    }

    /// The lessons that the pass may show and change, with their states. Each bank's oldest come first.
    pub fn lessons(&self, warnings: &mut Vec<String>) -> ApiResult<Vec<(Candidate, State)>> {
        self.map_lessons(warnings, |candidate, state| (candidate, state))
    }

    /// Calls `map` while a lesson's records are in the catalogue's cache. In a large bank, a later loop over all lessons
    /// would read each record from the database again.
    pub fn map_lessons<T>(&self, warnings: &mut Vec<String>, map: impl Fn(Candidate, State) -> T) -> ApiResult<Vec<T>> {
        let projects = self.projects();
        let mut lessons = Vec::new();
        let mut held = 0;
        let mut hidden = 0;
        for bank in self.writable_banks(warnings)? {
            let first = lessons.len();
            for listed in self.read(&bank, warnings) {
                if listed.lesson.class().is_routine() || !concerns(&listed, &projects) || !self.trusts(&bank, &listed) {
                    continue;
                }
                let Listed { lesson, state, standing } = listed;
                if self.teacher.approvals().holds(&lesson).is_some() {
                    held += 1;
                } else if self.is_hidden_by_correction(&bank.id, &lesson.id()) {
                    hidden += 1;
                } else {
                    lessons.push(map(Candidate { lesson, bank: bank.id, standing }, state));
                }
            }
            lessons[first..].reverse();
        }
        if held > 0 {
            warnings.push(format!("lessons that are held for a person are left out ({held}): see 'folklore review'"));
        }
        if hidden > 0 {
            warnings.push(format!("lessons that a correction hides are left out ({hidden}): see 'folklore why'"));
        }
        Ok(lessons)
    }

    /// Whether a current lesson is folded under a correction, or replaced by one in another bank. That correction knows
    /// it only by its id, so a new version would bring the old advice back.
    fn is_hidden_by_correction(&self, bank: &BankId, id: &LessonId) -> bool {
        let catalogue = &self.banks.catalogue;
        let is_taught_elsewhere =
            |it: &LessonId| catalogue.banks().iter().any(|other| other.id != *bank && catalogue.teaches(&other.id, it));
        catalogue.tagged_ids(&[&folds_tag(id)]).iter().any(|it| catalogue.teaches(bank, it))
            || catalogue.tagged_ids(&[&History::tag(id)]).iter().any(is_taught_elsewhere)
    }

    /// The project's bank comes first. A public bank is never chosen implicitly.
    fn writable_banks(&self, warnings: &mut Vec<String>) -> ApiResult<Vec<BankInfo>> {
        let is_named = self.audience.other_banks == OtherBanks::None;
        let mut banks = Vec::new();
        for bank in self.banks.all() {
            let is_main = self.is_main(&bank);
            let is_wanted = if is_named { is_main } else { !bank.is_public() };
            match self.ingest.check_may_write(&bank.id) {
                _ if !is_wanted => {}
                Ok(()) if is_main => banks.insert(0, bank),
                Ok(()) => banks.push(bank),
                Err(error) if is_named => return Err(error.into()),
                Err(error) => warnings.push(format!("a bank is left out: {error}")),
            }
        }
        Ok(banks)
    }

    /// A bank's lessons, the newest first. Each page is read when it is reached.
    fn read(&self, bank: &BankInfo, warnings: &mut Vec<String>) -> impl Iterator<Item = Listed> {
        let catalogue = &self.banks.catalogue;
        let options = QueryOptions { bank: Some(bank.id), ..QueryOptions::default() };
        let (_, total) = catalogue.newest(&options, 0, 0);
        if total > MAX_LESSONS || catalogue.query_only(&bank.id).is_some() {
            warnings.push(format!("only {} lessons of bank '{}' are read here", total.min(MAX_LESSONS), bank.name));
        }
        let offsets = (0..total.min(MAX_LESSONS)).step_by(PAGE);
        offsets.flat_map(move |offset| catalogue.newest(&options, offset, PAGE).0)
    }

    /// This node signs a successor, so it must not pass on what its agents would never have been given.
    fn trusts(&self, bank: &BankInfo, Listed { lesson, state, standing }: &Listed) -> bool {
        if is_personal(lesson) && !local_bank::is_local(bank) {
            return false;
        }
        if standing.authors.contains(&self.banks.me) {
            return true;
        }
        let assessment = self.banks.catalogue.assess(&bank.id, &lesson.id());
        let is_given = assessment.is_some_and(|it| it.injectable(bank.is_public()));
        let was_given = *state == State::Disputed && !bank.is_public();
        self.is_main(bank) && (is_given || was_given)
    }

    /// Whether this is the audience's bank, or a shard of it.
    fn is_main(&self, bank: &BankInfo) -> bool {
        self.audience.bank.is_some_and(|main| self.ingest.is_same_bank(&main, &bank.id))
    }
}

/// Whether a lesson is the project's, or was written for every project. What runs taught about other tasks is neither.
fn concerns(Listed { lesson, standing, .. }: &Listed, projects: &[String]) -> bool {
    if lesson.kind == LessonKind::Procedure {
        return false;
    }
    if lesson.tags.has_project() {
        return projects.iter().any(|tag| lesson.tags.has(tag));
    }
    standing.evidence.iter().all(|evidence| evidence.run_digest.is_none())
}
