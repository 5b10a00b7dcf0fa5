//! Keeps a correction within its scope: what holds on Linux or in one folder retires nothing anywhere else.

use folklore_protocol::{BankId, LessonDraft};
use folklore_store::sameness::Wording;

use super::{Episodes, Replaced};
use crate::{
    api::{Answer, SupersedeResponse, SupersededLesson, TeachResponse},
    recall::triggers,
    scope::{Scope, StatedScope, exception_tag},
};

impl Episodes {
    /// Like [`Self::replace`], for the lessons among `old` that the new one covers. The others stay current, and the
    /// new lesson becomes an exception to those whose scope it meets. `stated` has been applied to `fields`.
    pub fn replace_in_scope(
        &self,
        bank: &BankId,
        mut fields: LessonDraft,
        stated: &StatedScope,
        old: &[Replaced],
        commit: impl FnOnce(LessonDraft) -> Answer<TeachResponse>,
    ) -> Answer<SupersedeResponse> {
        let catalogue = self.0.ingest.catalogue();
        // Text of another bank must not reach this one's readers.
        let mut in_bank = Vec::new();
        for Replaced { id, .. } in old.iter().filter(|it| it.bank == *bank) {
            in_bank.extend(catalogue.lesson(id)?);
        }
        stated.inherit(&mut fields, &in_bank)?;
        let scope = Scope::of(&fields);
        let Some(places) = scope.places() else { return self.replace(bank, fields, old, commit) };

        let mut covered = Vec::new();
        let mut kept = Vec::new();
        for replaced in old {
            // The same words under another scope can only be meant to move the lesson there.
            let wider = catalogue.lesson(&replaced.id)?.filter(|lesson| {
                let is_moved = Wording::of_text(&fields.content).is_same_text(&Wording::of_text(&lesson.content));
                !is_moved && !scope.covers_places_of(&Scope::of(lesson))
            });
            let Some(wider) = wider else {
                covered.push(*replaced);
                continue;
            };
            let effect = if scope.may_overlap(&Scope::of(&wider)) {
                fields.tags.push(exception_tag(&replaced.id));
                if replaced.bank == *bank {
                    triggers::inherit_phrases(&mut fields, &wider);
                }
                format!("the new lesson replaces it only {places}")
            } else {
                format!("it never applied {places}")
            };
            let remedy = "If it is wrong everywhere, supersede both lessons and give no path or os";
            kept.push(SupersededLesson::unchanged(&replaced.id, &format!("{effect}. {remedy}")));
        }
        let mut response = self.replace(bank, fields, &covered, commit)?;
        response.set_superseded(response.all_superseded().cloned().chain(kept).collect());
        Ok(response)
    }
}
