//! The packed terms of documents that are not in the index file.

/// Bytes of one block of packed documents. A block is never moved, so growing copies nothing.
const BLOCK_BYTES: usize = 1 << 20;

/// Where the terms of a document are.
#[derive(Clone, Copy, Debug)]
struct Document {
    block: u32,
    start: u32,
    bytes: u32,
}

/// Packed documents by number, in the order in which they came.
#[derive(Debug, Default)]
pub(super) struct Documents {
    blocks: Vec<Vec<u8>>,
    documents: Vec<Document>,
}

impl Documents {
    /// Appends a document.
    pub fn push(&mut self, packed: &[u8]) {
        if self.blocks.last().is_none_or(|block| block.len() + packed.len() > block.capacity()) {
            self.blocks.push(Vec::with_capacity(BLOCK_BYTES.max(packed.len())));
        }
        let block = (self.blocks.len() - 1) as u32;
        if let Some(last) = self.blocks.last_mut() {
            self.documents.push(Document { block, start: last.len() as u32, bytes: packed.len() as u32 });
            last.extend_from_slice(packed);
        }
    }

    /// A packed document by number; empty if absent.
    #[inline]
    pub fn get(&self, number: usize) -> &[u8] {
        let packed = |document: &Document| {
            let start = document.start as usize;
            self.blocks.get(document.block as usize)?.get(start..start + document.bytes as usize)
        };
        self.documents.get(number).and_then(packed).unwrap_or_default()
    }

    /// Total size of the packed documents, in bytes.
    pub fn bytes(&self) -> usize {
        self.blocks.iter().map(Vec::len).sum()
    }
}
