//! The public copy of a part of a playbook: its advice and its place, and nothing about the fleet that wrote it.

use folklore_fixes::tags::{CONTRIBUTION_TAG, ERROR_PREFIX, EXPIRES_PREFIX, SAFETY_TAG, TEMPORARY, TRIGGERS};
use folklore_privacy::{Redactions, public};
use folklore_protocol::{Lesson, MAX_TAGS};
use folklore_recall::is_hold_tag;
use folklore_scope::{Place, environment::environment_of, is_calls_tag, is_place_tag};
use folklore_scripts::routine;
use folklore_store::lesson_class::{Classified, LessonMark};

/// The copy of a part that belongs to tools or to a host, or else why it has none.
///
/// The copy is no rule, so no follower's writer rewrites or merges it.
pub(crate) fn of_part(part: &Lesson) -> Result<Lesson, String> {
    if let Some(environment) = environment_of(&part.tags) {
        return Err(format!("it is for the environment {environment}"));
    }
    let place = Place::of(&part.tags);
    if matches!(&place, Place::Host(host) if !host.is_public()) {
        return Err("its host is internal, local or a customer's".into());
    }
    let mut draft = public::without_project(part.fields().clone(), None);
    // A place that has the project's name cannot be published without it, and its addresses must stay valid.
    if Place::of(&draft.tags) != place {
        draft = part.fields().clone();
    }
    let (errors, others): (Vec<String>, Vec<String>) =
        draft.tags.iter().filter(|tag| concerns_advice(tag)).cloned().partition(|tag| tag.starts_with(ERROR_PREFIX));
    draft.domain.clear();
    draft.tags = place.tags();
    draft.tags.push(CONTRIBUTION_TAG.into());
    LessonMark::PlaybookPart.mark(&mut draft);
    if part.class().is_routine() {
        LessonMark::Routine.mark(&mut draft);
    } else {
        draft.task.clear();
    }
    draft.tags.extend(others.into_iter().chain(errors));
    draft.tags.truncate(MAX_TAGS);
    let copy = Redactions::default().lesson(draft).map_err(|error| format!("its copy is not valid: {error}"))?;
    if part.class().is_routine() && !routine::is_copy(part, &copy) {
        return Err("its code has the project's name, or something that redaction would change".into());
    }
    if Place::of(&copy.tags) == place { Ok(copy) } else { Err("its scope's name looks like a secret".into()) }
}

/// Whether a tag says when the advice holds, or warns of it. All other tags say where it comes from.
///
/// The false expiry of a routine from 0.1.8 passes too, so the copy keeps the id under which it was published.
fn concerns_advice(tag: &str) -> bool {
    [TRIGGERS, TEMPORARY, SAFETY_TAG].contains(&tag)
        || [ERROR_PREFIX, EXPIRES_PREFIX].iter().any(|prefix| tag.starts_with(prefix))
        || is_place_tag(tag)
        || is_calls_tag(tag)
        || is_hold_tag(tag)
}
