//! Which members call a model for the whole bank: to judge a version's safety, and to merge rival versions.
//!
//! Both choices give each member a bounded share of the work, however many there are. They are pure functions, which
//! the daemon and the simulator share. Clocks and reachability decide only who works when, and never what counts.

mod judge_log;
mod judges;
mod merge_tree;

pub use self::{
    judge_log::{JudgeClaim, JudgeLog},
    judges::{Judge, Judges, Member, PANEL_SIZE, REQUIRED_VERDICTS, Version},
    merge_tree::{MAX_FAN_IN, MIN_FAN_IN, MergeTree, merge_wait_ms},
};
