//! `folklore config`: inspect the daemon's configuration. Needs no daemon.

use clap::Subcommand;
use folklore_api::ApiResult;
use folklore_config::{Home, ShownSetting};
use folklore_daemon::Provision;
use serde::Serialize;

use super::{
    Context,
    up::{SavedFlags, UpArgs},
    words::table,
};

#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
    /// Check and list the settings that 'folklore up' would use with the same flags, and the source of each
    #[command(mut_arg("detach", |arg| arg.hide(true)))]
    Show(Box<UpArgs>),
}

#[derive(Serialize)]
struct Shown {
    settings: Vec<ShownSetting>,
}

pub(super) fn run(ConfigCommand::Show(args): ConfigCommand, context: &mut Context) -> ApiResult<u8> {
    let dir = context.data()?;
    let config = args.config(&dir)?;
    config.sources.warnings().for_each(|warning| context.out.note(&format!("folklore: warning: {warning}")));
    if SavedFlags::path(&dir).exists() {
        context.out.note(&format!("folklore: flags include those in {}", SavedFlags::path(&dir).display()));
    }
    let settings = config.show()?;
    Provision::read(&Home::at(&dir).with_config(config.into()))?;
    context.show_own(&Shown { settings }, |shown| table(shown.settings.iter().map(row)))
}

fn row(ShownSetting { key, value, source }: &ShownSetting) -> Vec<String> {
    vec![key.clone(), if value.is_null() { "-".into() } else { value.to_string() }, source.clone()]
}
