//! Windows.
#![allow(unsafe_code)]

use std::{
    env,
    ffi::{OsStr, OsString},
    fs::{self, File, Metadata, OpenOptions},
    io::{self, Seek, SeekFrom},
    os::windows::{
        ffi::OsStrExt,
        fs::{FileExt as _, OpenOptionsExt},
        io::{AsRawHandle, FromRawHandle, OwnedHandle},
        process::CommandExt,
    },
    path::Path,
    process::{Child, Command},
    ptr::{null, null_mut},
    sync::LazyLock,
    time::{Duration, Instant},
};

use windows_sys::{
    Win32::{
        Foundation::*,
        Security::{Authorization::*, *},
        Storage::FileSystem::*,
        System::{Console::SetConsoleCtrlHandler, IO::OVERLAPPED, JobObjects::*, Threading::*},
    },
    core::BOOL,
};

use crate::{file::Identity, lock::Request};

/// Locks are mandatory here. Locking one byte that no file reaches makes them advisory.
const LOCK_OFFSET_HIGH: u32 = 0x7fff_ffff;
/// How long a rename waits for a virus scanner or indexer to close the file.
const RENAME_PATIENCE: Duration = Duration::from_secs(2);
const RENAME_PAUSE: Duration = Duration::from_millis(10);
/// File times count 100 ns since 1601.
const TICKS_A_SECOND: i64 = 10_000_000;
const SECONDS_TO_1970: i64 = 11_644_473_600;

/// Monotonic time that includes sleep.
pub fn uptime() -> Duration {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed()
}

/// Reads and writes at an offset, leaving the file's position alone.
pub trait FileExt {
    /// Fills `buffer` from `offset` on.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    /// Writes `bytes` from `offset` on.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
}

impl FileExt for File {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let len = buffer.len();
        transfer(self, len, io::ErrorKind::UnexpectedEof, |at| self.seek_read(&mut buffer[at..], offset + at as u64))
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        transfer(self, bytes.len(), io::ErrorKind::WriteZero, |at| self.seek_write(&bytes[at..], offset + at as u64))
    }
}

/// Repeats `step` until `len` bytes are done, and restores the position that it moves.
fn transfer(
    mut file: &File,
    len: usize,
    too_short: io::ErrorKind,
    mut step: impl FnMut(usize) -> io::Result<usize>,
) -> io::Result<()> {
    let position = file.stream_position()?;
    let (mut done, mut result) = (0, Ok(()));
    while done < len && result.is_ok() {
        match step(done) {
            Ok(0) => result = Err(too_short.into()),
            Ok(count) => done += count,
            Err(error) => result = Err(error),
        }
    }
    result.and(file.seek(SeekFrom::Start(position)).map(drop))
}

/// Renames a file or directory, replacing any file at `to`.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    let began = Instant::now();
    loop {
        match fs::rename(from, to) {
            Err(error)
                if is(&error, &[ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION]) && began.elapsed() < RENAME_PATIENCE =>
            {
                std::thread::sleep(RENAME_PAUSE);
            }
            result => return result,
        }
    }
}

pub(crate) fn sync(path: &Path) -> io::Result<()> {
    let file = File::options().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(path);
    let refusals = [ERROR_ACCESS_DENIED, ERROR_INVALID_FUNCTION, ERROR_INVALID_HANDLE, ERROR_NOT_SUPPORTED];
    match file.and_then(|file| file.sync_all()) {
        // Not every file system can sync a directory.
        Err(error) if is(&error, &refusals) && path.is_dir() => Ok(()),
        result => result,
    }
}

