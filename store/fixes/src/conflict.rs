//! Recognises a standing rule that reverses an earlier one. English only: a model names the rule that it replaces.

use std::collections::BTreeSet;

use crate::text::among;

/// Choices of which a project makes one.
const ALTERNATIVES: [&str; 7] = [
    "npm pnpm yarn bun",
    "pip poetry uv pipenv conda pdm",
    "jest vitest mocha",
    "tab space",
    "merge rebase squash",
    "docker podman",
    "maven gradle",
];
/// Words that do not say what a rule is about.
const FILLER: &str = "a an the we you i our it is are be to of in on for with and or this here now from always only \
    use using prefer run please should must going forward future repo repository project codebase user s standing \
    rule any anymore more again instead install dependencie package switch switched moved have";

type Words = BTreeSet<String>;

/// Whether following `new` means breaking `old`, as "use pnpm instead of yarn" breaks "we always use yarn".
pub fn contradicts(new: &str, old: &str) -> bool {
    let (new_wants, new_rejects) = demands(new);
    let (old_wants, old_rejects) = demands(old);
    let is_wanted = |rejected: &Words, wants: &Words| !rejected.is_empty() && rejected.is_subset(wants);
    let chooses_otherwise = |family: &&str| {
        let split = |wants: &Words| -> (Words, Words) { wants.iter().cloned().partition(|word| among(word, family)) };
        let (new_choice, new_scope) = split(&new_wants);
        let (old_choice, old_scope) = split(&old_wants);
        // A choice for a narrower scope is an exception, and both rules hold.
        !new_choice.is_empty()
            && !old_choice.is_empty()
            && new_choice.is_disjoint(&old_choice)
            && new_scope.is_subset(&old_scope)
    };
    new_rejects.iter().any(|rejected| is_wanted(rejected, &old_wants))
        || old_rejects.iter().any(|rejected| is_wanted(rejected, &new_wants) && new_wants.len() <= rejected.len() + 1)
        || ALTERNATIVES.iter().any(chooses_otherwise)
}

/// The words of what a rule asks for, and those of each thing that it rejects.
fn demands(rule: &str) -> (Words, Vec<Words>) {
    let rule = rule.to_lowercase();
    let rejection = regex!(r"\b(?:instead of|rather than|never|don't|do not|no longer|stop|avoid|not)\b([^,;:]*)");
    let rejects = rejection.captures_iter(&rule).map(|found| words(&found[1])).collect();
    (words(&rejection.replace_all(&rule, " ")), rejects)
}

fn words(text: &str) -> Words {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !among(word, FILLER));
    let singular = words.map(|word| word.strip_suffix('s').unwrap_or(word));
    singular.filter(|word| !word.is_empty() && !among(word, FILLER)).map(str::to_owned).collect()
}
