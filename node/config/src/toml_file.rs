//! Finds, reads and extends `folklore.toml`.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use clap::ArgMatches;
use folklore_api::{ApiError, ApiResult};

use super::{
    layer::{self, Layer},
    private_files,
};

pub const FILE: &str = "folklore.toml";

/// Checks the TOML file alone, for a caller that does not know the daemon's flags and variables.
pub fn check_file(dir: &Path) -> ApiResult<()> {
    read(dir, named_by_variable()).map(drop)
}

/// Appends a section to the TOML file, and returns the file's path. The user's own settings are never changed.
pub fn add_section(dir: &Path, section: &str, settings: &str) -> ApiResult<PathBuf> {
    let path = path(dir);
    let failed = |error: &dyn fmt::Display| ApiError::failed(format!("cannot change {}: {error}", path.display()));
    let old = private_files::optional(layer::read_text(&path)).map_err(|error| failed(&error))?.unwrap_or_default();
    let new = format!("{old}{}[{section}]\n{settings}", if old.is_empty() { "" } else { "\n" });
    if layer::from_toml(&path, &new).is_err() {
        return Err(failed(&format!("add these lines to its [{section}] section yourself:\n{settings}")));
    }
    write(&path, &new)?;
    Ok(path)
}

/// The file that a daemon without `--config` reads.
pub(crate) fn path(dir: &Path) -> PathBuf {
    named_by_variable().unwrap_or_else(|| dir.join(FILE))
}

pub(crate) fn write(path: &Path, text: &str) -> ApiResult<()> {
    // A link to the user's dotfiles stays a link.
    let target = folklore_os::dirs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    // The replacement would succeed, because it only needs the folder.
    if target.metadata().is_ok_and(|file| file.permissions().readonly()) {
        return Err(ApiError::failed(format!("cannot change {}: the file is read-only", path.display())));
    }
    private_files::replace(&target, text.as_bytes())?;
    Ok(())
}

/// The file that `--config` or its variable names in place of the home's.
pub fn named(flags: &ArgMatches) -> Option<PathBuf> {
    flags.try_get_one::<PathBuf>("config").ok().flatten().cloned().or_else(named_by_variable)
}

pub(crate) fn read(dir: &Path, named: Option<PathBuf>) -> ApiResult<Layer> {
    let path = named.clone().unwrap_or_else(|| dir.join(FILE));
    match layer::read_text(&path) {
        Ok(text) => layer::from_toml(&path, &text),
        // Opening the home reports an unusable directory.
        Err(_) if named.is_none() && path.symlink_metadata().is_err() => Ok(Layer::new()),
        Err(error) => Err(ApiError::bad_request(format!("cannot read {}: {error}", path.display()))),
    }
}

fn named_by_variable() -> Option<PathBuf> {
    std::env::var_os("FOLKLORE_CONFIG").filter(|path| !path.is_empty()).map(PathBuf::from)
}
