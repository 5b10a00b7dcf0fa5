//! The filter between searches and agents: the checks that every lesson must pass, whichever search found it and
//! whichever output would carry it.
//!
//! A lesson becomes a [`Candidate`] only if its source is trusted. It is then eligible if it is
//! [valid](crate::validity), new to the conversation, not [held for approval](crate::approval), and not
//! [stopped](crate::results). The checks look lessons up by id or tag, and never search or rank.

use std::{
    cell::{OnceCell, RefCell},
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::OtherBanks;
use folklore_banks::Shards;
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonId, Record};
use folklore_scope::{
    PLACED_TAG, TEAM_TAG,
    environment::{OUTSIDE_PRODUCTION_TAG, names_project},
    personal,
};
use folklore_store::{
    catalogue::{Query, RemoteHits, RemoteLesson},
    lesson_class::Classified,
    sameness::{Profile, identity},
};
use folklore_workspace::ProjectHistory;

use super::{
    approval::Approvals,
    audience::{Audience, Seen},
    danger::Danger,
    extracted_fix::ExtractedFix,
    fallbacks::Fallbacks,
    library::Library,
    package_banks::PackageBank,
    personal::PersonalLessons,
    selection::Candidate,
    tag_cache::{self, TagCache},
};

/// The outcome of the checks for one candidate.
#[derive(PartialEq, Eq)]
pub enum CandidateStatus {
    Eligible,
    /// It is disputed, or no member that the audience trusts backs it.
    Untrusted,
    /// The conversation has the lesson or its advice already.
    Repeated,
    Invalid,
    Held(Danger),
    Stopped,
}

/// Decides which lessons one [`Audience`] may be given.
pub struct Eligibility<'a> {
    pub(crate) library: &'a Library,
    pub(crate) approvals: &'a Approvals,
    pub(crate) audience: Audience<'a>,
    /// The project's tags, the main one first, and then those that it had before or has at other sites. The last
    /// may be [`TEAM_TAG`], which names all of a team's projects.
    pub(crate) projects: Vec<String>,
    /// Whether the lessons of every environment are valid, as they are in an operator's overview.
    pub(crate) spans_environments: bool,
    /// Whether the parts of a playbook are being selected. No other search may find a routine.
    pub(crate) selects_parts: bool,
    /// Those of `projects` that only the team vouches for. They count in the audience's bank alone.
    team_names: Vec<String>,
    /// The audience's bank, or all its shards.
    pub(crate) own: Vec<BankId>,
    /// The banks to search, the audience's first.
    pub(crate) banks: Vec<BankId>,
    /// Further banks that are read, but [seldom searched](crate::package_banks).
    pub(crate) package_banks: Vec<Arc<PackageBank>>,
    /// The packages of the lessons that were set aside until the client confirms that its project uses them.
    pub(crate) unconfirmed: RefCell<BTreeSet<String>>,
    /// The banks whose members are trusted.
    pub(crate) trusted: Vec<BankId>,
    /// The banks whose lessons need a trusted backer.
    pub(crate) public: Vec<BankId>,
    /// Present if the local bank is among `banks` only for these.
    personal: Option<PersonalLessons>,
    /// Candidates from query-only banks.
    pub(crate) remote: RemoteHits,
    /// Without it, each lookup by tag reads the catalogue.
    tag_cache: Option<&'a TagCache>,
    /// The valid lessons that the conversation was given earlier. They are read when they are first needed.
    given_earlier: OnceCell<Vec<Arc<Profile>>>,
    /// Each rule that is [folded](crate::folding) under a later one, with that one.
    pub(crate) reversed_rules: OnceCell<BTreeMap<LessonId, LessonId>>,
}

