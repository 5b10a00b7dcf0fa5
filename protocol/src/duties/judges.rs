//! Chooses the members that judge an author's lessons for the whole bank.
//!
//! The judges stand in the order in which they volunteered, and an author's *panel* is the three before it. A panel
//! does not depend on the lesson, so an author gains no other judges by trying many versions. A newcomer stands last,
//! so it changes no panel, and earlier verdicts go on counting. Each judge serves about three authors.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::{
    identity::AuthorId,
    roster::{Roster, Voice},
};

/// The active judges of one author.
pub const PANEL_SIZE: usize = 3;
/// The verdicts of a panel that clear a version for all members.
pub const REQUIRED_VERDICTS: usize = 2;

/// Lets the records that replace a version arrive.
const SETTLING_MS: u64 = 1_000;
/// How long a panel's last judge waits for the others, if it can reach them.
const STANDBY_MS: u64 = 60_000;
/// The same for a member that needs a version.
const PATIENCE_MS: u64 = 2 * STANDBY_MS;
/// Without a panel every member judges, so a version that a merge will replace waits until it is needed.
const RIVAL_MS: u64 = 600_000;

/// A member by its current key. Keys of one voice may belong to one person, so they count once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// Its current key.
    pub key: AuthorId,
    /// The group that it votes with.
    pub voice: Voice,
}

impl Member {
    /// The member that has or had `key`.
    pub fn of(roster: &Roster, key: &AuthorId) -> Self {
        let key = roster.role(key).current_key;
        Self { key, voice: roster.role(&key).voice }
    }
}

/// A member that has volunteered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Judge {
    /// The member.
    pub member: Member,
    /// Its position, from [`Judges::next_rank`].
    pub rank: u64,
    /// False after it has resigned or left.
    pub is_active: bool,
}

/// What a member knows of a current version that it has not written.
#[derive(Debug, Clone, Default)]
pub struct Version {
    /// The members that have taught it.
    pub authors: BTreeSet<Member>,
    /// When it was written, by its author's clock. Judges that volunteered later leave it to the members that need it.
    /// `None` if they must judge it whatever its age.
    pub written_ms: Option<u64>,
    /// The current keys of the members that have found it harmless.
    pub verdicts: BTreeSet<AuthorId>,
    /// Whether a merge is likely to replace it.
    pub has_rivals: bool,
    /// Whether an agent or a merge at this member needs it.
    pub is_needed: bool,
}

/// A bank's judges, in their order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Judges {
    ordered: Vec<Judge>,
    positions: BTreeMap<AuthorId, usize>,
}

impl Judges {
    /// Judges of equal rank keep the order of `judges`.
    pub fn new(judges: impl IntoIterator<Item = Judge>) -> Self {
        let mut ordered = Vec::from_iter(judges);
        ordered.sort_by_key(|judge| judge.rank);
        let positions = ordered.iter().enumerate().map(|(position, judge)| (judge.member.key, position)).collect();
        Self { ordered, positions }
    }

    /// The judge with this current key.
    pub fn get(&self, key: &AuthorId) -> Option<&Judge> {
        self.positions.get(key).map(|position| &self.ordered[*position])
    }

    /// The rank of a member that volunteers at this Unix time. The clock places it last even before it has all records.
    pub fn next_rank(&self, now_ms: u64) -> u64 {
        self.ordered.last().map_or(now_ms, |last| now_ms.max(last.rank.saturating_add(1)))
    }

    /// The active judges of an author, the nearest first.
    pub fn panel(&self, author: &Member) -> Vec<&Judge> {
        self.counted(author).into_iter().filter(|judge| judge.is_active).collect()
    }

    /// An author's panel, and the inactive judges among them, whose verdicts still count. The first judges have too
    /// few before them, and get those that follow. So does an author that has never volunteered.
    fn counted(&self, author: &Member) -> Vec<&Judge> {
        let (before, after) = self.ordered.split_at(self.positions.get(&author.key).copied().unwrap_or(0));
        let mut voices = vec![author.voice];
        let mut counted = Vec::new();
        for judge in before.iter().rev().chain(after) {
            if voices.len() > PANEL_SIZE {
                break;
            }
            if voices.contains(&judge.member.voice) {
                continue;
            }
            counted.push(judge);
            if judge.is_active {
                voices.push(judge.member.voice);
            }
        }
        counted
    }

    /// Whether the judges of one of a version's authors have cleared it. No author's voice counts.
    pub fn clear(&self, authors: &BTreeSet<Member>, verdicts: &BTreeSet<AuthorId>) -> bool {
        authors.iter().any(|author| self.count(author, authors, verdicts) >= REQUIRED_VERDICTS)
    }

    fn count(&self, author: &Member, authors: &BTreeSet<Member>, verdicts: &BTreeSet<AuthorId>) -> usize {
        let answered = self.counted(author).into_iter().filter(|judge| verdicts.contains(&judge.member.key));
        let voices = answered.filter(|judge| is_impartial(judge, authors)).map(|judge| judge.member.voice);
        voices.collect::<BTreeSet<_>>().len()
    }

    /// Whether this member's verdict on a version would count, and is still wanted.
    pub fn awaits(&self, me: &AuthorId, version: &Version) -> bool {
        let panel = self.panel_of(version);
        panel.len() >= REQUIRED_VERDICTS
            && panel.iter().any(|judge| judge.member.key == *me)
            && !version.verdicts.contains(me)
            && !self.clear(&version.authors, &version.verdicts)
    }

    fn panel_of(&self, version: &Version) -> Vec<&Judge> {
        let mut panel = version.authors.first().map(|author| self.panel(author)).unwrap_or_default();
        panel.retain(|judge| is_impartial(judge, &version.authors));
        panel
    }

    /// How long after its arrival the member `me` judges a version, as things stand. `None` if it does not.
    pub fn wait_ms(&self, me: &AuthorId, version: &Version, is_reachable: impl Fn(&AuthorId) -> bool) -> Option<u64> {
        if self.clear(&version.authors, &version.verdicts) {
            return None;
        }
        let is_history_for = |judge: &Judge| version.written_ms.is_some_and(|written_ms| written_ms < judge.rank);
        let is_history = self.get(me).is_some_and(is_history_for);
        let panel = self.panel_of(version);
        let is_on_duty = !is_history && panel.iter().any(|judge| judge.member.key == *me);
        if !is_on_duty && !version.is_needed {
            let is_left_to_all = panel.len() < REQUIRED_VERDICTS && !is_history;
            return is_left_to_all.then_some(if version.has_rivals { RIVAL_MS } else { SETTLING_MS });
        }
        let given = version.authors.first().map_or(0, |author| self.count(author, &version.authors, &version.verdicts));
        let ahead = panel.iter().take_while(|judge| !is_on_duty || judge.member.key != *me);
        let expected = ahead.filter(|judge| {
            let key = &judge.member.key;
            key != me && !is_history_for(judge) && !version.verdicts.contains(key) && is_reachable(key)
        });
        Some(if given + expected.count() < REQUIRED_VERDICTS {
            SETTLING_MS
        } else if is_on_duty {
            STANDBY_MS
        } else {
            PATIENCE_MS
        })
    }
}

fn is_impartial(judge: &Judge, authors: &BTreeSet<Member>) -> bool {
    authors.iter().all(|author| author.voice != judge.member.voice)
}
