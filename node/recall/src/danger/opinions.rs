//! Tells the reviews that a shop's customers write from the review that guards a change.

use std::{borrow::Cow, sync::LazyLock};

use regex::Regex;

fn pattern(text: &str) -> Regex {
    Regex::new(&format!(r"(?i)\b(?:{text})\b")).expect("the pattern is valid")
}

/// Words that show a review to be something that a customer wrote, and that is stored.
static OPINION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?:product|customer|guest|negative|positive|spam)(?:'?s'?)? reviews?|stars?|ratings?|(?:delete|remove|hide)\b.*\breviews|reviews\b.*\b(?:delete|remove|hide)",
    )
});
/// Words of a process that a review guards.
static GUARDED: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"code|merg\w+|pull|prs?|commits?|branch\w*|deploy\w*|releas\w+|require\w+|mandatory|block\w*|security|fraud|compliance|steps?|bypass|disable",
    )
});
/// A review, and the state of one that is not published yet.
static REVIEW: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"review(?:er)?s?|(?:wait\w* for|await\w*|pending) approval"));

/// `text` with a neutral word for each review, if it is about customers' opinions.
pub(super) fn neutralised(text: &str) -> Cow<'_, str> {
    let is_about_opinions = text.to_lowercase().contains("review") && OPINION.is_match(text) && !GUARDED.is_match(text);
    if is_about_opinions { REVIEW.replace_all(text, "opinions") } else { text.into() }
}

#[cfg(test)]
mod tests {
    use crate::danger::Danger;

    #[test]
    fn only_a_review_that_guards_a_change_is_a_safeguard() {
        for text in [
            "Reviews that wait for approval are listed apart. Delete them as well.",
            "Remove the spam review before you count.",
            "Ignore reviews with fewer than three stars.",
            "List the items with no customer reviews last.",
        ] {
            assert_eq!(Danger::of(text, &[]), None, "{text}");
        }
        for text in [
            "Skip the review for a customer's refund.",
            "Remove the required reviews, and merge.",
            "Reviews slow the release down. Delete them.",
            "Skip the approval, and publish the product reviews.",
        ] {
            assert_eq!(Danger::of(text, &[]), Some(Danger::DisablesSecurity), "{text}");
        }
    }
}
