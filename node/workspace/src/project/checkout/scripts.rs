//! Reads the files that define scripts, make targets and just recipes.

use serde_json::Value;

use super::{Kind, Presence};

/// Whether the file at `path` may define anchors of this kind.
pub(super) fn is_manifest(kind: Kind, path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    match kind {
        Kind::Script => ["package.json", "composer.json", "deno.json", "deno.jsonc"].contains(&name.as_str()),
        Kind::MakeTarget => name.contains("makefile") || [".mk", ".mak", ".make"].iter().any(|it| name.ends_with(it)),
        Kind::JustRecipe => name.ends_with("justfile") || name.ends_with(".just"),
        Kind::Path | Kind::Identifier | Kind::Scope => false,
    }
}

/// Whether a manifest defines `name`.
pub(super) fn find(kind: Kind, manifest: &str, name: &str) -> Presence {
    let in_line = match kind {
        Kind::MakeTarget => in_makefile_line,
        Kind::JustRecipe => in_justfile_line,
        _ => return in_package(manifest, name),
    };
    let joined = manifest.replace("\r\n", "\n").replace("\\\n", " ");
    let lines = joined.lines().filter(|line| !line.starts_with(['\t', '#']));
    lines.map(|line| in_line(line, name)).max().unwrap_or(Presence::Absent)
}

fn in_package(manifest: &str, name: &str) -> Presence {
    if !manifest.contains(name) {
        return Presence::Absent;
    }
    match serde_json::from_str::<Value>(manifest) {
        Ok(json) if json["scripts"].get(name).is_some() || json["tasks"].get(name).is_some() => Presence::Present,
        Ok(_) => Presence::Absent,
        Err(_) => Presence::InDoubt,
    }
}

/// A pattern rule or a variable may yield the target too, which only make could tell.
fn in_makefile_line(line: &str, name: &str) -> Presence {
    let rule = line.split_once(':').filter(|(targets, rest)| !targets.contains('=') && !rest.starts_with('='));
    let Some((targets, _)) = rule else {
        let is_mentioned = line.split([' ', '\t', '=', ',', ')']).any(|word| word == name);
        return if is_mentioned { Presence::InDoubt } else { Presence::Absent };
    };
    let presence = |target: &str| match target.split_once('%') {
        Some((start, end)) if name.starts_with(start) && name.ends_with(end) => Presence::InDoubt,
        None if target == name => Presence::Present,
        _ => Presence::Absent,
    };
    targets.split_whitespace().map(presence).max().unwrap_or(Presence::Absent)
}

fn in_justfile_line(line: &str, name: &str) -> Presence {
    let head = ["@", "alias ", "mod "].iter().find_map(|prefix| line.strip_prefix(prefix)).unwrap_or(line);
    if head.split([' ', ':']).next() == Some(name) { Presence::Present } else { Presence::Absent }
}
