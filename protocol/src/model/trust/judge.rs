//! Weighs the claims in force: a curator's dispute, this node's experience, a curator's endorsement, vouched voices, and
//! then everyone else.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    assessment::{Assessment, Basis, Disclosure, Discount, Standing, State, Testimony, Viewer, VoteKind},
    ballot::{Ballot, LessonClaims, Reason},
    withdrawals::Withdrawals,
};
use crate::model::{
    lesson::LessonId,
    roster::{Roster, Voice},
    rulebook::{Status, VersionEnd},
};

/// Added to the score multiplier per net supporting voice, for up to four voices.
const HELPED_STEP: f32 = 0.05;
/// Applied once per net opposing voice, for up to eight voices.
const HURT_FACTOR: f32 = 0.8;
const DISPUTED_FACTOR: f32 = 0.5;
/// All that unvouched opposition can do to a vouched lesson. It still ranks above an unvouched one.
const CONTESTED_FACTOR: f32 = 0.98;
const UNVOUCHED_FACTOR: f32 = 0.97;

/// The state and score multiplier of a visible lesson with `net` more supporting than opposing voices.
pub(crate) fn score(net: i64, disputed: bool, corroborated: bool) -> (State, f32) {
    let weight = (1.0 + HELPED_STEP * net.clamp(0, 4) as f32) * HURT_FACTOR.powi(-net.clamp(-8, 0) as i32);
    if disputed {
        (State::Disputed, weight * DISPUTED_FACTOR)
    } else if net < 0 {
        (State::Disputed, weight)
    } else if corroborated || net > 0 {
        (State::Trusted, weight)
    } else {
        (State::Unproven, weight * Assessment::UNPROVEN_FACTOR)
    }
}

fn voices(ballots: &[Ballot], include: impl Fn(&Ballot) -> bool) -> u32 {
    ballots.iter().filter(|it| include(it)).map(|it| it.vote.voice).collect::<BTreeSet<_>>().len() as u32
}

/// The undiscounted votes of one tier, in voices. A voice whose keys disagree is on both sides.
struct Tier {
    teachers: u32,
    supporters: u32,
    opponents: u32,
    endorses: bool,
    disputes: bool,
}

impl Tier {
    fn of(ballots: &[Ballot], belongs: fn(&Ballot) -> bool) -> Self {
        let count = |is: fn(VoteKind) -> bool| {
            voices(ballots, |it| it.vote.discount.is_none() && is(it.vote.kind) && belongs(it))
        };
        Self {
            teachers: count(|kind| kind == VoteKind::Taught),
            supporters: count(VoteKind::supports),
            opponents: count(VoteKind::opposes),
            endorses: count(|kind| kind == VoteKind::Endorsed) > 0,
            disputes: count(|kind| kind == VoteKind::Disputed) > 0,
        }
    }

    fn net(&self) -> i64 {
        i64::from(self.supporters) - i64::from(self.opponents)
    }
}

/// Whether the viewer found the lesson good, if it has an opinion.
fn experience<'a>(ballots: impl Iterator<Item = &'a Ballot<'a>>) -> Option<bool> {
    let opinions = ballots.filter(|it| it.own && (it.vote.kind.supports() || it.vote.kind.opposes()));
    // Ratings can be automatic, so a later one does not lift a dispute.
    let decisive = opinions.max_by_key(|it| (it.vote.kind == VoteKind::Disputed, it.rank))?;
    Some(decisive.vote.kind.supports())
}

/// The votes on one lesson, by tier.
struct Poll {
    /// Whether the viewer found the lesson good, if it has an opinion.
    experience: Option<bool>,
    own: Tier,
    curators: Tier,
    vouched: Tier,
    unvouched: Tier,
    has_distrusted_teacher: bool,
}

impl Poll {
    fn of(ballots: &[Ballot]) -> Self {
        let is_distrusted = |it: &Ballot| it.evidence.is_some() && it.vote.discount == Some(Discount::Distrusted);
        Self {
            experience: experience(ballots.iter()),
            own: Tier::of(ballots, |it| it.own),
            curators: Tier::of(ballots, |it| it.by_curator),
            vouched: Tier::of(ballots, |it| it.vote.voice != Voice::Unvouched),
            unvouched: Tier::of(ballots, |it| it.vote.voice == Voice::Unvouched),
            has_distrusted_teacher: ballots.iter().any(is_distrusted),
        }
    }

