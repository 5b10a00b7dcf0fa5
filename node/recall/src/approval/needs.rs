//! The lessons that this node's agents and merges have asked for since it started. The next request notes one again.

use std::collections::HashSet;

use folklore_pacing::activity;
use folklore_protocol::LessonId;
use parking_lot::Mutex;

#[derive(Default)]
pub struct Needs(Mutex<Noted>);

#[derive(Default)]
struct Noted {
    all: HashSet<LessonId>,
    in_order: Vec<LessonId>,
}

impl Needs {
    pub(super) fn add(&self, id: LessonId) {
        let mut noted = self.0.lock();
        if noted.all.insert(id) {
            noted.in_order.push(id);
            activity::note();
        }
    }

    pub fn has(&self, id: &LessonId) -> bool {
        self.0.lock().all.contains(id)
    }

    /// The needed lessons after the first `count`.
    pub fn since(&self, count: usize) -> Vec<LessonId> {
        self.0.lock().in_order[count..].to_vec()
    }
}
