//! Finding programs, and starting and stopping background processes.

use std::{ffi::OsStr, path::PathBuf};

pub use crate::sys::{
    ProcessTree, close_inherited_files, is_executable, leave_session, may_have_open, on_stop_request, own_group,
    raise_open_file_limit, request_stop, spawn_background, split_variable,
};

/// The first of [`find_programs`].
pub fn find_program(name: &str) -> Option<PathBuf> {
    find_programs(name.as_ref()).next()
}

/// The programs called `name` on this process's `PATH`, in its order. Relative directories are ignored.
pub fn find_programs(name: &OsStr) -> impl Iterator<Item = PathBuf> {
    which::which_all_global(name).into_iter().flatten().filter(|path| path.is_absolute())
}

/// A POSIX shell. On Windows it is the one that comes with Git.
pub fn posix_shell() -> Option<PathBuf> {
    if cfg!(unix) {
        return Some("/bin/sh".into());
    }
    let beside_git = || find_program("git")?.ancestors().map(|dir| dir.join("bin/sh.exe")).find(|path| path.is_file());
    find_program("sh").or_else(beside_git)
}

/// Lets other work go before the calling thread, and before the threads that it starts. Has an effect only on Linux,
/// where each thread has a nice value of its own.
pub fn lower_thread_priority() {
    // The lowest priority would starve the thread on a busy machine, even while it holds a lock.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(10);
}
