//! A node's home: the directory with its key, settings, store and daemon state.
//!
//! ```text
//! identity.key   the secret seed, 64 hex digits, mode 0600; a directory with this file is a home
//! identity.next  the key that replaces it, while a rotation is in progress
//! home.json      the bank that the home owns, the tickets of those it joined, and the pinned default
//! lock           the write lock, held by the daemon or briefly by `init`
//! folklore.toml  the configuration, which overrides the JSON settings below (optional, user-edited)
//! network.json   network settings (optional, user-edited)
//! embedder.json  embedding service settings (optional, user-edited)
//! answering.json the active embedding service, without its key; used while migrating to another
//! induction.json induction model settings (optional, user-edited)
//! swarm.key      the pre-shared key of a private network, mode 0600 (optional, user-edited)
//! daemon.json    the running daemon's address, API token and build, mode 0600
//! daemon.log     the output of a daemon started in the background
//! restart.lock   held while an outdated daemon is replaced
//! door.token     the token alone, for programs that read it from a file (Prometheus), mode 0600
//! hooks.json     retention of hook runs (optional, user-edited)
//! hooks/         hook runs, queued events and approvals
//! store/         the database and indexes
//! ```

use std::{
    fs::{self, File},
    io::{self, Read},
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use folklore_os::{Replacement, dirs, file, lock, private};
use folklore_protocol::{
    bank::{BankId, MAX_BANK_NAME_BYTES},
    canonical::{Lines, normalise},
    identity::{AuthorId, Keypair},
};
use folklore_store::{
    bank::BankInfo,
    redact::{Allow, Classes, redact},
};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    api::{ApiError, ErrorCode, json, ticket::Ticket, version::Build},
    config::{
        Config, environment,
        settings::{NetworkSettings, ServeSettings},
    },
    embedding::{EmbedderOptions, EmbedderSettings},
    induction::{InductionOptions, Tuning},
};

/// Name of the bank that a fresh home owns.
pub const DEFAULT_BANK: &str = "home";
/// Store setting with the id of the default bank, unless one is pinned.
pub(crate) const DEFAULT_BANK_SETTING: &str = "default-bank";
/// Most banks that a home joins. Each ticket may be a few kilobytes, and `home.json` is read whole.
pub const MAX_TICKETS: usize = 64;
/// The version of the home's layout that this build reads and writes.
const LAYOUT: u32 = 1;
const SERVE: &str = "serve.json";
/// Longest file of the home that is read whole, bytes: all pending tickets at their limit fit.
const MAX_FILE_BYTES: u64 = 2 * 1024 * 1024;
/// `init` holds the lock for a few milliseconds; a daemon holds it until it ends.
const LOCK_TRIES: u32 = 10;
const LOCK_PAUSE: Duration = Duration::from_millis(20);

pub(crate) const IDENTITY: &str = "identity.key";
const NEXT_IDENTITY: &str = "identity.next";
const SETTINGS: &str = "home.json";
pub(crate) const LOCK: &str = "lock";
pub(crate) const DAEMON: &str = "daemon.json";
const TOKEN: &str = "door.token";
const NETWORK: &str = "network.json";
const EMBEDDER: &str = "embedder.json";
const ANSWERING: &str = "answering.json";
/// Values that redaction leaves alone, one a line.
const ALLOW: &str = "redact.allow";
const INDUCTION: &str = "induction.json";
pub(crate) const STORE: &str = "store";

/// Why something about a home did not work. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    /// No home was ever made there.
    #[error("there is no folklore home in {}: make one with 'folklore init --data {}'", .0.display(), .0.display())]
    NotMade(PathBuf),
    /// Neither `--data` nor the environment says where.
    #[error("cannot determine the home directory: specify one with --data DIR")]
    NoPlace,
    /// A file system error, or [`io::ErrorKind::Unsupported`] for a home written by a newer version.
    #[error("{}: {source}{}", .path.display(), remedy(.source))]
    Io {
        /// What was touched.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// A file of the home does not say what it should.
    #[error("{} is damaged ({reason}): {remedy}", .path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
        /// What to do.
        remedy: &'static str,
    },
    /// Records without the key that signed them. A new key would number its records as if they were not there.
    #[error("{} has records but {IDENTITY} is missing: restore the key from a backup, or move the directory away", .0.display())]
    KeyLost(PathBuf),
    /// Another process serves the home.
    #[error("{} is already being served{}: use that daemon, or stop it first", .dir.display(), served_by(.daemon))]
    Served {
        /// The home.
        dir: PathBuf,
        /// The daemon, when it has said where it is.
        daemon: Option<DaemonNotice>,
    },
    /// A bank's name breaks the limits.
    #[error("a bank name must be 1 to {MAX_BANK_NAME_BYTES} bytes of visible text")]
    BankName,
    /// A name would show a secret to everybody.
    #[error("the {what}'s name looks like a secret ({rule}), and names are visible to peers: choose another")]
    SecretName {
        /// What is to be called so.
        what: &'static str,
        /// The rule that says so.
        rule: &'static str,
    },
    /// Too many banks are joined.
    #[error("this home has reached the limit of {MAX_TICKETS} joined banks")]
    TooManyTickets,
}

