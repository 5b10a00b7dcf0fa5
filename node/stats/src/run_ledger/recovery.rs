//! Continues from the totals that this node has published, when its ledger has lost runs.
//!
//! A later record replaces a member's earlier totals at every site, so a ledger from a backup would rewind them. The
//! records that the backup lacks return from peers, possibly after the restored node has counted new runs.

use std::ops::Range;

use folklore_config::private_files::FileError;
use folklore_protocol::{BankId, results::LessonResults};

use super::{
    BankLesson, RunLedger,
    table::{Line, Restore},
};

impl RunLedger {
    /// Notes that the home has just been restored from a copy.
    pub fn note_restore(&self, bank: BankId, lost_seqs: Range<u64>) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let restore = Restore { lost_seqs, last_serial: state.table.last_serial };
        state.write(vec![Line::Restored(bank, restore)])?;
        drop(state);
        self.flush()
    }

    /// The sequence numbers of the records that the bank's latest restore may have lost.
    pub fn lost_seqs(&self, bank: &BankId) -> Option<Range<u64>> {
        self.0.lock().table.restores.get(bank).map(|restore| restore.lost_seqs.clone())
    }

    /// Puts totals from a record among [`Self::lost_seqs`] in the place of the backup's. The runs since the restore are
    /// added to them. Idempotent, and returns whether anything has changed.
    pub fn recover_lost(&self, lesson: BankLesson, lost: LessonResults) -> Result<bool, FileError> {
        let mut state = self.0.lock();
        let Some(serial) = state.table.restores.get(&lesson.0).map(|it| it.last_serial) else { return Ok(false) };
        let known = state.table.totals_through(&lesson, serial);
        // A new label changes the counts without adding a run.
        if progress(&lost) < progress(&known) || has_same_counts(&lost, &known) {
            return Ok(false);
        }
        state.write(vec![Line::Recovered(lesson.0, lesson.1, lost, serial)]).map(|_| true)
    }

    /// Takes over the node's `latest` published totals if they have more runs than the ledger, as they do after a loss
    /// that was not noted. Returns whether they have.
    pub fn recover_latest(&self, lesson: BankLesson, latest: LessonResults) -> Result<bool, FileError> {
        let mut state = self.0.lock();
        if state.table.totals(&lesson).is_none_or(|known| progress(known) >= progress(&latest)) {
            return Ok(false);
        }
        let serial = state.table.last_serial;
        state.write(vec![Line::Recovered(lesson.0, lesson.1, latest, serial)]).map(|_| true)
    }
}

/// Orders the totals of one ledger in time. A late grade may add a graded run without adding a run.
fn progress(results: &LessonResults) -> (u64, u64) {
    (results.runs(), results.all.total().runs)
}

fn has_same_counts(one: &LessonResults, other: &LessonResults) -> bool {
    (one.ungraded, one.all, one.withheld) == (other.ungraded, other.all, other.withheld)
}
