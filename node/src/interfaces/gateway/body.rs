//! Receives a request's body, and decompresses it.

use std::io::{self, Read};

use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, header},
};
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use futures::{StreamExt, stream};

use super::{error::GatewayError, traffic::Unread};

/// A longer request is not read, whether it has this length before or after decompression.
const MAX_READ_BYTES: usize = 32 * 1024 * 1024;

pub(super) enum Received {
    Whole(Bytes),
    /// A stream of the same bytes.
    TooLong(Body),
}

pub(super) async fn receive(body: Body) -> Result<Received, GatewayError> {
    let mut chunks = body.into_data_stream();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.map_err(|_| GatewayError::IncompleteBody)?);
        if bytes.len() > MAX_READ_BYTES {
            return Ok(Received::TooLong(Body::from_stream(stream::iter([Ok(Bytes::from(bytes))]).chain(chunks))));
        }
    }
    Ok(Received::Whole(bytes.into()))
}

pub(super) fn decompress(headers: &HeaderMap, bytes: &Bytes) -> Result<Bytes, Unread> {
    let Some(encoding) = headers.get(header::CONTENT_ENCODING) else { return Ok(bytes.clone()) };
    let decoded = match encoding.as_bytes().trim_ascii().to_ascii_lowercase().as_slice() {
        b"" | b"identity" => return Ok(bytes.clone()),
        b"gzip" | b"x-gzip" => read_bounded(MultiGzDecoder::new(&bytes[..])),
        b"deflate" => read_bounded(ZlibDecoder::new(&bytes[..])),
        b"zstd" => zstd::Decoder::new(&bytes[..]).and_then(read_bounded),
        _ => return Err(Unread::Encoding),
    };
    match decoded {
        Ok(decoded) if decoded.len() > MAX_READ_BYTES => Err(Unread::TooLong),
        Ok(decoded) => Ok(decoded.into()),
        Err(_) => Err(Unread::Encoding),
    }
}

fn read_bounded(decoder: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    decoder.take(MAX_READ_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
