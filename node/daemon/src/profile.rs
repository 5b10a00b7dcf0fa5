//! What this node tells the members of its private banks about itself.

use std::{env, fs, process::Command};

use folklore_config::{Config, environment::is_from_session};
use folklore_protocol::{Availability, Profile};

pub(crate) fn of(config: &Config) -> Profile {
    let availability = availability(config);
    let name = match &config.node.name {
        Some(name) => name.clone(),
        // The host name of a personal machine often names its user.
        None if availability == Availability::Intermittent => String::new(),
        None => host_name().unwrap_or_default(),
    };
    Profile::new(&name, env!("CARGO_PKG_VERSION")).with_availability(availability)
}

fn availability(config: &Config) -> Availability {
    match config.node.always_on {
        Some(true) => Availability::AlwaysOn,
        Some(false) => Availability::Intermittent,
        None if config.serve.address.is_some() => Availability::AlwaysOn,
        None if is_from_session() || may_sleep() => Availability::Intermittent,
        None => Availability::Unknown,
    }
}

fn may_sleep() -> bool {
    let mut supplies = fs::read_dir("/sys/class/power_supply").into_iter().flatten().flatten();
    cfg!(any(windows, target_os = "macos")) || supplies.any(|it| it.file_name().to_string_lossy().starts_with("BAT"))
}

/// The host name without its domain.
fn host_name() -> Option<String> {
    let name = if cfg!(target_os = "linux") {
        fs::read_to_string("/proc/sys/kernel/hostname").ok()?
    } else if cfg!(windows) {
        env::var("COMPUTERNAME").ok()?
    } else {
        String::from_utf8(Command::new("/bin/hostname").output().ok()?.stdout).ok()?
    };
    name.split('.').next().map(str::to_owned)
}
