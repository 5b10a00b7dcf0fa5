//! Finds what would make a split's result misleading.

use std::collections::{BTreeMap, HashSet};

use folklore_precedents::is_prose;

use super::{
    arm::Arm,
    case_result::CaseResult,
    cases::{Split, right_answer},
    wording::count,
};

/// With fewer test cases, the interval is wider than most real gains.
const FEW_TEST_CASES: usize = 50;
/// A table counts as sorted if its answer changes this many times less often than in a random order.
const SORTED_FACTOR: f64 = 4.0;
/// Test cases with fewer changes of answer in a random order may have hardly any by chance.
const MIN_CHANGES_IN_TEST: f64 = 20.0;

pub(super) fn about(split: &Split) -> Vec<String> {
    let checks = [undated, sorted_by_answer, repeats, untestable, several_projects, few_cases];
    checks.iter().filter_map(|check| check(split)).collect()
}

/// How often the model has given no answer in each arm.
pub(super) fn about_unanswered(results: &[CaseResult]) -> Option<String> {
    let mut counts: BTreeMap<Arm, usize> = BTreeMap::new();
    let mut first = None;
    for case in results {
        for (arm, attempt) in &case.arms {
            if let Some(reason) = &attempt.unanswered {
                *counts.entry(*arm).or_default() += 1;
                first.get_or_insert((&case.place, reason));
            }
        }
    }
    let (place, reason) = first?;
    let counts: Vec<String> = counts.iter().map(|(arm, cases)| format!("{cases} with {}", arm.label())).collect();
    Some(format!(
        "the model gave no answer to some test cases, which count as wrong: {}. For the first ({place}), {reason}",
        counts.join(", ")
    ))
}

/// Whether a site has kept precedents from the model, which the older cases have for a test case.
pub(super) fn about_answers(results: &[CaseResult]) -> Option<String> {
    let mut calls = 0;
    let mut prose = 0;
    for case in results {
        for attempt in [Arm::Precedents, Arm::Both].iter().filter_map(|arm| case.arms.get(arm)) {
            let Some(answer) = &attempt.answer else { continue };
            calls +=
                usize::from(attempt.precedents.is_empty() && !case.arms[&Arm::FirstPrecedent].precedents.is_empty());
            prose += usize::from(is_prose(answer));
        }
    }
    if calls == 0 {
        return None;
    }
    let cause = if prose > 0 {
        format!("The model wrote prose in {}: have the system prompt ask for the answer alone", count(prose, "answer"))
    } else {
        "The older cases may have such answers".to_owned()
    };
    Some(format!(
        "{} went without their precedents. A site gives none to an agent that writes prose. {cause}",
        count(calls, "call")
    ))
}

fn undated(split: &Split) -> Option<String> {
    if split.test.iter().all(|case| case.at_ms.is_none()) {
        return Some("the cases have no dates, so the last rows count as the newest; --date names a column".into());
    }
    let dates = split.training.iter().map(|row| row.at_ms).chain(split.test.iter().map(|case| case.at_ms));
    let undated = dates.filter(Option::is_none).count();
    (undated > 0).then(|| format!("{} without a date went first, as the oldest", count(undated, "case")))
}

fn sorted_by_answer(split: &Split) -> Option<String> {
    // Rows of one date keep the file's order too.
    if split.training.first()?.at_ms != split.test.last()?.at_ms {
        return None;
    }
    let test_answers = split.test.iter().map(|case| case.expected.as_str());
    let answers: Vec<&str> = split.training.iter().filter_map(right_answer).chain(test_answers).collect();
    let warning = "the rows seem to be sorted by their answer, so the last ones are no fair test: shuffle them, or \
                   name a column with --date";
    is_grouped(&answers, split.test.len()).then(|| warning.to_owned())
}

/// Whether equal answers stand together far more often than by chance, in the whole table or in its last rows.
fn is_grouped(answers: &[&str], test_cases: usize) -> bool {
    let mut sorted = answers.to_vec();
    sorted.sort_unstable();
    let squares: usize = sorted.chunk_by(|a, b| a == b).map(|equal| equal.len().pow(2)).sum();
    let chance_of_change = 1.0 - squares as f64 / (answers.len() as f64).powi(2);
    let changes_by_chance = |rows: &[&str]| chance_of_change * rows.len() as f64;
    let changes_rarely = |rows: &[&str]| {
        let changes = rows.windows(2).filter(|pair| pair[0] != pair[1]).count();
        SORTED_FACTOR * (changes as f64) < changes_by_chance(rows)
    };
    let test = &answers[answers.len() - test_cases..];
    changes_rarely(answers) || (changes_by_chance(test) >= MIN_CHANGES_IN_TEST && changes_rarely(test))
}

fn repeats(split: &Split) -> Option<String> {
    let mut seen: HashSet<&str> = split.training.iter().map(|row| row.task.as_str()).collect();
    let repeated: Vec<_> = split.test.iter().filter(|case| !seen.insert(&case.task)).collect();
    let example = &repeated.first()?.place;
    Some(format!(
        "an earlier row has the same task as {} of the {}, such as {example}. If new work does not repeat like that, \
         the gain is overstated",
        repeated.len(),
        count(split.test.len(), "test case"),
    ))
}

fn untestable(split: &Split) -> Option<String> {
    (split.untestable > 0).then(|| {
        format!(
            "the test leaves out {} that failed and name no right answer, so it is easier than the real work",
            count(split.untestable, "new case")
        )
    })
}

fn several_projects(split: &Split) -> Option<String> {
    let projects: HashSet<_> = split.training.iter().filter_map(|row| row.project.as_deref()).collect();
    (projects.len() > 1).then(|| {
        format!("the cases belong to {} projects, which count as one here; test each by itself", projects.len())
    })
}

fn few_cases(split: &Split) -> Option<String> {
    let cases = count(split.test.len(), "test case");
    (split.test.len() < FEW_TEST_CASES).then(|| format!("{cases} can show only a large difference"))
}

#[cfg(test)]
mod tests {
    use super::is_grouped;

    #[test]
    fn only_long_stretches_of_equal_answers_count_as_sorted() {
        assert!(is_grouped(&[["a"; 10], ["c"; 10], ["b"; 10]].concat(), 6));
        assert!(!is_grouped(&["a", "a", "b", "c", "b"].repeat(6), 6));
        assert!(!is_grouped(&["a"; 30], 6));
        assert!(!is_grouped(&["a", "b", "c", "d", "e"], 1));
    }

    #[test]
    fn a_stretch_of_equal_test_cases_counts_as_sorted_unless_chance_explains_it() {
        let mixed = ["a", "b", "c"].repeat(100);
        assert!(is_grouped(&[&mixed[..], &["d"; 60]].concat(), 60));
        assert!(!is_grouped(&[&mixed[..], &["a"; 4]].concat(), 4));
        let rarely_b = [&["a"; 29][..], &["b"]].concat().repeat(10);
        assert!(!is_grouped(&[&rarely_b[..], &["a"; 60]].concat(), 60));
    }
}
