//! The standard remedies of common errors, which are believed although the error does not name them.
//!
//! Each row pairs an error with a change. An entry never makes a lesson by itself: a run has to show the change working.

use regex::Regex;

use crate::outcome::{is_encoding_error, is_missing_module, is_missing_program, is_missing_project};
use crate::signature::ErrorSignature;
use crate::text::mentions;

/// Whether a command that runs before the retry is a standard remedy.
pub(super) fn is_setup(error: &ErrorSignature, command: &str) -> bool {
    let is_missing = is_missing_program(error) || is_missing_module(error);
    let rows = [
        (
            regex!(r"\[rejected\]"),
            regex!(r"^git (pull|fetch|rebase)( --(no-)?(rebase|edit|autostash))*( origin\S*( \S+)?)?$"),
        ),
        (regex!(r"(?i)identity|ident name|auto-detect email"), regex!(r"^git config( --\w+)? user\.")),
        (regex!(r"go\.sum|no required module"), regex!(r"^go mod (tidy|download)$")),
        (
            regex!(r"(?i)no makefile|no rule to make .*needed by|config\.h"),
            regex!(r"^(\./|sh )(configure|autogen)|^cmake "),
        ),
        (
            regex!(r"(?i)no such table|relation .* does not exist"),
            regex!(r"migrat|upgrade head|db push|init.?db|schema"),
        ),
        (regex!(r"(?i)(session|token|credentials?) (has )?expired|not logged in"), regex!(r"^\S+( auth)? login$")),
        (regex!(r"(?i)permissions .* too open|NOT accessible by others"), regex!(r"^chmod 0?[46]00 ")),
        (regex!(r"(?i)virtual ?env|externally.managed"), regex!(r"^(source|\.) \S*activate$")),
        (regex!(r"No module named '?pip\b"), regex!(r" ensurepip\b")),
        (regex!(r"(?i)formatt|prettier|not sorted"), regex!(r"--fix\b|--write|:fix\b|\b(fmt|format)\b")),
        (regex!(r"(?i)\.env\b|config"), regex!(r"^cp \S*(example|sample|templ|tmpl|dist|default)")),
        (regex!(r"(?i)(cannot find|could not resolve) (module|package|.@?\w)"), regex!(r"\bbuild\b")),
    ];
    is_missing && regex!(r"^(source|\.) \S*activate$|^(conda|mamba) activate |^nvm use").is_match(command)
        || is_missing_program(error)
            && mentions(command, "install")
            && error.names().any(|name| mentions(command, name))
        || is_missing_project(error) && command.starts_with("cd ")
        || has_row(&rows, error, command)
}

