//! The lessons that lead each project's briefing: those that curators pinned for a bank, and then this node's own.
//!
//! A pin changes only the order. The rules of trust, danger and validity apply to a pinned lesson as to any other.

use folklore_api::ApiResult;
use folklore_protocol::{LessonId, RecordId};
use folklore_store::storage::bank::BankInfo;

use super::Selector;

/// Bounds the work of a briefing. No more than these would fit in one.
const MAX_PINS_PER_BANK: usize = 64;

/// A pin in the audience's project.
pub struct Pin {
    /// The latest version of the pinned lesson.
    pub lesson: LessonId,
    /// The bank and the record of a curator's pin. `None` for a pin on this node only.
    pub shared: Option<(BankInfo, RecordId)>,
}

impl Selector<'_> {
    /// The project's pins, in the order of its briefing. A lesson can have several.
    pub fn pins(&self) -> ApiResult<Vec<Pin>> {
        Ok(self.bank_pins()?.into_iter().chain(self.local_pins()?).collect())
    }

    /// Like [`Self::pins`], but a briefing goes on without the pins that cannot be read.
    pub(crate) fn readable_pins(&self) -> Vec<Pin> {
        let parts = [self.bank_pins(), self.local_pins()].into_iter();
        let readable =
            parts.filter_map(|it| it.inspect_err(|error| tracing::warn!(%error, "cannot read the pins")).ok());
        readable.flatten().collect()
    }

    /// The curators' pins. In a bank that the audience does not trust, only those that this node made count.
    pub fn bank_pins(&self) -> ApiResult<Vec<Pin>> {
        let banks = self.library.store.banks();
        let mut pins = Vec::new();
        for bank in self.eligibility.readable_banks().filter_map(|id| banks.iter().find(|bank| bank.id == *id)) {
            let decisions = self.library.decisions(bank)?;
            let is_trusted = self.eligibility.trusted.contains(&bank.id);
            let of_project = decisions.pins.iter().filter(|pin| self.eligibility.projects.contains(&pin.project));
            for pin in of_project.filter(|pin| is_trusted || pin.curator == self.library.me).take(MAX_PINS_PER_BANK) {
                let lesson = self.eligibility.latest_version(pin.lesson);
                pins.push(Pin { lesson, shared: Some((bank.clone(), pin.record)) });
            }
        }
        Ok(pins)
    }

    fn local_pins(&self) -> ApiResult<Vec<Pin>> {
        let ids = self.eligibility.approvals.pins().of(&self.eligibility.projects)?;
        Ok(ids.into_iter().map(|id| Pin { lesson: self.eligibility.latest_version(id), shared: None }).collect())
    }
}
