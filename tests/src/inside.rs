//! Runs a test again inside namespaces of its own: without a network, or with a small disk.

use std::process::Command;

use crate::{
    PATIENCE,
    command::{bare, finish, finish_within},
    program::program,
};

/// Set in the copy of a test that runs inside.
const INSIDE: &str = "FOLKLORE_TEST_INSIDE";

/// Whether this is the copy of a test that runs inside.
pub fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// Runs the test called `test` of this executable again: in namespaces of the kinds that the `unshare(1)` flags name,
/// after `setup` in a shell there. It must pass. `test` may leave out the module path.
#[track_caller]
pub fn inside(kinds: &[&str], setup: &str, test: &str) {
    // As root; else with a user namespace in which one is root.
    for more in [&[][..], &["-r"]] {
        let flags = || more.iter().chain(kinds);
        let mut probe = Command::new("unshare");
        probe.args(flags()).args(["sh", "-c", setup]);
        if !probe.output().is_ok_and(|ran| ran.status.success()) {
            continue;
        }
        let mut again = Command::new("unshare");
        bare(&mut again);
        again.env(INSIDE, "1").env("FOLKLORE_PROGRAM", program());
        for name in ["PATH", "TMPDIR"] {
            if let Some(value) = std::env::var_os(name) {
                again.env(name, value); // For this executable, `ip`, `sh` and `cp`; the nodes get none of it.
            }
        }
        let executable = std::env::current_exe().expect("a test knows its own path");
        again.args(flags()).args(["sh", "-c", &format!("{setup} && exec \"$0\" --include-ignored \"$1\" --nocapture")]);
        again.arg(executable).arg(test);
        // The inner test's own waits must expire first, because their messages name the cause.
        let ran = finish_within(5 * PATIENCE, again, None);
        // The inner panic is on stderr, so that comes first.
        assert!(ran.code == Some(0), "failed in its namespace:\n{}\nstdout:{}", ran.stderr.trim(), ran.stdout);
        assert!(ran.stdout.contains(" 1 passed"), "no test is called {test}: {}", ran.stdout);
        print!("{}", ran.stdout);
        return;
    }
    panic!("namespaces of the kinds {kinds:?} may not be made here");
}

/// Changes the options of a mounted file system.
#[track_caller]
pub fn remount(path: &str, options: &str) {
    // By default mount(8) repeats the present options, whose `uid` is invalid in a user namespace.
    let mut mount = Command::new("mount");
    mount.args(["--options-mode", "ignore", "-o", &format!("remount,{options}"), path]);
    finish(mount, None).ok();
}
