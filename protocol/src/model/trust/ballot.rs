//! A lesson's claims, and the selection of those in force.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use super::assessment::{Disclosure, Discount, Viewer, Vote, VoteKind};
use crate::model::{
    claim::{Claim, Evidence, Verdict},
    identity::AuthorId,
    lesson::LessonId,
    record::{Record, RecordId},
    roster::{Role, Roster, Status, Voice},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BallotEntry {
    author: AuthorId,
    pub seq: u64,
    record: RecordId,
    pub kind: VoteKind,
    pub reason: Reason,
    evidence: Option<Box<Evidence>>,
}

/// What the reason of a withdrawal means to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reason {
    Erasure,
    Replaced(LessonId),
    Ended,
    /// A text for people, or a claim that is no withdrawal.
    Other,
}

impl Reason {
    fn of(claim: &Claim) -> Self {
        match claim.successor() {
            Some(successor) => Self::Replaced(successor),
            None if claim.is_erasure() => Self::Erasure,
            None if claim.is_ending() => Self::Ended,
            None => Self::Other,
        }
    }
}

/// All claims about one lesson, sorted. Superseded claims are kept, because a revocation can void the later one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LessonClaims(Vec<BallotEntry>);

/// A member's claims in one register replace each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Register {
    Teaching,
    Rating,
    Review,
}

fn register(kind: VoteKind) -> Register {
    match kind {
        VoteKind::Taught | VoteKind::Withdrew => Register::Teaching,
        VoteKind::Helped | VoteKind::Hurt => Register::Rating,
        VoteKind::Endorsed | VoteKind::Disputed => Register::Review,
    }
}

/// Whether a teaching only says that its author's runs do not support an example, and so is no reason to keep its text.
pub(super) fn is_against_example(evidence: &Evidence) -> bool {
    evidence.induced_by == "example" && evidence.outcome == crate::Outcome::Failure
}

/// The result of one member's valid teachings and withdrawals of a lesson.
#[derive(Default)]
struct TeachingHistory {
    has_taught: bool,
    teaches: bool,
    /// It requested erasure and has not taught the lesson since.
    erases: bool,
    /// It was a curator when it made that request.
    erases_as_curator: bool,
}

/// Each member's latest valid claim in each register.
type Latest<'a> = BTreeMap<(AuthorId, Register), (&'a BallotEntry, Role)>;

/// Drops the teachings for which another member of a team speaks, by its name. `teachers` includes former ones.
///
/// A person may withdraw on one machine what they taught on another. Anyone can take a name, so this is no stronger than
/// a dispute: an endorsement by the teacher or a curator overrules it. A teaching that credits an author lasts until
/// that author teaches the lesson itself.
fn drop_replaced_teachings(latest: &mut Latest<'_>, teachers: &BTreeSet<AuthorId>, roster: &Roster) {
    let members_that = |kind: VoteKind| -> Vec<(AuthorId, bool)> {
        let claims = latest.values().filter(|(entry, _)| entry.kind == kind);
        claims.map(|(_, role)| (role.current_key, role.curator)).collect()
    };
    let (withdrawers, endorsers) = (members_that(VoteKind::Withdrew), members_that(VoteKind::Endorsed));
    latest.retain(|(key, _), (entry, _)| {
        let Some(evidence) = &entry.evidence else { return true };
        let is_proxy = |other: &AuthorId| !teachers.contains(other) && roster.share_name(other, key);
        let is_withdrawn = withdrawers.iter().any(|(other, _)| is_proxy(other))
            && !endorsers.iter().any(|(other, is_curator)| other == key || *is_curator);
        let has_signed = |name: &str| teachers.iter().any(|other| other != key && roster.name(other) == Some(name));
        let is_reclaimed = evidence.credited_author().is_some_and(has_signed);
        !is_withdrawn && !is_reclaimed
    });
}

/// A claim in force.
pub(super) struct Ballot<'a> {
    pub vote: Vote,
    /// The order among one member's claims.
    pub rank: (usize, u64, RecordId),
    /// Whether the viewer made the claim.
    pub own: bool,
    pub by_curator: bool,
    pub evidence: Option<&'a Evidence>,
}

impl LessonClaims {
    pub(crate) fn apply(&mut self, record: &Record) {
        let (kind, evidence) = match record.claim() {
            Claim::Taught { evidence, .. } => (VoteKind::Taught, Some(Box::new(evidence.clone()))),
            Claim::Withdrawn { .. } => (VoteKind::Withdrew, None),
            Claim::Rated { verdict: Verdict::Helped, .. } => (VoteKind::Helped, None),
            Claim::Rated { verdict: Verdict::Hurt, .. } => (VoteKind::Hurt, None),
            Claim::Endorsed { .. } => (VoteKind::Endorsed, None),
            Claim::Disputed { .. } => (VoteKind::Disputed, None),
            _ => return,
        };
        let reason = Reason::of(record.claim());
        self.insert(BallotEntry {
            author: record.author(),
            seq: record.seq(),
            record: record.id(),
            kind,
            reason,
            evidence,
        });
    }

    fn insert(&mut self, entry: BallotEntry) {
        let key = |entry: &BallotEntry| (entry.author, entry.seq, entry.record);
        if let Err(at) = self.0.binary_search_by_key(&key(&entry), key) {
            // Most lessons have one claim.
            self.0.reserve_exact(usize::from(self.0.is_empty()));
            self.0.insert(at, entry);
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|entry| self.insert(entry));
    }

    /// Whether `author` ever taught or withdrew the lesson.
    pub(crate) fn has_teaching_by(&self, author: &AuthorId) -> bool {
        self.0.iter().any(|entry| entry.author == *author && register(entry.kind) == Register::Teaching)
    }

