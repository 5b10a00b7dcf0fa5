//! How the claims about a lesson become its trust level on one node.
//!
//! Keys are free, so nothing here counts keys: votes are grouped by [`Voice`](crate::Voice).

mod assessment;
mod ballot;
mod credibility;
mod fingerprint;
mod judge;
mod withdrawals;

pub use self::{
    assessment::{Assessment, Basis, Disclosure, Discount, Standing, State, Viewer, Vote, VoteKind},
    credibility::Credibility,
    fingerprint::Fingerprint,
};
pub(super) use self::{
    ballot::LessonClaims,
    judge::{assess, score},
};
