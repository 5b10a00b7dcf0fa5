//! Contributions to a public bank: one lesson or one dispute, as [text](crate::transfer::armor) for an issue or a pull request.

use std::io;

use folklore_fixes::tags::CONTRIBUTION_TAG;
use folklore_protocol::{Claim, Lesson, LessonId, Record, RecordFields};

use super::{
    armor::{self, Armored},
    bundle,
    container::invalid,
};

pub struct SignedContribution {
    pub record: Record,
    pub subject: ContributionSubject,
    /// A bundle of only the record and its lesson.
    bundle: Vec<u8>,
}

/// What a contribution's record says.
pub enum ContributionSubject {
    Lesson(Lesson),
    Dispute { lesson: LessonId, reason: String },
}

impl SignedContribution {
    pub fn lesson_id(&self) -> LessonId {
        match &self.subject {
            ContributionSubject::Lesson(lesson) => lesson.id(),
            ContributionSubject::Dispute { lesson, .. } => *lesson,
        }
    }

    pub fn noun(&self) -> &'static str {
        match self.subject {
            ContributionSubject::Lesson(_) => "lesson",
            ContributionSubject::Dispute { .. } => "dispute",
        }
    }

    /// Markdown for an issue or a pull request.
    pub(crate) fn to_text(&self) -> String {
        format!("{}\n\n{}", introduction(self.noun()), armor::write(self))
    }
}

/// The sentences before a contribution's code block.
pub(super) fn introduction(noun: &str) -> String {
    format!("A {noun} for this Folklore bank. A curator saves this text and runs `folklore bundle read FILE`.")
}

impl Armored for SignedContribution {
    fn from_bundle(bundle: Vec<u8>) -> io::Result<Self> {
        let not_one = || invalid("its signed copy is not one lesson from 'folklore share', nor one dispute");
        let [item] = <[_; 1]>::try_from(bundle::parse_small(&bundle)?.1).map_err(|_| not_one())?;
        let record = item.record.verify().map_err(|error| invalid(format!("it is altered: {error}")))?;
        let subject = match (record.claim(), item.body) {
            (Claim::Taught { .. }, Some(body)) => {
                let lesson = Lesson::from_bytes(&body).map_err(|error| invalid(error.to_string()))?;
                if !lesson.tags.iter().any(|tag| tag == CONTRIBUTION_TAG) {
                    return Err(not_one());
                }
                ContributionSubject::Lesson(lesson)
            }
            (Claim::Disputed { lesson_id, reason }, None) => {
                ContributionSubject::Dispute { lesson: *lesson_id, reason: reason.clone() }
            }
            _ => return Err(not_one()),
        };
        Ok(Self { record, subject, bundle })
    }

    fn bundle(&self) -> &[u8] {
        &self.bundle
    }

    fn readable(&self) -> String {
        match &self.subject {
            ContributionSubject::Lesson(lesson) => readable_lesson(self.record.fields(), lesson),
            ContributionSubject::Dispute { lesson, reason } => armor::labelled(&[
                ("dispute:", &lesson.to_string()),
                ("reason:", reason),
                ("author:", &self.record.author().to_string()),
            ]),
        }
    }
}

/// All text of a lesson, and of the record that teaches it.
pub(crate) fn readable_lesson(record: &RecordFields, lesson: &Lesson) -> String {
    let lesson = lesson.fields();
    let mut source = Vec::new();
    if let Claim::Taught { evidence, .. } = &record.claim {
        source.extend([&evidence.induced_by, &evidence.judged_by, &evidence.agent].map(String::as_str));
        source.retain(|name| !name.is_empty());
    }
    armor::labelled(&[
        ("title:", lesson.title.as_str()),
        ("when:", &lesson.applies_when),
        ("content:", &lesson.content),
        ("unless:", &lesson.not_when),
        ("task:", &lesson.task),
        ("domain:", &lesson.domain),
        ("kind:", lesson.kind.as_str()),
        ("tags:", &lesson.tags.join(", ")),
        ("source:", &source.join(", ")),
        ("author:", &record.author.to_string()),
    ])
}
