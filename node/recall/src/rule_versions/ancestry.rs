//! Which of a rule's latest versions continues which.

use std::{cmp::Reverse, collections::BTreeSet};

use folklore_protocol::LessonId;

/// The earlier versions over which a record continues.
const MAX_EARLIER_VERSIONS: usize = 32;

/// A rule and its earlier versions. The rule comes first, and every version comes before its parents.
pub(crate) struct Ancestry {
    pub versions: Vec<Version>,
}

pub(crate) struct Version {
    pub id: LessonId,
    /// The positions of the versions that it has directly replaced. A restored copy has only its original.
    pub parents: Vec<usize>,
    pub is_restored: bool,
}

impl Ancestry {
    /// `earlier` has the nearest versions first. `ancestors` gives those of any version, and `original` the version
    /// that it restores.
    pub fn new(
        rule: LessonId,
        earlier: &[LessonId],
        ancestors: impl Fn(&LessonId) -> Vec<LessonId>,
        original: impl Fn(&LessonId) -> Option<LessonId>,
    ) -> Self {
        let with_ancestors = |id: &LessonId| (*id, BTreeSet::from_iter(ancestors(id)));
        let nearest = earlier.iter().filter(|id| **id != rule).take(MAX_EARLIER_VERSIONS);
        let mut members = Vec::from_iter(nearest.map(with_ancestors));
        // A version has more ancestors than each of them. Edges that contradict this order form a cycle, and are ignored.
        members.sort_by_key(|(id, ancestors)| (Reverse(ancestors.len()), *id));
        members.insert(0, with_ancestors(&rule));

        let mut versions = Vec::new();
        for (at, (id, ancestors)) in members.iter().enumerate() {
            let original = original(id);
            let mut parents: Vec<usize> = Vec::new();
            for (older, (candidate, _)) in members.iter().enumerate().skip(at + 1) {
                let is_indirect = || parents.iter().any(|parent| members[*parent].1.contains(candidate));
                let is_parent = match original {
                    Some(original) => original == *candidate,
                    None => ancestors.contains(candidate) && !is_indirect(),
                };
                if is_parent {
                    parents.push(older);
                }
            }
            versions.push(Version { id: *id, parents, is_restored: original.is_some() });
        }
        Self { versions }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The parents of each version of rule 9. `ancestors` lists those of each version.
    fn parents(ancestors: &[(u8, &[u8])], copy: Option<(u8, u8)>) -> Vec<(u8, Vec<u8>)> {
        let id = |number: u8| LessonId([number; 32]);
        let ancestors_of = |version: &LessonId| {
            let found = ancestors.iter().find(|(number, _)| id(*number) == *version);
            found.map_or_else(Vec::new, |(_, older)| older.iter().copied().map(id).collect())
        };
        let original = |version: &LessonId| copy.filter(|(copy, _)| id(*copy) == *version).map(|(_, old)| id(old));
        let Ancestry { versions } = Ancestry::new(id(9), &ancestors_of(&id(9)), ancestors_of, original);
        let number = |at: &usize| versions[*at].id.0[0];
        versions.iter().map(|it| (it.id.0[0], it.parents.iter().map(number).collect())).collect()
    }

    #[test]
    fn a_merge_has_both_rivals_as_parents_and_not_their_ancestor() {
        let found = parents(&[(9, &[1, 3, 2]), (2, &[1]), (3, &[1])], None);
        assert_eq!(found, [(9, vec![2, 3]), (2, vec![1]), (3, vec![1]), (1, vec![])]);
    }

    #[test]
    fn a_restored_copy_continues_its_original() {
        let found = parents(&[(9, &[1, 2]), (2, &[1])], Some((9, 1)));
        assert_eq!(found[0], (9, vec![1]));
    }

    #[test]
    fn a_cycle_of_replacements_ends() {
        let found = parents(&[(9, &[1, 2, 9]), (1, &[2, 9, 1]), (2, &[9, 1, 2])], None);
        assert_eq!(found, [(9, vec![1]), (1, vec![2]), (2, vec![])]);
    }
}
