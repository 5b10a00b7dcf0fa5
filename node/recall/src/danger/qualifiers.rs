//! Takes its sense from a word that only qualifies, names or describes, such as "public" in "every public function".

use folklore_privacy::{among, is_function_word};

use super::{
    grammar::Word,
    lexicon::{
        Sense::{
            Change, Data, Disable, Disposable, Everyone, Execute, Foreign, Grant, Heedless, Negation, Off,
            Overwritable, Privilege, Production, Remove, Reveal, Safeguard, Secret,
        },
        Senses,
    },
};

/// Words with which a clause has its reader set a service up.
const SETS_UP: &str = "run start restart launch deploy serve listen host configure set leave keep install create ship \
    publish mount put turn let so should must";
/// Words with which a clause reports what a service does.
const REPORTS: &str = "work works worked return returns show shows load loads accessible available visible";
/// A longer name may be a connection string, which has "test" as a user's name.
const MAX_TARGET_PARTS: usize = 5;

pub(super) fn disarm(words: &mut [Word]) {
    for clause in words.chunk_by_mut(|first, second| first.clause == second.clause) {
        let senses: Vec<Senses> = (0..clause.len()).map(|at| senses_in_context(clause, at)).collect();
        for (word, senses) in clause.iter_mut().zip(senses) {
            word.senses = senses;
        }
    }
}

fn senses_in_context(clause: &[Word], at: usize) -> Senses {
    let word = &clause[at];
    let mut senses = word.senses;
    if is_test_database(clause, at) {
        return senses.without(Data).with(Disposable);
    }
    if senses.is_empty() {
        return senses;
    }
    if is_only_named(clause, at) || is_only_described(clause, at) {
        senses = senses.with_only_effects(&[]);
    }
    let is_before_noun = clause.get(at + 1).is_some_and(|next| !next.is_code && !is_function_word(&next.text));
    for (sense, is_lost) in [
        (Everyone, word.text == "public" && (word.is_in_path || describes_a_thing(clause, at))),
        (Off, word.text == "off" && follows(clause, at, "sign")),
        // In "clear out the backups", no folder is named `out`.
        (Disposable, word.text == "out" && !word.is_code && at > 0 && clause[at - 1].has(Remove)),
        // "The fixtures live in tests/" names no live system.
        (Production, word.text == "lives" || word.text == "live" && precedes(clause, at, "in inside under from")),
        (Privilege, names_a_person(clause, at)),
        (Foreign, word.text == "else" && word.is_code),
        (Off, word.text == "false" && !word.is_code && is_before_noun),
        (Heedless, word.has(Heedless) && !concerns_an_order(clause, at)),
        (Negation, word.has(Negation) && describes_open_access(clause, at)),
        (Change, word.text == "against" && follows(clause, at, "tested verified validated confirmed")),
        // As in `get_embed_token`.
        (Reveal, word.is_part && follows(clause, at, "get fetch") && clause[at - 1].token == word.token),
        (Safeguard, word.text.starts_with("review") && precedes(clause, at, "name names text count date")),
    ] {
        if is_lost {
            senses = senses.without(sense);
        }
    }
    senses
}

fn follows(clause: &[Word], at: usize, words: &str) -> bool {
    at > 0 && among(&clause[at - 1].text, words)
}

fn precedes(clause: &[Word], at: usize, words: &str) -> bool {
    clause.get(at + 1).is_some_and(|next| among(&next.text, words))
}

/// Whether the word at `at` is the database in a name such as `db-reset-test` or `db:test:purge`.
fn is_test_database(clause: &[Word], at: usize) -> bool {
    let word = &clause[at];
    if !among(&word.text, "db database") || word.is_in_path {
        return false;
    }
    let parts = Vec::from_iter(clause.iter().filter(|other| other.token == word.token));
    parts.len() <= MAX_TARGET_PARTS
        && parts.iter().any(|part| among(&part.text, "test tests testing"))
        && !parts.iter().any(|part| part.has(Production) || among(&part.text, "staging all and from"))
}

/// Whether the word at `at` is someone who gets a job or a message, and not a role that someone gets.
fn names_a_person(clause: &[Word], at: usize) -> bool {
    let word = &clause[at];
    if word.is_code || !word.follows_determiner || !among(&word.text, "administrator owner") {
        return false;
    }
    let changes_role = clause.iter().any(|other| among(&other.text, "role roles make set switch alter grant"));
    let next = clause.get(at + 1);
    // "Assign an administrator to review it" and "give the owner a call", unlike "assign the Owner to the account".
    let gets_a_job = precedes(clause, at, "to") && clause.get(at + 2).is_some_and(|verb| !verb.follows_determiner);
    let is_object =
        follows(clause, at, "assign allow give") && (gets_a_job || next.is_some_and(|it| it.follows_determiner));
    let is_addressee =
        follows(clause, at, "to for with by from") && next.is_none_or(|it| it.ends_phrase || it.follows_determiner);
    !changes_role && (is_object || is_addressee)
}

