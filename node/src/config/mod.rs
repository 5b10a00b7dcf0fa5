//! A daemon's configuration: flags over variables over `folklore.toml` over the JSON files of the home.
//!
//! `schema` lists the settings and `layer` reads each source. A merged section has the shape of its JSON file, so the
//! module that uses it keeps one parser for all sources. See `docs/configuration.md`.

pub(crate) mod environment;
pub mod home;
mod layer;
pub(crate) mod private_files;
mod schema;
pub mod settings;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    path::{Path, PathBuf},
};

use clap::ArgMatches;
use folklore_store::redact::{Classes, redact};
use serde::Serialize;
use serde_json::{Value, json};

use self::{
    layer::{Entry, Layer, Source},
    schema::{Kind, REQUIREMENTS, SETTINGS, Setting, section_of},
};
use crate::{
    api::{Answer, ApiError},
    config::settings::NetworkSettings,
    embedding::EmbedderSettings,
    induction::InductionOptions,
};

const FILE: &str = "folklore.toml";
/// The sections that can also be given as `SECTION.json` in the home.
const JSON_SECTIONS: [&str; 5] = ["network", "serve", "embedder", "induction", "hooks"];
const HIDDEN: &str = "(hidden)";

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Config {
    entries: Layer,
    /// The JSON files that could not be read, by section. A daemon that does not need one still starts.
    damaged: BTreeMap<&'static str, String>,
    /// The sections whose JSON file is replaced by merged values.
    merged: Vec<&'static str>,
    ignored_variables: Vec<String>,
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.entries.keys()).finish()
    }
}

/// A setting as `config show` prints it.
#[derive(Serialize)]
pub(crate) struct ShownSetting {
    pub key: String,
    /// Null if unset. Never a secret.
    pub value: Value,
    pub source: String,
}

impl Config {
    /// Reads all sources for the home in `dir`, which need not exist. `file` replaces its `folklore.toml`.
    pub fn load(dir: &Path, file: Option<&Path>, flags: &ArgMatches) -> Answer<Self> {
        let (mut config, flags) = (Self::default(), layer::from_flags(flags));
        let serve_flag = flags.contains_key("serve.address");
        // `--serve` replaces the whole of `serve.json`.
        for section in JSON_SECTIONS.into_iter().filter(|it| *it != "serve" || !serve_flag) {
            let path = dir.join(format!("{section}.json"));
            match layer::from_json(&path, section) {
                Ok(layer) => config.entries.extend(layer),
                Err(error) => _ = config.damaged.insert(section, format!("{} is damaged ({error})", path.display())),
            }
        }
        config.overlay(read_file(dir, file)?);
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let (variables, ignored) = layer::from_variables(std::env::vars_os().map(|(k, v)| (text(k), text(v))))?;
        config.ignored_variables = ignored;
        config.overlay(variables);
        // With flags alone the daemon reads the file itself, because all but those of `serve` reach it in `UpOptions`.
        let is_merged = |section: &&str| {
            *section == "serve" && serve_flag
                || config.section(section).any(|(_, it)| !matches!(it.source, Source::Json(_)))
        };
        config.merged = JSON_SECTIONS.into_iter().filter(is_merged).collect();
        config.overlay(flags);
        config.merged.iter().try_for_each(|section| config.check(section))?;
        config.check_requirements()?;
        Ok(config)
    }

    /// Checks the TOML file alone, for a caller that does not know the daemon's flags and variables.
    pub fn check_file(dir: &Path) -> Answer<()> {
        read_file(dir, None).map(drop)
    }

    /// Leaves flags and JSON files to the daemon, whose errors name the missing flag.
    fn check_requirements(&self) -> Answer<()> {
        for (key, values, needed) in REQUIREMENTS {
            if let Some(Entry { value, source: Source::File { .. } | Source::Variable(_) }) = self.entries.get(*key)
                && (values.is_empty() || values.iter().any(|it| value.as_str() == Some(*it)))
                && !needed.iter().any(|other| self.is_on(other) || self.text(other).is_some())
            {
                return Err(self.error(key, format!("{} must be set too", needed.join(" or "))));
            }
        }
        Ok(())
    }

