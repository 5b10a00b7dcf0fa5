//! `folklore doctor`: health checks, some of which work without a daemon.

mod gateway;
pub(super) mod hooks;

use std::{path::Path, time::Duration};

use clap::Args;
use folklore_api::{ApiError, ApiResult, Check, DoctorRequest, DoctorResponse, ErrorCode, Status, StorageInfo};
use folklore_api_handlers::{check_closed_stores, check_losses};
use folklore_client::{self as client, Client, Outdated};
use folklore_config::{self as config, Home, HomeError, HomeLock, Repair};
use folklore_events::Losses;
use folklore_store::storage::bank::VerifyProgress;
use indicatif::ProgressBar;

use super::{
    Context,
    words::{count, table},
};

/// Timeout of `--verify`. Allows for a million records on a slow disk.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(3600);

/// Refresh interval of the progress bar.
const LOOK_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(super) struct DoctorArgs {
    /// Read all stored data, and verify its checksums and signatures
    #[arg(long)]
    verify: bool,
    /// Delete the damaged records of conversations, logs and counts, and accept their loss
    #[arg(long)]
    repair: bool,
    /// Scan all stored text for secrets with the current patterns
    #[arg(long)]
    secrets: bool,
}

pub(super) async fn run(args: DoctorArgs, context: &mut Context) -> ApiResult<u8> {
    let mut checks = Vec::new();
    let request = DoctorRequest { verify: args.verify, secrets: args.secrets };
    if context.remote()?.is_some() {
        if args.repair {
            return Err(ApiError::bad_request("--repair changes files: run it on the node's machine, with --data"));
        }
        checks = ask(&context.client()?, &request, None).await?;
    } else if let Some(home) = look_at_home(&context.data()?, &mut checks) {
        if args.repair {
            checks.extend(home.repair_files()?.iter().map(|(path, repair)| describe_repair(path, repair)));
        }
        let bar = context.progress_bar("checking {bar:30} {pos}/{len} values, {eta} left").filter(|_| args.verify);
        look_at_daemon(&home, request, bar.as_ref(), &mut checks).await;
        checks.extend(gateway::check(context).await);
    }
    if let Ok(dir) = context.data() {
        checks.extend(hooks::check(&dir).await);
        // The home's own daemon reports these, if it answers.
        let is_remote = context.remote()?.is_some();
        let mut losses = check_losses(&Losses::new(&dir));
        losses.retain(|loss| is_remote || checks.iter().all(|check| check.name != loss.name));
        checks.extend(losses);
    }
    if let Some(drift) = super::team::drift(context) {
        // A fork stays in that state for good.
        checks.push(Check::new("team", drift == folklore_config::Drift::OtherRemote, drift.to_string()));
    }
    let response = DoctorResponse { ok: checks.iter().all(|check| check.ok), checks };
    context.show_own(&response, text)?;
    Ok(if response.ok { 0 } else { ErrorCode::Failed.exit_code() })
}

fn look_at_home(dir: &Path, checks: &mut Vec<Check>) -> Option<Home> {
    let home = Home::open(dir).inspect_err(|error| checks.push(Check::new("home", false, error.to_string()))).ok()?;
    checks.push(match home.bank() {
        Ok(own) => Check::new("home", true, format!("{}, owns bank {} ({})", dir.display(), own.name, own.id)),
        Err(error) => Check::new("home", false, error.to_string()),
    });
    if let Err(error) = config::toml_file::check_file(dir) {
        checks.push(Check::new("configuration", false, format!("the next start will fail: {error}")));
    }
    let key = home.node().and_then(|node| Ok((node, home.identity_exposure()?)));
    checks.push(match key {
        Ok((node, 0)) => Check::new("identity", true, format!("{node}, private to this user")),
        Ok(_) => {
            let detail = format!("others can read or change the key: chmod 600 {}/identity.key", dir.display());
            Check::new("identity", false, detail)
        }
        Err(error) => Check::new("identity", false, error.to_string()),
    });
    Some(home)
}

