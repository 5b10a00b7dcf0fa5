//! Reads each source of settings into a flat map of dotted keys.

use std::{
    collections::BTreeMap,
    fmt,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use clap::{ArgMatches, Id, parser::ValueSource};
use folklore_api::{ApiError, ApiResult};
use folklore_formats::brief;
use serde::Deserialize;
use serde_json::Value;
use toml::de::{DeTable, ValueDeserializer};

use super::{
    declare::Setting,
    kind::{Kind, is_credential},
    schema::{RETIRED, TABLES, section_of, variable},
};

const MAX_FILE_BYTES: u64 = 1024 * 1024;

pub(crate) type Layer = BTreeMap<String, SourcedValue>;

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SourcedValue {
    pub value: Value,
    pub source: SettingSource,
}

/// Where a setting's value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SettingSource {
    Default,
    File { path: PathBuf, line: usize },
    Variable(String),
    Flag,
}

impl fmt::Display for SettingSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File { path, line } => write!(f, "{}:{line}", path.display()),
            Self::Variable(name) => write!(f, "${name}"),
            Self::Flag => f.write_str("flag"),
        }
    }
}

impl SettingSource {
    pub fn error(&self, key: &str, reason: impl fmt::Display) -> ApiError {
        ApiError::bad_request(format!("{self}: {}", describe(key, reason)))
    }
}

impl SourcedValue {
    /// Makes a path absolute, because a background daemon changes its working directory.
    pub fn new(kind: Kind, mut value: Value, source: SettingSource, base: &Path) -> Self {
        if let (Kind::Path, Some(path)) = (kind, value.as_str())
            && let Ok(path) = std::path::absolute(base.join(path))
        {
            value = path.to_string_lossy().into();
        }
        Self { value, source }
    }
}

/// Reads UTF-8, or UTF-16 as PowerShell writes it.
pub fn read_text(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?.take(MAX_FILE_BYTES + 1);
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    if file.limit() == 0 {
        return Err(io::Error::other("the file is larger than 1 MiB, the limit"));
    }
    folklore_os::text::decode(&bytes).exact().map(str::to_owned)
}

pub(crate) fn from_toml(path: &Path, text: &str) -> ApiResult<Layer> {
    let line_at = |offset: usize| text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    let source_at = |offset| SettingSource::File { path: path.to_owned(), line: line_at(offset) + 1 };
    // The parser's own rendering quotes the line, which may hold a ticket.
    let root = DeTable::parse(text).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        let assignment = text.lines().nth(line_at(offset)).and_then(|line| line.split_once('='));
        let is_bare = |key: &&str| key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        let key = assignment.map(|(key, _)| key.trim()).filter(is_bare);
        source_at(offset).error(key.unwrap_or_default(), error.message())
    })?;
    let mut layer = Layer::new();
    let mut pending = vec![(String::new(), root.get_ref())];
    while let Some((prefix, table)) = pending.pop() {
        for (name, value) in table {
            let key = format!("{prefix}{}", name.get_ref());
            let source = source_at(name.span().start);
            let Some(kind) = kind_of(&key) else {
                let table = value.get_ref().as_table().ok_or_else(|| source.error(&key, unknown(&key)))?;
                pending.push((format!("{key}."), table));
                continue;
            };
            let value = match Value::deserialize(ValueDeserializer::from(value.clone())).unwrap_or_default() {
                Value::String(one) if matches!(kind, Kind::List | Kind::Addresses) => vec![one].into(),
                value => value,
            };
            kind.check(&value).map_err(|reason| source.error(&key, reason))?;
            layer.insert(key, SourcedValue::new(kind, value, source, path.parent().unwrap_or(path)));
        }
    }
    Ok(layer)
}

/// Checks that the file could have `value` for `key`. The error names the key.
pub fn check_setting(key: &str, value: &Value) -> Result<(), String> {
    let reason = match kind_of(key).map(|kind| kind.check(value)) {
        Some(Ok(())) => return Ok(()),
        Some(Err(expected)) => expected.to_string(),
        None => unknown(key),
    };
    Err(describe(key, reason))
}

/// Leaves out a key that is a misplaced secret.
fn describe(key: &str, reason: impl fmt::Display) -> String {
    if key.is_empty() || key.split('.').any(is_credential) {
        return reason.to_string();
    }
    format!("{}: {reason}", brief(key))
}

pub(crate) fn kind_of(key: &str) -> Option<Kind> {
    if RETIRED.contains(&key) { Some(Kind::Bool) } else { Setting::find(key).map(|setting| setting.kind) }
}

fn unknown(key: &str) -> String {
    let name = |key: &str| key.rsplit('.').next().unwrap_or_default().trim_end_matches('s').to_owned();
    let similar = Setting::all()
        .map(|setting| &setting.key)
        .filter(|known| folklore_formats::json::same_name(&name(known), &name(key)));
    match similar.min_by_key(|known| section_of(known) != section_of(key)) {
        Some(known) => format!("unknown setting; did you mean {known}?"),
        None => "unknown setting; 'folklore config show --config /dev/null' lists them".into(),
    }
}

/// Also returns the names that look like settings but are none. They are no error, because platforms add variables.
pub(crate) fn from_variables(variables: impl Iterator<Item = (String, String)>) -> ApiResult<(Layer, Vec<String>)> {
    let mut layer = Layer::new();
    let mut ignored = Vec::new();
    for (name, text) in variables.filter(|(name, text)| name.starts_with("FOLKLORE_") && !text.trim().is_empty()) {
        if let Some((key, setting)) = Setting::for_variable(&name) {
            let value = setting.kind.parse(&text);
            let source = SettingSource::Variable(name);
            setting.kind.check(&value).map_err(|reason| source.error(&key, reason))?;
            layer.insert(key, SourcedValue::new(setting.kind, value, source, Path::new("")));
        } else if let Some(key) = RETIRED.into_iter().find(|key| variable(key) == name) {
            layer.insert(
                key.to_owned(),
                SourcedValue { value: Kind::Bool.parse(&text), source: SettingSource::Variable(name) },
            );
        } else if resembles_setting(&name) {
            ignored.push(name);
        }
    }
    Ok((layer, ignored))
}

fn resembles_setting(name: &str) -> bool {
    let is_in_section = TABLES.iter().any(|table| name.starts_with(&(variable(table.section) + "_")));
    let is_api_key = name.starts_with("FOLKLORE_EMBEDDER_KEY");
    (is_in_section && !is_api_key) || name.contains("TICKET")
}

/// The flags on a command line, which clap has validated. The id of a flag is its key.
pub(crate) fn from_flags(matches: &ArgMatches) -> Layer {
    let mut layer = Layer::new();
    for key in matches.ids().map(Id::as_str) {
        if matches.value_source(key) == Some(ValueSource::CommandLine)
            && let Some(setting) = Setting::find(key)
            && let Some(value) = flag_value(matches, setting)
        {
            layer.insert(key.to_owned(), SourcedValue::new(setting.kind, value, SettingSource::Flag, Path::new("")));
        }
    }
    layer
}

fn flag_value(matches: &ArgMatches, setting: &Setting) -> Option<Value> {
    let mut words = matches.get_raw(&setting.key)?.map(|word| word.to_string_lossy());
    Some(match setting.kind {
        // A switch always selects the opposite of the default.
        Kind::Bool => (setting.default == false).into(),
        Kind::List | Kind::Addresses => words.collect(),
        Kind::Count => (*matches.get_one::<usize>(&setting.key)?).into(),
        kind => kind.parse(&words.next()?),
    })
}
