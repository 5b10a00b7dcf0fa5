//! Copying and searching directories.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
};

use aho_corasick::AhoCorasick;

/// Copies a directory with everything a copy can keep, as an administrator would.
#[track_caller]
pub fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").arg(from).arg(to).status().expect("cp(1) can be started");
    assert!(copied.success(), "{} could not be copied", from.display());
}

/// Creates a symbolic link. Windows allows it only to administrators and in developer mode.
pub fn symlink(original: impl AsRef<Path>, link: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(original, link);
    #[cfg(windows)]
    if link.as_ref().with_file_name(original.as_ref()).is_dir() {
        std::os::windows::fs::symlink_dir(original, link)
    } else {
        std::os::windows::fs::symlink_file(original, link)
    }
}

/// Sets a file's permission bits. Windows keeps only the owner's write bit.
#[track_caller]
pub fn set_mode(path: &Path, mode: u32) {
    let mut permissions = fs::metadata(path).expect("the file exists").permissions();
    #[cfg(unix)]
    std::os::unix::fs::PermissionsExt::set_mode(&mut permissions, mode);
    #[cfg(windows)]
    permissions.set_readonly(mode & 0o200 == 0);
    fs::set_permissions(path, permissions).expect("the file is ours");
}

/// Checks a file's permission bits. Windows keeps only the owner's write bit.
#[track_caller]
pub fn assert_mode(path: &Path, mode: u32) {
    let permissions = fs::metadata(path).expect("the file exists").permissions();
    #[cfg(unix)]
    assert_eq!(std::os::unix::fs::PermissionsExt::mode(&permissions) & 0o777, mode, "{}", path.display());
    #[cfg(windows)]
    assert_eq!(permissions.readonly(), mode & 0o200 == 0, "{}", path.display());
}

/// Every file below a path (itself, if it is one).
///
/// A running daemon may rename or delete an entry meanwhile. Its directory is then listed again, so that a renamed
/// file is not missed.
pub fn files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !fs::symlink_metadata(path)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        match files(&entry?.path()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return files(path),
            below => found.extend(below?),
        }
    }
    Ok(found)
}

/// Every file below a path, with its bytes. If one is renamed or deleted before it is read, all are read again.
pub fn contents(path: &Path) -> io::Result<Vec<(PathBuf, Vec<u8>)>> {
    let mut all = Vec::new();
    for file in files(path)? {
        match fs::read(&file) {
            Ok(bytes) => all.push((file, bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound && !file.is_symlink() => return contents(path),
            // A socket or a dangling link has no bytes, and reading a locked file fails on Windows.
            Err(_) if !file.is_file() || cfg!(windows) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

/// Whether a file below a path contains `text`.
pub fn contains(path: &Path, text: &str) -> bool {
    contents(path).expect("the files can be read").iter().any(|(_, bytes)| find(bytes, text.as_bytes()).is_some())
}

/// Where `needle` stands in `hay`, if anywhere.
pub fn find(hay: &[u8], needle: &[u8]) -> Option<usize> {
    if needle.is_empty() {
        return None;
    }
    // Unlike this crate, the library is optimised, and even an empty home has a database of 8 MB.
    let searcher = AhoCorasick::new([needle]).expect("a search for plain bytes");
    searcher.find(hay).map(|found| found.start())
}

/// Base64 (RFC 4648, without padding) of `bytes` at each of the three ways it can be aligned in a longer text, with the
/// characters that depend on what stands beside it left out.
pub fn base64_cores(bytes: &[u8]) -> Vec<String> {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let core = |before: usize| {
        let padded: Vec<u8> = std::iter::repeat_n(0, before).chain(bytes.iter().copied()).collect();
        let bits: Vec<bool> =
            padded.iter().flat_map(|byte| (0..8).rev().map(move |bit| byte >> bit & 1 == 1)).collect();
        let whole = bits.as_chunks::<6>().0.iter().enumerate().filter(|(at, _)| at * 6 >= before * 8);
        whole.map(|(_, six)| ALPHABET[six.iter().fold(0, |n, bit| n << 1 | usize::from(*bit))] as char).collect()
    };
    (0..3).map(core).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_is_found_at_every_alignment() {
        // "secret" in "secret", "asecret", "absecret"
        for (at, whole) in ["c2VjcmV0", "YXNlY3JldA", "YWJzZWNyZXQ"].iter().enumerate() {
            assert!(whole.contains(&base64_cores(b"secret")[at]), "{whole}");
        }
        assert_eq!(base64_cores(b"secret")[0], "c2VjcmV0");
    }

    #[test]
    fn a_directory_is_listed_while_its_entries_are_renamed() {
        let dir = tempfile::tempdir().unwrap();
        let [stable, old, new] = ["stable", "old", "new"].map(|name| dir.path().join(name));
        fs::write(&stable, "").unwrap();
        fs::create_dir(&old).unwrap();
        std::thread::scope(|scope| {
            let renamer = scope.spawn(|| {
                for _ in 0..2000 {
                    fs::rename(&old, &new).unwrap();
                    fs::rename(&new, &old).unwrap();
                }
            });
            loop {
                assert_eq!(files(dir.path()).unwrap(), [stable.as_path()]);
                if renamer.is_finished() {
                    break;
                }
            }
        });
        assert_eq!(files(&new).unwrap_err().kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn a_needle_is_found_behind_a_false_start() {
        assert_eq!(find(b"aab", b"ab"), Some(1));
        assert_eq!(find(b"aa", b"ab"), None);
    }
}
