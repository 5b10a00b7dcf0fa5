//! Follows a bank's records: counts the other sites' cases, and knows which of its own this site has sent.

use std::collections::{HashMap, HashSet};

use folklore_api::ApiResult;
use folklore_precedents::{CaseVersion, MAX_AGE, PeerCase, pooled};
use folklore_protocol::{AuthorId, BankId, Basis, Claim, Disclosure, LessonId, Record, Roster};
use folklore_recall::Changes;
use rayon::prelude::*;

use crate::{
    commit::Ingest,
    pool_state::{Counted, Follower, Publication, Sent},
};

/// With more new records, one pass over the bank is quicker than reading each by its id.
const MAX_LISTED_RECORDS: usize = 50_000;
const LESSONS_PER_READ: usize = 4_096;
/// A case whose time is further ahead waits for it, or it would outweigh all that are graded until then.
const MAX_CLOCK_SKEW_MS: u64 = 10 * 60 * 1000;
/// More than a site keeps.
const MAX_CASES_OF_SITE: usize = 1_100_000;

/// What a lesson's records say.
enum Finding {
    Own(Publication),
    /// With the current keys of the members that teach it and may write.
    Offered(Vec<AuthorId>),
    Ended,
}

impl Follower {
    pub fn new(bank: BankId) -> Self {
        Self {
            bank,
            is_pooling: false,
            cursor: None,
            own: HashMap::new(),
            revision: 0,
            peers: HashMap::new(),
            cases_of_sites: HashMap::new(),
            bodiless: HashSet::new(),
            deferred: HashSet::new(),
        }
    }

    pub fn catch_up(&mut self, ingest: &Ingest, is_pooling: bool, is_sweep: bool) -> ApiResult<()> {
        // After an error, the next round reads everything.
        let known = self.cursor.take().filter(|_| self.is_pooling == is_pooling);
        self.revision += u64::from(self.is_pooling != is_pooling);
        self.is_pooling = is_pooling;
        let mut cursor = known.unwrap_or_default();
        let changes = cursor.advance(&ingest.store, &ingest.catalogue, &self.bank, MAX_LISTED_RECORDS);
        let Some(roster) = ingest.catalogue.roster(&self.bank) else { return Ok(()) };
        let mut due =
            self.changed_lessons(ingest, &roster, if known.is_some() { changes } else { Changes::Unknown })?;
        due.extend(self.bodiless.iter().filter(|id| ingest.store.has_lesson(id)));
        if is_sweep {
            due.extend(self.deferred.drain());
            let now_ms = ingest.now_ms();
            self.drop_peers(ingest, |id, case| has_expired(case.graded_ms, now_ms) || !ingest.store.has_lesson(id));
        }
        // Bodies that arrived together are stored together.
        due.sort_by_cached_key(|id| (ingest.catalogue.position(id), *id));
        due.dedup();
        for lessons in due.chunks(LESSONS_PER_READ) {
            self.update(ingest, &roster, lessons)?;
        }
        self.cursor = Some(cursor);
        Ok(())
    }

    fn changed_lessons(&self, ingest: &Ingest, roster: &Roster, changes: Changes) -> ApiResult<Vec<LessonId>> {
        let mut lessons = Vec::new();
        let mut note = |record: &Record| {
            let Some(id) = record.claim().lesson_id() else { return };
            let is_new =
                CaseVersion::of(record.claim()).is_some() && (self.is_pooling || is_own(ingest, roster, record));
            if is_new || self.own.contains_key(&id) || self.peers.contains_key(&id) || self.bodiless.contains(&id) {
                lessons.push(id);
            }
        };
        match changes {
            Changes::Records(ids) => {
                for id in ids {
                    ingest.store.record(&id)?.iter().for_each(&mut note);
                }
            }
            Changes::Unknown => ingest.store.for_each_record(&self.bank, note)?,
        }
        Ok(lessons)
    }

