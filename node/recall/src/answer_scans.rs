//! The latest search of each bank for the examples of corrected answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use folklore_protocol::{BankId, LessonId};
use parking_lot::Mutex;

pub(crate) type AnswerHash = [u8; 8];
pub(crate) type AnswerScans = Arc<Mutex<BTreeMap<BankId, Arc<Scan>>>>;

pub(crate) struct Scan {
    pub at: Instant,
    /// The bank's numbers of records and of examples.
    pub size: (usize, usize),
    pub answers: BTreeSet<AnswerHash>,
    pub examples: BTreeMap<AnswerHash, Vec<LessonId>>,
}
