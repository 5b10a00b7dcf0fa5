//! The inputs and results of assessing a lesson.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};

use crate::model::{
    claim::Evidence,
    identity::AuthorId,
    lesson::LessonId,
    record::RecordId,
    roster::{Roster, Voice},
    rulebook::Rulebook,
};

/// A lesson's reputation, aggregated from its claims.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    /// The current keys of its teachers, excluding withdrawn and revoked claims, ascending.
    pub authors: Vec<AuthorId>,
    /// Number of distinct voices among `authors`.
    pub taught_by: u32,
    /// Voices whose current rating is that the lesson helped.
    pub helped: u32,
    /// Voices whose current rating is that the lesson hurt.
    pub hurt: u32,
    /// Voices that dispute it.
    pub disputed: u32,
    /// Voices that endorse it.
    pub endorsed: u32,
    /// Whether a curator or the owner endorses it.
    pub endorsed_by_curator: bool,
    /// No author still teaches the lesson, the owner or a curator withdrew it, or a correction replaces it.
    pub withdrawn: bool,
    /// The evidence from each of `authors`, in the same order.
    pub evidence: Vec<Evidence>,
}

/// A lesson's trust level on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// Taught by this node, by several voices, or found to help.
    Trusted,
    /// Neither corroborated nor disputed.
    Unproven,
    /// Explicitly disputed, or rated as harmful more often than as helpful.
    Disputed,
    /// Retracted or replaced, and excluded from recall.
    Withdrawn,
    /// Hidden locally: it matches a redaction rule or awaits a curator's endorsement.
    Quarantined,
}

impl State {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Trusted => "trusted",
            Self::Unproven => "unproven",
            Self::Disputed => "disputed",
            Self::Withdrawn => "withdrawn",
            Self::Quarantined => "quarantined",
        }
    }
}

/// What a node does with a lesson's body. The records are replicated in any case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Disclosure {
    /// The body is sent with the records that teach it.
    Shared,
    /// The lesson is withdrawn: a stored body is kept, but not sent.
    Withheld,
    /// The body is erased and refused. Either a curator requested [erasure](crate::Claim::erasure), or one of the
    /// lesson's authors did and no author still teaches it.
    Erased,
}

/// The inputs to an assessment that do not come from the lesson's own claims.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Viewer<'a> {
    /// The assessing node.
    pub me: AuthorId,
    /// From [`Credibility::distrusted`](crate::Credibility::distrusted).
    pub distrusted: &'a BTreeSet<Voice>,
    /// Whether the lesson contains a credential.
    pub has_secret: bool,
    /// Whether a curator withdrew a lesson with the same [`Fingerprint`](crate::Fingerprint).
    pub resembles_withdrawn: bool,
    /// From [`History::is_tagged_as_replaced`](crate::History::is_tagged_as_replaced), or from the rulebook.
    pub is_tagged_as_replaced: bool,
    /// Whether the lesson is a note that holds only for a while.
    pub is_temporary: bool,
    /// Whether the bank is public, so that a stranger's correction waits for a curator.
    pub is_public: bool,
    /// The bank's rulebook, if it has any revision.
    pub rulebook: Option<&'a Rulebook>,
}

impl Viewer<'_> {
    /// A node that distrusts no voice and has no objection to the lesson's text.
    pub fn new(me: AuthorId) -> Self {
        static NOBODY: BTreeSet<Voice> = BTreeSet::new();
        Self {
            me,
            distrusted: &NOBODY,
            has_secret: false,
            resembles_withdrawn: false,
            is_tagged_as_replaced: false,
            is_temporary: false,
            is_public: false,
            rulebook: None,
        }
    }
}

/// A lesson's trust level on one node, with the reasons.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Assessment {
    /// The teachers and vote counts.
    pub standing: Standing,
    /// The trust level.
    pub state: State,
    /// The recall score multiplier; 0 for a hidden lesson.
    pub weight: f32,
    /// The rule that decided the state.
    pub basis: Basis,
    /// The claims in force, ascending by author.
    pub votes: Vec<Vote>,
    /// Whether it is visible and undisputed, and this node, a curator or a trusted member stands behind it.
    pub backed: bool,
    /// Whether it is held or contested, and no curator has endorsed or disputed it.
    pub needs_review: bool,
    /// Whether the body may be sent and stored.
    pub disclosure: Disclosure,
    /// The lessons that valid claims name as its replacement, ascending.
    pub(crate) successors: Vec<LessonId>,
    /// The lessons that it replaces by its revisions, ascending.
    pub(crate) parents: Vec<LessonId>,
    /// Whether the lessons that its tags name are replaced by it.
    pub(crate) may_replace: bool,
    pub(super) testimony: Testimony,
}

/// The sides taken on one lesson by the viewer and by each other vouched voice. `true` means that the lesson is good.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Testimony {
    pub experience: Option<bool>,
    pub teachers: Vec<Voice>,
    /// Excludes `teachers`.
    pub voters: Vec<(Voice, bool)>,
}

impl Assessment {
    /// The limit on [`Assessment::key_records`].
    pub const MAX_KEY_RECORDS: usize = 64;
    /// The factor in the [weight](Assessment::weight) of every unproven lesson.
    pub const UNPROVEN_FACTOR: f32 = 0.95;

