//! The state of a scan, and the decision whether a value that a rule proposes is private.

use crate::sanitize::{
    marker,
    names::{Role, SECRET_KEYS, hints_at_credential, is_plain_key_field},
    placeholder,
    shape::{Shape, is_wording},
    span::{PrivacyReason, Span},
    terms::{is_formula, is_sentence, is_term},
    text::{is_variable_name, range_in},
    words::{among, is_listed, pieces},
};

/// How deep quotations inside quotations are read.
pub(super) const MAX_DEPTH: usize = 3;

pub(super) struct Scan<'t> {
    pub text: &'t str,
    /// Whether the text is known to be about a credential, which makes every unknown name suspect.
    pub is_wary: bool,
    pub found: Vec<Span>,
}

impl<'t> Scan<'t> {
    /// The text before `part`, which must be a slice of the text.
    pub fn before(&self, part: &str) -> &'t str {
        &self.text[..range_in(self.text, part).start]
    }

    /// Adds `value`, which must be a slice of the text.
    pub fn add(&mut self, value: &'t str, name: &str, reason: PrivacyReason) {
        self.found.push(Span::new(range_in(self.text, value), name, reason));
    }

    /// Adds `value` unless it is plainly harmless for a name with this role.
    pub fn judge(&mut self, value: &'t str, name: &str, role: Role) {
        let role = if role == Role::Unknown && self.is_wary { Role::Ambiguous } else { role };
        let reason = match (role, Shape::of(value)) {
            (_, Shape::Inert | Shape::Location | Shape::Number(..=2)) => return,
            _ if is_status(name, value) => return,
            (Role::Credential, _) if is_mode(name, value) || is_lookup_key(name, value) => return,
            (Role::Credential, Shape::Common) if is_plain_key_field(name) => return,
            (Role::Credential, Shape::Uncommon | Shape::Number(_))
                if is_plain_key_field(name) && !is_made_like_password(value) =>
            {
                PrivacyReason::Unfamiliar
            }
            (Role::Credential, _) => PrivacyReason::Credential,
            (_, Shape::Opaque) if marker::is_marker(value) || !value.contains([' ', '/', ':']) => PrivacyReason::Opaque,
            (Role::Ambiguous, Shape::Number(4..)) | (Role::Unknown, Shape::Number(6..)) => PrivacyReason::Unfamiliar,
            (Role::Ambiguous | Role::Unknown, Shape::Opaque) if value.matches(' ').count() < 4 => {
                PrivacyReason::Unfamiliar
            }
            (Role::Ambiguous | Role::Unknown, Shape::Uncommon)
                if !is_qualified_name(value, role) && !is_constant(value) =>
            {
                PrivacyReason::Unfamiliar
            }
            _ => return,
        };
        if role != Role::Credential && (is_compound(value) || is_ordinary(name, value)) {
            return;
        }
        // The password of `user:password` may be repeated without its user.
        if reason == PrivacyReason::Credential
            && let Some((user, password)) = value.split_once(':')
            && !user.is_empty()
            && password.len() > 3
            && !value.contains([' ', '['])
        {
            self.add(user, name, reason);
            self.add(password, name, reason);
        } else {
            self.add(value, name, reason);
        }
    }
}

/// The other rules judge the parts of a script, a list of options or a connection string.
fn is_compound(value: &str) -> bool {
    value.starts_with('-')
        || value.starts_with(['{', '[']) && value.contains([' ', '"'])
        || value.trim_end_matches('=').contains('=')
        || placeholder::occurs_in(value)
}

/// Whether a value is a formula, a sentence or a term. The value of an environment variable may be anything.
fn is_ordinary(name: &str, value: &str) -> bool {
    if is_variable_name(name) || hints_at_credential(name) {
        return value.contains('(') && is_formula(value);
    }
    is_formula(value) || is_sentence(value) || is_term(value)
}

/// As `walrus42` and `copper-lantern-drift` are, and the keys of records such as `badge:12` and `PROJ-12` are not.
fn is_made_like_password(value: &str) -> bool {
    let is_numbered = value.starts_with(char::is_alphabetic)
        && value.chars().all(char::is_alphanumeric)
        && value.contains(char::is_numeric);
    let is_passphrase = value.split('-').count() > 2 && value.chars().all(|c| c.is_lowercase() || c == '-');
    is_numbered && value.contains(char::is_lowercase) || is_passphrase
}

/// Whether a field of source code holds the key of a table, as `labelKey: "groupToday"` does.
fn is_lookup_key(name: &str, value: &str) -> bool {
    name.strip_suffix("Key").is_some_and(|owner| !hints_at_credential(owner) && !among(owner, SECRET_KEYS))
        && (is_term(value) || Shape::of(value) == Shape::Common)
}

/// Whether a setting says how credentials are used, as `credentials: 'same-origin'` and `id-token: write` do.
fn is_mode(name: &str, value: &str) -> bool {
    let is_word = |word: &str| word.bytes().all(|b| b.is_ascii_lowercase()) && is_listed(word);
    pieces(name).last().is_some_and(|last| among(last, "credentials auth token"))
        && value.split('-').count() <= 2
        && value.split('-').all(is_word)
}

/// As in `"password_status": "Lapsed"`.
fn is_status(name: &str, value: &str) -> bool {
    pieces(name).last().is_some_and(|last| among(last, "status")) && is_wording(value)
}

/// Whether a value is written as the member of an enumeration, such as `LOCAL_QUORUM`.
fn is_constant(value: &str) -> bool {
    value.contains('_')
        && value.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')
        && pieces(value).any(|word| is_listed(&word.to_lowercase()))
}

/// Whether a value is a relative path or a name with several levels, such as a module or a host.
fn is_qualified_name(value: &str, role: Role) -> bool {
    let parts = || value.split(['.', '/', ':']).filter(|part| !part.is_empty());
    let common = parts().filter(|part| Shape::of(part) == Shape::Common).count();
    // Words that are joined by dots may be a passphrase.
    let has_common_part = if value.contains('/') { common > 0 } else { common * 2 >= parts().count() };
    let has_levels = value.contains('/') || role == Role::Unknown && (value.contains('.') || value.contains("::"));
    has_levels && has_common_part && !value.contains([' ', '@'])
}
