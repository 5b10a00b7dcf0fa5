//! What the revisions say about one version.

use super::revision::Loss;

/// How a decision has ended a version. If several apply, the one declared last takes precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum VersionEnd {
    /// A writer has dropped its rule.
    Retired,
    /// A person has gone back to before it.
    Undone,
    /// It was refused before agents got it, and its parents have returned.
    Rejected,
    /// A person has removed its rule.
    Removed,
}

/// The state of a version. The default is a current one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// A later version, or a later removal, has taken its place.
    pub is_replaced: bool,
    /// The decision that has ended it.
    pub ending: Option<VersionEnd>,
    /// It went with one of its runs, or a writer has built it on such a version.
    pub loss: Option<Loss>,
    /// A writer has made it without knowing of a person's decision about the same rule.
    pub is_overruled: bool,
    /// A rollback has undone it and then lost the restored version, so an earlier one may be in use again.
    pub is_abandoned: bool,
    /// A person has decided about it or about a later version, so writers may no longer build on it.
    pub is_closed: bool,
    /// Its text must be erased.
    pub is_erased: bool,
    /// A writer has retired it, and that needs an approval.
    pub is_retirement_proposed: bool,
}

impl Status {
    /// Whether it is its rule's latest version. It may still wait for an approval, or be held.
    pub fn is_current(&self) -> bool {
        !(self.is_replaced || self.is_void() || self.is_erased || self.ending.is_some())
    }

    /// Whether it counts as never written: it is lost, overruled or rejected.
    pub fn is_void(&self) -> bool {
        self.loss.is_some() || self.is_overruled || self.ending == Some(VersionEnd::Rejected)
    }

    /// Whether it is void or abandoned and nothing stands on it, so that it keeps none of its parents out of use.
    pub fn is_dead_end(&self) -> bool {
        let has_ended_rule = match self.ending {
            Some(VersionEnd::Removed) => true,
            Some(VersionEnd::Retired) => !self.is_overruled,
            Some(VersionEnd::Undone | VersionEnd::Rejected) | None => false,
        };
        (self.is_void() || self.is_abandoned) && !self.is_replaced && !has_ended_rule
    }

    /// Whether a writer's version that builds on it is overruled, unless a person has seen that.
    pub fn refuses_writers(&self) -> bool {
        self.is_overruled || self.refuses_followers()
    }

    /// Whether a writer's version that was learned again from its runs is overruled, unless a person has seen that.
    /// Being overruled is not enough, because that is why the runs are read again.
    pub fn refuses_followers(&self) -> bool {
        self.is_closed || self.ending >= Some(VersionEnd::Undone)
    }

    /// Whether it is replaced only by writers' versions, and so becomes current again if those are void.
    pub fn may_return(&self) -> bool {
        *self == Self { is_replaced: true, ..Self::default() }
    }
}