/// Carried by [`HomeError::Io`], because a new variant would break exhaustive matches in other crates.
#[derive(Debug, thiserror::Error)]
#[error("a newer version wrote this home (layout {0}, this build reads layout {LAYOUT}): upgrade folklore to open it")]
struct UpgradeRequired(u32);

impl HomeError {
    fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { path, source }
    }
}

impl From<HomeError> for ApiError {
    fn from(error: HomeError) -> Self {
        let code = match error {
            HomeError::NotMade(_) => ErrorCode::Unavailable,
            HomeError::NoPlace | HomeError::BankName | HomeError::SecretName { .. } => ErrorCode::BadRequest,
            _ => ErrorCode::Failed,
        };
        Self::new(code, error.to_string())
    }
}

/// A name is an address, which others use as it is: one that looks like a secret is not changed but refused.
pub(crate) fn refuse_secret(what: &'static str, name: &str) -> Result<(), HomeError> {
    match redact(name, Classes::CREDENTIAL).fired.first() {
        Some(fired) => Err(HomeError::SecretName { what, rule: fired.rule }),
        None => Ok(()),
    }
}

/// What a user can do about an error of the file system.
fn remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            ": run this as the user who owns the home, give this user read and write access to it, or name another with --data"
        }
        io::ErrorKind::ReadOnlyFilesystem => ": mount it writable, or name another home with --data",
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ": free some space and try again; nothing is lost",
        _ => "",
    }
}

fn served_by(daemon: &Option<DaemonNotice>) -> String {
    daemon.as_ref().map_or_else(String::new, |d| format!(" by pid {} at http://{}", d.pid, d.http))
}

/// Where the running daemon answers. Holds the token: never log it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaemonNotice {
    /// Process id.
    pub pid: u32,
    /// Address of the HTTP door.
    pub http: SocketAddr,
    /// What opens it.
    pub token: String,
}

impl std::fmt::Debug for DaemonNotice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DaemonNotice").field("pid", &self.pid).field("http", &self.http).finish_non_exhaustive()
    }
}

/// The contents of `daemon.json`.
#[derive(Serialize, Deserialize)]
pub(crate) struct DaemonFile {
    #[serde(flatten)]
    pub notice: DaemonNotice,
    #[serde(flatten)]
    pub build: Build,
    /// See [`environment::missing_variables`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_variables: Vec<String>,
    /// `DEVICE:INODE` of the home that the daemon serves. Older daemons do not write it.
    directory: Option<String>,
}

/// What `home.json` says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Settings {
    /// Layout of the home; this build makes and reads 1.
    version: u32,
    /// Name of the bank that the home owns.
    bank: String,
    /// What keeps that bank's id from being guessed, 32 hex digits.
    salt: String,
    /// Whether a daemon ever had the store open.
    #[serde(default)]
    served: bool,
    /// Tickets of the banks that are joined, or are to be when the daemon runs.
    #[serde(default)]
    tickets: Vec<String>,
    /// Id of the bank that `bank use` pinned. Kept here so that losing the store cannot redirect writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pinned: Option<String>,
    /// The node's first key, once it has been rotated. It is part of the id of the bank that the home owns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    founder: Option<String>,
}

/// The part of [`Settings`] that every layout has.
#[derive(Deserialize)]
struct Layout {
    version: u32,
}

/// A home that was made. Cheap to clone; holds no lock and no key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    dir: PathBuf,
    config: Arc<Config>,
    /// Overrides the provider in `embedder.json`.
    local_embedder: bool,
}

/// Held by the one process that may write to the home. The system lets go of it when the process dies.
#[derive(Debug)]
pub struct HomeLock {
    _file: File,
    /// Threads of the holder change the home one at a time.
    changing: Mutex<()>,
}