    fn update(&mut self, ingest: &Ingest, roster: &Roster, lessons: &[LessonId]) -> ApiResult<()> {
        let findings: Vec<_> =
            lessons.par_iter().map(|id| self.examine(ingest, roster, id)).collect::<ApiResult<_>>()?;
        let mut unread = HashMap::new();
        for (id, finding) in lessons.iter().zip(findings) {
            self.bodiless.remove(id);
            let before = self.own.remove(id);
            match finding {
                Finding::Own(publication) => self.own.extend([(*id, publication)]),
                Finding::Offered(sites) => match self.peers.get(id) {
                    Some(known) if sites.contains(&roster.role(&known.site).current_key) => {}
                    Some(_) => self.drop_peer(ingest, id),
                    None if ingest.store.has_lesson(id) => unread.extend([(*id, sites)]),
                    None if ingest.store.is_forgotten(id) => {}
                    None => self.bodiless.extend([*id]),
                },
                Finding::Ended => self.drop_peer(ingest, id),
            }
            self.revision += u64::from(before.as_ref() != self.own.get(id));
        }
        self.read_cases(ingest, roster, &unread)
    }

    fn examine(&self, ingest: &Ingest, roster: &Roster, id: &LessonId) -> ApiResult<Finding> {
        let records = ingest.catalogue.claims(&self.bank, id)?;
        let Some(assessment) = ingest.catalogue.assess(&self.bank, id) else { return Ok(Finding::Ended) };
        let own = Vec::from_iter(records.iter().filter(|it| is_own(ingest, roster, it)).map(Record::claim));
        if let Some(version) = own.iter().find_map(|claim| CaseVersion::of(claim)) {
            let state = if own.iter().any(|claim| claim.is_erasure()) {
                return Ok(Finding::Ended);
            } else if own.iter().any(|claim| matches!(claim, Claim::Withdrawn { .. })) {
                Sent::Withdrawn
            } else if assessment.basis == Basis::WithdrawnByCurator {
                Sent::RemovedByCurator
            } else {
                Sent::Current
            };
            return Ok(Finding::Own(Publication { version, state }));
        }
        let mut sites = assessment.standing.authors;
        // A site that has left can no longer withdraw a case.
        sites.retain(|site| roster.may_write(site) && !roster.role(site).left);
        let is_offered = self.is_pooling && assessment.disclosure == Disclosure::Shared && !sites.is_empty();
        Ok(if is_offered { Finding::Offered(sites) } else { Finding::Ended })
    }

    fn read_cases(
        &mut self,
        ingest: &Ingest,
        roster: &Roster,
        offers: &HashMap<LessonId, Vec<AuthorId>>,
    ) -> ApiResult<()> {
        let mut lessons = Vec::new();
        ingest.store.for_each_lesson_among(&Vec::from_iter(offers.keys().copied()), |it| lessons.push(it.clone()))?;
        let read = lessons.par_iter().filter_map(|lesson| {
            let (case, site) = pooled::from_lesson(lesson, self.bank)?;
            let site = roster.role(&site).current_key;
            offers.get(&lesson.id())?.contains(&site).then(|| (lesson.id(), site, PeerCase::of(case)))
        });
        let now_ms = ingest.now_ms();
        for (id, site, case) in read.collect::<Vec<_>>() {
            let graded_ms = case.graded_ms();
            let count = self.cases_of_sites.entry(site).or_default();
            if graded_ms > now_ms.saturating_add(MAX_CLOCK_SKEW_MS) || *count >= MAX_CASES_OF_SITE {
                self.deferred.insert(id);
            } else if !has_expired(graded_ms, now_ms) {
                *count += 1;
                self.peers.insert(id, Counted { site, pool_id: case.pool_id(), graded_ms });
                ingest.library.precedents.add_pooled(id, case);
            }
        }
        Ok(())
    }

    pub fn drop_peers(&mut self, ingest: &Ingest, is_unwanted: impl Fn(&LessonId, &Counted) -> bool) {
        for id in Vec::from_iter(self.peers.iter().filter(|(id, case)| is_unwanted(id, case)).map(|(id, _)| *id)) {
            self.drop_peer(ingest, &id);
        }
    }

    fn drop_peer(&mut self, ingest: &Ingest, id: &LessonId) {
        if let Some(Counted { site, pool_id, .. }) = self.peers.remove(id) {
            self.cases_of_sites.entry(site).and_modify(|count| *count -= 1);
            ingest.library.precedents.remove_pooled(*id, pool_id);
        }
    }
}

fn is_own(ingest: &Ingest, roster: &Roster, record: &Record) -> bool {
    roster.role(&record.author()).current_key == ingest.author()
}

/// Its site withdraws it by then, unless that site is gone.
fn has_expired(graded_ms: u64, now_ms: u64) -> bool {
    u128::from(now_ms.saturating_sub(graded_ms)) >= MAX_AGE.as_millis()
}