    fn overlay(&mut self, mut higher: Layer) {
        let lower = self.entries.clone();
        let changes =
            |key: String| higher.get(&key).is_some_and(|new| lower.get(&key).is_none_or(|old| old.value != new.value));
        self.entries.retain(|key, _| {
            let (section, ties) = (section_of(key), Setting::find(key).map_or(&[][..], |setting| setting.tied_to));
            // Values that were given without a provider are meant for the one that a higher layer names.
            let awaits_provider = ties.contains(&"provider") && !lower.contains_key(&format!("{section}.provider"));
            awaits_provider || !ties.iter().any(|tie| changes(format!("{section}.{tie}")))
        });
        for (key, Entry { value, source }) in &mut higher {
            if *source == Source::Flag
                && Setting::find(key).is_some_and(|setting| setting.flag_extends)
                && let (Value::Array(items), Some(Value::Array(more))) = (value, lower.get(key).map(|old| &old.value))
            {
                items.extend(more.iter().cloned());
            }
        }
        self.entries.extend(higher);
    }

    fn section(&self, name: &str) -> impl Iterator<Item = (&String, &Entry)> {
        self.entries.iter().filter(move |(key, _)| section_of(key) == name)
    }

    /// The text that takes the place of a JSON file of the home, if other sources contribute to its section.
    pub fn merged_file(&self, name: &str) -> Option<Vec<u8>> {
        let section = name.strip_suffix(".json").filter(|it| self.merged.contains(it))?;
        Some(to_json(self.section(section)))
    }

    fn check(&self, section: &str) -> Answer<()> {
        if let Some(damage) = self.damaged.get(section) {
            return Err(ApiError::failed(format!("{damage}: correct the file or remove it")));
        }
        for (key, entry) in self.section(section) {
            let setting = Setting::find(key).ok_or_else(|| self.error(key, "unknown setting"))?;
            setting.kind.check(&entry.value).map_err(|reason| self.error(key, reason))?;
        }
        let parse_without = |omitted: &str| {
            let text = to_json(self.section(section).filter(|(key, _)| *key != omitted));
            let parsed = match section {
                "network" => NetworkSettings::parse(&text).map(drop),
                "embedder" => EmbedderSettings::parse(&text, Path::new("")).map(drop),
                "induction" => InductionOptions::parse(&text).map(drop),
                _ => Ok(()),
            };
            // Positions in the merged text mean nothing to the user.
            parsed.err().map(|reason| reason.split(" at line ").next().unwrap_or_default().to_owned())
        };
        let Some(reason) = parse_without("") else { return Ok(()) };
        // The key at fault is one without which the error changes.
        let innocence = |key: &&String| key.ends_with(".provider") || parse_without(key).as_ref() == Some(&reason);
        let culprit = self.section(section).map(|(key, _)| key).min_by_key(innocence);
        culprit.map_or(Ok(()), |key| Err(self.error(key, &reason)))
    }

    /// An error that names a key and where it was set.
    pub fn error(&self, key: &str, reason: impl fmt::Display) -> ApiError {
        self.entries.get(key).map_or(&Source::Default, |entry| &entry.source).error(key, reason)
    }

    pub fn text(&self, key: &str) -> Option<&str> {
        self.entries.get(key)?.value.as_str()
    }

    pub fn is_on(&self, key: &str) -> bool {
        self.entries.get(key).is_some_and(|entry| entry.value == true)
    }

    /// The content of the file that `key` names, if it is set.
    pub fn file_content(&self, key: &str) -> io::Result<Option<String>> {
        let read = |path: &str| {
            let named = |error: io::Error| io::Error::new(error.kind(), format!("cannot read the file: {error}"));
            layer::read_text(Path::new(path)).map_err(named)
        };
        self.text(key).map(read).transpose()
    }

