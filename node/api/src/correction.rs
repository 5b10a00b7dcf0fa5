//! A correction: what would have been right in a run, according to a grader or a reviewer.

use folklore_formats::outcomes::MAX_CORRECTION_BYTES;
use folklore_protocol::LessonId;

use super::{ApiError, ApiResult, NoExample, short_id};

/// The reply to a correction that no model will read.
pub const NO_AUTHOR: &str = "the correction was not kept, because no model reads ended runs: configure \
                                    [induction] in folklore.toml, and send it again";

/// The reply to a correction that must not reach a shared rule.
pub const FOLLOWS_EXCEPTION: &str = "the correction was not kept, because its run followed this site's \
                                           exception to a shared rule: change that with 'folklore edit'";

/// The reply to a correction whose run has had others that are no longer kept.
pub const OLDEST_LEFT_OUT: &str = "the model does not get the run's oldest corrections, because only the latest \
                                          16 are kept, within 32 KiB and for at most 30 days: send again what still holds";

/// The reply to a correction for which neither the queue nor its overflow has room.
pub const QUEUE_FULL: &str = "the outcome is stored, but its correction is not queued, because too many \
    corrections are queued for the model: see 'folklore jobs', and send it again later";

/// The warnings about a grade that is stored whole. The libraries know them by their first four words.
pub const RUN_LACKS_STEPS: &str = "the grade is stored, but its run may lack steps, because a gateway has lost \
    some or no longer answers: see the gateways' logs";
pub const CALL_TOO_LONG: &str = "the grade is stored, but its run may lack steps, because a call was too long to \
    read (over 32 MiB, 8,192 turns or 250,000 JSON values): shorten the tools' results or the history";
pub const CALL_NOT_DECODED: &str = "the grade is stored, but its run may lack steps, because a call's \
    Content-Encoding could not be read: use gzip, deflate or zstd";
pub const RUN_LACKS_ANSWER: &str =
    "the grade is stored, but its run has no final answer: that was empty, is under way, or was lost";
pub const RUN_MAY_BE_SPLIT: &str = "the grade is stored, but another site may have a part of its run: send all \
    calls of a run to one site, under a name that is unique in the fleet";
pub const NODE_REFUSED: &str = "the grade is stored, but no other site will learn from it, because the fleet \
    does not accept this node: see 'folklore doctor'";

/// The starts of two more such warnings.
pub const GRADE_WAITS: &str = "the grade is stored at this site, and waits to be delivered";
pub const SEVERAL_RUNS: &str = "the grade is stored, but several runs have this name";

const LESSONS_STAY: &str =
    "the grade is stored, but lessons from this run stay in use, because they have other support";

/// The warning about the `lessons` that may still say what a removed correction said. `None` if there are none.
pub fn staying_lessons(lessons: &[LessonId]) -> Option<String> {
    if lessons.is_empty() {
        return None;
    }
    let ids = Vec::from_iter(lessons.iter().map(|id| short_id(&id.to_string()).to_owned()));
    Some(format!("{LESSONS_STAY}: check that they do not repeat the old correction ({})", ids.join(", ")))
}

/// Whether a warning is about a grade's run, lessons or node, and not about the grade itself.
pub fn is_about_run(reason: &str) -> bool {
    [RUN_LACKS_STEPS, CALL_TOO_LONG, CALL_NOT_DECODED, RUN_LACKS_ANSWER, RUN_MAY_BE_SPLIT, NODE_REFUSED]
        .contains(&reason)
        || [LESSONS_STAY, GRADE_WAITS, SEVERAL_RUNS].iter().any(|start| reason.starts_with(start))
}

/// Whether a reason for "no lesson" warns the sender of a grade.
pub fn is_about_correction(reason: &str) -> bool {
    [NO_AUTHOR, OLDEST_LEFT_OUT, QUEUE_FULL].contains(&reason) || NoExample::is_reason(reason) || is_about_run(reason)
}

/// Refuses a correction that is too long. A blank one counts as none.
pub(crate) fn checked_correction(correction: Option<String>) -> ApiResult<Option<String>> {
    match correction {
        Some(text) if text.len() > MAX_CORRECTION_BYTES => Err(ApiError::bad_request(format!(
            "the correction has {} bytes, the limit is {MAX_CORRECTION_BYTES}: shorten it and send it again",
            text.len()
        ))),
        correction => Ok(correction.filter(|text| !text.trim().is_empty())),
    }
}
