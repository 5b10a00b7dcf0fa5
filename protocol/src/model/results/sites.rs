//! The members that have results for one lesson, and the sources that they form.
//!
//! A *source* is one member, or one voice: all guests, or all keys of an invitation or a name. Its counts cannot be
//! verified, so every rule asks what the others say without it.

use std::collections::BTreeMap;

use super::{comparison::Pool, counts::LessonResults};
use crate::model::{
    identity::AuthorId,
    roster::{Roster, Voice},
};

/// One source of a lesson's results: a whole voice, or a single member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResultSource {
    Voice(Voice),
    Member(Voice, AuthorId),
}

impl ResultSource {
    pub const GUESTS: Self = Self::Voice(Voice::Unvouched);

    pub fn voice(self) -> Voice {
        match self {
            Self::Voice(voice) | Self::Member(voice, _) => voice,
        }
    }
}

/// A member with graded runs.
pub(super) struct Site {
    member: AuthorId,
    pub voice: Voice,
    pub pool: Pool,
    pub has_only_complaints: bool,
}

impl Site {
    pub fn all(members: &BTreeMap<AuthorId, &LessonResults>, roster: &Roster) -> Vec<Self> {
        let graded = members.iter().filter(|(_, it)| it.all.total().runs + it.withheld.total().runs > 0);
        let site = |(key, results): (&AuthorId, &&LessonResults)| Self {
            member: *key,
            voice: roster.role(key).voice,
            pool: Pool::of(results),
            has_only_complaints: results.has_only_complaints(),
        };
        graded.map(site).collect()
    }

    fn is_in(&self, source: ResultSource) -> bool {
        source == ResultSource::Voice(self.voice) || source == ResultSource::Member(self.voice, self.member)
    }
}

/// Some of a lesson's sites, ascending by key, with their sums.
pub(super) struct Sites<'a> {
    sites: Vec<&'a Site>,
    /// The sum and the number of members of each voice.
    voices: BTreeMap<Voice, (Box<Pool>, usize)>,
    pub total: Pool,
}

impl<'a> Sites<'a> {
    pub fn new(sites: impl IntoIterator<Item = &'a Site>) -> Self {
        let mut all = Self { sites: Vec::from_iter(sites), voices: BTreeMap::new(), total: Pool::default() };
        for site in &all.sites {
            let (sum, members) = all.voices.entry(site.voice).or_default();
            **sum = sum.plus(&site.pool);
            *members += 1;
            all.total = all.total.plus(&site.pool);
        }
        all
    }

    pub fn count(&self) -> usize {
        self.sites.len()
    }

    pub fn has_guests(&self) -> bool {
        self.voices.contains_key(&Voice::Unvouched)
    }

    pub fn filter(&self, keeps: impl Fn(&Site) -> bool) -> Self {
        Self::new(self.sites.iter().copied().filter(|site| keeps(site)))
    }

    pub fn without(&self, source: ResultSource) -> Self {
        self.filter(|site| !site.is_in(source))
    }

    pub fn voices(&self) -> impl ExactSizeIterator<Item = Voice> {
        self.voices.keys().copied()
    }

    /// The voice with the most members. Of equals, it is the one that has the highest key.
    pub fn largest_voice(&self) -> Option<Voice> {
        self.sites.iter().map(|site| site.voice).max_by_key(|voice| self.voices[voice].1)
    }

    /// Each source with its results: the voices, and then the members that share a voice with another.
    pub fn sources(&self) -> impl Iterator<Item = (ResultSource, &Pool)> {
        let voices = self.voices.iter().map(|(voice, (pool, _))| (ResultSource::Voice(*voice), &**pool));
        let members = self.sites.iter().filter(|site| self.voices[&site.voice].1 > 1);
        voices.chain(members.map(|site| (ResultSource::Member(site.voice, site.member), &site.pool)))
    }
}