pub(crate) fn identity(path: &Path) -> io::Result<Identity> {
    let file = File::options().access_mode(FILE_READ_ATTRIBUTES).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(path)?;
    let (mut info, mut times) = (BY_HANDLE_FILE_INFORMATION::default(), FILE_BASIC_INFO::default());
    let (handle, size) = (file.as_raw_handle(), size_of_val(&times) as u32);
    // SAFETY: the handle is open, and each buffer has the type and size that its call fills.
    unsafe {
        check(GetFileInformationByHandle(handle, &mut info))?;
        check(GetFileInformationByHandleEx(handle, FileBasicInfo, (&raw mut times).cast(), size))?;
    }
    Ok(Identity {
        device: info.dwVolumeSerialNumber.into(),
        inode: u64::from(info.nFileIndexHigh) << 32 | u64::from(info.nFileIndexLow),
        birth_ns: 0,
        changed: (times.ChangeTime / TICKS_A_SECOND - SECONDS_TO_1970, times.ChangeTime % TICKS_A_SECOND * 100),
    })
}

/// The bytes that this user can still write to the disk of `dir`.
pub fn free_space(dir: &Path) -> io::Result<u64> {
    let (dir, mut free) = (wide(fs::canonicalize(dir)?), 0);
    // SAFETY: the name ends with a zero, and the null results are optional.
    check(unsafe { GetDiskFreeSpaceExW(dir.as_ptr(), &mut free, null_mut(), null_mut()) }).map(|()| free)
}

/// The bytes that a file occupies. Files have no holes here.
pub fn disk_usage(file: &Metadata) -> u64 {
    file.len()
}

/// Does nothing: a new file inherits the rights of its directory.
pub fn copy_owner(_original: &Metadata, _file: &File) -> io::Result<()> {
    Ok(())
}

pub(crate) fn lock(file: &File, request: Request) -> io::Result<bool> {
    let flags = match request {
        Request::Wait => LOCKFILE_EXCLUSIVE_LOCK,
        Request::Try => LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY,
        Request::TryShared => LOCKFILE_FAIL_IMMEDIATELY,
    };
    let mut range = OVERLAPPED::default();
    range.Anonymous.Anonymous.OffsetHigh = LOCK_OFFSET_HIGH;
    // SAFETY: the handle is open for synchronous I/O, so the call is done with `range` when it returns.
    match check(unsafe { LockFileEx(file.as_raw_handle(), flags, 0, 1, 0, &mut range) }) {
        Err(error) if is(&error, &[ERROR_LOCK_VIOLATION]) => Ok(false),
        result => result.map(|()| true),
    }
}

/// Releases a lock at once.
pub fn unlock(file: &File) -> io::Result<()> {
    // SAFETY: the handle is open.
    check(unsafe { UnlockFile(file.as_raw_handle(), 0, LOCK_OFFSET_HIGH, 1, 0) })
}

