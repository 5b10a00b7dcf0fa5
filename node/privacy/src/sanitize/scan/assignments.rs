//! `name=value` and `name: value` in commands, settings files, JSON, headers and connection strings.

use super::judge::Scan;
use crate::sanitize::{
    names::{Role, hints_at_credential, is_password_word},
    shape::Shape,
    span::PrivacyReason,
    terms::{is_formula, is_term},
    text::{MAX_VALUE_BYTES, head, is_variable_name, quotation, tail, trim_punctuation},
    words::{among, is_digits, is_listed, pieces},
};

const MAX_NAME_BYTES: usize = 80;
/// The most signs of further assignments in a value.
const MAX_NESTED: usize = 8;

impl<'t> Scan<'t> {
    pub(super) fn assignments(&mut self) {
        let text = self.text;
        let signs = text.bytes().enumerate().filter(|(_, byte)| matches!(byte, b'=' | b':' | b'@' | b'>'));
        for (at, _) in signs {
            let sign = &text[at..=at];
            let before = &text[..at];
            let after = head(&text[at + 1..], MAX_VALUE_BYTES);
            match sign {
                "@" => self.user_info(tail(before, MAX_VALUE_BYTES), after),
                ">" => self.element(tail(before, MAX_NAME_BYTES), after),
                // `==`, `::` and `://` assign nothing.
                _ if after.starts_with(sign) || after.starts_with("//") => {}
                _ => self.assignment(tail(before, MAX_NAME_BYTES), sign, after.trim_start_matches(['=', '>'])),
            }
        }
    }

