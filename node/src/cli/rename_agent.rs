//! `folklore rename-agent`: give an agent another name, or join it with another agent.

use clap::Args;
use folklore_api::{ApiResult, ErrorCode, RenameAgentRequest, RenamedAgent};
use folklore_client::typed;

use super::{Context, prompt};

#[derive(Debug, Args)]
pub(super) struct RenameAgentArgs {
    /// The agent's name, as 'stats' and 'runs' show it
    old: String,
    /// Its new name. If another agent has that name, you are asked whether to join the two, which cannot be undone
    new: String,
    /// Join the two without asking
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn run(RenameAgentArgs { old, new, yes }: RenameAgentArgs, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let mut request = RenameAgentRequest { old, new, join: yes };
    let reply = match client.post("agents/rename", &request).await {
        Err(error) if error.code == ErrorCode::Conflict => {
            let RenameAgentRequest { old, new, .. } = &request;
            let question = format!("Another agent is called {new}. Make {old} and {new} one agent for good?");
            if !prompt::confirm(context, &question)? {
                return Err(prompt::declined(context, &error.message));
            }
            request.join = true;
            client.post("agents/rename", &request).await?
        }
        reply => reply?,
    };
    let renamed: RenamedAgent = typed(&reply)?;
    context.show_own(&renamed, |RenamedAgent { name, joined }: &RenamedAgent| {
        let change = if *joined { "is now one agent with" } else { "is now called" };
        format!("{} {change} {name} at this site; repeat this at the other sites where it runs", request.old)
    })
}
