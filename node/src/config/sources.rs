//! Merges the sources of settings, and remembers where each value came from.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fmt, io,
    path::{Path, PathBuf},
};

use clap::ArgMatches;
use folklore_store::redact::{Classes, redact};
use serde::{
    Serialize,
    de::{DeserializeOwned, Error},
};
use serde_json::{Value, json};

use super::{
    declare::Setting,
    induction::is_same_address,
    kind::Kind,
    layer::{self, Entry, Layer, Source},
    schema::{RETIRED, section_of},
    toml_file,
};
use crate::{
    api::{Answer, ApiError, json},
    service::ChatProvider,
};

/// The sections that can also be given as `SECTION.json` in the home.
const JSON_SECTIONS: [&str; 5] = ["network", "serve", "embedder", "induction", "hooks"];
const HIDDEN: &str = "(hidden)";

/// A section that has a JSON file. A damaged file stops only what needs the section.
pub(crate) type Section<T> = Result<T, DamagedFile>;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} is damaged ({reason}): correct the file or remove it", .path.display())]
pub(crate) struct DamagedFile {
    pub path: PathBuf,
    pub reason: String,
    /// Set if the file could not be read at all.
    pub os_error: Option<i32>,
}

/// A setting as `config show` prints it.
#[derive(Serialize)]
pub(crate) struct ShownSetting {
    pub key: String,
    /// Null if unset. Never a secret.
    pub value: Value,
    pub source: String,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Sources {
    dir: PathBuf,
    entries: Layer,
    /// The text of the JSON files that exist, by section.
    files: BTreeMap<&'static str, Section<String>>,
    /// The sections that `folklore.toml` or a variable changes. Their JSON files need not be complete.
    overridden: Vec<&'static str>,
    ignored_variables: Vec<String>,
    /// The values that any source gives to a [`RETIRED`] key.
    retired: Vec<(String, Entry)>,
}

impl Sources {
    pub(super) fn from_files(dir: &Path) -> Self {
        let mut sources = Self { dir: dir.to_owned(), ..Self::default() };
        for section in JSON_SECTIONS {
            let path = sources.json_path(section);
            let read = layer::read_text(&path).and_then(|text| {
                sources.entries.extend(layer::from_json(&path, section, &text)?);
                Ok(text)
            });
            if !read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
                sources.files.insert(section, read.map_err(|error| sources.damaged(section, &error)));
            }
        }
        sources
    }

    pub(super) fn load(dir: &Path, matches: &ArgMatches) -> Answer<Self> {
        let mut sources = Self::from_files(dir);
        let flags = layer::from_flags(matches);
        if flags.contains_key("serve.address") {
            // `--serve` replaces the whole of `serve.json`.
            sources.files.remove("serve");
            sources.entries.retain(|key, _| section_of(key) != "serve");
            sources.overridden.push("serve");
        }
        sources.overlay(toml_file::read(dir, matches.try_get_one("config").ok().flatten())?);
        let text = |text: OsString| text.to_string_lossy().into_owned();
        let (variables, ignored) = layer::from_variables(std::env::vars_os().map(|(k, v)| (text(k), text(v))))?;
        sources.ignored_variables = ignored;
        sources.overlay(variables);
        for section in JSON_SECTIONS {
            if sources.entries_of(section).any(|(_, entry)| !matches!(entry.source, Source::Json(_))) {
                sources.overridden.push(section);
            }
        }
        if flags.contains_key("network.listen") {
            // Even if the flag repeats the addresses of a file.
            sources.entries.remove("network.no_listen");
        }
        sources.overlay(flags);
        Ok(sources)
    }

    /// Has every section checked key by key, as an overridden one is.
    pub(super) fn strict(self) -> Self {
        Self { overridden: JSON_SECTIONS.into(), ..self }
    }

