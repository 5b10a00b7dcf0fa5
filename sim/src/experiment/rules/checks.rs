//! Checks that nodes have equal rules, that people prevail, and that writing ends.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    LessonId, RecordId,
    rulebook::{Change, Maker, Revision, Rulebook, VersionEnd},
};

use super::{Rules, reach};
use crate::experiment::{Experiment, PEOPLE_PREVAIL, RULES_ARE_EQUAL, WRITING_ENDS};

/// At rest, a writer may merge in its first turn. A run goes on until the writes of a second one would be stored.
const TURNS_AT_REST: u32 = 3;

impl Experiment<'_> {
    /// Whether the writers have had enough turns at rest to show that they have stopped.
    pub(in crate::experiment) fn have_writers_rested(&self) -> bool {
        let has_rested = |turns: &Vec<u32>| self.working_nodes().into_iter().all(|n| turns[n] >= TURNS_AT_REST);
        self.rules.as_ref().is_none_or(|rules| rules.turns_at_rest.as_ref().is_some_and(has_rested))
    }

    /// Called for each record that a node has written.
    pub(in crate::experiment) fn check_write(&mut self, node: usize) {
        if self.rules.as_ref().and_then(|rules| rules.turns_at_rest.as_ref()).is_some_and(|turns| turns[node] > 1) {
            self.audit.found(WRITING_ENDS, node, "wrote a record after the last round of merges".into());
        }
    }

    pub(in crate::experiment) fn check_rules(&mut self) {
        let honest = self.honest_up();
        honest.iter().for_each(|node| self.catch_up(*node));
        let Some(rules) = &self.rules else { return };
        let versions = |node: usize| rules.views[node].book.versions();
        for (position, &node) in honest.iter().enumerate() {
            let twin = honest[..position].iter().find(|other| self.hold_the_same(**other, node));
            if let Some(twin) = twin.filter(|twin| !versions(**twin).eq(versions(node))) {
                self.audit.found(RULES_ARE_EQUAL, node, format!("rules differ from node {twin}"));
            }
            let book = &rules.views[node].book;
            let is_in_force = |id: &LessonId| book.status(id).is_some_and(|status| !status.is_void());
            if let Some(id) =
                concurrent_with_people(&self.revisions_at(rules, node), book).into_iter().find(is_in_force)
            {
                let detail =
                    format!("version {id} is in force, although its writer did not know of a person's decision");
                self.audit.found(PEOPLE_PREVAIL, node, detail);
            }
        }
    }

    /// The revisions whose records a node holds and admits.
    fn revisions_at<'a>(&self, rules: &'a Rules, node: usize) -> Vec<&'a Revision> {
        let (library, roster) = (self.world.library(), self.roster(node));
        let counts = |id: &RecordId| {
            library
                .number_of(id)
                .is_some_and(|it| self.held(node).contains(it) && roster.admits(library.record(it)).is_ok())
        };
        rules.signed.iter().filter(|(_, records)| records.iter().all(counts)).map(|(revision, _)| revision).collect()
    }
}

/// The writers' versions that stand on one that a person has decided about, and that no person had seen. It asks `book`
/// only which decisions are in force.
fn concurrent_with_people(revisions: &[&Revision], book: &Rulebook) -> BTreeSet<LessonId> {
    let mut parents: BTreeMap<LessonId, &[LessonId]> = BTreeMap::new();
    let mut rewrites: BTreeMap<LessonId, Vec<LessonId>> = BTreeMap::new();
    let mut known = Vec::new();
    let mut decided = Vec::new();
    let mut rollbacks = Vec::new();
    for revision in revisions {
        known.extend(&revision.seen);
        for change in &revision.changes {
            let version = change.version();
            if !change.parents().is_empty() {
                parents.insert(version, change.parents());
            }
            if revision.maker == Maker::Writer {
                change.parents().iter().for_each(|parent| rewrites.entry(*parent).or_default().push(version));
                continue;
            }
            known.push(version);
            let Some(status) = book.status(&version) else { continue };
            match change {
                Change::Remove { .. } if status.ending == Some(VersionEnd::Removed) => decided.push(version),
                Change::Undo { .. } => rollbacks.push((version, revision)),
                _ if status.loss.is_none() => decided.extend(change.parents()),
                _ => {}
            }
        }
    }
    let ancestry = |ids: Vec<LessonId>| reach(ids, |id| parents.get(id).copied().unwrap_or_default().to_vec());
    let known = ancestry(known);
    let mut decided = ancestry(decided);
    // These stay undone even if the restored version is lost, which opens its ancestors to writers again.
    for (head, revision) in rollbacks {
        let originals = revision.changes.iter().flat_map(Change::parents);
        decided.extend(&ancestry(vec![head]) - &ancestry(originals.chain(&revision.seen).copied().collect()));
    }
    let unknown_rewrites =
        |id: &LessonId| rewrites.get(id).into_iter().flatten().copied().filter(|it| !known.contains(it));
    reach(decided.iter().flat_map(unknown_rewrites), unknown_rewrites)
}