    /// The records from which another node can assess the lesson, most important first.
    ///
    /// Every prefix is a proportional sample of the kinds of vote, with curators first and one vote per voice before
    /// any second. Many keys of one voice therefore cannot crowd out a withdrawal or a warning by another.
    pub fn key_records(&self, roster: &Roster) -> Vec<RecordId> {
        let mut votes: Vec<&Vote> = self.votes.iter().collect();
        votes.sort_by_cached_key(|vote| (!roster.role(&vote.author).curator, vote.voice, vote.discount.is_some()));
        let (mut seen, mut groups) = (BTreeSet::new(), BTreeMap::<_, Vec<RecordId>>::new());
        for vote in votes {
            let is_repeat = !seen.insert((vote.kind as u8, vote.voice));
            groups.entry((is_repeat, vote.kind as u8)).or_default().push(vote.record);
        }
        let mut ranked = Vec::new();
        for ((is_repeat, _), ids) in &groups {
            ranked.extend((0u64..).zip(ids).map(|(at, id)| (*is_repeat, (at << 32) / ids.len() as u64, *id)));
        }
        ranked.sort_unstable();
        ranked.into_iter().take(Self::MAX_KEY_RECORDS).map(|(.., id)| id).collect()
    }

    /// Whether an agent may be given the lesson without asking for it. In a public bank it must be backed. In a private
    /// bank it may also be unproven, unless this node distrusts a teacher.
    pub fn injectable(&self, public: bool) -> bool {
        let is_suspect = |vote: &Vote| vote.kind == VoteKind::Taught && vote.discount == Some(Discount::Distrusted);
        self.backed || (!public && self.state == State::Unproven && !self.votes.iter().any(is_suspect))
    }

    /// A valid record that teaches the lesson. Among several, that of the highest author id.
    pub fn teaching(&self) -> Option<RecordId> {
        self.votes.iter().rfind(|vote| vote.kind == VoteKind::Taught).map(|vote| vote.record)
    }
}

/// One member's current claim about a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Vote {
    /// The member's current key.
    pub author: AuthorId,
    /// The voice that it counts towards.
    pub voice: Voice,
    /// The type of the claim.
    pub kind: VoteKind,
    /// The record with the claim.
    pub record: RecordId,
    /// Why it carries no weight, if it carries none.
    pub discount: Option<Discount>,
}

/// The type of a claim about a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "named after the claims")]
pub enum VoteKind {
    Taught,
    Withdrew,
    Helped,
    Hurt,
    Endorsed,
    Disputed,
}

impl VoteKind {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Taught => "taught",
            Self::Withdrew => "withdrew",
            Self::Helped => "helped",
            Self::Hurt => "hurt",
            Self::Endorsed => "endorsed",
            Self::Disputed => "disputed",
        }
    }

    pub(super) fn supports(self) -> bool {
        matches!(self, Self::Helped | Self::Endorsed)
    }

    pub(super) fn opposes(self) -> bool {
        matches!(self, Self::Hurt | Self::Disputed)
    }
}

/// Why a vote carries no weight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "`Display` describes the variants")]
pub enum Discount {
    OwnLesson,
    TeachersVoice,
    Removed,
    Distrusted,
}

impl Discount {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OwnLesson => "own-lesson",
            Self::TeachersVoice => "teachers-voice",
            Self::Removed => "removed",
            Self::Distrusted => "distrusted",
        }
    }
}

impl fmt::Display for Discount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OwnLesson => "the voter taught the lesson",
            Self::TeachersVoice => "the voter shares a voice with a teacher of the lesson",
            Self::Removed => "the member was removed",
            Self::Distrusted => {
                "the voice has repeatedly contradicted this node's own ratings, or taught lessons that failed"
            }
        })
    }
}

/// The rule that decided a lesson's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "`Display` describes the variants")]
pub enum Basis {
    Withdrawn,
    WithdrawnByCurator,
    Secret,
    AwaitsReview,
    ResemblesWithdrawn,
    OwnExperience,
    Curator,
    Members,
    Unvouched,
    OwnLesson,
    Uncorroborated,
    Replaced,
    Ended,
    Overruled,
    Lost,
    Undone,
}

impl Basis {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Withdrawn => "withdrawn",
            Self::WithdrawnByCurator => "withdrawn-by-curator",
            Self::Secret => "secret",
            Self::AwaitsReview => "awaits-review",
            Self::ResemblesWithdrawn => "resembles-withdrawn",
            Self::OwnExperience => "own-experience",
            Self::Curator => "curator",
            Self::Members => "members",
            Self::Unvouched => "unvouched",
            Self::OwnLesson => "own-lesson",
            Self::Uncorroborated => "uncorroborated",
            Self::Replaced => "replaced",
            Self::Ended => "ended",
            Self::Overruled => "overruled",
            Self::Lost => "lost",
            Self::Undone => "undone",
        }
    }
}

impl fmt::Display for Basis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Withdrawn => "no author with write access still teaches it",
            Self::WithdrawnByCurator => "the owner or a curator withdrew it",
            Self::Secret => "it contains a credential",
            Self::AwaitsReview => "the bank shows a lesson only after a curator endorses it",
            Self::ResemblesWithdrawn => "it repeats a withdrawn lesson and needs a curator's endorsement",
            Self::OwnExperience => "this node's own verdict outweighs all others",
            Self::Curator => "a curator's verdict outweighs the members' votes",
            Self::Members => "the votes of vouched members decide",
            Self::Unvouched => "only unvouched keys have voted, and they share one voice",
            Self::OwnLesson => "this node taught it",
            Self::Uncorroborated => "no independent vouched member has confirmed it",
            Self::Replaced => "a correction replaces it",
            Self::Ended => "it was a temporary note, and its command passes again",
            Self::Overruled => "its writer did not know of a person's decision about the same rule",
            Self::Lost => "it went with one of its runs",
            Self::Undone => "a person went back to before it",
        })
    }
}
