//! Times the pauses after which suspended routines are tried again.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use folklore_protocol::{LessonId, results::Series};
use parking_lot::Mutex;

use crate::timing;

/// The pause before a suspended routine is tried again. It doubles with each try that fails.
const FIRST_PAUSE: Duration = Duration::from_mins(15);
const MAX_DOUBLINGS: u32 = 6;

/// The pauses of the routines that keep failing. A restart resets them.
#[derive(Default)]
pub(super) struct Pauses(Mutex<HashMap<LessonId, Pause>>);

struct Pause {
    /// This site's runs with the routine when the pause began.
    runs: Series,
    began: Instant,
    doublings: u32,
    is_ended_by_person: bool,
}

impl Pause {
    fn new(runs: Series, doublings: u32) -> Self {
        Self { runs, began: Instant::now(), doublings, is_ended_by_person: false }
    }

    fn is_over(&self) -> bool {
        self.is_ended_by_person || self.began.elapsed() >= timing::interval(FIRST_PAUSE * 2_u32.pow(self.doublings))
    }
}

impl Pauses {
    /// Whether a failing routine has paused long enough since the last of this site's `runs` with it.
    pub fn is_over(&self, routine: LessonId, runs: Series) -> bool {
        let mut pauses = self.0.lock();
        let pause = pauses.entry(routine).or_insert_with(|| Pause::new(runs, 0));
        if pause.runs != runs {
            // A run that began before the suspension is no new try.
            let doublings = (pause.doublings + u32::from(pause.is_over())).min(MAX_DOUBLINGS);
            *pause = Pause::new(runs, doublings);
        }
        pause.is_over()
    }

    /// Returns whether the routine had a pause.
    pub fn cut_short(&self, routine: &LessonId) -> bool {
        let mut pauses = self.0.lock();
        let Some(pause) = pauses.get_mut(routine) else { return false };
        pause.is_ended_by_person = true;
        true
    }

    pub fn forget(&self, routine: &LessonId) {
        self.0.lock().remove(routine);
    }
}
