//! The files that subcommands read and write. `-` stands for stdin or stdout.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
};

use folklore_api::ApiResult;
use folklore_os::{Replacement, dirs};
use folklore_sharing::cannot;

pub(super) fn is_stdio(path: &Path) -> bool {
    path == Path::new("-")
}

/// Opens an input that can be read more than once. Pipes are copied to a temporary file.
pub(super) fn open_seekable(path: &Path, stdin: &mut dyn Read) -> ApiResult<File> {
    let spool = |input: &mut dyn Read| {
        let mut file = tempfile::tempfile()?;
        io::copy(input, &mut file).map(|_| file)
    };
    let opened = if is_stdio(path) {
        spool(stdin)
    } else {
        File::open(path).and_then(|mut file| if file.metadata()?.is_file() { Ok(file) } else { spool(&mut file) })
    };
    opened.map_err(cannot(format!("read {}", path.display())))
}

/// A file that replaces its target only once it is complete. A new target is private to the user.
pub(super) fn replacement(path: &Path) -> io::Result<Replacement> {
    // Write through a symbolic link, such as one from CLAUDE.md to AGENTS.md.
    let target = dirs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
    let existing = fs::metadata(&target).ok();
    if existing.as_ref().is_some_and(|existing| !existing.is_file()) {
        return Err(io::Error::other("it is not a regular file; use - for standard output"));
    }
    let staged = Replacement::new(&target).map_err(|error| io::Error::from(error.kind()))?;
    if let Some(existing) = existing {
        staged.file().set_permissions(existing.permissions())?;
    }
    Ok(staged)
}
