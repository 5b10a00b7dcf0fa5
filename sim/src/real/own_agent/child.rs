//! A child process that does not outlive its experiment, or else is ended when that resumes.

use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    path::Path,
    process::{Child, Command, ExitStatus},
};

use folklore_os::process::{ProcessTree, may_have_open, own_group};

use super::error::{AgentError, Result};

/// Dropping it kills the process and all that it has started.
pub(super) struct Supervised {
    child: Child,
    tree: Option<ProcessTree>,
}

impl Supervised {
    /// Its stdout, its stderr and its id go to `files` with the extensions `out`, `err` and `pid`.
    pub fn start(command: &mut Command, files: &Path) -> Result<Self> {
        kill_leftover(files);
        let create = |extension| File::create(files.with_extension(extension)).map_err(AgentError::at(files));
        let child = own_group(command).stdout(create("out")?).stderr(create("err")?).spawn();
        let child = child.map_err(AgentError::at(Path::new(command.get_program())))?;
        let pid = child.id();
        let started = Self { child, tree: ProcessTree::adopt(pid).ok() };
        fs::write(files.with_extension("pid"), pid.to_string()).map_err(AgentError::at(files))?;
        Ok(started)
    }

    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }
}

impl Drop for Supervised {
    fn drop(&mut self) {
        drop(self.tree.take());
        // Both fail only if the process has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Ids are reused, so the process must still have its log open. Only Linux shows that.
pub(super) fn kill_leftover(files: &Path) {
    let pid = fs::read_to_string(files.with_extension("pid")).ok().and_then(|text| text.parse().ok());
    if let Some(pid) = pid
        && Path::new("/proc/self/fd").exists()
        && may_have_open(pid, &files.with_extension("err"))
    {
        drop(ProcessTree::adopt(pid));
    }
}

/// The last line of an output that is not blank. At most its last mebibyte is read.
pub(super) fn last_line(path: &Path) -> String {
    let read_end = || -> io::Result<Vec<u8>> {
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(1 << 20)))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map(|_| bytes)
    };
    let bytes = read_end().unwrap_or_default();
    String::from_utf8_lossy(&bytes).trim_end().lines().next_back().unwrap_or_default().to_owned()
}
