//! Finds what looks like a path, a script or an identifier in a text.
//!
//! The rules are generous, because a name is recorded only if the author's checkout has it.

use super::{Anchor, Kind, is_path_char};

const MAX_CANDIDATES: usize = 256;
const MIN_IDENTIFIER_BYTES: usize = 5;
const MAX_EXTENSION_BYTES: usize = 4;
/// What may stand between a runner and its script, followed by a value.
const OPTIONS_WITH_VALUE: [&str; 9] =
    ["-C", "-f", "-F", "--filter", "--prefix", "--cwd", "--dir", "--workspace", "workspace"];

/// The distinct candidates in `text`: its paths, then its scripts, then its identifiers.
pub fn named_in(text: &str) -> Vec<Anchor> {
    let text = text.replace('\\', "/");
    let mut found = Vec::new();
    // A fence has three backticks, so code is at the odd positions for fences and spans alike.
    for (position, passage) in text.split('`').enumerate() {
        let is_code = position % 2 == 1;
        // Chinese and Japanese prose puts no space around a name.
        for token in passage.split(|c: char| !is_path_char(c) || (!is_code && c.len_utf8() > 2)) {
            let token = token.trim_end_matches('.');
            found.extend(path(token));
            found.extend(identifiers(token, is_code));
        }
        found.extend(passage.lines().flat_map(scripts));
    }
    found.sort_by_key(|anchor| anchor.kind);
    let mut distinct = Vec::new();
    for anchor in found {
        if distinct.len() < MAX_CANDIDATES && !distinct.contains(&anchor) {
            distinct.push(anchor);
        }
    }
    distinct
}

fn path(token: &str) -> Option<Anchor> {
    let is_like_makefile = token.starts_with(char::is_uppercase) && token.ends_with("file");
    if !token.contains(['/', '.']) && !is_like_makefile {
        return None;
    }
    let relative = token.trim_start_matches("./").trim_start_matches("@/");
    Anchor::new(Kind::Path, relative.trim_end_matches('/'))
}

fn identifiers(token: &str, is_code: bool) -> Vec<Anchor> {
    let is_extension = |end: &str| end.len() <= MAX_EXTENSION_BYTES && !end.contains(char::is_uppercase);
    if token.contains('/') || token.rsplit_once('.').is_some_and(|(_, end)| is_extension(end)) {
        return Vec::new();
    }
    let words = token.split(['.', '@', '+']).map(|word| word.trim_matches('-'));
    words.filter(|word| is_identifier(word, is_code)).filter_map(|word| Anchor::new(Kind::Identifier, word)).collect()
}

/// Only a compound counts. In prose, `well-known` and `GitHub` are ordinary words.
fn is_identifier(word: &str, is_code: bool) -> bool {
    if word.len() < MIN_IDENTIFIER_BYTES {
        return false;
    }
    let has_hump = word.as_bytes().windows(2).any(|pair| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase());
    let has_underscore = word.trim_matches('_').contains('_');
    if is_code {
        has_underscore || has_hump || word.contains('-')
    } else {
        has_underscore || (has_hump && word.starts_with(char::is_lowercase))
    }
}

fn scripts(line: &str) -> Vec<Anchor> {
    let mut found = Vec::new();
    let mut words = line.split_whitespace().map(|word| word.trim_matches(['"', '\'', '(', ')', ',', ';', '.', ':']));
    while let Some(runner) = words.next() {
        let kind = match runner {
            "npm" | "pnpm" | "yarn" | "bun" | "deno" | "composer" => Kind::Script,
            "make" | "gmake" => Kind::MakeTarget,
            "just" => Kind::JustRecipe,
            _ => continue,
        };
        found.extend(first_operand(kind, words.clone()).and_then(|name| Anchor::new(kind, name)));
    }
    found
}

fn first_operand<'a>(kind: Kind, mut arguments: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    loop {
        let word = arguments.next()?;
        let is_verb = kind == Kind::Script && ["run", "run-script", "task"].contains(&word);
        if OPTIONS_WITH_VALUE.contains(&word) {
            arguments.next();
        } else if !is_verb && !word.starts_with('-') && !word.contains('=') {
            return Some(word);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::encode, *};

    #[test]
    fn names_are_found_in_code_and_in_prose() {
        for (text, expected) in [
            ("Run `./scripts/seed.sh`, or .\\scripts\\seed.sh.", "path:scripts/seed.sh"),
            ("See load_yarns.py:12, docs/ and the Dockerfile.", "path:load_yarns.py path:docs path:Dockerfile"),
            ("先运行scripts/seed.sh再测试", "path:scripts/seed.sh"),
            ("`pnpm --filter web run db:seed && make -C api V=1 run`", "script:db:seed make:run"),
            ("```sh\njust seed --dry-run\n```", "just:seed identifier:dry-run"),
            (
                "Give `YarnStore` to loadYarns with LOOM_DB.",
                "identifier:YarnStore identifier:loadYarns identifier:LOOM_DB",
            ),
            ("A well-known `error` on GitHub since 1.2.", ""),
            ("Not /opt/a.sh, ~/b.sh, ../c.sh, C:\\d.sh or https://example.com/e.sh", ""),
        ] {
            assert_eq!(encode(&named_in(text)).join(" "), expected, "{text}");
        }
    }
}
