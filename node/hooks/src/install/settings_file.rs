//! Another program's JSON settings, edited as a concrete syntax tree so that order, comments and spacing survive.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use folklore_os::{Replacement, file};
use jsonc_parser::{
    ParseOptions,
    cst::{CstArray, CstObject, CstRootNode},
};

use super::InstallError;

const MAX_MIB: u64 = 8;
/// The kernel's own limit for one path.
const MAX_SYMLINKS: usize = 40;
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// JSON with comments and trailing commas. Hooks added to anything looser would never be loaded.
const SYNTAX: ParseOptions = ParseOptions {
    allow_comments: true,
    allow_trailing_commas: true,
    allow_loose_object_property_names: false,
    allow_missing_commas: false,
    allow_single_quoted_strings: false,
    allow_hexadecimal_numbers: false,
    allow_unary_plus_numbers: false,
    allow_bare_decimal_point_numbers: false,
    allow_non_finite_numbers: false,
    allow_extended_string_escapes: false,
};

/// A settings file in memory.
pub(crate) struct SettingsFile {
    path: PathBuf,
    original: String,
    tree: CstRootNode,
}

impl SettingsFile {
    /// Reads a file. A missing one counts as empty.
    pub(crate) fn open(path: &Path) -> Result<Self, InstallError> {
        let original = read(path)?;
        let json = original.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&original);
        let tree = CstRootNode::parse(json, &SYNTAX)
            .map_err(|error| InstallError::invalid(path, format!("it is not valid JSON ({error})")))?;
        Ok(Self { path: path.to_owned(), original, tree })
    }

    /// Applies `change` to a file, and returns whether that changes its text.
    pub(super) fn edit(
        path: &Path,
        dry_run: bool,
        change: impl FnOnce(&Self) -> Result<(), InstallError>,
    ) -> Result<bool, InstallError> {
        let settings = Self::open(path)?;
        change(&settings)?;
        update(path, &settings.original, &settings.text(), dry_run)
    }

    pub(super) fn existing_root(&self) -> Option<CstObject> {
        self.tree.object_value()
    }

    /// The top-level object, created if the file is empty.
    pub(super) fn root(&self) -> Result<CstObject, InstallError> {
        self.tree.object_value_or_create().ok_or_else(|| self.invalid("it does not hold a JSON object"))
    }

    /// The object under `key`, created if it is missing or null.
    pub(super) fn object(&self, parent: &CstObject, key: &str) -> Result<CstObject, InstallError> {
        let found =
            if self.is_unset(parent, key)? { Some(parent.object_value_or_set(key)) } else { parent.object_value(key) };
        found.ok_or_else(|| self.invalid(format!("\"{key}\" is not an object")))
    }

    /// The array under `key`, created if it is missing or null.
    pub(super) fn array(&self, parent: &CstObject, key: &str) -> Result<CstArray, InstallError> {
        let found =
            if self.is_unset(parent, key)? { Some(parent.array_value_or_set(key)) } else { parent.array_value(key) };
        found.ok_or_else(|| self.invalid(format!("\"{key}\" is not an array")))
    }

    /// Fails on a repeated key, because parsers disagree about which one counts.
    fn is_unset(&self, parent: &CstObject, key: &str) -> Result<bool, InstallError> {
        if parent.properties().iter().filter(|property| property.decoded_name().as_deref() == Some(key)).count() > 1 {
            return Err(self.invalid(format!("\"{key}\" appears twice")));
        }
        Ok(parent.get(key).and_then(|property| property.value()).is_none_or(|value| value.as_null_keyword().is_some()))
    }

    fn text(&self) -> String {
        let mark = if self.original.starts_with(BYTE_ORDER_MARK) { BYTE_ORDER_MARK } else { "" };
        format!("{mark}{}", self.tree)
    }

    pub(super) fn invalid(&self, reason: impl ToString) -> InstallError {
        InstallError::invalid(&self.path, reason)
    }
}

pub(super) fn read(path: &Path) -> Result<String, InstallError> {
    let failed = |source| InstallError::Io { path: path.to_owned(), source };
    let metadata = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        other => other.map_err(failed)?,
    };
    if !metadata.is_file() {
        return Err(InstallError::invalid(path, "it is not a regular file"));
    }
    if metadata.len() > MAX_MIB << 20 {
        return Err(InstallError::invalid(path, format!("it is larger than {MAX_MIB} MiB")));
    }
    // UTF-16 without a byte order mark can be valid UTF-8, with a zero in every other byte.
    let text = String::from_utf8(fs::read(path).map_err(failed)?).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| InstallError::invalid(path, "it is not encoded as UTF-8"))
}

/// Writes `text` unless the file has it already, and returns whether that is a change.
pub(super) fn update(path: &Path, original: &str, text: &str, dry_run: bool) -> Result<bool, InstallError> {
    if text != original && !dry_run {
        replace(path, text).map_err(|source| InstallError::Io { path: path.to_owned(), source })?;
    }
    Ok(text != original)
}

/// Replaces a file atomically, keeping its mode, its owner and any symlinks to it.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let target = follow_symlinks(path);
    let dir = target.parent().unwrap_or(Path::new("/"));
    fs::create_dir_all(dir)?;
    let new = Replacement::new(&target)?;
    if let Ok(old) = fs::metadata(&target) {
        if old.permissions().readonly() {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, "the file is read-only"));
        }
        file::copy_owner(&old, new.file())?;
        new.file().set_permissions(old.permissions())?;
    }
    new.with(text.as_bytes())?.commit().map(drop)
}

/// Unlike `canonicalize`, this follows a link whose target does not exist yet.
fn follow_symlinks(path: &Path) -> PathBuf {
    let mut path = path.to_owned();
    for _ in 0..MAX_SYMLINKS {
        let Ok(target) = fs::read_link(&path) else { break };
        path.pop();
        path.push(target);
    }
    path
}
