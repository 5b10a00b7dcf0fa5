//! Builds a thread's index from its file, and salvages a damaged file.

use std::{fs::File, io};

use folklore_protocol::thread::{ItemId, ThreadItem};

use super::{LogError, ThreadLog, open, parse_header};
use crate::threads::{
    Listing,
    loss::Loss,
    records::{self, COMMIT_BYTES, Kind, RecordPosition, Records},
};

/// What a pass over a file has found, besides its items.
#[derive(Default)]
struct Findings {
    file_bytes: u64,
    last_commit: Option<Listing>,
    is_damaged: bool,
    /// The end of the last damage that may have held an item.
    lost_until: u64,
}

impl Findings {
    fn note_gap(&mut self, start: u64, end: u64) {
        self.is_damaged = true;
        // An entry is larger than a commit, and the loss of a chunk shows in the entries that need it.
        if end - start > COMMIT_BYTES as u64 {
            self.lost_until = end;
        }
    }
}

impl ThreadLog {
    /// Reads and checks the whole file. A write that a crash has cut off is undone, and damaged items are dropped.
    ///
    /// `known` is a state that the file has had.
    pub(in crate::threads) fn load(mut self, known: Option<Listing>) -> Result<Self, LogError> {
        self.loss = Loss::read(&self.path)?;
        let (findings, exists) = match open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => (Findings::default(), false),
            file => (self.load_records(&file?)?, true),
        };
        let committed = findings.last_commit.unwrap_or_default().progress();
        let lacks_commit = known.is_some_and(|known| known.progress() > committed);
        if findings.is_damaged || lacks_commit || self.listing().progress() < committed {
            self.salvage(&findings, known);
        } else if exists && self.bytes == 0 {
            records::remove_file(&self.path)?;
            return self.cleared().load(known);
        } else if self.bytes < findings.file_bytes {
            open(&self.path)?.set_len(self.bytes)?;
            return self.cleared().load(known);
        }
        self.review_loss();
        Ok(self)
    }

    fn load_records(&mut self, file: &File) -> Result<Findings, LogError> {
        let mut findings = Findings { file_bytes: file.metadata()?.len(), ..Findings::default() };
        let mut records = Records::new(file, findings.file_bytes);
        let mut last_commit = Vec::new();
        let mut end = 0;
        while let Some((place, id)) = records.next_record()? {
            if place.offset > end {
                findings.note_gap(end, place.offset);
            }
            end = place.end();
            if !self.load_record(place, id, &records.payload, findings.is_damaged)? {
                findings.note_gap(place.offset, end);
            } else if place.kind == Kind::Commit {
                last_commit.clone_from(&records.payload);
            }
        }
        if records.has_skipped {
            findings.note_gap(end, findings.file_bytes);
        }
        findings.last_commit = records::parse_commit(&last_commit);
        Ok(findings)
    }

    /// Returns false if the record cannot be used. After damage, an item may lack its chunks, or be a part of another
    /// item's data that looks like a record.
    fn load_record(
        &mut self,
        place: RecordPosition,
        id: ItemId,
        payload: &[u8],
        is_suspect: bool,
    ) -> Result<bool, LogError> {
        match place.kind {
            Kind::Header if place.offset > 0 => return Ok(false),
            Kind::Header => return Ok(parse_header(payload)?.as_ref() == Some(&self.id)),
            Kind::Commit => self.bytes = place.end(),
            Kind::Leaf | Kind::Branch if !is_suspect => {
                self.index.add_chunk(id);
                self.places.push(place);
            }
            Kind::Leaf | Kind::Branch | Kind::Entry => {
                let Some(item) = records::decode::<ThreadItem>(payload) else { return Ok(false) };
                if is_suspect && !self.is_sound(id, &item) {
                    return Ok(false);
                }
                self.add(place, id, &item);
            }
        }
        Ok(true)
    }

    fn is_sound(&self, id: ItemId, item: &ThreadItem) -> bool {
        let (bank, key) = self.name();
        let is_authentic = match item {
            ThreadItem::Entry(entry) => entry.is_authentic(bank, key),
            _ => true,
        };
        let is_new = item.id(bank, key) == id && self.index.position(&id).is_none();
        is_authentic && is_new && item.refs().iter().all(|id| self.index.has_chunk(id))
    }

    /// Works out what is lost. The rest can be read and deleted even if there is no room to repair the file.
    fn salvage(&mut self, findings: &Findings, known: Option<Listing>) {
        let left = self.listing().progress();
        let final_commit = findings.last_commit.filter(|_| self.bytes >= findings.lost_until);
        let states = known.into_iter().chain(final_commit);
        let whole = states.max_by_key(Listing::progress);
        let has_lost = match whole {
            Some(whole) if whole.progress() >= left => whole.progress() > left,
            _ => findings.lost_until > 0,
        };
        if has_lost {
            tracing::error!(path = %self.path.display(), "a thread has lost entries to damage: run 'folklore doctor'");
            let whole = whole.filter(|whole| whole.progress() > left);
            let lacks_end = whole.map(|it| it.summary) != findings.last_commit.map(|it| it.summary);
            let is_recent = lacks_end || findings.lost_until > self.latest_offset();
            let loss = self.loss.get_or_insert_with(|| Loss::new(&self.index, whole));
            if is_recent && whole.is_none_or(|whole| whole.has_content) {
                loss.extend_to_latest(&self.index);
            }
        } else {
            tracing::warn!(path = %self.path.display(), "repairing a thread's damaged file, which has lost no entry");
        }
        self.bytes = findings.file_bytes;
        self.needs_repair = true;
        if let Err(error) = self.repair() {
            tracing::warn!(path = %self.path.display(), %error, "cannot repair a thread's file yet");
        }
    }

    /// Where the latest checkpoint of the outermost graph is in the file, or 0.
    fn latest_offset(&self) -> u64 {
        let entry = self.index.latest("").and_then(|address| self.index.checkpoint(&address));
        entry.and_then(|id| self.index.position(&id)).map_or(0, |position| self.places[position as usize].offset)
    }
}
