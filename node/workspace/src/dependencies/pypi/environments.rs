//! Chooses the environment that a project runs in, by the rules of Python's tools and without starting any of them.

use std::{
    env,
    path::{Path, PathBuf},
};

use data_encoding::BASE64URL;
use folklore_os::dirs;
use sha2::{Digest, Sha256};

use super::{
    conda::EnvironmentFile,
    installation::{Sites, local_path},
};
use crate::dependencies::files::{self, entries};

const USUAL_FOLDERS: [&str; 5] = [".venv", "venv", "env", ".conda", ".pixi/envs/default"];

/// The environment that belongs to the project in `folder`, wherever its tool keeps it.
pub(super) fn own(folder: &Path) -> Option<Sites> {
    [uv, pdm, inside, poetry, pipenv, conda, hatch].iter().find_map(|tool| tool(folder))
}

pub(super) fn activated() -> Option<Sites> {
    Sites::at(&activated_prefix()?)
}

/// The first Python on the `PATH`, which may be pyenv's, conda's base or a container's.
pub(super) fn shared(folder: &Path) -> Option<Sites> {
    for programs in env::split_paths(&env::var_os("PATH")?) {
        let names = ["python3", "python", "python.exe"];
        let Some(program) = names.iter().map(|name| programs.join(name)).find(|path| path.is_file()) else { continue };
        let root = programs.parent()?;
        if !programs.ends_with("shims") || !root.join("versions").is_dir() {
            return Sites::of_interpreter(&program);
        }
        if let Some(version) = pyenv_version(root, folder).filter(|version| version != "system") {
            return pyenv(root, &version);
        }
    }
    None
}

/// Conda activates its base environment in every shell, so that one says nothing about a project.
fn activated_prefix() -> Option<PathBuf> {
    let is_base = |prefix: &Path| {
        env::var_os("CONDA_DEFAULT_ENV").is_some_and(|name| name == "base") || prefix.join("condabin").exists()
    };
    variable("VIRTUAL_ENV").or_else(|| variable("CONDA_PREFIX").filter(|prefix| !is_base(prefix)))
}

fn uv(folder: &Path) -> Option<Sites> {
    let chosen = variable("UV_PROJECT_ENVIRONMENT")?;
    let has = |name: &str| folder.join(name).exists();
    let is_managed = has("uv.lock") || (has("pyproject.toml") && !has("poetry.lock") && !has("pdm.lock"));
    if is_managed { Sites::at(&folder.join(chosen)) } else { None }
}

fn pdm(folder: &Path) -> Option<Sites> {
    let program = folder.join(local_path(files::text(&folder.join(".pdm-python"))?.trim())?);
    Sites::at(program.parent()?.parent()?)
}

/// Of several environments in the folder, the activated one counts, and then one with a usual name.
fn inside(folder: &Path) -> Option<Sites> {
    let is_here = |prefix: &PathBuf| prefix.parent() == Some(folder) || prefix.starts_with(folder.join(".pixi"));
    let active = activated_prefix().and_then(|prefix| dirs::canonicalize(prefix).ok()).filter(is_here);
    let usual = active.into_iter().chain(USUAL_FOLDERS.map(|name| folder.join(name)));
    usual.filter(|prefix| prefix.is_dir()).find_map(|prefix| Sites::at(&prefix)).or_else(|| {
        let mut others = entries(folder, |name| name.contains("env"));
        others.retain(|prefix| prefix.join("pyvenv.cfg").exists() || prefix.join("conda-meta").exists());
        only_one(&others)
    })
}

/// Poetry's environments are named `PROJECT-HASH-py3.N`. `poetry env use` records its choice in `envs.toml`.
fn poetry(folder: &Path) -> Option<Sites> {
    if !folder.join("poetry.lock").exists() {
        return None;
    }
    let store = poetry_store(folder)?;
    let hash = path_hash(folder, cfg!(windows))?;
    let choices = files::toml(&store.join("envs.toml"));
    if let Some((name, choice)) = files::members(&choices).find(|(name, _)| name.ends_with(&hash)) {
        return Sites::at(&store.join(format!("{name}-py{}", choice["minor"].as_str()?)));
    }
    activated().or_else(|| only_one(&entries(&store, |name| name.contains(&hash))))
}

