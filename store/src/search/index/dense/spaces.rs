//! Lists the vector spaces on disk with their sizes, and deletes unused ones.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use super::{DenseIndex, VectorFileError, file};
use crate::search::embed::EmbedderIdentity;

/// The vectors of one embedder on disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceOnDisk {
    /// The space's directory.
    pub dir: PathBuf,
    /// The space's embedder; `None` if no header is readable.
    pub embedder: Option<EmbedderIdentity>,
    /// Disk usage in bytes.
    pub disk_bytes: u64,
}

impl DenseIndex {
    /// The spaces below the directory `vectors`.
    ///
    /// # Errors
    /// On an I/O error.
    pub(crate) fn spaces(vectors: &Path) -> Result<Vec<SpaceOnDisk>, VectorFileError> {
        let space = |dir: PathBuf| {
            let embedder = file::identity_of(&dir)?.map(|(identity, _)| identity);
            let disk_bytes = disk_bytes(&dir).map_err(VectorFileError::new("measure", &dir))?;
            Ok(SpaceOnDisk { embedder, disk_bytes, dir })
        };
        file::spaces(vectors)?.into_iter().map(space).collect()
    }

    /// Whether there is a space of an embedder below the directory `vectors`.
    pub(crate) fn has_space(vectors: &Path, identity: &EmbedderIdentity) -> bool {
        file::spaces(vectors).is_ok_and(|spaces| spaces.iter().any(|space| file::is_of(space, identity)))
    }

    /// Removes all spaces under `vectors` except those of the embedders `kept`. The removed spaces must not be open.
    pub(crate) fn remove_below(vectors: &Path, kept: &[EmbedderIdentity]) -> Vec<VectorFileError> {
        let spaces = match file::spaces(vectors) {
            Ok(spaces) => spaces,
            Err(error) => return vec![error],
        };
        let unused = spaces.iter().filter(|space| !kept.iter().any(|identity| file::is_of(space, identity)));
        unused.filter_map(|space| file::remove_space(space).err()).collect()
    }
}

fn disk_bytes(dir: &Path) -> io::Result<u64> {
    let mut sum = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let about = entry.metadata()?;
        sum += if about.is_dir() { disk_bytes(&entry.path())? } else { folklore_os::file::disk_usage(&about) };
    }
    Ok(sum)
}
