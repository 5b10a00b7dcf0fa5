//! `folklore begin`: start a run.

use clap::Args;
use folklore_api::{ApiResult, BeginRequest, BeginResponse};
use folklore_api_server::MAX_BODY_BYTES;
use folklore_client as client;
use folklore_recall::AgentName;

use super::{
    Context,
    input::read_text,
    words::{bank_label, removed},
};

#[derive(Debug, Args)]
pub(super) struct BeginArgs {
    /// Task description; '-' reads it from stdin
    #[arg(required = true, value_name = "TASK")]
    task: Vec<String>,
    /// Name of the run [default: random]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Key that groups runs of the same task [default: derived from the task text]
    #[arg(long, value_name = "KEY")]
    task_key: Option<String>,
    /// Name or id of the bank that receives the lessons and whose nodes may take over the run [default: the run stays
    /// local]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Subject area
    #[arg(long, value_name = "DOMAIN", default_value = "")]
    domain: String,
    /// The model or program that does the run
    #[arg(long, value_name = "AGENT", default_value = "")]
    agent: String,
    /// The name of the agent whose lessons the run gets and teaches
    #[arg(long, value_name = "NAME", value_parser = AgentName::parse)]
    agent_name: Option<AgentName>,
    /// Tag for filtering; repeatable
    #[arg(long, value_name = "TAG")]
    tag: Vec<String>,
}

pub(super) async fn run(args: BeginArgs, context: &mut Context) -> ApiResult<u8> {
    let client = context.client()?;
    let words = args.task.join(" ");
    let task = if words == "-" { read_text(&mut context.input, MAX_BODY_BYTES / 2, "the task")? } else { words };
    let BeginArgs { task: _, name, task_key, bank, domain, agent, agent_name, tag: tags } = args;
    let environment = context.environment.name().map(String::from);
    let agent_name = agent_name.as_ref().map(ToString::to_string);
    let request = BeginRequest { task, task_key, name, bank, domain, agent, agent_name, environment, tags };
    let answer = client.post("begin", &request).await?;
    context.show(&answer, |begun: &BeginResponse| begun.run.clone())?;
    if !context.out.is_json() {
        // Use stderr, because scripts read the handle from stdout.
        let begun: BeginResponse = client::typed(&answer)?;
        if let Ok(target) = client.resolve_bank(Some(begun.bank)).await {
            context.out.note(&format!("lessons from this run go to {}", bank_label(&target.bank)));
        }
        removed(&begun.redacted).for_each(|line| context.out.note(&format!("folklore: {line}")));
    }
    Ok(0)
}