    /// The highest tier with an opinion decides.
    fn decide(&self) -> (Basis, (State, f32)) {
        let Self { own, curators, vouched, .. } = self;
        let net = vouched.net();
        let disputed = own.disputes || curators.disputes || (vouched.disputes && net <= 0);
        match self.experience {
            Some(true) if !curators.disputes => (Basis::OwnExperience, score(net.max(1), false, true)),
            Some(false) => (Basis::OwnExperience, score(net.min(-1), disputed, false)),
            _ if curators.disputes => (Basis::Curator, score(net.min(-1), true, false)),
            _ if curators.endorses => (Basis::Curator, score(net.max(0), false, true)),
            _ if vouched.supporters + vouched.opponents > 0 || vouched.teachers > 1 => {
                (Basis::Members, score(net, disputed, own.teachers > 0 || vouched.teachers > 1))
            }
            _ => self.decide_without_vouched_votes(),
        }
    }

    fn decide_without_vouched_votes(&self) -> (Basis, (State, f32)) {
        let (net, is_own) = (self.unvouched.net(), self.own.teachers > 0);
        let scaled = |(state, weight): (State, f32), factor: f32| (state, weight * factor);
        let unrated = if is_own { Basis::OwnLesson } else { Basis::Uncorroborated };
        if self.vouched.teachers == 0 {
            let factor = match (is_own, self.has_distrusted_teacher) {
                (true, _) => 1.0,
                (false, true) => HURT_FACTOR,
                (false, false) => UNVOUCHED_FACTOR,
            };
            let basis = if net < 0 || self.unvouched.disputes { Basis::Unvouched } else { unrated };
            (basis, scaled(score(net.min(0), self.unvouched.disputes, is_own), factor))
        } else if net < 0 {
            (unrated, scaled(score(0, false, is_own), CONTESTED_FACTOR))
        } else if self.curators.teachers > 0 && (net > 0 || self.unvouched.teachers > 0) {
            // Any other teacher could have made this vote with a second key. A curator would gain nothing by that.
            (Basis::Unvouched, score(net, false, true))
        } else {
            (unrated, score(0, false, is_own))
        }
    }
}

pub(crate) fn assess(id: &LessonId, claims: &LessonClaims, roster: &Roster, viewer: &Viewer) -> Assessment {
    let Some(rulebook) = viewer.rulebook else { return assess_claims(claims, roster, viewer, Status::default()) };
    let status = rulebook.status(id).unwrap_or_default();
    // Any member can mention a lesson in a revision, and a teacher who signs none withdraws only by a claim.
    let is_rule = || claims.is_taught_by(&rulebook.writers(id), roster);
    // A revision's author repeats it in claims for the nodes that have no rulebook. Those follow the revision's fate.
    let claims = claims.without(|author, reason| {
        let role = roster.role(author);
        let has_asked_in_vain = status.is_current() && rulebook.has_requested_end(id, &role.current_key);
        match reason {
            Reason::Replaced(new) => rulebook.status(&new).is_some_and(|it| it.is_dead_end() || has_asked_in_vain),
            Reason::Other if status.is_retirement_proposed => rulebook.has_requested_end(id, &role.current_key),
            Reason::Other => has_asked_in_vain && (role.curator || is_rule()),
            Reason::Erasure => status.loss.is_none() && rulebook.has_only_lost(id, &role.current_key),
            Reason::Ended => false,
        }
    });
    let mut assessment = assess_claims(&claims, roster, viewer, status);
    assessment.parents = rulebook.replaced_by(id).into_iter().collect();
    if status.is_erased {
        assessment.disclosure = Disclosure::Erased;
    } else if status.may_return() && assessment.basis == Basis::Replaced {
        // Every site needs the text if the later versions turn out void.
        if is_rule() && !claims.has_plain_withdrawal() {
            assessment.disclosure = Disclosure::Shared;
        }
    }
    if status.is_void() && assessment.disclosure == Disclosure::Shared {
        assessment.disclosure = Disclosure::Withheld;
    }
    assessment.may_replace &= !status.is_dead_end();
    assessment
}

