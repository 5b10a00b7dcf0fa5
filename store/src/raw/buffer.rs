//! An aligned byte buffer, and zero-copy casts between bytes and numbers.

#[cfg(target_endian = "big")]
compile_error!("the vector index requires a little-endian target");

/// Zeroed bytes, aligned so that numbers can be looked at in place as in a mapped file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Buffer {
    lines: Vec<Line>,
    len: usize,
}

/// Uses integers so that the OS supplies zeroed memory lazily, and no page is touched before use.
type Line = [u64; 8];

impl Buffer {
    /// `len` zeros.
    pub fn zeroed(len: usize) -> Self {
        Buffer { lines: vec![[0; 8]; len.div_ceil(64)], len }
    }

    pub fn bytes(&self) -> &[u8] {
        bytemuck::cast_slice(&self.lines).get(..self.len).unwrap_or_default()
    }

    pub fn bytes_mut(&mut self) -> &mut [u8] {
        bytemuck::cast_slice_mut(&mut self.lines).get_mut(..self.len).unwrap_or_default()
    }
}

/// The bytes as floats; empty if their alignment or length does not fit.
pub(crate) fn as_f32(bytes: &[u8]) -> &[f32] {
    bytemuck::try_cast_slice(bytes).unwrap_or_default()
}

/// The bytes as 16-bit integers; empty if their alignment or length does not fit.
pub(crate) fn as_i16(bytes: &[u8]) -> &[i16] {
    bytemuck::try_cast_slice(bytes).unwrap_or_default()
}

pub(crate) fn as_i8(bytes: &[u8]) -> &[i8] {
    bytemuck::cast_slice(bytes)
}

pub(crate) fn as_bytes(floats: &[f32]) -> &[u8] {
    bytemuck::cast_slice(floats)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_looked_at_in_place_or_not_at_all() {
        let mut buffer = Buffer::zeroed(70);
        buffer.bytes_mut()[..4].copy_from_slice(&1.5f32.to_le_bytes());
        buffer.bytes_mut()[4..6].copy_from_slice(&(-2i16).to_le_bytes());
        let bytes = buffer.bytes();
        assert_eq!(bytes.len(), 70);
        assert_eq!(as_f32(&bytes[..8])[0], 1.5);
        assert_eq!(as_i16(&bytes[4..6]), [-2]);
        assert_eq!(as_i8(&bytes[4..6]), [-2, -1]);
        assert_eq!(as_bytes(&[1.5]), &bytes[..4]);
        assert!(as_f32(&bytes[1..5]).is_empty() && as_f32(&bytes[..6]).is_empty() && as_i16(&bytes[1..3]).is_empty());
        assert!(Buffer::default().bytes().is_empty());
    }
}