impl<'a> Eligibility<'a> {
    pub fn new(library: &'a Library, approvals: &'a Approvals, audience: Audience<'a>) -> Self {
        Fallbacks::new(library, approvals).refresh();
        let mut public = Vec::new();
        let mut trusted = Vec::new();
        let mut other_private = Vec::new();
        let known = library.store.banks();
        let own = audience.bank.map(|bank| Shards::among(&known, &bank).ids().to_vec()).unwrap_or_default();
        let mut banks = own.clone();
        for bank in known {
            if bank.is_public() {
                public.push(bank.id);
                let is_followed = bank.owner != library.me && !own.contains(&bank.id);
                if is_followed && audience.other_banks == OtherBanks::Followed {
                    banks.push(bank.id);
                }
            } else if own.contains(&bank.id) {
                trusted.push(bank.id);
            } else {
                other_private.push(bank.id);
            }
        }
        if audience.other_banks.reads_private() {
            banks.extend(&other_private);
            banks.extend(public.iter().filter(|id| !own.contains(id)));
        }
        if audience.other_banks == OtherBanks::All {
            trusted.extend(other_private);
        }
        let mut package_banks = Vec::new();
        if audience.packages.is_some() && !audience.is_explicit {
            let followed = banks[own.len()..].iter().copied().filter(|id| public.contains(id));
            package_banks = library.package_banks.among(&library.catalogue, followed);
            banks.retain(|id| package_banks.iter().all(|bank| bank.id != *id));
        }
        let personal = PersonalLessons::of(library, &audience);
        banks.extend(personal.as_ref().map(|it| it.bank));
        let mut projects = Vec::new();
        if names_project(&audience.projects) {
            projects.extend(audience.projects.iter().chain(&audience.shared_projects).cloned());
        }
        Self {
            library,
            approvals,
            projects,
            spans_environments: false,
            selects_parts: false,
            team_names: Vec::new(),
            audience,
            own,
            banks,
            package_banks,
            unconfirmed: RefCell::default(),
            trusted,
            public,
            personal,
            remote: RemoteHits::default(),
            tag_cache: None,
            given_earlier: OnceCell::new(),
            reversed_rules: OnceCell::new(),
        }
    }

    /// Adds the project's other names, so that its lessons survive a rename.
    pub fn with_other_names(mut self, history: &ProjectHistory) -> Self {
        let Audience { projects, shared_projects, .. } = &self.audience;
        let own = if shared_projects.is_empty() { projects } else { shared_projects };
        if !self.projects.is_empty() {
            self.projects.extend(history.former_tags(own));
            self.team_names = history.team_names(own).unwrap_or_default();
            self.team_names.retain(|tag| !self.projects.contains(tag));
            let catalogue = &self.library.catalogue;
            // Only its holders know whether a query-only bank has lessons for the team.
            if catalogue.has_tagged(&[TEAM_TAG]) || self.own.iter().any(|bank| catalogue.query_only(bank).is_some()) {
                self.team_names.push(TEAM_TAG.into());
            }
            self.projects.extend(self.team_names.iter().cloned());
        }
        self
    }

    pub fn in_any_environment(self) -> Self {
        Self { spans_environments: true, ..self }
    }

    /// For a person's overview, in which a routine counts as in use if any agent can get it.
    pub fn with_all_routines(mut self) -> Self {
        self.audience.sees_all_routines = true;
        self
    }

    pub fn with_tag_cache(self, cache: &'a TagCache) -> Self {
        Self { tag_cache: Some(cache), ..self }
    }

    /// Adds candidates that holders have sent.
    pub fn with_remote(self, remote: RemoteHits) -> Self {
        Self { remote, ..self }
    }

    /// The tags of the project's own names.
    pub fn projects(&self) -> &[String] {
        match self.projects.split_last() {
            Some((last, names)) if last == TEAM_TAG => names,
            _ => &self.projects,
        }
    }

    /// All banks whose lessons the audience may be given.
    pub(crate) fn readable_banks(&self) -> impl Iterator<Item = &BankId> {
        self.banks.iter().chain(self.package_banks.iter().map(|bank| &bank.id))
    }

    /// Whether the lesson with this id is trusted and passes every check.
    pub fn allows(&self, id: &LessonId) -> bool {
        self.status_of(id) == CandidateStatus::Eligible
    }

    pub fn status_of(&self, id: &LessonId) -> CandidateStatus {
        self.load(id).map_or(CandidateStatus::Untrusted, |candidate| self.status(&candidate))
    }

    /// Whether a lesson that a search for `query` has found may come only for an error which `query` lacks.
    pub fn waits_for_other_error(&self, lesson: &Lesson, query: &Query) -> bool {
        let has_error = query.matches_signature(lesson.fields())
            || ExtractedFix::of(lesson).is_some_and(|fix| fix.is_error_in(query.text()));
        !has_error && self.load(&lesson.id()).is_some_and(|candidate| self.waits_for_error(&candidate))
    }

