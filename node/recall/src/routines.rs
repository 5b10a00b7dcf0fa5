//! Decides who is given a routine, and which versions a script may run.
//!
//! A routine comes only with the other parts of its place, so no search gives it. A script names exact versions, and
//! may run one that a model has replaced since its run began.

use folklore_protocol::{BankId, Basis, Disclosure, Lesson, LessonId, Record, Standing};
use folklore_scope::{Host, environment::environment_of};
use folklore_scripts::routine::{self, call_name};
use folklore_store::{
    example::agent::may_be_same,
    lesson_class::{Classified, LessonMark},
};

use super::{Candidate, Eligibility, Library, Seen, authorship::LessonAuthor, kind_of_work::work_tags, redacted};

/// Why a call name runs nothing. The model reads it.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("this site has no such routine")]
    Unknown,
    #[error("several routines have this name")]
    Ambiguous,
    #[error("it has been removed, or taken out of use")]
    Removed,
    #[error("a person has corrected it")]
    Corrected,
    #[error("it calls {0}, which this environment does not use")]
    OtherHost(Host),
    #[error("it waits for a review at this site")]
    Held,
}

impl Library {
    pub fn has_routines(&self) -> bool {
        self.catalogue.has_tagged(&[LessonMark::Routine.tag()])
    }

    /// The ids of all stored routines, which a search must leave out.
    pub fn routine_ids(&self) -> Vec<LessonId> {
        self.routines.updated(&self.store, &self.catalogue).0.values().flatten().copied().collect()
    }

    /// The stored versions with this call name, in any bank and state.
    pub fn routines_called(&self, name: &str) -> Vec<Lesson> {
        let Some(version) = routine::version_in(name) else { return Vec::new() };
        let ids = self.routines.updated(&self.store, &self.catalogue).0.get(&version).cloned().unwrap_or_default();
        ids.iter().filter_map(|id| self.catalogue.lesson(id).ok()?).filter(|it| call_name(it) == name).collect()
    }
}

