//! The program under test.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
    time::SystemTime,
};

/// The `folklore` program, in the folder of the test's profile. It is built first when it is absent, or older than one
/// of the files it was built from, so that `cargo test` alone is enough.
///
/// `FOLKLORE_PROGRAM` names another one, for instance a release build.
pub fn program() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| match env::var_os("FOLKLORE_PROGRAM") {
        Some(named) => PathBuf::from(named),
        None => built("folklore-node", "folklore"),
    })
}

/// The `folklore-sim` program, which lies beside [`program`] and is built in the same cases.
pub fn simulator() -> PathBuf {
    if env::var_os("FOLKLORE_PROGRAM").is_some() {
        program().with_file_name("folklore-sim").with_extension(env::consts::EXE_EXTENSION)
    } else {
        built("folklore-sim", "folklore-sim")
    }
}

/// An up-to-date executable of a package, in this test's profile.
fn built(package: &str, name: &str) -> PathBuf {
    // target/<profile>/build/<package>/<hash>/out/<test>-<hash>
    let test = env::current_exe().expect("a test knows its own path");
    let profile_dir = test.ancestors().nth(5).expect("a test lies below target/<profile>").to_owned();
    let program = profile_dir.join(name).with_extension(env::consts::EXE_EXTENSION);
    if !is_fresh(&program) {
        build(&profile_dir, package, name);
        // Cargo leaves the old time if it had nothing to do, and the next test would build again.
        let touched = fs::File::options().append(true).open(&program);
        let _ = touched.and_then(|file| file.set_modified(SystemTime::now()));
    }
    assert!(program.is_file(), "there is no {} after building it", program.display());
    program
}

/// The root of the workspace.
///
/// The package that cargo runs decides, because a copied target directory keeps the path that was compiled in.
pub fn workspace() -> &'static Path {
    static ROOT: OnceLock<PathBuf> = OnceLock::new();
    ROOT.get_or_init(|| {
        let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").into()));
        let root = package.ancestors().find(|dir| dir.join("Cargo.lock").is_file());
        root.expect("the tests are a member of the workspace").to_owned()
    })
}

/// Whether the program is newer than everything that cargo's dependency file says it was made of. A file that was added
/// since is named by one that was changed.
fn is_fresh(program: &Path) -> bool {
    let modified = |path: &Path| fs::metadata(path).and_then(|meta| meta.modified()).ok();
    let Some(built) = modified(program) else { return false };
    let Ok(listed) = fs::read_to_string(program.with_extension("d")) else { return false };
    let Some((_, sources)) = listed.split_once(": ") else { return false };
    let sources: Vec<PathBuf> =
        sources.replace("\\ ", "\0").split_whitespace().map(|s| s.replace('\0', " ").into()).collect();
    let ours = sources.iter().any(|source| source.starts_with(workspace()));
    let manifests = ["Cargo.toml", "Cargo.lock", "node/Cargo.toml", "store/Cargo.toml", "protocol/Cargo.toml"];
    let manifests = manifests.iter().map(|name| workspace().join(name));
    let older = |path: &Path| modified(path).is_some_and(|changed: SystemTime| changed <= built);
    ours && sources.iter().cloned().chain(manifests).all(|path| older(&path))
}

fn build(profile_dir: &Path, package: &str, executable: &str) {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let profile = match profile_dir.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "dev",
        Some(other) => other,
    };
    let target = profile_dir.parent().expect("target/<profile> has a parent");
    eprintln!("building the {executable} program ({profile})");
    // What cargo tells a test of its package is no business of another cargo: build scripts that watch these variables would run
    // again, here and at the next build, and half of the dependencies with them.
    let told = |name: &std::ffi::OsString| {
        let name = name.to_string_lossy();
        name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
    };
    let mut build = Command::new(cargo);
    env::vars_os().map(|(name, _)| name).filter(told).for_each(|name| {
        build.env_remove(name);
    });
    let built = build
        .current_dir(workspace())
        .args(["build", "--quiet", "-p", package, "--bin", executable, "--profile", profile])
        .arg("--target-dir")
        .arg(target)
        .status()
        .expect("cargo can be started");
    assert!(built.success(), "the {executable} program does not build");
}