fn poetry_store(folder: &Path) -> Option<PathBuf> {
    let config = variable("POETRY_CONFIG_DIR").or_else(|| {
        user_folder("XDG_CONFIG_HOME", ".config", "Application Support", "APPDATA").map(|it| it.join("pypoetry"))
    })?;
    let configs = [folder.join("poetry.toml"), config.join("config.toml")].map(|path| files::toml(&path));
    let setting = |name: &str, key: &str| {
        variable(name).or_else(|| expand_home(local_path(configs.iter().find_map(|it| it.pointer(key)?.as_str())?)?))
    };
    let cache = setting("POETRY_CACHE_DIR", "/cache-dir").or_else(|| {
        let below = if cfg!(windows) { "pypoetry/Cache" } else { "pypoetry" };
        user_folder("XDG_CACHE_HOME", ".cache", "Caches", "LOCALAPPDATA").map(|it| it.join(below))
    })?;
    let store = setting("POETRY_VIRTUALENVS_PATH", "/virtualenvs/path").unwrap_or_else(|| cache.join("virtualenvs"));
    Some(store.strip_prefix("{cache-dir}").map_or_else(|_| folder.join(&store), |below| cache.join(below)))
}

fn pipenv(folder: &Path) -> Option<Sites> {
    let hash = path_hash(&folder.join("Pipfile"), false)?;
    let default = if cfg!(windows) { dirs::home()?.join(".virtualenvs") } else { dirs::data()?.join("virtualenvs") };
    let store = variable("WORKON_HOME").unwrap_or(default);
    activated().or_else(|| only_one(&entries(&store, |name| name.contains(&hash))))
}

/// Conda and mamba list every environment that they create in `environments.txt`.
fn conda(folder: &Path) -> Option<Sites> {
    let file = EnvironmentFile::all_in(folder).next()?;
    activated().or_else(|| {
        let name = file.name?;
        let listed = files::text(&dirs::home()?.join(".conda/environments.txt"))?;
        let mut prefixes = listed.lines().map(Path::new).filter(|it| it.file_name().is_some_and(|it| *it == *name));
        prefixes.find_map(Sites::at)
    })
}

/// Hatch's default environment is `PROJECT/HASH/PROJECT`.
fn hatch(folder: &Path) -> Option<Sites> {
    if !folder.join("pyproject.toml").exists() || folder.join("uv.lock").exists() {
        return None;
    }
    let data = variable("HATCH_DATA_DIR").or_else(|| {
        user_folder("XDG_DATA_HOME", ".local/share", "Application Support", "LOCALAPPDATA").map(|it| it.join("hatch"))
    })?;
    let hash = path_hash(folder, cfg!(any(windows, target_os = "macos")))?;
    let project = entries(&data.join("env/virtual"), |_| true).into_iter().find(|it| it.join(&hash).exists())?;
    activated().or_else(|| Sites::at(&project.join(&hash).join(project.file_name()?)))
}

fn pyenv_version(root: &Path, folder: &Path) -> Option<String> {
    let mut paths = folder.ancestors().map(|it| it.join(".python-version")).chain([root.join("version")]);
    let in_shell = env::var("PYENV_VERSION").ok().filter(|text| !text.is_empty());
    let text = in_shell.or_else(|| paths.find_map(|path| files::text(&path)))?;
    let line = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'))?;
    line.split([':', ' ']).next().map(str::to_owned)
}

/// A version such as `3.12` stands for its latest installed release.
fn pyenv(root: &Path, version: &str) -> Option<Sites> {
    let versions = root.join("versions");
    Sites::at(&versions.join(local_path(version)?)).or_else(|| {
        let patch = |name: &str| name.strip_prefix(version)?.strip_prefix('.')?.parse::<u32>().ok();
        let releases = entries(&versions, |name| patch(name).is_some());
        Sites::at(releases.iter().max_by_key(|path| patch(path.file_name()?.to_str()?))?)
    })
}

/// Among several environments, none is known to be the one in use.
fn only_one(prefixes: &[PathBuf]) -> Option<Sites> {
    if let [prefix] = prefixes { Sites::at(prefix) } else { None }
}

/// How Poetry, Pipenv and Hatch tell projects of the same name apart. `None` if the path does not exist.
fn path_hash(path: &Path, ignores_case: bool) -> Option<String> {
    let mut text = dirs::canonicalize(path).ok()?.to_str()?.to_owned();
    if ignores_case {
        text = text.to_lowercase();
    }
    Some(BASE64URL.encode(&Sha256::digest(text.as_bytes())[..6]))
}

/// One of the user's folders, where Python's `platformdirs` has it on each system.
fn user_folder(xdg_variable: &str, on_linux: &str, on_macos: &str, windows_variable: &str) -> Option<PathBuf> {
    if cfg!(windows) {
        return variable(windows_variable);
    }
    let default = if cfg!(target_os = "macos") { Path::new("Library").join(on_macos) } else { on_linux.into() };
    variable(xdg_variable).or_else(|| Some(dirs::home()?.join(default)))
}

fn variable(name: &str) -> Option<PathBuf> {
    expand_home(Path::new(&env::var_os(name).filter(|value| !value.is_empty())?))
}

fn expand_home(path: &Path) -> Option<PathBuf> {
    match path.strip_prefix("~") {
        Ok(below) => Some(dirs::home()?.join(below)),
        Err(_) => Some(path.to_owned()),
    }
}
