//! Sets up a holder of a sharded bank in one command: starts its daemon, creates or joins the bank, and imports.

use std::{ffi::OsString, path::PathBuf};

use clap::Args;
use folklore_api::{ApiError, ApiResult, BankCreateRequest, BankInfo, InviteRequest, Shard};
use folklore_client::typed;
use folklore_net::Address;

use super::invite;
use crate::cli::{Context, background, import};

/// The options of `bank create --shards` and `bank join --shard`. Both flags have the id `sharding`.
#[derive(Debug, Args)]
pub(in crate::cli) struct HolderArgs {
    /// Import the part of this file or directory that belongs to this node's shard; repeatable
    #[arg(long, value_name = "PATH", requires = "sharding")]
    import: Vec<PathBuf>,
    /// Where the daemon listens for peers, if this command starts it; repeatable
    #[arg(long, value_name = "ADDR", requires = "sharding", value_parser = address)]
    listen: Vec<String>,
}

fn address(text: &str) -> Result<String, String> {
    Address::parse(text).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

impl HolderArgs {
    /// Starts the home's daemon, unless it runs. A mistyped path ends the command before anything has changed.
    pub(super) async fn start_daemon(&self, context: &mut Context) -> ApiResult<()> {
        if let Some(path) = self.import.iter().find(|path| !path.exists()) {
            return Err(ApiError::not_found(format!("there is no '{}' to import", path.display())));
        }
        let flags: Vec<OsString> = self.listen.iter().map(|address| format!("--listen={address}").into()).collect();
        let has_started = context.remote()?.is_none() && background::ensure_running(&context.data()?, &flags).await?.1;
        if !has_started && !flags.is_empty() {
            return Err(ApiError::failed("the daemon is already running: leave out --listen, or run 'folklore down'"));
        }
        Ok(())
    }

    /// Reports on stderr, so that stdout has only the result of creating or joining the bank.
    pub(super) async fn import(self, bank: String, shard: Shard, context: &mut Context) -> ApiResult<u8> {
        if self.import.is_empty() {
            return Ok(0);
        }
        context.out.use_only_stderr();
        import::run(import::ImportArgs::of_shard(self.import, bank, shard), context).await
    }
}

/// Prints the ticket before the import, so that the other holders can start at once.
pub(super) async fn create(request: BankCreateRequest, holder: HolderArgs, context: &mut Context) -> ApiResult<u8> {
    holder.start_daemon(context).await?;
    let bank: BankInfo = typed(&context.client()?.post("bank/create", &request).await?)?;
    invite::print_ticket(&InviteRequest { bank: Some(bank.id.clone()), ..InviteRequest::default() }, context).await?;
    holder.import(bank.id, Shard::first_of(request.shards.unwrap_or(1)), context).await
}