    pub(crate) fn status(&self, candidate: &Candidate) -> CandidateStatus {
        let lesson = &candidate.lesson;
        if self.was_given(lesson) {
            return CandidateStatus::Repeated;
        }
        if !self.is_valid(lesson) {
            return CandidateStatus::Invalid;
        }
        match self.approvals.holds(lesson) {
            Some(danger) => CandidateStatus::Held(danger),
            None if self.is_stopped(candidate) => CandidateStatus::Stopped,
            // A script may still run a suspended routine, for a run that was given it before.
            None if self.library.is_suspended(&candidate.bank, lesson) => CandidateStatus::Stopped,
            None => CandidateStatus::Eligible,
        }
    }

    /// The trusted lessons with a tag, apart from those of other projects. Those that a model wrote come first.
    pub fn in_project(&self, tag: &str) -> Vec<Candidate> {
        let mut found: Vec<Candidate> = if self.projects.is_empty() {
            self.tagged(&[tag])
        } else {
            self.projects.iter().flat_map(|project| self.tagged(&[project, tag])).collect()
        };
        found.sort_by_key(|it| !it.lesson.class().is_by_model());
        found
    }

    /// The best trusted lessons that have all of `tags`.
    pub(crate) fn tagged(&self, tags: &[&str]) -> Vec<Candidate> {
        self.best_tagged(tags, tag_cache::CANDIDATES)
    }

    /// Like [`Self::tagged`], with up to `count` lessons of each bank.
    pub(crate) fn best_tagged(&self, tags: &[&str], count: usize) -> Vec<Candidate> {
        self.best_without(tags, self.excluded_tag().filter(|tag| !tags.contains(tag)), count)
    }

    /// Like [`Self::best_tagged`], with `count` for production and again for the audience's own environment. However
    /// many lessons other environments have, those take no place of production's.
    pub(crate) fn best_of_environments(&self, tags: &[&str], count: usize) -> Vec<Candidate> {
        let mut found = self.best_without(tags, Some(OUTSIDE_PRODUCTION_TAG), count);
        if let Some(project) = self.audience.projects.first().filter(|_| self.audience.environment().is_some()) {
            // Only the tag of a project says which environment a lesson is of.
            found.extend(self.best_without(&[tags, &[project.as_str()]].concat(), None, count));
            found.extend(self.best_without(&[tags, &[OUTSIDE_PRODUCTION_TAG]].concat(), None, count));
        }
        found
    }

    fn best_without(&self, tags: &[&str], excluded: Option<&'static str>, count: usize) -> Vec<Candidate> {
        let mut found = Vec::new();
        let banks = if self.library.catalogue.has_tagged(tags) { &self.banks[..] } else { &[] };
        for &bank in banks {
            let listed = match self.tag_cache {
                Some(cache) => cache.get(self.library, bank, tags, count, excluded),
                None => tag_cache::look_up(self.library, bank, tags, count, excluded),
            };
            let trusted = listed.into_iter().filter(|it| self.trusts(bank, &it.lesson.id()));
            found.extend(trusted.map(|it| Candidate { lesson: it.lesson, bank, standing: it.standing }));
        }
        for hit in self.remote.iter() {
            let lesson = &hit.offer.lesson;
            if tags.iter().all(|tag| lesson.tags.has(tag)) {
                found.extend(self.remote_candidate(hit));
            }
        }
        found
    }

