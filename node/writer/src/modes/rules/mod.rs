//! Works out rules from many graded runs of one agent. A subject has one rule, which each call may rewrite.
//!
//! An agent replaces a part that is 85 days old, and its grader expects a repair. The window adds a pass at 20 days and
//! a failure at 70, and the writer stores the rule "Repair a part that is over 50 days old". Another site has meanwhile
//! stored a rule for the same claims. [`Merges`](crate::Merges) finds the pair, and queues the same
//! job without a new run.

mod check;
mod commit;
mod instructions;
mod lessons;
mod pace;
mod packing;
mod prompt;
mod relearning;
mod rule_test;
mod runs;
mod support;

pub(crate) use self::runs::fill_history;
pub(super) use self::{
    lessons::may_rewrite,
    runs::{attach, readable},
};
use super::Mode;

struct Rules;

pub(super) const MODE: Mode = Mode { runs: &Rules, lessons: &Rules, prompts: &Rules, checks: &Rules, commits: &Rules };
