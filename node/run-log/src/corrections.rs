//! A run's corrections. They are kept so that a later one is read together with them.

use folklore_formats::outcomes::MAX_CORRECTION_BYTES;
use serde::{Deserialize, Serialize};

use super::grade::{Correction, CorrectionText};

/// The corrections of one run that a model gets. The oldest give way, as `OLDEST_LEFT_OUT` says.
const MAX_JOINED: usize = 16;
const MAX_JOINED_BYTES: usize = 2 * MAX_CORRECTION_BYTES;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct KeptCorrection {
    pub remark: CorrectionText,
    /// The timestamp of the import that brought it.
    pub import_stamp_ms: Option<u64>,
}

/// The corrections among a run's [feedback](crate::feedback). Earlier releases stored them in this form.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RunCorrections {
    /// Oldest first.
    pub(crate) entries: Vec<KeptCorrection>,
    pub(crate) is_incomplete: bool,
}

impl RunCorrections {
    pub fn of(correction: &Correction) -> Self {
        let entries =
            correction.remarks().map(|remark| KeptCorrection { remark: remark.clone(), import_stamp_ms: None });
        Self { entries: entries.collect(), is_incomplete: correction.is_incomplete }
    }

    /// For a run whose corrections are all gone.
    pub fn lost() -> Self {
        Self { entries: Vec::new(), is_incomplete: true }
    }

    /// Appends the remarks of `new`, and gives `new` all that are kept. A repeated text moves to the end.
    pub fn join(&mut self, new: &mut Correction, import_stamp_ms: Option<u64>) {
        for remark in new.remarks() {
            let position = self.entries.iter().position(|entry| entry.remark.text == remark.text);
            let repeated = position.map(|position| self.entries.remove(position));
            // Undoing this import must not delete what the run had before it.
            let import_stamp_ms = import_stamp_ms.and(repeated.map_or(import_stamp_ms, |it| it.import_stamp_ms));
            self.entries.push(KeptCorrection { remark: remark.clone(), import_stamp_ms });
            while self.entries.len() > MAX_JOINED || (self.entries.len() > 1 && self.bytes() > MAX_JOINED_BYTES) {
                self.entries.remove(0);
                self.is_incomplete = true;
            }
        }
        new.earlier = self.entries.iter().map(|entry| entry.remark.clone()).collect();
        new.earlier.pop();
        new.is_incomplete = self.is_incomplete;
    }

    /// Drops those that an import brought, and returns whether there were any.
    pub fn forget_import(&mut self, stamp_ms: u64) -> bool {
        self.entries.extract_if(.., |entry| entry.import_stamp_ms == Some(stamp_ms)).count() > 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Oldest first.
    pub fn into_texts(self) -> impl Iterator<Item = String> {
        self.into_remarks().map(|remark| remark.text)
    }

    /// Oldest first.
    pub fn into_remarks(self) -> impl Iterator<Item = CorrectionText> {
        self.entries.into_iter().map(|entry| entry.remark)
    }

    fn bytes(&self) -> usize {
        self.entries.iter().map(|entry| entry.remark.text.len() + entry.remark.reason.len()).sum()
    }
}
