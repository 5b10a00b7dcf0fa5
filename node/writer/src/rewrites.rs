//! Compares a rule's new text with its earlier versions.

use std::{collections::BTreeSet, sync::LazyLock};

use regex::Regex;

/// The words and signs of a rule, without its counts of runs.
fn words(text: &str) -> Vec<String> {
    static COUNT: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\((\d+ of )?\d+ runs?\)").expect("the pattern is valid"));
    let text = COUNT.replace_all(text, "");
    let words = text.split_whitespace().map(|word| word.trim_end_matches(['.', ',', ';', ':']));
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Whether two texts differ in nothing but their counts and their layout.
pub(crate) fn is_same_rule(one: &str, other: &str) -> bool {
    words(one) == words(other)
}

/// Whether `new` undoes all that `current` has changed in `former`.
pub(crate) fn goes_back(former: &str, current: &str, new: &str) -> bool {
    if is_same_rule(former, new) {
        return !is_same_rule(former, current);
    }
    let [former, current, new] = [former, current, new].map(|text| BTreeSet::from_iter(words(text)));
    let removed = &former - &current;
    let added = &current - &former;
    !removed.is_empty() && !added.is_empty() && removed.is_subset(&new) && added.is_disjoint(&new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_counts_and_layout_leave_a_rule_the_same() {
        assert!(is_same_rule("Over 50: repair (1 run).", "Over 50:\nrepair (12 runs)."));
        assert!(is_same_rule("Over 50: repair (1 run).", "Over 50: repair."));
        assert!(is_same_rule("Over 50: repair (3 of 4 runs).", "Over 50: repair (5 runs)."));
        assert!(!is_same_rule("Age > 50: repair.", "Age < 50: repair."));
        assert!(!is_same_rule("Stop after 2 runs.", "Stop after 3 runs."));
    }

    #[test]
    fn a_rewrite_goes_back_only_if_it_undoes_the_other_change() {
        let after = |new| goes_back("Over 50: repair.", "Over 80: repair.", new);
        assert!(after("Over 50: repair (3 runs)."));
        assert!(after("Choose repair above 50."));
        assert!(!after("Over 60: repair."));
        assert!(!after("Over 80: repair. For kettles, over 50."));
    }
}
