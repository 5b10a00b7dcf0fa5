//! Keeps a correction within its scope: what holds on Linux or in one folder retires nothing anywhere else.

use folklore_api::{ApiResult, SupersedeResponse, SupersededLesson, TeachResponse};
use folklore_scope::{Scope, exception_tag};
use folklore_store::{learn::Draft, sameness::Wording};

use super::{Teacher, successor::SuccessorLesson};
use crate::NewVersion;

impl Teacher {
    /// Has `commit` store a successor, which replaces the old lessons that its scope covers. The others stay current,
    /// and it becomes an exception to those whose scope it meets. Safe to repeat.
    ///
    /// `commit` must teach through a handle [for that version](crate::Ingest::for_version).
    pub fn replace(
        &self,
        mut successor: SuccessorLesson,
        commit: impl FnOnce(Draft, NewVersion) -> ApiResult<TeachResponse>,
    ) -> ApiResult<SupersedeResponse> {
        let catalogue = self.0.ingest.catalogue();
        let fields = &mut successor.draft.fields;
        let scope = Scope::of(fields);
        let Some(places) = scope.places() else {
            return self.in_one_revision(|teacher| teacher.replace_wholly(successor, commit));
        };

        let mut covered = Vec::new();
        let mut kept = Vec::new();
        for replaced in &successor.old {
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
                format!("the new lesson replaces it only {places}")
            } else {
                format!("it never applied {places}")
            };
            let remedy = "If it is wrong everywhere, supersede both lessons and give no path or os";
            kept.push(SupersededLesson::unchanged(&replaced.id, &format!("{effect}. {remedy}")));
        }
        successor.old = covered;
        let mut response = self.in_one_revision(|teacher| teacher.replace_wholly(successor, commit))?;
        response.set_superseded(response.all_superseded().cloned().chain(kept).collect());
        Ok(response)
    }
}
