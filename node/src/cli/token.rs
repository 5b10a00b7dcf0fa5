//! `folklore token`: create, list and revoke lasting tokens.

use clap::Subcommand;
use folklore_api::{ApiResult, CreatedToken, TokenCreateRequest, TokenInfo, TokenList, TokenRevokeRequest, TokenScope};

use super::{Context, words::table};

#[derive(Debug, Subcommand)]
pub(super) enum TokenCommand {
    /// Create a token and print it; it cannot be shown again
    Create {
        /// A unique name, such as that of the agent that uses the token
        name: String,
        /// What the token may do
        #[arg(long, value_enum, default_value_t)]
        scope: TokenScope,
        /// Name or id of the only bank that the token can reach [default: all banks]
        #[arg(long)]
        bank: Option<String>,
    },
    /// List the tokens, without their secrets
    List,
    /// Revoke a token with immediate effect
    Revoke {
        /// Name of the token
        name: String,
    },
}

pub(super) async fn run(command: TokenCommand, context: &mut Context) -> ApiResult<u8> {
    match command {
        TokenCommand::Create { name, scope, bank } => {
            // Nothing but the token, so that it can go straight into a variable.
            let text = |created: &CreatedToken| created.token.clone();
            context.post("token/create", &TokenCreateRequest { name, scope, bank }, text).await
        }
        TokenCommand::List => context.get("tokens", list).await,
        TokenCommand::Revoke { name } => {
            let text = |token: &TokenInfo| format!("revoked token {}", token.name);
            context.post("token/revoke", &TokenRevokeRequest { name }, text).await
        }
    }
}

fn list(response: &TokenList) -> String {
    if response.tokens.is_empty() {
        return "no tokens".into();
    }
    let row = |token: &TokenInfo| {
        let bank = token.bank.as_ref().map_or_else(|| "all banks".into(), |name| format!("bank {name}"));
        vec![token.name.clone(), token.scope.as_str().into(), bank, format!("created {}", token.created)]
    };
    table(response.tokens.iter().map(row))
}
