//! Finds the words that belong to an agent's environment, because unlike tasks share them.
//!
//! One customer may bring many tasks too. So a word also needs the writer's clearance, and must not stand where a
//! customer's detail would.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::LazyLock,
};

use folklore_store::run::Step;
use regex::Regex;

use super::run_words::key_of;
use crate::privacy::sanitize::{
    codes::RECORDS,
    fields::{CONTACTS, IDS},
    lexicon::{Lexicon, WordClass},
    sentence::{PERSONS, tokens},
    sources::{Sources, plain},
    words::{among, pieces, segments},
};

const MIN_TASKS: usize = 3;
/// A value with more digits may be an account's number, whatever its field is called.
const MAX_DIGITS: usize = 3;
/// Beside people and their records, these have values that are one customer's.
const OWNERS: &str = "account acct org organization organisation company workspace household iban policy contract \
    subscription wallet login handle username author assignee";

/// Each set holds [keys](key_of).
#[derive(Default)]
pub(super) struct SharedWords {
    /// Channels, tables and parts of paths, which results have shown and calls have used.
    pub addresses: HashSet<String>,
    /// Words that some record has in a name, and that the runs also write in lower case.
    pub common: HashSet<String>,
}

impl SharedWords {
    /// Judges only the words of `lesson`.
    pub fn of(sources: &Sources, lesson: &str) -> Self {
        let judgement = &sources.judgement;
        let named: HashSet<String> = judgement.names().flat_map(segments).map(key_of).collect();
        let words = tokens(lesson).chain(segments(lesson)).filter(|word| judgement.clears(word));
        let cleared: HashSet<String> = words.map(key_of).filter(|key| !named.contains(key)).collect();
        if !sources.allows_shared_words || cleared.is_empty() || sources.tasks.len() < MIN_TASKS {
            return Self::default();
        }
        let mut uses: HashMap<String, Uses> = cleared.into_iter().map(|key| (key, Uses::default())).collect();
        for (task, steps) in sources.runs() {
            note_run(&mut uses, task, steps);
        }
        let mut lexicon = Lexicon::default();
        let mut shared = Self::default();
        for (key, uses) in uses {
            let digits = key.chars().filter(|c| c.is_numeric()).count();
            let is_possible = uses.is_in_result && !uses.may_be_customers && digits <= MAX_DIGITS;
            if is_possible && uses.in_calls.len() >= MIN_TASKS {
                shared.addresses.insert(key.clone());
            }
            if digits == 0 && uses.in_prose.len() >= MIN_TASKS && lexicon.class(&key) != WordClass::Name {
                shared.common.insert(key);
            }
        }
        shared
    }
}

/// How the runs use one word. A task counts by its letters, so that tasks which differ only in numbers are one.
#[derive(Default)]
struct Uses {
    /// The tasks whose calls have it as the value of an argument, or in a path.
    in_calls: BTreeSet<String>,
    /// The tasks whose runs have it in lower case between other words.
    in_prose: BTreeSet<String>,
    is_in_result: bool,
    /// A user has said it, or it has stood for a person, an account or a record.
    may_be_customers: bool,
}

fn note_run(uses: &mut HashMap<String, Uses>, task: &str, steps: &[Step]) {
    let letters: String = task.chars().filter(|c| c.is_alphabetic()).collect();
    let mut note = |word: &str, change: &dyn Fn(&mut Uses)| {
        if let Some(uses) = uses.get_mut(&key_of(word)) {
            change(uses);
        }
    };
    let replies = steps.iter().filter(|step| !step.is_call()).map(|step| step.observation.as_str());
    for message in replies.chain([task]) {
        tokens(message).chain(segments(message)).for_each(|word| note(word, &|it| it.may_be_customers = true));
    }
    for text in steps.iter().map(|step| plain(&step.observation)).chain([task.to_owned()]) {
        for word in text.split(' ').filter(|word| word.trim_end_matches(['.', ',']).chars().all(char::is_lowercase)) {
            note(word, &|it| it.in_prose.extend([letters.clone()]));
        }
    }
    for call in steps.iter().filter(|step| step.is_call()) {
        let result = plain(&call.observation);
        tokens(&result).chain(segments(&result)).for_each(|word| note(word, &|it| it.is_in_result = true));
        for (_, value) in labelled_values(&result).filter(|(label, _)| names_customer(label)) {
            note(value, &|it| it.may_be_customers = true);
        }
        let tool = call.action.split([' ', '(']).next().unwrap_or_default();
        for (label, value) in labelled_values(&plain(&call.action)) {
            // A bare id is that of whatever its tool handles.
            let label =
                if pieces(label).all(|word| among(word, IDS) || among(word, "name key")) { tool } else { label };
            if names_customer(label) {
                note(value, &|it| it.may_be_customers = true);
            } else {
                note(value, &|it| it.in_calls.extend([letters.clone()]));
            }
        }
    }
}

