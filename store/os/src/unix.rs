//! Linux and macOS.

pub use std::os::unix::fs::FileExt;
use std::{
    env,
    ffi::{OsStr, OsString},
    fs::{self, DirBuilder, File, Metadata, OpenOptions, Permissions},
    io::{self, Read},
    os::unix::{
        ffi::OsStrExt,
        fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown},
        net::UnixStream,
        process::CommandExt,
    },
    path::Path,
    process::{Child, Command},
    time::{Duration, UNIX_EPOCH},
};

use rustix::{
    fs::{Access, FlockOperation, flock},
    io::Errno,
    process::{Pid, Resource, Rlimit, Signal, geteuid},
    time::{ClockId, clock_gettime},
};
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::{file::Identity, lock::Request};

/// The most open files that macOS grants by default.
const OPEN_FILES: u64 = 10_240;

/// Monotonic time that includes sleep, which `Instant` omits.
pub fn uptime() -> Duration {
    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::Boottime;
    #[cfg(not(target_os = "linux"))]
    const CLOCK: ClockId = ClockId::Monotonic;
    Duration::try_from(clock_gettime(CLOCK)).unwrap_or_default()
}

/// Renames a file or directory, replacing any file at `to`.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)
}

pub(crate) fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

pub(crate) fn identity(path: &Path) -> io::Result<Identity> {
    let file = fs::metadata(path)?;
    let birth = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let birth_ns = birth.map_or(0, |birth| birth.as_nanos() as u64);
    Ok(Identity { device: file.dev(), inode: file.ino(), birth_ns, changed: (file.ctime(), file.ctime_nsec()) })
}