/// Opens a log for appending, unless it is claimed. The claim lasts until every copy of the file is closed, including
/// those that child processes have as their output. Locks end with their process, so it is a sharing mode instead.
pub fn try_claim_log(path: &Path) -> io::Result<Option<File>> {
    let sharing = FILE_SHARE_READ | FILE_SHARE_DELETE;
    match File::options().create(true).write(true).truncate(false).share_mode(sharing).open(path) {
        Ok(mut log) => log.seek(SeekFrom::End(0)).map(|_| Some(log)),
        Err(error) if is(&error, &[ERROR_SHARING_VIOLATION]) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether a process has the file that [`try_claim_log`] returned.
pub fn is_log_claimed(path: &Path) -> io::Result<bool> {
    match File::options().write(true).open(path) {
        Err(error) if is(&error, &[ERROR_SHARING_VIOLATION]) => Ok(true),
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(false),
    }
}

pub(crate) fn set_private(_options: &mut OpenOptions) {}

/// Creates `dir` and its missing parents. An existing directory keeps its permissions.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    if dir.is_dir() { Ok(()) } else { fs::create_dir_all(dir).and_then(|()| restrict(dir)) }
}

/// Gives only this user and the system access to a file or directory, and to what is later created in it.
pub fn restrict(path: &Path) -> io::Result<()> {
    let inherited = if path.is_dir() { "OICI" } else { "" };
    let text = wide(format!("D:P(A;{inherited};FA;;;{})(A;{inherited};FA;;;SY)", user_sid()?));
    let (path, mut descriptor) = (wide(fs::canonicalize(path)?), null_mut());
    // SAFETY: both strings end with a zero. The first call allocates the descriptor, which is freed after its last use.
    let result = unsafe {
        let parse = ConvertStringSecurityDescriptorToSecurityDescriptorW;
        check(parse(text.as_ptr(), SDDL_REVISION_1, &mut descriptor, null_mut()))?;
        let result = check(SetFileSecurityW(path.as_ptr(), DACL_SECURITY_INFORMATION, descriptor));
        LocalFree(descriptor);
        result
    };
    // FAT has no permissions.
    result.or_else(|error| if is(&error, &[ERROR_NOT_SUPPORTED, ERROR_INVALID_FUNCTION]) { Ok(()) } else { Err(error) })
}

/// The security identifier of this process's user, such as `S-1-5-21-…`.
fn user_sid() -> io::Result<String> {
    // Aligned for the pointer in `TOKEN_USER`, with room for the longest identifier after it.
    let (mut user, mut token, mut text, mut len) = ([0u64; 16], null_mut(), null_mut(), 0);
    let size = size_of_val(&user) as u32;
    // SAFETY: each result is used only after its call succeeded. `text` ends with a zero, and is freed once copied.
    unsafe {
        check(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &mut token))?;
        let token = owned(token)?;
        check(GetTokenInformation(token.as_raw_handle(), TokenUser, user.as_mut_ptr().cast(), size, &mut len))?;
        check(ConvertSidToStringSidW((*user.as_ptr().cast::<TOKEN_USER>()).User.Sid, &mut text))?;
        let sid: Vec<u16> = (0..).map(|at| *text.add(at)).take_while(|unit| *unit != 0).collect();
        LocalFree(text.cast());
        Ok(String::from_utf16_lossy(&sid))
    }
}

/// Always 0: access control lists are not inspected.
pub fn exposure(_file: &Metadata) -> u32 {
    0
}

/// Always false: access control lists are not inspected.
pub fn is_exposed_key(_file: &Metadata) -> bool {
    false
}

/// Always true: an elevated process has the same user, and new files inherit the rights of their directory.
pub fn is_own(_file: &Metadata) -> bool {
    true
}

/// Whether the file exists. There is no permission to run one.
pub fn is_executable(path: &Path) -> bool {
    path.is_file()
}

/// Does nothing: handles have no such limit.
pub fn raise_open_file_limit() {}

/// Starts a process that may outlive this one, its console and, where that is allowed, its job.
pub fn spawn_background(command: &mut Command) -> io::Result<Child> {
    // A child gets every inheritable handle, and our caller waits until all copies of our output pipes are closed.
    for handle in [io::stdin().as_raw_handle(), io::stdout().as_raw_handle(), io::stderr().as_raw_handle()] {
        // SAFETY: this only clears a flag, and fails for a missing handle.
        unsafe { SetHandleInformation(handle, HANDLE_FLAG_INHERIT, 0) };
    }
    let flags = CREATE_NO_WINDOW | CREATE_NEW_PROCESS_GROUP;
    match command.creation_flags(flags | CREATE_BREAKAWAY_FROM_JOB).spawn() {
        Err(error) if is(&error, &[ERROR_ACCESS_DENIED]) => command.creation_flags(flags).spawn(),
        result => result,
    }
}

/// Does nothing: [`spawn_background`] withholds the parent's streams.
pub fn close_inherited_files() {}

/// Leaves the working directory, which could not be deleted otherwise.
pub fn leave_session() -> io::Result<()> {
    env::set_current_dir(env::var_os("SystemRoot").unwrap_or_else(|| "\\".into()))
}

