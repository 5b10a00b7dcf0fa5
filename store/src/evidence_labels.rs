//! The fixed labels in a lesson's evidence. They are stored in signed lessons and compared whole, so never reword one.

/// `judged_by` of a lesson that a model wrote from a correction.
pub const FROM_CORRECTION: &str = "a correction of the run";
/// `judged_by` of a lesson that a model wrote from imported right answers, without any reviewer's words.
pub const FROM_PAST_CASES: &str = "the right answers of imported cases";
/// `judged_by` of a reflection's lesson that may record what the user said.
pub const FROM_CONVERSATION: &str = "a reflection on the conversation";
/// `judged_by` of a lesson that a model wrote from a failure without a correction.
pub const FROM_VERDICT: &str = "a guess from a failed run";
/// `judged_by` of any other lesson of a reflection.
pub const FROM_WORK: &str = "a reflection on the agent's work";
/// `judged_by` of a user's own instruction.
pub const FROM_USER: &str = "the user";
/// `judged_by` of an episode's lesson about an error that its agent has not caused.
pub const FROM_EARLIER_ERROR: &str = "the error also occurred without the agent's changes";
/// `judged_by` of an episode's lesson about an error that was never resolved.
pub const FROM_RECURRING_ERROR: &str = "the agent, about an error that recurred";
/// `judged_by` of an episode's lesson about an error that its agent has resolved.
pub const FROM_LATER_STEP: &str = "a later step got past the error";
/// `judged_by` or `induced_by` of a copy with which a person has gone back to an earlier version.
pub const RESTORED: &str = "restored";
/// In place of an agent, this marks the evidence of a public copy that names its original's writer.
pub const SHARED: &str = "shared";

/// All of the above. Redaction leaves them alone, because they say nothing about a run.
pub const FIXED: [&str; 11] = [
    FROM_CORRECTION,
    FROM_PAST_CASES,
    FROM_CONVERSATION,
    FROM_VERDICT,
    FROM_WORK,
    FROM_USER,
    FROM_EARLIER_ERROR,
    FROM_RECURRING_ERROR,
    FROM_LATER_STEP,
    RESTORED,
    SHARED,
];
