//! Merges the sources of settings, and remembers where each value came from.

use std::{
    ffi::OsString,
    fmt,
    path::{Path, PathBuf},
};

use clap::ArgMatches;
use folklore_api::{ApiError, ApiResult};
use folklore_models::chat::ChatProvider;
use folklore_store::redact::{Classes, redact};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::{
    declare::Setting,
    induction::is_same_address,
    kind::Kind,
    layer::{self, Layer, SettingSource, SourcedValue},
    schema::{RETIRED, section_of},
    toml_file,
};

const HIDDEN: &str = "(hidden)";

/// A setting as `config show` prints it.
#[derive(Serialize)]
pub struct ShownSetting {
    pub key: String,
    /// Null if unset. Never a secret.
    pub value: Value,
    pub source: String,
}

#[derive(Default, PartialEq, Eq)]
pub struct Sources {
    dir: PathBuf,
    entries: Layer,
    ignored_variables: Vec<String>,
    /// The values that any source gives to a [`RETIRED`] key.
    retired: Vec<(String, SourcedValue)>,
}

impl Sources {
    /// The sources of a home that has only `layer`.
    pub(crate) fn new(dir: &Path, layer: Layer) -> Self {
        let mut sources = Self { dir: dir.to_owned(), ..Self::default() };
        sources.overlay(layer);
        sources
    }

    pub(crate) fn load(dir: &Path, matches: &ArgMatches) -> ApiResult<Self> {
        let mut sources = Self::new(dir, toml_file::read(dir, toml_file::named(matches))?);
        let text = |text: OsString| text.to_string_lossy().into_owned();
        let (variables, ignored) = layer::from_variables(std::env::vars_os().map(|(k, v)| (text(k), text(v))))?;
        sources.ignored_variables = ignored;
        sources.overlay(variables);
        let flags = layer::from_flags(matches);
        if flags.contains_key("network.listen") {
            // Even if the flag repeats the addresses of a file.
            sources.entries.remove("network.no_listen");
        }
        sources.overlay(flags);
        Ok(sources)
    }

    fn overlay(&mut self, mut higher: Layer) {
        self.retired.extend(RETIRED.iter().filter_map(|key| higher.remove_entry(*key)));
        let mut merged = self.entries.clone();
        merged.retain(|key, _| !self.is_discarded(key, &higher));
        for (key, SourcedValue { value, source }) in &mut higher {
            if *source == SettingSource::Flag
                && Setting::find(key).is_some_and(|setting| setting.flag_extends)
                && let (Value::Array(items), Some(Value::Array(lower))) = (value, self.value(key))
            {
                let added: Vec<_> = lower.iter().filter(|item| !items.contains(item)).cloned().collect();
                items.extend(added);
            }
        }
        merged.extend(higher);
        self.entries = merged;
    }

    /// Whether `higher` changes a setting that `key` is tied to.
    pub(crate) fn is_discarded(&self, key: &str, higher: &Layer) -> bool {
        let Some(setting) = Setting::find(key) else { return false };
        let section = section_of(key);
        // Values that were given without a provider are meant for the one that a higher layer names.
        if setting.tied_to.contains(&"provider") && self.text(&format!("{section}.provider")).is_none() {
            return false;
        }
        setting.tied_to.iter().any(|tie| self.is_changed(&format!("{section}.{tie}"), higher))
    }

    fn is_changed(&self, key: &str, higher: &Layer) -> bool {
        higher.get(key).is_some_and(|new| match key {
            "induction.url" => {
                let provider = self.text("induction.provider").and_then(ChatProvider::named);
                !is_same_address(provider, self.text(key), new.value.as_str())
            }
            _ => self.value(key) != Some(&new.value),
        })
    }

    /// Deserialises a section whose values need no further check than the one they got when they were read.
    pub(crate) fn plain<T: DeserializeOwned>(&self, section: &str) -> ApiResult<T> {
        serde_json::from_value(self.table(section, "")).map_err(|error| self.error(section, error))
    }

    /// Deserialises a section, and has `convert` validate it. An error names the key that is at fault.
    pub(crate) fn checked<R: DeserializeOwned, T: Default, E: fmt::Display>(
        &self,
        section: &str,
        convert: impl Fn(R) -> Result<T, E>,
    ) -> ApiResult<T> {
        let parse_without = |omitted: &str| -> Result<T, String> {
            let raw = serde_json::from_value(self.table(section, omitted)).map_err(|error| error.to_string())?;
            convert(raw).map_err(|error| error.to_string())
        };
        let error = match parse_without("") {
            Ok(parsed) => return Ok(parsed),
            Err(error) => error,
        };
        // The key at fault is one without which the error changes.
        let is_same_without = |key| parse_without(key).is_err_and(|other| other == error);
        let keys = self.entries_of(section).map(|(key, _)| key.as_str());
        match keys.min_by_key(|key| key.ends_with(".provider") || is_same_without(key)) {
            Some(culprit) => Err(self.error(culprit, &error)),
            // The section is empty.
            None => Ok(T::default()),
        }
    }

