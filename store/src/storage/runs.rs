//! Stored runs. A finished run is an indexed header and opaque bytes; an open run is a step [`log`].

pub mod log;
pub mod state;

use folklore_protocol::{
    Outcome, RunDigest,
    canonical::{self, DecodeError},
};
use serde::{Deserialize, Serialize};

/// Maximum task key length in bytes. Callers should hash longer keys.
pub const MAX_TASK_KEY_BYTES: usize = 1024;
/// Longest run, bytes. The longest agent runs published as files are about 5 MB.
pub const MAX_RUN_BYTES: usize = 32 * 1024 * 1024;
/// Room for a head: the task key, the digest and lengths.
const MAX_HEAD_BYTES: usize = MAX_TASK_KEY_BYTES + 128;

/// A run in the bank.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunRow {
    /// The run's BLAKE3 digest, computed by the caller. Runs are deduplicated by digest.
    pub digest: RunDigest,
    /// Identifies the task. All runs of one task share this key.
    pub task_key: String,
    /// The run's outcome.
    pub outcome: Outcome,
    /// The encoded run. The store splits and reassembles these bytes without interpreting them.
    pub bytes: Vec<u8>,
    /// The stored outcome that `outcome` may replace if the run exists. Not persisted.
    pub over: Outcome,
}

/// The result of writing a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunStored {
    /// The run was new and has been stored.
    Stored,
    /// The run was already stored; nothing changed.
    Duplicate,
    /// The run existed and its outcome was updated.
    Relabelled,
}

/// A stored run's header.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunHead {
    pub digest: RunDigest,
    pub task_key: String,
    pub outcome: Outcome,
    pub len: u64,
}

impl RunRow {
    /// The value in the bank: the length of the head (2 bytes, little-endian), the head, the bytes.
    pub(crate) fn to_value(&self) -> Vec<u8> {
        let head = canonical::encode(&RunHead {
            digest: self.digest,
            task_key: self.task_key.clone(),
            outcome: self.outcome,
            len: self.bytes.len() as u64,
        });
        let mut out = Vec::with_capacity(2 + head.len() + self.bytes.len());
        out.extend_from_slice(&(head.len() as u16).to_le_bytes());
        out.extend_from_slice(&head);
        out.extend_from_slice(&self.bytes);
        out
    }

    pub(crate) fn from_value(value: &[u8]) -> Result<Self, DecodeError> {
        let (head, bytes) = RunHead::split_off(value)?;
        if bytes.len() as u64 != head.len {
            return Err(DecodeError::Invalid(format!("{} bytes of a run of {}", bytes.len(), head.len)));
        }
        let RunHead { digest, task_key, outcome, len: _ } = head;
        Ok(Self { digest, task_key, outcome, bytes: bytes.to_vec(), over: Outcome::Unknown })
    }
}

impl RunHead {
    /// Decodes a run's header and returns it with the remaining bytes. The value's first part is enough.
    pub(crate) fn split_off(value: &[u8]) -> Result<(Self, &[u8]), DecodeError> {
        let (len, rest) = value.split_first_chunk::<2>().ok_or(DecodeError::Empty)?;
        let (head, bytes) = rest
            .split_at_checked(usize::from(u16::from_le_bytes(*len)))
            .ok_or_else(|| DecodeError::Malformed("truncated run header".into()))?;
        Ok((canonical::decode::<Self, MAX_HEAD_BYTES>(head)?, bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_reads_back_and_a_cut_one_does_not() {
        let run = RunRow {
            digest: [5; 32],
            task_key: "k".repeat(MAX_TASK_KEY_BYTES),
            outcome: Outcome::Partial,
            bytes: vec![1; 5000],
            over: Outcome::Unknown,
        };
        let value = run.to_value();
        assert_eq!(RunRow::from_value(&value), Ok(run));
        for len in [0, 1, 2, 40, 1100, value.len() - 1] {
            assert!(RunRow::from_value(&value[..len]).is_err(), "{len}");
        }
    }
}
