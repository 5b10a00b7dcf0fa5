//! A long-running process's client of the home's daemon.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use super::throttle::Throttle;
use crate::interfaces::client::{Client, detach};

pub(super) struct CachedClient {
    home: PathBuf,
    client: Mutex<Option<Client>>,
    starts: Throttle,
}

impl CachedClient {
    pub fn new(home: &Path) -> Self {
        Self { home: home.to_owned(), client: Mutex::default(), starts: Throttle::default() }
    }

    /// While no daemon runs, this starts one and returns `None`.
    pub fn get_or_start(&self) -> Option<Client> {
        let mut cached = self.client.lock();
        if cached.is_none() {
            // After a crash the notice is stale, and its port may belong to another program.
            if detach::is_active(&self.home).unwrap_or(false) {
                *cached = Client::find(&self.home).ok();
            } else if self.starts.admit() {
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

    fn start(&self) {
        match detach::spawn(&self.home, &[]) {
            // Without the wait, a daemon that ends would remain as a zombie.
            Ok(Some(mut child)) => drop(std::thread::spawn(move || child.wait())),
            Ok(None) => {}
            Err(error) => tracing::warn!("{error}"),
        }
    }
}