    /// The names in `SECTION.NAME.KEY`.
    pub fn names(&self, section: &'static str) -> BTreeSet<&str> {
        self.section(section).filter_map(|(key, _)| Some(key.split_once('.')?.1.rsplit_once('.')?.0)).collect()
    }

    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.ignored_variables
            .iter()
            .map(|name| format!("ignoring ${name}: see 'folklore config show' for the settings"))
    }

    /// Checks every section, and lists all settings in the order of the schema.
    pub fn show(&self) -> Answer<Vec<ShownSetting>> {
        JSON_SECTIONS.into_iter().try_for_each(|section| self.check(section))?;
        let mut shown = Vec::new();
        for setting in SETTINGS {
            for (key, Entry { value, source }) in
                self.entries.iter().filter(|(key, _)| Setting::find(key) == Some(setting))
            {
                shown.push(ShownSetting {
                    key: key.clone(),
                    value: masked(setting.kind, value),
                    source: source.to_string(),
                });
            }
            if !setting.key.contains('*') && !self.entries.contains_key(setting.key) {
                let source = Source::Default.to_string();
                shown.push(ShownSetting { key: setting.key.into(), value: setting.default_value(), source });
            }
        }
        Ok(shown)
    }
}

fn read_file(dir: &Path, flag: Option<&Path>) -> Answer<Layer> {
    let variable = std::env::var_os("FOLKLORE_CONFIG").filter(|path| !path.is_empty());
    let named = flag.map(PathBuf::from).or(variable.map(PathBuf::from));
    let path = named.clone().unwrap_or_else(|| dir.join(FILE));
    match layer::read_text(&path) {
        Ok(text) => layer::from_toml(&path, &text),
        // Opening the home reports an unusable directory.
        Err(_) if named.is_none() && path.symlink_metadata().is_err() => Ok(Layer::new()),
        Err(error) => Err(ApiError::bad_request(format!("cannot read {}: {error}", path.display()))),
    }
}

fn masked(kind: Kind, value: &Value) -> Value {
    let text = value.as_str().unwrap_or_default();
    match (kind, text.split_once('?')) {
        _ if kind == Kind::Secret || !redact(text, Classes::CREDENTIAL).fired.is_empty() => HIDDEN.into(),
        (Kind::Url, Some((base, _query))) => format!("{base}?{HIDDEN}").into(),
        // The full id of a bank admits a peer.
        (Kind::Text, _) if text.parse::<folklore_protocol::BankId>().is_ok() => HIDDEN.into(),
        _ => value.clone(),
    }
}

/// Nests the entries of one section. Their keys must be in the schema.
fn to_json<'a>(entries: impl Iterator<Item = (&'a String, &'a Entry)>) -> Vec<u8> {
    let mut object = json!({});
    for (key, entry) in entries {
        *key.split('.').skip(1).fold(&mut object, |table, name| &mut table[name]) = entry.value.clone();
    }
    object.to_string().into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::settings::UpOptions,
        embedding::{DEFAULT_TEXTS_AN_HOUR, EmbedderOptions},
        induction::config::{DEFAULT_CALLS_AN_HOUR, DEFAULT_PROMPT_BYTES, DEFAULT_TOKENS_AN_HOUR},
        service::embed::DEFAULT_BATCH,
    };

    #[test]
    fn the_defaults_shown_are_those_applied() {
        let entry = |it: &Setting| (it.key.to_owned(), Entry { value: it.default_value(), source: Source::Default });
        let entries = SETTINGS.iter().filter(|setting| setting.default.is_some()).map(entry).collect();
        let config = Config { entries, ..Config::default() };
        let network = NetworkSettings::parse(&to_json(config.section("network"))).unwrap();
        assert_eq!(network.under(UpOptions::default(), Path::new("")), UpOptions::default());
        for (key, default) in [
            ("embedder.batch", json!(DEFAULT_BATCH)),
            ("embedder.texts_an_hour", json!(DEFAULT_TEXTS_AN_HOUR)),
            ("induction.calls_an_hour", json!(DEFAULT_CALLS_AN_HOUR)),
            ("induction.tokens_an_hour", json!(DEFAULT_TOKENS_AN_HOUR)),
            ("induction.prompt_bytes", json!(DEFAULT_PROMPT_BYTES)),
        ] {
            assert_eq!(config.entries[key].value, default, "{key}");
        }
        for field in json!(EmbedderOptions::default()).as_object().unwrap().keys() {
            assert!(Setting::find(&format!("embedder.{field}")).is_some(), "{field}");
        }
    }
}
