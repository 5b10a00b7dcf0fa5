//! Runs a script: the body of a JavaScript generator function that yields tool calls.
//!
//! QuickJS is written in C, and a routine may come from another site. So each script has a process of its own, which
//! calls [`serve`]. An [`Engine`] is the parent's handle on that process, and its [`Gate`] checks each call. The script
//! makes no call itself, and has no files, network, clock or randomness.
//!
//! Managing the scripts of a node, and reading routines from lessons, belongs in `scripts`.

mod engine;
mod gate;
mod messages;
mod sandbox;
mod stop;
mod uses;
mod watchdog;

use std::time::Duration;

pub use self::{
    engine::{Engine, Progress},
    gate::{Call, Gate, Permission},
    messages::{Program, Routine},
    sandbox::serve,
    stop::{Limit, Location, Refusal, StopReason},
    uses::{RoutineUse, UseOutcome},
};

/// How long a script may compute between two rounds.
pub(crate) const MAX_ROUND_TIME: Duration = Duration::from_secs(2);
/// How long a script's process may stay silent before its parent kills it, as when it is suspended or corrupted.
pub(crate) const MAX_SILENCE: Duration = Duration::from_secs(10);
/// The size of a script's heap, which holds the results that it keeps.
pub(crate) const MAX_MEMORY_BYTES: usize = 128 << 20;
/// The calls of one script, in all its rounds.
pub const MAX_CALLS: usize = 200;
/// The size of those calls as JSON.
pub(crate) const MAX_CALLS_BYTES: usize = 4 << 20;
/// The size of what a script returns, or of one round's calls as JSON.
pub const MAX_OUTPUT_BYTES: usize = 256 << 10;
/// The calls of routines in one script.
pub(crate) const MAX_ROUTINE_USES: usize = 1_000;
/// The different warnings that are kept of one routine in one script.
pub const MAX_WARNINGS: usize = 3;
