//! A playbook's contribution to a public bank: several parts, and the ends of their earlier copies, as one
//! [text](crate::transfer::armor).

use std::io;

use folklore_fixes::tags::{CONTRIBUTION_TAG, Tags};
use folklore_protocol::{AuthorId, BankId, Claim, Incoming, Lesson, LessonId, Record};
use folklore_scope::PLACED_TAG;

use super::{
    armor::{self, Armored, MAX_TEXT_BYTES},
    bundle,
    container::invalid,
    contribution::{SignedContribution, introduction, readable_lesson},
};

/// The reason of a published part's withdrawal. It is stored and read back, so never reword it.
pub(crate) const DROPPED: &str = "its author's playbook no longer has it";

/// Records of one author.
pub struct SignedPlaybook {
    pub bank: BankId,
    pub author: AuthorId,
    entries: Vec<Entry>,
    bundle: Vec<u8>,
}

enum Entry {
    Part(Box<(Record, Lesson)>),
    End { lesson: LessonId, reason: String },
}

/// Whatever `folklore share` or `folklore dispute` has made.
pub enum AnyContribution {
    Single(Box<SignedContribution>),
    Playbook(SignedPlaybook),
}

/// Markdown for an issue or a pull request. `None` if no curator could read so much.
pub(crate) fn to_text(bundle: Vec<u8>) -> io::Result<Option<String>> {
    let text = format!("{}\n\n{}", introduction("playbook"), armor::write(&AnyContribution::from_bundle(bundle)?));
    Ok(if text.len() <= MAX_TEXT_BYTES { Some(text) } else { None })
}

impl SignedPlaybook {
    /// The parts that it teaches.
    pub fn parts(&self) -> Vec<LessonId> {
        let part = |entry: &Entry| if let Entry::Part(part) = entry { Some(part.1.id()) } else { None };
        self.entries.iter().filter_map(part).collect()
    }

    /// `None` unless the bundle has only a playbook's records.
    fn parse(bundle: &[u8]) -> io::Result<Option<Self>> {
        let (bank, items) = bundle::parse_small(bundle)?;
        let mut authors = Vec::new();
        let mut entries = Vec::new();
        for Incoming { record, body, .. } in items {
            let record = record.verify().map_err(|error| invalid(format!("it is altered: {error}")))?;
            authors.push(record.author());
            match Entry::of(record, body.as_deref())? {
                Some(entry) => entries.push(entry),
                None => return Ok(None),
            }
        }
        authors.dedup();
        let [author] = authors[..] else { return Ok(None) };
        Ok(Some(Self { bank, author, entries, bundle: bundle.to_vec() }))
    }

    pub fn bundle(&self) -> &[u8] {
        &self.bundle
    }

    pub fn readable(&self) -> String {
        let readable = |entry: &Entry| match entry {
            Entry::Part(part) => readable_lesson(part.0.fields(), &part.1),
            Entry::End { lesson, reason } => armor::labelled(&[("ends:", &lesson.to_string()), ("reason:", reason)]),
        };
        Vec::from_iter(self.entries.iter().map(readable)).join("\n\n")
    }
}

impl Entry {
    fn of(record: Record, body: Option<&[u8]>) -> io::Result<Option<Self>> {
        match (record.claim(), body) {
            (Claim::Taught { .. }, Some(body)) => {
                let lesson = Lesson::from_bytes(body).map_err(|error| invalid(error.to_string()))?;
                let is_part = lesson.tags.has(CONTRIBUTION_TAG) && lesson.tags.has(PLACED_TAG);
                Ok(if is_part { Some(Self::Part(Box::new((record, lesson)))) } else { None })
            }
            (claim @ Claim::Withdrawn { lesson_id, reason }, None)
                if reason == DROPPED || claim.successor().is_some() =>
            {
                Ok(Some(Self::End { lesson: *lesson_id, reason: reason.clone() }))
            }
            _ => Ok(None),
        }
    }
}

impl Armored for AnyContribution {
    fn from_bundle(bundle: Vec<u8>) -> io::Result<Self> {
        match SignedPlaybook::parse(&bundle)? {
            Some(playbook) => Ok(Self::Playbook(playbook)),
            None => Ok(Self::Single(Box::new(SignedContribution::from_bundle(bundle)?))),
        }
    }

    fn bundle(&self) -> &[u8] {
        match self {
            Self::Single(single) => single.bundle(),
            Self::Playbook(playbook) => playbook.bundle(),
        }
    }

    fn readable(&self) -> String {
        match self {
            Self::Single(single) => single.readable(),
            Self::Playbook(playbook) => playbook.readable(),
        }
    }
}
