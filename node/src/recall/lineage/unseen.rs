//! Finds the rewrites of a removed rule's earlier versions that the person could not see.
//!
//! A person who removes one of two rivals chooses the other, and one who removes the only version ends the rule. The
//! records are the same in both cases. Only their order of arrival at the person's node tells them apart.

use std::collections::BTreeSet;

use folklore_protocol::LessonId;

use super::{
    Lineage, Removal,
    restorations::{is_by_writer, is_claimed_by_author},
};
use crate::{api::ApiResult, recall::Library};

impl Lineage {
    /// The first version of each branch of the writers' that has reached this node after its own `removal`. Leaves out
    /// the branches of an ancestor that lives on in a rival which the person has seen, or in a person's version.
    pub fn unseen_branches(&self, library: &Library, removal: &Removal) -> ApiResult<BTreeSet<LessonId>> {
        let Removal { bank, lesson, ancestors, .. } = removal;
        let catalogue = &library.catalogue;
        let edges = self.0.lock();
        let Some(removed_at) = edges.own_removals.get(&(*bank, *lesson)) else { return Ok(BTreeSet::new()) };
        let later = catalogue.later_versions(bank, lesson);
        let is_branch = |new: &&LessonId| *new != lesson && !ancestors.contains(new) && !later.contains(new);
        let mut unseen = Vec::new();
        let mut staying = BTreeSet::new();
        for old in ancestors {
            for new in edges.successors.get(old).into_iter().flatten().filter(is_branch) {
                let mut branch = catalogue.later_versions(bank, new);
                branch.push(*new);
                let mut is_unseen = edges.arrivals.get(&(*bank, *new)).is_some_and(|position| position > removed_at)
                    && is_claimed_by_author(library, bank, old, new)?;
                for id in &branch {
                    is_unseen = is_unseen && is_by_writer(&catalogue.claims(bank, id)?);
                }
                if is_unseen {
                    unseen.push((*old, *new));
                } else if branch.iter().any(|id| catalogue.teaches(bank, id)) {
                    staying.insert(*old);
                    staying.extend(catalogue.earlier_versions(bank, old));
                }
            }
        }
        unseen.retain(|(old, _)| !staying.contains(old));
        Ok(unseen.into_iter().map(|(_, new)| new).collect())
    }
}
