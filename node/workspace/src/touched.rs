//! Finds the files that a tool call reads or edits. A listing or a search result that mentions a file is not work on it.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use folklore_os::dirs::canonicalize;

use super::{
    glob::{self, Expander},
    project::{
        Moves, Project, common_git_dir, native,
        shell::{Mention, Reader, Role},
    },
};

/// The files of one call that count.
pub const MAX_FILES: usize = 16;
/// The checkouts of one call that count, apart from that of its working directory.
pub const MAX_CHECKOUTS: usize = 4;

/// The files and working directories of one call.
pub struct Touched(Vec<PathBuf>);

impl Touched {
    /// `action` runs in `folder`, which is among them.
    pub fn by(action: &str, folder: &Path) -> Self {
        let mut paths = vec![folder.to_owned()];
        let mut expander = Expander::default();
        let mut matches = Vec::new();
        for Mention { role, name, path } in Reader::new(folder).read(action) {
            let counts = match role {
                Role::File => !path.is_dir(),
                Role::Word => path.is_file(),
                Role::Directory => path.is_dir(),
            };
            if counts {
                paths.push(path);
            } else if role == Role::Word {
                if let Some(file) = file_before_colon(&path) {
                    paths.push(file);
                } else if matches.len() < MAX_FILES && glob::is_expanded(&name.to_string_lossy(), action) {
                    matches.extend(expander.files(&path));
                }
            }
        }
        // Only the first files count, so those that are named come before those that a pattern matches.
        paths.extend(matches);
        let mut seen = BTreeSet::new();
        paths.retain(|path| seen.insert(path.clone()));
        Self(paths)
    }

    /// Those in any worktree of `project`, from its root, and then their paths before their folders were renamed.
    pub fn in_checkout(&self, project: &Project, moves: &Moves) -> Vec<String> {
        let relative = self.0.iter().filter_map(|path| from_worktree(project, path));
        let current: Vec<String> = relative.filter(|path| !path.is_empty()).take(MAX_FILES).collect();
        let former: Vec<String> = current.iter().flat_map(|path| moves.former_paths(path)).collect();
        current.into_iter().chain(former).take(MAX_FILES).collect()
    }

    /// The other projects that have one of them in a checkout below the root of `above`.
    pub fn checkouts_below(&self, above: &Project) -> Vec<Project> {
        let mut found: Vec<Project> = Vec::new();
        for real in self.0.iter().filter_map(|path| path.ancestors().find_map(|it| canonicalize(it).ok())) {
            let mut below = real.ancestors().take_while(|dir| *dir != above.root && dir.starts_with(&above.root));
            let Some(root) = below.find(|dir| dir.join(".git").exists()) else { continue };
            if found.len() < MAX_CHECKOUTS && !found.iter().any(|known| known.root == root) {
                found.push(Project::of(root));
            }
        }
        // A submodule is part of the checkout that contains it.
        let is_submodule = |it: &Project| above.is_checkout() && !it.root.join(".git").is_dir();
        found.retain(|it| !it.opted_out && !is_submodule(it) && it.name != above.name);
        found
    }
}

/// The existing file in a test's id or a position, such as `a.py::test_b` or `a.py:12`.
fn file_before_colon(path: &Path) -> Option<PathBuf> {
    // A test's parameters may contain slashes.
    path.ancestors().find_map(|it| {
        let (name, _) = it.file_name()?.to_str()?.split_once(':')?;
        Some(it.with_file_name(name)).filter(|file| file.is_file())
    })
}

/// What look like the files of `action`, for an agent whose checkout is out of reach. Any folder of an absolute path
/// may be the project's root, so each of its ends is listed.
pub fn by_spelling(action: &str) -> Vec<String> {
    let is_path = |it: &Mention| {
        it.role != Role::Word || (it.name.extension().is_some() && !it.name.to_string_lossy().contains("://"))
    };
    let mut paths = Vec::new();
    for mention in Reader::without_disk().read(action).into_iter().filter(is_path).take(MAX_FILES) {
        let name = mention.path.to_string_lossy().replace('\\', "/");
        if name.starts_with('/') || name.contains(":/") {
            paths.extend(name.rmatch_indices('/').take(MAX_FILES).map(|(at, _)| name[at + 1..].to_owned()));
        } else {
            paths.push(name);
        }
    }
    paths
}

/// A path as the project spells it, or `None` if it is outside. It need not exist.
pub fn from_root(project: &Project, path: &Path) -> Option<String> {
    relative_to(&project.root, &resolve(path)?)
}

/// Like [`from_root`], but a path in another worktree of the same repository starts at the root of that worktree.
fn from_worktree(project: &Project, path: &Path) -> Option<String> {
    let real = resolve(path)?;
    let nearest = real.ancestors().take_while(|dir| *dir != project.root).find(|dir| dir.join(".git").exists());
    let repository = |root: &Path| canonicalize(common_git_dir(root)).ok();
    let worktree = nearest.filter(|root| repository(root).is_some_and(|it| Some(it) == repository(&project.root)));
    relative_to(worktree.unwrap_or(&project.root), &real)
}