/// Calls `handler` on a thread of its own for each Ctrl-C and each [`request_stop`], which no longer end the process.
pub fn on_stop_request(mut handler: impl FnMut() + Send + 'static) -> io::Result<()> {
    extern "system" fn on_console_event(_kind: u32) -> BOOL {
        request_stop(std::process::id()).is_ok().into()
    }
    let name = stop_event(std::process::id());
    // SAFETY: the name ends with a zero, and the result is a new handle or null.
    let event = unsafe { owned(CreateEventW(null(), FALSE, FALSE, name.as_ptr())) }?;
    // SAFETY: the function has the required signature, and may run on any thread.
    check(unsafe { SetConsoleCtrlHandler(Some(on_console_event), TRUE) })?;
    let listen = move || {
        // SAFETY: this thread owns the handle.
        while unsafe { WaitForSingleObject(event.as_raw_handle(), INFINITE) } == WAIT_OBJECT_0 {
            handler();
        }
    };
    std::thread::Builder::new().name("stop".into()).spawn(listen).map(drop)
}

/// Asks a process to stop. Succeeds if it has ended already.
pub fn request_stop(pid: u32) -> io::Result<()> {
    let name = stop_event(pid);
    // SAFETY: the name ends with a zero, and the result is a new handle or null.
    match unsafe { owned(OpenEventW(EVENT_MODIFY_STATE, FALSE, name.as_ptr())) } {
        // SAFETY: the handle is open.
        Ok(event) => check(unsafe { SetEvent(event.as_raw_handle()) }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// The event that stands in for SIGTERM. It is global, so that a remote login reaches a daemon of the desktop.
fn stop_event(pid: u32) -> Vec<u16> {
    wide(format!("Global\\folklore-stop-{pid}"))
}

/// Always true: the system does not show this.
pub fn may_have_open(_pid: u32, _path: &Path) -> bool {
    true
}

/// Splits an entry of a process's environment, `NAME=VALUE`. Hidden entries such as `=C:=C:\work` have no name.
pub fn split_variable(entry: &OsStr) -> Option<(OsString, OsString)> {
    let (name, value) = entry.to_str()?.split_once('=').filter(|(name, _)| !name.is_empty())?;
    Some((name.into(), value.into()))
}

/// Gives the command a process group of its own, which the terminal's Ctrl-C does not reach.
pub fn own_group(command: &mut Command) -> &mut Command {
    command.creation_flags(CREATE_NEW_PROCESS_GROUP)
}

/// Kills a process and all that it started when dropped.
#[derive(Debug)]
pub struct ProcessTree(OwnedHandle);

impl ProcessTree {
    /// `pid` must be a child that was just started. What it has started already is not included.
    pub fn adopt(pid: u32) -> io::Result<Self> {
        // SAFETY: the first two calls return a new handle or null, and the third gets both while they are open.
        unsafe {
            let job = owned(CreateJobObjectW(null(), null()))?;
            let process = owned(OpenProcess(PROCESS_SET_QUOTA | PROCESS_TERMINATE, FALSE, pid))?;
            check(AssignProcessToJobObject(job.as_raw_handle(), process.as_raw_handle())).map(|()| Self(job))
        }
    }
}

impl Drop for ProcessTree {
    fn drop(&mut self) {
        // SAFETY: the handle is open.
        unsafe { TerminateJobObject(self.0.as_raw_handle(), 1) };
    }
}

fn check(succeeded: BOOL) -> io::Result<()> {
    if succeeded == FALSE { Err(io::Error::last_os_error()) } else { Ok(()) }
}

fn is(error: &io::Error, codes: &[WIN32_ERROR]) -> bool {
    codes.iter().any(|code| error.raw_os_error() == Some(code.cast_signed()))
}

/// # Safety
///
/// `handle` must be null after a failed call, or open and owned by nothing else.
unsafe fn owned(handle: HANDLE) -> io::Result<OwnedHandle> {
    // SAFETY: the caller's promise.
    if handle.is_null() { Err(io::Error::last_os_error()) } else { Ok(unsafe { OwnedHandle::from_raw_handle(handle) }) }
}

fn wide(text: impl AsRef<OsStr>) -> Vec<u16> {
    text.as_ref().encode_wide().chain([0]).collect()
}