// Keeps the public API unwind safe: parking_lot's mutex lacks this marker.
impl std::panic::RefUnwindSafe for HomeLock {}

impl HomeLock {
    fn change(&self) -> MutexGuard<'_, ()> {
        // What a panicking writer leaves is the old file or the new one.
        self.changing.lock()
    }
}

impl Home {
    /// Where a home is when nobody says: `$XDG_DATA_HOME/folklore`, else `~/.local/share/folklore`, or
    /// `%LOCALAPPDATA%\folklore` on Windows.
    pub fn default_dir() -> Result<PathBuf, HomeError> {
        dirs::data().map(|share| share.join("folklore")).ok_or(HomeError::NoPlace)
    }

    /// Makes a home in `dir` with a fresh key, or opens the one that is there. The second value says whether it is new;
    /// `bank` names the bank that a new home owns.
    pub fn create(dir: &Path, bank: &str) -> Result<(Self, bool), HomeError> {
        let bank = normalise(bank, Lines::One);
        if bank.is_empty() || bank.len() > MAX_BANK_NAME_BYTES {
            return Err(HomeError::BankName);
        }
        refuse_secret("bank", &bank)?;
        let home = Self::at(dir);
        if home.is_made() {
            return Ok((home, false));
        }
        private::create_dir(dir).map_err(HomeError::io(dir))?;
        let _lock = home.lock()?;
        if home.is_made() {
            return Ok((home, false));
        }
        if home.store_dir().exists() {
            return Err(HomeError::KeyLost(dir.to_owned()));
        }
        let (mut seed, mut salt) = ([0u8; 32], [0u8; 16]);
        getrandom::fill(&mut seed)
            .and_then(|()| getrandom::fill(&mut salt))
            .map_err(|error| HomeError::Io { path: dir.join(IDENTITY), source: io::Error::other(error) })?;
        let salt = data_encoding::HEXLOWER.encode(&salt);
        home.write_settings(&Settings {
            version: LAYOUT,
            bank,
            salt,
            served: false,
            tickets: Vec::new(),
            pinned: None,
            founder: None,
        })?;
        // Last, since this file is what makes the directory a home.
        home.write(IDENTITY, format!("{}\n", data_encoding::HEXLOWER.encode(&seed)).as_bytes())?;
        Ok((home, true))
    }

