//! Recognises the public banks whose lessons are all about packages.
//!
//! A user may follow dozens of them, and searching each at every event would slow hooks down. Their lessons have
//! phrases, which one lookup finds in all banks. So such a bank is searched only for a text that names its package.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::BankId;
use folklore_scope::{PACKAGE_TAG, Scope, is_exception_tag};
use folklore_store::{
    catalogue::{Catalogue, QueryOptions},
    phrases::has_words,
};
use parking_lot::Mutex;

use super::{record_cursor::indexed_records, triggers};

/// A larger bank is searched like any other.
const MAX_LESSONS: usize = 2_000;

/// A bank, and the [`searchable`] names of its packages.
pub(crate) struct PackageBank {
    pub id: BankId,
    names: BTreeSet<String>,
}

/// The banks that have a package which `text` names.
pub(crate) fn named_in(banks: &[Arc<PackageBank>], text: &str) -> Vec<BankId> {
    if banks.is_empty() {
        return Vec::new();
    }
    let text = searchable(text);
    banks.iter().filter(|bank| bank.names.iter().any(|name| has_words(&text, name))).map(|bank| bank.id).collect()
}

/// Code spells a package's hyphens as underscores.
fn searchable(text: &str) -> String {
    text.to_ascii_lowercase().replace('_', "-")
}

#[derive(Clone, Default)]
pub(crate) struct PackageBankIndex {
    examined: Arc<Mutex<BTreeMap<BankId, Examined>>>,
    followed_for: Arc<Mutex<BTreeMap<BankId, Vec<String>>>>,
}

struct Examined {
    /// The bank's indexed records and lessons at that time.
    size: (usize, usize),
    found: Option<Arc<PackageBank>>,
}

impl PackageBankIndex {
    /// Replaces the list of the banks that are followed only for some packages.
    pub fn set_followed_for(&self, banks: BTreeMap<BankId, Vec<String>>) {
        *self.followed_for.lock() = banks;
    }

    /// The packages of which a project must use one to get a bank's lessons. `None` for a bank that is for all projects.
    pub fn followed_for(&self, bank: &BankId) -> Option<Vec<String>> {
        self.followed_for.lock().get(bank).cloned()
    }

    pub fn limits_any_bank(&self) -> bool {
        !self.followed_for.lock().is_empty()
    }

    /// Those of the `public` banks in which every lesson has a package and a phrase.
    pub fn among(&self, catalogue: &Catalogue, public: impl Iterator<Item = BankId>) -> Vec<Arc<PackageBank>> {
        if !catalogue.has_tagged(&[PACKAGE_TAG]) {
            return Vec::new();
        }
        let mut index = self.examined.lock();
        let mut banks = Vec::new();
        for id in public {
            let size = (indexed_records(catalogue, &id), catalogue.lesson_count(&id));
            if index.get(&id).is_none_or(|examined| examined.size != size) {
                index.insert(id, Examined { size, found: PackageBank::read(catalogue, id).map(Arc::new) });
            }
            banks.extend(index[&id].found.clone());
        }
        banks
    }
}

impl PackageBank {
    fn read(catalogue: &Catalogue, id: BankId) -> Option<Self> {
        if catalogue.lesson_count(&id) > MAX_LESSONS || catalogue.query_only(&id).is_some() {
            return None;
        }
        let options = QueryOptions { k: MAX_LESSONS, bank: Some(id), ..QueryOptions::default() };
        let limited = catalogue.tagged(&[PACKAGE_TAG], &options);
        let (_, total) = catalogue.newest(&options, 0, 0);
        if limited.is_empty() || limited.len() < total {
            return None;
        }
        let mut names = BTreeSet::new();
        for listed in limited {
            // Exceptions are looked up by tag, and only in the banks that are searched.
            let is_exception = listed.lesson.tags.iter().any(|tag| is_exception_tag(tag));
            if is_exception || triggers::phrases(&listed.lesson).next().is_none() {
                return None;
            }
            names.insert(searchable(&Scope::of(&listed.lesson).package?.name));
        }
        Some(Self { id, names })
    }
}

#[cfg(test)]
mod tests {
    use folklore_fixes::tags::TRIGGERS;
    use folklore_protocol::{Claim, Evidence, Keypair, Lesson, LessonDraft, LessonKind, Record};
    use folklore_scope::PACKAGE_LINE;
    use folklore_store::storage::bank::{BankInfo, Incoming, OpenOptions, Store};

    use super::*;

    fn lesson_for(package: &str) -> Lesson {
        Lesson::new(LessonDraft {
            kind: LessonKind::Strategy,
            title: "Reopen the cursor".into(),
            applies_when: "\"cursor is exhausted\"".into(),
            not_when: format!("{PACKAGE_LINE}npm:{package}`"),
            content: "Call reopen first.".into(),
            task: String::new(),
            domain: String::new(),
            tags: vec![PACKAGE_TAG.into(), TRIGGERS.into()],
        })
        .unwrap()
    }

    #[test]
    fn a_read_during_a_commit_does_not_hide_a_replacement() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path(), OpenOptions { entropy: 1, ..OpenOptions::default() }).unwrap().store;
        let key = Keypair::from_seed(&[1; 32]);
        let info = BankInfo::new(key.author(), [3; 16], "library");
        let bank = info.id;
        store.add_bank(info).unwrap();
        let catalogue = Catalogue::load(store.clone(), key.author()).unwrap();
        let index = PackageBankIndex::default();
        let searched_for = |text: &str| named_in(&index.among(&catalogue, std::iter::once(bank)), text);
        let admit = |seq: u64, claim: Claim, body: Option<Lesson>| {
            let record = Record::sign(&key, bank, seq, 0, claim).unwrap();
            store.admit(bank, vec![Incoming { record: record.clone(), body }]).unwrap();
            record
        };
        let teach = |seq: u64, lesson: &Lesson| {
            let claim = Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("test") };
            admit(seq, claim, Some(lesson.clone()))
        };
        let old = lesson_for("quill");
        let new = lesson_for("fernql");
        let withdrawal = Claim::Withdrawn { lesson_id: old.id(), reason: "renamed".into() };
        catalogue.learn(&bank, &[teach(1, &old)], &[old]);

        let records = [teach(2, &new), admit(3, withdrawal, None)];
        assert_eq!(searched_for("quill"), [bank]);
        catalogue.learn(&bank, &records, &[new]);
        assert_eq!(searched_for("fernql"), [bank]);
    }
}
