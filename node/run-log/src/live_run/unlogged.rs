//! What the latest runs have only in memory: texts that may be about a caller, and the state of a run without a file.
//!
//! A run stays here after its end, because a late grade needs its system prompt.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Weak,
        atomic::{AtomicUsize, Ordering},
    },
};

use folklore_precedents::Listing;
use folklore_privacy::PromptAndTools;
use folklore_scope::ToolFingerprints;
use folklore_store::example::Situation;
use hashlink::LruCache;
use parking_lot::Mutex;

use crate::{session::Session, setup::LoggedSetup};

const MAX_RUNS: usize = 4_096;
/// The memory for system prompts and tools' definitions. Equal ones count once.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// The latest distinct instructions with which a new one is compared.
const MAX_SHARED: usize = 64;

/// An agent's system prompt and tools, with what follows from them. Most runs of an agent share one.
pub(super) struct Instructions {
    pub operator: PromptAndTools,
    pub fingerprints: Arc<ToolFingerprints>,
    /// Empty if precedents are off.
    pub listing: Arc<Listing>,
    /// The size of all instructions that are in use.
    total_bytes: Arc<AtomicUsize>,
}

impl Drop for Instructions {
    fn drop(&mut self) {
        self.total_bytes.fetch_sub(self.operator.bytes(), Ordering::Relaxed);
    }
}

#[derive(Default)]
pub(super) struct UnloggedRun {
    /// Those of its agents, the latest last.
    pub instructions: Vec<Arc<Instructions>>,
    /// A setup that is newer than the one in its file.
    pub setup: Option<LoggedSetup>,
    /// The state of a run that has no file.
    pub session: Option<Box<Session>>,
    pub situation: Situation,
}

pub(super) struct UnloggedRuns {
    /// By the ids of their files.
    runs: Mutex<LruCache<String, UnloggedRun>>,
    /// The latest first.
    shared: Mutex<VecDeque<Weak<Instructions>>>,
    total_bytes: Arc<AtomicUsize>,
}

impl Default for UnloggedRuns {
    fn default() -> Self {
        Self { runs: Mutex::new(LruCache::new(MAX_RUNS)), shared: Mutex::default(), total_bytes: Arc::default() }
    }
}

impl UnloggedRuns {
    /// `None` if nothing of the run is in memory.
    pub fn find<T>(&self, id: &str, work: impl FnOnce(&mut UnloggedRun) -> T) -> Option<T> {
        self.runs.lock().get_mut(id).map(work)
    }

    /// Changes a run, which may displace the least recently used ones.
    pub fn update(&self, id: &str, change: impl FnOnce(&mut UnloggedRun)) {
        let mut runs = self.runs.lock();
        let mut run = runs.remove(id).unwrap_or_default();
        change(&mut run);
        while self.total_bytes.load(Ordering::Relaxed) > MAX_BYTES && !runs.is_empty() {
            runs.remove_lru();
        }
        runs.insert(id.to_owned(), run);
    }

    pub fn take_session(&self, id: &str) -> Option<Box<Session>> {
        self.find(id, |run| run.session.take()).flatten()
    }

    /// The instructions with this text. Only precedents need a listing.
    pub fn instructions(&self, operator: &PromptAndTools, needs_listing: bool) -> Arc<Instructions> {
        if let Some(equal) = self.shared.lock().iter().filter_map(Weak::upgrade).find(|it| it.operator == *operator) {
            return equal;
        }
        let listing =
            if needs_listing { Listing::new(operator.prompt(), operator.schemas()) } else { Listing::default() };
        self.total_bytes.fetch_add(operator.bytes(), Ordering::Relaxed);
        let new = Arc::new(Instructions {
            operator: operator.clone(),
            fingerprints: Arc::new(ToolFingerprints::of(&operator.tool_definitions())),
            listing: Arc::new(listing),
            total_bytes: self.total_bytes.clone(),
        });
        let mut shared = self.shared.lock();
        shared.push_front(Arc::downgrade(&new));
        shared.truncate(MAX_SHARED);
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_prompts_wait_whole_in_bounded_memory_and_equal_ones_count_once() {
        let runs = UnloggedRuns::default();
        let set_up = |id: &str, prompt: &str| {
            let instructions = runs.instructions(&PromptAndTools::new(prompt, std::iter::empty()).unwrap(), false);
            runs.update(id, |run| run.instructions.push(instructions));
        };
        let prompt_of = |id: &str| runs.find(id, |run| run.instructions[0].operator.prompt().to_owned());
        let policy = "Repair it. ".repeat(10_000);
        (0..1_000).for_each(|run| set_up(&format!("equal {run}"), &policy));
        assert_eq!(prompt_of("equal 0"), Some(policy.clone()));
        assert_eq!(runs.total_bytes.load(Ordering::Relaxed), policy.len());

        (0..1_000).for_each(|run| set_up(&format!("own {run}"), &format!("{run:03}{policy}")));
        assert!(prompt_of("own 0").is_none() && prompt_of("own 500").is_some());
        assert!(runs.total_bytes.load(Ordering::Relaxed) <= MAX_BYTES);
    }
}
