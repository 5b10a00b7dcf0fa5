//! Synthetic lessons, and the claims that teach them.

use std::sync::Arc;

use folklore_protocol::{Claim, Evidence, Lesson, LessonDraft, LessonKind};

/// The claim that teaches [`lesson`] `number`, and its body.
pub(crate) fn teaching(number: u64) -> (Claim, Option<Arc<[u8]>>) {
    taught(&lesson(number))
}

/// The claim that teaches a lesson, and its body.
pub(super) fn taught(lesson: &Lesson) -> (Claim, Option<Arc<[u8]>>) {
    (Claim::Taught { lesson_id: lesson.id(), evidence: Evidence::told("sim") }, Some(lesson.bytes().clone()))
}

/// A synthetic lesson, whose text differs for every number.
pub fn lesson(number: u64) -> Lesson {
    let words = ["refund", "index", "migrate", "login", "invoice", "deploy", "parse", "cancel"];
    let word = words[(number % words.len() as u64) as usize];
    Lesson::new(LessonDraft {
        kind: LessonKind::Pitfall,
        title: format!("Case {number}: {word} before checking"),
        applies_when: format!("a {word} is asked for in case {number}"),
        not_when: String::new(),
        content: format!("The {word} of case {number} failed because its state was not read first [step 3]. ")
            .repeat(6),
        task: format!("{word} case {number}"),
        domain: "sim".into(),
        tags: Vec::new(),
    })
    .expect("a lesson within limits")
}
