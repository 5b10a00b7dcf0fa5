//! The hooks that a repository commits for its sandboxes: `install --ci` writes them, and `team join --ci` enables them.

use std::path::Path;

use clap::ValueEnum;
use folklore_api::{ApiError, ApiResult};
use folklore_hooks::{
    CheckoutSetup, HookCommand, InstallScope, has_portable_hooks, hooks_file, set_hooks, set_up_checkout,
};
use folklore_workspace::{Agent, Project};

use super::{Edit, Target, locate};
use crate::cli::Context;

/// Registers no MCP server: on a laptop, the project's idle entry would replace the user's working one.
pub(super) fn write_hooks(target: &Target, context: &mut Context) -> ApiResult<u8> {
    let Target { client, dry_run, .. } = *target;
    let project = Project::of(&locate("the current directory", std::env::current_dir())?);
    if !project.root.join(".git").exists() {
        return Err(ApiError::bad_request("this is not a git checkout: run the command in the project's folder"));
    }
    let scope = InstallScope::Shared(&project.root);
    let changed = set_hooks(client, scope, Some(&HookCommand::portable(client)), dry_run)?;
    let settings = hooks_file(client, scope)?.display().to_string();
    let edit = Edit { client: client.name(), settings, mcp_settings: None, changed, dry_run };
    context.show_own(&edit, |edit| {
        format!(
            "{} hooks for sandboxes in {}\n\
             Next: commit that file, and add this line to the sandbox's set-up script:\n  folklore team join --ci\n\
             On other machines, these hooks do nothing.",
            edit.action(),
            edit.settings
        )
    })
}

/// Points the checkout's committed hooks at the local home, and returns their clients. No tracked file changes.
pub(in crate::cli) fn enable_committed_hooks(root: &Path, context: &Context) -> ApiResult<Vec<Agent>> {
    let data = locate("the data directory", std::path::absolute(context.data()?))?;
    let setup = CheckoutSetup::of_sandbox(data);
    let mut clients = Vec::new();
    for &client in Agent::value_variants().iter().filter(|client| has_portable_hooks(**client, root)) {
        // What `install --project` has saved stays. It may belong to the host of a container.
        if let Some(chosen) = CheckoutSetup::find(client, root).filter(|found| !found.ci) {
            if chosen.data != setup.data {
                continue;
            }
        } else {
            set_up_checkout(client, InstallScope::Shared(root), Some(&setup), false)?;
        }
        clients.push(client);
    }
    Ok(clients)
}
