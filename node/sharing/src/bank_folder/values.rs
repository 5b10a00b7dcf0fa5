//! Reads the value of a field or of a list item.
//!
//! Lists in brackets and values of several lines are YAML. A text on one line is taken as written, because YAML would
//! refuse `>=2`, read an error message with a colon as a mapping, and cut code at ` #`.

use yaml_rust2::{
    parser::{Event, Parser},
    scanner::{Scanner, TScalarStyle, Token, TokenType},
};

/// The texts in a field's value on one line.
pub(super) fn of_field(text: &str) -> Result<Vec<String>, String> {
    if text.is_empty() || text.starts_with("# ") {
        Ok(Vec::new())
    } else if text.starts_with('[') {
        // JSON also has surrogate pairs.
        serde_json::from_str(text).or_else(|_| of_yaml(text))
    } else {
        quoted_list(text, &['"', '\'']).map_or_else(|| of_item(text), Ok)
    }
}

/// The texts in a list item on one line. Here, `'a', 'b'` is a piece of code.
pub(super) fn of_item(text: &str) -> Result<Vec<String>, String> {
    match quoted_list(text, &['"']) {
        Some(texts) => Ok(texts),
        None => Ok(vec![scalar(text)?]),
    }
}

/// The scalars of a YAML document as text, so that the version `1.10` does not become a number.
pub(super) fn of_yaml(yaml: &str) -> Result<Vec<String>, String> {
    let remedy = "put each text in quotes";
    let mut parser = Parser::new_from_str(yaml);
    let mut texts = Vec::new();
    loop {
        let (event, _) = parser.next_token().map_err(|error| format!("invalid YAML ({}): {remedy}", error.info()))?;
        match event {
            Event::Scalar(text, _, 0, None) => texts.push(text.trim().to_owned()),
            Event::Scalar(..) | Event::Alias(_) | Event::MappingStart(..) => {
                return Err(format!("YAML reads a mapping, an anchor or a tag here: {remedy}"));
            }
            Event::StreamEnd => return Ok(texts),
            _ => {}
        }
    }
}

/// A list that lacks its brackets, such as `"one(", "two("`.
fn quoted_list(text: &str, quotes: &[char]) -> Option<Vec<String>> {
    let list = format!("[{text}\n]");
    let is_unquoted = |token: Token| matches!(token.1, TokenType::Scalar(TScalarStyle::Plain, _));
    if !text.starts_with(quotes) || Scanner::new(list.chars()).any(is_unquoted) {
        return None;
    }
    of_yaml(&list).ok().filter(|texts| texts.len() > 1)
}

/// A value without its quotes and its comment.
fn scalar(text: &str) -> Result<String, &'static str> {
    let closing = match text.chars().next() {
        Some(quote @ ('"' | '\'' | '`')) => quote,
        Some('“') => '”',
        _ => return Ok(text.split(" # ").next().unwrap_or(text).trim_end().to_owned()),
    };
    // Both marks of a pair have the same length.
    let width = closing.len_utf8();
    let is_last = |at: &usize| text[at + width..].trim_start().chars().next().is_none_or(|next| next == '#');
    let end = text.match_indices(closing).map(|(at, _)| at).filter(|at| *at > 0).find(is_last);
    let end =
        end.ok_or("a value that starts with a quotation mark must end with it: put all of it in double quotes")?;
    let inner = &text[width..end];
    Ok(match closing {
        '"' => serde_json::from_str(&text[..=end]).unwrap_or_else(|_| inner.to_owned()),
        '\'' if inner.replace("''", "").contains('\'') => text[..=end].to_owned(),
        '\'' => inner.replace("''", "'"),
        _ => inner.to_owned(),
    })
}
