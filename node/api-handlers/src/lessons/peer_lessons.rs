//! What this site has got from another member, and how often its own runs have used that.

use std::{cmp::Reverse, collections::BTreeMap};

use folklore_api::{self as api, ApiError, ApiResult, MAX_PEER_LESSONS};
use folklore_banks::{SiteNames, parse_node_id};
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, Lesson, LessonId, Record};
use folklore_scope::environment::environment_of;
use folklore_stats::{CountedLessons, LessonKey, UseCounts};
use folklore_store::{lesson_class::Classified, storage::bank::BankInfo};

use super::Lessons;

/// The latest lessons of a member that are read.
const MAX_READ_LESSONS: usize = 5_000;

/// By lesson, the mistakes that it fixes.
type FixedMistakes = BTreeMap<LessonId, Vec<api::FixedMistake>>;

/// A lesson that the member was the first to teach.
struct Taught {
    lesson: Lesson,
    record: Record,
    is_current: bool,
}

impl Lessons {
    pub fn of_peer(&self, request: &api::PeerLessonsRequest) -> ApiResult<api::PeerLessons> {
        let bank = self.banks.resolve(request.bank.as_deref())?;
        let member = parse_node_id(&request.node)?;
        if member != self.banks.me
            && !self.banks.catalogue.authors(&bank.id).contains_key(&member)
            && self.banks.roster(&bank).roles().all(|(key, _)| *key != member)
        {
            return Err(ApiError::not_found(
                "the bank has no record of this node; 'folklore bank members' lists its members",
            ));
        }
        let (taught, partial) = self.first_taught_by(&bank, &member)?;
        let fixed = &self.fixed_mistakes(&bank)?;
        let group = |is_wanted: &dyn Fn(&Lesson) -> bool| {
            let wanted = || taught.iter().filter(|it| is_wanted(&it.lesson));
            let current = wanted().filter(|it| it.is_current).count() as u64;
            api::LessonGroup { current, runs: self.count_uses(wanted().map(|it| &it.lesson)).together }
        };
        Ok(api::PeerLessons {
            site: SiteNames::new(&self.banks, &bank).of(&member),
            lessons: group(&|lesson| !lesson.class().is_routine()),
            routines: group(&|lesson| lesson.class().is_routine()),
            fixes: group(&|lesson| fixed.contains_key(&lesson.id())),
            listed: self.most_used(&taught, fixed),
            partial,
        })
    }

    /// This site's runs that got these lessons, as far as the caller may see their banks.
    pub(super) fn count_uses<'a>(&self, lessons: impl IntoIterator<Item = &'a Lesson>) -> UseCounts {
        let mut counted = CountedLessons::new();
        for lesson in lessons {
            counted.insert(LessonKey::of(&lesson.id()), environment_of(&lesson.tags).map(String::from));
        }
        self.ingest.usage().ended.count_uses(&counted, |bank| self.banks.view.shows(&self.banks.store, bank))
    }

    fn fixed_mistakes(&self, bank: &BankInfo) -> ApiResult<FixedMistakes> {
        let mistakes = &self.lesson_writer.mistakes;
        let mut fixed = FixedMistakes::new();
        for mistake in mistakes.ledger(&bank.id)?.mistakes {
            let environment = mistake.agent.environment().name().map(String::from);
            let label = api::FixedMistake { id: mistake.id.to_string(), name: mistake.name(), environment };
            for version in mistakes.fix(&bank.id, &mistake)?.versions() {
                fixed.entry(version).or_default().push(label.clone());
            }
        }
        Ok(fixed)
    }

    /// The latest first, and whether there are older ones. Examples are left out.
    fn first_taught_by(&self, bank: &BankInfo, member: &AuthorId) -> ApiResult<(Vec<Taught>, bool)> {
        let catalogue = &self.banks.catalogue;
        let mut taught = Vec::new();
        for id in catalogue.ids_from(0, usize::MAX).iter().rev() {
            if !catalogue.has_spoken(&bank.id, id, member) || catalogue.kept_back_by(id).is_some() {
                continue;
            }
            if taught.len() == MAX_READ_LESSONS {
                return Ok((taught, true));
            }
            let Some((.., standing)) = catalogue.standing(id, Some(&bank.id)) else { continue };
            if let Some(record) = self.first_teaching(bank, id, &standing)?
                && record.author() == *member
                && let Some(lesson) = catalogue.lesson(id)?
            {
                taught.push(Taught { lesson, record, is_current: !standing.withdrawn });
            }
        }
        Ok((taught, false))
    }

    fn most_used(&self, taught: &[Taught], fixed: &FixedMistakes) -> Vec<api::PeerLesson> {
        let counts = self.count_uses(taught.iter().map(|it| &it.lesson));
        let mut listed = Vec::new();
        for Taught { lesson, record, is_current } in taught {
            let id = lesson.id();
            let runs = counts.by_lesson.get(&LessonKey::of(&id)).copied().unwrap_or_default();
            if *is_current || runs.given.runs > 0 {
                listed.push(api::PeerLesson {
                    id: id.to_string(),
                    title: redacted(&lesson.title),
                    is_routine: lesson.class().is_routine(),
                    is_current: *is_current,
                    fixes: fixed.get(&id).cloned().unwrap_or_default(),
                    arrived: self.ingest.usage().arrival_of(&record.id()),
                    runs,
                });
            }
        }
        listed.sort_by_key(|it| Reverse((it.runs.called.runs, it.runs.given.runs)));
        listed.truncate(MAX_PEER_LESSONS);
        listed
    }
}
