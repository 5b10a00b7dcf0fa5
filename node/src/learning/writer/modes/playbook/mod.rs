//! Keeps an agent's *playbook*: where things are, the shortest way through each recurring subtask, and the pitfalls.
//!
//! Eight runs without a grade each list the tables before they query `yard_jobs_v2`. No single run shows that this
//! recurs, so the writer reads them together, and stores "Repairs are in `yard_jobs_v2`; query it at once". The
//! playbook consists of ordinary [rules](super::rules) with a tag, and they are stored and merged as those are.

mod check;
mod lessons;
mod pace;
mod places;
mod prompt;
mod runs;
mod signals;

use super::{Mode, rules};

/// The characters of all lessons of one [place](crate::scope::Place). An agent pays for them in each request.
pub(crate) const MAX_CHARS: usize = 6_000;
/// The new runs that a call reads if they are long, and the bytes that it then has for each.
const RUNS_OF_CALL: usize = 8;
const RUN_BYTES: usize = 8 * 1024;

struct Playbook;

pub(super) const MODE: Mode =
    Mode { runs: &Playbook, lessons: &Playbook, prompts: &Playbook, checks: &Playbook, ..rules::MODE };
