//! Counts the runs that a rule rests on, with those of its earlier versions.
//!
//! One run may support several rules, so the counts of rules that are merged cannot simply be added. A site knows its
//! own runs by their links, and of another site's only a count. The result is a lower bound.

use std::collections::{BTreeMap, BTreeSet};

use folklore_ingest::{Ingest, SourceId};
use folklore_protocol::{AuthorId, BankId, LessonId};

use crate::{
    commit::Committer,
    reflection::{Answered, KnownLesson, Note},
};

pub(super) fn count(committer: &Committer, Answered { shown, .. }: &Answered, note: &Note) -> u32 {
    let source = &shown.input.source;
    let old = Vec::from_iter(shown.known.iter().filter(|known| note.replaces.contains(&known.id)));
    let inherited = inherited(&committer.ingest, &source.bank, &old);
    let mut supporters = committer.ids_of_runs(&shown.input);
    supporters.retain(|(run, _)| note.rests_on(source, run));
    if source.relearning().is_some() {
        return inherited.max(supporters.len() as u32).max(1);
    }
    let mut linked = LinkedRuns::of(&committer.ingest, &source.bank, &note.replaces);
    let unread = supporters.iter().filter(|(_, ids)| !ids.iter().any(|id| linked.read.contains(id))).count();
    supporters.iter().for_each(|(_, ids)| linked.add_supporter(ids));
    inherited.saturating_add(unread as u32).max(linked.supporters).max(1)
}

/// What the replaced rules' own counts prove. Those of one site may count the same runs, and so may rivals.
fn inherited(ingest: &Ingest, bank: &BankId, old: &[&KnownLesson]) -> u32 {
    let site_of = |rule: &KnownLesson| -> Option<AuthorId> {
        let (.., standing) = ingest.catalogue().standing(&rule.id, Some(&ingest.shard_of(bank, &rule.id)))?;
        standing.authors.first().copied()
    };
    // Proposals have no rivals yet, but may have a common ancestor too.
    let rivals = old.iter().filter(|rule| rule.has_rivals || ingest.library().is_proposed(bank, &rule.id));
    let rival_sites = BTreeSet::from_iter(rivals.filter_map(|rule| site_of(rule)));
    let mut most_by_site = BTreeMap::<Option<AuthorId>, u32>::new();
    for rule in old {
        let most = most_by_site.entry(site_of(rule).filter(|site| !rival_sites.contains(site))).or_default();
        *most = rule.support.max(*most);
    }
    most_by_site.into_values().fold(0, u32::saturating_add)
}

/// This site's runs behind some rules and their earlier versions. One run may have several ids.
#[derive(Default)]
struct LinkedRuns {
    /// The ids of all, also of those that were only read or have since been graded again.
    read: BTreeSet<SourceId>,
    supporter_ids: BTreeSet<SourceId>,
    supporters: u32,
}

impl LinkedRuns {
    fn of(ingest: &Ingest, bank: &BankId, rules: &[LessonId]) -> Self {
        let earlier = rules.iter().flat_map(|id| ingest.catalogue().earlier_versions(&ingest.shard_of(bank, id), id));
        let mut runs = Self::default();
        for version in BTreeSet::from_iter(rules.iter().copied().chain(earlier)) {
            runs.read.extend(ingest.sources().writers(bank, &version).into_iter().flatten());
            for (_, ids) in ingest.sources().supporters(bank, &version) {
                runs.add_supporter(&ids);
            }
        }
        runs
    }

    fn add_supporter(&mut self, ids: &[SourceId]) {
        if !ids.iter().any(|id| self.supporter_ids.contains(id)) {
            self.supporters = self.supporters.saturating_add(1);
        }
        self.supporter_ids.extend(ids);
        self.read.extend(ids);
    }
}
