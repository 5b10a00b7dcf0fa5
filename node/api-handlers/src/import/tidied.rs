//! Ends the lessons that `tidy` made of notes, when those notes go.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_banks::Banks;
use folklore_formats::IMPORTED;
use folklore_protocol::{BankId, Claim, LessonId};
use folklore_recall::{OUTDATED, UNDONE};

use crate::tidy::is_tidied;

/// The effect of the end of some replaced notes.
#[derive(Default)]
pub(super) struct Tidied {
    /// The tidied successor of each note that has one.
    pub successors: BTreeMap<LessonId, LessonId>,
    /// What this node can and must withdraw: the successors that have no other source, and the notes themselves. That
    /// records that they are gone, and lets a later import bring them back.
    pub withdrawals: BTreeSet<LessonId>,
}

impl Tidied {
    /// `gone` may have any lessons. Only the imported ones that a pass has replaced count.
    pub fn of(banks: &Banks, bank: &BankId, gone: impl IntoIterator<Item = LessonId>) -> ApiResult<Self> {
        let catalogue = &banks.catalogue;
        let is_curator = catalogue.roster(bank).is_some_and(|roster| roster.role(&banks.me).curator);
        let mut tidied = Self::default();
        for note in gone {
            for successor in catalogue.current_versions(bank, &note) {
                let Some((.., standing)) = catalogue.standing(&successor, Some(bank)) else { continue };
                if is_tidied(&standing.evidence) && origin(banks, bank, &note)? == Origin::Note {
                    tidied.successors.insert(note, successor);
                    if is_curator || standing.authors.contains(&banks.me) {
                        tidied.withdrawals.extend([note, successor]);
                    }
                }
            }
        }
        if tidied.withdrawals.is_empty() {
            return Ok(tidied);
        }
        // A merged lesson still states the fact of its other sources.
        for other in catalogue.ids_from(0, usize::MAX).into_iter().filter(|id| !tidied.successors.contains_key(id)) {
            for successor in catalogue.current_versions(bank, &other) {
                if tidied.withdrawals.contains(&successor) && origin(banks, bank, &other)? != Origin::None {
                    tidied.withdrawals.remove(&successor);
                }
            }
        }
        Ok(tidied)
    }
}

/// Who stands behind a replaced lesson.
#[derive(PartialEq)]
enum Origin {
    Note,
    Author,
    /// A pass wrote it, or an earlier import found its note gone.
    None,
}

fn origin(banks: &Banks, bank: &BankId, id: &LessonId) -> ApiResult<Origin> {
    let mut records = banks.catalogue.claims(bank, id)?;
    // This node's own last word decides, because its checkout may differ from a member's.
    records.sort_by_key(|record| record.author() == banks.me);
    let origin = records.iter().rev().find_map(|record| match record.claim() {
        Claim::Taught { evidence, .. } if evidence.induced_by == IMPORTED => Some(Origin::Note),
        Claim::Taught { evidence, .. } if is_tidied(std::slice::from_ref(evidence)) => Some(Origin::None),
        Claim::Taught { .. } => Some(Origin::Author),
        Claim::Withdrawn { reason, .. } if reason == OUTDATED || reason == UNDONE => Some(Origin::None),
        _ => None,
    });
    Ok(origin.unwrap_or(Origin::None))
}
