//! How the names of recorded runs and the keys of threads are stored, so that each environment has its own.
//!
//! The store and the bank's members know one set of names. Production's are stored as they were given, and those of
//! another environment get a mark. Releases up to 0.1.8 marked none, so only its tags tell a run's environment.

use folklore_events::NameHash;
use folklore_scope::Environment;
use folklore_store::storage::runs::log::{MAX_RUN_NAME_BYTES, RunInfo};

const RUN_MARK: &str = ".env-";
const RUN_MARK_DIGITS: usize = 12;
/// A longer name is cut, and is then told from others by its mark.
const MAX_STEM_BYTES: usize = MAX_RUN_NAME_BYTES - RUN_MARK.len() - RUN_MARK_DIGITS;
const THREAD_MARK: &str = "env-";
const THREAD_MARK_DIGITS: usize = 8;

/// It follows from the name's hash, which is all that a member is told of the run that a grade is for.
fn run_mark(name: &NameHash, environment: Environment) -> String {
    let hash = blake3::hash(format!("{name} {environment}").as_bytes());
    format!("{RUN_MARK}{}", &hash.to_hex()[..RUN_MARK_DIGITS])
}

/// The stored form of a run's name outside production. Production uses it too if an earlier release has given the plain
/// name to another environment's run.
pub fn marked_name(given: &str, environment: Environment) -> String {
    format!("{}{}", &given[..given.floor_char_boundary(MAX_STEM_BYTES)], run_mark(&NameHash::of(given), environment))
}

/// The part before a stored name's mark, and the mark.
fn split_mark(stored: &str) -> Option<(&str, &str)> {
    let (stem, digits) = stored.rsplit_once(RUN_MARK)?;
    is_hex(digits, RUN_MARK_DIGITS).then(|| stored.split_at(stem.len()))
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Whether a stored name belongs to one environment, and so can be used like an id.
pub fn is_marked(stored: &str) -> bool {
    split_mark(stored).is_some()
}

/// The name that a run was given, or the stored one if that may have been cut.
pub fn given_name(stored: &str) -> &str {
    split_mark(stored).map(|(stem, _)| stem).filter(|stem| stem.len() < MAX_STEM_BYTES).unwrap_or(stored)
}

/// Whether a run was given this name in its own environment.
pub fn was_given(run: &RunInfo, name: &NameHash) -> bool {
    match split_mark(&run.name) {
        Some((_, mark)) if mark == run_mark(name, Environment::of(&run.tags)) => true,
        _ => NameHash::of(&run.name) == *name,
    }
}

/// The key under which a finished run is found once the store has forgotten its name.
pub fn alias_of(stored: &str) -> NameHash {
    match split_mark(stored) {
        Some((stem, mark)) if stem.len() >= MAX_STEM_BYTES => NameHash::of(mark),
        _ => NameHash::of(given_name(stored)),
    }
}

/// The [aliases](alias_of) that a run may have which was given this name.
pub fn aliases_for(name: &NameHash, environment: Environment) -> [NameHash; 2] {
    [*name, NameHash::of(&run_mark(name, environment))]
}

/// What comes before the stored keys of an environment's threads.
pub fn thread_prefix(environment: Environment) -> String {
    match environment.name() {
        Some(name) => format!("{THREAD_MARK}{}-", &blake3::hash(name.as_bytes()).to_hex()[..THREAD_MARK_DIGITS]),
        None => String::new(),
    }
}

/// The key that a thread was given, if it has this [`thread_prefix`].
pub fn given_key<'a>(stored: &'a str, prefix: &str) -> Option<&'a str> {
    let key = stored.strip_prefix(prefix)?;
    let digits = key.strip_prefix(THREAD_MARK).and_then(|rest| rest.split_once('-'));
    let is_of_other = prefix.is_empty() && digits.is_some_and(|(digits, _)| is_hex(digits, THREAD_MARK_DIGITS));
    if is_of_other { None } else { Some(key) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_forms_never_change() {
        let staging = Environment::named("staging");
        assert_eq!(marked_name("ticket-7", staging), "ticket-7.env-bbe140efb25a");
        assert_eq!(thread_prefix(staging), "env-5b4b0858-");
        assert_eq!(thread_prefix(Environment::PRODUCTION), "");
    }

    #[test]
    fn a_name_of_any_length_fits_and_keeps_its_alias() {
        let staging = Environment::named("staging");
        for length in 1..=MAX_RUN_NAME_BYTES {
            let given = "a".repeat(length);
            let stored = marked_name(&given, staging);
            assert!(stored.len() <= MAX_RUN_NAME_BYTES && is_marked(&stored));
            assert_eq!(given_name(&stored) == given, length < MAX_STEM_BYTES);
            assert!(aliases_for(&NameHash::of(&given), staging).contains(&alias_of(&stored)), "{length}");
        }
    }
}
