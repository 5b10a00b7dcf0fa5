//! Saves a site's settings, and has its daemon run with them.

use std::{num::NonZeroU64, path::Path};

use folklore_api::{ApiError, ApiResult, NamedBankRequest, RetentionPolicy, RetentionReport, RetentionRequest};
use folklore_client::{detach, typed};
use folklore_config::{Change, Config, FLEET_WINDOW, Home, TomlEdit};
use serde_json::Value;

use super::{model_check, options::SiteArgs};
use crate::cli::{
    Context,
    background::{ensure_running, probe},
    download_notice, restart,
    running::running_flags,
    up::home_config,
    words::short_hash,
};

/// How long a home that `fleet init` or `fleet join` creates keeps finished runs.
const KEEP_DAYS: u64 = 30;
const POOLS: &str = "This site keeps its graded runs' user messages, short answers and tool arguments, and pools them \
    while the bank's policy allows it. Every member can read them, with any names and addresses.";
const STOPS_POOLING: &str = "This site stops pooling. Each member erases its cases as soon as the two have synced.";

/// Returns once the daemon answers. If it cannot start with the new settings, the old ones are put back.
/// A site `is_new` at its first `init` or `join`.
pub(super) async fn apply(args: &mut SiteArgs, is_new: bool, context: &mut Context) -> ApiResult<()> {
    let dir = std::path::absolute(context.data()?).map_err(|error| ApiError::failed(error.to_string()))?;
    let config = home_config(&dir)?;
    args.check_upstream()?;
    model_check::run(args, &dir, &config, context).await?;
    let mut changes = args.gateway_changes();
    let for_daemon = args.daemon_changes(&config)?;
    if is_new && config.hooks.evaluations.is_none() {
        // It matters only with a model, and a new model restarts the daemon anyway.
        changes.push(Change::Set("hooks.evaluations", true.into()));
    }
    let starts_precedents = is_new && !config.sources.is_set("precedents.enabled");
    if starts_precedents {
        changes.push(Change::Set("precedents.enabled", true.into()));
    }
    let names_model = args.model_options(&config)?.is_some();
    if widens_window(&config, is_new, names_model) {
        changes.push(Change::Set("induction.window", FLEET_WINDOW.into()));
    }
    if is_new && !config.sources.is_set("induction.playbook") {
        changes.push(Change::Set("induction.playbook", true.into()));
    }
    let lacks_home = download_notice::lacks_home(context);
    // The setting covers all private banks, and an existing home may have some whose curators it does not trust.
    if is_new && lacks_home && !config.sources.is_set("bank.accept_approvals") {
        changes.push(Change::Set("bank.accept_approvals", true.into()));
    }
    let needs_restart = TomlEdit::prepare(&dir, &for_daemon)?.changes_values();
    changes.extend(for_daemon.iter().cloned());
    let edit = TomlEdit::prepare(&dir, &changes)?;
    if lacks_home {
        download_notice::for_new_home(context);
    }
    Home::create_for_user(&dir, &config.bank.name)?;
    edit.write()?;
    match probe(&dir).await? {
        None => {
            if let Err(error) = ensure_running(&dir, &[]).await {
                return edit.undo().and(Err(error));
            }
        }
        // Even with equal settings, this shell may have a key that the daemon lacks.
        Some(daemon) if !for_daemon.is_empty() && detach::is_detached(&dir).unwrap_or(false) => {
            restart::reload(&dir, daemon.pid, || edit.undo()).await?;
        }
        Some(daemon) if needs_restart => {
            return Err(ApiError::failed(format!(
                "the settings are saved, but a service or a terminal runs the daemon (pid {}): restart it, and repeat \
                 this command",
                daemon.pid
            )));
        }
        // A restart would change the addresses that its clients and peers may rely on.
        Some(daemon) if starts_precedents => context.out.note(&format!(
            "folklore: warning: playbooks and precedents stay off until the daemon (pid {}) is restarted, as with 'folklore down' \
             and 'folklore up --detach'",
            daemon.pid
        )),
        Some(_) => {}
    }
    if is_new && lacks_home {
        limit_runs(context).await?;
    }
    match args.pool_cases {
        Some(true) => context.out.note(POOLS),
        Some(false) if config.precedents.pool => context.out.note(STOPS_POOLING),
        _ => {}
    }
    for warning in warnings(&dir, &changes).await? {
        context.out.note(&format!("folklore: warning: {warning}"));
    }
    Ok(())
}

/// Bounds the disk of a new home. A folder that had runs or limits all the same is left as it is.
async fn limit_runs(context: &Context) -> ApiResult<()> {
    let client = context.client()?;
    let found: RetentionReport = typed(&client.post("runs/retention", &RetentionRequest::default()).await?)?;
    if found.kept > 0 || found.policy != RetentionPolicy::default() {
        return Ok(());
    }
    let policy = RetentionPolicy { keep_seconds: NonZeroU64::new(KEEP_DAYS * 24 * 3600), max_bytes: None };
    client
        .post("runs/retention", &RetentionRequest { set: Some(policy), dry_run: false, keeps_cases: true })
        .await
        .map(drop)
}

/// A new site needs the setting even without a model, to give its agents other sites' rules whole.
fn widens_window(config: &Config, is_new: bool, names_model: bool) -> bool {
    let induction = &config.induction;
    induction.tuning.window.is_none() && (is_new || (names_model && induction.options.provider.is_none()))
}

/// Makes a bank the default, and the gateway's.
pub(super) async fn use_bank(id: &str, context: &Context) -> ApiResult<()> {
    // A name may come to match two banks, and the whole id would admit a reader of the file to an open one.
    TomlEdit::prepare(&context.data()?, &[Change::Set("gateway.bank", short_hash(id).into())])?.write()?;
    context.client()?.post("bank/use", &NamedBankRequest { bank: id.to_owned() }).await.map(drop)
}

/// What keeps the saved settings from working.
async fn warnings(dir: &Path, changes: &[Change]) -> ApiResult<Vec<String>> {
    let config = running_flags(dir).await?.unwrap_or_default().parse()?.config(dir)?;
    let is_overridden = |key: &str, effective: &Value| {
        changes.iter().any(|change| matches!(change, Change::Set(set, saved) if *set == key && saved != effective))
    };
    let mut warnings = Vec::new();
    for setting in config.show()?.iter().filter(|setting| is_overridden(&setting.key, &setting.value)) {
        if config.sources.is_flag(&setting.key) {
            warnings.push(format!(
                "{} is saved, but a flag of the daemon overrides it: run 'folklore down' and repeat this command, or \
                 change the flags of its service",
                setting.key
            ));
        } else if setting.source.starts_with('$') {
            warnings.push(format!("{} is saved, but {} overrides it", setting.key, setting.source));
        }
    }
    Ok(warnings)
}
