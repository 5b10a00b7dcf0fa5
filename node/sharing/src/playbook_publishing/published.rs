//! Reads from a public bank's records what this node has published for some places.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Claim, Lesson, LessonId, Record, RecordId};
use folklore_recall::authorship::is_shared_copy;
use folklore_scope::Place;

use super::places::ChosenPlaces;
use crate::{community::Community, transfer::playbook_contribution::DROPPED};

#[derive(Default)]
pub(super) struct Published {
    /// This node's copies that are in force. What it has taught there in other ways is left alone.
    pub current: BTreeMap<LessonId, Lesson>,
    /// The lessons that a person has withdrawn or corrected in the bank.
    overruled: BTreeSet<LessonId>,
    /// The records that teach the current copies, and those that end the earlier ones.
    pub records: Vec<RecordId>,
}

impl Published {
    pub fn read(community: &Community, bank: &BankId, places: &ChosenPlaces) -> ApiResult<Self> {
        let catalogue = &community.banks.catalogue;
        let mut published = Self::default();
        for id in places.lesson_ids(catalogue) {
            if catalogue.standing(&id, Some(bank)).is_none() {
                continue;
            }
            let Some(lesson) = catalogue.lesson(&id)? else { continue };
            if places.check(&Place::of(&lesson.tags)).is_err() {
                continue;
            }
            let is_in_force = catalogue.teaches(bank, &id);
            match own_claims(community, bank, &id)?.last() {
                Some(record) if is_in_force && teaches_copy(record) => {
                    published.records.push(record.id());
                    published.current.insert(id, lesson);
                }
                Some(record) if ends_copy(community, bank, record)? => published.records.push(record.id()),
                _ if is_in_force => {}
                _ => {
                    published.overruled.insert(id);
                }
            }
        }
        Ok(published)
    }

    /// Publishing a copy again must not undo a person's decision about it.
    pub fn check(&self, copy: &LessonId) -> Result<(), String> {
        if self.overruled.contains(copy) {
            return Err("its copy was withdrawn or corrected in the public bank".into());
        }
        Ok(())
    }
}

/// The records in which this node has taught or withdrawn a lesson, the latest last.
fn own_claims(community: &Community, bank: &BankId, id: &LessonId) -> ApiResult<Vec<Record>> {
    let mut claims = community.banks.catalogue.claims(bank, id)?;
    claims.retain(|record| {
        record.author() == community.banks.me
            && matches!(record.claim(), Claim::Taught { .. } | Claim::Withdrawn { .. })
    });
    Ok(claims)
}

fn teaches_copy(record: &Record) -> bool {
    matches!(record.claim(), Claim::Taught { evidence, .. } if is_shared_copy(evidence))
}

/// Whether an earlier publication wrote this withdrawal.
fn ends_copy(community: &Community, bank: &BankId, record: &Record) -> ApiResult<bool> {
    match record.claim().successor() {
        Some(successor) => Ok(own_claims(community, bank, &successor)?.iter().any(teaches_copy)),
        None => Ok(matches!(record.claim(), Claim::Withdrawn { reason, .. } if reason == DROPPED)),
    }
}
