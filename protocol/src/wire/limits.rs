//! Limits shared by several message types.

use crate::model::canonical::DecodeError;

/// Bytes of records and bodies in one message: the largest record with its body fits, with room for the envelope.
pub const ITEMS_BUDGET_BYTES: usize = 48 * 1024;

pub(crate) fn at_most(what: &str, len: usize, limit: usize) -> Result<(), DecodeError> {
    if len > limit {
        return Err(DecodeError::Invalid(format!("{len} {what}, the limit is {limit}")));
    }
    Ok(())
}
