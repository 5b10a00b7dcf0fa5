//! Times the pauses after which suspended routines are tried again.

use std::{
    collections::HashMap,
    path::Path,
    time::{Duration, Instant},
};

use folklore_config::{
    LessonSet,
    private_files::{FileError, HOOKS_DIR},
};
use folklore_pacing::timing;
use folklore_protocol::{LessonId, results::Series};
use parking_lot::Mutex;

/// The pause before a suspended routine is tried again. It doubles with each try that fails.
const FIRST_PAUSE: Duration = Duration::from_mins(15);
const MAX_DOUBLINGS: u32 = 6;

/// The pauses of the routines that keep failing. A restart resets them, unless a person has ended one.
pub(crate) struct Pauses {
    running: Mutex<HashMap<LessonId, Pause>>,
    /// The [keys](pause_key) of the pauses that a person has ended.
    ended: LessonSet,
}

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
    pub fn of_home(home: &Path) -> Self {
        Self { running: Mutex::default(), ended: LessonSet(home.join(HOOKS_DIR).join("retried")) }
    }

    /// Whether a failing routine has paused long enough since the last of this site's `runs` with it.
    pub fn is_over(&self, routine: LessonId, runs: Series) -> bool {
        let mut pauses = self.running.lock();
        let pause = pauses.entry(routine).or_insert_with(|| Pause {
            is_ended_by_person: self.ended.contains(&pause_key(&routine, runs)),
            ..Pause::new(runs, 0)
        });
        if pause.runs != runs {
            self.remove_file(&routine, pause);
            // A run that began before the suspension is no new try.
            let doublings = (pause.doublings + u32::from(pause.is_over())).min(MAX_DOUBLINGS);
            *pause = Pause::new(runs, doublings);
        }
        pause.is_over()
    }

    /// Returns whether the routine had a pause.
    pub fn cut_short(&self, routine: &LessonId) -> Result<bool, FileError> {
        let mut pauses = self.running.lock();
        let Some(pause) = pauses.get_mut(routine) else { return Ok(false) };
        self.ended.insert(&pause_key(routine, pause.runs))?;
        pause.is_ended_by_person = true;
        Ok(true)
    }

    pub fn forget(&self, routine: &LessonId) {
        if let Some(pause) = self.running.lock().remove(routine) {
            self.remove_file(routine, &pause);
        }
    }

    fn remove_file(&self, routine: &LessonId, pause: &Pause) {
        if pause.is_ended_by_person
            && let Err(error) = self.ended.remove_unsynced(&pause_key(routine, pause.runs))
        {
            tracing::warn!(%error, "cannot remove the note that a routine is tried again");
        }
    }
}

/// Names one pause of a routine. The next use changes the key, so a file that stays behind ends no later pause.
fn pause_key(routine: &LessonId, runs: Series) -> LessonId {
    let material = [&routine.0[..], &runs.total().runs.to_le_bytes()[..]].concat();
    LessonId(blake3::derive_key("folklore 2027 pause of a routine v1", &material))
}
