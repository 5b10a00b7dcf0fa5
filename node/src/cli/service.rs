//! `folklore service`: has the system's service manager keep the daemon and its gateways running.

mod definition;
mod manager;
mod site;

use std::{
    env,
    path::Path,
    time::{Duration, Instant},
};

use clap::{Args, Subcommand};
use folklore_api::{ApiError, ApiResult};
use folklore_client::detach;
use folklore_config::{Config, Home, environment::service_variables};
use folklore_os::private;
use serde::Serialize;

use self::{
    manager::{Manager, Service, ServiceError},
    site::{GatewayChange, GatewayPlan, SiteOptions, installed_gateways},
};
use super::{
    Context,
    background::ensure_running,
    down,
    running::{daemon_pid, running_flags},
    up::{SavedFlags, UpArgs},
    words::fields,
};

/// How long `install` waits for the daemon. A large store may take longer, which is no error.
const START_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const HEADLESS_WARNING: &str = "folklore: warning: you are not logged in on this Mac's desktop, so the service runs in \
    your background session. After a reboot it waits for a login: check it then with 'folklore service status'";

#[derive(Debug, Subcommand)]
pub(super) enum ServiceCommand {
    /// Start the daemon now and after every reboot, and save the flags of 'up' for every later start
    ///
    /// Without such flags, those saved earlier and those of a running daemon are kept. With the options of 'fleet init'
    /// or --ticket, it first sets up a fleet's site, whose gateways become services too.
    #[command(mut_arg("detach", |arg| arg.hide(true)))]
    Install {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        up: Box<UpArgs>,
        #[command(flatten)]
        site: Box<SiteOptions>,
    },
    /// Stop and remove the service and its saved flags; lessons are kept
    Uninstall(Target),
    /// Show whether the service is installed and running
    Status(Choice),
}

#[derive(Debug, Args)]
pub(super) struct Choice {
    /// The service manager [default: the one that has the service, else this system's]
    #[arg(long)]
    manager: Option<Manager>,
}

#[derive(Debug, Args)]
pub(super) struct Target {
    #[command(flatten)]
    choice: Choice,
    /// Show what would be written and run, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Status {
    name: String,
    manager: Manager,
    file: String,
    installed: bool,
    /// Whether the service's daemon answers.
    running: bool,
    /// Of the home's daemon, however it was started.
    pid: Option<u32>,
    flags: Vec<String>,
    gateways: Vec<GatewayStatus>,
}

#[derive(Serialize)]
struct GatewayStatus {
    name: String,
    /// False if the manager reports that it has ended.
    running: bool,
}

/// The output of `--dry-run`.
#[derive(Serialize)]
struct Plan {
    file: String,
    /// Null if the file is removed.
    contents: Option<String>,
    flags: Vec<String>,
    commands: Vec<String>,
    gateways: Vec<GatewayPlan>,
}

pub(super) async fn run(command: ServiceCommand, context: &mut Context) -> ApiResult<u8> {
    let (ServiceCommand::Install { target: Target { choice, .. }, .. }
    | ServiceCommand::Uninstall(Target { choice, .. })
    | ServiceCommand::Status(choice)) = &command;
    let service = Service::of(&context.data()?, choice.manager)?;
    match command {
        ServiceCommand::Install { target, up, site } => install(&service, &up, &site, target.dry_run, context).await,
        ServiceCommand::Uninstall(target) => uninstall(&service, target.dry_run, context).await,
        ServiceCommand::Status(_) => context.show_own(&status(&service).await?, |it| status_text(it, &service)),
    }
}

async fn install(
    service: &Service,
    up: &UpArgs,
    site: &SiteOptions,
    dry_run: bool,
    context: &mut Context,
) -> ApiResult<u8> {
    let dir = &service.home;
    if dir.metadata().is_ok_and(|home| !private::is_own(&home)) {
        return Err(ServiceError::ForeignHome(dir.clone()).into());
    }
    let (saved, running) = (SavedFlags::read(dir), running_flags(dir).await?);
    let mut flags = up.flags(&env::current_dir().unwrap_or_default())?;
    if flags.flags.is_empty() {
        flags = saved.clone()?.under(running.clone().unwrap_or_default());
    }
    let mut config = flags.parse()?.config_alone(dir)?;
    if site.changes_site() && flags.parse()?.names_file() {
        return Err(ApiError::bad_request(
            "a site's options are saved in the data directory's folklore.toml: leave out --config",
        ));
    }
    let gateways = site.gateway_changes(service, &config.gateway)?;
    if site.changes_site() {
        if dry_run {
            context.out.note("Would first set up the site, as 'folklore fleet' does.");
        } else {
            site.set_up(service, context).await?;
            config = flags.parse()?.config_alone(dir)?;
        }
    }
    warn_about_variables(&config, context)?;
    let contents = service.definition()?;
    if dry_run {
        let commands = service.install_commands();
        let gateways = gateways.iter().map(GatewayChange::plan).collect::<ApiResult<_>>()?;
        let plan = Plan {
            file: service.file.display().to_string(),
            contents: Some(contents),
            flags: flags.flags,
            commands,
            gateways,
        };
        return context.show_own(&plan, |plan| plan_text(plan, dir));
    }
    Home::create_for_user(dir, &config.bank.name)?;
    let was_installed = service.is_installed();
    flags.write(dir)?;
    if let Err(error) = start(service, &contents).await {
        // The first error is the one to report.
        let _ = roll_back(service, was_installed, &saved.unwrap_or_default(), running).await;
        return Err(error);
    }
    if let Err(error) = service.outlast_logout() {
        context.out.note(&format!("folklore: warning: the service runs only while you are logged in: {error}"));
    }
    if service.is_headless() {
        context.out.note(HEADLESS_WARNING);
    }
    for change in &gateways {
        change.apply().await?;
    }
    context.show_own(&status(service).await?, |it| status_text(it, service))
}

