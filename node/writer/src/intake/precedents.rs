//! Makes the cases for precedents of an import's cases.

use std::{collections::BTreeMap, sync::Arc};

use folklore_ingest::GradedCase;
use folklore_precedents::{Case, CaseOrigin, Listing};
use folklore_privacy::without_markers;
use folklore_store::run::{Run, Step};
use rayon::prelude::*;

use super::{ImportedCase, Intake};
use crate::{case::CapturedRun, evidence::NewCase, input::JobInput};

/// What the system prompts of some imported cases list, by the cases' identities.
pub(super) struct Listings(BTreeMap<String, (Arc<Listing>, bool)>);

impl Listings {
    pub fn of(cases: &[ImportedCase]) -> Self {
        let mut by_prompt = BTreeMap::<&str, Arc<Listing>>::new();
        let mut listings = BTreeMap::new();
        for ImportedCase { case, system_prompt, is_prompt_fixed, .. } in cases {
            let Some(prompt) = system_prompt else { continue };
            let listing = by_prompt.entry(prompt).or_insert_with(|| Arc::new(Listing::new(prompt, [])));
            listings.insert(case.identity.clone(), (listing.clone(), *is_prompt_fixed));
        }
        Self(listings)
    }
}

impl Intake {
    /// Those of an import's `cases` that are news for precedents. `position` is that of the first within the import.
    pub(super) fn imported_precedents(
        &self,
        cases: &[NewCase],
        listings: &Listings,
        stamp_ms: u64,
        position: u64,
    ) -> Vec<Case> {
        let library = self.ingest.library();
        if !cases.first().is_some_and(|it| library.keeps_cases(&it.case.input.source.bank)) {
            return Vec::new();
        }
        let precedents = &library.precedents;
        for JobInput { transcript, source, .. } in cases.iter().map(|it| &it.case.input) {
            for message in transcript.steps.iter().filter_map(Step::words) {
                precedents.note_message(&source.precedents_agent(), message);
            }
        }
        let unlisted = Listing::default();
        let convert = |(at, NewCase { case, .. }): (usize, &NewCase)| {
            let listed = listings.0.get(&case.identity);
            let listing = listed.map_or(&unlisted, |(listing, _)| listing);
            let is_fixed = listed.is_some_and(|(_, is_fixed)| *is_fixed);
            let mut kept = case.for_precedents(listing, is_fixed, stamp_ms, position + at as u64);
            if !case.input.source.is_comparable() || !precedents.serves(&kept.agent) {
                kept.decisions.clear();
            }
            precedents.is_news(&kept).then_some(kept)
        };
        cases.par_iter().enumerate().filter_map(convert).collect()
    }
}

impl CapturedRun {
    /// The case of an import with the timestamp `stamp_ms`, whose texts are masked already.
    pub fn for_precedents(&self, listing: &Listing, is_listing_fixed: bool, stamp_ms: u64, position: u64) -> Case {
        let JobInput { source, grade, transcript, .. } = &self.input;
        let verdict = GradedCase {
            run: &Run { task: transcript.task.clone(), steps: transcript.steps.clone(), ..Run::default() },
            outcome: grade.outcome,
            expected: grade.expected.as_deref(),
            is_corrected: grade.is_corrected_in_words,
            is_imported: true,
            listing,
            is_listing_fixed,
        };
        Case {
            id: source.id().into(),
            agent: source.precedents_agent(),
            origin: CaseOrigin::Import { stamp_ms },
            graded_ms: stamp_ms,
            dated_ms: source.dated_ms,
            position,
            stays_local: false,
            decisions: verdict.decisions(without_markers),
        }
    }
}
