//! A record's checksum: the first 32 bits of its BLAKE3 hash, after the record, with a space for 0 and a tab for 1.
//!
//! JSON ignores trailing white space, so earlier releases and tools such as `jq` read these records unchanged.

const BITS: usize = 32;

/// Ends `record` with its checksum and a line break.
pub fn append(mut record: Vec<u8>) -> Vec<u8> {
    let checksum = checksum_of(&record);
    record.extend_from_slice(&checksum);
    record.push(b'\n');
    record
}

/// Whether the record has a checksum that does not match it.
pub fn is_wrong(record: &[u8]) -> bool {
    matches(record) == Some(false)
}

/// `None` if the record has no checksum.
pub fn matches(record: &[u8]) -> Option<bool> {
    let (content, checksum) = record.strip_suffix(b"\n").unwrap_or(record).split_last_chunk::<BITS>()?;
    let is_present = checksum.iter().all(|byte| *byte == b' ' || *byte == b'\t');
    is_present.then(|| *checksum == checksum_of(content))
}

/// Each byte's lowest bit comes first.
fn checksum_of(content: &[u8]) -> [u8; BITS] {
    let hash = blake3::hash(content);
    std::array::from_fn(|bit| if hash.as_bytes()[bit / 8] & (1 << (bit % 8)) == 0 { b' ' } else { b'\t' })
}
