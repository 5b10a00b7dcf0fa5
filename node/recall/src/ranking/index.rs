//! Keeps the [`Order`] of one bank's lessons with one tag up to date. A write moves only the lessons that it names.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashSet},
    time::Instant,
};

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Basis, LessonId, State};
use folklore_store::lesson_class::{Classified, LessonMark};

use super::order::{Order, RankEntry, Section, Tier};
use crate::{
    Library,
    record_cursor::{Changes, RecordCursor},
    relevance::briefing_score,
    reports::totals_in,
    support,
};

/// After more new records than this, all lessons are ranked again, which can be done in the background.
const MAX_FOLLOWED_RECORDS: usize = 256;
/// The claims about a replaced lesson among which its teaching is looked for.
const MAX_CLAIMS: usize = 64;

pub(super) struct Ranking {
    bank: BankId,
    tag: String,
    pub order: Order,
    /// Whether a background task works through `stale`.
    pub has_worker: bool,
    /// The lessons of all banks that have the tag.
    tagged: HashSet<LessonId>,
    /// The lessons whose place is unknown or outdated. The last is ranked first.
    stale: BTreeSet<(Urgency, LessonId)>,
    /// The catalogue's revision when changes were last looked for.
    revision: Option<u64>,
    /// The catalogue's lessons and the bank's records that had arrived by then.
    lessons_seen: usize,
    records_seen: RecordCursor,
}

/// Orders the work so that the top of a large ranking is right long before the rest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    Recheck,
    /// A new lesson, with its number in the order of arrival.
    New(usize),
    Reported,
    /// A rule, or the subject of a new record.
    First,
}

impl Ranking {
    pub fn new(bank: BankId, tag: &str) -> Self {
        Self {
            bank,
            tag: tag.to_owned(),
            order: Order::default(),
            has_worker: false,
            tagged: HashSet::new(),
            stale: BTreeSet::new(),
            revision: None,
            lessons_seen: 0,
            records_seen: RecordCursor::default(),
        }
    }

    /// Notes the lessons that have arrived or may have moved.
    pub fn find_changes(&mut self, library: &Library) -> ApiResult<()> {
        let revision = Some(library.catalogue.revision());
        if self.revision != revision {
            self.follow_records(library)?;
            self.follow_lessons(library)?;
            self.revision = revision;
        }
        Ok(())
    }

    pub fn stale_count(&self) -> usize {
        self.stale.len()
    }

    /// Ranks stale lessons until `deadline`, if there is one. Returns whether any are left.
    pub fn work_until(&mut self, library: &Library, deadline: Option<Instant>) -> ApiResult<bool> {
        while let Some(&(_, id)) = self.stale.last() {
            let reads = library.store.watch_reads();
            let entry = self.entry(library, id);
            // A read that failed is tried again at the next briefing. Damage is lasting, and costs only this lesson.
            reads.check()?;
            let entry = entry.inspect_err(|error| tracing::warn!(%error, lesson = %id, "cannot rank a lesson"));
            self.order.set(id, entry.unwrap_or_default());
            self.stale.pop_last();
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                break;
            }
        }
        Ok(!self.stale.is_empty())
    }

    fn follow_records(&mut self, library: &Library) -> ApiResult<()> {
        let Library { store, catalogue, .. } = library;
        // The cursor stays where it was if a read fails.
        let mut cursor = self.records_seen;
        match cursor.advance(store, catalogue, &self.bank, MAX_FOLLOWED_RECORDS) {
            Changes::Unknown => self.stale.extend(self.tagged.iter().map(|id| (Urgency::Recheck, *id))),
            Changes::Records(_) if self.tagged.is_empty() => {}
            Changes::Records(ids) => {
                for id in &ids {
                    let Some(record) = store.record(id)? else { continue };
                    let reported = totals_in(record.claim()).into_iter().map(|(lesson, _)| lesson);
                    let named = reported.chain(record.claim().lesson_id()).filter(|it| self.tagged.contains(it));
                    self.stale.extend(named.map(|lesson| (Urgency::First, lesson)));
                }
            }
        }
        self.records_seen = cursor;
        Ok(())
    }

    fn follow_lessons(&mut self, library: &Library) -> ApiResult<()> {
        let (new, seen) = library.catalogue.tagged_ids_from(&self.tag, self.lessons_seen);
        let (rules, _) = library.catalogue.tagged_ids_from(LessonMark::Instruction.tag(), self.lessons_seen);
        let rules: HashSet<LessonId> = rules.into_iter().collect();
        let reports = library.reports(&self.bank)?;
        for id in new {
            let urgency = if rules.contains(&id) {
                Urgency::First
            } else if reports.mentions(id) {
                Urgency::Reported
            } else {
                Urgency::New(self.tagged.len())
            };
            self.tagged.insert(id);
            self.stale.insert((urgency, id));
        }
        self.lessons_seen = seen;
        Ok(())
    }

    /// `None` for a lesson that is no candidate. A replaced one that helped keeps its place for its correction.
    fn entry(&self, library: &Library, id: LessonId) -> ApiResult<Option<RankEntry>> {
        let catalogue = &library.catalogue;
        let Some(assessment) = catalogue.assess(&self.bank, &id) else { return Ok(None) };
        let reports = library.reports_on(&self.bank, id)?;
        // Not every node has the text of a replaced lesson, so it must not use up one of its author's turns.
        let has_heir = assessment.basis == Basis::Replaced && reports.helped > 0;
        if assessment.state == State::Withdrawn && !has_heir {
            return Ok(None);
        }
        let Some(lesson) = catalogue.lesson(&id)? else { return Ok(None) };
        let Some(section) = Section::of(&lesson, reports) else { return Ok(None) };
        let teaching = match catalogue.teaching(&id, Some(&self.bank)) {
            Some(record) => Some(record),
            None => {
                let (claims, _) = catalogue.claims_page(&self.bank, &id, 0, MAX_CLAIMS)?;
                claims.iter().find(|record| record.claim().body().is_some()).or(claims.first()).cloned()
            }
        };
        let tier = Tier {
            section,
            score: Reverse(briefing_score(&lesson, support(&assessment.standing), reports)),
            is_by_model: Reverse(lesson.class().is_by_model()),
        };
        Ok(teaching.map(|record| RankEntry { tier, author: record.author(), seq: record.seq(), reports }))
    }
}
