//! Fills [packs](super::frame) with frames, and compresses them for a large store.

use super::{compression, frame::Frame};

/// The size to which packs are filled. Larger ones are written faster, but sled loads about nine packs to read one.
const PACK_BYTES: usize = 8 * 1024;

/// Puts frames of ascending arrival numbers into packs.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    first: u64,
    /// Reused across packs: regrowing it would double the time.
    bytes: Vec<u8>,
    compresses: bool,
}

impl Packer {
    /// A packer that, if it `compresses`, does so to the packs that are at least half full.
    pub fn new(compresses: bool) -> Self {
        Self { compresses, ..Self::default() }
    }

    /// Adds a frame. Returns a pack that had no room for it, with its lowest arrival number.
    pub fn push(&mut self, frame: &Frame<'_>) -> Option<(u64, sled::IVec)> {
        let full = if self.bytes.len() + frame.len() > PACK_BYTES { self.take() } else { None };
        if self.bytes.is_empty() {
            self.first = frame.key.arrival;
            self.bytes.reserve(PACK_BYTES);
        }
        frame.append(&mut self.bytes);
        full
    }

    /// The pack that is not full yet, if anything is in it.
    pub fn take(&mut self) -> Option<(u64, sled::IVec)> {
        let is_due = self.compresses && self.bytes.len() >= PACK_BYTES / 2;
        let compressed = is_due.then(|| compression::compress(&self.bytes)).flatten();
        let pack = (!self.bytes.is_empty()).then(|| (self.first, compressed.as_deref().unwrap_or(&self.bytes).into()));
        self.bytes.clear();
        pack
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::frame::{Key, Kind, MAX_PACK_BYTES, Tree};

    #[test]
    fn a_pack_is_cut_before_it_grows_too_long() {
        let payload = vec![7; PACK_BYTES / 3];
        let mut packer = Packer::default();
        let frame = |arrival| Frame {
            key: Key::first(Tree::Lesson, arrival),
            kind: Kind::Value,
            parts: 1,
            generation: 1,
            payload: &payload,
        };
        let mut packs: Vec<_> = (0..10).filter_map(|n| packer.push(&frame(n))).collect();
        packs.extend(packer.take());
        assert!(packs.iter().all(|(_, bytes)| bytes.len() <= MAX_PACK_BYTES));
        assert_eq!(packs.iter().map(|(first, _)| *first).collect::<Vec<_>>(), [0, 2, 4, 6, 8]);
    }
}
