//! Writes a lesson's text as Markdown that wraps like prose, but can add no HTML, image, heading or marker.

use std::sync::LazyLock;

use regex::Regex;

use crate::transfer::markdown::{code_span, fence, without_commands};

/// Who wrote a text.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Markup {
    /// Anyone. Only code and lists are formatted, and line breaks stay.
    Plain,
    /// A curator has published it as a Markdown file, so its web links and bold text stay too.
    Curated,
}

/// Code in one or two backticks, a web link with or without a label, and bold text.
static INLINE: LazyLock<Regex> = LazyLock::new(|| {
    let url = r"https?://[\w./%#?&=~+:@,-]*[\w/]";
    let code = r"``(?<double>[^`].*?)``|`(?<code>[^`]+)`";
    let link = format!(r"\[(?<label>[^\[\]]+)\]\((?<target>{url})\)|<(?<angled>{url})>|(?<url>{url})");
    Regex::new(&format!(r"{code}|{link}|\*\*(?<bold>[^*\s][^*]*)\*\*")).expect("the pattern is valid")
});
/// Hosts turn addresses, mentions, issue numbers and emoji names into markup, even if they are escaped.
static AUTOMATIC: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"@|://|(?i:www\.)|#[0-9]|:[\w+-]+:").expect("the pattern is valid"));
static LIST_ITEM: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"^([-*]|[0-9]{1,3}\.) ").expect("the pattern is valid"));

pub(super) fn blocks(text: &str, markup: Markup) -> String {
    let text = without_commands(text);
    let mut output: Vec<String> = Vec::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        let start = line.trim_start();
        if let Some((mark, language)) = opening_fence(start) {
            let margin = &line[..line.len() - start.len()];
            let code = lines.by_ref().take_while(|line| line.trim() != mark);
            output.push(fenced(language, &Vec::from_iter(code.map(|it| it.strip_prefix(margin).unwrap_or(it)))));
        } else if is_aligned(line) {
            let mut code = vec![line];
            code.extend(std::iter::from_fn(|| lines.next_if(|line| is_aligned(line))));
            output.push(fenced("", &code));
        } else if let Some(heading) = start.strip_prefix("##").filter(|_| markup == Markup::Curated) {
            output.push(format!("\n**{}**\n", inline(heading.trim_start_matches(['#', ' ']), markup)));
        } else {
            let (bullet, rest) = start.split_at(LIST_ITEM.find(start).map_or(0, |it| it.end()));
            let breaks = markup == Markup::Plain && lines.peek().is_some_and(|next| !next.is_empty());
            let ending = if breaks && !start.is_empty() { "  " } else { "" };
            output.push(format!("{bullet}{}{ending}", inline(rest.trim_start(), markup)));
        }
    }
    output.join("\n")
}

fn opening_fence(line: &str) -> Option<(&str, &str)> {
    let (mark, language) = line.split_at(line.len() - line.trim_start_matches(['`', '~']).len());
    let is_name = language.trim().chars().all(|c| c.is_ascii_alphanumeric() || "+-,_".contains(c));
    (mark.len() >= 3 && is_name).then(|| (mark, language.trim()))
}

/// Indented code, or a row of a table.
fn is_aligned(line: &str) -> bool {
    line.starts_with("    ") || line.starts_with(['\t', '|'])
}

/// Markdown drops the one space before each line. It keeps the code from passing for one of the page's markers.
fn fenced(language: &str, code: &[&str]) -> String {
    // Hosts draw these.
    let is_drawn = ["mermaid", "math", "geojson", "topojson", "stl", "plantuml"].contains(&&*language.to_lowercase());
    let language = if is_drawn { "" } else { language };
    let code = code.join("\n ");
    let fence = fence(&code, 3);
    format!(" {fence}{language}\n {code}\n {fence}")
}

/// One line.
pub(super) fn inline(line: &str, markup: Markup) -> String {
    let mut output = String::new();
    if line.starts_with(['-', '=', '+']) {
        output.push('\\');
    }
    let mut written = 0;
    for found in INLINE.captures_iter(line) {
        let group = |name: &str| found.name(name).map(|it| it.as_str());
        let formatted = if let Some(code) = group("code").or(group("double")) {
            code_span(code)
        } else if markup == Markup::Plain {
            continue;
        } else if let Some(url) = group("url").or(group("angled")) {
            format!("<{url}>")
        } else if let Some((label, target)) = group("label").zip(group("target")) {
            format!("[{}]({target})", inline(label, Markup::Plain))
        } else {
            format!("**{}**", inline(group("bold").unwrap_or_default(), Markup::Plain))
        };
        append(&mut output, &escaped(&line[written..found.get_match().start()]));
        append(&mut output, &formatted);
        written = found.get_match().end();
    }
    append(&mut output, &escaped(&line[written..]));
    output
}

/// Backticks that touch would form a longer delimiter, and one after a backslash would be none.
fn append(output: &mut String, piece: &str) {
    if piece.starts_with('`') && output == "\\" {
        output.clear();
    } else if piece.starts_with('`') && output.ends_with('`') {
        output.push(' ');
    }
    output.push_str(piece);
}

fn escaped(text: &str) -> String {
    let escape_word = |word: &str| {
        if AUTOMATIC.is_match(word) {
            return code_span(word);
        }
        let mut escaped = String::new();
        for character in word.chars() {
            if "\\`*_[]<>&!#|~$".contains(character) {
                escaped.push('\\');
            }
            escaped.push(character);
        }
        escaped
    };
    text.split(' ').map(escape_word).collect::<Vec<_>>().join(" ")
}
