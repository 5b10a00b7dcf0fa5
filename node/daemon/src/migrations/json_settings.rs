//! Moves the settings of `network.json` and its like into `folklore.toml`, which always had precedence over them.

use std::{
    collections::BTreeMap,
    fmt::Display,
    fs::File,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use folklore_config::{
    TomlEdit, check_setting,
    private_files::{self as files, FileError},
    read_text, toml_file,
};
use folklore_os::{dirs::canonicalize, private};
use serde_json::{Map, Value};

/// The sections that had a file `SECTION.json`.
const SECTIONS: [&str; 5] = ["network", "serve", "embedder", "induction", "hooks"];

/// `named` is the settings file that is read in place of the home's. It is never changed, because other nodes may
/// share it.
pub(super) fn move_into_toml(dir: &Path, named: Option<PathBuf>) -> ApiResult<()> {
    for section in SECTIONS {
        let path = dir.join(format!("{section}.json"));
        if !path.exists() {
            continue;
        }
        let Some(settings) = read(&path, section)? else { continue };
        let moved = match named.as_deref().filter(|named| !is_file_of_home(named, dir)) {
            Some(named) => Err(ApiError::failed(format!("this node's settings are in {}", named.display()))),
            None => move_file(dir, &path, &settings),
        };
        moved.map_err(|error| {
            ApiError::failed(format!(
                "{} is no longer read, and cannot be migrated ({error}): copy its keys into the [{section}] section of \
                 the settings file, and delete it",
                path.display()
            ))
        })?;
    }
    Ok(())
}

fn is_file_of_home(path: &Path, dir: &Path) -> bool {
    canonicalize(path).is_ok_and(|path| canonicalize(dir.join(toml_file::FILE)).is_ok_and(|own| own == path))
}

/// The old file goes only once the new one is durable.
fn move_file(dir: &Path, path: &Path, settings: &BTreeMap<String, Value>) -> ApiResult<()> {
    let _one_at_a_time = lock(dir)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    TomlEdit::prepare_merge(dir, settings, &name)?.write()?;
    Ok(files::remove(path).map(drop)?)
}

/// Without it, two commands could each rewrite `folklore.toml` without the section that the other has moved.
fn lock(dir: &Path) -> Result<File, FileError> {
    let path = dir.join("settings.lock");
    files::at(&path, || {
        let file = private::options().create(true).write(true).open(&path)?;
        folklore_os::lock::acquire(&file)?;
        Ok(file)
    })
}

/// The settings of a file, by their dotted keys. `None` if another process has moved them.
fn read(path: &Path, section: &str) -> ApiResult<Option<BTreeMap<String, Value>>> {
    let damaged = |reason: &dyn Display| {
        ApiError::failed(format!("{} is damaged ({reason}): correct the file or remove it", path.display()))
    };
    let Some(text) = files::at(path, || files::optional(read_text(path)))? else { return Ok(None) };
    let mut fields: Map<String, Value> =
        folklore_formats::json::read(text.as_bytes()).map_err(|error| damaged(&error))?;
    // `bootstrap` was another name of `peers`, and a file could have both.
    if let Some(Value::Array(alias)) = fields.get("bootstrap").cloned()
        && let Value::Array(peers) = fields.entry("peers").or_insert(Value::Array(Vec::new()))
    {
        peers.extend(alias);
        fields.remove("bootstrap");
    }
    let mut settings = BTreeMap::new();
    let mut pending = vec![(section.to_owned(), Value::from(fields))];
    while let Some((key, value)) = pending.pop() {
        match value {
            Value::Object(fields) => pending.extend(fields.into_iter().map(|(name, it)| (format!("{key}.{name}"), it))),
            Value::Null => {}
            value => {
                check_setting(&key, &value).map_err(|reason| damaged(&reason))?;
                settings.insert(key, value);
            }
        }
    }
    Ok(Some(settings))
}
