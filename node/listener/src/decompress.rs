//! Decompresses the body of a request, up to a limit.

use std::io::{self, Read};

use axum::{
    body::Bytes,
    http::{HeaderMap, header},
};
use flate2::read::{MultiGzDecoder, ZlibDecoder};

#[derive(Debug, thiserror::Error)]
pub enum DecompressError {
    #[error("this Content-Encoding is not supported: use gzip, deflate or zstd")]
    Unsupported,
    #[error("cannot decompress the request: {0}")]
    Damaged(#[from] io::Error),
    #[error("the decompressed request is too long")]
    TooLong,
}

/// Undoes the `Content-Encoding` of `headers`, if there is one.
pub fn decompress(headers: &HeaderMap, bytes: &Bytes, limit: usize) -> Result<Bytes, DecompressError> {
    let Some(encoding) = headers.get(header::CONTENT_ENCODING) else { return Ok(bytes.clone()) };
    let decoder: Box<dyn Read + '_> = match encoding.as_bytes().trim_ascii().to_ascii_lowercase().as_slice() {
        b"" | b"identity" => return Ok(bytes.clone()),
        b"gzip" | b"x-gzip" => Box::new(MultiGzDecoder::new(&bytes[..])),
        b"deflate" => Box::new(ZlibDecoder::new(&bytes[..])),
        b"zstd" => Box::new(zstd::Decoder::new(&bytes[..])?),
        _ => return Err(DecompressError::Unsupported),
    };
    let mut decoded = Vec::new();
    decoder.take(limit as u64 + 1).read_to_end(&mut decoded)?;
    if decoded.len() > limit { Err(DecompressError::TooLong) } else { Ok(decoded.into()) }
}
