//! Enables presence in each bank, and keeps the members across restarts, so that a restart hides no split.

use std::{collections::BTreeMap, fs, path::PathBuf, sync::Arc, time::Duration};

use folklore_config::private_files;
use folklore_protocol::{Availability, BankId, Contact, Event, Keypair, Profile, Time};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{BankPresence, Command, Engine, EngineHandle, Stopped};
use crate::{threads::ThreadStore, visibility::short_bank_id};

/// Unchanged members are saved this often while any is connected, which bounds the error of a last contact after a crash.
const REFRESH_MS: u64 = 600_000;
/// How long a stopping node still relays the announcements of members that stop with it.
const LINGER: Duration = Duration::from_millis(150);

/// How this node presents itself, and what it keeps in its home.
pub struct Identity {
    pub key: Keypair,
    /// For private banks.
    pub profile: Profile,
    /// Holds one file of members per bank.
    pub members_dir: PathBuf,
    pub threads: Arc<ThreadStore>,
}

/// The state of one bank's file.
pub(super) struct MembersFile {
    path: PathBuf,
    revision: Option<u64>,
    saved_at: Time,
    /// The number of writes submitted.
    submitted: u64,
    /// The number of the latest write that ran.
    written: Arc<Mutex<u64>>,
}

pub(super) type MembersFiles = BTreeMap<BankId, MembersFile>;

impl MembersFile {
    /// A blocking task that replaces the file, or removes it for `None`, unless a later task ran first.
    fn write(&mut self, bytes: Option<Vec<u8>>) -> impl FnOnce() + Send + use<> {
        self.submitted += 1;
        let number = self.submitted;
        let path = self.path.clone();
        let written = Arc::clone(&self.written);
        move || {
            let mut written = written.lock();
            if *written > number {
                return;
            }
            *written = number;
            let result = match bytes {
                Some(bytes) => private_files::replace(&path, &bytes),
                None => private_files::remove(&path).map(drop),
            };
            if let Err(error) = result {
                tracing::warn!(%error, "cannot save a bank's members; after a restart, neighbours supply them");
            }
        }
    }
}

impl EngineHandle {
    pub async fn presence(&self, bank: BankId) -> Result<BankPresence, Stopped> {
        self.request(|reply| Command::Presence(bank, reply)).await
    }

    /// Tells all members that this node is stopping, so that none of them misses it.
    pub async fn announce_stop(&self) {
        if let Ok(true) = self.request(Command::AnnounceStop).await {
            tokio::time::sleep(LINGER).await;
        }
        // An engine that has stopped has nothing to save.
        let _ = self.request(Command::SaveMembers).await;
    }
}

impl Engine {
    pub(super) fn enable_presence(&mut self, bank: BankId) {
        let Some(identity) = &self.identity else { return };
        if self.node.presence_revision(&bank).is_some() {
            return;
        }
        self.node.enable_presence(bank, identity.key.clone(), self.profile_in(&bank));
        let path = identity.members_dir.join(short_bank_id(&bank));
        let now = self.clock.now();
        if let Ok(bytes) = fs::read(&path)
            && let Err(error) = self.node.restore_presence(&bank, &bytes, now)
        {
            tracing::warn!(%error, path = %path.display(), "discarding an unreadable list of members");
        }
        let revision = self.node.presence_revision(&bank);
        let file = MembersFile { path, revision, saved_at: now, submitted: 0, written: Arc::default() };
        self.members_files.entry(bank).or_insert(file);
    }

    /// A public bank learns neither the name nor the version.
    fn profile_in(&self, bank: &BankId) -> Profile {
        let is_private = self.store.banks().iter().any(|info| info.id == *bank && !info.is_public());
        match &self.identity {
            Some(identity) if is_private => identity.profile.clone(),
            _ => Profile::default().with_availability(Availability::Intermittent),
        }
    }

    pub(super) fn presence(&mut self, bank: &BankId) -> BankPresence {
        // Brings the state machine's time up to date.
        self.handle(Event::Tick);
        BankPresence {
            members: self.node.members(bank),
            own_profile: self.profile_in(bank),
            has_clone: self.node.has_clone(),
        }
    }

    /// Replies whether any peer is connected.
    pub(super) fn announce_stop(&mut self, reply: oneshot::Sender<bool>) {
        self.node.announce_stop(self.clock.now());
        self.execute_effects();
        // The caller may have been cancelled.
        let _ = reply.send(!self.node.peers().connected().is_empty());
    }

    /// Saves the members that changed, or all if a caller is waiting. Removes those of closed banks.
    pub(super) fn save_members(&mut self, waiting: Option<oneshot::Sender<()>>) {
        self.handle(Event::Tick);
        let now = self.clock.now();
        let mut writes = Vec::new();
        for (bank, file) in &mut self.members_files {
            let revision = self.node.presence_revision(bank);
            let must_save = waiting.is_some() || revision != file.revision;
            if !must_save && now - file.saved_at < REFRESH_MS {
                continue;
            }
            let members = self.node.members(bank);
            if must_save || members.iter().any(|member| member.contact == Contact::Direct) {
                writes.push(file.write((!members.is_empty()).then(|| self.node.save_presence(bank))));
            }
            file.revision = revision;
            file.saved_at = now;
        }
        if writes.is_empty() && waiting.is_none() {
            return;
        }
        self.spawn_blocking(None, move |_, _| {
            writes.into_iter().for_each(|write| write());
            if let Some(waiting) = waiting {
                // The caller may have been cancelled.
                let _ = waiting.send(());
            }
            Vec::new()
        });
    }
}
