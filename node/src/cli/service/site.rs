//! The part of `service install` that makes a fleet's site: its set-up, and a service for each gateway.

use std::{
    net::SocketAddr,
    num::NonZeroU16,
    time::{Duration, Instant},
};

use clap::{Args, Parser};
use folklore_api::{ApiError, ApiResult};
use folklore_config::GatewaySettings;
use serde::Serialize;
use tokio::net::TcpStream;

use super::{
    POLL_INTERVAL, START_TIMEOUT,
    manager::{Manager, Service},
};
use crate::cli::{
    Cli, Context, down,
    fleet::{self, SiteArgs},
};

const MAX_GATEWAYS: u16 = 64;
/// The time for a gateway to bind its port, or to fail because another process has it.
const SETTLE_TIME: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub(in crate::cli) struct SiteOptions {
    #[command(flatten)]
    site: SiteArgs,
    /// Join the fleet of this ticket, instead of starting one
    #[arg(long)]
    ticket: Option<String>,
    /// How many gateways to run, on consecutive ports [default: those installed, or else 1 with --upstream]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(..=i64::from(MAX_GATEWAYS)))]
    gateways: Option<u16>,
    /// Flags of 'folklore gateway' for each gateway, with absolute paths
    #[arg(last = true, requires = "gateways")]
    gateway_flags: Vec<String>,
}

impl SiteOptions {
    pub(super) fn changes_site(&self) -> bool {
        self.ticket.is_some() || self.site != SiteArgs::default()
    }

    /// Does what `fleet init`, `fleet join` or `fleet set` would.
    pub(super) async fn set_up(&self, daemon: &Service, context: &mut Context) -> ApiResult<()> {
        // The fleet's commands can restart only a background daemon.
        if daemon.is_installed() {
            down::stop(&daemon.home).await?;
        }
        let result = fleet::set_up(self.site.clone(), self.ticket.as_deref(), context).await;
        if result.is_err() && daemon.is_installed() {
            // The first error is the one to report.
            let _ = daemon.start();
        }
        result
    }

    /// Checks the options, and changes nothing.
    pub(super) fn gateway_changes(&self, daemon: &Service, saved: &GatewaySettings) -> ApiResult<Vec<GatewayChange>> {
        let installed = installed_gateways(daemon, 1);
        let count = match self.gateways {
            Some(count) => count,
            None if installed.is_empty() => u16::from(self.site.upstream.is_some()),
            None if self.site.gateway_port.is_some() => {
                return Err(ApiError::bad_request("to move the installed gateways to other ports, add --gateways N"));
            }
            None => return Ok(installed.into_iter().map(GatewayChange::Restart).collect()),
        };
        if count > 0 && daemon.manager == Manager::TaskScheduler {
            return Err(ApiError::bad_request(
                "the Task Scheduler cannot run a gateway: add --gateways 0, and start 'folklore gateway' yourself",
            ));
        }
        if count > 0 && self.site.upstream.is_none() && saved.upstream.is_none() {
            return Err(ApiError::bad_request("a gateway needs its model server: add --upstream URL"));
        }
        let first_port = self.site.gateway_port.map_or(saved.address().port(), NonZeroU16::get);
        let mut changes = Vec::new();
        for index in 0..count {
            let port = first_port.checked_add(index);
            let port = port.ok_or_else(|| ApiError::bad_request("too few ports are left: lower --gateway-port"))?;
            let address = SocketAddr::new(saved.address().ip(), port);
            changes.push(GatewayChange::Install(daemon.gateway(index + 1, self.flags_for(address)?), address));
        }
        changes.extend(installed_gateways(daemon, count + 1).into_iter().map(GatewayChange::Remove));
        Ok(changes)
    }

    fn flags_for(&self, address: SocketAddr) -> ApiResult<Vec<String>> {
        let mut flags = vec![format!("--listen={address}")];
        flags.extend(self.gateway_flags.iter().cloned());
        if flags.iter().any(|flag| flag.contains(char::is_control)) {
            return Err(ApiError::bad_request("the gateway's flags must not hold control characters"));
        }
        let words = ["folklore", "gateway"].into_iter().chain(flags.iter().map(String::as_str));
        if let Err(error) = Cli::try_parse_from(words) {
            let message = error.to_string();
            let reason = message.lines().next().unwrap_or_default().trim_start_matches("error: ");
            return Err(ApiError::bad_request(format!("in the gateway's flags: {reason}")));
        }
        Ok(flags)
    }
}

/// The installed gateways whose number is at least `first`.
pub(super) fn installed_gateways(daemon: &Service, first: u16) -> Vec<Service> {
    (first..=MAX_GATEWAYS).map(|number| daemon.gateway(number, Vec::new())).filter(Service::is_installed).collect()
}

pub(super) enum GatewayChange {
    Install(Service, SocketAddr),
    Restart(Service),
    Remove(Service),
}

/// A gateway's part of `--dry-run`.
#[derive(Serialize)]
pub(super) struct GatewayPlan {
    pub file: String,
    /// Null unless the file is written.
    pub contents: Option<String>,
    pub commands: Vec<String>,
}

impl GatewayChange {
    pub fn plan(&self) -> ApiResult<GatewayPlan> {
        let (service, contents, commands) = match self {
            Self::Install(service, _) => (service, Some(service.definition()?), service.install_commands()),
            Self::Restart(service) => (service, None, service.start_commands()),
            Self::Remove(service) => (service, None, service.uninstall_commands()),
        };
        Ok(GatewayPlan { file: service.file.display().to_string(), contents, commands })
    }

    /// Waits for a gateway to start, so that a balancer loses only one at a time.
    pub async fn apply(&self) -> ApiResult<()> {
        match self {
            Self::Install(service, address) => {
                service.register(&service.definition()?)?;
                restart(service).await?;
                let began = Instant::now();
                while TcpStream::connect(*address).await.is_err() && began.elapsed() < START_TIMEOUT {
                    service.check_alive()?;
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                Ok(())
            }
            Self::Restart(service) => restart(service).await,
            Self::Remove(service) => Ok(service.remove()?),
        }
    }
}

async fn restart(gateway: &Service) -> ApiResult<()> {
    gateway.start()?;
    tokio::time::sleep(SETTLE_TIME).await;
    Ok(gateway.check_alive()?)
}
