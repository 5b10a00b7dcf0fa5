//! A long-running process's client of the home's daemon.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use crate::{Client, detach, throttle::Throttle};

pub(crate) struct CachedClient {
    home: PathBuf,
    client: Mutex<Option<Client>>,
    latest: Mutex<Option<SeenDaemon>>,
    starts: Throttle,
}

struct SeenDaemon {
    /// Differs at each start.
    token: String,
    /// It ran in the foreground, so a process manager or a person restarts it, with flags that are unknown here.
    is_managed: bool,
}

impl CachedClient {
    pub fn new(home: &Path) -> Self {
        Self { home: home.to_owned(), client: Mutex::default(), latest: Mutex::default(), starts: Throttle::default() }
    }

    /// While no daemon runs, this returns `None`, and starts one unless the last was managed.
    pub fn get_or_start(&self) -> Option<Client> {
        let mut cached = self.client.lock();
        if cached.is_none() {
            // After a crash the notice is stale, and its port may belong to another program.
            if detach::is_active(&self.home).unwrap_or(false) {
                *cached = Client::find(&self.home).ok().inspect(|client| self.note_daemon(client));
            } else if !self.was_managed() && self.starts.admit() {
                self.start();
            }
        }
        cached.clone()
    }

    /// Looks the daemon up again. A successor has another port and token.
    pub fn refresh(&self) {
        *self.client.lock() = None;
        self.get_or_start();
    }

    /// Judges each daemon only once: a dying one releases its locks one by one, and may then look managed.
    fn note_daemon(&self, client: &Client) {
        let mut latest = self.latest.lock();
        if latest.as_ref().is_none_or(|seen| seen.token != client.token()) {
            let is_managed = !detach::is_detached(&self.home).unwrap_or(true);
            *latest = Some(SeenDaemon { token: client.token().to_owned(), is_managed });
        }
    }

    fn was_managed(&self) -> bool {
        self.latest.lock().as_ref().is_some_and(|seen| seen.is_managed)
    }

    fn start(&self) {
        match detach::spawn_for_gateway(&self.home) {
            // Without the wait, a daemon that ends would remain as a zombie.
            Ok(Some(mut child)) => drop(std::thread::spawn(move || child.wait())),
            Ok(None) => {}
            Err(error) => tracing::warn!("{error}"),
        }
    }
}
