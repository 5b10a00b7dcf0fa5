//! Keeps an agent's *playbook*: where things are, the shortest way through each recurring subtask, and the pitfalls.
//!
//! Eight runs without a grade each list the tables before they query `yard_jobs_v2`. No single run shows that this
//! recurs, so the writer reads them together, and stores "Repairs are in `yard_jobs_v2`; query it at once". The
//! playbook consists of ordinary [rules](crate::modes::rules) with a tag, and they are stored and merged as those are.
//!
//! The same call reads all [feedback] on the agent's runs. It mends what is to blame, or writes a *check*: a part of the
//! playbook that has room of its own, and says what to verify before some call.
//!
//! For an agent with the script tool, the same call keeps [routines]: code for the steps that needed no judgement.

mod check;
mod check_guards;
mod feedback;
mod lessons;
mod pace;
mod places;
mod prompt;
mod room;
mod routines;
mod runs;
mod signals;

pub(crate) use self::routines::is_valid_edit;
use super::{Mode, rules};

/// The characters of all lessons of one place. An agent pays for them in each request.
pub const MAX_CHARS: usize = 6_000;
/// The characters of an agent's checks. They take none of that room, so no line that saves a turn displaces one.
const MAX_CHECK_CHARS: usize = 9_000;
/// The size that a writer aims at where routines do much of what the text would describe.
const CHARS_BESIDE_ROUTINES: usize = 3_000;
/// The characters of the code of one place's routines.
const MAX_CODE_CHARS: usize = 8_000;
/// The new runs that a call reads if they are long, and the bytes that it then has for each.
const RUNS_OF_CALL: usize = 8;
const RUN_BYTES: usize = 8 * 1024;
/// The same for runs with feedback. The cause of a mistake may be in any document that the agent has read.
const FEEDBACK_RUNS_OF_CALL: usize = 4;
const FEEDBACK_RUN_BYTES: usize = 48 * 1024;

struct Playbook;

pub(super) const MODE: Mode =
    Mode { runs: &Playbook, lessons: &Playbook, prompts: &Playbook, checks: &Playbook, ..rules::MODE };
