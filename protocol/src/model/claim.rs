//! Claims: an author's statements about lessons, and an owner's statements about a bank.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::{
    bank::Policy,
    canonical::{self, DecodeError, Lines},
    identity::{AuthorId, ParseIdError},
    lesson::LessonId,
};

/// Size limit in bytes for the reason in a claim.
pub const MAX_REASON_BYTES: usize = 1024;
/// Size limit in bytes for the name of an agent, judge or induction backend.
pub const MAX_NAME_BYTES: usize = 128;
/// Begins the `judged_by` of a lesson that a member brought along from an earlier team.
pub const CREDIT_PREFIX: &str = "author:";
/// Maximum length of [`Evidence::injected`].
pub const MAX_INJECTED: usize = 32;

/// The reason of a withdrawal that also requests erasure. It is stored in signed records, so never edit it.
const ERASURE_REASON: &str = "[erase everywhere]";
/// Begins the reason of a replacement, and is followed by the new lesson's id. Stored too.
const REPLACEMENT_REASON: &str = "superseded by ";
/// The reason with which a temporary note is ended. Stored too.
const ENDING_REASON: &str = "its command passes again";

/// The BLAKE3 hash of a run. Links a claim to its source run without revealing the run.
pub type RunDigest = [u8; 32];

/// How a run ended. The order of the variants is part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// The task was completed.
    Success,
    /// The task was not completed.
    Failure,
    /// The task was partly completed, or only some of several runs succeeded.
    Partial,
    /// The run is unlabelled.
    Unknown,
}

impl Outcome {
    /// The word used in JSON and on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Failure => "failure",
            Self::Partial => "partial",
            Self::Unknown => "unknown",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Outcome {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        [Self::Success, Self::Failure, Self::Partial, Self::Unknown]
            .into_iter()
            .find(|o| o.as_str() == text)
            .ok_or_else(|| ParseIdError::new("outcome", text))
    }
}

/// A lesson's effect on a run that used it. Variant order is part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// The lesson improved the run.
    Helped,
    /// The lesson made the run worse.
    Hurt,
}

impl FromStr for Verdict {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        match text {
            "helped" => Ok(Self::Helped),
            "hurt" => Ok(Self::Hurt),
            _ => Err(ParseIdError::new("verdict (helped or hurt)", text)),
        }
    }
}

/// The provenance of a lesson. Field order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// How the run ended, or [`Outcome::Partial`] for runs of one task with both outcomes.
    pub outcome: Outcome,
    /// Mean reward over the attempts, in thousandths (1000 is full success), if known.
    pub reward_milli: Option<i32>,
    /// Number of runs that the lesson was extracted from.
    pub attempts: u32,
    /// Source of the outcome label: a file, benchmark, person or model. May be empty.
    pub judged_by: String,
    /// The extractor: `extractive`, a model's name, `agent` or `person`.
    pub induced_by: String,
    /// The run whose steps the lesson quotes. For a contrast, or runs of several tasks, the digest of their sorted
    /// digests.
    pub run_digest: Option<RunDigest>,
    /// Which agent ran. May be empty.
    pub agent: String,
    /// Lessons the run had been given, sorted, so that a lesson is not learned again from its own injection.
    pub injected: Vec<LessonId>,
}

impl Evidence {
    /// Evidence for a lesson that `by` wrote directly, without a source run.
    pub fn told(by: &str) -> Self {
        Self {
            outcome: Outcome::Unknown,
            reward_milli: None,
            attempts: 0,
            judged_by: String::new(),
            induced_by: canonical::shorten(&canonical::normalise(by, Lines::One), MAX_NAME_BYTES),
            run_digest: None,
            agent: String::new(),
            injected: Vec::new(),
        }
    }

    /// Names the member who taught the lesson in an earlier team, unless the evidence already names one.
    pub fn crediting(self, author: &str) -> Self {
        if self.credited_author().is_some() {
            return self;
        }
        Self { judged_by: format!("{CREDIT_PREFIX}{author}"), ..self }.normalised()
    }

    /// The name that [`Self::crediting`] added.
    pub fn credited_author(&self) -> Option<&str> {
        self.judged_by.strip_prefix(CREDIT_PREFIX)
    }

    /// Normalises and truncates the names and `injected`. For locally created evidence only.
    pub fn normalised(mut self) -> Self {
        for name in [&mut self.judged_by, &mut self.induced_by, &mut self.agent] {
            *name = canonical::shorten(&canonical::normalise(name, Lines::One), MAX_NAME_BYTES);
        }
        self.injected.sort();
        self.injected.dedup();
        self.injected.truncate(MAX_INJECTED);
        self
    }

    fn check(&self) -> Result<(), DecodeError> {
        canonical::check_text("judged_by", &self.judged_by, MAX_NAME_BYTES, Lines::One)?;
        canonical::check_text("induced_by", &self.induced_by, MAX_NAME_BYTES, Lines::One)?;
        canonical::check_text("agent", &self.agent, MAX_NAME_BYTES, Lines::One)?;
        canonical::check_set("injected", &self.injected, MAX_INJECTED)
    }
}

