//! Lenient JSON parsing for external input, shared with the importers.

pub(crate) use folklore_formats::json::{read, same_name, strip_bom};