/// The bytes that this user can still write to the disk of `dir`.
pub fn free_space(dir: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(dir)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// The bytes that a file occupies, without its holes.
pub fn disk_usage(file: &Metadata) -> u64 {
    file.blocks() * 512
}

/// Gives `file` the owner and group of `original`.
pub fn copy_owner(original: &Metadata, file: &File) -> io::Result<()> {
    fchown(file, Some(original.uid()), Some(original.gid()))
}

pub(crate) fn lock(file: &File, request: Request) -> io::Result<bool> {
    let operation = match request {
        Request::Wait => FlockOperation::LockExclusive,
        Request::Try => FlockOperation::NonBlockingLockExclusive,
        Request::TryShared => FlockOperation::NonBlockingLockShared,
    };
    match flock(file, operation) {
        Ok(()) => Ok(true),
        Err(Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Releases a lock at once. Closing is not always enough: a forked child shares the lock until it calls exec.
pub fn unlock(file: &File) -> io::Result<()> {
    Ok(flock(file, FlockOperation::Unlock)?)
}

/// Opens a private log for appending, unless it is claimed. The claim lasts until every copy of the file is closed,
/// including those that child processes have as their output.
pub fn try_claim_log(path: &Path) -> io::Result<Option<File>> {
    let log = crate::private::options().create(true).append(true).open(path)?;
    Ok(lock(&log, Request::Try)?.then_some(log))
}

/// Whether a process has the file that [`try_claim_log`] returned.
pub fn is_log_claimed(path: &Path) -> io::Result<bool> {
    crate::lock::is_held(path)
}

pub(crate) fn set_private(options: &mut OpenOptions) {
    options.mode(0o600);
}

/// Creates `dir` and its missing parents. Existing directories keep their permissions.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

/// Makes an existing file or directory private.
pub fn restrict(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(if path.is_dir() { 0o700 } else { 0o600 }))
}

/// The permission bits that give others access; 0 for a private file.
pub fn exposure(file: &Metadata) -> u32 {
    file.mode() & 0o077
}

/// Whether others have access to a key file. One that was provisioned for this user, read-only or under another owner,
/// may be readable by its group: Kubernetes mounts a Secret in no other way for a pod that does not run as root.
pub fn is_exposed_key(file: &Metadata) -> bool {
    let is_provisioned = file.mode() & 0o200 == 0 || !is_own(file);
    file.mode() & if is_provisioned { 0o037 } else { 0o077 } != 0
}

/// Whether a file belongs to the user of this process.
pub fn is_own(file: &Metadata) -> bool {
    file.uid() == geteuid().as_raw()
}

/// Whether this user may run the file.
pub fn is_executable(path: &Path) -> bool {
    rustix::fs::access(path, Access::EXEC_OK).is_ok()
}

/// Raises the limit on open files, which is 256 on macOS, as far as a daemon can use it and the system allows.
pub fn raise_open_file_limit() {
    let limit = rustix::process::getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(OPEN_FILES, |maximum| maximum.min(OPEN_FILES));
    if limit.current.is_some_and(|current| current < wanted) {
        rustix::process::setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit }).ok();
    }
}

/// Starts a process that may outlive this one. It must call [`close_inherited_files`] and [`leave_session`].
pub fn spawn_background(command: &mut Command) -> io::Result<Child> {
    command.spawn()
}

/// Closes the parent's files, such as the lock of a `flock` job or the pipe that a CI runner waits on.
///
/// Must run before this process opens a file or starts a thread, because it closes everything but the standard streams.
pub fn close_inherited_files() {
    let Ok(listing) = fs::read_dir("/proc/self/fd").or_else(|_| fs::read_dir("/dev/fd")) else { return };
    let open: Vec<i32> = listing.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    for descriptor in open.into_iter().filter(|descriptor| *descriptor > 2) {
        // The listing's own descriptor is closed already.
        let _ = nix::unistd::close(descriptor);
    }
}

/// Lets this process survive its parent's terminal, and keep no working directory busy.
pub fn leave_session() -> io::Result<()> {
    rustix::process::setsid()?;
    env::set_current_dir("/")
}

/// Calls `handler` on a thread of its own for each Ctrl-C and each [`request_stop`], which no longer end the process.
pub fn on_stop_request(mut handler: impl FnMut() + Send + 'static) -> io::Result<()> {
    let (mut signals, sender) = UnixStream::pair()?;
    for signal in [SIGINT, SIGTERM] {
        signal_hook::low_level::pipe::register(signal, sender.try_clone()?)?;
    }
    let listen = move || {
        while signals.read_exact(&mut [0]).is_ok() {
            handler();
        }
    };
    std::thread::Builder::new().name("stop".into()).spawn(listen).map(drop)
}

/// Asks a process to stop. Succeeds if it has ended already.
pub fn request_stop(pid: u32) -> io::Result<()> {
    match rustix::process::kill_process(to_pid(pid).ok_or(io::ErrorKind::InvalidInput)?, Signal::TERM) {
        Ok(()) | Err(Errno::SRCH) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// False if the system shows that the process `pid` does not have `path` open. Only Linux shows that.
pub fn may_have_open(pid: u32, path: &Path) -> bool {
    let inode = |path: &Path| identity(path).ok().map(|file| (file.device, file.inode));
    let wanted = inode(path);
    match fs::read_dir(format!("/proc/{pid}/fd")) {
        Ok(open) => wanted.is_some() && open.flatten().any(|file| inode(&file.path()) == wanted),
        Err(_) => !Path::new("/proc/self/fd").exists(),
    }
}

/// Splits an entry of a process's environment, `NAME=VALUE`.
pub fn split_variable(entry: &OsStr) -> Option<(OsString, OsString)> {
    let (name, value) = entry.as_bytes().split_at(entry.as_bytes().iter().position(|&byte| byte == b'=')?);
    Some((OsStr::from_bytes(name).to_owned(), OsStr::from_bytes(&value[1..]).to_owned()))
}

/// Gives the command a process group of its own, which the terminal's Ctrl-C does not reach.
pub fn own_group(command: &mut Command) -> &mut Command {
    command.process_group(0)
}

/// Kills a process and all that it started when dropped.
#[derive(Debug)]
pub struct ProcessTree(Pid);

impl ProcessTree {
    /// `pid` must be a child that was started in its [`own_group`].
    pub fn adopt(pid: u32) -> io::Result<Self> {
        Ok(Self(to_pid(pid).ok_or(io::ErrorKind::InvalidInput)?))
    }
}

impl Drop for ProcessTree {
    fn drop(&mut self) {
        // The group may be empty by now.
        let _ = rustix::process::kill_process_group(self.0, Signal::KILL);
    }
}

fn to_pid(pid: u32) -> Option<Pid> {
    Pid::from_raw(pid.try_into().ok()?)
}