/// Whether replacing some words of the failed command by others is a standard remedy. Either list may be empty.
pub(super) fn is_rewording(error: &ErrorSignature, old: &[&str], new: &[&str]) -> bool {
    let rows = [
        (regex!(r"undefined (reference|symbol)"), regex!(r"^ =>( -(l\S+|L ?\S+|pthread))+$")),
        (regex!(r"cannot find -l|library not found for -l"), regex!(r"^ =>( -L ?\S+)+$")),
        (regex!(r"implicit declaration"), regex!(r"^ => -D_\w+_SOURCE\S*$")),
        (regex!(r"make\S*: (clang|g?cc|[gc]\+\+)\S*: "), regex!(r"^ => C(C|XX)=\S+$")),
        (regex!(r"undefined reference to .(std::|operator )"), regex!(r"^(g?cc|clang) => (g|c|clang)\+\+$")),
        (regex!(r"\.h(pp)?\b.*(No such file|not found)|in @INC|cannot load such file"), regex!(r"^ =>( -I ?\S+)+$")),
        (regex!(r"(?i)\bC(\+\+)?[0-9]{2}\b|\bRust 20[0-9]{2}|edition"), regex!(r"=> (-std=\S+|--edition[ =]\S+)$")),
        (regex!(r"main class|ClassNotFound|package \S+ does not exist"), regex!(r"^ => -(cp|classpath) \S+$")),
        (regex!(r"(?i)bad substitution|syntax error|illegal option|\[\[: not found"), regex!(r"^sh => bash$")),
        (regex!(r"(?i)permission denied"), regex!(r"^(\./\S+)? => (ba)?sh( \S+)?$")),
        (regex!(r"not in gzip format"), regex!(r"^-\w*z\w* => -[a-yJ]+$")),
        (regex!(r"^cp: .*(omitting|is a) directory"), regex!(r"^ => -[rRa]$")),
        (regex!(r"(?i)cannot create directory.*no such file"), regex!(r"^ => -p$")),
        (regex!(r"ReferenceError: (describe|it|test|expect) is not defined"), regex!(r"^ => --globals$")),
        (regex!(r"\bgc is not (defined|a function)"), regex!(r"^ => --expose[-_]gc$")),
        (regex!(r"No rule to make target .(test|check)\W"), regex!(r"^(test|check) => (test|check)$")),
        (regex!(r"has no upstream branch"), regex!(r"^ => (-u|--set-upstream) origin \S+$")),
        (regex!(r#"Unsupported URL Type "workspace:"#), regex!(r"^npm => (pnpm|yarn|bun)$")),
    ];
    has_row(&rows, error, &format!("{} => {}", old.join(" "), new.join(" ")))
}

/// A Python package whose module has another name.
pub(super) fn is_package(error: &ErrorSignature, package: &str) -> bool {
    const PACKAGES: [(&str, &str); 9] = [
        ("bs4", "beautifulsoup4"),
        ("Crypto", "pycryptodome"),
        ("cv2", "opencv-"),
        ("fitz", "pymupdf"),
        ("MySQLdb", "mysqlclient"),
        ("PIL", "pillow"),
        ("pkg_resources", "setuptools"),
        ("skimage", "scikit-image"),
        ("sklearn", "scikit-learn"),
    ];
    PACKAGES.iter().any(|(module, name)| mentions(error.line(), module) && package.to_lowercase().starts_with(name))
}

/// Whether setting a variable, given as `NAME=value`, is a standard remedy.
pub(super) fn is_variable(error: &ErrorSignature, assignment: &str) -> bool {
    let rows = [
        (regex!(r"in @INC|cannot load such file|main class"), regex!(r"^(PERL5LIB|RUBYLIB|CLASSPATH)=")),
        (regex!(r"shared (librar|object)|Library not loaded"), regex!(r"^(DY)?LD_LIBRARY_PATH=")),
        (regex!(r"(?i)identity|ident name|auto-detect email"), regex!(r"^GIT_(AUTHOR|COMMITTER)_")),
    ];
    is_missing_program(error) && assignment.starts_with("PATH=")
        || is_missing_module(error) && regex!(r"^(PYTHON|NODE_)PATH=").is_match(assignment)
        || is_encoding_error(error) && regex!(r"(?i)utf-?8").is_match(assignment)
        || has_row(&rows, error, assignment)
}

/// Whether the lines that an edit adds are a standard remedy.
pub(super) fn is_code(error: &ErrorSignature, added: &str) -> bool {
    let rows = [
        (regex!(r"(?i)no such table"), regex!(r"(?i)migrat|create_?(tables?|model|all)")),
        (regex!(r"(?i)not ?ready|n't loaded|not (loaded|initiali)"), regex!(r"\.(setup|init\w*|configure)\(")),
    ];
    is_encoding_error(error) && regex!(r#"(?i)encoding *[=:] *['"]utf-?8"#).is_match(added)
        || is_missing_module(error) && regex!(r"path\.(insert|append)\(").is_match(added)
        || has_row(&rows, error, added)
}

fn has_row(rows: &[(&Regex, &Regex)], error: &ErrorSignature, change: &str) -> bool {
    rows.iter().any(|(cured, remedy)| cured.is_match(error.line()) && remedy.is_match(change))
}