    /// The teachings and withdrawals, each member's in the order of writing.
    pub(super) fn teachings(&self, roster: &Roster) -> Vec<(&BallotEntry, Role)> {
        let entries = self.0.iter().filter(|entry| register(entry.kind) == Register::Teaching);
        let mut entries: Vec<(&BallotEntry, Role)> = entries.map(|entry| (entry, roster.role(&entry.author))).collect();
        entries.sort_by_key(|(entry, role)| (role.generation, entry.seq, entry.record));
        entries
    }

    /// The claims without those withdrawals whose author and reason `is_ignored` accepts.
    pub(super) fn without(&self, is_ignored: impl Fn(&AuthorId, Reason) -> bool) -> Cow<'_, Self> {
        let stays = |entry: &&BallotEntry| entry.kind != VoteKind::Withdrew || !is_ignored(&entry.author, entry.reason);
        if self.0.iter().all(|entry| stays(&entry)) {
            return Cow::Borrowed(self);
        }
        Cow::Owned(Self(self.0.iter().filter(stays).cloned().collect()))
    }

    /// Whether the lesson has teachings that count, and all are by `members`.
    pub(super) fn is_taught_by(&self, members: &BTreeSet<AuthorId>, roster: &Roster) -> bool {
        let mut teachings = self.teachings(roster);
        teachings.retain(|(entry, role)| entry.kind == VoteKind::Taught && entry.seq <= role.counts_through);
        !teachings.is_empty() && teachings.iter().all(|(_, role)| members.contains(&role.current_key))
    }

    /// Whether any member has withdrawn the lesson without naming a successor.
    pub(super) fn has_plain_withdrawal(&self) -> bool {
        self.0.iter().any(|entry| entry.kind == VoteKind::Withdrew && !matches!(entry.reason, Reason::Replaced(_)))
    }

    pub(super) fn has_withdrawal(&self) -> bool {
        self.0.iter().any(|entry| entry.kind == VoteKind::Withdrew)
    }

    /// The disclosure of a withdrawn lesson on the node `me`. `overruled`: a curator withdrew it.
    pub(super) fn disclosure(&self, roster: &Roster, me: &AuthorId, overruled: bool) -> Disclosure {
        let mut members: BTreeMap<AuthorId, TeachingHistory> = BTreeMap::new();
        let mut is_own = false;
        for (entry, role) in self.teachings(roster) {
            let taught = entry.kind == VoteKind::Taught;
            let supports = taught && !entry.evidence.as_deref().is_some_and(is_against_example);
            // Also by a claim that does not count, so that a node keeps its lessons while it may not write.
            is_own = if role.current_key == *me { supports } else { is_own };
            if entry.seq <= role.counts_through {
                let member = members.entry(role.current_key).or_default();
                let is_erasure = entry.reason == Reason::Erasure;
                member.has_taught |= taught;
                member.teaches = supports;
                member.erases = !taught && (member.erases || is_erasure);
                member.erases_as_curator =
                    !taught && (member.erases_as_curator || (is_erasure && role.curates_at(entry.seq)));
            }
        }
        let mut erasers = members.values().filter(|member| member.erases);
        let authors_may_erase = !is_own && !members.values().any(|member| member.teaches);
        if erasers.any(|member| member.erases_as_curator || (member.has_taught && authors_may_erase)) {
            Disclosure::Erased
        } else if is_own && !overruled {
            Disclosure::Shared
        } else {
            Disclosure::Withheld
        }
    }

    /// Each member's latest valid claim per register, ascending by the member's current key.
    pub(super) fn ballots(&self, roster: &Roster, viewer: &Viewer) -> Vec<Ballot<'_>> {
        let mut latest = Latest::new();
        // Includes former teachers, so that withdrawing does not turn an author into an independent rater.
        let (mut teachers, mut teaching_voices) = (BTreeSet::new(), BTreeSet::new());
        for entries in self.0.chunk_by(|a, b| a.author == b.author) {
            let role = roster.role(&entries[0].author);
            for entry in entries.iter().take_while(|entry| entry.seq <= role.counts_through) {
                if entry.kind == VoteKind::Taught {
                    teachers.insert(role.current_key);
                    teaching_voices.insert(role.voice);
                }
                let held = latest.entry((role.current_key, register(entry.kind))).or_insert((entry, role));
                if held.1.generation <= role.generation {
                    *held = (entry, role);
                }
            }
        }
        drop_replaced_teachings(&mut latest, &teachers, roster);
        let ballots = latest.into_values().map(|(entry, role)| {
            let (author, own) = (role.current_key, role.current_key == viewer.me);
            let discount = match entry.kind {
                VoteKind::Withdrew => None,
                _ if own => None,
                _ if role.status == Status::Removed => Some(Discount::Removed),
                VoteKind::Endorsed if role.curator => None,
                VoteKind::Helped | VoteKind::Hurt | VoteKind::Endorsed if teachers.contains(&author) => {
                    Some(Discount::OwnLesson)
                }
                kind if kind.supports() && teaching_voices.contains(&role.voice) => Some(Discount::TeachersVoice),
                _ if !role.curator && viewer.distrusted.contains(&role.voice) => Some(Discount::Distrusted),
                _ => None,
            };
            let voice = if role.status == Status::Removed { Voice::Unvouched } else { role.voice };
            Ballot {
                vote: Vote { author, voice, kind: entry.kind, record: entry.record, discount },
                rank: (role.generation, entry.seq, entry.record),
                own,
                by_curator: role.curator && discount.is_none(),
                evidence: entry.evidence.as_deref(),
            }
        });
        ballots.collect()
    }
}
