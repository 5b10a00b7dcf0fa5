//! Commands that install packages, and how those relate to an error.

use crate::goal::{INSTALL_VERBS, installs};
use crate::outcome::is_missing_module;
use crate::shell::{Command, unquote};
use crate::signature::ErrorSignature;
use crate::text::{among, mentions};

/// The packages that a command installs, as written. Empty if it installs what the project's manifest lists.
pub(crate) fn packages(command: &Command) -> Vec<&str> {
    if !installs(command) {
        return Vec::new();
    }
    let words: Vec<&str> = command.argv().skip_while(|word| !among(word, INSTALL_VERBS)).collect();
    let takes_value = |option: &str| {
        regex!(r"^(-[reicft]|--(\S*-(url|dir|links|host)|filter|prefix|group|extra|python|target|registry|workspace))$")
            .is_match(option)
    };
    let is_package = |pair: &&[&str]| !pair[1].starts_with(['-', '.']) && !takes_value(pair[0]);
    words.windows(2).filter(is_package).map(|pair| pair[1]).collect()
}

/// Whether `error` names the package, allowing for the usual affixes: `yaml` is in `pyyaml` and `@types/yaml`.
pub(in crate::fix) fn is_named(error: &ErrorSignature, package: &str) -> bool {
    let normal = |text: &str| text.to_lowercase().replace('-', "_");
    let name = regex!(r"^@?[^@<>=~!\[]+").find(package).map_or(package, |found| found.as_str());
    let line = normal(error.line());
    let package = normal(name);
    let bare = regex!(r"^(python3?_|py|lib|@types/)|_(dev|devel|binary)$").replace_all(&package, "");
    mentions(&line, &package) || bare.len() > 1 && mentions(&line, &bare)
}

/// Whether a package comes with a version or a range of versions.
pub(crate) fn is_pinned(package: &str) -> bool {
    regex!(r".[@<>=~]").is_match(package)
}

/// The command without the packages that served only this task. `None` if `error` names all of them or none.
pub(super) fn minimal(error: &ErrorSignature, command: &Command) -> Option<String> {
    let (named, others): (Vec<&str>, Vec<&str>) = packages(command).into_iter().partition(|p| is_named(error, p));
    let kept = command.words.iter().map(String::as_str).filter(|word| !others.contains(&unquote(word)));
    (is_missing_module(error) && !named.is_empty() && !others.is_empty()).then(|| kept.collect::<Vec<_>>().join(" "))
}
