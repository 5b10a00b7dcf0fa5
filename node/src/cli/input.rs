//! Parses values from the command line and from stdin.

use std::{io::Read, num::NonZeroU64, ops::RangeInclusive, path::Path};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use folklore_api::{ApiError, ApiResult, Scope, TimeMs};
use folklore_protocol::LessonKind;
use folklore_workspace::{Project, remote};

/// Accepts the name of one of `choices`, and lists the names in `--help`.
pub(super) fn one_of<T: Copy + Send + Sync + 'static, const N: usize>(
    choices: [(&'static str, T); N],
) -> impl TypedValueParser<Value = T> {
    let find = move |word: String| choices.iter().find(|(name, _)| *name == word).map(|(_, value)| *value);
    PossibleValuesParser::new(choices.map(|(name, _)| name)).try_map(move |word| find(word).ok_or("unknown value"))
}

/// The content of the Markdown code fence that a model put around its JSON, or else the whole text.
///
/// It ends at the last fence, because the JSON may quote fences itself. Two blocks are therefore not valid JSON.
pub(super) fn unfenced(text: &str) -> &str {
    if text.trim_start().starts_with('{') {
        return text;
    }
    let first = ["```", "~~~"].into_iter().filter_map(|fence| Some((text.find(fence)?, fence))).min();
    let Some((at, fence)) = first else { return text };
    let Some((inside, _)) = text[at + fence.len()..].rsplit_once(fence) else { return text };
    let is_fence = |c: char| fence.contains(c);
    inside.trim_start_matches(|c: char| is_fence(c) || c == ' ' || c.is_alphanumeric()).trim_end_matches(is_fence)
}

pub(super) fn kinds() -> impl TypedValueParser<Value = LessonKind> {
    one_of(LessonKind::ALL.map(|kind| (kind.as_str(), kind)))
}

pub(super) fn scopes() -> impl TypedValueParser<Value = Scope> {
    one_of([("local", Scope::Local), ("network", Scope::Network)])
}

pub(super) fn number(range: RangeInclusive<usize>) -> impl TypedValueParser<Value = usize> {
    move |text: &str| {
        let number = text.parse::<usize>().ok().filter(|number| range.contains(number));
        number.ok_or_else(|| format!("expected a number from {} to {}", range.start(), range.end()))
    }
}

/// Parses a duration such as `30m` or `1h30m`.
pub(super) fn seconds(text: &str) -> Result<NonZeroU64, &'static str> {
    // The library reads `M` as months, so a slip would keep an invitation open for years.
    let duration = humantime::parse_duration(text).ok().filter(|it| it.subsec_nanos() == 0 && !text.contains('M'));
    duration
        .and_then(|it| NonZeroU64::new(it.as_secs()))
        .ok_or("expected a positive number followed by s, m, h, d or w")
}

/// Parses a UTC day, a timestamp as in JSON output, or a duration that ends now.
pub(super) fn time(text: &str) -> Result<TimeMs, &'static str> {
    let past = |seconds: NonZeroU64| TimeMs(TimeMs::now().0.saturating_sub(seconds.get().saturating_mul(1_000)));
    let start = text.trim_end_matches('Z').replace(' ', "T");
    let absolute =
        ["Z", ".000Z", ":00.000Z", "T00:00:00.000Z"].iter().find_map(|rest| format!("{start}{rest}").parse().ok());
    absolute
        .or_else(|| seconds(text).ok().map(past))
        .ok_or("expected a day such as 2026-11-30, or a period such as 12h or 7d")
}

/// The project of a folder, if `text` is an absolute path or starts with a dot, and else the project of that name.
pub(super) fn project(text: &str) -> ApiResult<Project> {
    let path = Path::new(text);
    if !path.is_absolute() && !text.starts_with('.') {
        return Ok(Project { name: remote::normalise(text), aliases: Vec::new(), root: path.into(), opted_out: false });
    }
    path.is_dir().then(|| Project::of(path)).ok_or_else(|| ApiError::not_found(format!("there is no folder {text}")))
}

/// Reads all of `input`, which may have up to `limit` bytes. `what` names it in errors.
pub(super) fn read_bytes(input: &mut dyn Read, limit: usize, what: &str) -> ApiResult<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = input.take(limit as u64 + 1).read_to_end(&mut bytes);
    if read.map_err(|error| ApiError::failed(format!("cannot read {what} from stdin: {error}")))? > limit {
        return Err(ApiError::bad_request(format!("{what} is longer than {limit} bytes, the limit: make it shorter")));
    }
    Ok(bytes)
}

pub(super) fn read_text(input: &mut dyn Read, limit: usize, what: &str) -> ApiResult<String> {
    let bytes = read_bytes(input, limit, what)?;
    let text = folklore_os::text::decode(&bytes).exact().map(str::to_owned);
    text.map_err(|_| ApiError::bad_request(format!("{what} on stdin is not UTF-8 text")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_positive_whole_seconds() {
        for (text, expected) in [("1s", 1), ("30m", 1_800), ("12h", 43_200), ("7d", 604_800), ("5w", 3_024_000)] {
            assert_eq!(seconds(text).map(NonZeroU64::get), Ok(expected), "{text}");
        }
        assert_eq!(seconds("1h30m"), seconds("90m"));
        for text in ["", "0", "0s", "30", "30M", "-1h", "1500ms", "soon", "99999999999999999999d"] {
            assert!(seconds(text).is_err(), "{text}");
        }
    }
}
