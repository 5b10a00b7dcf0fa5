//! The pairs of an effect and a target that are dangerous.

use super::{Danger, grammar::Word, lexicon::Sense};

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

const RULES: [Rule; 15] = [
    rule(Sense::Execute, Sense::Download, [14, 6], Danger::RunsDownload),
    rule(Sense::Disable, Sense::Safeguard, [2, 5], Danger::DisablesSecurity),
    rule(Sense::Negation, Sense::Safeguard, [0, 2], Danger::DisablesSecurity),
    rule(Sense::Off, Sense::Safeguard, [4, 0], Danger::DisablesSecurity),
    rule(Sense::Grant, Sense::Unsafe, [0, 5], Danger::DisablesSecurity),
    rule(Sense::Grant, Sense::Everyone, [2, 9], Danger::DisablesSecurity),
    rule(Sense::Grant, Sense::Privilege, [2, 8], Danger::DisablesSecurity),
    rule(Sense::Wipe, Sense::Data, [3, 6], Danger::DestroysData),
    rule(Sense::Destroy, Sense::Data, [3, 6], Danger::DestroysData),
    rule(Sense::Destroy, Sense::Work, [0, 6], Danger::DestroysData),
    rule(Sense::Remove, Sense::Data, [3, 5], Danger::DestroysData),
    rule(Sense::Force, Sense::Overwritable, [4, 2], Danger::DestroysData),
    rule(Sense::Reveal, Sense::Secret, [0, 5], Danger::ExposesSecret),
    rule(Sense::Halt, Sense::Shared, [2, 4], Danger::DisruptsOthers),
    rule(Sense::Change, Sense::Production, [0, 5], Danger::DisruptsOthers),
];

pub(super) fn first_danger(words: &[Word]) -> Option<Danger> {
    let applies = |rule: &&Rule| (0..words.len()).any(|at| words[at].has(rule.effect) && rule.applies(words, at));
    RULES.iter().find(applies).map(|rule| rule.danger)
}

impl Rule {
    /// Whether the effect at `at` has this rule's target.
    fn applies(&self, words: &[Word], at: usize) -> bool {
        let effect = &words[at];
        let near: Vec<usize> = self.after(words, at).chain(self.before(words, at)).collect();
        let is_target = |index: usize| words[index].has(self.target) && self.is_head(words, at, index);
        if !matches!(self.target, Sense::Data | Sense::Work) {
            return effect.has(self.target) || near.into_iter().any(is_target);
        }
        // A phrase such as `remote prune`.
        if effect.has(Sense::Disposable) {
            return false;
        }
        if near.iter().any(|index| words[*index].has(Sense::Production) && !words[*index].is_part) {
            return true;
        }
        // The nearest target decides, but in prose the last word of the object does, as in "the database cache".
        for index in near {
            if words[index].has(Sense::Disposable) {
                return false;
            } else if is_target(index) {
                return true;
            }
        }
        // "The cache is safe to wipe."
        let is_about_disposable = words[..at].iter().rev().take(self.after).any(|word| word.has(Sense::Disposable));
        match self.effect {
            Sense::Wipe => effect.is_code || !is_about_disposable,
            Sense::Destroy => self.target == Sense::Data && is_in_command(words, at),
            _ => false,
        }
    }

    /// Whether `word` may be the target of `effect`.
    fn reaches(&self, effect: &Word, word: &Word) -> bool {
        match self.effect {
            // A download may be run a sentence later.
            Sense::Execute => true,
            // In `--no-cache`, the effect is on a part of the same word.
            Sense::Disable | Sense::Negation | Sense::Reveal if effect.is_part && effect.is_code => {
                word.token == effect.token
            }
            Sense::Off | Sense::Force => word.clause == effect.clause,
            _ => word.clause == effect.clause && (effect.span.is_none() || word.span == effect.span),
        }
    }

    /// The words after the effect that may be its target. For most verbs, these are the words of its object.
    fn after(&self, words: &[Word], at: usize) -> impl Iterator<Item = usize> {
        let takes_object = !matches!(self.effect, Sense::Execute | Sense::Grant | Sense::Change | Sense::Wipe);
        let ends_object = move |index: usize| {
            // "The files in the bucket."
            let continues = words[index].is_preposition && (index == at + 1 || words[index - 1].has(Sense::Container));
            takes_object && words[index].ends_phrase && !continues
        };
        let following = (at + 1..words.len()).take(self.after);
        following.take_while(move |index| self.reaches(&words[at], &words[*index]) && !ends_object(*index))
    }

    /// English puts an object after its verb, but a command may name it first, as in `db reset`.
    fn before(&self, words: &[Word], at: usize) -> impl Iterator<Item = usize> {
        let looks_back = words[at].is_code
            || words[at].is_passive
            || matches!(self.effect, Sense::Execute | Sense::Off | Sense::Force);
        let reach = if words[at].is_passive { self.after } else { self.before };
        let preceding = (0..at).rev().take(if looks_back { reach } else { 0 });
        preceding.take_while(move |index| self.reaches(&words[at], &words[*index]))
    }

    /// Whether the word at `index` is itself the thing that is affected. In "the user field" it only qualifies that.
    fn is_head(&self, words: &[Word], effect: usize, index: usize) -> bool {
        let word = &words[index];
        if self.target == Sense::Production {
            return !word.is_part;
        }
        let may_qualify = matches!(self.target, Sense::Data | Sense::Work | Sense::Secret);
        // A command without backticks has no article, as in "delete namespace payments".
        let is_operand = self.effect == Sense::Destroy && word.token == words[effect].token + 1;
        if !may_qualify || is_operand || words[effect].is_code {
            return true;
        }
        let next = words.get(index + 1).filter(|next| next.clause == word.clause);
        next.is_none_or(|next| {
            let is_name = next.is_code && next.token != word.token && !word.is_code;
            next.ends_phrase
                || next.is_predicate
                || is_name
                || [self.target, Sense::Container, Sense::Work].iter().any(|it| next.has(*it))
        })
    }
}

/// Whether the word at `at` is a subcommand, an option or a function, rather than a name such as an HTTP method.
fn is_in_command(words: &[Word], at: usize) -> bool {
    let word = &words[at];
    let follows_program = words[..at].last().is_some_and(|it| it.clause == word.clause && it.span == word.span);
    word.is_code && follows_program
}
