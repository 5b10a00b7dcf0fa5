//! The passwords that a run has typed, as hashes.

use std::collections::VecDeque;

use folklore_formats::page::passwords_typed_into;
use folklore_privacy::{TypedPassword, mark_passwords};
use serde::{Deserialize, Serialize};

use super::{Session, push_bounded};

const MAX_PASSWORDS: usize = 256;

/// Each with the number of the step that has typed it, the latest last.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TypedPasswords(VecDeque<(u32, TypedPassword)>);

impl TypedPasswords {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn add(&mut self, n: u32, passwords: Vec<TypedPassword>) {
        for password in passwords {
            push_bounded(&mut self.0, (n, password), MAX_PASSWORDS);
        }
    }

    /// Whether step `n` loses this password already.
    pub(crate) fn masks(&self, n: u32, password: &TypedPassword) -> bool {
        self.of_step(n).any(|known| known == password)
    }

    /// Masks a text of step `n`. Later steps change nothing about that, so a repeated step is stored as it was.
    pub fn mask(&self, n: u32, text: &mut String) {
        self.of_step(n).for_each(|password| password.mask(text));
    }

    /// Masks a text that follows all steps.
    pub fn mask_later(&self, text: &mut String) {
        self.mask(u32::MAX, text);
    }

    fn of_step(&self, n: u32) -> impl Iterator<Item = &TypedPassword> {
        let applying = self.0.iter().filter(move |(step, it)| *step == n || (*step < n && it.is_distinct));
        applying.map(|(_, password)| password)
    }
}

impl Session {
    /// Masks a reply of the model that no step has yet. Its calls may type into the page that its agent has before it.
    pub fn mask_reply(&self, subagent: Option<&str>, text: &mut String) {
        self.passwords.mask_later(text);
        let typed = passwords_typed_into(&self.context(subagent).password_fields, text);
        mark_passwords(&typed, text, &mut String::new());
    }
}
