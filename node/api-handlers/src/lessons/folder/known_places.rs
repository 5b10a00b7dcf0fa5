//! The places that a project's rules have had, so that a file's line `place:` is looked up without a scan.

use std::collections::{BTreeSet, HashMap};

use folklore_scope::Place;

use super::text::line_of;

/// The places of a project's versions.
#[derive(Default)]
pub(super) struct KnownPlaces {
    pub all: BTreeSet<Place>,
    /// Tools keep their line when their definitions change, and the latest ones count.
    pub by_line: HashMap<String, Place>,
}

impl KnownPlaces {
    /// The oldest version's comes first.
    pub fn add(&mut self, place: &Place) {
        self.by_line.extend(line_of(place).map(|line| (line, place.clone())));
        self.all.insert(place.clone());
    }
}
