//! Sets aside the grades behind a change that a person has undone, so that the writer cannot make it again.
//!
//! The runs that the change cites are not enough. A broken grader has also graded the runs that agreed with the spoiled
//! rule, at any site, and those that are still unread. So the agent's grades since the restored version go too, unless
//! they support only other lessons or have led to a restored version. A run counts again once it has a new grade.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_ingest::{LinkedLesson, Relation, SourceId};
use folklore_protocol::{LessonId, rulebook::Rollback};
use folklore_recall::written_ms;
use folklore_run_log::CaseSource;

use super::{
    Evidence,
    entry::{EvidenceEntry, State},
};
use crate::{
    ledger::{self, Ledger},
    support::has_other_use,
};

impl Evidence {
    pub fn is_set_aside(&self, run: &SourceId, graded_ms: u64) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::set_aside(run, graded_ms)) != 0
    }

    /// Whether all cases that an import has brought for the project of `job` are set aside.
    pub fn is_import_set_aside(&self, stamp_ms: Option<u64>, job: &CaseSource) -> bool {
        let key = stamp_ms.map(|stamp_ms| ledger::import_set_aside(stamp_ms, job.projects.first()));
        key.is_some_and(|key| Ledger::new(self.ingest.store()).get(&key) != 0)
    }

    /// Returns the entries that the caller must write to the ledger. Safe to repeat.
    pub fn set_aside(&mut self, rollback: &Rollback) -> ApiResult<Vec<(ledger::Key, u64)>> {
        let Rollback { record, originals, kept, undone } = rollback;
        let bank = &record.bank();
        let at_ms = &record.fields().at_ms;
        let done = ledger::rolled_back(&record.id(), undone.len());
        if Ledger::new(self.ingest.store()).get(&done) != 0 {
            return Ok(Vec::new());
        }
        let scopes = self.scopes_of(rollback);
        if scopes.is_empty() {
            return Ok(Vec::new());
        }
        let mut times = vec![*at_ms];
        for id in undone.iter().chain(originals) {
            // The period lasts longer only at a site that went on rewriting before it heard of the restoration.
            let mut records = self.ingest.catalogue().claims(bank, id)?;
            records.retain(|it| it.fields().at_ms <= *at_ms || it.author() == self.ingest.author());
            times.extend(written_ms(&records));
        }
        times.sort_unstable();
        let period = times[0]..=times[times.len() - 1];
        let mut entries = vec![(done, 1)];
        let ingest = &self.ingest;
        let gets_rule = |source: &CaseSource| {
            ingest.is_same_bank(&source.bank, bank) && scopes.iter().any(|tags| source.gets_rule(tags))
        };
        let is_suspect = |run: &EvidenceEntry| {
            let supported = ingest.sources().supported_by(&run.id);
            // A merge cites the runs of its parts, and one part may be younger than another.
            let has_written_kept = |it: &LinkedLesson| {
                it.relation == Relation::Wrote && kept.contains(&it.lesson) && supported.contains(&it.lesson)
            };
            if ingest.sources().lessons_of(&run.id).iter().any(has_written_kept) {
                return false;
            }
            let is_undone = |id: &LessonId| undone.contains(id);
            let is_for_undone = supported.iter().any(is_undone);
            if period.contains(&run.graded_ms) {
                is_for_undone || supported.is_empty()
            } else {
                is_for_undone
                    && run.state == State::Settled
                    && !has_other_use(ingest, bank, &supported, is_undone, kept)
            }
        };
        for agent in self.agents.iter_mut().filter(|agent| gets_rule(&agent.source)) {
            for run in agent.runs.iter_mut().filter(|run| is_suspect(run)) {
                run.state = State::Settled;
                entries.extend([(ledger::set_aside(&run.id, run.graded_ms), 1), (run.key(), 0)]);
            }
        }
        for file in self.imported.files.iter().filter(|file| gets_rule(&file.agent)) {
            // The ledger has no room for each row of a large table.
            match file.entries().find_map(|it| it.import_stamp_ms).filter(|stamp_ms| period.contains(stamp_ms)) {
                Some(stamp_ms) => entries.push((ledger::import_set_aside(stamp_ms, file.agent.projects.first()), 1)),
                None => {
                    let supporters = file.entries().filter(|it| !period.contains(&it.graded_ms) && is_suspect(it));
                    entries.extend(supporters.map(|it| (ledger::set_aside(&it.id, it.graded_ms), 1)));
                }
            }
        }
        Ok(entries)
    }

    /// The tags that say which agents the rules are for. If all versions are erased, this site's runs behind them tell.
    fn scopes_of(&self, Rollback { record, originals, undone, .. }: &Rollback) -> BTreeSet<Vec<String>> {
        let catalogue = self.ingest.catalogue();
        let bank = record.bank();
        // A site that was away lacks the texts that were replaced meanwhile.
        let current = originals.iter().flat_map(|id| catalogue.current_versions(&bank, id));
        let versions = undone.iter().chain(originals).copied().chain(current);
        let scopes = BTreeSet::from_iter(versions.filter_map(|id| Some(catalogue.lesson(&id).ok()??.tags.clone())));
        if !scopes.is_empty() {
            return scopes;
        }
        let links = undone.iter().chain(originals).flat_map(|id| self.ingest.sources().writers(&bank, id));
        let agents = self.agents_with(&Vec::from_iter(links.flatten()));
        agents.into_iter().map(|agent| agent.projects.into_iter().chain(agent.work).collect()).collect()
    }
}
