//! Turns the fields of a struct into settings.

use serde::Serialize;
use serde_json::{Value, json};

use super::kind::{HasKind, Kind};

/// Defines a struct whose fields are settings, and implements [`Default`] and [`Declared`] for it.
///
/// ```text
/// /// The time between fetches.
/// #[setting(kind = Seconds)]
/// pub interval_seconds: u64 = 60,
/// ```
///
/// The field's name gives the key and the variable, and its type gives the [`Kind`]. Without `= VALUE`, the default is
/// the type's. Each `name = value` in the optional attribute calls that method of [`Setting`]. Doc comments become the
/// text of `docs/reference/settings.md`, so their links are relative to that page.
///
/// A field whose type is another section is a nested table, and has no doc comment.
macro_rules! section {
    (
        $(#[doc = $about:literal])+
        $(#[derive $derives:tt])?
        $(#[serde $serde:tt])?
        $visibility:vis struct $name:ident {$(
            $(#[doc = $meaning:literal])*
            $(#[setting($($option:ident = $argument:expr),+)])?
            $field_visibility:vis $field:ident: $type:ty $(= $default:expr)?,
        )+}
    ) => {
        $(#[doc = $about])+
        $(#[derive $derives])?
        $(#[serde $serde])?
        $visibility struct $name {$(
            $(#[doc = $meaning])*
            $field_visibility $field: $type,
        )+}

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: section!(@default $($default)?)),+ }
            }
        }

        impl $crate::declare::Declared for $name {
            #[cfg(test)]
            const ABOUT: &str = concat!($($about),+);

            fn settings(key: &str) -> Vec<$crate::declare::Setting> {
                let mut settings = Vec::new();
                $(for setting in <$type>::settings(&format!("{key}.{}", stringify!($field))) {
                    $(let setting = setting.doc_line($meaning);)*
                    $(let setting = setting.shown_default::<$type>($default);)?
                    $($(let setting = setting.$option($argument);)+)?
                    settings.push(setting);
                })+
                settings
            }
        }
    };
    (@default $default:expr) => { $default };
    (@default) => { Default::default() };
}

pub(crate) use section;

/// A single value, or a section of them.
pub(crate) trait Declared {
    /// The doc comment of a section.
    #[cfg(test)]
    const ABOUT: &str = "";

    /// The settings at or below `key`, in the order of their fields.
    fn settings(key: &str) -> Vec<Setting>;
}

impl<T: HasKind + Default + Serialize> Declared for T {
    fn settings(key: &str) -> Vec<Setting> {
        vec![Setting {
            key: key.to_owned(),
            kind: T::KIND,
            default: if T::KIND == Kind::List { Value::Null } else { json!(T::default()) },
            doc_lines: Vec::new(),
            flag_extends: false,
            tied_to: &[],
            needs: &[],
            when: &[],
        }]
    }
}

/// What a field declares.
pub(crate) struct Setting {
    /// `*` stands for a name that the user chooses.
    pub key: String,
    pub kind: Kind,
    /// Null if the setting is unset by default.
    pub default: Value,
    pub doc_lines: Vec<&'static str>,
    pub flag_extends: bool,
    pub tied_to: &'static [&'static str],
    pub needs: &'static [&'static str],
    pub when: &'static [&'static str],
}

impl Setting {
    pub fn doc_line(mut self, line: &'static str) -> Self {
        self.doc_lines.push(line);
        self
    }

    /// Replaces the kind that the field's type implies.
    pub fn kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    /// The default that `config show` lists. Give it for an `Option` whose reader applies the default.
    pub fn shown_default<T: Serialize>(self, default: T) -> Self {
        Self { default: json!(default), ..self }
    }

    /// Whether the flag adds to the list instead of replacing it.
    pub fn flag_extends(self, flag_extends: bool) -> Self {
        Self { flag_extends, ..self }
    }

    /// The value is discarded when a higher layer changes one of these keys of its section. For example, one service's
    /// key must not be sent to another's URL.
    pub fn tied_to(self, tied_to: &'static [&'static str]) -> Self {
        Self { tied_to, ..self }
    }

    /// If this key is set, one of these keys of its section must be set too.
    pub fn needs(self, needs: &'static [&'static str]) -> Self {
        Self { needs, ..self }
    }

    /// Limits `needs` to these values.
    pub fn when(self, when: &'static [&'static str]) -> Self {
        Self { when, ..self }
    }
}
