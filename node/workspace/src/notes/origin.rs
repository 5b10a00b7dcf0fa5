//! What the location of a note file says about its lessons.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::ValueEnum;
use folklore_api::NoteOrigin;
use folklore_fixes::tags::{NOTE_FILE_PREFIX, NOTE_NAME_PREFIX};
use folklore_formats::{
    file_name,
    markdown::{CLIENT_DIRS, INSTRUCTION_FILES},
};
use folklore_os::dirs::{self, canonicalize};

use super::{file_tag, hashed, nested_tag, slug};
use crate::{
    coding_agents::{Agent, user_dir},
    project::Project,
};

/// Where the note file at `path` is, and whose notes it has.
pub fn note_origin(path: &Path) -> NoteOrigin {
    let (name, given_dir) = (file_name(path), path.parent().unwrap_or(path));
    let real = canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let dir = canonicalize(given_dir).unwrap_or_else(|_| given_dir.to_owned());
    let is_instruction = INSTRUCTION_FILES.iter().any(|known| name.eq_ignore_ascii_case(known));
    let mut origin = NoteOrigin {
        file: vec![file_tag(&real, None)],
        name: format!("{NOTE_NAME_PREFIX}{}", file_name(&real)),
        personal: name == "CLAUDE.local.md",
        ..NoteOrigin::default()
    };
    if let Some(folder) = memory_folder(given_dir) {
        let project = folder.map(|folder| Project::of(&folder));
        origin.personal = project.as_ref().is_none_or(|project| project.opted_out);
        return match project {
            Some(project) => in_project(origin, &project),
            None => origin,
        };
    }
    let mut project = Project::of(&dir);
    let is_repository = project.root.join(".git").exists();
    if is_users_own(given_dir, &dir, is_repository.then_some(&project.root)) {
        return NoteOrigin {
            personal: is_instruction || given_dir.ancestors().any(|dir| dir.ends_with("rules")),
            ..origin
        };
    }
    origin.personal |= project.opted_out;
    let inside = dir.ancestors().take_while(|above| !is_repository || *above != project.root);
    let owner = inside.filter(|dir| CLIENT_DIRS.iter().any(|name| dir.ends_with(name))).find_map(Path::parent);
    // A collection of skills or rules is meant for other projects than the one that it is kept in.
    let is_collected = name == "SKILL.md" || name.ends_with(".mdc");
    if owner.is_none() && !is_instruction && (is_collected || !is_repository) {
        return origin;
    }
    let folder = owner.unwrap_or(&dir);
    if !is_repository {
        project = Project::of(folder);
    }
    let subfolder = folder.strip_prefix(&project.root).ok().filter(|below| !below.as_os_str().is_empty());
    origin.subfolder = subfolder.filter(|_| is_instruction || owner.is_some()).map(|it| it.display().to_string());
    origin.subfolder = origin.subfolder.map(|subfolder| subfolder.replace('\\', "/"));
    if is_instruction && origin.subfolder.is_some() {
        origin.name = nested_tag(&name);
    }
    in_project(NoteOrigin { file: vec![file_tag(&real, Some(&project.root)), project.tag()], ..origin }, &project)
}

fn in_project(origin: NoteOrigin, project: &Project) -> NoteOrigin {
    NoteOrigin { project: Some(project.tag()), aliases: project.tags().split_off(1), ..origin }
}

/// Identifies the file without its project's tag, which a public bank does not get.
pub fn hide_project(origin: &mut NoteOrigin) {
    if origin.file.len() > 1 {
        origin.file = vec![hashed(NOTE_FILE_PREFIX, &origin.file.join(" "))];
    }
}

/// The project in `folder`, if this machine has that folder.
pub fn project_of(folder: &Path) -> Option<Project> {
    (folder.is_absolute() && folder.is_dir()).then(|| Project::of(folder))
}

/// Whether a folder holds a user's settings for all projects. A checkout at `root` may be inside such a folder.
fn is_users_own(given: &Path, real: &Path, root: Option<&PathBuf>) -> bool {
    let settings = Agent::value_variants().iter().filter_map(|agent| user_dir(*agent));
    let mut settings = settings.chain(dirs::home().map(|home| home.join(".agents")));
    let contains = |dir: PathBuf| {
        let dir_real = canonicalize(&dir).unwrap_or_else(|_| dir.clone());
        let is_worktree = root.is_some_and(|root| root.starts_with(dir_real.join("worktrees")));
        (given.starts_with(&dir) || real.starts_with(&dir_real)) && !is_worktree
    };
    settings.any(contains) || dirs::home().is_some_and(|home| given == home)
}

/// For Claude Code's `projects/SLUG/memory`, the folder that it is about, if this machine has it.
fn memory_folder(dir: &Path) -> Option<Option<PathBuf>> {
    let slug_dir = dir.parent().filter(|above| dir.ends_with("memory") && !above.join(".git").exists())?;
    let name = slug_dir.parent().filter(|above| above.ends_with("projects")).map(|_| file_name(slug_dir))?;
    let (root, rest) = match name.as_bytes() {
        [b'-', ..] => ("/".to_owned(), &name[1..]),
        [drive, b'-', b'-', ..] if drive.is_ascii_alphabetic() => (format!("{}:\\", &name[..1]), &name[3..]),
        _ => return None,
    };
    Some(find_by_slug(Path::new(&root), rest))
}

/// The folder below `dir` whose relative path has this slug. A slug loses its separators, so the disk must tell.
fn find_by_slug(dir: &Path, wanted: &str) -> Option<PathBuf> {
    fs::read_dir(dir).ok()?.flatten().find_map(|entry| {
        match wanted.strip_prefix(&slug(entry.file_name().as_ref()))? {
            "" => Some(entry.path()).filter(|path| path.is_dir()),
            rest => find_by_slug(&entry.path(), rest.strip_prefix('-')?),
        }
    })
}
