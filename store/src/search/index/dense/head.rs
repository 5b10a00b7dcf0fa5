//! The header file of a vector index: the embedder's identity and the quantization basis.
//!
//! ```text
//! magic "FLKVECT3" · length of the body u32 · body · BLAKE3 of all before, 32 bytes
//! body: name and revision of the embedder (u16 length, bytes) · dim u32 · seed u64 · form u8 · codes u8 · basis u8
//!       if basis is 1: training vectors u32 · centres u32 · f32 × dim per centre
//!       · if directions are learned at this dimension: f32 × dim per centre and code bit
//! ```
//!
//! Form 1 stores exact vectors, form 2 quantization residuals, form 3 packed rows. Codes 1 are short; codes 2 are long and relative to list
//! centroids. Numbers are little-endian. The header file is replaced atomically. If its layout is unknown, the index is
//! rebuilt.

use std::{fs, io, path::Path};

use ndarray::{Array2, ArrayView2};

use super::{
    MAX_DIM,
    basis::{Basis, learns},
    block::{Precision, Shape},
};
use crate::search::embed::EmbedderIdentity;

const MAGIC: &[u8; 8] = b"FLKVECT3";
const HASH_BYTES: usize = 32;
/// In the order of their stored numbers, from 1.
const FORMS: [Precision; 3] = [Precision::Exact, Precision::Compact, Precision::Packed];
const SHORT: u8 = 1;
const LONG: u8 = 2;
/// Upper bound on the header's size. Covers the names and either the maximum number of centroids at 4,096 dimensions,
/// or directions at 512 dimensions learned at every doubling of the index.
const HEAD_BYTES_MAX: u64 = 256 << 20;

/// The decoded header.
#[derive(Debug, Clone)]
pub(super) struct Head {
    pub identity: EmbedderIdentity,
    pub shape: Shape,
    /// The seed of the random rotation.
    pub seed: u64,
    /// Learned when the first block is full.
    pub basis: Option<Basis>,
}

impl Head {
    pub fn new(identity: EmbedderIdentity, shape: Shape, seed: u64) -> Self {
        Head { identity, shape, seed, basis: None }
    }