    fn overlay(&mut self, mut higher: Layer) {
        self.retired.extend(RETIRED.iter().filter_map(|key| higher.remove_entry(*key)));
        let mut merged = self.entries.clone();
        merged.retain(|key, _| !self.is_discarded(key, &higher));
        for (key, Entry { value, source }) in &mut higher {
            if *source == Source::Flag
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
    fn is_discarded(&self, key: &str, higher: &Layer) -> bool {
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

    /// Deserialises a section that has no JSON file. Its values were checked when they were read.
    pub(super) fn plain<T: DeserializeOwned>(&self, section: &str) -> Answer<T> {
        serde_json::from_value(self.table(section, "")).map_err(|error| self.error(section, error))
    }

    /// Deserialises a section, and has `convert` validate it.
    pub(super) fn section<R: DeserializeOwned, T: Default, E: fmt::Display>(
        &self,
        section: &'static str,
        convert: impl Fn(R) -> Result<T, E>,
    ) -> Answer<Section<T>> {
        let convert = |raw: serde_json::Result<R>| convert(raw?).map_err(serde_json::Error::custom);
        let merged_without = |omitted: &str| convert(serde_json::from_value(self.table(section, omitted)));
        let file = self.files.get(section).cloned().transpose();
        if self.is_overridden(section) {
            file.map_err(|error| ApiError::failed(error.to_string()))?;
            return self.check(section, merged_without).map(Ok);
        }
        let from_file = match file {
            Ok(Some(text)) => {
                convert(json::read(text.as_bytes())).map_err(|error| self.damaged(section, &error.into()))
            }
            Ok(None) => Ok(T::default()),
            Err(damaged) => Err(damaged),
        };
        if from_file.is_ok() && self.has_flags_of(section) {
            return merged_without("").map(Ok).map_err(|error| ApiError::bad_request(error.to_string()));
        }
        Ok(from_file)
    }

    /// Parses a section, or names the key that is at fault.
    fn check<T: Default>(&self, section: &str, parse_without: impl Fn(&str) -> serde_json::Result<T>) -> Answer<T> {
        for (key, entry) in self.entries_of(section) {
            let setting = Setting::find(key).ok_or_else(|| self.error(key, "unknown setting"))?;
            setting.kind.check(&entry.value).map_err(|reason| self.error(key, reason))?;
        }
        let error = match parse_without("") {
            Ok(parsed) => return Ok(parsed),
            Err(error) => error,
        };
        // The key at fault is one without which the error changes.
        let is_same_without = |key| parse_without(key).is_err_and(|other| other.to_string() == error.to_string());
        let keys = self.entries_of(section).map(|(key, _)| key.as_str());
        match keys.min_by_key(|key| key.ends_with(".provider") || is_same_without(key)) {
            Some(culprit) => Err(self.error(culprit, &error)),
            None => Ok(T::default()),
        }
    }

    /// Leaves flags and JSON files to the daemon, whose errors name the missing flag.
    pub(super) fn check_requirements(&self) -> Answer<()> {
        for Setting { key, needs, when, .. } in Setting::all().filter(|setting| !setting.needs.is_empty()) {
            let Some(Entry { value, source: Source::File { .. } | Source::Variable(_) }) = self.entries.get(key) else {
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

    /// Nests the known settings of a section, except `omitted`.
    fn table(&self, section: &str, omitted: &str) -> Value {
        let mut table = json!({});
        for (key, entry) in self.entries_of(section) {
            if key == omitted || Setting::find(key).is_none() {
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

    fn entries_of(&self, section: &str) -> impl Iterator<Item = (&String, &Entry)> {
        self.entries.iter().filter(move |(key, _)| section_of(key) == section)
    }

    fn value(&self, key: &str) -> Option<&Value> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    pub(super) fn text(&self, key: &str) -> Option<&str> {
        self.value(key)?.as_str()
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    fn json_path(&self, section: &str) -> PathBuf {
        self.dir.join(format!("{section}.json"))
    }

    fn damaged(&self, section: &str, error: &io::Error) -> DamagedFile {
        DamagedFile { path: self.json_path(section), reason: error.to_string(), os_error: error.raw_os_error() }
    }

    pub(super) fn is_overridden(&self, section: &str) -> bool {
        self.overridden.contains(&section)
    }

    pub fn is_set(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    pub fn is_flag(&self, key: &str) -> bool {
        self.entries.get(key).is_some_and(|entry| entry.source == Source::Flag)
    }

    fn has_flags_of(&self, section: &str) -> bool {
        self.entries_of(section).any(|(_, entry)| entry.source == Source::Flag)
    }

    /// Whether a flag asks for something that a running daemon may lack. Any port satisfies `--http 127.0.0.1:0`.
    pub fn has_flags(&self) -> bool {
        let is_default = |key| Setting::find(key).map(|setting| &setting.default) == self.value(key);
        self.entries.keys().any(|key| self.is_flag(key) && !(key == "network.http" && is_default(key)))
    }

    /// Whether flags alone configure a service, and leave out its provider.
    pub(super) fn flags_lack_provider(&self, section: &str) -> bool {
        let has_other_source = self.is_overridden(section) || self.files.contains_key(section);
        self.has_flags_of(section) && !has_other_source && !self.is_flag(&format!("{section}.provider"))
    }

    /// An error that names a key and where it was set.
    pub fn error(&self, key: &str, reason: impl fmt::Display) -> ApiError {
        self.entries.get(key).map_or(&Source::Default, |entry| &entry.source).error(key, reason)
    }

    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let unknown = |name| format!("ignoring ${name}: see 'folklore config show' for the settings");
        let retired = |(key, entry): &(String, Entry)| {
            format!("ignoring {key} in {}: it is no longer a setting, and is always on", entry.source)
        };
        self.ignored_variables.iter().map(unknown).chain(self.retired.iter().map(retired))
    }

    /// The retired keys that the file turns on, and that can therefore go without changing anything.
    pub fn redundant_keys(&self) -> Vec<&'static str> {
        let is_on = |entry: &Entry| entry.value == true && matches!(entry.source, Source::File { .. });
        RETIRED.into_iter().filter(|key| self.retired.iter().any(|(name, entry)| name == key && is_on(entry))).collect()
    }

    /// All settings, in the order of the schema.
    pub(super) fn list(&self) -> Vec<ShownSetting> {
        let mut shown = Vec::new();
        let mut show = |key: &str, value, source: &Source| {
            shown.push(ShownSetting { key: key.into(), value, source: source.to_string() });
        };
        for setting in Setting::all() {
            for (key, entry) in self.entries.iter().filter(|(key, _)| setting.matches(key)) {
                show(key, masked(setting.kind, &entry.value), &entry.source);
            }
            if !setting.key.contains('*') && !self.entries.contains_key(&setting.key) {
                show(&setting.key, setting.default.clone(), &Source::Default);
            }
        }
        shown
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
