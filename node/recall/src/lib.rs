//! Chooses the lessons that an agent is given. Every output that is meant for agents passes [`Eligibility`].
//!
//! # Vocabulary
//!
//! - The [`Library`] reads this node's lessons. Nothing here writes a lesson.
//! - An [`Audience`] is the conversation that lessons are chosen for: its bank, its project and what it has seen.
//! - A [`Candidate`] is a lesson from a trusted source. [`Eligibility`] decides whether the audience may get it.
//! - A lesson is *held* while it waits for [`approval`], and *stopped* once its [`results`] show that it does harm.
//! - A [`Selector`] searches for candidates, and collects the eligible ones in a [`Selection`]. The [`matcher`] says
//!   how a prompt, a failure or a command finds them.
//! - The [`briefing`] is what an agent gets with its first prompt.
//!
//! # Example
//!
//! A fleet's agent starts on "Order 31 came as a damaged parcel. Refund it."
//!
//! 1. The [advisor](crate::advisor) calls [`Selector::for_task`] with that prompt.
//! 2. The matcher strips the text that this agent puts around every task, and searches for the nearest lessons. It
//!    finds "Book damaged parcels to `reserve`" and "Refund damaged parcels in cash".
//! 3. The second lesson is stopped, so only the first is eligible.
//! 4. Unless a trial withholds that lesson from this run, [`compact`] renders it as a quoted block for the prompt.
//! 5. The advisor marks it as [`Seen`], so the run's next search does not give it again.

pub(crate) mod agent_setups;
pub(crate) mod agents;
mod answer_scans;
mod approval;
mod audience;
pub(crate) mod authorship;
pub(crate) mod backlogs;
mod briefing;
mod closest;
pub(crate) mod compact;
mod conflicts;
mod danger;
pub(crate) mod decisions;
pub(crate) mod deliveries;
mod earlier_holds;
mod eligibility;
pub(crate) mod embedders;
mod environment_hosts;
pub(crate) mod examples;
mod exception_index;
mod extracted_fix;
mod fallback_cache;
pub(crate) mod fallbacks;
mod findings;
pub(crate) mod fixed_part;
mod folding;
mod followers;
mod freshness;
#[cfg(test)]
mod growth_tests;
mod guidance;
pub(crate) mod kind_of_work;
pub(crate) mod leftovers;
mod lesson_index;
mod lesson_use;
mod library;
mod likeness;
pub(crate) mod lineage;
mod local_pins;
mod matcher;
pub(crate) mod mistake_records;
mod neighbor_cache;
pub(crate) mod network_recall;
mod package_banks;
mod path_index;
mod personal;
mod phrase_search;
mod pins;
mod project_agents;
mod prompt_injection;
pub(crate) mod proposals;
mod public_copies;
mod ranked;
mod ranking;
pub(crate) mod record_cursor;
pub(crate) mod relearning_progress;
mod relevance;
pub(crate) mod reliance;
pub(crate) mod removals;
pub(crate) mod reports;
mod result_index;
pub(crate) mod results;
pub(crate) mod retraction;
pub(crate) mod review;
pub(crate) mod revisions;
mod rivals;
mod routine_pauses;
pub(crate) mod routine_record;
mod routine_set;
mod routines;
mod rule_record;
mod rule_versions;
pub(crate) mod rules;
pub(crate) mod run_places;
mod scoping;
mod selection;
mod selector;
pub(crate) mod serving;
mod set_aside;
mod shown;
pub(crate) mod sightings;
mod site_exceptions;
mod state;
mod tag_cache;
pub(crate) mod triggers;
mod unconfirmed;
mod validity;

pub(crate) use self::{
    approval::{Approval, Approvals, ApproveRequest, HeldLesson, danger_by_rules},
    audience::{Audience, NEAREST_LESSONS, Seen},
    danger::{Danger, Harm, RISKY_TAG, held_words, is_hold_tag, ran, recommended},
    eligibility::{CandidateStatus, Eligibility},
    findings::Finding,
    folding::folds_tag,
    followers::FollowerView,
    guidance::{OptionNames, teach_guidance},
    lesson_use::LessonUse,
    library::Library,
    matcher::{Activity, TextOrigin, UsualHosts, covered_error},
    pins::Pin,
    relevance::support,
    results::Recipients,
    routine_set::MAX_ROUTINES,
    selection::{BUDGET, Candidate, Selection, scope_anchors, shown_anchors},
    selector::Selector,
    shown::{given_text, redacted, shown_text},
    state::SelectionState,
    validity::{expiry_tag, needs},
};
