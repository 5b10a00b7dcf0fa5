//! Reads the runs of a prompt once for all lessons of its answer. With many long runs, that is most of the work.

use std::sync::Arc;

use parking_lot::Mutex;

use super::{run_words::Reader, shared::WordUses, side::Side};
use crate::sanitize::{operator::Operator, sources::Sources};

/// What some runs show, whatever the lesson.
#[derive(Debug)]
pub(super) struct RunReading {
    /// A hash of all that it depends on.
    hash: blake3::Hash,
    pub reader: Reader,
    pub uses: WordUses,
}

/// The latest reading. Its copies share it.
#[derive(Debug, Default, Clone)]
pub struct RunMemo(Arc<Mutex<Option<Arc<RunReading>>>>);

impl RunMemo {
    pub(super) fn read(&self, sources: &Sources, operator: &Operator) -> Arc<RunReading> {
        let hash = hash_of(sources, operator);
        let mut latest = self.0.lock();
        if let Some(reading) = latest.as_ref().filter(|reading| reading.hash == hash) {
            return reading.clone();
        }
        let uses = WordUses::of(sources);
        let reader = Reader::of_runs(sources, operator, Side::Program, uses.shared_labels());
        let reading = Arc::new(RunReading { hash, reader, uses });
        *latest = Some(reading.clone());
        reading
    }
}

fn hash_of(sources: &Sources, operator: &Operator) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&[u8::from(sources.allows_shared_words)]);
    for (task, steps) in sources.runs() {
        let texts = steps.iter().flat_map(|step| [&step.think, &step.action, &step.observation]);
        hasher.update(&steps.len().to_le_bytes());
        for text in texts.map(String::as_str).chain([task]) {
            hasher.update(&text.len().to_le_bytes()).update(text.as_bytes());
        }
        hasher.update(&Vec::from_iter(steps.iter().map(|step| u8::from(operator.reads_documentation(step)))));
    }
    hasher.finalize()
}
