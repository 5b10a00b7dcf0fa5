//! Steps through JSON one value at a time, so that a caller can skip bytes that it knows.

use std::ops::Range;

use serde::Deserialize;
use serde_json::{Deserializer, value::RawValue};

use super::splice::span;

pub(crate) struct Scanner<'a> {
    pub json: &'a [u8],
    pub offset: usize,
}

impl<'a> Scanner<'a> {
    /// What is left, without the white space at its start.
    pub fn rest(&self) -> &'a [u8] {
        self.json[self.offset..].trim_ascii_start()
    }

    /// Steps over `token` if it comes next.
    pub fn take(&mut self, token: u8) -> bool {
        let Some(rest) = self.rest().strip_prefix(&[token]) else { return false };
        self.offset = self.json.len() - rest.len();
        true
    }

    /// The next value and its position. `None` if it is invalid or incomplete.
    pub fn value(&mut self) -> Option<(&'a RawValue, Range<usize>)> {
        let value = <&RawValue>::deserialize(&mut Deserializer::from_slice(self.rest())).ok()?;
        let position = span(self.json, value);
        self.offset = position.end;
        Some((value, position))
    }

    /// Steps over a field's name and its colon.
    pub fn name(&mut self) -> Option<String> {
        let name = serde_json::from_str(self.value()?.0.get()).ok()?;
        self.take(b':').then_some(name)
    }
}
