//! Chooses the neighbours that copy this node's runs.

use std::collections::BTreeSet;

use crate::{
    context::Context,
    model::{bank::BankId, identity::AuthorId},
    peers::{Peer, Site},
    survey,
};

/// The neighbours that get each step, not counting those that cannot find a run by a survey.
const MAX_FOLLOWERS: usize = 6;

struct Candidate {
    peer: AuthorId,
    /// Only a writer's copy is believed by other members.
    may_write: bool,
    site: Site,
    is_follower: bool,
    /// Breaks ties differently at each node, so that copies do not gather at the lowest ids.
    distance: [u8; 32],
}

/// Spreads the followers over sites, so that a run outlives its own. Among equals, `current` followers stay.
pub(super) fn choose(cx: &Context, bank: &BankId, current: &BTreeSet<AuthorId>) -> BTreeSet<AuthorId> {
    let readers = cx.peers.sharing(bank).into_iter().filter(|peer| cx.is_reader(bank, peer));
    let (capable, older): (Vec<_>, Vec<_>) = readers.partition(|peer| survey::takes_part(cx, bank, peer));
    let candidate = |peer: AuthorId| Candidate {
        peer,
        may_write: cx.rosters.get(bank).is_none_or(|roster| roster.may_write(&peer)),
        site: cx.peers.get(&peer).map(Peer::site).unwrap_or_default(),
        is_follower: current.contains(&peer),
        distance: std::array::from_fn(|at| peer.0[at] ^ cx.me.0[at]),
    };
    let mut candidates: Vec<Candidate> = capable.into_iter().map(candidate).collect();
    let mut chosen: Vec<Candidate> = Vec::new();
    while chosen.len() < MAX_FOLLOWERS {
        let rank = |it: &Candidate| {
            let is_covered = chosen.iter().any(|other| other.site == it.site);
            let crowding: usize = chosen.iter().map(|other| other.site.proximity(&it.site)).sum();
            (!it.may_write, is_covered, crowding, !it.is_follower, it.distance)
        };
        let Some(best) = (0..candidates.len()).min_by_key(|at| rank(&candidates[*at])) else { break };
        chosen.push(candidates.swap_remove(best));
    }
    chosen.into_iter().map(|it| it.peer).chain(older).collect()
}