/// Resolves the symbolic links in the part of `path` that exists.
fn resolve(path: &Path) -> Option<PathBuf> {
    let (existing, mut real) = path.ancestors().find_map(|it| Some((it, canonicalize(it).ok()?)))?;
    real.extend(path.strip_prefix(existing).ok()?);
    Some(real)
}

fn relative_to(root: &Path, path: &Path) -> Option<String> {
    let names = path.strip_prefix(root).ok()?.iter();
    Some(names.map(|name| name.to_string_lossy()).collect::<Vec<_>>().join("/"))
}

/// A pattern that an author has given in `folder`, from the root of `project`. One that is absolute, or that begins
/// with something that only `folder` has, is converted.
pub fn pattern_from_root(project: &Project, folder: &Path, pattern: &str) -> String {
    let path = native(pattern);
    let Some(first) = path.iter().next() else { return pattern.to_owned() };
    let is_local = folder.join(first).exists() && !project.root.join(first).exists();
    if (path.is_absolute() || first == "." || first == ".." || is_local)
        && let Some(relative) = from_root(project, &folder.join(&path))
    {
        // Without a slash, it would match at any depth.
        return if relative.contains('/') { relative } else { format!("./{relative}") };
    }
    pattern.to_owned()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn checkout() -> (tempfile::TempDir, Project) {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("web/src")).unwrap();
        for file in ["web/src/a.ts", "web/b c.ts", "README.md"] {
            fs::write(folder.path().join(file), "").unwrap();
        }
        let project = Project::of(folder.path());
        (folder, project)
    }

    #[test]
    fn a_call_touches_the_files_that_it_reads_or_edits() {
        let (_folder, project) = checkout();
        for (action, expected) in [
            (r#"Edit {"file_path":"web/src/a.ts","new_string":"README.md"}"#, vec!["web/src/a.ts"]),
            (r#"Grep {"path":"web","pattern":"README.md"}"#, vec![]),
            (r#"apply_patch {"input":"*** Begin Patch\n*** Add File: api/new.py\n+1"}"#, vec!["api/new.py"]),
            ("sed -n 1,9p 'web/b c.ts'|head", vec!["web/b c.ts"]),
            ("(cd web && cat src/a.ts ../README.md)", vec!["web", "web/src/a.ts", "README.md"]),
            ("cat <<E >README.md\nweb/src/a.ts\nE", vec!["README.md"]),
            ("ls web; cd ..", vec![]),
            ("sed -i s/a/b/ web/src/*.ts README.md", vec!["README.md", "web/src/a.ts"]),
            ("cat {api,web}/*/a.ts", vec!["web/src/a.ts"]),
            ("cat api/*.py web/*.py", vec![]),
            ("find . -name '*.md'; grep -r --include=R*.md a", vec![]),
            ("pytest web/src/a.ts::test_a[b/c]", vec!["web/src/a.ts"]),
            ("vim README.md:12:3 gone.md:1", vec!["README.md"]),
        ] {
            assert_eq!(
                Touched::by(action, &project.root).in_checkout(&project, &Moves::default()),
                expected,
                "{action}"
            );
        }
        assert_eq!(by_spelling("cat /repo/web/a.ts ./b.md x"), ["a.ts", "web/a.ts", "repo/web/a.ts", "b.md"]);
        assert_eq!(by_spelling("(cd web && cat a.ts); cat b.md"), ["web", "web/a.ts", "b.md"]);
    }

    #[test]
    fn a_file_in_another_worktree_starts_at_the_root_of_that_worktree() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        write("shop/.git/worktrees/w/commondir", "../..\n");
        write("shop/.worktrees/w/.git", "gitdir: ../../.git/worktrees/w\n");
        write("shop2/.git", "gitdir: ../shop/.git/worktrees/w\n");
        write("shop/.git/modules/lib/HEAD", "");
        write("shop/lib/.git", "gitdir: ../.git/modules/lib\n");
        write("blog/.git/HEAD", "");
        for tree in ["shop/.worktrees/w", "shop2", "shop/lib", "blog"] {
            write(&format!("{tree}/api/models.py"), "");
        }
        let project = Project::of(&folder.path().join("shop"));
        for (action, expected) in [
            (r#"Write {"file_path":".worktrees/w/api/new.py"}"#, vec!["api/new.py"]),
            ("cd .worktrees/w && cat api/models.py", vec!["api/models.py"]),
            ("cd ../shop2 && cat api/models.py", vec!["api/models.py"]),
            ("cat lib/api/models.py", vec!["lib/api/models.py"]),
            ("cat ../blog/api/models.py", vec![]),
        ] {
            let files = Touched::by(action, &project.root).in_checkout(&project, &Moves::default());
            assert_eq!(files, expected, "{action}");
        }
    }

    #[test]
    fn a_pattern_from_a_subfolder_starts_at_the_root() {
        let (_folder, project) = checkout();
        let absolute = project.root.join("web/*.ts");
        for (given, expected) in [
            ("src/**", "web/src/**"),
            ("web/**", "web/**"),
            ("*.ts", "*.ts"),
            (".", "./web"),
            (absolute.to_str().unwrap(), "web/*.ts"),
        ] {
            assert_eq!(pattern_from_root(&project, &project.root.join("web"), given), expected);
        }
    }
}
