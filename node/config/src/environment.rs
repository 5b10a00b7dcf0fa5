//! The variables with which a daemon reaches model and embedding services.

use std::{env, ffi::OsString};

/// Set for a daemon that `folklore mcp` starts. MCP clients give their servers only a few variables.
pub const STARTED_BY_MCP: &str = "FOLKLORE_STARTED_BY_MCP";
/// Set for a daemon that a hook starts.
pub const STARTED_BY_HOOK: &str = "FOLKLORE_STARTED_BY_HOOK";
/// Set for a daemon that a gateway starts. Such a daemon gives way to one in the foreground.
pub const STARTED_BY_GATEWAY: &str = "FOLKLORE_STARTED_BY_GATEWAY";
const KEY_VARIABLES: [&str; 7] = [
    "FOLKLORE_LLM_KEY",
    "FOLKLORE_EMBEDDER_KEY",
    "OPENAI_API_KEY",
    "GEMINI_API_KEY",
    "ANTHROPIC_API_KEY",
    "AZURE_OPENAI_API_KEY",
    "GOOGLE_API_KEY",
];
const NETWORK_VARIABLES: [&str; 10] = [
    "HTTPS_PROXY",
    "https_proxy",
    "HTTP_PROXY",
    "http_proxy",
    "ALL_PROXY",
    "all_proxy",
    "NO_PROXY",
    "no_proxy",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
];

/// Called by a daemon: the variables whose absence justifies a restart. Each restart shortens the list.
pub(crate) fn missing_variables(uses_service: bool) -> Vec<String> {
    if value(STARTED_BY_MCP).is_none() {
        return Vec::new();
    }
    let mut wanted = KEY_VARIABLES.to_vec();
    if uses_service {
        wanted.extend(NETWORK_VARIABLES);
    }
    wanted.into_iter().filter(|name| value(name).is_none()).map(str::to_owned).collect()
}

/// Called by a daemon: whether it has the variables of one session of a coding agent, which its project may have set.
pub fn is_from_session() -> bool {
    value(STARTED_BY_HOOK).is_some() || value(STARTED_BY_MCP).is_some()
}

/// This process's variables for reaching model and embedding services.
pub fn service_variables() -> impl Iterator<Item = (&'static str, OsString)> {
    KEY_VARIABLES.into_iter().chain(NETWORK_VARIABLES).filter_map(|name| Some((name, value(name)?)))
}

fn value(name: &str) -> Option<OsString> {
    env::var_os(name).filter(|value| !value.is_empty())
}
