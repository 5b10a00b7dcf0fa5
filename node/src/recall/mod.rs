//! Chooses the lessons that an agent is given. Hooks, MCP, `/v1/context` and exports share these rules.
//!
//! [`Eligibility`] decides which lessons of the [`Library`] one [`Audience`] may be given. A [`Selector`] searches among
//! those and makes one [`Selection`]: the [`matcher`] says how a prompt, a failure or a command finds lessons.
//! [`compact`] renders the result. Nothing here writes a lesson.

mod answer_scans;
mod approval;
mod audience;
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
pub(crate) mod examples;
mod fallback_cache;
pub(crate) mod fallbacks;
mod findings;
mod folding;
mod followers;
mod freshness;
#[cfg(test)]
mod growth_tests;
mod guidance;
pub(crate) mod kind_of_work;
mod lesson_use;
mod library;
mod local_pins;
mod matcher;
mod neighbor_cache;
pub(crate) mod network_recall;
mod package_banks;
mod path_index;
mod personal;
mod phrase_search;
mod pins;
mod prompt_injection;
mod ranked;
mod ranking;
mod record_cursor;
mod relevance;
pub(crate) mod reliance;
pub(crate) mod reports;
mod result_index;
pub(crate) mod results;
pub(crate) mod review;
mod rivals;
pub(crate) mod rules;
mod scoping;
mod selection;
mod selector;
pub(crate) mod serving;
mod set_aside;
pub(crate) mod sightings;
mod state;
mod tag_cache;
pub(crate) mod triggers;
mod validity;

pub(crate) use self::{
    approval::{Approval, Approvals, ApproveRequest, HeldLesson, given_text, redacted, shown_text},
    audience::{Audience, NEAREST_LESSONS, Seen},
    danger::RISKY_TAG,
    danger::{Danger, Harm, is_hold_tag, ran, recommended},
    eligibility::Eligibility,
    findings::Finding,
    folding::folds_tag,
    followers::FollowerView,
    freshness::{CorrectWith, warn_of_lost_anchors, with_warnings},
    guidance::{OptionNames, teach_guidance},
    lesson_use::LessonUse,
    library::Library,
    matcher::{Activity, Place, covered_error},
    pins::Pin,
    relevance::support,
    results::Recipients,
    selection::{BUDGET, Candidate, Selection, scope_anchors, shown_anchors},
    selector::Selector,
    state::SelectionState,
    validity::{expiry_tag, needs},
};
