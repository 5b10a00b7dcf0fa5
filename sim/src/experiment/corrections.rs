//! Notices when an agent is given a lesson that some node has already replaced.
//!
//! Whether a lesson is replaced is decided by the product's [`History`](folklore_protocol::History), over the records
//! of all nodes together.

use super::{Experiment, memory::Shown};
use crate::{library::Number, observe::Sample};

impl Experiment<'_> {
    /// Notes the time of a lesson's first correction, if this acknowledged withdrawal is one.
    pub(super) fn note_correction(&mut self, at_ms: u64, withdrawal: Number) {
        let library = self.world.library();
        if self.options.agents.amend_ppm > 0
            && let Some(lesson) = library.record(withdrawal).claim().lesson_id()
            && !self.corrected_at_ms.contains_key(&lesson)
            && self.memory.is_replaced_anywhere(library, &lesson)
        {
            self.corrected_at_ms.insert(lesson, at_ms);
            self.observer.sample(at_ms, Sample::Corrected);
        }
    }

    pub(super) fn sample_advice(&mut self, shown: &[Shown]) {
        let now_ms = self.world.now_ms();
        for hit in shown {
            let outdated_ms = self.outdated_since_ms(hit).map(|since_ms| now_ms - since_ms);
            self.observer.sample(now_ms, Sample::Advice { outdated_ms });
        }
    }

    fn outdated_since_ms(&mut self, hit: &Shown) -> Option<u64> {
        let lesson = self.memory.lesson_of(hit.slot)?;
        let since_ms = *self.corrected_at_ms.get(&lesson)?;
        if self.memory.is_replaced_anywhere(self.world.library(), &lesson) {
            Some(since_ms)
        } else {
            // The correction no longer counts, for example because its author was purged.
            self.corrected_at_ms.remove(&lesson);
            None
        }
    }
}
