//! Creates a home, and manages its key and the bank that the key owns.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use folklore_api::Ticket;
use folklore_os::{file, private};
use folklore_protocol::{
    AuthorId, Keypair, MAX_BANK_NAME_BYTES,
    canonical::{Lines, normalise},
};
use folklore_store::{
    integrity::{Flaw, checksum},
    redact::{Classes, redact},
    storage::bank::BankInfo,
};

use super::{
    directory::{Home, IDENTITY},
    error::HomeError,
    manifest::{LAYOUT, MANIFEST, Manifest},
    serving::HomeLock,
};
use crate::settings::DEFAULT_BANK_NAME;

const NEXT_IDENTITY: &str = "identity.next";
const RESTORE_KEY: &str = "restore the key from a backup";

/// Refuses a name that looks like a secret. Peers use names verbatim, so it cannot be redacted.
pub fn refuse_secret(what: &'static str, name: &str) -> Result<(), HomeError> {
    match redact(name, Classes::CREDENTIAL).fired.first() {
        Some(fired) => Err(HomeError::SecretName { what, rule: fired.rule }),
        None => Ok(()),
    }
}

impl Home {
    /// Creates a home in `dir` that owns a bank named `bank`, or opens the existing one. The flag says whether the home
    /// is new. Its daemon downloads nothing unless a setting says so.
    pub fn create(dir: &Path, bank: &str) -> Result<(Self, bool), HomeError> {
        Self::create_from(dir, bank, Manifest::default())
    }

    /// Like [`Home::create`], with re-ranking on by default if the home is new.
    pub fn create_for_user(dir: &Path, bank: &str) -> Result<(Self, bool), HomeError> {
        Self::create_from(dir, bank, Manifest { rerank: true, ..Manifest::default() })
    }

    /// Creates a temporary home for a key that is kept elsewhere. An existing home keeps its own key.
    pub fn create_with_key(dir: &Path, key: &Keypair) -> Result<Self, HomeError> {
        let (home, is_new) = Self::create(dir, DEFAULT_BANK_NAME)?;
        if is_new {
            home.write_key(IDENTITY, key)?;
        }
        Ok(home)
    }

    fn create_from(dir: &Path, bank: &str, defaults: Manifest) -> Result<(Self, bool), HomeError> {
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
        let salt = HEXLOWER.encode(&salt);
        home.write_json(MANIFEST, &Manifest { version: LAYOUT, bank, salt, ..defaults })?;
        // Last, since this file is what makes the directory a home.
        home.write_key(IDENTITY, &Keypair::from_seed(&seed))?;
        Ok((home, true))
    }

    pub(super) fn is_made(&self) -> bool {
        self.dir.join(IDENTITY).exists()
    }

    /// The node's key.
    pub fn keypair(&self) -> Result<Keypair, HomeError> {
        self.read_key(IDENTITY)?.ok_or_else(|| self.without_key())
    }

    /// The node's id.
    pub fn node(&self) -> Result<AuthorId, HomeError> {
        Ok(self.keypair()?.author())
    }

    /// The bank that the home owns.
    pub fn bank(&self) -> Result<BankInfo, HomeError> {
        let manifest = self.manifest()?;
        let salt = HEXLOWER.decode(manifest.salt.as_bytes()).ok().and_then(|salt| salt.try_into().ok());
        let salt = salt.ok_or_else(|| self.damaged_manifest("its salt is not 32 hex digits"))?;
        let founder = match manifest.founder {
            Some(id) => id.parse().map_err(|_| self.damaged_manifest("its founder is not a node id"))?,
            None => self.node()?,
        };
        Ok(BankInfo::new(founder, salt, &manifest.bank))
    }

    /// Permission bits of the key file that let others read or change it; 0 when it is private.
    pub fn identity_exposure(&self) -> Result<u32, HomeError> {
        let path = self.dir.join(IDENTITY);
        Ok(private::exposure(&fs::metadata(&path).map_err(HomeError::io(&path))?))
    }

    /// The new key of an unfinished rotation.
    pub fn next_key(&self) -> Result<Option<Keypair>, HomeError> {
        self.read_key(NEXT_IDENTITY)
    }

    /// Saves a new key beside the current one.
    pub fn stage_key(&self, lock: &HomeLock, key: &Keypair) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        self.write_json(MANIFEST, &Manifest { founder: Some(self.bank()?.owner.to_string()), ..self.manifest()? })?;
        self.write_key(NEXT_IDENTITY, key)
    }

    /// Replaces the current key with the staged one.
    pub fn promote_key(&self, _lock: &HomeLock) -> Result<(), HomeError> {
        let renamed = file::rename(&self.dir.join(NEXT_IDENTITY), &self.dir.join(IDENTITY));
        renamed.and_then(|()| file::sync(&self.dir)).map_err(HomeError::io(&self.dir))
    }

    /// Installs an unrelated key and a new bank for it to own. `former_bank` keeps the previous one as a joined bank.
    /// Returns the file to which the previous key was moved. The home is valid after each step.
    pub fn replace_identity(
        &self,
        lock: &HomeLock,
        key: &Keypair,
        salt: [u8; 16],
        former_bank: Option<Ticket>,
    ) -> Result<PathBuf, HomeError> {
        let _one_at_a_time = lock.change();
        let saved = format!("identity.{}.key", self.node()?);
        self.write_key(&saved, &self.keypair()?)?;
        let mut manifest = Manifest { founder: Some(self.bank()?.owner.to_string()), ..self.manifest()? };
        self.write_json(MANIFEST, &manifest)?;
        // A rotation that was copied half-way is the original's to finish.
        self.remove(NEXT_IDENTITY)?;
        self.write_key(IDENTITY, key)?;
        if let Some(ticket) = former_bank {
            manifest.tickets.insert(0, ticket.to_string());
            manifest.bank = DEFAULT_BANK_NAME.into();
        }
        self.write_json(MANIFEST, &Manifest { founder: None, salt: HEXLOWER.encode(&salt), ..manifest })?;
        Ok(self.dir.join(saved))
    }

    pub(super) fn read_key(&self, name: &str) -> Result<Option<Keypair>, HomeError> {
        let Some(hex) = self.read(name)? else { return Ok(None) };
        if checksum::is_wrong(&hex) {
            return Err(self.damaged(name, Flaw::Checksum, RESTORE_KEY));
        }
        Self::parse_key(&hex).map(Some).ok_or_else(|| self.damaged(name, "not 64 hex digits", RESTORE_KEY))
    }

    /// The key with the seed in these 64 hex digits.
    pub fn parse_key(hex: &[u8]) -> Option<Keypair> {
        let seed = HEXLOWER_PERMISSIVE.decode(hex.trim_ascii()).ok()?;
        Some(Keypair::from_seed(&seed.try_into().ok()?))
    }

    fn write_key(&self, name: &str, key: &Keypair) -> Result<(), HomeError> {
        self.write(name, &checksum::append(HEXLOWER.encode(&key.seed()).into_bytes()))
    }
}