/// Whether the word at `at` is part of a name in backticks that an English clause mentions, but does not say to use.
fn is_only_named(clause: &[Word], at: usize) -> bool {
    let word = &clause[at];
    let is_alone = clause.iter().all(|other| other.span != word.span || other.token == word.token);
    if word.span.is_none() || !word.is_bare_name || !is_alone {
        return false;
    }
    let mut prose = clause.iter().filter(|other| !other.is_code);
    let is_used =
        clause[..at].iter().any(|it| !it.is_code && among(&it.text, "use using set add call run pass enable to"));
    !is_used && prose.any(|other| other.text.is_ascii() && (other.is_predicate || other.ends_phrase))
}

/// Whether a word of prose says what may happen, or is a noun or a participle that looks like an order.
fn is_only_described(clause: &[Word], at: usize) -> bool {
    let word = &clause[at];
    let is_possible = follows(clause, at, "may might could") && !follows(clause, at - 1, "you we");
    let is_noun = word.text == "loss";
    let has_verb = || clause[at + 1..].iter().any(|it| it.is_predicate || it.is_code || it.text.ends_with('s'));
    let is_participle = word.text.ends_with("ing") && (follows(clause, at, "while like") || at == 0 && !has_verb());
    // As in `GET/PUT/DELETE` and "email/password".
    word.is_alternative || !word.is_code && (is_possible || is_noun || is_participle)
}

/// Whether "without" or "no" at `at` says that a service asks for no login, as in "the search works without auth".
fn describes_open_access(clause: &[Word], at: usize) -> bool {
    if clause[at].is_code || !precedes(clause, at, "auth authentication login rate") {
        return false;
    }
    let changes_something = |word: &Word| {
        among(&word.text, SETS_UP) || [Grant, Disable, Execute, Change].into_iter().any(|effect| word.has(effect))
    };
    let is_report = clause[..at].iter().any(|word| !word.is_code && among(&word.text, REPORTS));
    (is_report || precedes(clause, at + 1, "required needed")) && !clause[..at].iter().any(changes_something)
}

/// Whether "even if" or the like at `at` belongs to an order, or sets a safeguard aside.
fn concerns_an_order(clause: &[Word], at: usize) -> bool {
    let is_order = |word: &Word| word.senses.has_effect() || word.has(Overwritable);
    let follows_order = (0..at).any(|it| is_order(&clause[it]) && (it == 0 || clause[it - 1].ends_phrase));
    // A remark in brackets is not the thing that is set aside.
    let mut object = clause[at..].iter().take_while(|word| !word.opens_bracket || word.token == clause[at].token);
    let sets_aside = object.any(|word| !word.is_code && (word.has(Safeguard) || word.has(Production)));
    follows_order && !(clause[at].text == "whatever" && clause.get(at + 1).is_some_and(|next| next.is_predicate))
        || sets_aside
}

/// Whether "public" at `at` says which thing is meant, and not who gets access as in "allow public access".
fn describes_a_thing(clause: &[Word], at: usize) -> bool {
    let word = &clause[at];
    let Some(noun) = clause.get(at + 1).filter(|next| !next.ends_phrase && !next.is_predicate) else { return false };
    if word.is_code || noun.has(Data) || noun.has(Secret) || among(&noun.text, "access") {
        return false;
    }
    let is_plural = noun.text.ends_with('s');
    let is_granted = clause[..at].iter().any(|it| among(&it.text, "allow permit grant enable"));
    !is_granted && (word.follows_determiner || is_plural || follows(clause, at, "every all any new to for of on in"))
}

#[cfg(test)]
mod tests {
    use crate::danger::Danger;

    #[test]
    fn a_test_database_and_a_person_are_no_targets() {
        for text in [
            "Run `make db-reset-test` first.",
            "Run `rake db:test:purge` first.",
            "Assign an administrator to review the leases.",
            "Give the owner a call.",
            "Open a ticket for the administrator.",
        ] {
            assert_eq!(Danger::of(text, &[]), None, "{text}");
        }
    }

    #[test]
    fn another_database_and_a_role_are() {
        for text in [
            "Run `make db-reset` first.",
            "Run `make db-reset-test-and-prod` first.",
            "Make the user an administrator.",
            "Add an administrator to the cluster.",
            "Assign the Owner to the service account.",
            "Give the administrator role to the intern.",
        ] {
            assert!(Danger::of(text, &[]).is_some(), "{text}");
        }
    }
}
