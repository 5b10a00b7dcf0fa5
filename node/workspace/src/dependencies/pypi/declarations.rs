//! Gathers what all of a folder's Python manifests require.

use std::path::{Path, PathBuf};

use folklore_scope::Ecosystem;
use serde_json::Value;

use super::{
    conda::EnvironmentFile,
    requirements::{Requirements, Role},
    setuptools,
};
use crate::dependencies::{
    files::{self, entries, members, strings},
    manifest::Manifest,
};

/// A `setup.py` or `setup.cfg` that requires nothing may be a plain module, or a linter's settings.
pub(super) fn exist(folder: &Path) -> bool {
    folder.join("pyproject.toml").exists()
        || !requirement_files(folder).is_empty()
        || !read(folder).requirements.is_empty()
}

pub(super) fn read(folder: &Path) -> Manifest {
    let mut found = Requirements::default();
    for path in requirement_files(folder) {
        let has_constraints = path.file_name().is_some_and(|name| name.to_string_lossy().contains("constraints"));
        found.add_file(&path, if has_constraints { Role::Constraint } else { Role::Required });
    }
    for line in EnvironmentFile::all_in(folder).flat_map(|file| file.lines) {
        found.add_line(folder, &line, Role::Required);
    }
    for line in setuptools::requirements(folder) {
        found.add(&line, Role::Optional);
    }
    let pipfile = files::toml(&folder.join("Pipfile"));
    add_table(&mut found, &pipfile["packages"]);
    add_table(&mut found, &pipfile["dev-packages"]);
    let pyproject = files::toml(&folder.join("pyproject.toml"));
    add_pyproject(&mut found, folder, &pyproject);
    let workspace = &pyproject["tool"]["uv"]["workspace"];
    let excluded = strings(&workspace["exclude"]).map(|pattern| format!("!{pattern}"));
    Manifest {
        package: pyproject["project"]["name"].as_str().map(|name| Ecosystem::Pypi.normal_name(name)),
        requirements: found.combined(),
        members: strings(&workspace["members"]).map(str::to_owned).chain(excluded).collect(),
        ..Manifest::default()
    }
}

fn requirement_files(folder: &Path) -> Vec<PathBuf> {
    let is_list = |name: &str| name.ends_with(".txt") || name.ends_with(".in");
    let mut paths = entries(folder, |name| name.contains("requirements") && is_list(name));
    paths.extend(entries(&folder.join("requirements"), is_list));
    paths
}

fn add_pyproject(found: &mut Requirements, folder: &Path, manifest: &Value) {
    let tool = &manifest["tool"];
    for (lists, role) in [
        (&manifest["project"]["dependencies"], Role::Required),
        (&manifest["project"]["optional-dependencies"], Role::Optional),
        (&manifest["dependency-groups"], Role::Required),
        (&tool["pdm"]["dev-dependencies"], Role::Required),
        (&tool["uv"]["dev-dependencies"], Role::Required),
        (&tool["uv"]["constraint-dependencies"], Role::Constraint),
        (&tool["uv"]["override-dependencies"], Role::Override),
    ] {
        // Each is a list, or a table of named lists.
        let lists = members(lists).map(|(_, list)| list).chain([lists]);
        for line in lists.flat_map(strings) {
            found.add(line, role);
        }
    }
    for file in one_or_many(&tool["setuptools"]["dynamic"]["dependencies"]["file"]).iter().filter_map(Value::as_str) {
        found.include(folder, file, Role::Required);
    }
    let poetry = &tool["poetry"];
    add_table(found, &poetry["dev-dependencies"]);
    for group in members(&poetry["group"]).map(|(_, group)| group).chain([poetry]) {
        add_table(found, &group["dependencies"]);
    }
}

/// Adds a table of Poetry or Pipenv, whose keys are packages.
fn add_table(found: &mut Requirements, table: &Value) {
    for (name, entry) in members(table) {
        let texts = one_or_many(entry).iter().map(|it| it.as_str().or(it["version"].as_str()).unwrap_or_default());
        let ranges: Vec<&str> = texts.flat_map(|text| text.split("||")).collect();
        let role = if ranges.len() == 1 { Role::Required } else { Role::Optional };
        for range in ranges {
            let bounds: Vec<String> = range.split(',').map(str::trim).map(from_poetry).collect();
            found.add_range(name, &bounds.join(", "), role);
        }
    }
}

fn one_or_many(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Poetry's `^1.2`, `~1.2` and `1.2` in the standard syntax.
fn from_poetry(range: &str) -> String {
    let version = range.trim_start_matches(['^', '~']);
    if !version.starts_with(|c: char| c.is_ascii_digit()) {
        return range.trim_start_matches('*').to_owned();
    }
    let mut fixed: Vec<&str> = version.split('.').collect();
    match range.chars().next() {
        Some('^') => fixed.truncate(fixed.iter().take_while(|number| **number == "0").count() + 1),
        Some('~') => fixed.truncate(2),
        _ => return format!("=={version}"),
    }
    format!(">={version}, =={}.*", fixed.join("."))
}