    /// Leaves flags to the daemon, whose errors name the missing flag.
    pub(crate) fn check_requirements(&self) -> ApiResult<()> {
        for Setting { key, needs, when, .. } in Setting::all().filter(|setting| !setting.needs.is_empty()) {
            let Some(SourcedValue { value, source: SettingSource::File { .. } | SettingSource::Variable(_) }) =
                self.entries.get(key)
            else {
                continue;
            };
            let applies = when.is_empty() || value.as_str().is_some_and(|value| when.contains(&value));
            let needed: Vec<_> = needs.iter().map(|name| format!("{}.{name}", section_of(key))).collect();
            let is_met = needed.iter().any(|other| self.value(other).is_some_and(|value| *value != false));
            if applies && !is_met {
                return Err(self.error(key, format!("{} must be set too", needed.join(" or "))));
            }
        }
        Ok(())
    }

    /// Nests the settings of a section, except `omitted`.
    fn table(&self, section: &str, omitted: &str) -> Value {
        let mut table = json!({});
        for (key, entry) in self.entries_of(section) {
            if key == omitted {
                continue;
            }
            let name = &key[section.len() + 1..];
            match name.rsplit_once('.') {
                Some((group, name)) => table[group][name] = entry.value.clone(),
                None => table[name] = entry.value.clone(),
            }
        }
        table
    }

    fn entries_of(&self, section: &str) -> impl Iterator<Item = (&String, &SourcedValue)> {
        self.entries.iter().filter(move |(key, _)| section_of(key) == section)
    }

    fn value(&self, key: &str) -> Option<&Value> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        self.value(key)?.as_str()
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn is_set(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    pub fn is_flag(&self, key: &str) -> bool {
        self.entries.get(key).is_some_and(|entry| entry.source == SettingSource::Flag)
    }

    /// Whether a flag asks for something that a running daemon may lack. Any port satisfies `--http 127.0.0.1:0`.
    pub fn has_flags(&self) -> bool {
        let is_default = |key| Setting::find(key).map(|setting| &setting.default) == self.value(key);
        self.entries.keys().any(|key| self.is_flag(key) && !(key == "network.http" && is_default(key)))
    }

    /// Whether flags alone configure a service, and leave out its provider.
    pub(crate) fn flags_lack_provider(&self, section: &str) -> bool {
        let mut entries = self.entries_of(section).peekable();
        entries.peek().is_some()
            && entries.all(|(_, entry)| entry.source == SettingSource::Flag)
            && !self.is_set(&format!("{section}.provider"))
    }

    /// An error that names a key and where it was set.
    pub fn error(&self, key: &str, reason: impl fmt::Display) -> ApiError {
        self.entries.get(key).map_or(&SettingSource::Default, |entry| &entry.source).error(key, reason)
    }

    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let unknown = |name| format!("ignoring ${name}: see 'folklore config show' for the settings");
        let retired = |(key, entry): &(String, SourcedValue)| {
            format!("ignoring {key} in {}: it is no longer a setting, and is always on", entry.source)
        };
        self.ignored_variables.iter().map(unknown).chain(self.retired.iter().map(retired))
    }

    /// The retired keys that the file turns on, and that can therefore go without changing anything.
    pub fn redundant_keys(&self) -> Vec<&'static str> {
        let is_on = |entry: &SourcedValue| entry.value == true && matches!(entry.source, SettingSource::File { .. });
        RETIRED.into_iter().filter(|key| self.retired.iter().any(|(name, entry)| name == key && is_on(entry))).collect()
    }

    /// All settings, in the order of the schema. Fails for a flag whose value the file could not have.
    pub(crate) fn list(&self) -> ApiResult<Vec<ShownSetting>> {
        let mut shown = Vec::new();
        let mut show = |key: &str, value, source: &SettingSource| {
            shown.push(ShownSetting { key: key.into(), value, source: source.to_string() });
        };
        for setting in Setting::all() {
            for (key, entry) in self.entries.iter().filter(|(key, _)| setting.matches(key)) {
                setting.kind.check(&entry.value).map_err(|reason| self.error(key, reason))?;
                show(key, masked(setting.kind, &entry.value), &entry.source);
            }
            if !setting.key.contains('*') && !self.entries.contains_key(&setting.key) {
                show(&setting.key, setting.default.clone(), &SettingSource::Default);
            }
        }
        Ok(shown)
    }
}

fn masked(kind: Kind, value: &Value) -> Value {
    let text = value.as_str().unwrap_or_default();
    // The full id of a bank admits a peer.
    let is_bank_id = kind == Kind::Text && text.parse::<folklore_protocol::BankId>().is_ok();
    if kind == Kind::Secret || is_bank_id || !redact(text, Classes::CREDENTIAL).fired.is_empty() {
        return HIDDEN.into();
    }
    match text.split_once('?') {
        Some((base, _query)) if kind == Kind::Url => format!("{base}?{HIDDEN}").into(),
        _ => value.clone(),
    }
}
