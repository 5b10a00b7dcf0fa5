//! Matches file names against the wildcards `*`, `?` and `[a-z]`, and expands `{a,b}`.
//!
//! `globset` does not fit. It matches bytes, so neither `?` nor `[é]` matches `é`, and it compiles a regular expression
//! for each pattern, which costs as much as dozens of matches here.

/// The patterns that the braces of one pattern may stand for.
pub(crate) const MAX_ALTERNATIVES: usize = 32;
pub(crate) const WILDCARDS: [char; 3] = ['*', '?', '['];

/// `None` if there are too many. Braces without a comma are part of a name.
pub fn expand_braces(pattern: &str) -> Option<Vec<String>> {
    let mut waiting = vec![pattern.to_owned()];
    let mut expanded = Vec::new();
    while let Some(text) = waiting.pop() {
        let innermost = text.rmatch_indices('{').find_map(|(open, _)| {
            let (choices, rest) = text[open + 1..].split_once('}')?;
            choices.contains(',').then_some((&text[..open], choices, rest))
        });
        match innermost {
            Some((start, choices, rest)) => {
                waiting.extend(choices.split(',').map(|choice| format!("{start}{}{rest}", choice.trim())));
            }
            None => expanded.push(text),
        }
        if waiting.len() + expanded.len() > MAX_ALTERNATIVES {
            return None;
        }
    }
    Some(expanded)
}

/// A name also matches itself, because frameworks call folders `[id]`.
pub fn matches_name(segment: &str, name: &str) -> bool {
    if segment == name || !segment.contains(WILDCARDS) {
        return segment == name;
    }
    let characters: Vec<char> = name.chars().collect();
    matches_with_stars(&tokens(segment), &characters, |token| *token == "*", |token, it| matches_token(token, *it))
}

/// Each token is one character, or a class such as `[a-z]`.
fn tokens(mut segment: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = segment.chars().next() {
        let class_end = if first == '[' { segment.find(']') } else { None };
        let (token, rest) = segment.split_at(class_end.map_or(first.len_utf8(), |end| end + 1));
        tokens.push(token);
        segment = rest;
    }
    tokens
}

fn matches_token(token: &str, character: char) -> bool {
    let Some(class) = token.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) else {
        return token == "?" || token.starts_with(character);
    };
    let negated = class.strip_prefix(['!', '^']);
    let mut members = negated.unwrap_or(class).chars();
    let mut is_member = false;
    while let Some(first) = members.next() {
        let is_range = members.as_str().starts_with('-') && members.as_str().len() > 1;
        let last = if is_range { members.nth(1).unwrap_or(first) } else { first };
        is_member |= (first..=last).contains(&character);
    }
    is_member != negated.is_some()
}

/// Whether `pattern` matches all of `items`. A star stands for any number of items. Only the latest star is ever
/// retried, so the time is at most the product of the two lengths.
pub(crate) fn matches_with_stars<P, T>(
    pattern: &[P],
    items: &[T],
    is_star: impl Fn(&P) -> bool,
    accepts: impl Fn(&P, &T) -> bool,
) -> bool {
    let mut in_pattern = 0;
    let mut in_items = 0;
    let mut retry = None;
    while let Some(item) = items.get(in_items) {
        match (pattern.get(in_pattern), &mut retry) {
            (Some(part), _) if is_star(part) => {
                in_pattern += 1;
                retry = Some((in_pattern, in_items));
            }
            (Some(part), _) if accepts(part, item) => {
                in_pattern += 1;
                in_items += 1;
            }
            (_, Some((after_star, end_of_star))) => {
                *end_of_star += 1;
                in_pattern = *after_star;
                in_items = *end_of_star;
            }
            (_, None) => return false,
        }
    }
    pattern[in_pattern..].iter().all(is_star)
}
