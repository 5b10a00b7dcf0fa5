//! Records the commit that the program is built from, and that commit's time.
//!
//! The sources are `FOLKLORE_BUILD_COMMIT` and `FOLKLORE_BUILD_COMMIT_TIME`, the file that `cargo package` adds, and
//! git, in this order. Without any of them both stay empty. A debug build asks git again only when the source of a
//! crate in this folder changes.

use std::{env, fs, path::Path, process::Command};

const COMMIT_DIGITS: usize = 12;

fn main() {
    let given = variable("FOLKLORE_BUILD_COMMIT").map(|commit| (commit, variable("FOLKLORE_BUILD_COMMIT_TIME")));
    let (commit, time) = given.or_else(packaged).or_else(checked_out).unwrap_or_default();
    let commit: String = commit.chars().take_while(char::is_ascii_alphanumeric).take(COMMIT_DIGITS).collect();
    println!("cargo::rustc-env=BUILD_COMMIT={commit}");
    println!("cargo::rustc-env=BUILD_COMMIT_TIME={}", time.unwrap_or_default());
    // Windows gives the main thread 1 MiB of stack, where Linux and macOS give 8.
    if env::var_os("CARGO_CFG_WINDOWS").is_some() {
        let is_msvc = env::var("CARGO_CFG_TARGET_ENV").is_ok_and(|toolchain| toolchain == "msvc");
        println!("cargo::rustc-link-arg-bins={}{}", if is_msvc { "/STACK:" } else { "-Wl,--stack," }, 8 << 20);
    }
    // Tests start the program thousands of times, and relocating a debug build is a third of each start.
    let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    if is_debug && env::var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu")) {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}

fn variable(name: &str) -> Option<String> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var(name).ok().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
}

fn packaged() -> Option<(String, Option<String>)> {
    let info = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    Some((info.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned(), None))
}

fn checked_out() -> Option<(String, Option<String>)> {
    // A source archive may have been unpacked inside an unrelated repository.
    git(&["ls-files", "--error-unmatch", "Cargo.toml"])?;
    let head = git(&["log", "-1", "--no-show-signature", "--format=%H %ct"])?;
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        watch_head();
    } else {
        // Each run of this script recompiles the crate and its tests, which a commit alone must not cost a developer.
        watch_sources();
    }
    head.split_once(' ').map(|(commit, time)| (commit.to_owned(), Some(time.to_owned())))
}

fn watch_sources() {
    println!("cargo::rerun-if-changed=src");
    for folder in fs::read_dir(".").into_iter().flatten().flatten() {
        let sources = folder.path().join("src");
        if sources.join("lib.rs").exists() {
            println!("cargo::rerun-if-changed={}", sources.display());
        }
    }
}

fn watch_head() {
    watch("HEAD");
    if let Some(branch) = git(&["symbolic-ref", "HEAD"]) {
        let is_reftable = git(&["config", "extensions.refStorage"]).is_some_and(|storage| storage == "reftable");
        watch(if is_reftable { "reftable" } else { &branch });
    }
}

/// Cargo reruns the script on every build if a watched path is missing, as the file of a packed branch is. The next
/// commit creates that file, so its directory is watched instead.
fn watch(git_path: &str) {
    let path = git(&["rev-parse", "--git-path", git_path]).unwrap_or_default();
    if let Some(existing) = Path::new(&path).ancestors().find(|path| path.exists()) {
        println!("cargo::rerun-if-changed={}", existing.display());
    }
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
