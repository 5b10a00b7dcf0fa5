//! The reasons with which this node withdraws a lesson by itself.

// These prefixes are stored in signed records and distinguish a retraction from a person's withdrawal. Never edit them.
pub(crate) const RETRACTED_SINGLE: &str = "Its run was held to be a ";
pub(crate) const RETRACTED_CONTRAST: &str = "One of its runs was held to be a ";
pub(crate) const CORRECTED: &str = "Its run was corrected later.";
pub(crate) const RETIRED: &str = "Later runs contradict it.";
pub(crate) const UNDONE: &str = "Its import was undone.";
pub(crate) const BUILT_ON_REMOVED: &str = "It was built on a version that a person had removed.";
pub(crate) const OUTDATED: &str = "The note that it was imported from no longer says so.";

/// Whether grades led to a withdrawal, and no person's command.
pub(crate) fn follows_from_grades(reason: &str) -> bool {
    [RETRACTED_SINGLE, RETRACTED_CONTRAST, CORRECTED, RETIRED].iter().any(|prefix| reason.starts_with(prefix))
}

pub(crate) fn is_retraction(reason: &str) -> bool {
    follows_from_grades(reason) || [UNDONE, OUTDATED, BUILT_ON_REMOVED].iter().any(|prefix| reason.starts_with(prefix))
}
