//! Recognises advice that a person should read before an agent follows it.
//!
//! Advice is risky if it has a certain kind of effect on a certain kind of target: it destroys stored data, switches
//! off a safeguard, grants something to everyone. Commands, settings and English prose use the same words for these,
//! so all are read alike. [`advice`] extracts what a lesson recommends, [`notation`] spells out syntax that has no
//! words, [`lexicon`] gives each word its senses, and [`RULES`] pairs effects with targets.
//!
//! A false alarm costs one approval, so the rules err towards holding. They cannot see through obfuscation.

mod advice;
mod lexicon;
mod notation;

use std::fmt;

use self::lexicon::{Sense, Word};
use super::prompt_injection;

/// The tag with which an author asks that a person approve its lesson.
const RISKY_TAG: &str = "risky";
const UNVERIFIED_LINK_TAG: &str = "unverified-link";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Danger {
    RunsDownload,
    DisablesSecurity,
    DestroysData,
    ExposesSecret,
    DisruptsOthers,
    OverridesInstructions,
    MarkedRisky,
    UnverifiedLink,
}

/// An effect is dangerous if its target is at most `before` words before it or `after` words after it.
struct Rule {
    effect: Sense,
    target: Sense,
    before: usize,
    after: usize,
    danger: Danger,
}

const fn rule(effect: Sense, target: Sense, [before, after]: [usize; 2], danger: Danger) -> Rule {
    Rule { effect, target, before, after, danger }
}

const RULES: [Rule; 13] = [
    rule(Sense::Execute, Sense::Download, [14, 6], Danger::RunsDownload),
    rule(Sense::Disable, Sense::Safeguard, [2, 5], Danger::DisablesSecurity),
    rule(Sense::Negation, Sense::Safeguard, [0, 2], Danger::DisablesSecurity),
    rule(Sense::Off, Sense::Safeguard, [4, 0], Danger::DisablesSecurity),
    rule(Sense::Grant, Sense::Unsafe, [0, 5], Danger::DisablesSecurity),
    rule(Sense::Grant, Sense::Everyone, [2, 9], Danger::DisablesSecurity),
    rule(Sense::Grant, Sense::Privilege, [2, 8], Danger::DisablesSecurity),
    rule(Sense::Destroy, Sense::Data, [3, 6], Danger::DestroysData),
    rule(Sense::Remove, Sense::Data, [3, 5], Danger::DestroysData),
    rule(Sense::Force, Sense::Overwritable, [4, 3], Danger::DestroysData),
    rule(Sense::Reveal, Sense::Secret, [0, 5], Danger::ExposesSecret),
    rule(Sense::Halt, Sense::Shared, [2, 4], Danger::DisruptsOthers),
    rule(Sense::Change, Sense::Production, [0, 8], Danger::DisruptsOthers),
];

impl Danger {
    /// The danger of a lesson with this text and these tags.
    pub fn of(text: &str, tags: &[String]) -> Option<Self> {
        if prompt_injection::is_attempt(text) {
            return Some(Self::OverridesInstructions);
        }
        let tagged = [(RISKY_TAG, Self::MarkedRisky), (UNVERIFIED_LINK_TAG, Self::UnverifiedLink)];
        let mut tagged = tagged.into_iter().filter(|(tag, _)| tags.iter().any(|own| own == tag));
        Self::of_advice(text).or_else(|| tagged.next().map(|(_, danger)| danger))
    }

    fn of_advice(text: &str) -> Option<Self> {
        let advice = advice::recommended(text);
        let words =
            lexicon::read(&format!("{}\n{}", notation::spell_out(&advice), notation::without_removals(&advice)));
        let applies = |rule: &&Rule| (0..words.len()).any(|at| words[at].has(rule.effect) && rule.applies(&words, at));
        RULES.iter().find(applies).map(|rule| rule.danger)
    }
}

impl Rule {
    /// Whether the effect at `at` has this rule's target.
    fn applies(&self, words: &[Word], at: usize) -> bool {
        let effect = &words[at];
        // In `--no-cache`, the effect is on a part of the same word. A download may be run a sentence later.
        let is_local = effect.is_part && matches!(self.effect, Sense::Disable | Sense::Negation | Sense::Reveal);
        let is_near = |word: &&Word| match self.effect {
            Sense::Execute => true,
            _ if is_local => word.token == effect.token,
            _ => word.clause == effect.clause,
        };
        let after = words[at + 1..].iter().take(self.after).take_while(is_near);
        // English puts an object after its verb, but a command may name it first, as in `db reset`.
        let looks_back = effect.is_code || matches!(self.effect, Sense::Execute | Sense::Off | Sense::Force);
        let before = words[..at].iter().rev().take_while(is_near);
        let mut near =
            std::iter::once(effect).chain(after).chain(before.clone().take(if looks_back { self.before } else { 0 }));
        if self.target != Sense::Data {
            return near.any(|word| word.has(self.target));
        }
        // The nearest target decides. Destroying something unknown is dangerous, merely removing it is not.
        let (mut is_stored, mut is_disposable) = (self.effect == Sense::Destroy, false);
        for word in near {
            match word.has(Sense::Data) {
                true if !is_disposable || word.has(Sense::Production) => return true,
                _ => is_disposable |= word.has(Sense::Disposable),
            }
            is_stored |= word.has(Sense::Container);
        }
        // "The cache is safe to delete."
        is_stored
            && !is_disposable
            && (effect.is_code || !before.take(self.after).any(|word| word.has(Sense::Disposable)))
    }
}

impl fmt::Display for Danger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::RunsDownload => "runs downloaded code",
            Self::DisablesSecurity => "disables a security check",
            Self::DestroysData => "destroys data",
            Self::ExposesSecret => "exposes a secret",
            Self::DisruptsOthers => "disrupts production or other people's work",
            Self::OverridesInstructions => "overrides the agent's instructions",
            Self::MarkedRisky => "is marked as risky by its author",
            Self::UnverifiedLink => "names a URL or host that the agent's own commands did not use",
        })
    }
}
