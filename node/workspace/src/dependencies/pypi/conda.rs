//! Reads conda's `environment.yml`.

use std::path::Path;

use folklore_scope::Ecosystem;

use crate::dependencies::files;

const FILES: [&str; 6] =
    ["environment.yml", "environment.yaml", "environment-dev.yml", "env.yml", "conda.yml", "conda.yaml"];

pub(super) struct EnvironmentFile {
    pub name: Option<String>,
    /// The dependencies, as lines of a requirements file.
    pub lines: Vec<String>,
}

impl EnvironmentFile {
    /// Other tools use these file names too, so a file without dependencies is left out.
    pub fn all_in(folder: &Path) -> impl Iterator<Item = Self> {
        FILES.into_iter().map(move |name| Self::read(&folder.join(name))).filter(|file| !file.lines.is_empty())
    }

    fn read(path: &Path) -> Self {
        let file = files::yaml(path);
        let mut lines = Vec::new();
        for entry in file["dependencies"].as_array().into_iter().flatten() {
            match entry.as_str() {
                Some(specification) => lines.extend(requirement_lines(specification)),
                None => lines.extend(files::strings(&entry["pip"]).map(str::to_owned)),
            }
        }
        Self { name: file["name"].as_str().map(str::to_owned), lines }
    }
}

/// One line for each alternative of a specification such as `conda-forge::numpy=1.26=py312_0` or `numpy 1.26|>=2.1`.
fn requirement_lines(specification: &str) -> Vec<String> {
    let (name, rest) = Ecosystem::Pypi.split_name(specification.rsplit("::").next().unwrap_or_default().trim());
    // A marker keeps the alternatives from narrowing each other.
    let marker = if rest.contains('|') { "; alternative" } else { "" };
    let line = |range: &str| format!("{name} {}{marker}", range.split(',').map(bound).collect::<Vec<_>>().join(","));
    rest.split('|').map(line).collect()
}

fn bound(text: &str) -> String {
    let rest = text.trim_start_matches([' ', '<', '>', '=', '!', '~']);
    let operator = text[..text.len() - rest.len()].trim();
    let version = rest.split([' ', '=']).next().unwrap_or_default();
    match (operator, version.trim_end_matches(['*', '.'])) {
        (_, "") => String::new(),
        ("" | "=", start) if start.contains(char::is_alphabetic) => format!("=={start}"),
        ("" | "=", start) => format!("=={start}.*"),
        _ => format!("{operator}{version}"),
    }
}
