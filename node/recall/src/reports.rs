//! The records in which members share how often their conversations found a lesson helpful, irrelevant or wrong.
//!
//! A record has its author's running totals, and replaces that author's earlier ones. Reports show relevance, not
//! truth: an agent that an outdated lesson misleads may well say that it helped. They therefore never affect trust.

use std::collections::BTreeMap;

use folklore_api::ReportCounts;
use folklore_protocol::{AuthorId, Claim, Extension, LessonId, Record, RecordId, Roster, Voice, canonical};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 3;
const MAX_PAYLOAD_BYTES: usize = 512;
const LESSONS_PER_RECORD: usize = 10;
/// A voice's reports on one lesson are scaled down to this many, so that no member can drown out the others.
const MAX_PER_VOICE: u64 = 64;

/// The claims that publish an author's totals.
pub fn to_claims(totals: &[(LessonId, ReportCounts)]) -> Vec<Claim> {
    let payloads = totals.chunks(LESSONS_PER_RECORD).map(|chunk| canonical::encode(&chunk.to_vec()));
    payloads.map(|payload| Extension::new(EXTENSION_KIND, false, payload).to_claim()).collect()
}

/// The totals in `claim`. Empty unless it is a well-formed report.
pub fn totals_in(claim: &Claim) -> Vec<(LessonId, ReportCounts)> {
    let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical);
    extension.and_then(|it| canonical::decode::<_, MAX_PAYLOAD_BYTES>(&it.payload).ok()).unwrap_or_default()
}

/// Whether a count has grown by half. Every record is replicated forever, so smaller changes wait.
pub fn is_worth_publishing(published: ReportCounts, further: ReportCounts) -> bool {
    let has_grown = |published: u32, further: u32| further >= published.div_ceil(2).max(1);
    has_grown(published.helped, further.helped)
        || has_grown(published.irrelevant, further.irrelevant)
        || has_grown(published.wrong, further.wrong)
}

/// Each author's latest totals in one bank.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Reports(BTreeMap<(LessonId, AuthorId), Published>);

#[derive(Debug, Clone, Copy, PartialEq)]
struct Published {
    seq: u64,
    record: RecordId,
    totals: ReportCounts,
}

impl Reports {
    /// Ignores a record that is no report. The result does not depend on the order of records, or on repetitions.
    pub(crate) fn add(&mut self, record: &Record) {
        for (lesson, totals) in totals_in(record.claim()) {
            let new = Published { seq: record.seq(), record: record.id(), totals };
            let known = self.0.entry((lesson, record.author())).or_insert(new);
            if (new.seq, new.record) > (known.seq, known.record) {
                *known = new;
            }
        }
    }

    /// The records that are in force, with repetitions.
    pub(crate) fn records(&self) -> impl Iterator<Item = RecordId> {
        self.0.values().map(|published| published.record)
    }

    pub(crate) fn mentions(&self, lesson: LessonId) -> bool {
        self.by_author(lesson).next().is_some()
    }

    pub fn published_by(&self, author: AuthorId, lesson: LessonId) -> ReportCounts {
        self.0.get(&(lesson, author)).map(|published| published.totals).unwrap_or_default()
    }

    /// The sum over the members that may write to the bank.
    pub fn total(&self, lesson: LessonId, roster: &Roster) -> ReportCounts {
        let mut voices: BTreeMap<Voice, ReportCounts> = BTreeMap::new();
        for (author, totals) in self.by_author(lesson) {
            let member = roster.role(&author).current_key;
            if roster.may_write(&member) {
                let sum = voices.entry(roster.role(&member).voice).or_default();
                *sum = sum.plus(limited(totals));
            }
        }
        voices.into_values().map(limited).fold(ReportCounts::default(), ReportCounts::plus)
    }

    fn by_author(&self, lesson: LessonId) -> impl Iterator<Item = (AuthorId, ReportCounts)> {
        let all_authors = (lesson, AuthorId([0; 32]))..=(lesson, AuthorId([u8::MAX; 32]));
        self.0.range(all_authors).map(|((_, author), published)| (*author, published.totals))
    }
}

/// Rounds up, so that a single report of a wrong lesson stays visible.
fn limited(counts: ReportCounts) -> ReportCounts {
    let all = u64::from(counts.helped) + u64::from(counts.irrelevant) + u64::from(counts.wrong);
    let scaled = |count: u32| (u64::from(count) * MAX_PER_VOICE).div_ceil(all.max(MAX_PER_VOICE)) as u32;
    ReportCounts { helped: scaled(counts.helped), irrelevant: scaled(counts.irrelevant), wrong: scaled(counts.wrong) }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Keypair};

    use super::*;

    const LESSON: LessonId = LessonId([7; 32]);

    fn key(member: u8) -> Keypair {
        Keypair::from_seed(&[member; 32])
    }

    fn sign(member: u8, seq: u64, claim: Claim) -> Record {
        Record::sign(&key(member), BankId([1; 32]), seq, 0, claim).unwrap()
    }

    fn helped(member: u8, seq: u64, helped: u32) -> Record {
        sign(member, seq, to_claims(&[(LESSON, ReportCounts { helped, ..ReportCounts::default() })]).remove(0))
    }

    fn read<'a>(records: impl IntoIterator<Item = &'a Record>) -> Reports {
        let mut reports = Reports::default();
        for record in records {
            reports.add(record);
        }
        reports
    }

    #[test]
    fn each_authors_latest_totals_count_in_any_order_until_it_is_removed() {
        let records = [helped(1, 1, 1), helped(1, 2, 3), helped(2, 1, 2), helped(1, 2, 3)];
        let roster = Roster::new(key(1).author());
        assert_eq!(read(&records), read(records.iter().rev()));
        assert_eq!(read(&records).total(LESSON, &roster).helped, 5);
        let removal = Claim::Revoked { author: key(2).author(), keep_through_seq: 0, reason: String::new() };
        assert_eq!(read(&records).total(LESSON, &roster.with([&sign(1, 3, removal)])).helped, 3);
    }

    #[test]
    fn many_keys_with_huge_totals_weigh_as_one_voice() {
        let records: Vec<_> = (2..9).map(|member| helped(member, 1, u32::MAX)).collect();
        assert_eq!(read(&records).total(LESSON, &Roster::new(key(1).author())).helped, 64);
    }

    #[test]
    fn the_largest_totals_fit_their_records_and_malformed_ones_are_ignored() {
        let totals = [(LESSON, ReportCounts { helped: u32::MAX, irrelevant: u32::MAX, wrong: u32::MAX }); 25];
        let records = to_claims(&totals).into_iter().map(|claim| sign(1, 1, claim));
        assert_eq!(records.flat_map(|record| totals_in(record.claim())).collect::<Vec<_>>(), totals);
        for payload in [vec![], vec![1, 3, 0], vec![1, 255, 255, 255, 255, 15]] {
            assert_eq!(totals_in(&Extension::new(EXTENSION_KIND, false, payload).to_claim()), []);
        }
    }

    #[test]
    fn the_encoding_is_fixed() {
        let claims = to_claims(&[(LESSON, ReportCounts { helped: 3, irrelevant: 2, wrong: 0 })]);
        let payload = [&[1, 1][..], &[7; 32], &[3, 2, 0]].concat();
        assert_eq!(Extension::of(&claims[0]), Some(Extension::new(3, false, payload)));
    }
}
