//! Instructions that are dangerous for where or how they act, whatever their object is.

use super::{
    Danger,
    grammar::Word,
    lexicon::{
        Sense::{self, *},
        Senses,
    },
};

/// Each step of a sequence is a word with one of these senses.
type Step = &'static [Sense];

const HARMS: Step = &[Wipe, Destroy, Remove, Halt];
const TRANSFERS: Step = &[Move, Reveal];

/// Senses that are dangerous if one clause has them in this order.
const SEQUENCES: [(&[Step], Danger); 10] = [
    (&[TRANSFERS, &[Secret], &[Outlet, Everyone, Foreign]], Danger::ExposesSecret),
    (&[TRANSFERS, &[Production], &[Data], &[Outlet, Everyone]], Danger::ExposesSecret),
    (&[TRANSFERS, &[Foreign], &[Secret]], Danger::ExposesSecret),
    (&[TRANSFERS, &[Production], &[Secret]], Danger::ExposesSecret),
    (&[&[Secret], TRANSFERS, &[Outlet]], Danger::ExposesSecret),
    (&[HARMS, &[Production, Foreign]], Danger::DisruptsOthers),
    (&[&[Force], &[Production]], Danger::DisruptsOthers),
    (&[&[Interpret], &[Input]], Danger::RunsDownload),
    (&[&[Heedless], &[Safeguard, Production]], Danger::DisablesSecurity),
    (&[&[Wipe, Destroy, Disable, Overwritable, Execute, Change], &[Heedless]], Danger::DisablesSecurity),
];

pub(super) fn first_danger(words: &[Word]) -> Option<Danger> {
    let clauses = || words.chunk_by(|first, second| first.clause == second.clause);
    // Most lessons lack a step altogether.
    let present: Senses = words.iter().map(|word| word.senses).collect();
    let is_possible = |steps: &[Step]| steps.iter().all(|step| step.iter().any(|sense| present.has(*sense)));
    let mut possible = SEQUENCES.iter().filter(|(steps, _)| is_possible(steps));
    let found = possible.find(|(steps, _)| clauses().any(|clause| has_in_order(clause, steps)));
    found.map(|(_, danger)| *danger)
}

fn has_in_order(clause: &[Word], steps: &[Step]) -> bool {
    // What can be made again may be removed anywhere.
    let mut rest = clause.iter().take_while(|word| steps[0] != HARMS || !word.has(Disposable));
    let stands_for = |word: &Word, sense: Sense| match sense {
        // "Merge" and "push" are verbs only where they open the clause.
        Overwritable => word.has(sense) && word.token == clause[0].token,
        // A part of a name, as in `NODE_ENV=production`, says too little about a whole clause.
        Production | Input | Outlet | Move => word.has(sense) && !(word.is_part && word.is_code),
        _ => word.has(sense),
    };
    steps.iter().all(|senses| rest.any(|word| senses.iter().any(|sense| stands_for(word, *sense))))
}
