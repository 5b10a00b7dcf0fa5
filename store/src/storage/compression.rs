//! The compressed form of a [pack](super::frame), which large stores use. It takes about half of the space, but a
//! damaged byte costs all of the pack's values instead of one.
//!
//! ```text
//!  0  magic    4   "FLZ" and the version
//!  4  length   4   of the data, little-endian
//!  8  BLAKE3  32   keyed, over the data
//! 40  data         zstd: the pack's frames without their hashes, which would not compress
//! ```

use std::borrow::Cow;

use super::frame::{self, Frame, HASHED_HEADER_BYTES, MAX_PACK_BYTES, Tree};

const MAGIC: &[u8; 4] = b"FLZ\x01";
const HEADER_BYTES: usize = 40;
const HASH_KEY: &[u8; 32] = b"folklore 2026 compressed pack v1";
/// Higher levels save under 3 % more.
const LEVEL: i32 = 1;

/// Compresses a pack of intact frames. `None` if that saves less than a quarter.
pub(crate) fn compress(pack: &[u8]) -> Option<Vec<u8>> {
    let (mut rest, mut stripped) = (pack, Vec::with_capacity(pack.len()));
    while !rest.is_empty() {
        let frame = Frame::unchecked(rest).ok()?;
        stripped.extend_from_slice(&rest[..HASHED_HEADER_BYTES]);
        stripped.extend_from_slice(frame.payload);
        rest = &rest[frame.len()..];
    }
    let value = seal(&zstd::bulk::compress(&stripped, LEVEL).ok()?);
    (4 * value.len() <= 3 * pack.len()).then_some(value)
}

fn seal(data: &[u8]) -> Vec<u8> {
    [MAGIC, &(data.len() as u32).to_le_bytes()[..], blake3::keyed_hash(HASH_KEY, data).as_bytes(), data].concat()
}

/// The frames of a stored pack in either form. A damaged compressed pack is returned as it is, and has no frames.
pub(crate) fn expand(value: &[u8]) -> Cow<'_, [u8]> {
    at_start(value).filter(|(len, _)| *len == value.len()).map_or(Cow::Borrowed(value), |(_, pack)| pack.into())
}

/// The stored length and the frames of an intact compressed pack at the start of `bytes`.
fn at_start(bytes: &[u8]) -> Option<(usize, Vec<u8>)> {
    let (len, rest) = bytes.strip_prefix(MAGIC)?.split_first_chunk::<4>()?;
    let (hash, rest) = rest.split_first_chunk::<32>()?;
    let data = rest.get(..u32::from_le_bytes(*len) as usize).filter(|data| data.len() < MAX_PACK_BYTES)?;
    if blake3::keyed_hash(HASH_KEY, data) != *hash {
        return None;
    }
    let stripped = zstd::bulk::decompress(data, MAX_PACK_BYTES).ok()?;
    let (mut rest, mut pack) = (&stripped[..], Vec::with_capacity(2 * stripped.len()));
    while !rest.is_empty() {
        let (head, after) = rest.split_first_chunk()?;
        let frame = frame::decode(head, after).ok().filter(|it| matches!(it.key.tree, Tree::Record | Tree::Lesson))?;
        frame.append(&mut pack);
        rest = &after[frame.payload.len()..];
    }
    Some((HEADER_BYTES + data.len(), pack))
}

/// The intact compressed packs in raw bytes: where each starts, its stored length and its frames.
pub(crate) fn carve(bytes: &[u8]) -> impl Iterator<Item = (usize, usize, Vec<u8>)> {
    let starts = bytes.windows(MAGIC.len()).enumerate().filter(|(_, window)| window == MAGIC);
    starts.filter_map(|(at, _)| at_start(&bytes[at..]).map(|(len, pack)| (at, len, pack)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::frame::{Key, Kind};

    fn pack(tree: Tree, payloads: impl Iterator<Item = Vec<u8>>) -> Vec<u8> {
        let frame = |(arrival, payload): (u64, Vec<u8>)| {
            Frame { key: Key::first(tree, arrival), kind: Kind::Value, parts: 1, generation: 1, payload: &payload }
                .to_bytes()
        };
        (0..).zip(payloads).flat_map(frame).collect()
    }

    fn prose() -> impl Iterator<Item = Vec<u8>> {
        (0..9).map(|n| format!("Run the migration {n} before the tests of the billing service.").into_bytes())
    }

    #[test]
    fn a_pack_expands_to_its_own_bytes_from_either_form() {
        let pack = pack(Tree::Lesson, prose());
        let value = compress(&pack).unwrap();
        assert_eq!((&*expand(&value), &*expand(&pack)), (&pack[..], &pack[..]));
        let raw = [&b"FLZ\x01 rubbish"[..], &value, b"FLZ"].concat();
        assert_eq!(Vec::from_iter(carve(&raw)), [(12, value.len(), pack)]);
    }

    #[test]
    fn a_pack_that_barely_shrinks_is_not_compressed() {
        let noise = |n: u8| {
            let mut bytes = vec![0; 900];
            blake3::Hasher::new().update(&[n]).finalize_xof().fill(&mut bytes);
            bytes
        };
        assert_eq!(compress(&pack(Tree::Lesson, (0..8).map(noise))), None);
    }

    #[test]
    fn any_flipped_bit_or_cut_leaves_no_frame() {
        let good = compress(&pack(Tree::Lesson, prose())).unwrap();
        let is_refused = |value: &[u8]| frame::unpack(&expand(value)).all(|piece| piece.is_err());
        for at in 0..good.len() {
            assert!(is_refused(&good[..at]), "cut at {at}");
            for bit in 0..8 {
                let mut bad = good.clone();
                bad[at] ^= 1 << bit;
                assert!(is_refused(&bad), "byte {at} bit {bit}");
            }
        }
    }

    #[test]
    fn a_forged_pack_can_neither_grow_past_the_limit_nor_hold_settings() {
        let lessons = pack(Tree::Lesson, (0..100).map(|_| vec![0; 1000]));
        for forged in [lessons, pack(Tree::Setting, prose())] {
            assert_eq!(at_start(&compress(&forged).unwrap()), None);
        }
    }
}
