//! Checks a file against its ETag, which is the SHA-256 of a large file, or the git object id of a small one.

use std::{
    fs::File,
    io::{self, BufRead, BufReader},
    path::Path,
};

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256};
use data_encoding::HEXLOWER;

const SHA1_DIGITS: usize = 40;
const SHA256_DIGITS: usize = 64;

pub(super) fn is_checksum(etag: &str) -> bool {
    matches!(etag.len(), SHA1_DIGITS | SHA256_DIGITS) && HEXLOWER.decode(etag.as_bytes()).is_ok()
}

pub(super) fn matches(path: &Path, etag: &str) -> io::Result<bool> {
    let file = File::open(path)?;
    let mut hash = Context::new(&SHA256);
    if etag.len() == SHA1_DIGITS {
        hash = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
        hash.update(format!("blob {}\0", file.metadata()?.len()).as_bytes());
    }
    let mut reader = BufReader::new(file);
    loop {
        let chunk = reader.fill_buf()?;
        if chunk.is_empty() {
            return Ok(HEXLOWER.encode(hash.finish().as_ref()) == etag);
        }
        hash.update(chunk);
        let length = chunk.len();
        reader.consume(length);
    }
}
