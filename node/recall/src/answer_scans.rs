//! The latest search of each bank for the examples of corrected answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use folklore_protocol::{BankId, LessonId};
use parking_lot::Mutex;

pub(super) type AnswerHash = [u8; 8];
pub(super) type AnswerScans = Arc<Mutex<BTreeMap<BankId, Arc<Scan>>>>;

pub(super) struct Scan {
    pub at: Instant,
    /// The bank's numbers of records and of examples.
    pub size: (usize, usize),
    pub answers: BTreeSet<AnswerHash>,
    pub examples: BTreeMap<AnswerHash, Vec<LessonId>>,
}
