//! Lists the sections, and finds a setting by its key or its variable.

use std::sync::LazyLock;

use super::{
    declare::{Declared, Setting},
    induction::Tuning,
    settings::{
        BankSettings, EmbedderKeys, GatewaySettings, HookSettings, LogSettings, MailboxSettings, McpSettings,
        NetworkSettings, NodeSettings, PrecedentSettings, PriceSettings, RecallSettings, ServeSettings, ThreadSettings,
        TokenSettings,
    },
};

/// In the order of `config show`.
pub(crate) static TABLES: LazyLock<Vec<Table>> = LazyLock::new(|| {
    vec![
        Table::of::<BankSettings>("bank"),
        Table::of::<LogSettings>("log"),
        Table::of::<NetworkSettings>("network"),
        Table::of::<NodeSettings>("node"),
        Table::of::<ServeSettings>("serve"),
        Table::of::<TokenSettings>("tokens.*"),
        Table::of::<EmbedderKeys>("embedder"),
        Table::of::<RecallSettings>("recall"),
        Table::of::<PrecedentSettings>("precedents"),
        Table::of::<Tuning>("induction"),
        Table::of::<PriceSettings>("prices.*"),
        Table::of::<HookSettings>("hooks"),
        Table::of::<GatewaySettings>("gateway"),
        Table::of::<McpSettings>("mcp"),
        Table::of::<MailboxSettings>("mailbox"),
        Table::of::<ThreadSettings>("threads"),
    ]
});

/// Former switches whose behaviour is always on. A file or a variable that still has one gets a warning.
pub(crate) const RETIRED: [&str; 3] = ["gateway.imported_runs", "gateway.rules_first", "induction.sample"];

/// The settings of one section.
pub(crate) struct Table {
    pub section: &'static str,
    #[cfg(test)]
    pub about: &'static str,
    pub settings: Vec<Setting>,
}

impl Table {
    fn of<T: Declared>(key: &'static str) -> Self {
        Self {
            section: section_of(key),
            #[cfg(test)]
            about: T::ABOUT,
            settings: T::settings(key),
        }
    }
}

impl Setting {
    pub fn all() -> impl Iterator<Item = &'static Self> {
        TABLES.iter().flat_map(|table| &table.settings)
    }

    pub fn find(key: &str) -> Option<&'static Self> {
        Self::all().find(|setting| setting.matches(key))
    }

    pub fn matches(&self, key: &str) -> bool {
        capture(&self.key, key).is_some()
    }

    /// The key that a variable sets.
    pub fn for_variable(name: &str) -> Option<(String, &'static Self)> {
        Self::all().find_map(|setting| {
            let chosen = capture(&variable(&setting.key), name)?.to_lowercase();
            Some((setting.key.replace('*', &chosen), setting))
        })
    }
}

/// The part of `text` that `*` matches. Empty if `pattern` has no `*` and equals `text`.
fn capture<'a>(pattern: &str, text: &'a str) -> Option<&'a str> {
    let Some((before, after)) = pattern.split_once('*') else { return (pattern == text).then_some("") };
    text.strip_prefix(before)?.strip_suffix(after).filter(|name| !name.is_empty())
}

pub(crate) fn variable(key: &str) -> String {
    format!("FOLKLORE_{}", key.replace('.', "_").to_uppercase())
}

pub(crate) fn section_of(key: &str) -> &str {
    key.split_once('.').map_or(key, |(section, _)| section)
}

#[cfg(test)]
mod tests {
    use folklore_embedding::EmbedderOptions;
    use serde_json::json;

    use super::*;

    #[test]
    fn every_default_is_a_valid_value_and_every_embedder_option_has_a_row() {
        for setting in Setting::all().filter(|setting| !setting.default.is_null()) {
            assert!(setting.kind.check(&setting.default).is_ok(), "{}", setting.key);
        }
        for field in json!(EmbedderOptions::default()).as_object().unwrap().keys() {
            assert!(Setting::find(&format!("embedder.{field}")).is_some(), "{field}");
        }
    }

    #[test]
    fn ties_and_requirements_name_existing_settings() {
        for setting in Setting::all() {
            for name in setting.tied_to.iter().chain(setting.needs) {
                let key = format!("{}.{name}", section_of(&setting.key));
                assert!(Setting::find(&key).is_some(), "{} names {key}", setting.key);
            }
        }
    }
}
