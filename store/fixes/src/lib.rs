//! Error signatures, and the fixes that an agent's steps show to work.
//!
//! An action fails, the agent changes something, and the same goal gets past the error. That sequence is its own
//! evidence, so [`recoveries`] needs no outcome label and no model. The crate is deterministic and does no I/O.
//!
//! ```
//! use folklore_fixes::{lookup_tags, recoveries, step::Step};
//!
//! let steps = [
//!     Step::new("", "cc area.c", "<returncode>1</returncode>\narea.c:(.text+0x1d): undefined reference to `sqrt'"),
//!     Step::new("", "cc area.c -lm", ""),
//! ];
//! let recovery = &recoveries("Build the program", &steps)[0];
//! assert!(recovery.advice.ends_with("add `-lm` to the command."));
//! assert!(lookup_tags("plot.c:(.text+0x9a): undefined reference to `sqrt'").contains(&recovery.error_tag));
//! ```

/// A regular expression that is compiled on first use. Word boundaries are ASCII, which keeps the fast engine in use.
macro_rules! regex {
    ($($part:literal),+ $(,)?) => {{
        static REGEX: std::sync::LazyLock<regex::Regex> = std::sync::LazyLock::new(|| {
            let pattern = concat!($($part),+).replace(r"\b", r"(?-u:\b)").replace(r"\w", "[0-9A-Za-z_]");
            regex::Regex::new(&pattern).expect("a literal pattern is valid")
        });
        &*REGEX
    }};
}

mod action;
mod advice;
mod analysis;
mod applied;
mod cause;
mod caveat;
mod condition;
mod confidence;
mod conflict;
mod correction;
mod dependency;
mod edit;
mod episode;
mod error_line;
mod error_tag;
mod fix;
mod goal;
mod input;
mod json_error;
pub mod lesson_text;
mod lint;
mod outcome;
mod passed_tests;
mod platform;
mod proof;
mod recovery;
mod refusal;
mod retry;
mod shell;
mod signature;
mod status;
pub mod step;
pub mod tags;
mod text;
mod tool_error;
mod trace;
mod trigger;
mod wrapper;

pub use action::ToolKind;
pub use advice::Recovery;
pub use analysis::{Analysis, causes};
pub use applied::applies_fix;
pub use cause::{Cause, CauseKind, GeneralCause, causes_in};
pub use conflict::{Demands, contradicts};
pub use correction::corrections;
pub use dependency::dependencies;
pub use episode::{Dismissal, EPISODE_STEPS, Episode, EpisodeEnd, EpisodeTracker, Progress, episodes};
pub use outcome::{failure, is_mistaken_error};
pub use recovery::recoveries;
pub use refusal::{is_refused_call, is_rejected_call};
pub use retry::same_goal;
pub use signature::{ErrorSignature, lookup_tags};
pub use tool_error::ToolError;
