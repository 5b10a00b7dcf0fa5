//! The reasons with which this node withdraws a lesson by itself.

use folklore_protocol::{Claim, rulebook::Loss};

// These prefixes are stored in signed records and distinguish a retraction from a person's withdrawal. Never edit them.
pub const RETRACTED_SINGLE: &str = "Its run was held to be a ";
pub const RETRACTED_CONTRAST: &str = "One of its runs was held to be a ";
pub const CORRECTED: &str = "Its run was corrected later.";
pub const RETIRED: &str = "Later runs contradict it.";
pub const UNDONE: &str = "Its import was undone.";
pub const OUTDATED: &str = "The note that it was imported from no longer says so.";
/// Accompanies a rollback's revision, for a version that no single copy replaces.
pub const WENT_BACK: &str = "A person went back to before it.";
const RELEARNED: &str = "The rule is learned again from the other runs.";
/// Begin the reasons with which release 0.1.7 repaired a rule's state. Its records stay in every bank.
const REPAIRS: [&str; 3] = [
    "It was built on a version that a person had removed.",
    "A person had removed the rule that it was put back for.",
    "It was already replaced.",
];

/// Accompanies the revision of a loss.
pub fn reason_for(loss: Loss) -> String {
    match loss {
        Loss::Undone => format!("{UNDONE} {RELEARNED}"),
        Loss::Erased => format!("One of its runs was erased. {RELEARNED}"),
    }
}

/// Whether grades led to a withdrawal, and no person's command.
pub fn follows_from_grades(reason: &str) -> bool {
    [RETRACTED_SINGLE, RETRACTED_CONTRAST, CORRECTED, RETIRED].iter().any(|prefix| reason.starts_with(prefix))
}

/// Whether a lesson that was withdrawn for this reason may be learned again.
pub fn is_retraction(reason: &str) -> bool {
    follows_from_grades(reason)
        || [UNDONE, OUTDATED].iter().chain(&REPAIRS).any(|prefix| reason.starts_with(prefix))
        || reason.ends_with(RELEARNED)
}

/// Whether a person has withdrawn a lesson for its advice. An erasure request may come from an erased run.
pub fn is_removal(claim: &Claim) -> bool {
    let Claim::Withdrawn { lesson_id, reason } = claim else { return false };
    let is_other_kind = claim.successor().is_some() || claim.is_erasure() || *claim == Claim::ending(*lesson_id);
    !is_other_kind && !is_retraction(reason) && reason != WENT_BACK
}