/// Has the daemon run its checks.
async fn ask(client: &Client, request: &DoctorRequest, bar: Option<&ProgressBar>) -> ApiResult<Vec<Check>> {
    tokio::select! {
        answer = client.post_long("doctor", request, VERIFY_TIMEOUT) => Ok(client::typed::<DoctorResponse>(&answer?)?.checks),
        Some(never) = async { Some(watch(client, bar?).await) } => never,
    }
}

/// Updates the progress bar until the future is dropped. It never returns.
async fn watch<T>(client: &Client, bar: &ProgressBar) -> T {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let status = client.get("status").await.and_then(|answer| client::typed::<Status>(&answer));
        // The doctor request itself reports any error.
        if let Ok(Status { storage: StorageInfo { verifying: Some(at), .. }, .. }) = status {
            bar.set_length(at.total);
            bar.set_position(at.done);
        }
    }
}

async fn look_at_daemon(home: &Home, request: DoctorRequest, bar: Option<&ProgressBar>, checks: &mut Vec<Check>) {
    // The lock is free if no daemon is running.
    let free = match home.lock() {
        Ok(lock) => Some(lock),
        Err(HomeError::Served { .. }) => None,
        Err(error) => return checks.push(Check::new("lock", false, error.to_string())),
    };
    if let Some(lock) = free {
        let mut detail = client::no_daemon(home.dir()).message;
        if matches!(home.daemon(), Ok(Some(_))) {
            detail.push_str(" (an unclean shutdown left daemon.json behind, which is harmless)");
        }
        checks.push(Check::new("daemon", false, detail));
        checks.extend(check_alone(home, lock, request.verify, bar).await);
        if request.secrets {
            let detail = "not scanned: this check needs a daemon; start one with 'folklore up' and retry";
            checks.push(Check::new("secrets", false, detail));
        }
        return;
    }
    checks.extend(Outdated::find(home.dir()).map(|daemon| Check::new("version", false, daemon.advice())));
    match async { ask(&Client::find(home.dir())?, &request, bar).await }.await {
        Ok(remote) => {
            // Drop passing local checks that the daemon repeated.
            checks.retain(|check| !check.ok || remote.iter().all(|other| other.name != check.name));
            checks.push(Check::new("daemon", true, "it answers"));
            checks.extend(remote);
        }
        Err(error) => {
            let detail = format!(
                "a process has locked the data directory but is not responding (is it starting or stopping?): \
                     {error}"
            );
            checks.push(Check::new("daemon", false, detail));
        }
    }
}

/// Checks the stores without a daemon. The lock keeps one from starting.
async fn check_alone(home: &Home, lock: HomeLock, verify: bool, bar: Option<&ProgressBar>) -> Vec<Check> {
    let home = home.clone();
    let bar = bar.cloned();
    let done = tokio::task::spawn_blocking(move || {
        let _lock = lock;
        check_closed_stores(&home, verify, |VerifyProgress { done, total }| {
            if let Some(bar) = &bar {
                bar.set_length(total as u64);
                bar.set_position(done as u64);
            }
        })
    });
    done.await.unwrap_or_else(|_| vec![Check::new("storage", false, "the check was aborted")])
}

fn describe_repair(path: &Path, repair: &Repair) -> Check {
    let done = match repair {
        Repair::DeletedFile => "deleted the damaged file".to_owned(),
        Repair::DeletedLines(lines) => format!("deleted {}, and kept the rest", count(*lines as u64, "damaged line")),
        Repair::AcceptedLoss => "accepted the loss".to_owned(),
        Repair::Failed(error) => format!("{error}; check the file's permissions and the disk"),
    };
    Check::new("repair", !matches!(repair, Repair::Failed(_)), format!("{}: {done}", path.display()))
}

/// What the text output calls a check. Scripts read the names in `--json`, so those keep older terms.
fn label(name: &str) -> &str {
    match name {
        "home" => "data dir",
        "screening" | "verdicts" => "safety checks",
        _ => name,
    }
}

fn text(response: &DoctorResponse) -> String {
    let row = |check: &Check| {
        let state = if check.ok { "ok" } else { "TROUBLE" };
        vec![state.to_owned(), label(&check.name).to_owned(), check.detail.clone()]
    };
    table(response.checks.iter().map(row))
}
