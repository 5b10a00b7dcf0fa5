//! Writes that wait for the disk, collected so that a reply can go out before them.

use std::cell::RefCell;

use folklore_api::ApiResult;

use super::{Episodes, StepContext};

type Write = Box<dyn FnOnce(&Episodes) -> ApiResult<()> + Send>;

/// The durable writes that one step requires, in order.
#[derive(Default)]
pub struct DeferredWrites(RefCell<Vec<Write>>);

impl DeferredWrites {
    pub fn push(&self, write: impl FnOnce(&Episodes) -> ApiResult<()> + Send + 'static) {
        self.0.borrow_mut().push(Box::new(write));
    }

    pub fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// A write that fails is logged, and costs no other.
    pub fn run(&self, episodes: &Episodes) {
        for error in self.0.take().into_iter().filter_map(|write| write(episodes).err()) {
            tracing::warn!(%error, "cannot store what a step showed");
        }
    }
}

impl Episodes {
    /// Runs `write` now, unless the scene defers its writes.
    pub(super) fn write(
        &self,
        step_context: &StepContext<'_>,
        write: impl FnOnce(&Self) -> ApiResult<()> + Send + 'static,
    ) -> ApiResult<()> {
        match step_context.deferred {
            Some(deferred) => deferred.push(write),
            None => write(self)?,
        }
        Ok(())
    }
}