fn assess_claims(claims: &LessonClaims, roster: &Roster, viewer: &Viewer, status: Status) -> Assessment {
    let ballots = claims.ballots(roster, viewer);
    let poll = Poll::of(&ballots);
    let withdrawals = Withdrawals::of(claims, roster, viewer);
    let mut standing = standing(&ballots, withdrawals.is_overruled, poll.curators.endorses);
    let is_erased_example = standing.evidence.iter().any(super::ballot::is_against_example)
        && claims.disclosure(roster, &viewer.me, withdrawals.is_overruled) == Disclosure::Erased;
    // Only this decides what happens to its body. Apart from examples, all releases agree on it.
    let is_retracted = standing.withdrawn || is_erased_example;
    let retirement = retirement(&withdrawals, is_retracted, viewer, status);
    standing.withdrawn = retirement.is_some();
    let (basis, (state, weight)) = if let Some(basis) = retirement {
        (basis, (State::Withdrawn, 0.0))
    } else if viewer.has_secret {
        (Basis::Secret, (State::Quarantined, 0.0))
    } else if viewer.resembles_withdrawn && !poll.curators.endorses && poll.curators.teachers == 0 {
        (Basis::ResemblesWithdrawn, (State::Quarantined, 0.0))
    } else if roster.policy().endorsed_only && !poll.curators.endorses {
        (Basis::AwaitsReview, (State::Quarantined, 0.0))
    } else {
        poll.decide()
    };
    let backed = state == State::Trusted || (state == State::Unproven && poll.vouched.teachers > 0);
    let is_decided = poll.curators.endorses || poll.curators.disputes;
    let is_contested = state == State::Disputed || (weight > 0.0 && standing.disputed > 0);
    let needs_review =
        !is_decided && (is_contested || matches!(basis, Basis::AwaitsReview | Basis::ResemblesWithdrawn));
    let is_outdated = viewer.is_temporary || basis == Basis::Replaced;
    let testimony = testimony(&ballots, is_outdated, roster.role(&viewer.me).voice);
    let disclosure =
        if is_retracted { claims.disclosure(roster, &viewer.me, withdrawals.is_overruled) } else { Disclosure::Shared };
    let has_entitled_author =
        standing.authors.iter().any(|author| roster.may_replace(&roster.role(author), viewer.is_public));
    // A correction that still awaits review would leave agents with neither text, even if a curator wrote it.
    let is_accepted = poll.curators.endorses || (has_entitled_author && !roster.policy().endorsed_only);
    Assessment {
        may_replace: !is_retracted && is_accepted,
        successors: withdrawals.successors.into_iter().collect(),
        parents: Vec::new(),
        votes: ballots.into_iter().map(|it| it.vote).collect(),
        standing,
        state,
        weight,
        basis,
        backed,
        needs_review,
        disclosure,
        testimony,
    }
}

/// Why a lesson is no longer current, if it is not.
fn retirement(withdrawals: &Withdrawals, is_retracted: bool, viewer: &Viewer, status: Status) -> Option<Basis> {
    let is_replaced = !withdrawals.successors.is_empty() || viewer.is_tagged_as_replaced;
    if status.loss.is_some() {
        Some(Basis::Lost)
    } else if status.is_overruled {
        Some(Basis::Overruled)
    } else if status.ending == Some(VersionEnd::Undone) {
        Some(if withdrawals.successors.is_empty() { Basis::Undone } else { Basis::Replaced })
    } else if withdrawals.is_removed_by_curator {
        Some(Basis::WithdrawnByCurator)
    } else if is_replaced {
        Some(Basis::Replaced)
    } else if withdrawals.has_ended {
        Some(Basis::Ended)
    } else {
        (is_retracted || status.is_erased || status.ending.is_some()).then_some(Basis::Withdrawn)
    }
}

fn standing(ballots: &[Ballot], overruled: bool, endorsed_by_curator: bool) -> Standing {
    let is_reported = |ballot: &Ballot| match ballot.vote.discount {
        None | Some(Discount::Distrusted) => true,
        // Unvouched keys are often different people, so their praise is shown although it carries no weight.
        Some(Discount::TeachersVoice) => ballot.vote.voice == Voice::Unvouched,
        Some(Discount::OwnLesson | Discount::Removed) => false,
    };
    let count = |kind| voices(ballots, |it| it.vote.kind == kind && is_reported(it));
    let (authors, evidence): (Vec<_>, _) =
        ballots.iter().filter_map(|it| Some((it.vote.author, it.evidence?.clone()))).unzip();
    Standing {
        withdrawn: overruled || authors.is_empty(),
        authors,
        taught_by: voices(ballots, |it| it.vote.kind == VoteKind::Taught),
        helped: count(VoteKind::Helped),
        hurt: count(VoteKind::Hurt),
        disputed: count(VoteKind::Disputed),
        endorsed: count(VoteKind::Endorsed),
        endorsed_by_curator,
        evidence,
    }
}

/// Ignores discounts, so that distrust cannot feed itself.
///
/// A lesson that was overtaken, or was only meant for a while, hurts without any fault of its author or of those whom
/// it once helped. Only a dispute then counts against it.
fn testimony(ballots: &[Ballot], is_outdated: bool, own_voice: Voice) -> Testimony {
    let counted = || ballots.iter().filter(|it| !(is_outdated && it.vote.kind == VoteKind::Hurt));
    let experience = experience(counted());
    let (mut teachers, mut voters) = (BTreeSet::new(), BTreeMap::new());
    for Ballot { vote, .. } in counted().filter(|it| ![own_voice, Voice::Unvouched].contains(&it.vote.voice)) {
        if vote.kind == VoteKind::Taught {
            teachers.insert(vote.voice);
        } else if vote.kind != VoteKind::Withdrew {
            *voters.entry(vote.voice).or_insert(true) &= vote.kind.supports();
        }
    }
    voters.retain(|voice, _| !teachers.contains(voice));
    Testimony { experience, teachers: teachers.into_iter().collect(), voters: voters.into_iter().collect() }
}