impl Eligibility<'_> {
    /// What the audience lacks to be given a routine. `None` for any other lesson.
    pub(crate) fn routine_obstacle(&self, lesson: &Lesson) -> Option<String> {
        if !lesson.class().is_routine() {
            return None;
        }
        if !is_whole(lesson) {
            return Some("no agent, because its name or description is not valid, or redaction would change it".into());
        }
        if self.audience.sees_all_routines {
            return None;
        }
        if !self.selects_parts || !self.audience.offered.has_script_tool() {
            return Some("agents with the script tool".into());
        }
        if let Some(host) = self.unused_host(lesson) {
            return Some(format!("production, and the runs elsewhere that call {host}"));
        }
        self.lacking_tool(lesson)
    }

    /// A host in the code of production's routine that an audience in another environment does not call.
    fn unused_host(&self, lesson: &Lesson) -> Option<Host> {
        let is_inherited = self.audience.environment().is_some() && environment_of(&lesson.tags).is_none();
        if !is_inherited {
            return None;
        }
        routine::named_hosts(&lesson.content).into_iter().find(|host| !self.audience.called_hosts.contains(host))
    }

    /// The tools that a routine needs, if the audience has others. Its failures there would suspend it for every agent.
    fn lacking_tool(&self, lesson: &Lesson) -> Option<String> {
        let offered = &self.audience.offered;
        let calls = routine::spelled_calls(&lesson.content);
        if let Some(call) = calls.iter().find(|call| !offered.has_name(&call.tool)) {
            return Some(format!("agents with the tool `{}`", call.tool));
        }
        // Its own agent keeps it when a tool's definition is edited. If it then fails, the writer mends it.
        let names_agent = work_tags(&lesson.tags).next().is_some();
        if names_agent && !self.is_foreign(lesson) && may_be_same(&self.audience.work, &lesson.tags) {
            return None;
        }
        if !offered.has_called_tools(&lesson.tags) {
            return Some("agents whose tools have the definitions that it was written for".into());
        }
        // No tag names the tools of a person's routine.
        let refused =
            calls.iter().find(|it| !offered.allows_arguments(&it.tool, &it.arguments, it.has_all_arguments))?;
        Some(format!("agents whose tool `{}` takes its arguments", refused.tool))
    }

    /// Whether the conversation has the same code under another id, such as a public copy's.
    pub(crate) fn was_given_copy_of(&self, routine: &Lesson) -> bool {
        let injected = self.audience.seen.iter().filter(|(_, seen)| **seen == Seen::Injected);
        let mut lessons = injected.filter_map(|(key, _)| self.library.catalogue.lesson(&key.parse().ok()?).ok()?);
        lessons.any(|given| routine::is_copy(&given, routine) && self.load(&given.id()).is_some())
    }

    /// The routine that a script may run under this call name.
    pub fn runnable_routine(&self, name: &str) -> Result<Lesson, Refusal> {
        let catalogue = &self.library.catalogue;
        let mut found = Vec::new();
        for lesson in self.library.routines_called(name) {
            let mut banks = self.readable_banks().filter(|bank| catalogue.standing(&lesson.id(), Some(bank)).is_some());
            let Some(bank) = banks.next() else { continue };
            let is_members = !self.public.contains(bank);
            found.push((self.check_runnable(lesson), is_members));
        }
        if found.len() > 1 {
            // Anyone can write to a public bank, and must not be able to disable a routine with a colliding name.
            found.retain(|(checked, is_members)| checked.is_ok() || *is_members);
        }
        if found.len() > 1 {
            return Err(Refusal::Ambiguous);
        }
        found.pop().map_or(Err(Refusal::Unknown), |(checked, _)| checked)
    }

    fn check_runnable(&self, lesson: Lesson) -> Result<Lesson, Refusal> {
        let id = lesson.id();
        let current = self.load(&id);
        let is_replaced = current.is_none();
        let candidate = current.or_else(|| self.readable_banks().find_map(|bank| self.only_replaced(*bank, &lesson)));
        let Some(candidate) = candidate else { return Err(Refusal::Removed) };
        let mut successors = Vec::from_iter(self.overriding(&id));
        if is_replaced {
            successors.extend(self.library.catalogue.later_versions(&candidate.bank, &id));
        }
        if self.is_corrected(&lesson, &successors) {
            return Err(Refusal::Corrected);
        }
        if self.is_held(&lesson) || self.library.is_proposed(&candidate.bank, &id) {
            self.approvals.note_need(id);
            return Err(Refusal::Held);
        }
        if self.is_stopped(&candidate) || self.expired_on(&lesson).is_some() || !is_whole(&lesson) {
            return Err(Refusal::Removed);
        }
        if let Some(host) = self.unused_host(&lesson) {
            return Err(Refusal::OtherHost(host));
        }
        Ok(lesson)
    }

    /// Whether anyone but a model has written one of a version's `successors`, and none that is in use has its code.
    fn is_corrected(&self, lesson: &Lesson, successors: &[LessonId]) -> bool {
        let library = self.library;
        let has_same_code = |id: &LessonId| self.load(id).is_some_and(|later| routine::is_copy(&later.lesson, lesson));
        let is_by_model = |id: &LessonId| {
            let mut records =
                self.readable_banks().filter_map(|bank| library.catalogue.claims(bank, id).ok()).flatten();
            records.any(|record| matches!(library.writer(&record), Some(LessonAuthor::Model(_))))
        };
        !successors.iter().all(is_by_model) && !successors.iter().any(has_same_code)
    }

    /// The lesson, if a trusted version has taken its place in `bank`, and nothing else speaks against it.
    fn only_replaced(&self, bank: BankId, lesson: &Lesson) -> Option<Candidate> {
        let catalogue = &self.library.catalogue;
        let id = lesson.id();
        let assessment = catalogue.assess(&bank, &id)?;
        let is_replaced = assessment.basis == Basis::Replaced && assessment.disclosure != Disclosure::Erased;
        let has_ended = catalogue.rule_status(&bank, &id).is_some_and(|it| it.is_void() || it.ending.is_some());
        let is_in_use = |later: &LessonId| self.trusts(bank, later) && catalogue.holds(later);
        let has_successor = catalogue.current_versions(&bank, &id).iter().any(is_in_use);
        if is_replaced && has_successor && !has_ended && self.was_trusted(&bank, &id, &assessment.standing) {
            Some(Candidate { lesson: lesson.clone(), bank, standing: assessment.standing })
        } else {
            None
        }
    }

    /// Whether a replaced lesson would be trusted otherwise. Its assessment says only that it is replaced.
    fn was_trusted(&self, bank: &BankId, id: &LessonId, standing: &Standing) -> bool {
        let catalogue = &self.library.catalogue;
        let (Some(roster), Ok(records)) = (catalogue.roster(bank), catalogue.claims(bank, id)) else { return false };
        let distrusted = catalogue.distrusted(bank);
        let is_by_member = |record: &Record| {
            record.claim().body().is_some()
                && roster.admits(record).is_ok()
                && !distrusted.contains(&roster.role(&record.author()).voice)
        };
        let awaits_review = roster.policy().endorsed_only && !standing.endorsed_by_curator;
        let is_doubted = standing.disputed > 0 || standing.hurt > standing.helped;
        records.iter().any(is_by_member) && !awaits_review && !is_doubted && catalogue.kept_back_by(id).is_none()
    }
}

/// People and models review a lesson as it is shown, so a routine must be no different from that.
fn is_whole(routine: &Lesson) -> bool {
    routine::is_well_formed(routine) && redacted(routine) == *routine.fields()
}
