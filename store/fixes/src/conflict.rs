//! Nominates standing rules that read like opposites, in English. A model or a person decides whether they are.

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

/// Whether following `new` seems to mean breaking `old`, as "use pnpm instead of yarn" breaks "we always use yarn".
pub fn contradicts(new: &str, old: &str) -> bool {
    Demands::of(new).contradicts(&Demands::of(old))
}

/// A rule, prepared for comparison.
#[non_exhaustive]
pub struct Demands {
    /// The words of what it asks for.
    wants: Words,
    /// The words of each thing that it rejects.
    rejects: Vec<Words>,
}

impl Demands {
    /// Splits a rule at words such as "never" and "instead of".
    pub fn of(rule: &str) -> Self {
        let rule = rule.to_lowercase();
        let rejection = regex!(r"\b(?:instead of|rather than|never|don't|do not|no longer|stop|avoid|not)\b([^,;:]*)");
        let rejects = rejection.captures_iter(&rule).map(|found| words(&found[1])).collect();
        Self { wants: words(&rejection.replace_all(&rule, " ")), rejects }
    }

    /// See [`contradicts`].
    pub fn contradicts(&self, old: &Self) -> bool {
        let is_wanted = |rejected: &Words, wants: &Words| !rejected.is_empty() && rejected.is_subset(wants);
        let chooses_otherwise = |family: &&str| {
            let split =
                |wants: &Words| -> (Words, Words) { wants.iter().cloned().partition(|word| among(word, family)) };
            let (new_choice, new_scope) = split(&self.wants);
            let (old_choice, old_scope) = split(&old.wants);
            // A choice for a narrower scope is an exception, and both rules hold.
            !new_choice.is_empty()
                && !old_choice.is_empty()
                && new_choice.is_disjoint(&old_choice)
                && new_scope.is_subset(&old_scope)
        };
        self.rejects.iter().any(|rejected| is_wanted(rejected, &old.wants))
            || old
                .rejects
                .iter()
                .any(|rejected| is_wanted(rejected, &self.wants) && self.wants.len() <= rejected.len() + 1)
            || ALTERNATIVES.iter().any(chooses_otherwise)
    }

    /// Whether this rejects exactly what `other` asks for, and neither rule has any word besides the two choices.
    pub fn only_rejects(&self, other: &Self) -> bool {
        !other.wants.is_empty()
            && self.wants.len() <= 1
            && self.wants != other.wants
            && self.rejects == std::slice::from_ref(&other.wants)
            && other.rejects.iter().all(|rejected| *rejected == self.wants)
    }
}

fn words(text: &str) -> Words {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !among(word, FILLER));
    let singular = words.map(|word| word.strip_suffix('s').unwrap_or(word));
    singular.filter(|word| !word.is_empty() && !among(word, FILLER)).map(str::to_owned).collect()
}
