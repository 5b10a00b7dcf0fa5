//! Feeds a parsed TOML document to serde.
//!
//! The deserializer of `toml` does not fit: it accepts a list in place of a table, and its errors are finished
//! sentences in Rust's terms ("expected struct Run").

use std::fmt::Display;

use serde::de::{
    self, Deserializer, IntoDeserializer, Visitor,
    value::{MapDeserializer, SeqDeserializer},
};
use serde_path_to_error::Segment;
use toml::de::{DeTable, DeValue};

use super::{
    ScenarioError,
    place::{ScenarioPosition, line_at},
    schema::File,
};

pub(super) fn parse(text: &str) -> Result<DeValue<'_>, ScenarioError> {
    let root = DeTable::parse(text).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        ScenarioError::at(line_at(text, offset), error.message().replace('\n', "; "))
    })?;
    Ok(DeValue::Table(root.into_inner()))
}

pub(super) fn deserialize(document: &DeValue<'_>, root: &ScenarioPosition<'_>) -> Result<File, ScenarioError> {
    serde_path_to_error::deserialize(Input(document)).map_err(|error| {
        let place = error.path().iter().fold(root.clone(), |place, segment| match segment {
            Segment::Map { key } => place.key(key),
            Segment::Seq { index } => place.item(*index),
            _ => place,
        });
        match error.inner() {
            Mismatch::Expected(expected) => place.must_be(expected),
            Mismatch::ExpectedList => place.must_be_list(),
            Mismatch::MissingKey(key) => place.missing(key),
            Mismatch::UnknownKey { known } => place.unknown(known),
        }
    })
}

#[derive(Debug, thiserror::Error)]
#[error("{self:?}")]
enum Mismatch {
    Expected(String),
    ExpectedList,
    MissingKey(&'static str),
    UnknownKey { known: &'static [&'static str] },
}

impl de::Error for Mismatch {
    fn custom<T: Display>(expected: T) -> Self {
        Self::Expected(expected.to_string())
    }

    fn missing_field(key: &'static str) -> Self {
        Self::MissingKey(key)
    }

    fn unknown_field(_: &str, known: &'static [&'static str]) -> Self {
        Self::UnknownKey { known }
    }
}

fn expected<T>(what: &str) -> Result<T, Mismatch> {
    Err(Mismatch::Expected(what.into()))
}

struct Input<'a>(&'a DeValue<'a>);

impl<'de> Deserializer<'de> for Input<'_> {
    type Error = Mismatch;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        match self.0 {
            DeValue::String(text) => visitor.visit_str(text),
            DeValue::Boolean(truth) => visitor.visit_bool(*truth),
            DeValue::Integer(number) => match i64::from_str_radix(number.as_str(), number.radix()) {
                Ok(number) => visitor.visit_i64(number),
                Err(_) => self.deserialize_f64(visitor),
            },
            DeValue::Float(_) | DeValue::Datetime(_) => self.deserialize_f64(visitor),
            DeValue::Array(items) => {
                visitor.visit_seq(SeqDeserializer::new(items.iter().map(|item| Input(item.get_ref()))))
            }
            DeValue::Table(table) => {
                // The first mistake in the file is the one to report.
                let mut entries = Vec::from_iter(table);
                entries.sort_by_key(|(key, _)| key.span().start);
                let entries = entries.into_iter().map(|(key, value)| (&**key.get_ref(), Input(value.get_ref())));
                visitor.visit_map(MapDeserializer::new(entries))
            }
        }
    }

    /// Anything but a number becomes NaN, which every key refuses with its own message.
    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        let number = match self.0 {
            DeValue::Integer(number) => number.as_str().parse().ok(),
            DeValue::Float(number) => number.as_str().parse().ok(),
            _ => None,
        };
        visitor.visit_f64(number.unwrap_or(f64::NAN))
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        if self.0.is_bool() { self.deserialize_any(visitor) } else { expected("true or false") }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        if self.0.is_str() { self.deserialize_any(visitor) } else { expected("a quoted string") }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        if self.0.is_array() { self.deserialize_any(visitor) } else { Err(Mismatch::ExpectedList) }
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, Mismatch> {
        self.deserialize_map(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        if self.0.is_table() { self.deserialize_any(visitor) } else { expected("a table") }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Mismatch> {
        visitor.visit_some(self)
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 u64 f32 char str bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct
        enum identifier ignored_any
    }
}

impl IntoDeserializer<'_, Mismatch> for Input<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
