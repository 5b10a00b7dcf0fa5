//! Types for managing lasting tokens.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TimeMs;

/// What a token may do. Each scope includes the ones before it.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, clap::ValueEnum,
)]
#[serde(rename_all = "lowercase")]
pub enum TokenScope {
    /// Recall, show and list.
    Read,
    /// Also teach, rate, record runs and upload.
    #[default]
    Write,
    /// Also create tickets, and manage banks, jobs, peers and tokens.
    Admin,
}

impl TokenScope {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }
}

/// Request body of `token/create`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenCreateRequest {
    /// A unique name of up to 64 letters, digits, dots, dashes and underscores.
    pub name: String,
    /// What the token may do.
    #[serde(default)]
    pub scope: TokenScope,
    /// Name or id of the only bank that the token can reach. Defaults to all banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
}

/// A token without its secret.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TokenInfo {
    /// The token's name.
    pub name: String,
    /// What the token may do.
    pub scope: TokenScope,
    /// Name of the only bank that the token can reach. Null for all banks.
    pub bank: Option<String>,
    /// When the token was created.
    pub created: TimeMs,
}

/// Response of `token/create`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct CreatedToken {
    #[serde(flatten)]
    pub info: TokenInfo,
    /// The secret, which cannot be retrieved again.
    pub token: String,
}

/// Response of `tokens`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TokenList {
    /// The tokens, oldest first.
    pub tokens: Vec<TokenInfo>,
}

/// Request body of `token/revoke`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRevokeRequest {
    /// The token's name.
    pub name: String,
}