/// A statement by an author. Variant order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Claim {
    /// Taught a lesson, with evidence.
    Taught {
        /// The lesson.
        lesson_id: LessonId,
        /// The lesson's provenance.
        evidence: Evidence,
    },
    /// Used a lesson, and it helped or hurt.
    Rated {
        /// The lesson.
        lesson_id: LessonId,
        /// Helped or hurt.
        verdict: Verdict,
        /// The run it was used in, where known.
        run: Option<RunDigest>,
    },
    /// Marks a lesson as wrong without deleting it.
    Disputed {
        /// The lesson.
        lesson_id: LessonId,
        /// A human-readable explanation.
        reason: String,
    },
    /// Retracts the author's `Taught` claim. From the owner or a curator, it withdraws the lesson for all authors.
    Withdrawn {
        /// The lesson.
        lesson_id: LessonId,
        /// A human-readable explanation.
        reason: String,
    },
    /// Vouches for a lesson. A curator's endorsement makes it visible under [`Policy::endorsed_only`].
    Endorsed {
        /// The lesson.
        lesson_id: LessonId,
    },
    /// The owner sets the bank's policy.
    Policy(Policy),
    /// The owner revokes an author, whose records after `keep_through_seq` are ignored. Also the envelope of an
    /// [`Extension`](crate::Extension).
    Revoked {
        /// The revoked author.
        author: AuthorId,
        /// The last seq that still counts; 0 for none.
        keep_through_seq: u64,
        /// A human-readable explanation.
        reason: String,
    },
    /// The author moves to a new key. The new key must confirm with [`Claim::Succeeds`], so that an author cannot claim
    /// another's key.
    Rotated {
        /// The new key.
        new_author: AuthorId,
    },
    /// Confirms a [`Claim::Rotated`] that names this author as the new key.
    Succeeds {
        /// The old key.
        old_author: AuthorId,
    },
}

impl Claim {
    /// A withdrawal that also asks members to erase the lesson's body. See [`Disclosure`](crate::Disclosure).
    pub fn erasure(lesson_id: LessonId) -> Self {
        Self::Withdrawn { lesson_id, reason: ERASURE_REASON.into() }
    }

    /// Whether the claim is an [erasure](Claim::erasure).
    pub fn is_erasure(&self) -> bool {
        matches!(self, Self::Withdrawn { reason, .. } if reason == ERASURE_REASON)
    }

    /// A withdrawal that makes `new` the successor of `old`, whoever taught that. See [`History`](crate::History).
    pub fn replacement(old: LessonId, new: LessonId) -> Self {
        Self::Withdrawn { lesson_id: old, reason: format!("{REPLACEMENT_REASON}{new}") }
    }

    /// The new lesson, if the claim is a [replacement](Claim::replacement).
    pub fn successor(&self) -> Option<LessonId> {
        let Self::Withdrawn { lesson_id, reason } = self else { return None };
        reason.strip_prefix(REPLACEMENT_REASON)?.parse().ok().filter(|new| new != lesson_id)
    }

    /// A withdrawal that ends a temporary note, whoever taught it, because the command that it warns of works again.
    pub fn ending(lesson_id: LessonId) -> Self {
        Self::Withdrawn { lesson_id, reason: ENDING_REASON.into() }
    }

    pub(crate) fn is_ending(&self) -> bool {
        matches!(self, Self::Withdrawn { reason, .. } if reason == ENDING_REASON)
    }

    /// The lesson the claim is about, if it is about one.
    pub fn lesson_id(&self) -> Option<LessonId> {
        match self {
            Self::Taught { lesson_id, .. }
            | Self::Rated { lesson_id, .. }
            | Self::Disputed { lesson_id, .. }
            | Self::Withdrawn { lesson_id, .. }
            | Self::Endorsed { lesson_id } => Some(*lesson_id),
            Self::Policy(_) | Self::Revoked { .. } | Self::Rotated { .. } | Self::Succeeds { .. } => None,
        }
    }

    /// The body that must travel with the record, if any.
    pub fn body(&self) -> Option<LessonId> {
        match self {
            Self::Taught { lesson_id, .. } => Some(*lesson_id),
            _ => None,
        }
    }

    pub(crate) fn check(&self) -> Result<(), DecodeError> {
        match self {
            Self::Taught { evidence, .. } => evidence.check(),
            Self::Disputed { reason, .. } | Self::Withdrawn { reason, .. } | Self::Revoked { reason, .. } => {
                canonical::check_text("reason", reason, MAX_REASON_BYTES, Lines::Many)
            }
            Self::Policy(policy) => policy.check(),
            Self::Rated { .. } | Self::Endorsed { .. } | Self::Rotated { .. } | Self::Succeeds { .. } => Ok(()),
        }
    }
}