/// Each value of a field with the field's name, and each part of a path with the part before it.
fn labelled_values(text: &str) -> impl Iterator<Item = (&str, &str)> {
    static FIELD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?:(\w+)["']? ?[:=] ?\[?["']?[#@]?|\b((?i:from|join|into|update)) )([\w.-]+)"#)
            .expect("the pattern is valid")
    });
    let fields =
        FIELD.captures_iter(text).filter_map(|it| Some((it.get(1).or(it.get(2))?.as_str(), it.get(3)?.as_str())));
    let paths = text.split(['"', '\'', ' ', '?', '\n']).filter(|word| word.contains('/'));
    fields.chain(paths.flat_map(|path| path.split('/').zip(path.split('/').skip(1))))
}

fn names_customer(label: &str) -> bool {
    let lists = [PERSONS, RECORDS, CONTACTS, OWNERS];
    pieces(label).any(|word| lists.iter().any(|list| among(word, list) || among(word.trim_end_matches('s'), list)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::privacy::sanitize::WordJudgement;

    const TASKS: [&str; 3] = ["Report the tide.", "Announce the storm.", "Say that fuel has come."];

    /// What runs share that each look something up, and then make one call.
    fn shared(tasks: &[&str], result: &str, call: &str, cleared: &str) -> SharedWords {
        let mut sources = Sources { allows_shared_words: true, ..Sources::default() };
        sources.judgement = WordJudgement::new(&[""; 0], &[cleared]);
        let step =
            |action: &str, result: &str| Step { action: action.into(), observation: result.into(), ..Step::default() };
        for task in tasks {
            sources.add_run(task, [step("look_up {}", result), step(call, "ok")]);
        }
        SharedWords::of(&sources, "Use `yardnews`, `ss_fleet`, 4471882 and jelly.")
    }

    #[test]
    fn a_channel_or_a_path_that_unlike_tasks_use_is_the_environments() {
        let channel = shared(&TASKS, r#"[{"id": "yardnews"}]"#, r#"post {"channel": "yardnews"}"#, "yardnews");
        assert_eq!(channel.addresses, HashSet::from(["yardnews".to_owned()]));
        let sheet = shared(&TASKS, r#"[{"id": "ss_fleet"}]"#, r#"get {"url": "/sheets/ss_fleet/values"}"#, "ss_fleet");
        assert!(sheet.addresses.contains("ssfleet"));
    }

    #[test]
    fn what_may_be_one_customers_is_not() {
        let listed = r#"[{"id": "yardnews"}, {"id": "4471882"}]"#;
        let post = r#"post {"channel": "yardnews"}"#;
        for (tasks, result, call, cleared) in [
            (&TASKS[..], listed, r#"post {"channel": "4471882"}"#, "4471882"),
            (&TASKS, listed, r#"pay {"account": "yardnews"}"#, "yardnews"),
            (&TASKS, listed, r#"get_customer {"id": "yardnews"}"#, "yardnews"),
            (&TASKS, listed, r#"get {"url": "/users/yardnews/orders"}"#, "yardnews"),
            (&TASKS, r#"{"customer_id": "yardnews"}"#, post, "yardnews"),
            (&TASKS, "[]", post, "yardnews"),
            (&TASKS, listed, post, "another"),
            (&["Post 1.", "Post 2.", "Post 3."], listed, post, "yardnews"),
            (&["I am yardnews.", TASKS[1], TASKS[2]], listed, post, "yardnews"),
        ] {
            assert!(shared(tasks, result, call, cleared).addresses.is_empty(), "{tasks:?} {result} {call}");
        }
    }

    #[test]
    fn a_word_that_many_runs_write_in_lower_case_is_common() {
        assert!(shared(&TASKS, "These are jelly cups.", "recall {}", "jelly cups").common.contains("jelly"));
        assert!(shared(&TASKS, "Ask Jelly first.", "recall {}", "jelly cups").common.is_empty());
    }
}