    /// Refers to `dir`, which need not hold a home yet.
    pub(crate) fn at(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), config: Arc::default(), local_embedder: false }
    }

    /// Opens the home in `dir`.
    pub fn open(dir: &Path) -> Result<Self, HomeError> {
        let home = Self::at(dir);
        match fs::metadata(home.dir.join(IDENTITY)) {
            Ok(_) => Ok(home),
            // There may be one, and nobody should make another over it.
            Err(source) if source.kind() == io::ErrorKind::PermissionDenied => {
                Err(HomeError::Io { path: dir.to_owned(), source })
            }
            Err(_) => Err(home.without_key()),
        }
    }

    /// Why a directory without a key is no home: nobody made one there, or its key was lost.
    fn without_key(&self) -> HomeError {
        let dir = self.dir.clone();
        if self.store_dir().exists() { HomeError::KeyLost(dir) } else { HomeError::NotMade(dir) }
    }

    /// The directory, as it was named.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Where the store is; it exists once a daemon has run.
    pub fn store_dir(&self) -> PathBuf {
        self.dir.join(STORE)
    }

    pub(crate) fn vectors_dir(&self) -> PathBuf {
        self.store_dir().join("vectors")
    }

    /// The node's key.
    pub fn keypair(&self) -> Result<Keypair, HomeError> {
        self.read_key(IDENTITY)?.ok_or_else(|| self.without_key())
    }

    /// The new key of an unfinished rotation.
    pub(crate) fn next_key(&self) -> Result<Option<Keypair>, HomeError> {
        self.read_key(NEXT_IDENTITY)
    }

    /// Saves a new key beside the current one.
    pub(crate) fn stage_key(&self, lock: &HomeLock, key: &Keypair) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        self.write_settings(&Settings { founder: Some(self.bank()?.owner.to_string()), ..self.settings()? })?;
        self.write_key(NEXT_IDENTITY, key)
    }

    /// Installs an unrelated key and a new bank for it to own. `former_bank` keeps the previous one as a joined bank.
    /// Returns the file to which the previous key was moved. The home is valid after each step.
    pub(crate) fn replace_identity(
        &self,
        lock: &HomeLock,
        key: &Keypair,
        salt: [u8; 16],
        former_bank: Option<Ticket>,
    ) -> Result<PathBuf, HomeError> {
        let _one_at_a_time = lock.change();
        let saved = format!("identity.{}.key", self.node()?);
        self.write_key(&saved, &self.keypair()?)?;
        let mut settings = Settings { founder: Some(self.bank()?.owner.to_string()), ..self.settings()? };
        self.write_settings(&settings)?;
        // A rotation that was copied half-way is the original's to finish.
        self.remove(NEXT_IDENTITY)?;
        self.write_key(IDENTITY, key)?;
        if let Some(ticket) = former_bank {
            settings.tickets.insert(0, ticket.to_string());
            settings.bank = DEFAULT_BANK.into();
        }
        self.write_settings(&Settings { founder: None, salt: data_encoding::HEXLOWER.encode(&salt), ..settings })?;
        Ok(self.dir.join(saved))
    }

    fn write_key(&self, name: &str, key: &Keypair) -> Result<(), HomeError> {
        self.write(name, format!("{}\n", data_encoding::HEXLOWER.encode(&key.seed())).as_bytes())
    }

    /// Replaces the current key with the staged one.
    pub(crate) fn promote_key(&self, _lock: &HomeLock) -> Result<(), HomeError> {
        let renamed = file::rename(&self.dir.join(NEXT_IDENTITY), &self.dir.join(IDENTITY));
        renamed.and_then(|()| file::sync(&self.dir)).map_err(HomeError::io(&self.dir))
    }

    fn read_key(&self, name: &str) -> Result<Option<Keypair>, HomeError> {
        let damaged = |reason: &str| HomeError::Damaged {
            path: self.dir.join(name),
            reason: reason.to_owned(),
            remedy: "restore the key from a backup",
        };
        let Some(bytes) = self.read(name)? else { return Ok(None) };
        let hex = bytes.trim_ascii();
        let seed: [u8; 32] = data_encoding::HEXLOWER_PERMISSIVE
            .decode(hex)
            .ok()
            .and_then(|seed| seed.try_into().ok())
            .ok_or_else(|| damaged("not 64 hex digits"))?;
        Ok(Some(Keypair::from_seed(&seed)))
    }

    /// The node's id.
    pub fn node(&self) -> Result<AuthorId, HomeError> {
        Ok(self.keypair()?.author())
    }

    /// The bank that the home owns.
    pub fn bank(&self) -> Result<BankInfo, HomeError> {
        let settings = self.settings()?;
        let salt = data_encoding::HEXLOWER.decode(settings.salt.as_bytes()).ok().and_then(|salt| salt.try_into().ok());
        let damaged = |reason: &str| HomeError::Damaged {
            path: self.dir.join(SETTINGS),
            reason: reason.to_owned(),
            remedy: "put it back from a copy",
        };
        let salt = salt.ok_or_else(|| damaged("its salt is not 32 hex digits"))?;
        let founder = match settings.founder {
            Some(id) => id.parse().map_err(|_| damaged("its founder is not a node id"))?,
            None => self.node()?,
        };
        Ok(BankInfo::new(founder, salt, &settings.bank))
    }

    /// Tickets of the banks that the home joined or is to join, in order. They are kept, so that a bank that is lost with
    /// the whole store is joined again.
    pub fn tickets(&self) -> Result<Vec<Ticket>, HomeError> {
        let parse = |text: &String| {
            text.parse().map_err(|error: crate::api::ticket::TicketError| HomeError::Damaged {
                path: self.dir.join(SETTINGS),
                reason: error.to_string(),
                remedy: "remove the ticket from it and join again",
            })
        };
        self.settings()?.tickets.iter().map(parse).collect()
    }

    /// Leaves a ticket for the daemon, which joins its bank when it starts. Not for a home that is being served: its daemon
    /// would not look.
    pub fn add_ticket(&self, ticket: &Ticket) -> Result<(), HomeError> {
        self.keep_ticket(&self.lock()?, ticket)
    }

    /// Keeps the ticket of a bank that is joined. A newer ticket for the same bank takes the place of the older one.
    pub fn keep_ticket(&self, lock: &HomeLock, ticket: &Ticket) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let mut settings = self.settings()?;
        let text = ticket.to_string();
        if settings.tickets.contains(&text) {
            return Ok(());
        }
        // One that does not read is left for `tickets` to complain of.
        settings.tickets.retain(|old| old.parse::<Ticket>().map_or(true, |old| old.bank() != ticket.bank()));
        if settings.tickets.len() >= MAX_TICKETS {
            return Err(HomeError::TooManyTickets);
        }
        settings.tickets.push(text);
        self.write_settings(&settings)
    }

    /// Replaces each saved ticket with the result of `edit`, or removes it.
    pub(crate) fn edit_tickets(
        &self,
        lock: &HomeLock,
        edit: impl Fn(Ticket) -> Option<Ticket>,
    ) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let tickets = self.tickets()?.into_iter().filter_map(edit).map(|ticket| ticket.to_string()).collect();
        self.write_settings(&Settings { tickets, ..self.settings()? })
    }

    /// The default bank, if the user pinned one.
    pub(crate) fn pinned_bank(&self) -> Result<Option<BankId>, HomeError> {
        self.settings()?.pinned.map(|id| id.parse::<BankId>()).transpose().map_err(|error| HomeError::Damaged {
            path: self.dir.join(SETTINGS),
            reason: error.to_string(),
            remedy: "run 'folklore bank use NAME'",
        })
    }

    pub(crate) fn pin_bank(&self, lock: &HomeLock, bank: BankId) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        self.write_settings(&Settings { pinned: Some(bank.to_string()), ..self.settings()? })
    }

    /// Whether a daemon ever had the home's store open: if so and the store is empty, it was lost.
    pub fn was_served(&self) -> Result<bool, HomeError> {
        Ok(self.settings()?.served)
    }

    /// Notes that a daemon has the home's store open.
    pub fn mark_served(&self, lock: &HomeLock) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let mut settings = self.settings()?;
        if settings.served {
            return Ok(());
        }
        settings.served = true;
        self.write_settings(&settings)
    }

    /// Takes the home for this process; fails with [`HomeError::Served`] while another has it.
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

    /// What the last daemon said about itself, if it did not take it back. It may be dead: only asking it tells.
    pub fn daemon(&self) -> Result<Option<DaemonNotice>, HomeError> {
        Ok(self.daemon_file()?.map(|file| file.notice))
    }

    pub(crate) fn daemon_file(&self) -> Result<Option<DaemonFile>, HomeError> {
        let Some(bytes) = self.read(DAEMON)? else { return Ok(None) };
        let file: DaemonFile = self.parse(DAEMON, &bytes, "remove it and start the daemon again")?;
        let DaemonFile { notice, directory, .. } = &file;
        // A copy of a live home contains the address and token of the original's daemon.
        if let Some(served) = directory
            && *served != self.directory_id()?
        {
            return Ok(None);
        }
        if !notice.http.ip().is_loopback() {
            // The token must not be sent to another machine, whoever wrote this.
            return Err(HomeError::Damaged {
                path: self.dir.join(DAEMON),
                reason: format!("{} is not a loopback address", notice.http),
                remedy: "remove it and start the daemon again",
            });
        }
        Ok(Some(file))
    }

    /// Says where this process, which holds the lock, answers. To be called when it does.
    pub fn write_daemon(&self, _lock: &HomeLock, notice: &DaemonNotice) -> Result<(), HomeError> {
        self.write(TOKEN, notice.token.as_bytes())?;
        let uses_service = self.induction_options().is_ok_and(|model| model != InductionOptions::default())
            || self.embedder_settings().is_ok_and(|embedder| embedder != EmbedderSettings::default());
        let file = DaemonFile {
            notice: notice.clone(),
            build: Build::current(),
            missing_variables: environment::missing_variables(uses_service),
            directory: Some(self.directory_id()?),
        };
        self.write_json(DAEMON, &file)
    }

    /// Differs for a copy of the directory, but not for another path to it.
    fn directory_id(&self) -> Result<String, HomeError> {
        let dir = file::Identity::of(&self.dir).map_err(HomeError::io(&self.dir))?;
        Ok(format!("{}:{}", dir.device, dir.inode))
    }

    /// How the node is to connect, where a person wrote it down.
    pub fn network_settings(&self) -> Result<NetworkSettings, HomeError> {
        let Some(bytes) = self.read(NETWORK)? else { return Ok(NetworkSettings::default()) };
        NetworkSettings::parse(&bytes).map_err(|reason| HomeError::Damaged {
            path: self.dir.join(NETWORK),
            reason,
            remedy: "correct the file or remove it",
        })
    }

    /// The service that `embedder.json` names. Empty without that file, or if it names a local model.
    pub fn embedder_options(&self) -> Result<EmbedderOptions, HomeError> {
        match self.read_embedder(EMBEDDER)? {
            EmbedderSettings::Service(options) => Ok(options),
            EmbedderSettings::Local(_) => Ok(EmbedderOptions::default()),
        }
    }

    /// The embedding service that answered last, of which there are vectors; none: the built-in embedder did.
    pub fn answering_embedder(&self) -> Result<EmbedderOptions, HomeError> {
        let Some(bytes) = self.read(ANSWERING)? else { return Ok(EmbedderOptions::default()) };
        self.parse(ANSWERING, &bytes, "remove it")
    }

    /// Notes which embedding service answers.
    pub fn mark_answering(&self, lock: &HomeLock, options: &EmbedderOptions) -> Result<(), HomeError> {
        self.set_active_embedder(lock, &EmbedderSettings::Service(options.clone()))
    }

    /// Applies `--embedder local`, which [`EmbedderOptions`] cannot express.
    pub(crate) fn with_local_embedder(self, local_embedder: bool) -> Self {
        Self { local_embedder, ..self }
    }

    /// The configured service or local model.
    pub(crate) fn embedder_settings(&self) -> Result<EmbedderSettings, HomeError> {
        let settings = self.read_embedder(EMBEDDER)?;
        Ok(if self.local_embedder { settings.into_local() } else { settings })
    }

    /// The service or local model that last served queries.
    pub(crate) fn active_embedder(&self) -> Result<EmbedderSettings, HomeError> {
        self.read_embedder(ANSWERING)
    }

    pub(crate) fn set_active_embedder(&self, _lock: &HomeLock, settings: &EmbedderSettings) -> Result<(), HomeError> {
        if self.active_embedder().is_ok_and(|active| active == *settings) {
            return Ok(());
        }
        self.write_json(ANSWERING, &settings.to_json())
    }

    fn read_embedder(&self, name: &str) -> Result<EmbedderSettings, HomeError> {
        let Some(bytes) = self.read(name)? else { return Ok(EmbedderSettings::default()) };
        EmbedderSettings::parse(&bytes, &self.dir).map_err(|reason| HomeError::Damaged {
            path: self.dir.join(name),
            reason,
            remedy: "correct the file or remove it",
        })
    }

    /// What `redact.allow` says; without that file, `None`.
    pub fn allow_list(&self) -> Result<Option<Allow>, HomeError> {
        let Some(bytes) = self.read(ALLOW)? else { return Ok(None) };
        let damaged = |reason: String| HomeError::Damaged {
            path: self.dir.join(ALLOW),
            reason,
            remedy: "correct the file or remove it",
        };
        let text = String::from_utf8(bytes).map_err(|_| damaged("it is not UTF-8 text".into()))?;
        Allow::parse(&text).map(Some).map_err(|error| damaged(error.to_string()))
    }

    /// What `induction.json` says; without that file, nothing.
    pub fn induction_options(&self) -> Result<InductionOptions, HomeError> {
        let Some(bytes) = self.read(INDUCTION)? else { return Ok(InductionOptions::default()) };
        InductionOptions::parse(&bytes).map_err(|reason| HomeError::Damaged {
            path: self.dir.join(INDUCTION),
            reason,
            remedy: "correct the file or remove it",
        })
    }

    /// The remaining keys of `induction.json`, which [`Home::induction_options`] validates.
    pub(crate) fn induction_tuning(&self) -> Result<Tuning, HomeError> {
        Ok(self.read_json(INDUCTION, "correct the file or remove it")?.unwrap_or_default())
    }

    /// Makes the settings methods return the values of `config`, instead of the JSON files alone.
    pub(crate) fn with_config(self, config: Config) -> Self {
        Self { config: Arc::new(config), ..self }
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    /// The settings of the remote listener. Paths in the file are relative to the home.
    pub(crate) fn serve_settings(&self) -> Result<ServeSettings, HomeError> {
        let mut settings: ServeSettings = self.read_json(SERVE, "correct the file or remove it")?.unwrap_or_default();
        settings.paths().for_each(|path| *path = self.dir.join(&*path));
        Ok(settings)
    }

    /// Takes the notice back, at a clean stop.
    pub fn remove_daemon(&self, _lock: &HomeLock) -> Result<(), HomeError> {
        [DAEMON, TOKEN].into_iter().try_for_each(|name| self.remove(name))
    }

    fn remove(&self, name: &str) -> Result<(), HomeError> {
        let path = self.dir.join(name);
        match fs::remove_file(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => Err(HomeError::Io { path, source }),
            _ => Ok(()),
        }
    }

    /// Permission bits of the key file that let others read or change it; 0 when it is private.
    pub fn identity_exposure(&self) -> Result<u32, HomeError> {
        let path = self.dir.join(IDENTITY);
        Ok(private::exposure(&fs::metadata(&path).map_err(HomeError::io(&path))?))
    }

    fn is_made(&self) -> bool {
        self.dir.join(IDENTITY).exists()
    }

    fn settings(&self) -> Result<Settings, HomeError> {
        let damaged = |reason: String| HomeError::Damaged {
            path: self.dir.join(SETTINGS),
            reason,
            remedy: "put it back from a copy",
        };
        let bytes = self.read(SETTINGS)?.ok_or_else(|| damaged("the file is missing".into()))?;
        // The layout first: another one may have other fields.
        let Layout { version } = self.parse(SETTINGS, &bytes, "put it back from a copy")?;
        if version > LAYOUT {
            let source = io::Error::new(io::ErrorKind::Unsupported, UpgradeRequired(version));
            return Err(HomeError::Io { path: self.dir.clone(), source });
        }
        if version != LAYOUT {
            return Err(damaged(format!("layout {version}, this build reads layout {LAYOUT}")));
        }
        self.parse(SETTINGS, &bytes, "put it back from a copy")
    }

    fn write_settings(&self, settings: &Settings) -> Result<(), HomeError> {
        self.write_json(SETTINGS, settings)
    }

    fn parse<T: DeserializeOwned>(&self, name: &str, bytes: &[u8], remedy: &'static str) -> Result<T, HomeError> {
        json::read(bytes).map_err(|error| HomeError::Damaged {
            path: self.dir.join(name),
            reason: error.to_string(),
            remedy,
        })
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, HomeError> {
        if let Some(merged) = self.config.merged_file(name) {
            return Ok(Some(merged));
        }
        let path = self.dir.join(name);
        let file = match File::open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(HomeError::Io { path, source }),
        };
        let mut bytes = Vec::new();
        file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).map_err(HomeError::io(&path))?;
        Ok(Some(bytes))
    }

    /// Returns `None` if the file does not exist.
    pub(crate) fn read_json<T: DeserializeOwned>(
        &self,
        name: &str,
        remedy: &'static str,
    ) -> Result<Option<T>, HomeError> {
        self.read(name)?.map(|bytes| self.parse(name, &bytes, remedy)).transpose()
    }

    pub(crate) fn write_json<T: Serialize>(&self, name: &str, value: &T) -> Result<(), HomeError> {
        let text = serde_json::to_string_pretty(value)
            .map_err(|error| HomeError::Io { path: self.dir.join(name), source: io::Error::other(error) })?;
        self.write(name, format!("{text}\n").as_bytes())
    }

    /// Writes a private file so that after a power cut the old or the new one is there, never half of one.
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), HomeError> {
        let path = self.dir.join(name);
        // Only the holder of the lock writes.
        let staged = Replacement::via(&self.dir.join(format!("{name}.new")), &path);
        staged.and_then(|staged| staged.with(bytes)?.commit()).map(drop).map_err(HomeError::io(&path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fresh() -> (tempfile::TempDir, Home) {
        let dir = tempfile::tempdir().unwrap();
        let (home, new) = Home::create(&dir.path().join("a/home"), DEFAULT_BANK).unwrap();
        assert!(new);
        (dir, home)
    }

    fn ticket() -> Ticket {
        let owner = Keypair::from_seed(&[9; 32]).author();
        Ticket::new(owner, [3; 16], "team", vec!["/ip4/127.0.0.1/tcp/4001".parse().unwrap()]).unwrap()
    }

    #[test]
    fn making_a_home_twice_keeps_its_key_and_bank() {
        let (_dir, home) = fresh();
        let node = home.node().unwrap();
        let (again, new) = Home::create(home.dir(), "other").unwrap();
        assert!(!new);
        assert_eq!(again.node().unwrap(), node);
        let bank = again.bank().unwrap();
        assert_eq!((bank.owner, bank.name.as_str()), (node, "home"));
        assert_eq!(bank, home.bank().unwrap());
        assert_ne!(bank.id, folklore_protocol::BankId::new(&node, &[0; 16], "home"), "nobody can guess it");
    }

    #[test]
    #[cfg(unix)]
    fn secrets_are_private_to_the_user() {
        use std::os::unix::fs::PermissionsExt;
        let (_dir, home) = fresh();
        let lock = home.lock().unwrap();
        let notice = DaemonNotice { pid: 1, http: "127.0.0.1:9".parse().unwrap(), token: "secret-token".into() };
        home.write_daemon(&lock, &notice).unwrap();
        for name in [IDENTITY, DAEMON, SETTINGS] {
            assert_eq!(fs::metadata(home.dir().join(name)).unwrap().permissions().mode() & 0o777, 0o600, "{name}");
        }
        assert_eq!(fs::metadata(home.dir()).unwrap().permissions().mode() & 0o777, 0o700);
        assert_eq!(home.identity_exposure().unwrap(), 0);
        assert!(!format!("{notice:?}").contains("secret-token"));
    }

    #[test]
    fn a_home_that_was_never_made_says_how_to_make_it() {
        let dir = tempfile::tempdir().unwrap();
        let error = Home::open(dir.path()).unwrap_err().to_string();
        assert!(error.contains(&format!("folklore init --data {}", dir.path().display())), "{error}");
    }

    #[test]
    fn a_second_process_is_told_who_serves_the_home() {
        let (_dir, home) = fresh();
        let lock = home.lock().unwrap();
        assert!(matches!(home.lock(), Err(HomeError::Served { daemon: None, .. })));
        let notice = DaemonNotice { pid: 77, http: "127.0.0.1:4242".parse().unwrap(), token: "t".into() };
        home.write_daemon(&lock, &notice).unwrap();
        let error = home.lock().unwrap_err().to_string();
        assert!(error.contains("pid 77") && error.contains("http://127.0.0.1:4242"), "{error}");
        drop(lock);
        home.remove_daemon(&home.lock().unwrap()).unwrap();
        assert_eq!(home.daemon().unwrap(), None);
    }

    #[test]
    fn tickets_wait_for_the_daemon_and_are_kept_one_a_bank() {
        let (_dir, home) = fresh();
        home.add_ticket(&ticket()).unwrap();
        home.add_ticket(&ticket()).unwrap();
        assert_eq!(home.tickets().unwrap(), [ticket()]);
        let lock = home.lock().unwrap();
        assert!(matches!(home.add_ticket(&ticket()), Err(HomeError::Served { .. })));
        let moved = vec!["/ip4/127.0.0.1/tcp/4002".parse().unwrap()];
        let newer = Ticket::new(ticket().owner(), [3; 16], "team", moved).unwrap();
        home.keep_ticket(&lock, &newer).unwrap();
        assert_eq!(home.tickets().unwrap(), [newer], "the same bank at a newer address");
    }

    #[test]
    fn a_home_remembers_that_it_was_served() {
        let (_dir, home) = fresh();
        assert!(!home.was_served().unwrap());
        let lock = home.lock().unwrap();
        home.mark_served(&lock).unwrap();
        home.mark_served(&lock).unwrap();
        assert!(Home::open(home.dir()).unwrap().was_served().unwrap());
    }

    #[test]
    fn records_without_their_key_are_not_given_a_new_one() {
        let (_dir, home) = fresh();
        fs::create_dir(home.store_dir()).unwrap();
        fs::remove_file(home.dir().join(IDENTITY)).unwrap();
        assert!(matches!(Home::create(home.dir(), "home"), Err(HomeError::KeyLost(_))));
        assert!(matches!(Home::open(home.dir()), Err(HomeError::KeyLost(_))));
        assert!(matches!(home.keypair(), Err(HomeError::KeyLost(_))));
    }

    #[test]
    fn damaged_files_are_named_with_what_to_do() {
        let (_dir, home) = fresh();
        fs::write(home.dir().join(DAEMON), "{").unwrap();
        assert!(home.daemon().unwrap_err().to_string().contains("daemon.json is damaged"));
        fs::write(home.dir().join(DAEMON), r#"{"pid":1,"http":"192.0.2.1:80","token":"t"}"#).unwrap();
        assert!(home.daemon().unwrap_err().to_string().contains("not a loopback address"));
        fs::write(home.dir().join(SETTINGS), r#"{"version":2,"bank":"x"}"#).unwrap();
        assert!(home.bank().unwrap_err().to_string().contains("layout 2"));
        fs::write(home.dir().join(IDENTITY), "zz").unwrap();
        assert!(home.keypair().unwrap_err().to_string().contains("identity.key is damaged"));
    }

    #[test]
    fn a_bank_name_keeps_its_limits() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["", " ", "\u{200b}", &"x".repeat(65)] {
            assert!(matches!(Home::create(dir.path(), name), Err(HomeError::BankName)));
        }
    }
}
