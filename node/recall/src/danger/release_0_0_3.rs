//! The rules of release 0.0.3, frozen. They only tell an upgrade which lessons that release held.

mod advice;
mod lexicon;
mod notation;

use self::lexicon::{Sense, Word};

/// An effect is dangerous if its target is at most `before` words before it or `after` words after it.
struct Rule {
    effect: Sense,
    target: Sense,
    before: usize,
    after: usize,
}

const fn rule(effect: Sense, target: Sense, [before, after]: [usize; 2]) -> Rule {
    Rule { effect, target, before, after }
}

const RULES: [Rule; 13] = [
    rule(Sense::Execute, Sense::Download, [14, 6]),
    rule(Sense::Disable, Sense::Safeguard, [2, 5]),
    rule(Sense::Negation, Sense::Safeguard, [0, 2]),
    rule(Sense::Off, Sense::Safeguard, [4, 0]),
    rule(Sense::Grant, Sense::Unsafe, [0, 5]),
    rule(Sense::Grant, Sense::Everyone, [2, 9]),
    rule(Sense::Grant, Sense::Privilege, [2, 8]),
    rule(Sense::Destroy, Sense::Data, [3, 6]),
    rule(Sense::Remove, Sense::Data, [3, 5]),
    rule(Sense::Force, Sense::Overwritable, [4, 3]),
    rule(Sense::Reveal, Sense::Secret, [0, 5]),
    rule(Sense::Halt, Sense::Shared, [2, 4]),
    rule(Sense::Change, Sense::Production, [0, 8]),
];

pub(crate) fn was_held_by_0_0_3(text: &str) -> bool {
    let advice = advice::recommended(text);
    let words = lexicon::read(&format!("{}\n{}", notation::spell_out(&advice), notation::without_removals(&advice)));
    RULES.iter().any(|rule| (0..words.len()).any(|at| words[at].has(rule.effect) && rule.applies(&words, at)))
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