/// A service has its own environment, and a definition that other users may read is no place for keys.
fn warn_about_variables(config: &Config, context: &mut Context) -> ApiResult<()> {
    let mut names: Vec<_> = config.show()?.into_iter().map(|it| it.source).filter(|it| it.starts_with('$')).collect();
    names.extend(env::var_os("FOLKLORE_CONFIG").map(|_| "$FOLKLORE_CONFIG".to_owned()));
    names.extend(service_variables().filter(|_| config.uses_service()).map(|(name, _)| format!("${name}")));
    if !names.is_empty() {
        let remedy = "use flags, such as --induce-key-file, or folklore.toml";
        context.out.note(&format!("folklore: warning: the service will not get {}: {remedy}", names.join(", ")));
    }
    Ok(())
}

/// The running daemon is stopped only once the manager has accepted the service.
async fn start(service: &Service, contents: &str) -> ApiResult<()> {
    service.register(contents)?;
    down::stop(&service.home).await?;
    service.start()?;
    let began = Instant::now();
    while !status(service).await?.running && began.elapsed() < START_TIMEOUT {
        service.check_alive()?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn roll_back(
    service: &Service,
    was_installed: bool,
    saved: &SavedFlags,
    running: Option<SavedFlags>,
) -> ApiResult<()> {
    saved.write(&service.home)?;
    if was_installed {
        return Ok(service.start()?);
    }
    service.remove()?;
    if let Some(SavedFlags { flags }) = running {
        ensure_running(&service.home, &flags.into_iter().map(Into::into).collect::<Vec<_>>()).await?;
    }
    Ok(())
}

async fn uninstall(service: &Service, dry_run: bool, context: &mut Context) -> ApiResult<u8> {
    let (dir, was_installed) = (&service.home, service.is_installed());
    let gateways: Vec<_> = installed_gateways(service, 1).into_iter().map(GatewayChange::Remove).collect();
    if dry_run {
        let commands = service.uninstall_commands();
        let gateways = gateways.iter().map(GatewayChange::plan).collect::<ApiResult<_>>()?;
        let plan =
            Plan { file: service.file.display().to_string(), contents: None, flags: Vec::new(), commands, gateways };
        return context.show_own(&plan, |plan| plan_text(plan, dir));
    }
    for change in &gateways {
        change.apply().await?;
    }
    if was_installed {
        service.remove()?;
        down::stop(dir).await?;
    }
    SavedFlags::default().write(dir)?;
    context.show_own(&status(service).await?, |status| match was_installed {
        true => format!("Stopped the daemon, and removed {} and the saved flags. Lessons are kept.", status.file),
        false => format!("No service is installed for {}.", dir.display()),
    })
}

async fn status(service: &Service) -> ApiResult<Status> {
    let (installed, pid) = (service.is_installed(), daemon_pid(&service.home).await?);
    let is_managed = service.manager == Manager::TaskScheduler || !detach::is_detached(&service.home).unwrap_or(false);
    Ok(Status {
        name: service.name.clone(),
        manager: service.manager,
        file: service.file.display().to_string(),
        installed,
        running: installed && pid.is_some() && is_managed,
        pid,
        flags: SavedFlags::read(&service.home)?.flags,
        gateways: installed_gateways(service, 1)
            .into_iter()
            .map(|gateway| GatewayStatus { running: gateway.check_alive().is_ok(), name: gateway.name })
            .collect(),
    })
}

fn status_text(status: &Status, service: &Service) -> String {
    if !status.installed {
        return format!("No service is installed for {}: 'folklore service install' adds one.", service.home.display());
    }
    let state = match (status.running, status.pid) {
        (true, Some(pid)) => format!("running (pid {pid})"),
        (_, Some(pid)) => {
            format!("stopped; another daemon runs (pid {pid}), which 'folklore service install' hands over")
        }
        (_, None) => "stopped or still starting: see its log; 'folklore service install' restarts it".to_owned(),
    };
    let (flags, log) = (status.flags.join(" "), service.log());
    let describe = |it: &GatewayStatus| format!("{} ({})", it.name, if it.running { "running" } else { "stopped" });
    let gateways = status.gateways.iter().map(describe).collect::<Vec<_>>().join(", ");
    fields(&[
        ("service", &status.name),
        ("state", &state),
        ("file", &status.file),
        ("flags", &flags),
        ("log", &log),
        ("gateways", &gateways),
    ])
}

fn plan_text(Plan { file, contents, flags, commands, gateways }: &Plan, dir: &Path) -> String {
    let mut parts = vec![match contents {
        Some(contents) => format!("Would write {file}:\n\n{contents}"),
        None => format!("Would remove {file} and the saved flags, if they exist."),
    }];
    let saved = SavedFlags::path(dir);
    parts.extend((!flags.is_empty()).then(|| format!("Would save in {}: {}", saved.display(), flags.join(" "))));
    parts.push(format!("Would stop a running daemon, and run:\n  {}", commands.join("\n  ")));
    for GatewayPlan { file, contents, commands } in gateways {
        if let Some(contents) = contents {
            parts.push(format!("Would write {file}:\n\n{contents}"));
        }
        parts.push(format!("Would run:\n  {}", commands.join("\n  ")));
    }
    parts.join("\n")
}