    /// The tag of the lessons that no search may find for the audience.
    pub(crate) fn excluded_tag(&self) -> Option<&'static str> {
        self.audience.gets_places.then_some(PLACED_TAG)
    }

    /// A stored or cached lesson, from the first bank in which it is trusted, or else one that a holder has sent.
    pub(crate) fn load(&self, id: &LessonId) -> Option<Candidate> {
        self.load_local(id).or_else(|| self.remote_candidate(self.remote.get(id)?))
    }

    /// A record that teaches a lesson.
    pub(crate) fn teaching(&self, Candidate { lesson, bank, .. }: &Candidate) -> Option<Record> {
        let from_holder = || {
            let hit = self.remote.get(&lesson.id())?;
            hit.records.iter().find(|record| Some(record.id()) == hit.assessment.teaching()).cloned()
        };
        self.library.catalogue.teaching(&lesson.id(), Some(bank)).or_else(from_holder)
    }

    fn load_local(&self, id: &LessonId) -> Option<Candidate> {
        let catalogue = &self.library.catalogue;
        let mut standings = self.readable_banks().filter_map(|bank| catalogue.standing(id, Some(bank)));
        let (bank, _, standing) = standings.find(|(bank, ..)| self.trusts(*bank, id))?;
        Some(Candidate { lesson: catalogue.lesson(id).ok()??, bank, standing })
    }

    /// A lesson from a query-only bank, if it is trusted.
    pub(crate) fn remote_candidate(&self, hit: &RemoteLesson) -> Option<Candidate> {
        let RemoteLesson { offer, bank, assessment, .. } = hit;
        if !assessment.injectable(self.public.contains(bank)) {
            return None;
        }
        Some(Candidate { lesson: offer.lesson.clone(), bank: *bank, standing: assessment.standing.clone() })
    }

    pub(crate) fn trusts(&self, bank: BankId, id: &LessonId) -> bool {
        if self.personal.as_ref().is_some_and(|it| it.excludes(bank, id)) {
            return false;
        }
        let is_public = self.public.contains(&bank);
        self.library.catalogue.assess(&bank, id).is_some_and(|assessment| {
            let is_own = assessment.standing.authors.contains(&self.library.me);
            // The public bank's own page and exports still have such a copy.
            let is_ended_copy = || {
                is_public && !self.own.contains(&bank) && self.library.has_outlived_original(id, &assessment.standing)
            };
            assessment.injectable(is_public)
                && (is_public || is_own || self.trusted.contains(&bank))
                && !is_ended_copy()
        })
    }

    pub(crate) fn is_of_project(&self, lesson: &Lesson) -> bool {
        let belongs_to = |bank: BankId| {
            self.library.catalogue.teaches(&bank, &lesson.id())
                || self.remote.get(&lesson.id()).is_some_and(|hit| hit.bank == bank)
                || lesson.tags.has(&personal::bank_tag(&bank))
        };
        let is_teams = || self.own.iter().copied().any(belongs_to);
        self.projects.iter().any(|tag| lesson.tags.has(tag) && (!self.team_names.contains(tag) || is_teams()))
    }

    /// Whether a lesson belongs to the audience's project, or to no project.
    pub(crate) fn is_in_scope(&self, lesson: &Lesson) -> bool {
        self.is_of_project(lesson) || !names_project(&lesson.tags)
    }

    /// Whether a lesson belongs to another project than the audience's.
    pub(crate) fn is_foreign(&self, lesson: &Lesson) -> bool {
        names_project(&lesson.tags) && !self.projects.is_empty() && !self.is_of_project(lesson)
    }

    /// Whether a lesson is valid, and not another project's.
    pub(crate) fn applies(&self, lesson: &Lesson) -> bool {
        !self.is_foreign(lesson) && self.is_valid(lesson)
    }

    /// Whether a lesson waits for a person's approval.
    pub(crate) fn is_held(&self, lesson: &Lesson) -> bool {
        self.approvals.holds(lesson).is_some()
    }

    /// Whether results have shown that a lesson hurts, so that the audience does not get it.
    pub(crate) fn is_stopped(&self, candidate: &Candidate) -> bool {
        self.library.stops(candidate)
    }

    /// Whether a lesson is held or stopped.
    pub(crate) fn is_withheld(&self, candidate: &Candidate) -> bool {
        self.is_held(&candidate.lesson) || self.is_stopped(candidate)
    }

    /// Whether the conversation was given this lesson or its advice earlier.
    pub(crate) fn was_given(&self, lesson: &Lesson) -> bool {
        if self.audience.seen.get(&identity(lesson)) == Some(&Seen::Injected) {
            return true;
        }
        if lesson.class().is_routine() {
            return self.was_given_copy_of(lesson);
        }
        let profile = Profile::of(lesson);
        self.given_earlier().iter().any(|other| other.covers(&profile))
    }

    fn given_earlier(&self) -> &[Arc<Profile>] {
        self.given_earlier.get_or_init(|| {
            // The identity of a rule-based fix is no lesson id, so its advice is repeated for another error.
            let injected = self.audience.seen.iter().filter(|(_, seen)| **seen == Seen::Injected);
            let lessons = injected.filter_map(|(key, _)| self.library.catalogue.lesson(&key.parse().ok()?).ok()?);
            // A replaced lesson is left out, because its correction resembles it and must still be given.
            lessons
                .filter(|lesson| !lesson.class().is_routine() && self.is_valid(lesson))
                .map(|lesson| Profile::of(&lesson))
                .collect()
        })
    }
}
