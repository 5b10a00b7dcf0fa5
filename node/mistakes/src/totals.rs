//! Turns this site's journal into the entries that stand for it in the bank.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{BankId, LessonId};
use folklore_recall::{Entry, MAX_FIXES, MistakeId, Naming, Sightings};

use super::{
    Ledger, Mistakes, WriterResponse,
    journal::{Row, StoredOccurrence},
    ledger::add,
};

impl Mistakes {
    /// `ledger` says which names are one mistake, and when each was first fixed.
    pub(crate) fn own_entries(&self, bank: &BankId, ledger: &Ledger) -> Vec<Entry> {
        let journal = self.journal.lock();
        let mut totals = BTreeMap::from_iter(journal.counted(bank).map(|id| (id, Sightings::default())));
        let mut entries = Vec::from_iter(journal.facts(bank).cloned());
        let mut rows = Vec::from_iter(journal.rows(bank).cloned());
        drop(journal);
        rows.sort_by_key(|row| row.at_ms);

        let mut groups = BTreeMap::new();
        for mistake in &ledger.mistakes {
            let group = Group { id: mistake.id, fixed_ms: mistake.total().fixed_ms };
            groups.extend(mistake.ids.iter().map(|id| (*id, group)));
        }
        let mut named = BTreeSet::new();
        for row in &rows {
            for (naming, sighting) in self.sightings_in(bank, row, &groups) {
                let id = naming.id();
                if named.insert(id) {
                    entries.push(Entry::Named(naming.clone()));
                }
                add(totals.entry(id).or_default(), &sighting);
            }
        }
        for (id, mut total) in totals {
            keep_first_and_last(&mut total.fixes);
            keep_first_and_last(&mut total.lines);
            entries.push(Entry::Seen(id, total));
        }
        entries
    }

    /// A run counts once for a mistake, however many points of its feedback concern it.
    fn sightings_in<'a>(
        &self,
        bank: &BankId,
        row: &'a Row,
        groups: &BTreeMap<MistakeId, Group>,
    ) -> Vec<(&'a Naming, Sightings)> {
        let mut by_mistake: BTreeMap<MistakeId, (&Naming, Sightings)> = BTreeMap::new();
        for occurrence in &row.occurrences {
            let Some(naming) = &occurrence.naming else { continue };
            let id = naming.id();
            let group = groups.get(&id).copied().unwrap_or(Group { id, fixed_ms: None });
            let once = Sightings { times: 1, first_ms: row.at_ms, last_ms: row.at_ms, ..Sightings::default() };
            let (_, sighting) = by_mistake.entry(group.id).or_insert((naming, once));
            sighting.with_fix |= u32::from(occurrence.had_fix);
            let is_after_fix = group.fixed_ms.is_some_and(|fixed_ms| fixed_ms < row.at_ms);
            sighting.without_fix = u32::from(sighting.with_fix == 0 && is_after_fix);
            let fixes = self.stored_fixes(bank, occurrence);
            if !fixes.is_empty() {
                sighting.fixed_ms = Some(occurrence.decided_ms);
                sighting.fixes.extend(fixes);
                sighting.lines.extend(occurrence.line);
            }
        }
        by_mistake.into_values().collect()
    }

    /// The id of a lesson that still waits at this site is not published, because it may reveal a customer's words.
    fn stored_fixes(&self, bank: &BankId, occurrence: &StoredOccurrence) -> Vec<LessonId> {
        let WriterResponse::Fixed(lessons) = &occurrence.effect else { return Vec::new() };
        lessons.iter().copied().filter(|id| self.library.is_stored_in(bank, id)).collect()
    }
}

/// The first fixes are the ancestors of most versions, and the last ones are in force.
fn keep_first_and_last<T>(items: &mut Vec<T>) {
    if items.len() > MAX_FIXES {
        items.drain(MAX_FIXES / 2..items.len() - MAX_FIXES / 2);
    }
}

/// The mistake that a name belongs to.
#[derive(Clone, Copy)]
struct Group {
    id: MistakeId,
    fixed_ms: Option<u64>,
}
