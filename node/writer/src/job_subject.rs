//! Says what a queued reflection is about.

use folklore_api::JobSubject;
use folklore_model_jobs::{JobMaterial, Work};
use folklore_run_log::Inquiry;
use folklore_store::{run::digest_hex, storage::jobs::Job};

use super::{LessonWriter, complaints::Batch};

impl LessonWriter {
    /// `None` for a job that has none, or whose input is lost.
    pub fn subject_of(&self, job: &Job) -> Option<JobSubject> {
        let id = match Work::subject(&job.work)? {
            JobMaterial::Input(id) => id,
            JobMaterial::Episode(_) => return None,
            JobMaterial::Replies(batch) => {
                return Some(JobSubject { description: Batch::decode(&batch).ok()?.describe(), run: None });
            }
        };
        let input = self.queue.outline(&id).ok()?;
        let source = &input.source;
        let description = match &source.inquiry {
            None if input.grade.correction.is_some() => "a corrected run",
            None => "a run",
            Some(Inquiry::Guess { .. }) => "a failed run",
            Some(Inquiry::Revision { .. }) => "a lesson with bad results",
            Some(Inquiry::Merge { .. }) => "similar rules",
            Some(Inquiry::Verification { .. }) => "rules that another site has merged",
            Some(Inquiry::Relearning(_)) => "the runs behind erased rules",
            Some(Inquiry::History { .. }) => "imported cases",
        };
        let is_about_run = matches!(source.inquiry, None | Some(Inquiry::Guess { .. }));
        let run = match &source.run {
            Some(digest) if is_about_run => Some(digest_hex(digest)),
            // An imported row is stored neither as a run nor as a conversation.
            None if is_about_run && source.import_stamp_ms.is_none() => Some(source.conversation.clone()),
            _ => None,
        };
        Some(JobSubject { description: description.to_owned(), run })
    }
}
