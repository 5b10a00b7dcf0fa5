//! Rescans lessons for secrets after the redaction rules or the allow list change.
//!
//! The catalogue file caches each lesson's scan result. A rescan takes a minute per million lessons, so it runs in the
//! background. Quarantined lessons are rescanned first, during open. Any other lesson that is still pending is scanned
//! before it is returned.

use folklore_protocol::{LessonId, State};

use super::{entries::View, index::Index, secret_in, state::Inner};
use crate::redact::{self, Allow};

/// The maximum number of quarantined lessons rescanned during open, about a second's work.
const HIDDEN_AT_OPENING_MAX: usize = 10_000;
/// Lessons scanned per batch, with no lock held.
const PAGE: u32 = 256;

/// The version of the redaction rules and a digest of the allow list.
pub(super) type Rules = (u32, [u8; 32]);

/// Marks a file that was saved during a rescan. Never equals the current rules.
const MIXED: Rules = (0, [0; 32]);

/// The current rules.
pub(super) fn rules_in_force() -> Rules {
    (redact::RULES_VERSION, Allow::in_force().digest())
}

/// A slot and the redaction rule that matches its lesson.
type ScanResult = (u32, Option<&'static str>);

impl Inner {
    /// The rules that every lesson was scanned with, or [`MIXED`].
    pub fn rules_of_all(&self) -> Rules {
        if self.unjudged.is_empty() { rules_in_force() } else { MIXED }
    }

    /// The given slots that still need a rescan, with their lesson ids.
    pub fn pending_rescan(&self, slots: impl Iterator<Item = u32>) -> Vec<(u32, LessonId)> {
        let unjudged = slots.filter(|slot| self.unjudged.contains(slot));
        unjudged.filter_map(|slot| Some((slot, self.entries.get(slot as usize)?.id))).collect()
    }
}

/// Rescans the pending lessons while `proceed` returns true. Returns whether it finished.
pub(super) fn rescan_all(index: &Index, proceed: impl Fn() -> bool) -> bool {
    while proceed() {
        let (end, page) = {
            let inner = index.read();
            let end = inner.unjudged.start.saturating_add(PAGE).min(inner.unjudged.end);
            (end, inner.pending_rescan(inner.unjudged.start..end))
        };
        if page.is_empty() {
            return true;
        }
        apply_scan_results(index, &scan(index, &page).collect::<Vec<_>>());
        index.write().unjudged.start = end;
    }
    false
}

/// Rescans the quarantined lessons, so that a newly allowed value releases them immediately.
pub(super) fn rescan_quarantined(index: &Index) {
    let hidden: Vec<(u32, LessonId)> = {
        let inner = index.read();
        let hidden = inner.unjudged.clone().zip(inner.entries.iter()).filter(|(_, entry)| entry.secret != 0);
        hidden.take(HIDDEN_AT_OPENING_MAX).map(|(slot, entry)| (slot, entry.id)).collect()
    };
    apply_scan_results(index, &scan(index, &hidden).collect::<Vec<_>>());
}

/// Quarantines or releases lessons according to their scan results.
pub(super) fn apply_scan_results(index: &Index, results: &[ScanResult]) {
    let mut inner = index.write();
    for (slot, broken) in results {
        let secret = broken.map_or(0, |rule| inner.rule_number(rule));
        let Some(mut entry) = inner.entries.get(*slot as usize).filter(|entry| !entry.gone) else { continue };
        let (id, before) = (entry.id, std::mem::replace(&mut entry.secret, secret));
        inner.entries.set(*slot, entry.clone());
        if (before == 0) == (secret == 0) {
            continue;
        }
        if secret == 0 {
            if !entry.is_case() {
                inner.embedders.add(*slot);
            }
        } else {
            // Quarantine here, because `refresh` skips lessons with unreadable records.
            let hide = |view: View| View { state: State::Quarantined, weight: 0.0, ..view };
            let views: Vec<View> = entry.views().filter(|view| view.state != State::Withdrawn).map(hide).collect();
            views.into_iter().for_each(|view| entry.set_view(view.bank_number, Some(view)));
            inner.entries.set(*slot, entry);
            inner.embedders.remove(*slot);
            inner.show(*slot);
        }
        let banks: Vec<_> = inner.banks().map(|(_, bank_state)| bank_state.info.id).collect();
        banks.iter().for_each(|bank| inner.refresh(&index.store, bank, [id].into()));
    }
}

/// The current redaction rule that matches a slot's lesson, scanning it if necessary.
pub(super) fn matching_rule(index: &Index, inner: &Inner, slot: u32) -> Option<&'static str> {
    let entry = inner.entries.get(slot as usize)?;
    if inner.unjudged.contains(&slot) { secret_in(&index.read_lesson(&entry.id)?) } else { inner.secret(&entry) }
}

/// Scans `lessons` and returns those that contain a credential.
pub(super) fn find_secrets(index: &Index, lessons: &[(u32, LessonId)]) -> Vec<ScanResult> {
    scan(index, lessons).filter(|(_, rule)| rule.is_some()).collect()
}

/// An unreadable lesson cannot be returned either, so skipping it is safe.
fn scan(index: &Index, lessons: &[(u32, LessonId)]) -> impl Iterator<Item = ScanResult> {
    lessons.iter().filter_map(|(slot, id)| Some((*slot, secret_in(&index.read_lesson(id)?))))
}
