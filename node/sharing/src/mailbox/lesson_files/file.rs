//! The format of a lesson file: one author's enrolment and its records about one lesson, as a contribution.
//!
//! A private bank's id is a capability, and a working tree is copied further than a mailbox. The records therefore have
//! only the half of the id that the team file has too. A member restores the rest before it checks the signatures.

use std::io;

use folklore_api::short_id;
use folklore_protocol::{
    BankId, Claim, Incoming, Lesson, LessonId, RecordFields, Statement, UnverifiedRecord, canonical,
};

use crate::transfer::{
    armor::{self, Armored},
    bundle,
    container::invalid,
    contribution::readable_lesson,
};

/// At the top of a checkout.
pub(super) const FOLDER: &str = ".folklore-lessons";
/// Several times the size of a file with the longest lesson.
pub(super) const MAX_FILE_BYTES: u64 = 256 * 1024;
const PUBLIC_ID_BYTES: usize = 16;
const NAME_HASH_CHARS: usize = 16;
const INTRODUCTION: &str = "An agent recorded this with Folklore. Once it is merged, the team's agents get it.\n\
    To reject it, delete this file before merging. It is signed, so it cannot be edited.\n\
    Git's history keeps this text, even if the lesson is erased later.\n";

pub(super) struct LessonFile {
    masked_bank: BankId,
    /// With the masked id, so their signatures do not match.
    items: Vec<Incoming>,
    bundle: Vec<u8>,
    readable: String,
}

impl LessonFile {
    pub fn new(bank: &BankId, items: &[Incoming]) -> io::Result<Self> {
        let masked = mask(bank);
        Self::from_bundle(bundle::encode_batch(&masked, &with_bank(items, masked)?)?)
    }

    /// The records of a file, with their signatures checked. `None` if they are another bank's.
    pub fn read(bank: &BankId, bytes: &[u8]) -> io::Result<Option<Vec<Incoming>>> {
        let file: Self = armor::read(bytes)?;
        if file.masked_bank != mask(bank) {
            return Ok(None);
        }
        let items = with_bank(&file.items, *bank)?;
        for item in &items {
            item.record.clone().verify().map_err(|error| invalid(format!("it is altered: {error}")))?;
        }
        Ok(Some(items))
    }

    /// The path from the top of a checkout. It depends on the contents, so two branches never differ in one file.
    pub fn path(&self, lesson: &LessonId) -> String {
        let hash = blake3::hash(self.to_text().as_bytes()).to_hex();
        format!("{}{}.md", Self::path_prefix(lesson), &hash[..NAME_HASH_CHARS])
    }

    /// What the paths of all files about a lesson start with.
    pub fn path_prefix(lesson: &LessonId) -> String {
        format!("{FOLDER}/{}-", short_id(&lesson.to_string()))
    }

    pub fn to_text(&self) -> String {
        format!("{INTRODUCTION}\n{}", armor::write(self))
    }
}

impl Armored for LessonFile {
    fn from_bundle(bundle: Vec<u8>) -> io::Result<Self> {
        let (masked_bank, items) = bundle::parse_small(&bundle)?;
        if items.windows(2).any(|pair| pair[0].record.fields().author != pair[1].record.fields().author) {
            return Err(invalid("it has several authors"));
        }
        let readable = items.iter().map(describe).collect::<io::Result<Vec<_>>>()?.join("\n");
        Ok(Self { masked_bank, items, bundle, readable })
    }

    fn bundle(&self) -> &[u8] {
        &self.bundle
    }

    fn readable(&self) -> String {
        self.readable.clone()
    }
}

/// The lesson whose file holds a claim, if files hold such claims. A correction shares one with what it replaces.
pub(super) fn subject(claim: &Claim) -> Option<LessonId> {
    match claim {
        Claim::Taught { .. } | Claim::Withdrawn { .. } | Claim::Disputed { .. } => {
            claim.successor().or(claim.lesson_id())
        }
        _ => None,
    }
}

/// What a reviewer sees of a record. A record without such a text is refused.
fn describe(item: &Incoming) -> io::Result<String> {
    let fields = item.record.fields();
    if let Some(body) = &item.body {
        let lesson = Lesson::from_bytes(body).map_err(|error| invalid(error.to_string()))?;
        return Ok(readable_lesson(fields, &lesson));
    }
    if let Some(Statement::Enrolled { name }) = Statement::of(&fields.claim) {
        return Ok(armor::labelled(&[("member:", &name)]));
    }
    let (label, lesson, reason) = match &fields.claim {
        Claim::Taught { lesson_id, .. } => ("taught:", lesson_id, ""),
        Claim::Withdrawn { lesson_id, reason } => ("retires:", lesson_id, reason.as_str()),
        Claim::Disputed { lesson_id, reason } => ("dispute:", lesson_id, reason.as_str()),
        _ => return Err(invalid("it has a record that is no lesson, withdrawal or dispute")),
    };
    Ok(armor::labelled(&[(label, &lesson.to_string()), ("reason:", reason)]))
}

fn mask(bank: &BankId) -> BankId {
    let mut masked = *bank;
    masked.0[PUBLIC_ID_BYTES..].fill(0);
    masked
}

/// The same records and signatures under another bank id.
fn with_bank(items: &[Incoming], bank: BankId) -> io::Result<Vec<Incoming>> {
    let mut changed = Vec::new();
    for Incoming { record, body } in items {
        // Ids have a fixed length, so the signature starts where it did.
        let mut bytes = canonical::encode(&RecordFields { bank, ..record.fields().clone() });
        bytes.extend(record.bytes().iter().skip(bytes.len()));
        let record = UnverifiedRecord::parse(&bytes).map_err(|error| invalid(error.to_string()))?;
        changed.push(Incoming { record, body: body.clone() });
    }
    Ok(changed)
}
