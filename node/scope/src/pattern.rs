//! Glob patterns for a project's paths, read as in `.gitignore`, with `{a,b}` added.
//!
//! A pattern is matched as it is written. Compiling one would cost more than all its uses, and a bank has thousands.

use folklore_api::{ApiError, ApiResult};
use folklore_formats::brief;

use crate::wildcards::{MAX_ALTERNATIVES, WILDCARDS, expand_braces, matches_name, matches_with_stars};

const MAX_PATTERN_BYTES: usize = 200;
/// The names in all alternatives of a pattern together.
const MAX_SEGMENTS: usize = 128;
const ANY_DEPTH: &str = "**";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathPattern {
    text: String,
    /// Each has no braces, starts at the project's root, and also matches what is below a folder.
    alternatives: Vec<Vec<String>>,
}

impl PathPattern {
    pub fn parse(text: &str) -> ApiResult<Self> {
        let refuse = |why: &str| ApiError::bad_request(format!("the path '{}' {why}", brief(text)));
        if text.len() > MAX_PATTERN_BYTES {
            return Err(refuse(&format!("is longer than {MAX_PATTERN_BYTES} bytes: name its folder")));
        }
        let text = text.trim().replace('\\', "/");
        if text.is_empty() || text.starts_with('!') || text.contains(|c: char| c == '`' || c.is_control()) {
            return Err(refuse("is no glob pattern: name where the lesson applies, as in web/** or *.sql"));
        }
        if text.starts_with("~/") || text.contains(":/") || text.split('/').any(|name| name == "..") {
            return Err(refuse("is outside the project: give it from the project's root, as in web/**"));
        }
        let expanded = expand_braces(&text)
            .ok_or_else(|| refuse(&format!("stands for more than {MAX_ALTERNATIVES} patterns: use fewer braces")))?;
        if expanded.iter().map(|it| it.split('/').count()).sum::<usize>() > MAX_SEGMENTS {
            return Err(refuse(&format!("stands for more than {MAX_SEGMENTS} names: use fewer braces or folders")));
        }
        Ok(Self { alternatives: expanded.iter().map(|it| segments(it)).collect(), text })
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether the path with these `names`, from the project's root, or a folder above it matches.
    pub fn matches(&self, names: &[&str]) -> bool {
        self.alternatives.iter().any(|it| matches_names(it, names, matches_name))
    }

    pub(crate) fn matches_everything(&self) -> bool {
        self.alternatives.iter().any(|it| it.iter().all(|segment| segment.chars().all(|c| c == '*')))
    }

    /// Whether this matches every path that `other` matches. False if in doubt.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        // Only a star can stand for another wildcard.
        let covers_name = |own: &str, name: &str| {
            let is_comparable = !name.contains(WILDCARDS) || !(own.contains(['?', '[']) || name.contains('['));
            own == name || (name != ANY_DEPTH && is_comparable && matches_name(own, name))
        };
        other.alternatives.iter().all(|other| {
            let names: Vec<&str> = other.iter().map(String::as_str).collect();
            self.alternatives.iter().any(|own| matches_names(own, &names, covers_name))
        })
    }

    /// False if the two begin with different folders.
    pub(crate) fn may_overlap(&self, other: &Self) -> bool {
        let agree = |own: &[String], other: &[String]| {
            let pairs = own.iter().zip(other);
            let mut fixed = pairs.take_while(|(own, other)| !own.contains(WILDCARDS) && !other.contains(WILDCARDS));
            fixed.all(|(own, other)| own == other)
        };
        self.alternatives.iter().any(|own| other.alternatives.iter().any(|other| agree(own, other)))
    }

    /// The number of fixed characters. A lesson for one file has more than a lesson for its folder.
    pub fn specificity(&self) -> usize {
        let fixed = |segments: &Vec<String>| segments.iter().flat_map(|it| it.chars()).filter(|c| *c != '*').count();
        self.alternatives.iter().map(fixed).min().unwrap_or(0)
    }

