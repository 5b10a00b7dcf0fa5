//! The spellings of a path on Windows: `C:\a`, `\\?\C:\a`, `/c/a` in Git Bash, and `/c:/a` in editors.

use std::{borrow::Cow, path::PathBuf, sync::LazyLock};

use regex::Regex;

/// The system whose paths and shells are meant. It is a value so that tests cover both on any machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Platform {
    Unix,
    Windows,
}

impl Platform {
    pub const CURRENT: Self = if cfg!(windows) { Self::Windows } else { Self::Unix };

    /// Rewrites the paths and variables in a command or its output as Git Bash spells them: `/C/a` and `$NAME`.
    pub(crate) fn posix(self, text: &str) -> Cow<'_, str> {
        static DRIVE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"(?://\?/|/|(?-u:\b))([A-Za-z]):/").expect("the pattern is valid"));
        static VARIABLE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\$(?i-u:env):|%([A-Za-z_]+)%").expect("the pattern is valid"));
        match self {
            Self::Unix => text.into(),
            Self::Windows => {
                VARIABLE.replace_all(&DRIVE.replace_all(&text.replace('\\', "/"), "/$1/"), "$$$1").into_owned().into()
            }
        }
    }

    /// A path in any spelling as one that the system opens and every shell accepts: `C:/a` on Windows.
    pub fn portable(self, path: &str) -> String {
        if self == Self::Unix {
            return path.to_owned();
        }
        let path = path.replace('\\', "/").replacen("//?/UNC/", "//", 1);
        let path = path.strip_prefix("//?/").unwrap_or(&path);
        match path.strip_prefix('/').and_then(|rest| rest.split_once('/')).map(|(drive, rest)| (drive.as_bytes(), rest))
        {
            Some(([letter] | [letter, b':'], rest)) if letter.is_ascii_alphabetic() => {
                format!("{}:/{rest}", char::from(*letter))
            }
            _ => path.to_owned(),
        }
    }
}

/// A path that a client or git has spelled, on this system.
pub fn native(path: &str) -> PathBuf {
    Platform::CURRENT.portable(path).into()
}

#[cfg(test)]
mod tests {
    use super::Platform::{Unix, Windows};

    #[test]
    fn every_spelling_of_a_windows_path_leads_to_the_same_place() {
        for path in [r"C:\a b\c", "C:/a b/c", r"\\?\C:\a b\c", "/C/a b/c", "/C:/a b/c"] {
            assert_eq!(Windows.portable(path), "C:/a b/c");
            assert_eq!(Windows.posix(&format!("cd {path}; ls")), "cd /C/a b/c; ls");
            assert_eq!((Unix.portable(path), Unix.posix(path)), (path.into(), path.into()));
        }
        assert_eq!(Windows.portable(r"\\?\UNC\host\share\a"), "//host/share/a");
        assert_eq!(Windows.portable("/c"), "/c", "an option of cmd");
        assert_eq!(Windows.posix(r"type $Env:TEMP\a %TEMP%\b https://c/d"), "type $TEMP/a $TEMP/b https://c/d");
    }
}
