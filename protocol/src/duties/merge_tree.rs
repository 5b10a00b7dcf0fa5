//! Splits the authors of rival versions into groups that merge side by side, and says whose turn it is in each.
//!
//! The groups form a tree. Each result is written by a member of its group, so it meets the results of the
//! neighbouring groups one level up, and the number of rounds grows with the logarithm of the number of authors.
//! Groups are ranges of the bank's members, so two members that have heard of different authors still agree on most.
//! If they do not, both merge, and their results are two more rivals.

use std::collections::BTreeSet;

use crate::model::identity::AuthorId;

/// The fewest authors that are merged at once. A merge too large for one prompt takes several calls.
pub const MIN_FAN_IN: usize = 3;
/// The most authors that are merged at once, because a model loses more of each when it reads many.
pub const MAX_FAN_IN: usize = 8;

/// Lets the rest of a heal's records arrive.
const SETTLING_MS: u64 = 2_000;
/// The turn of a member that cannot be reached, and of one that may be waiting for its model.
const ABSENT_TURN_MS: u64 = 20_000;
const PRESENT_TURN_MS: u64 = 600_000;
const MAX_DOUBLINGS: u32 = 8;

/// The groups in which the versions of one subject are merged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeTree {
    authors: BTreeSet<AuthorId>,
    children: Vec<Self>,
}

impl MergeTree {
    /// `authors` must keep those whose versions have been merged since the conflict began. Otherwise the tree would
    /// change while some of its groups are still at work. `fan_in` is the number of authors whose versions fit a prompt.
    pub fn new(members: &BTreeSet<AuthorId>, authors: &BTreeSet<AuthorId>, fan_in: usize) -> Self {
        let members = Vec::from_iter(members.union(authors).copied());
        let fan_in = fan_in.clamp(MIN_FAN_IN, MAX_FAN_IN);
        let leaf = |author: &AuthorId| Self { authors: BTreeSet::from([*author]), children: Vec::new() };
        let mut level = Vec::from_iter(authors.iter().map(leaf));
        while level.len() > fan_in {
            level = group(&members, level, fan_in);
        }
        Self::above(level)
    }

    fn above(mut children: Vec<Self>) -> Self {
        let authors = children.iter().flat_map(|child| &child.authors).copied().collect();
        children.retain(|child| child.authors.len() > 1);
        Self { authors, children }
    }

    /// The authors in this group and below it.
    pub fn authors(&self) -> &BTreeSet<AuthorId> {
        &self.authors
    }

    /// Finds the lowest groups that have work. `work` says what a group's authors have left to merge, and is not
    /// asked about a group while one below it has any.
    pub fn due<T>(&self, work: &mut impl FnMut(&BTreeSet<AuthorId>) -> Option<T>) -> Vec<T> {
        let mut due = Vec::from_iter(self.children.iter().flat_map(|child| child.due(work)));
        if due.is_empty() {
            due.extend(work(&self.authors));
        }
        due
    }
}

/// Halves `members` until a range has at most `fan_in` of the `trees`, and joins those. Both are in key order.
fn group(members: &[AuthorId], mut trees: Vec<MergeTree>, fan_in: usize) -> Vec<MergeTree> {
    if trees.len() <= 1 {
        return trees;
    }
    if trees.len() <= fan_in {
        return vec![MergeTree::above(trees)];
    }
    let (lower, upper) = members.split_at(members.len() / 2);
    let upper_trees = trees.split_off(trees.partition_point(|tree| tree.authors.first() < upper.first()));
    let mut groups = group(lower, trees, fan_in);
    groups.extend(group(upper, upper_trees, fan_in));
    groups
}

/// How long after a group's work is known the member `me` merges it, unless another has done so.
///
/// The `authors` of the open versions take turns in the order of their keys. The `reachable` members that follow the
/// first of them come next, so that abandoned groups do not all fall to one member. `collisions` counts how often in a
/// row `me` has merged out of turn. Members whose records travel slowly would otherwise go on merging at once.
pub fn merge_wait_ms(
    me: &AuthorId,
    authors: &BTreeSet<AuthorId>,
    reachable: &BTreeSet<AuthorId>,
    collisions: u32,
) -> u64 {
    let absent_ms = ABSENT_TURN_MS << collisions.min(MAX_DOUBLINGS);
    let present_ms = PRESENT_TURN_MS.max(absent_ms);
    let turn_ms = |member: &AuthorId| if reachable.contains(member) { present_ms } else { absent_ms };
    let mut wait_ms = SETTLING_MS + authors.iter().take_while(|author| *author != me).map(turn_ms).sum::<u64>();
    if let Some(first) = authors.first()
        && !authors.contains(me)
    {
        let order = |member: &AuthorId| (member < first, *member);
        let ahead = reachable.iter().filter(|member| !authors.contains(member) && order(member) < order(me));
        wait_ms += present_ms * ahead.count() as u64;
    }
    wait_ms
}
