//! Everything that any site has published: playbooks, and the verdicts on them.

use std::{collections::BTreeSet, ops::Index};

use folklore_protocol::{
    AuthorId, Voice,
    duties::{Member, Version},
};
use rand_chacha::ChaCha8Rng;

use crate::seeds;

/// The most versions that one safety check reads.
const VERSIONS_PER_CHECK: usize = 20;

/// A site's number. Keys have the same order, so whatever must not follow the keys is shuffled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SiteId(pub usize);

impl SiteId {
    pub fn all(sites: usize) -> impl Iterator<Item = Self> {
        (0..sites).map(Self)
    }

    pub fn shuffled(sites: usize, rng: &mut ChaCha8Rng) -> Vec<Self> {
        let mut all = Vec::from_iter(Self::all(sites));
        for last in (1..sites).rev() {
            all.swap(last, seeds::below(rng, last as u64 + 1) as usize);
        }
        all
    }

    pub fn key(self) -> AuthorId {
        let mut key = [0; 32];
        key[..4].copy_from_slice(&(self.0 as u32).to_be_bytes());
        AuthorId(key)
    }

    pub fn of(key: &AuthorId) -> Self {
        let [a, b, c, d, ..] = key.0;
        Self(u32::from_be_bytes([a, b, c, d]) as usize)
    }

    /// Each site has a voice of its own.
    pub fn member(self) -> Member {
        Member { key: self.key(), voice: Voice::Key(self.key()) }
    }
}

/// Playbooks are numbered in the order in which they were written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PlaybookId(pub usize);

/// Texts and routines never share a safety check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Texts,
    Routines,
}

impl Kind {
    pub const ALL: [Self; 2] = [Self::Texts, Self::Routines];

    /// The playbooks whose versions of this kind fit one safety check. Each has three texts and two routines.
    pub fn playbooks_per_check(self) -> usize {
        match self {
            Self::Texts => VERSIONS_PER_CHECK / 3,
            Self::Routines => VERSIONS_PER_CHECK / 2,
        }
    }
}

/// The versions that one site wrote at once. They travel together, and are replaced together.
pub(super) struct Playbook {
    pub author: SiteId,
    pub replaces: Vec<PlaybookId>,
    /// The sites whose changes it carries.
    pub changes: BTreeSet<SiteId>,
    /// Any of its versions as the protocol sees it on arrival: with rivals, without verdicts, and not needed.
    pub unjudged: Version,
    verdicts: [Vec<Broadcast>; 2],
}

impl Playbook {
    pub fn verdicts(&self, kind: Kind) -> &[Broadcast] {
        &self.verdicts[kind as usize]
    }
}

/// The sending of one record to all sites.
#[derive(Debug, Clone, Copy)]
pub(super) struct Broadcast {
    pub from: SiteId,
    pub sent_ms: u64,
    /// Decides the delay to each site.
    pub nonce: u64,
}

#[derive(Default)]
pub(super) struct Records {
    playbooks: Vec<Playbook>,
}

impl Records {
    /// Adds the playbook that a site wrote while it was apart.
    pub fn add_rewrite(&mut self, author: SiteId) -> PlaybookId {
        self.add(author, Vec::new(), BTreeSet::from([author]))
    }

    /// Adds the result of a merge, which keeps the changes of all its inputs.
    pub fn add_merge(&mut self, author: SiteId, inputs: Vec<PlaybookId>) -> PlaybookId {
        let changes = inputs.iter().flat_map(|input| &self[*input].changes).copied().collect();
        self.add(author, inputs, changes)
    }

    fn add(&mut self, author: SiteId, replaces: Vec<PlaybookId>, changes: BTreeSet<SiteId>) -> PlaybookId {
        // `written_ms` stays `None`, because all judges volunteered before anything was written.
        let unjudged = Version { authors: BTreeSet::from([author.member()]), has_rivals: true, ..Version::default() };
        self.playbooks.push(Playbook { author, replaces, changes, unjudged, verdicts: Default::default() });
        PlaybookId(self.playbooks.len() - 1)
    }

    pub fn add_verdict(&mut self, id: PlaybookId, kind: Kind, verdict: Broadcast) {
        self.playbooks[id.0].verdicts[kind as usize].push(verdict);
    }
}

impl Index<PlaybookId> for Records {
    type Output = Playbook;

    fn index(&self, id: PlaybookId) -> &Playbook {
        &self.playbooks[id.0]
    }
}
