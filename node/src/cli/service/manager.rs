//! Registers, starts and removes a home's service with the commands of a service manager.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::OnceLock,
};

use clap::ValueEnum;
use folklore_api::ApiError;
use folklore_client::detach;
use folklore_config::private_files::optional;
use folklore_os::{Replacement, dirs, private};
use serde::Serialize;

use super::definition::{Definition, Role};
use crate::cli::install::program_path;

/// What the daemon needs to find `git`, a coding agent, its models and certificates. None holds a secret.
const VARIABLES: [&str; 10] = [
    "HOME",
    "PATH",
    "XDG_CACHE_HOME",
    "XDG_CONFIG_HOME",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "HF_HOME",
    "HF_HUB_CACHE",
    "HF_HUB_OFFLINE",
    "TRANSFORMERS_OFFLINE",
];
/// The kinds of launchd domain: that of a desktop login, and the one that a login over SSH has too.
const DESKTOP_DOMAIN: &str = "gui";
const BACKGROUND_DOMAIN: &str = "user";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::cli) enum Manager {
    /// A systemd user unit
    SystemdUser,
    /// A systemd system unit, for root
    Systemd,
    /// A launchd agent
    Launchd,
    /// A logon task on Windows
    TaskScheduler,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ServiceError {
    #[error("cannot find the folder for your services: set HOME")]
    NoUserHome,
    #[error("{} belongs to another user: run this command as that user", .0.display())]
    ForeignHome(PathBuf),
    #[error("{0:?} cannot be written into a service's definition: use a plainer path")]
    Unrepresentable(String),
    #[error("{}: {source}", .path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("cannot run {program} ({source}): without a service manager, run 'folklore up --detach' at boot")]
    NoManager { program: String, source: io::Error },
    #[error("'{command}' failed: {output}")]
    Command { command: String, output: String },
    #[error("the daemon ended while starting, so nothing was changed: see {0}")]
    Ended(String),
    #[error("the daemon's service is installed, but a gateway ended while starting: see {0}")]
    GatewayEnded(String),
}

impl From<ServiceError> for ApiError {
    fn from(error: ServiceError) -> Self {
        Self::failed(error.to_string())
    }
}

/// A command of a service manager.
struct Step {
    words: Vec<String>,
    /// It fails if there is nothing to undo, or no manager is left.
    may_fail: bool,
}

/// A service of one home, whether or not it is installed.
pub(super) struct Service {
    pub manager: Manager,
    /// Holds a hash of the home's path, so that several homes can each have a service.
    pub name: String,
    pub file: PathBuf,
    pub home: PathBuf,
    role: Role,
    is_headless: OnceLock<bool>,
}

impl Service {
    pub fn of(dir: &Path, chosen: Option<Manager>) -> Result<Self, ServiceError> {
        let home = resolve(dir).map_err(|source| ServiceError::Io { path: dir.to_owned(), source })?;
        let with = |manager| Self::with(manager, home.clone());
        if let Some(manager) = chosen {
            return with(manager);
        }
        let installed = Manager::value_variants().iter().copied().flat_map(with).find(Self::is_installed);
        installed.map_or_else(|| with(default_manager()), Ok)
    }

    fn with(manager: Manager, home: PathBuf) -> Result<Self, ServiceError> {
        let name = format!("folklore-{:.8}", blake3::hash(home.as_os_str().as_encoded_bytes()).to_hex().as_str());
        let user = || dirs::home().ok_or(ServiceError::NoUserHome);
        let file = match manager {
            Manager::Systemd => Path::new("/etc/systemd/system").join(format!("{name}.service")),
            Manager::SystemdUser => {
                let config = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|dir| dir.is_absolute());
                let config = config.map_or_else(|| user().map(|home| home.join(".config")), Ok)?;
                config.join(format!("systemd/user/{name}.service"))
            }
            Manager::Launchd => user()?.join(format!("Library/LaunchAgents/{name}.plist")),
            Manager::TaskScheduler => home.join(format!("{name}.xml")),
        };
        Ok(Self { manager, name, file, home, role: Role::Daemon, is_headless: OnceLock::new() })
    }

    /// The service of one of this daemon's gateways, which are numbered from 1.
    pub fn gateway(&self, number: u16, flags: Vec<String>) -> Self {
        let name = format!("{}-gateway-{number}", self.name);
        Self {
            manager: self.manager,
            file: self.file.with_file_name(&name).with_extension(self.file.extension().unwrap_or_default()),
            name,
            home: self.home.clone(),
            role: Role::Gateway { daemon: self.name.clone(), flags },
            is_headless: self.is_headless.clone(),
        }
    }

    pub fn is_installed(&self) -> bool {
        self.file.exists()
    }

    /// Whether this is a Mac on whose desktop the user is not logged in. launchd then has no `gui` domain for them.
    pub fn is_headless(&self) -> bool {
        let lacks_desktop = || {
            let printed = self.step(&["print", &launchd_domain(DESKTOP_DOMAIN)]).output();
            matches!(printed, Err(ServiceError::Command { .. }))
        };
        self.manager == Manager::Launchd && *self.is_headless.get_or_init(lacks_desktop)
    }

    /// The text of its file.
    pub fn definition(&self) -> Result<String, ServiceError> {
        let text = |path: &Path| {
            let text = path.to_str().filter(|text| !text.contains(char::is_control));
            text.map(String::from).ok_or_else(|| ServiceError::Unrepresentable(path.display().to_string()))
        };
        let program = program_path().map_err(|source| ServiceError::Io { path: "folklore".into(), source })?;
        let variable = |name| Some((name, text(env::var_os(name)?.as_ref()).ok()?));
        let variables = VARIABLES.into_iter().filter_map(variable).collect();
        let definition = Definition {
            name: &self.name,
            program: text(&program)?,
            home: text(&self.home)?,
            variables,
            role: &self.role,
        };
        match self.manager {
            Manager::Systemd => Ok(definition.systemd_unit("multi-user.target")),
            Manager::SystemdUser => Ok(definition.systemd_unit("default.target")),
            Manager::Launchd => Ok(definition.launchd_agent(&text(&detach::log_path(&self.home))?, self.is_headless())),
            Manager::TaskScheduler => {
                let account: Vec<_> = ["USERDOMAIN", "USERNAME"].into_iter().flat_map(env::var).collect();
                definition.logon_task(&account.join("\\")).map_err(|path| ServiceError::Unrepresentable(path.into()))
            }
        }
    }

    /// Writes the file, and has the manager start it at boot or logon.
    pub fn register(&self, contents: &str) -> Result<(), ServiceError> {
        let bytes = match self.manager {
            Manager::TaskScheduler => format!("\u{feff}{contents}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => contents.as_bytes().to_vec(),
        };
        let write = || {
            self.file.parent().map_or(Ok(()), fs::create_dir_all)?;
            let staged = Replacement::new(&self.file)?.with(&bytes)?;
            // launchd refuses a file that the group may write, and systemd warns about a private one.
            #[cfg(unix)]
            staged.file().set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o644))?;
            staged.commit()
        };
        write().map_err(|source| ServiceError::Io { path: self.file.clone(), source })?;
        self.registration().iter().try_for_each(Step::run)
    }

    pub fn start(&self) -> Result<(), ServiceError> {
        self.startup().iter().try_for_each(Step::run)
    }

    /// Fails if the manager knows that the process has ended.
    pub fn check_alive(&self) -> Result<(), ServiceError> {
        let has_ended = match self.manager {
            Manager::Systemd | Manager::SystemdUser => self.step(&["is-active", &self.name]).run().is_err(),
            Manager::Launchd => self.step(&["print", &self.launchd_target()]).output().is_ok_and(|it| has_exited(&it)),
            Manager::TaskScheduler => false,
        };
        match self.role {
            _ if !has_ended => Ok(()),
            Role::Daemon => Err(ServiceError::Ended(self.log())),
            Role::Gateway { .. } => Err(ServiceError::GatewayEnded(self.log())),
        }
    }

    /// Has systemd start a user's services at boot, and not only at login.
    pub fn outlast_logout(&self) -> Result<(), ServiceError> {
        self.lingering().iter().try_for_each(Step::run)
    }

    pub fn remove(&self) -> Result<(), ServiceError> {
        self.removal().iter().try_for_each(Step::run)?;
        optional(fs::remove_file(&self.file)).map_err(|source| ServiceError::Io { path: self.file.clone(), source })?;
        self.reload().iter().try_for_each(Step::run)
    }

    pub fn install_commands(&self) -> Vec<String> {
        self.registration().iter().chain(&self.startup()).chain(&self.lingering()).map(Step::line).collect()
    }

    pub fn start_commands(&self) -> Vec<String> {
        self.startup().iter().map(Step::line).collect()
    }

    pub fn uninstall_commands(&self) -> Vec<String> {
        self.removal().iter().chain(&self.reload()).map(Step::line).collect()
    }

    /// Where the process's log is.
    pub fn log(&self) -> String {
        match self.manager {
            Manager::Systemd => format!("journalctl -u {}", self.name),
            Manager::SystemdUser => format!("journalctl --user -u {}", self.name),
            Manager::Launchd | Manager::TaskScheduler => detach::log_path(&self.home).display().to_string(),
        }
    }

    fn registration(&self) -> Vec<Step> {
        match self.manager {
            Manager::Systemd | Manager::SystemdUser => {
                vec![self.step(&["daemon-reload"]), self.step(&["enable", &self.name])]
            }
            Manager::Launchd => vec![self.step(&["enable", &self.launchd_target()])],
            Manager::TaskScheduler => {
                vec![self.step(&["/Create", "/F", "/TN", &self.name, "/XML", &self.file.to_string_lossy()])]
            }
        }
    }

    fn startup(&self) -> Vec<Step> {
        match self.manager {
            Manager::Systemd | Manager::SystemdUser => vec![self.step(&["restart", &self.name])],
            Manager::Launchd => {
                let load = self.step(&["bootstrap", &self.launchd_domain(), &self.file.to_string_lossy()]);
                self.removal().into_iter().chain([load]).collect()
            }
            Manager::TaskScheduler => vec![self.step(&["/Run", "/TN", &self.name])],
        }
    }

    fn removal(&self) -> Vec<Step> {
        let steps = match self.manager {
            Manager::Systemd | Manager::SystemdUser => vec![self.step(&["disable", "--now", &self.name])],
            // It may have been installed in another kind of login.
            Manager::Launchd => [DESKTOP_DOMAIN, BACKGROUND_DOMAIN]
                .map(|kind| self.step(&["bootout", &format!("{}/{}", launchd_domain(kind), self.name)]))
                .into(),
            Manager::TaskScheduler => vec![self.step(&["/Delete", "/F", "/TN", &self.name])],
        };
        steps.into_iter().map(|step| Step { may_fail: true, ..step }).collect()
    }

    fn reload(&self) -> Option<Step> {
        let is_systemd = matches!(self.manager, Manager::Systemd | Manager::SystemdUser);
        is_systemd.then(|| Step { may_fail: true, ..self.step(&["daemon-reload"]) })
    }

    fn lingering(&self) -> Option<Step> {
        let words = ["loginctl", "--no-ask-password", "enable-linger"].map(String::from).into();
        (self.manager == Manager::SystemdUser).then_some(Step { words, may_fail: false })
    }

    fn step(&self, args: &[&str]) -> Step {
        let program: &[&str] = match self.manager {
            Manager::Systemd => &["systemctl"],
            Manager::SystemdUser => &["systemctl", "--user"],
            Manager::Launchd => &["launchctl"],
            Manager::TaskScheduler => &["schtasks"],
        };
        Step { words: program.iter().chain(args).map(ToString::to_string).collect(), may_fail: false }
    }

    fn launchd_domain(&self) -> String {
        launchd_domain(if self.is_headless() { BACKGROUND_DOMAIN } else { DESKTOP_DOMAIN })
    }

    fn launchd_target(&self) -> String {
        format!("{}/{}", self.launchd_domain(), self.name)
    }
}