    /// For each alternative, the file or folder that all its matches are in, as in `web/src` or `**/migrations`.
    pub fn fixed_starts(&self) -> Vec<String> {
        let start = |segments: &Vec<String>| {
            let floating = segments.iter().take_while(|it| *it == ANY_DEPTH).count();
            let fixed = segments[floating..].iter().take_while(|it| !it.contains(WILDCARDS)).count();
            (fixed > 0).then(|| segments[floating.saturating_sub(1)..floating + fixed].join("/"))
        };
        self.alternatives.iter().filter_map(start).collect()
    }

    /// A text that every matching path contains. It may be empty.
    pub fn required_text(&self) -> &str {
        let plain = self.text.split(['{', '[']).next().unwrap_or_default();
        let pieces = plain.split(['*', '?', '/']).filter(|piece| *piece != ".");
        pieces.max_by_key(|piece| piece.len()).unwrap_or_default()
    }
}

/// Splits a list of patterns at the commas outside braces.
pub fn split_patterns(list: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0usize;
    let is_separator = move |character: char| {
        match character {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        character == ',' && depth == 0
    };
    list.split(is_separator).map(str::trim).filter(|pattern| !pattern.is_empty())
}

/// A single name matches at any depth. So does a pattern that begins with a star, as it would for `find -path`.
fn segments(pattern: &str) -> Vec<String> {
    let mut segments = Vec::new();
    if pattern.starts_with('*') || !pattern.trim_end_matches('/').contains('/') {
        segments.push(ANY_DEPTH);
    }
    segments.extend(pattern.split('/').filter(|name| !["", "."].contains(name)));
    segments.push(ANY_DEPTH);
    segments.into_iter().map(str::to_owned).collect()
}

fn matches_names(segments: &[String], names: &[&str], accepts: impl Fn(&str, &str) -> bool) -> bool {
    matches_with_stars(segments, names, |segment| segment == ANY_DEPTH, |segment, name| accepts(segment, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_gitignore() {
        for (pattern, inside, outside) in [
            ("legacy/**/*.js", "legacy/sum.js", "src/legacy/sum.js"),
            ("legacy/**/*.js", "legacy/cart/sum.js", "legacy/cart/sum.json"),
            ("web/**", "web", "website/a"),
            ("web/", "apps/web/a.ts", "apps/website/a.ts"),
            ("./web", "web/a.ts", "apps/web/a.ts"),
            (r"web\src", "web/src/a.ts", "web/a.ts"),
            ("src/*.rs", "src/lib.rs", "src/cli/mod.rs"),
            ("*.{ts,tsx}", "a/b.tsx", "a/b.js"),
            ("{api,web/{a,b}}/**", "web/b/c", "web/c"),
            ("*/tests/*", "a/b/tests/c.py", "a/contests/c.py"),
            ("v[0-9]/?.[!j]s", "v2/é.ts", "v2/a.js"),
            ("app/[id]/page.tsx", "app/[id]/page.tsx", "app/new/page.tsx"),
            ("{{name}}/**", "{{name}}/a", "name/a"),
        ] {
            let parsed = PathPattern::parse(pattern).unwrap();
            assert!(parsed.matches(&Vec::from_iter(inside.split('/'))), "{pattern} {inside}");
            assert!(!parsed.matches(&Vec::from_iter(outside.split('/'))), "{pattern} {outside}");
            assert!(inside.contains(parsed.required_text()), "{pattern}");
            assert!(parsed.covers(&parsed), "{pattern}");
        }
    }

    #[test]
    fn a_wildcard_covers_no_wider_one() {
        for (wide, narrow) in [("src/**/*.rs", "src/*/*.rs"), ("src/*.rs", "src/?.rs"), ("*.{a,b}", "src/*.a")] {
            let [wide, narrow] = [wide, narrow].map(|it| PathPattern::parse(it).unwrap());
            assert!(wide.covers(&narrow) && !narrow.covers(&wide), "{wide:?}");
        }
    }

    #[test]
    fn unusable_patterns_are_refused_and_stars_do_not_backtrack() {
        for pattern in ["", "!web", "../web", "C:/web", "~/web", "a`b", "a\nb", &"{a,b}".repeat(30), &"a".repeat(201)] {
            assert!(PathPattern::parse(pattern).is_err(), "{pattern}");
        }
        assert!(!PathPattern::parse(&("*a".repeat(90) + "b")).unwrap().matches(&[&"a".repeat(250)]));
    }
}
