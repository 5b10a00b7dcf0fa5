//! How the terminal and the page spell numbers, text and commands.

/// `1 case`, `2 cases`.
pub(crate) fn count(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", grouped(number as u64))
}

/// `12,345`.
pub(crate) fn grouped(number: u64) -> String {
    indicatif::HumanCount(number).to_string()
}

/// A share from 0 to 1, as `54.0 %`.
pub(crate) fn percent(share: f64) -> String {
    format!("{:.1} %", 100.0 * share)
}

/// A difference of two shares in percentage points, as `+21.0`.
pub(crate) fn points(difference: f64) -> String {
    format!("{:+.1}", 100.0 * difference)
}

/// One word of a shell command.
pub(crate) fn quoted(word: &str) -> String {
    shlex::try_quote(word).unwrap_or_default().into_owned()
}

/// Text for HTML and SVG, as an element's content or a quoted attribute. Control characters and those that reorder
/// text are spelled out.
pub(super) fn escaped(text: &str) -> String {
    let mut markup = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => markup.push_str("&amp;"),
            '<' => markup.push_str("&lt;"),
            '>' => markup.push_str("&gt;"),
            '"' => markup.push_str("&quot;"),
            '\'' => markup.push_str("&#39;"),
            '\n' | '\r' | '\t' => markup.push(character),
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => markup.extend(character.escape_unicode()),
            _ if character.is_control() => markup.extend(character.escape_unicode()),
            _ => markup.push(character),
        }
    }
    markup
}
