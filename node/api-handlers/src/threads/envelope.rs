//! Opens the envelope in which `folklore_memory.langgraph` stores its data, so that an erasure can search that.
//!
//! It is the byte 1, and then MessagePack: a pair of a cipher's name or nil, and the zlib stream that the cipher got.

use std::{
    io::{self, Read},
    iter,
};

use flate2::read::ZlibDecoder;

/// The format, and the start of the pair.
const START: [u8; 2] = [1, 0x92];
const NIL: u8 = 0xc0;
/// The checkpointer's limit on a value.
const MAX_CONTENT_BYTES: u64 = 128 << 20;

/// `None` if the content is encrypted. The data of another checkpointer is its own content.
pub(super) fn open(data: &[u8]) -> Option<Vec<u8>> {
    let Some(pair) = data.strip_prefix(&START) else { return Some(data.to_vec()) };
    match Vec::from_iter(strings(pair).take(2)).as_slice() {
        [_cipher, _ciphertext] => None,
        [stream] => Some(inflate(stream).unwrap_or_else(|_| data.to_vec())),
        _ => Some(data.to_vec()),
    }
}

fn inflate(stream: &[u8]) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    ZlibDecoder::new(stream).take(MAX_CONTENT_BYTES).read_to_end(&mut content)?;
    Ok(content)
}

/// The texts and byte strings in MessagePack, in order. It ends at a type that the checkpointer's own records lack.
pub(super) fn strings(mut packed: &[u8]) -> impl Iterator<Item = &[u8]> {
    iter::from_fn(move || {
        loop {
            let (&marker, rest) = packed.split_first()?;
            // The size of the number that follows the marker, and whether that is the length of a string.
            let (width, is_length) = match marker {
                0x00..=0x7f | 0x90..=0xbf | NIL | 0xc2 | 0xc3 | 0xe0..=0xff => (0, false),
                0xc4 | 0xd9 => (1, true),
                0xc5 | 0xda => (2, true),
                0xc6 | 0xdb => (4, true),
                0xcc | 0xd0 => (1, false),
                0xcd | 0xd1 | 0xdc => (2, false),
                0xce | 0xd2 | 0xdd => (4, false),
                _ => return None,
            };
            let (number, rest) = rest.split_at_checked(width)?;
            let length = match marker {
                0xa0..=0xbf => usize::from(marker - 0xa0),
                _ if is_length => number.iter().fold(0, |length, &byte| (length << 8) | usize::from(byte)),
                _ => {
                    packed = rest;
                    continue;
                }
            };
            let (string, rest) = rest.split_at_checked(length)?;
            packed = rest;
            return Some(string);
        }
    })
}
