//! The kinds of value in a scenario file. Each error completes the sentence "KEY must be …".

use serde::Deserialize;
use toml::Value;

use super::{MAX_DURATION_MS, units};

#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "Value", bound = "T: TryFrom<i64>")]
pub(super) struct Integer<T, const MIN: i64, const MAX: i64>(pub T);

impl<T: TryFrom<i64>, const MIN: i64, const MAX: i64> TryFrom<Value> for Integer<T, MIN, MAX> {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        integer(&value, MIN, MAX).map(Self)
    }
}

pub(super) fn integer<T: TryFrom<i64>>(value: &Value, min: i64, max: i64) -> Result<T, String> {
    let number = value.as_integer().filter(|number| (min..=max).contains(number));
    let number = number.and_then(|number| T::try_from(number).ok());
    number.ok_or_else(|| format!("a whole number from {min} to {max}"))
}

pub(super) struct Number<const MIN: i64, const MAX: i64>(pub f64);

impl<'de, const MIN: i64, const MAX: i64> Deserialize<'de> for Number<MIN, MAX> {
    fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        match f64::deserialize(input) {
            Ok(number) if (MIN as f64..=MAX as f64).contains(&number) => Ok(Self(number)),
            _ => Err(serde::de::Error::custom(format!("a number from {MIN} to {MAX}"))),
        }
    }
}

/// Declares a newtype that deserializes through the function `$parse`.
macro_rules! newtype {
    ($name:ident($inner:ty), $parse:ident) => {
        #[derive(Clone, Copy)]
        pub(super) struct $name(pub $inner);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                let value = Value::deserialize(input)?;
                $parse(&value).map(Self).map_err(serde::de::Error::custom)
            }
        }
    };
}

newtype!(Share(u32), share_ppm);
newtype!(Duration(u64), duration_ms);
newtype!(PositiveDuration(u64), positive_duration_ms);
newtype!(SignedDuration(i64), signed_duration_ms);
newtype!(Size(u64), size_bytes);
newtype!(Rate(u64), rate_bytes_per_s);

fn share_ppm(value: &Value) -> Result<u32, &'static str> {
    let ppm = match value {
        Value::String(text) => units::percent_ppm(text),
        Value::Float(share) => units::share_ppm(*share),
        Value::Integer(share) => units::share_ppm(*share as f64),
        _ => None,
    };
    ppm.ok_or("a share from 0 to 1, or a text such as \"2%\"")
}

fn bounded_ms(text: &str) -> Option<u64> {
    units::duration_ms(text).filter(|ms| *ms <= MAX_DURATION_MS)
}

fn duration_ms(value: &Value) -> Result<u64, &'static str> {
    value.as_str().and_then(bounded_ms).ok_or("a duration such as \"8h\", \"1h30m\" or \"250ms\", at most \"3650d\"")
}

fn positive_duration_ms(value: &Value) -> Result<u64, &'static str> {
    match duration_ms(value)? {
        0 => Err("a positive duration"),
        ms => Ok(ms),
    }
}

fn signed_duration_ms(value: &Value) -> Result<i64, &'static str> {
    let text = value.as_str().unwrap_or_default();
    let ms = match text.strip_prefix('-') {
        Some(magnitude) => bounded_ms(magnitude).map(|ms| -(ms as i64)),
        None => bounded_ms(text).map(|ms| ms as i64),
    };
    ms.ok_or("a duration such as \"90s\" or \"-2h\"")
}

fn size_bytes(value: &Value) -> Result<u64, &'static str> {
    value.as_str().and_then(units::size_bytes).ok_or("a size such as \"256KiB\"")
}

fn rate_bytes_per_s(value: &Value) -> Result<u64, &'static str> {
    let rate = value.as_str().and_then(units::rate_bytes_per_s);
    rate.filter(|rate| *rate > 0).ok_or("a rate such as \"10Mbit/s\" or \"128KiB/s\"")
}
