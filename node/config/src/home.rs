//! A node's home: the directory with its key, settings, store and daemon state.
//!
//! `home/files.rs` lists its files.

mod configured;
pub(crate) mod damage;
pub(crate) mod directory;
pub(crate) mod error;
pub mod files;
pub(crate) mod identity;
mod log_lengths;
pub mod mailboxes;
pub(crate) mod manifest;
pub(crate) mod notice;
pub(crate) mod repair;
pub(crate) mod serving;
pub(crate) mod tokens;

pub(crate) use self::{directory::Home, error::HomeError};

/// Name of the bank that a fresh home owns.
pub const DEFAULT_BANK: &str = super::settings::DEFAULT_BANK_NAME;
/// The default file with a private network's key.
pub const SWARM_KEY: &str = "swarm.key";
/// Store setting with the id of the default bank, unless one is pinned.
pub const DEFAULT_BANK_SETTING: &str = "default-bank";

#[cfg(test)]
mod tests {
    use std::fs;

    use folklore_api::Ticket;
    use folklore_embedding::EmbedderSettings;
    use folklore_protocol::Keypair;

    use super::{manifest::MANIFEST, serving::DAEMON, *};
    use crate::{DaemonNotice, IDENTITY};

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
        for name in [IDENTITY, DAEMON, MANIFEST] {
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
    fn a_home_that_appears_after_the_search_for_its_key_has_not_lost_it() {
        let (_dir, home) = fresh();
        fs::create_dir(home.store_dir()).unwrap();
        assert!(matches!(home.without_key(), HomeError::NotMade(_)));
    }

    #[test]
    fn damaged_files_are_named_with_what_to_do() {
        let (_dir, home) = fresh();
        fs::write(home.dir().join(DAEMON), "{").unwrap();
        assert!(home.daemon().unwrap_err().to_string().contains("daemon.json is damaged"));
        fs::write(home.dir().join(DAEMON), r#"{"pid":1,"http":"192.0.2.1:80","token":"t"}"#).unwrap();
        assert!(home.daemon().unwrap_err().to_string().contains("not a loopback address"));
        fs::write(home.dir().join(MANIFEST), r#"{"version":3,"bank":"x"}"#).unwrap();
        assert!(home.bank().unwrap_err().to_string().contains("layout 3"));
        fs::write(home.dir().join(IDENTITY), "zz").unwrap();
        assert!(home.keypair().unwrap_err().to_string().contains("identity.key is damaged"));
    }

    #[test]
    fn recording_the_active_embedder_mends_its_damaged_file() {
        let (_dir, home) = fresh();
        let lock = home.lock().unwrap();
        let options = serde_json::from_str(r#"{"provider": "openai", "model": "small"}"#).unwrap();
        let settings = EmbedderSettings::Service(options);
        home.set_active_embedder(&lock, &settings).unwrap();
        let path = home.dir().join("answering.json");
        fs::write(&path, fs::read_to_string(&path).unwrap().replace("small", "smell")).unwrap();
        assert_eq!(home.verify_files().1.len(), 1);
        home.set_active_embedder(&lock, &settings).unwrap();
        assert_eq!(home.active_embedder().unwrap(), settings);
        assert!(home.known_damage().is_empty());
    }

    #[test]
    fn a_bank_name_keeps_its_limits() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["", " ", "\u{200b}", &"x".repeat(65)] {
            assert!(matches!(Home::create(dir.path(), name), Err(HomeError::BankName)));
        }
    }
}
