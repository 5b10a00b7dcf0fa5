//! Decodes the escapes of JSON, URLs and XML. A stored text may be cut short or mixed with prose, so no parser takes it.

use std::{borrow::Cow, iter::successors, sync::LazyLock};

use data_encoding::HEXLOWER_PERMISSIVE;
use regex::{Captures, Regex};

/// Bounds the passes over one text. Each layer is a document within a string of another.
const MAX_LAYERS: usize = 8;
/// Characters by their numbers. Adjacent units match together, because one character may take several.
const NUMERIC: &str = r"(?:\\u[[:xdigit:]]{4})+|(?:%[[:xdigit:]]{2})+|&(?:amp;)*#x?[[:xdigit:]]{1,7};";
const NAMED: &str = r#"\\[\\/"'nrtf]|&(?:amp|apos|quot|lt|gt|nbsp);"#;

static NUMERIC_ESCAPE: LazyLock<Regex> = LazyLock::new(|| Regex::new(NUMERIC).expect("the pattern is valid"));
static ESCAPE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(&format!("{NUMERIC}|{NAMED}")).expect("the pattern is valid"));

/// Whether decoding can bring out a letter or a digit.
pub(super) fn may_hide_letters(text: &str) -> bool {
    NUMERIC_ESCAPE.is_match(text)
}

/// `text`, and what it becomes after each round of decoding. Any of them may be the one that was meant: `CORP\nancy`
/// has no line break.
pub(super) fn layers(text: &str) -> impl Iterator<Item = Cow<'_, str>> {
    let layers = successors(Some(Cow::Borrowed(text)), |outer| {
        let inner = ESCAPE.replace_all(outer, |found: &Captures<'_>| decode(&found[0]).unwrap_or(found[0].to_owned()));
        (inner != *outer).then(|| Cow::Owned(inner.into_owned()))
    });
    layers.take(MAX_LAYERS)
}

/// `text` in ASCII: as in JSON, as in JSON within JSON, and as in a URL.
pub(super) fn encodings(text: &str) -> [String; 3] {
    let in_json = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    let in_url = |byte: u8| {
        let is_unreserved = byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        if is_unreserved { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    let json: String = text.encode_utf16().map(in_json).collect();
    [json.clone(), json.replace('\\', r"\\"), text.bytes().map(in_url).collect()]
}

fn decode(escape: &str) -> Option<String> {
    if escape.starts_with("\\u") {
        let units = escape.split("\\u").filter_map(|hex| u16::from_str_radix(hex, 16).ok());
        return Some(String::from_utf16_lossy(&Vec::from_iter(units)));
    }
    if escape.starts_with('%') {
        let bytes = HEXLOWER_PERMISSIVE.decode(escape.replace('%', "").as_bytes()).ok()?;
        return Some(String::from_utf8_lossy(&bytes).into_owned());
    }
    if let Some((_, number)) = escape.trim_end_matches(';').split_once('#') {
        let code = number.strip_prefix('x').map_or_else(|| number.parse(), |hex| u32::from_str_radix(hex, 16));
        return char::from_u32(code.ok()?).map(String::from);
    }
    let plain = match escape {
        "\\n" | "\\r" | "\\t" | "\\f" | "&nbsp;" => " ",
        "&amp;" => "&",
        "&apos;" => "'",
        "&quot;" => "\"",
        "&lt;" => "<",
        "&gt;" => ">",
        _ => escape.strip_prefix('\\')?,
    };
    Some(plain.to_owned())
}