    /// The head in a file; `None` if there is none, or if it is damaged.
    pub fn read(path: &Path) -> io::Result<Option<Self>> {
        match fs::metadata(path) {
            Ok(meta) if meta.len() > HEAD_BYTES_MAX => Ok(None),
            Ok(_) => Ok(Self::decode(&fs::read(path)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Durably replaces the header file at `path`.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        replace(path, &self.encode())
    }

    fn encode(&self) -> Vec<u8> {
        let mut body = Vec::new();
        for text in [&self.identity.name, &self.identity.revision] {
            let bytes = text.as_bytes().get(..text.len().min(usize::from(u16::MAX))).unwrap_or_default();
            body.extend((bytes.len() as u16).to_le_bytes());
            body.extend(bytes);
        }
        body.extend((self.identity.dim as u32).to_le_bytes());
        body.extend(self.seed.to_le_bytes());
        body.extend((1..).zip(FORMS).find_map(|(form, it)| (it == self.shape.precision).then_some::<u8>(form)));
        body.push(if self.shape.parted { LONG } else { SHORT });
        body.push(self.basis.is_some().into());
        if let Some(basis) = &self.basis {
            body.extend(basis.learned_of().to_le_bytes());
            body.extend((basis.centres().nrows() as u32).to_le_bytes());
            for rows in std::iter::once(basis.centres()).chain(basis.learned()) {
                body.extend(rows.iter().flat_map(|x| x.to_le_bytes()));
            }
        }
        let mut out = [&MAGIC[..], &(body.len() as u32).to_le_bytes(), &body].concat();
        out.extend(blake3::hash(&out).as_bytes());
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (bytes, hash) = bytes.split_last_chunk::<HASH_BYTES>()?;
        if blake3::hash(bytes) != *hash {
            return None;
        }
        let mut rest = bytes.strip_prefix(MAGIC)?;
        let len = u32::from_le_bytes(take(&mut rest)?) as usize;
        if rest.len() != len {
            return None;
        }
        let mut text = || {
            let len = u16::from_le_bytes(take(&mut rest)?).into();
            let (text, after) = rest.split_at_checked(len)?;
            rest = after;
            String::from_utf8(text.to_vec()).ok()
        };
        let (name, revision) = (text()?, text()?);
        let dim = u32::from_le_bytes(take(&mut rest)?) as usize;
        let seed = u64::from_le_bytes(take(&mut rest)?);
        let [form, codes, has_basis] = take::<3>(&mut rest)?;
        if ![SHORT, LONG].contains(&codes) || has_basis > 1 {
            return None;
        }
        let precision = *FORMS.get(usize::from(form).checked_sub(1)?)?;
        let shape = Shape { dim, precision, parted: codes == LONG };
        let basis = match has_basis {
            1 => Some(decode_basis(rest, shape, seed)?),
            _ if rest.is_empty() => None,
            _ => return None,
        };
        Some(Head { identity: EmbedderIdentity { name, revision, dim }, shape, seed, basis })
    }
}

fn decode_basis(mut rest: &[u8], shape: Shape, seed: u64) -> Option<Basis> {
    let learned_of = u32::from_le_bytes(take(&mut rest)?);
    let centres = u32::from_le_bytes(take(&mut rest)?) as usize;
    let (numbers, after) = rest.as_chunks::<4>();
    // Without components there could be any number of centres, and each takes memory.
    if !after.is_empty() || centres == 0 || !(1..=MAX_DIM).contains(&shape.dim) {
        return None;
    }
    let numbers: Vec<f32> = numbers.iter().map(|x| f32::from_le_bytes(*x)).collect();
    let (own, directions) = numbers.split_at_checked(centres.checked_mul(shape.dim)?)?;
    let len = shape.code_len();
    let learned: Vec<Array2<f32>> = directions
        .chunks(len * shape.dim)
        .map(|rows| Array2::from_shape_vec((len, shape.dim), rows.to_vec()).ok())
        .collect::<Option<_>>()?;
    let expected = if learns(shape.dim, len) { centres } else { 0 };
    let own = ArrayView2::from_shape((centres, shape.dim), own).ok()?;
    (learned.len() == expected).then(|| Basis::kept(own, learned, learned_of, len, seed))
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (first, after) = rest.split_first_chunk::<N>()?;
    *rest = after;
    Some(*first)
}

/// Atomically and durably replaces `path` through a temporary file.
pub(super) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    folklore_os::Replacement::via(&path.with_extension("new"), path)?.with(bytes)?.commit().map(drop)
}

/// Decodes and re-encodes a header; `None` if it is damaged.
pub(crate) fn reread(bytes: &[u8]) -> Option<Vec<u8>> {
    Head::decode(bytes).map(|head| head.encode())
}

#[cfg(test)]
mod tests {
    use super::{super::samples::gaussian_unit, *};

    fn head(basis: bool, parted: bool) -> Head {
        let identity = EmbedderIdentity { name: "näme".into(), revision: "1".into(), dim: 70 };
        let shape = Shape { dim: 70, precision: Precision::Exact, parted };
        let mut head = Head::new(identity, shape, 9);
        let sample = |seed| Array2::from_shape_vec((3, 70), gaussian_unit(210, seed)).unwrap();
        if parted {
            head.basis = Some(Basis::of_lists(sample(1).view(), shape.code_len(), 9));
        } else if basis {
            let mut basis = Basis::learn(sample(1).view(), 3, shape.code_len(), 9);
            basis.learn_more(sample(2).view(), 6, 9);
            head.basis = Some(basis);
        }
        head
    }

    #[test]
    fn a_head_is_read_as_it_was_written() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("head");
        assert!(Head::read(&path).unwrap().is_none());
        for (basis, parted) in [(false, false), (true, false), (true, true)] {
            let head = head(basis, parted);
            head.write(&path).unwrap();
            let read = Head::read(&path).unwrap().unwrap();
            assert_eq!((read.identity, read.seed, read.shape), (head.identity, 9, head.shape));
            let numbers = |basis: &Option<Basis>| {
                let basis = basis.as_ref()?;
                let learned = basis.learned().map(|rows| rows.to_owned()).collect::<Vec<_>>();
                Some((basis.centres().to_owned(), learned, basis.learned_of()))
            };
            assert_eq!(numbers(&read.basis), numbers(&head.basis));
            let learned = numbers(&read.basis).map_or(0, |numbers| numbers.1.len());
            assert_eq!(learned, if basis && !parted { 2 } else { 0 });
        }
    }

    /// A head whose hash is right, with a body of these last bytes.
    fn sealed(dim: u32, tail: &[u8]) -> Vec<u8> {
        let body = [&[0; 4][..], &dim.to_le_bytes(), &[0; 8], tail].concat();
        let head = [&MAGIC[..], &(body.len() as u32).to_le_bytes(), &body].concat();
        [&head[..], blake3::hash(&head).as_bytes()].concat()
    }

    #[test]
    fn a_head_has_one_encoding_and_lists_that_take_no_bytes_are_none() {
        for right in [[1, 1, 0], [2, 1, 0], [2, 2, 0], [3, 2, 0]] {
            assert!(Head::decode(&sealed(3, &right)).is_some(), "{right:?}");
        }
        let endless = [&[1, 1, 1][..], &[9, 0, 0, 0], &[255; 4]].concat();
        let wrong: [(u32, &[u8]); 8] = [
            (3, &[0, 1, 0]),
            (3, &[4, 1, 0]),
            (3, &[1, 0, 0]),
            (3, &[1, 3, 0]),
            (3, &[1, 1, 2]),
            (3, &[1, 1, 0, 9]),
            (0, &endless),
            (3, &endless),
        ];
        for (dim, tail) in wrong {
            assert!(Head::decode(&sealed(dim, tail)).is_none(), "{dim} {tail:?}");
        }
    }

    #[test]
    fn a_damaged_or_short_head_is_none() {
        let bytes = head(true, false).encode();
        assert!(Head::decode(&bytes).is_some());
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 1;
            assert!(Head::decode(&flipped).is_none() && Head::decode(&bytes[..at]).is_none(), "{at}");
        }
    }
}
