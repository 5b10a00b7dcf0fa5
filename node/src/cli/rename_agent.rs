//! `folklore rename-agent`: give an agent another name, or join it with another agent.

use clap::Args;

use super::Context;
use crate::api::{ApiResult, RenameAgentRequest, RenamedAgent};

#[derive(Debug, Args)]
pub(super) struct RenameAgentArgs {
    /// The agent's name, as 'stats' and 'runs' show it
    old: String,
    /// Its new name. If another agent has that name, the two become one, and cannot be parted again
    new: String,
}

pub(super) async fn run(RenameAgentArgs { old, new }: RenameAgentArgs, context: &mut Context) -> ApiResult<u8> {
    let request = RenameAgentRequest { old, new };
    let text = |RenamedAgent { name, joined }: &RenamedAgent| {
        let change = if *joined { "is now one agent with" } else { "is now called" };
        format!("{} {change} {name} at this site; repeat this at the other sites where it runs", request.old)
    };
    context.post("agents/rename", &request, text).await
}
