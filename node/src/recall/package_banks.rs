//! Recognises the public banks whose lessons are all about packages.
//!
//! A user may follow dozens of them, and searching each at every event would slow hooks down. Their lessons have
//! phrases, which one lookup finds in all banks. So such a bank is searched only for a text that names its package.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::BankId;
use folklore_store::{
    bank::Store,
    catalogue::{Catalogue, Wish},
    phrases::has_words,
};
use parking_lot::Mutex;

use super::triggers;
use crate::{
    packages::PACKAGE_TAG,
    scope::{Scope, is_exception_tag},
};

/// A larger bank is searched like any other.
const MAX_LESSONS: usize = 2_000;

/// A bank, and the [`searchable`] names of its packages.
pub(super) struct PackageBank {
    pub id: BankId,
    names: BTreeSet<String>,
}

/// The banks that have a package which `text` names.
pub(super) fn named_in(banks: &[Arc<PackageBank>], text: &str) -> Vec<BankId> {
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
pub(super) struct PackageBankIndex {
    examined: Arc<Mutex<BTreeMap<BankId, Examined>>>,
    followed_for: Arc<Mutex<BTreeMap<BankId, Vec<String>>>>,
}

struct Examined {
    /// The bank's stored records and indexed lessons at that time.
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
    pub fn among(
        &self,
        store: &Store,
        catalogue: &Catalogue,
        public: impl Iterator<Item = BankId>,
    ) -> Vec<Arc<PackageBank>> {
        if !catalogue.has_tagged(&[PACKAGE_TAG]) {
            return Vec::new();
        }
        let mut index = self.examined.lock();
        let mut banks = Vec::new();
        for id in public {
            let size = (store.record_count(&id), catalogue.lesson_count(&id));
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
        let options = Wish { k: MAX_LESSONS, bank: Some(id), ..Wish::default() };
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