impl Step {
    fn line(&self) -> String {
        shlex::try_join(self.words.iter().map(String::as_str)).unwrap_or_default()
    }

    fn run(&self) -> Result<(), ServiceError> {
        self.output().map(drop).or_else(|error| if self.may_fail { Ok(()) } else { Err(error) })
    }

    fn output(&self) -> Result<String, ServiceError> {
        let program = self.words[0].clone();
        let output = Command::new(&program).args(&self.words[1..]).stdin(Stdio::null()).output();
        let output = output.map_err(|source| ServiceError::NoManager { program, source })?;
        let text = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).trim().to_owned();
        if output.status.success() {
            Ok(text)
        } else {
            Err(ServiceError::Command { command: self.line(), output: text })
        }
    }
}

fn default_manager() -> Manager {
    // The root directory belongs to root.
    let is_root = fs::metadata("/").is_ok_and(|root| private::is_own(&root));
    match env::consts::OS {
        "windows" => Manager::TaskScheduler,
        "macos" => Manager::Launchd,
        _ if is_root => Manager::Systemd,
        _ => Manager::SystemdUser,
    }
}

/// The absolute path without links, which is the same before the directory is created and after it is removed.
fn resolve(dir: &Path) -> io::Result<PathBuf> {
    let dir = std::path::absolute(dir)?;
    let resolved = dir.ancestors().find_map(|existing| {
        let (real, missing) = (dirs::canonicalize(existing).ok()?, dir.strip_prefix(existing).ok()?);
        Some(real.components().chain(missing.components()).collect())
    });
    Ok(resolved.unwrap_or(dir))
}

/// The domain of this kind for the user who owns `HOME`.
#[cfg_attr(not(unix), allow(unused_variables))]
fn launchd_domain(kind: &str) -> String {
    #[cfg(unix)]
    if let Some(home) = dirs::home().and_then(|home| home.metadata().ok()) {
        return format!("{kind}/{}", std::os::unix::fs::MetadataExt::uid(&home));
    }
    "system".to_owned()
}

/// Whether `launchctl print` shows an exit code. Before the first exit it shows a remark there.
fn has_exited(printed: &str) -> bool {
    printed.split("last exit code = ").skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}
