//! The names of erased runs, by which a grade that waits at another site learns that it must go too.

use std::collections::{BTreeMap, BTreeSet};

use folklore_banks::{Banks, stored_names};
use folklore_event_handlers::Conversations;
use folklore_events::NameHash;
use folklore_protocol::BankId;
use folklore_run_log::{is_clients_name, names_of};
use folklore_scope::Environment;
use folklore_sharing::run_name_hash;

use crate::history::Selection;

/// The [hashes](run_name_hash) of every name that a grader may know the selected runs by, and of the `given` names.
pub(super) fn hashes(
    banks: &Banks,
    conversations: &Conversations,
    selection: &Selection,
    given: &[String],
) -> BTreeSet<String> {
    let mut hashes = BTreeSet::new();
    // What each run is known as in the aliases.
    let mut targets = BTreeMap::<NameHash, (BankId, Environment)>::new();
    // An id also stands for its run in production, whose callers reach every environment.
    let mut add = |bank: &BankId, environment: Environment, name: &NameHash, is_id: bool| {
        hashes.insert(run_name_hash(bank, environment, name));
        if is_id {
            hashes.insert(run_name_hash(bank, Environment::PRODUCTION, name));
        }
    };
    for (id, (summary, origin, _)) in &selection.conversations {
        let Ok(bank) = summary.bank.parse::<BankId>() else { continue };
        let environment = Environment::of_project(&origin.project);
        for name in names_of(origin) {
            add(&bank, environment, &name, !is_clients_name(origin, &name));
        }
        targets.insert(NameHash::of(id), (bank, environment));
    }
    for (key, (bank, run)) in &selection.finished {
        add(bank, Environment::of(&run.tags), &NameHash(*key), true);
        targets.insert(NameHash(*key), (*bank, Environment::of(&run.tags)));
    }
    for run in banks.store.runs_here() {
        if run.ended.is_some_and(|ended| selection.finished.contains_key(&ended.digest)) {
            let environment = Environment::of(&run.tags);
            add(&run.bank, environment, &NameHash::of(&run.id.to_string()), true);
            add(&run.bank, environment, &NameHash::of(stored_names::given_name(&run.name)), false);
        }
    }
    for alias in conversations.aliases.leading_to(|target| targets.contains_key(target)) {
        if let Some((bank, environment)) = targets.get(&alias.target) {
            add(bank, *environment, &alias.name, false);
        }
    }
    for bank in banks.all() {
        for name in given {
            add(&bank.id, banks.view.environment, &NameHash::of(name), false);
        }
    }
    hashes
}
