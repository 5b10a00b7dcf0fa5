//! This node's account of which runs support which examples. It is kept in the store's settings, and is never shared.

use folklore_protocol::{BankId, LessonId, Outcome, RunDigest, canonical};
use folklore_store::{
    bank::{MAX_SETTING_BYTES, Store},
    run::digest_hex,
};
use serde::{Deserialize, Serialize};

const MAX_FORMER: usize = 256;

type Setting = (String, Vec<u8>);

/// What a run's latest grade has made of it. The order of the fields is part of the stored format.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RunExamples {
    /// `None` if nothing is known of the run.
    pub(super) outcome: Option<Outcome>,
    pub expected: Option<String>,
    pub examples: Vec<LessonId>,
    /// Those of its earlier grades, which are erased with it too.
    pub(super) former: Vec<LessonId>,
}

impl RunExamples {
    pub(super) fn note_former(&mut self, before: &Self) {
        let earlier = before.examples.iter().chain(&before.former);
        self.former = earlier.filter(|id| !self.examples.contains(id)).take(MAX_FORMER).copied().collect();
    }
}

pub(super) fn of_run(store: &Store, run: &RunDigest) -> RunExamples {
    let bytes = store.setting(&run_name(run)).unwrap_or_default();
    canonical::decode::<RunExamples, MAX_SETTING_BYTES>(&bytes).unwrap_or_default()
}

/// A conversation that goes on is stored again under another key. Only one of its keys has an entry.
pub(super) fn of_versions(store: &Store, earlier: &[RunDigest], latest: &RunDigest) -> RunExamples {
    let mut entries = [latest].into_iter().chain(earlier).map(|run| of_run(store, run));
    entries.find(|entry| entry.outcome.is_some()).unwrap_or_default()
}

pub(super) fn run_setting(run: &RunDigest, examples: &RunExamples) -> Setting {
    (run_name(run), canonical::encode(examples))
}

pub(super) fn cleared(run: &RunDigest) -> Setting {
    (run_name(run), Vec::new())
}

/// The number of runs that support an example besides the first. Most examples have none, and need no setting.
pub(super) fn repeats(store: &Store, bank: &BankId, example: &LessonId) -> u32 {
    store.setting(&repeats_name(bank, example)).and_then(|bytes| bytes.try_into().ok()).map_or(0, u32::from_le_bytes)
}

pub(super) fn repeats_setting(bank: &BankId, example: &LessonId, repeats: u32) -> Setting {
    (repeats_name(bank, example), repeats.to_le_bytes().to_vec())
}

fn run_name(run: &RunDigest) -> String {
    format!("run-examples/{}", digest_hex(run))
}

fn repeats_name(bank: &BankId, example: &LessonId) -> String {
    format!("example-repeats/{bank}/{example}")
}