    fn assignment(&mut self, before: &'t str, sign: &str, after: &'t str) {
        let name_end = before.trim_end_matches(' ').trim_end_matches(['"', '\'', ']']);
        let lead = name_end.trim_end_matches(|c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.'));
        let name = &name_end[lead.len()..];
        // In an environment or an option, the value follows at once and is taken literally.
        let is_tight = sign == "=" && name_end.len() == before.len();
        if !name.contains(char::is_alphabetic) || lead.ends_with('[') && name == "REDACTED" {
            return;
        }
        let role = Role::of(name);
        // The backtick closes a piece of code, as in `NAME:`.
        if after.starts_with('`') && (is_tight || lead.ends_with('`')) {
            return;
        }
        let after = if is_tight { after } else { after.trim_start_matches(' ') };
        let quoted = quotation(after.strip_prefix('$').unwrap_or(after)).map(|(value, _)| value);
        let mut value = quoted.unwrap_or_else(|| bare_value(after, role));
        // Minified text is all assignments, and each is judged at its own sign.
        if role != Role::Credential && value.bytes().filter(|byte| matches!(byte, b'=' | b':')).count() > MAX_NESTED {
            return;
        }
        let starts_line = matches!(lead.trim_end_matches([' ', '+', '-']).bytes().last(), None | Some(b'\n'));
        if role == Role::Credential {
            let line = quoted.unwrap_or(after).split(['\n', '`', '"', '\'']).next().unwrap_or_default().trim_end();
            match line.split_once(' ') {
                Some((scheme, rest)) if among(scheme, "bearer basic token digest bot apikey") => {
                    value = bare_value(rest, role);
                }
                // A passphrase without quotes, in a settings file.
                Some(_) if quoted.is_none() && starts_line && is_passphrase(line) => value = line,
                _ => {}
            }
        }
        let is_shell_word = is_tight && !lead.ends_with('(') && !lead.ends_with(", ");
        if quoted.is_none() && !is_shell_word && is_expression(value) {
            return;
        }
        if sign == ":" && is_prose(name, role, value, after) && is_plain_word(name) || is_source_code(value) {
            return;
        }
        let is_attribute = is_tight && quoted.is_some() && is_in_tag(lead) && !hints_at_credential(name);
        if is_attribute && role != Role::Credential && Shape::of(value) != Shape::Opaque {
            return;
        }
        let is_argument = lead.ends_with('(') || lead.ends_with(", ") && !is_variable_name(name);
        let is_literal = is_tight && !is_argument || is_variable_name(name) && (quoted.is_some() || sign == "=");
        match (role, Shape::unless_words(value)) {
            // A line of a file, or a port.
            (_, Some(Shape::Number(_))) if sign == ":" && name.contains('.') => {}
            (_, Some(Shape::Opaque)) if sign == "=" || quoted.is_some() => self.judge(value, name, role),
            _ if is_literal => self.judge(value, name, role),
            // "Wrong password: try again", or a type in a declaration.
            (Role::Credential, None) if quoted.is_none() && Shape::of(value) == Shape::Common => {}
            (Role::Credential, _) => self.judge(value, name, role),
            _ if self.is_wary && (quoted.is_some() || starts_line) && !value.contains(' ') => {
                self.judge(value, name, role);
            }
            _ => {}
        }
    }

    /// `<name>value</name>`.
    fn element(&mut self, before: &str, after: &'t str) {
        if let Some((_, name)) = before.rsplit_once('<')
            && let Some((value, _)) = after.split_once("</")
            && !value.contains(['<', '\n'])
            && !name.contains(' ')
            && Role::of(name) == Role::Credential
        {
            self.judge(value, name, Role::Credential);
        }
    }

    /// The password in `scheme://user:password@host`, also without the scheme, and in `user/password@service`.
    fn user_info(&mut self, before: &'t str, host: &str) {
        let word =
            before.rsplit(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`')).next().unwrap_or_default();
        let has_scheme = word.contains("://");
        let info = match word.split_once("://") {
            Some((_, info)) => info,
            None => word.split_once('=').filter(|(name, _)| !name.contains(':')).map_or(word, |(_, value)| value),
        };
        let info = ["jdbc:oracle:thin:", "jdbc:"].iter().find_map(|it| info.strip_prefix(it)).unwrap_or(info);
        let is_release = host.starts_with(['^', '~', '*'])
            || ["sha256", "latest", "next", "main", "master"].iter().any(|it| host.starts_with(it))
            || host.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()) && !has_scheme;
        let separator = if has_scheme || info.contains(':') { ':' } else { '/' };
        let Some((user, password)) = info.split_once(separator) else {
            // A token may stand in the place of the user.
            if has_scheme {
                self.judge(info, "user", Role::Unknown);
            }
            return;
        };
        let is_path = user.contains(['/', '['])
            || password.split_once('/').is_some_and(|(port, _)| is_digits(port) || !has_scheme);
        let is_package = !has_scheme && (user.contains(['.', '@']) || among(user, "npm mailto workspace jsr actions"));
        let is_pair = separator == ':' || Shape::of(password) != Shape::Common;
        // As in `Module::call(@field)`.
        let is_call = password.ends_with('(');
        if is_pair && !is_call && !is_release && !is_path && !is_package && Shape::of(password) != Shape::Inert {
            self.add(password, "password", PrivacyReason::Credential);
            self.judge(user, "user", Role::Unknown);
        }
    }
}

/// The unquoted value that `text` starts with. A credential may contain the signs that end other values.
fn bare_value(text: &str, role: Role) -> &str {
    for (open, close) in [("<", ">"), ("{{", "}}"), ("${", "}"), ("$(", ")")] {
        if text.starts_with(open) {
            return text.find(close).map_or(text, |at| &text[..at + close.len()]);
        }
    }
    let ends_here = |&(at, c): &(usize, char)| {
        let rest = &text[at + c.len_utf8()..];
        let starts_pair = || rest.trim_start_matches(|c: char| c.is_alphabetic() || "_ ".contains(c)).starts_with('=');
        let is_inside =
            || role == Role::Credential && rest.starts_with(|c: char| c.is_alphanumeric()) && !starts_pair();
        c.is_whitespace() && !text[..at].ends_with('\\')
            || matches!(c, '"' | '\'' | '`' | '，' | '。' | '、' | '；' | '）')
            || matches!(c, ';' | '&' | '|' | '<' | '>') && !is_inside()
            || c == ',' && starts_pair()
    };
    trim_punctuation(&text[..text.char_indices().find(ends_here).map_or(text.len(), |(at, _)| at)])
}

/// Whether an unquoted value is source code that refers to a value, such as `form.password` or `read(path)`.
fn is_expression(value: &str) -> bool {
    let callee = value.split(['(', '[']).next().unwrap_or_default();
    let is_identifier = callee.bytes().all(|b| b.is_ascii_alphabetic() || b"_.:".contains(&b));
    let is_known = |part: &str| is_listed(&part.to_lowercase());
    is_identifier
        && !callee.is_empty()
        && (callee.len() < value.len() || value.contains(['.', '_']) && value.split(['.', '_']).any(is_known))
}

/// Whether a name is one word that may also end a phrase, and does not mean "password".
fn is_plain_word(name: &str) -> bool {
    let is_one_word = pieces(name).count() == 1 && (!is_variable_name(name) || Role::of(name) == Role::Unknown);
    is_one_word && !is_password_word(name) && !among(name, "pass secret")
}

/// Whether a colon ends a heading or a phrase, as in "Auth: Magic links only". `after` follows it and has `value`.
fn is_prose(name: &str, role: Role, value: &str, after: &str) -> bool {
    if after.starts_with(['"', '\'']) || Shape::unless_words(value) == Some(Shape::Opaque) {
        return false;
    }
    if after.starts_with('`') {
        return if role == Role::Unknown { name.starts_with(char::is_uppercase) } else { is_term(value) };
    }
    let rest = after.trim_start_matches('*').strip_prefix(value).unwrap_or_default().trim_start_matches(',');
    let goes_on = rest.strip_prefix(' ').is_some_and(|it| it.starts_with(char::is_alphabetic));
    goes_on && value.chars().all(char::is_alphabetic) || role == Role::Unknown && !value.is_ascii()
}

/// Whether a value is an expression in braces, a call with a name as its argument, or a template to fill in.
fn is_source_code(value: &str) -> bool {
    let is_braced = value.strip_prefix('{').is_some_and(|it| it.starts_with('(') || is_term(it.trim_end_matches('}')));
    let is_call = value.split_once('(').is_some_and(|(callee, _)| callee.contains('_') && is_term(callee));
    is_braced || is_call && is_formula(value) || value.contains(" <") && value.ends_with('>')
}

/// Whether `before` ends inside the opening tag of an element.
fn is_in_tag(before: &str) -> bool {
    before.rsplit_once('<').is_some_and(|(_, tag)| tag.starts_with(char::is_alphabetic) && !tag.contains(['>', '\n']))
}

fn is_passphrase(line: &str) -> bool {
    let is_uncommon = |word: &&str| Shape::of(word) != Shape::Common;
    line.chars().all(|c| c.is_alphanumeric() || c == ' ') && line.split(' ').filter(is_uncommon).count() >= 2
}
