//! The write lock of a home, and the notice of the daemon that holds it.

use std::{fs::File, time::Duration};

use folklore_api::Build;
use folklore_os::{file, lock, private};
use parking_lot::{Mutex, MutexGuard};

use super::{
    directory::Home,
    error::HomeError,
    notice::{DaemonFile, DaemonNotice},
};
use crate::environment;

pub const LOCK: &str = "lock";
pub(crate) const DAEMON: &str = "daemon.json";
const TOKEN: &str = "door.token";
const LISTENING_NOTICE: &str = "listening.notice";
/// `init` holds the lock for a few milliseconds; a daemon holds it until it ends.
const LOCK_TRIES: u32 = 10;
const LOCK_PAUSE: Duration = Duration::from_millis(20);

/// Held by the one process that may write to the home. Released when that process dies.
#[derive(Debug)]
pub struct HomeLock {
    _file: File,
    /// Threads of the holder change the home one at a time.
    changing: Mutex<()>,
}

impl HomeLock {
    pub(super) fn change(&self) -> MutexGuard<'_, ()> {
        self.changing.lock()
    }
}

impl Home {
    /// Locks the home. Fails with [`HomeError::Served`] while another process holds the lock.
    pub fn lock(&self) -> Result<HomeLock, HomeError> {
        let path = self.dir.join(LOCK);
        let file = private::options().create(true).write(true).open(&path).map_err(HomeError::io(&path))?;
        for attempt in 1.. {
            if lock::try_acquire(&file).map_err(HomeError::io(&path))? {
                break;
            }
            if attempt == LOCK_TRIES {
                return Err(HomeError::Served { dir: self.dir.clone(), daemon: self.daemon().ok().flatten() });
            }
            std::thread::sleep(LOCK_PAUSE);
        }
        Ok(HomeLock { _file: file, changing: Mutex::new(()) })
    }

    /// The last daemon's notice, unless it stopped cleanly. That daemon may have crashed.
    pub fn daemon(&self) -> Result<Option<DaemonNotice>, HomeError> {
        Ok(self.daemon_file()?.map(|file| file.notice))
    }

    pub fn daemon_file(&self) -> Result<Option<DaemonFile>, HomeError> {
        let remedy = "remove it and start the daemon again";
        let Some(file) = self.read_json::<DaemonFile>(DAEMON, remedy)? else { return Ok(None) };
        // A copy of a live home contains the address and token of the original's daemon.
        if let Some(served) = &file.directory
            && *served != self.directory_id()?
        {
            return Ok(None);
        }
        // The token must not be sent to another machine, even if the file names one.
        if !file.notice.http.ip().is_loopback() {
            return Err(self.damaged(DAEMON, format!("{} is not a loopback address", file.notice.http), remedy));
        }
        Ok(Some(file))
    }

    /// Publishes this process's notice. Call it once the HTTP API answers.
    pub fn write_daemon(&self, _lock: &HomeLock, notice: &DaemonNotice) -> Result<(), HomeError> {
        self.write(TOKEN, notice.token.as_bytes())?;
        let file = DaemonFile {
            notice: notice.clone(),
            build: Build::current(),
            missing_variables: environment::missing_variables(self.config().uses_service()),
            directory: Some(self.directory_id()?),
        };
        self.write_json(DAEMON, &file)
    }

    /// Removes the notice, at a clean stop.
    pub fn remove_daemon(&self, _lock: &HomeLock) -> Result<(), HomeError> {
        [DAEMON, TOKEN].into_iter().try_for_each(|name| self.remove(name))
    }

    /// Leaves a warning about where the daemon listens for its clients to show, or removes an earlier daemon's.
    pub fn set_listening_warning(&self, warning: Option<&str>) -> Result<(), HomeError> {
        match warning {
            Some(warning) => self.write(LISTENING_NOTICE, warning.as_bytes()),
            None => self.remove(LISTENING_NOTICE),
        }
    }

    pub fn listening_warning(&self) -> Option<String> {
        String::from_utf8(self.read(LISTENING_NOTICE).ok()??).ok()
    }

    /// Differs for a copy of the directory, but not for another path to it.
    fn directory_id(&self) -> Result<String, HomeError> {
        let dir = file::Identity::of(&self.dir).map_err(HomeError::io(&self.dir))?;
        Ok(format!("{}:{}", dir.device, dir.inode))
    }
}
