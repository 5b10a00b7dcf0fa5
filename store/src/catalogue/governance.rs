//! Admission of a peer's records, and a bank's review queue.

use folklore_protocol::{Assessment, BankId, Denial, LessonId, Record};

use super::index::Index;

/// The admission decisions for a batch. Holds the quota of the accepted records until they are indexed or it is dropped.
pub(crate) struct Screening<'a> {
    index: &'a Index,
    bank_number: u16,
    reserved: Vec<Record>,
    /// One per record.
    pub results: Vec<Result<(), Denial>>,
}

impl Drop for Screening<'_> {
    fn drop(&mut self) {
        let usage = &mut self.index.write().bank_states[usize::from(self.bank_number)].usage;
        self.reserved.iter().for_each(|record| usage.release(record));
    }
}

pub(super) fn screen<'a>(index: &'a Index, bank: &BankId, records: &[&Record]) -> Option<Screening<'a>> {
    let is_new = |record: &Record| record.bank() == *bank && !index.store.has_record(&record.id());
    let (positions, new): (Vec<usize>, Vec<Record>) =
        records.iter().copied().cloned().enumerate().filter(|(_, it)| is_new(it)).unzip();
    let mut inner = index.write();
    let bank_number = inner.number(bank)?;
    let state = &mut inner.bank_states[usize::from(bank_number)];
    let mut results = vec![Ok(()); records.len()];
    let decisions = state.usage.screen(state.tally.roster(), state.info.is_public(), &new);
    positions.into_iter().zip(decisions).for_each(|(at, decision)| results[at] = decision);
    Some(Screening { index, bank_number, reserved: new, results })
}

pub(super) fn review_queue(index: &Index, bank: &BankId) -> Vec<(LessonId, Assessment)> {
    let mut candidates: Vec<LessonId> = {
        let inner = index.read();
        let slots = inner.bank_state(bank).into_iter().flat_map(|state| state.reviewable.iter());
        slots.filter_map(|slot| inner.entries.id(slot)).collect()
    };
    candidates.sort_unstable();
    candidates.into_iter().filter_map(|id| Some((id, index.assess(bank, &id).filter(|it| it.needs_review)?))).collect()
}
