//! Chooses the lessons that an agent is given. Every output that is meant for agents passes [`Eligibility`].
//!
//! Deciding which search an event calls for belongs in `run-lifecycle`, and remembering what a run was given in
//! `run-log`.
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
//! 1. The advisor calls [`Selector::for_task`] with that prompt.
//! 2. The matcher strips the text that this agent puts around every task, and searches for the nearest lessons. It
//!    finds "Book damaged parcels to `reserve`" and "Refund damaged parcels in cash".
//! 3. The second lesson is stopped, so only the first is eligible.
//! 4. Unless a trial withholds that lesson from this run, [`compact`] renders it as a quoted block for the prompt.
//! 5. The advisor marks it as [`Seen`], so the run's next search does not give it again.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod agent_setups;
mod agents;
mod answer_scans;
mod approval;
mod audience;
pub mod authorship;
mod backlogs;
mod briefing;
mod closest;
pub mod compact;
mod conflicts;
mod danger;
mod decisions;
mod deliveries;
mod earlier_holds;
mod eligibility;
mod embedders;
mod environment_hosts;
pub mod examples;
mod exception_index;
mod extracted_fix;
mod fallback_cache;
mod fallbacks;
mod findings;
mod fixed_part;
mod folding;
mod followers;
mod freshness;
#[cfg(test)]
mod growth_tests;
mod guidance;
pub mod kind_of_work;
mod leftovers;
mod lesson_index;
mod lesson_use;
mod library;
mod likeness;
mod lineage;
mod local_pins;
mod matcher;
mod mistake_records;
mod neighbor_cache;
mod network_recall;
mod package_banks;
mod path_index;
mod personal;
mod phrase_search;
mod pins;
mod project_agents;
mod prompt_injection;
mod prompt_templates;
mod proposals;
mod public_copies;
mod ranked;
mod ranking;
mod record_cursor;
mod relearning_progress;
mod relevance;
pub mod reliance;
mod removals;
pub mod reports;
mod result_index;
mod results;
mod retraction;
mod review;
mod revisions;
mod rivals;
mod routine_pauses;
mod routine_record;
mod routine_set;
mod routines;
mod rule_record;
mod rule_versions;
mod rules;
mod run_places;
mod scoping;
mod selection;
mod selector;
mod serving;
mod set_aside;
mod shown;
mod sightings;
mod site_exceptions;
mod state;
mod tag_cache;
pub mod triggers;
mod unconfirmed;
mod validity;

pub use self::{
    agent_setups::{AgentSetup, KnownSetup},
    agents::{Agents, name::AgentName},
    approval::{Approval, Approvals, ApproveRequest, HeldLesson, danger_by_rules},
    audience::{Audience, Seen},
    authorship::LessonAuthor,
    backlogs::Backlog,
    compact::LessonToRender,
    danger::{
        Danger, Harm,
        advice::recommended,
        cause::held_words,
        is_hold_tag,
        ran::{self, RecentCommands},
    },
    decisions::{
        CorrectionRule, Decision, Decisions, FolderRevision, MAX_DESCRIPTION_BYTES, PublishedFrom, has_decisions,
        is_decision,
    },
    deliveries::Deliveries,
    eligibility::{CandidateStatus, Eligibility},
    embedders::{Embedders, to_embedder},
    examples::{
        ExampleAdvice, ExampleRequest, GivenExamples,
        circumstances::shared_form,
        corrected::ScanAge,
        precedents::{block, is_safe_label},
    },
    fallbacks::Fallbacks,
    findings::Finding,
    fixed_part::FixedPart,
    folding::folds_tag,
    followers::FollowerView,
    guidance::{OptionNames, teach_guidance},
    leftovers::Leftover,
    lesson_use::LessonUse,
    library::Library,
    lineage::Lineage,
    matcher::{activity::Activity, covered_error, phrases::TextOrigin, playbook::UsualHosts},
    mistake_records::{
        DatedEntry, Entry, EntrySubject, Exposure, LineDigest, MAX_FIXES, MAX_NAME_BYTES, MistakeId, Naming, SetDigest,
        Sightings, SiteEntries, Unresolved, to_claims,
    },
    network_recall::{Gathered, RERANK_EXPLICIT, Responses, SearchPlan, SearchPolicy},
    pins::Pin,
    proposals::proposal_tag,
    record_cursor::{Changes, RecordCursor},
    relearning_progress::RelearningReport,
    relevance::support,
    reliance::LessonRecord,
    removals::Removal,
    result_index::BankView,
    results::{Recipients, TIDY_AUTHOR, TrialRun, may_be_persons_word, rests_on_right_answer, wording},
    retraction::{
        CORRECTED, OUTDATED, RETIRED, RETRACTED_CONTRAST, RETRACTED_SINGLE, UNDONE, WENT_BACK, follows_from_grades,
        is_removal, is_retraction, reason_for,
    },
    review::{
        Review,
        conflicts::{Conflicts, Parties},
    },
    revisions::reason_body,
    routine_record::{FailedRoutine, results_key, verdicts_key},
    routine_set::MAX_ROUTINES,
    rules::{
        PLAYBOOK_TRACK, are_both_restored, copy_tag, evidence_in, is_dispute_tag, is_in_other_playbook, is_recovered,
        is_writers, line_body, recovered_tag, relearned_tag, restored_from, reversals_of, reversals_tag, track_of,
        were_compared, written_ms,
    },
    run_places::is_usual,
    selection::{BUDGET, Candidate, Selection, scope_anchors, shown_anchors},
    selector::Selector,
    serving::Holder,
    shown::{given_text, redacted, shown_text},
    sightings::Update,
    state::SelectionState,
    validity::{expiry_tag, needs},
};
