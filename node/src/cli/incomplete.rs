//! Warns when an export, a bundle or a repository gets only a part of a bank.

use folklore_api::{ApiResult, BankListResponse};
use folklore_client::{Client, typed};
use folklore_formats::brief;

use super::Context;

/// What a command takes from this node.
pub(super) enum Taken {
    AllBanks,
    /// A bank as the user named it, with all its shards if that is the name of the whole.
    Named(String),
    /// One bank or shard, or else the default one.
    One(Option<String>),
}

/// Prints and returns a warning if this node does not store all that `output` should have.
pub(super) async fn warn(taken: Taken, output: &str, context: &mut Context) -> ApiResult<Option<String>> {
    let client = context.client()?;
    let banks: BankListResponse = typed(&client.get("banks").await?)?;
    if banks.query_only.is_empty() && banks.incomplete.is_empty() {
        return Ok(None);
    }
    let ids = taken_ids(&client, taken, &banks).await?;
    let names = |among: &[String]| {
        let found = banks.banks.iter().filter(|bank| ids.contains(&bank.id) && among.contains(&bank.id));
        let mut names: Vec<String> = found.map(|bank| format!("'{}'", brief(&bank.name))).collect();
        names.sort();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let mut causes = Vec::new();
    if let Some(names) = names(&banks.query_only) {
        causes.push(format!(
            "This node only queries {names}, so other members' lessons there are missing. Run the command on a holder, \
             or first copy everything with 'folklore bank join TICKET'."
        ));
    }
    if let Some(names) = names(&banks.incomplete) {
        causes.push(format!("This node's copy of {names} may lack lessons: see 'folklore doctor'."));
    }
    if causes.is_empty() {
        return Ok(None);
    }
    let warning = format!("{output} is incomplete. {}", causes.join(" "));
    context.out.note(&format!("folklore: warning: {warning}"));
    Ok(Some(warning))
}

/// Whether this node holds a copy of the shard with this id that may lack lessons.
pub(super) async fn is_incomplete(client: &Client, shard: &str) -> ApiResult<bool> {
    let banks: BankListResponse = typed(&client.get("banks").await?)?;
    Ok(banks.incomplete.iter().any(|id| id == shard))
}

async fn taken_ids(client: &Client, taken: Taken, banks: &BankListResponse) -> ApiResult<Vec<String>> {
    Ok(match taken {
        Taken::AllBanks => banks.banks.iter().map(|bank| bank.id.clone()).collect(),
        Taken::One(name) => vec![client.resolve_bank(name).await?.bank.bank],
        Taken::Named(name) => {
            let label = client.resolve_bank(Some(name.clone())).await?.bank;
            label.shard_of.filter(|whole| whole.name == name).map_or(vec![label.bank], |whole| whole.shards)
        }
    })
}
