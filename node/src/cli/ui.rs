//! `folklore ui`: prints a one-time login link to the dashboard, and opens it if there is a browser.

use std::{
    env,
    num::NonZeroU64,
    process::{Command, Stdio},
};

use clap::Args;
use folklore_api::{ApiResult, LoginLink, LoginLinkRequest, TimeMs};
use folklore_client as client;
use reqwest::Url;
use serde::Serialize;

use super::{Context, input::seconds};

#[derive(Debug, Args)]
pub(super) struct UiArgs {
    /// Only print the link
    #[arg(long)]
    no_open: bool,
    /// When the session ends, such as 30m or 7d [default: 12h]
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    expires: Option<NonZeroU64>,
}

#[derive(Serialize)]
struct Link {
    url: String,
    expires: TimeMs,
}

pub(super) async fn run(args: UiArgs, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let answer = client.post("ui/link", &LoginLinkRequest { expires_in_seconds: args.expires }).await?;
    let LoginLink { code, expires } = client::typed(&answer)?;
    // Browsers do not send the fragment, so the code reaches no access log.
    let link = Link { url: format!("{}/ui/#login={code}", client.base_url()), expires };
    context.show_own(&link, |link| link.url.clone())?;
    if context.out.is_json() {
        return Ok(0);
    }
    if !args.no_open && open(&link.url, context.progress).is_some() {
        context.out.note("Opening this link in your browser. It works once, for at most 5 minutes.");
        return Ok(0);
    }
    context.out.note("Open this link in a browser. It works once, for at most 5 minutes.");
    if let (None, Some(command)) = (context.remote()?, tunnel_command(&link.url)) {
        context.out.note(&format!("If the browser is on another machine, first run there: {command}"));
    }
    Ok(0)
}

/// Starts `$BROWSER` or, for a person at a desktop, the default browser.
fn open(url: &str, is_terminal: bool) -> Option<()> {
    let variable = |name| env::var(name).ok().filter(|value| !value.is_empty());
    let desktop = if cfg!(target_os = "macos") {
        variable("SSH_CONNECTION").is_none().then_some("open")
    } else if cfg!(windows) {
        variable("SSH_CONNECTION").is_none().then_some("rundll32")
    } else {
        variable("DISPLAY").or_else(|| variable("WAYLAND_DISPLAY")).map(|_| "xdg-open")
    };
    let mut command = Command::new(variable("BROWSER").as_deref().or(desktop.filter(|_| is_terminal))?);
    if command.get_program() == "rundll32" {
        command.arg("url.dll,FileProtocolHandler");
    }
    folklore_os::process::own_group(&mut command).arg(url).env_remove("FOLKLORE_TOKEN");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok().map(drop)
}

/// Both ports must be equal, because the daemon checks the `Host` header.
fn tunnel_command(url: &str) -> Option<String> {
    let url = Url::parse(url).ok()?;
    let (host, port) = (url.host_str()?, url.port_or_known_default()?);
    Some(format!("ssh -N -L {port}:{host}:{port} THIS_MACHINE"))
}
