//! The variables that a client is run with.
//!
//! A daemon has the environment of whichever shell or session started it, and a project can set variables for its
//! sessions. Those that choose a model server or an account would apply that project's choice to the conversations of
//! all others. A client therefore gets them only if the user has configured that.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
};

use super::Client;

/// Variables that can redirect a client or export its prompts, besides those with [`Client::prefixes`].
const OTHER_PREFIXES: [&str; 4] = ["OTEL_", "NODE_OPTIONS", "NODE_TLS_", "BUN_OPTIONS"];
/// A client needs these to run, or to respect an opt-out of telemetry. None of them chooses a server or an account.
const HARMLESS_PREFIXES: [&str; 4] =
    ["CLAUDE_CODE_DISABLE_", "CLAUDE_CODE_GIT_BASH_PATH", "CLAUDE_CODE_TMPDIR", "CODEX_CA_CERTIFICATE"];
/// A name with one of these words holds a credential. Codex can be configured to read its key from any variable.
const CREDENTIAL_WORDS: [&str; 7] = ["KEY", "APIKEY", "TOKEN", "SECRET", "PASSWORD", "CREDENTIALS", "PAT"];
/// A client's variable with one of these words chooses its server, as `CLAUDE_CODE_USE_BEDROCK` does.
const SERVER_WORDS: [&str; 3] = ["URL", "ENDPOINT", "USE"];

pub(super) type Variables = BTreeMap<OsString, OsString>;

/// What a client gets of the variables that are otherwise withheld.
#[derive(Debug)]
pub(super) struct Exceptions {
    /// The client's own API keys.
    pub keys: bool,
    /// The variable that moves the client's settings and login.
    pub folder: bool,
    /// `NAME` passes a variable on, and `NAME=VALUE` sets it.
    pub configured: Vec<String>,
}

impl Exceptions {
    /// The whole environment of `client`, given that of this process.
    pub fn apply(&self, client: Client, own: &Variables) -> Variables {
        let mut given = own.clone();
        given.retain(|name, _| {
            let name = upper_case(name);
            !is_withheld(&name) || (self.folder && name == client.folder_variable())
        });
        for entry in &self.configured {
            match entry.split_once('=') {
                Some((name, value)) => given.extend([(name.into(), value.into())]),
                None => given.extend(variable(own, entry)),
            }
        }
        // A key that came with a server's address is that server's, and must reach no other.
        let has_other_server = own.iter().any(|(name, value)| {
            let upper = upper_case(name);
            let is_address = client.reads(&upper) && upper.ends_with("_BASE_URL") && !value.is_empty();
            is_address && given.get(name) != Some(value)
        });
        if self.keys && !has_other_server {
            for (name, value) in client.key_variables().iter().filter_map(|name| variable(own, name)) {
                given.entry(name).or_insert(value);
            }
        }
        given
    }
}

/// The names of the servers, keys and folders that `client` would have used, had it been `given` all of `own`.
pub(super) fn withheld_choices(client: Client, own: &Variables, given: &Variables) -> Vec<String> {
    let is_choice = |name: &String| {
        let chooses = has_word(name, &CREDENTIAL_WORDS) || has_word(name, &SERVER_WORDS);
        (client.reads(name) && chooses) || name == client.folder_variable()
    };
    let withheld = own.iter().filter(|(name, value)| !value.is_empty() && !given.contains_key(*name));
    withheld.map(|(name, _)| upper_case(name)).filter(is_choice).collect()
}

impl Client {
    /// The variable that moves the client's settings and login to another folder.
    pub fn folder_variable(self) -> &'static str {
        match self {
            Self::ClaudeCode => "CLAUDE_CONFIG_DIR",
            Self::Codex => "CODEX_HOME",
            Self::GeminiCli => "GEMINI_CLI_HOME",
        }
    }

    /// The variables whose key the client may use in place of its login.
    fn key_variables(self) -> &'static [&'static str] {
        match self {
            Self::ClaudeCode => &["ANTHROPIC_API_KEY", "ANTHROPIC_AUTH_TOKEN", "CLAUDE_CODE_OAUTH_TOKEN"],
            Self::Codex => &["CODEX_API_KEY", "OPENAI_API_KEY"],
            Self::GeminiCli => &["GEMINI_API_KEY", "GOOGLE_API_KEY"],
        }
    }

    /// The starts of the variables of the client, and of the clouds that serve its models.
    fn prefixes(self) -> &'static [&'static str] {
        match self {
            // `CLAUDECODE` is among them. With it, the client may refuse to run as a nested session.
            Self::ClaudeCode => &["CLAUDE", "ANTHROPIC_", "AWS_", "CLOUD_ML_", "VERTEX_"],
            Self::Codex => &["CODEX_", "OPENAI_", "AZURE_"],
            Self::GeminiCli => &["GEMINI_", "GOOGLE_", "CODE_ASSIST_", "CLOUDSDK_", "GCLOUD_"],
        }
    }

    fn reads(self, name: &str) -> bool {
        has_prefix(name, self.prefixes())
    }
}

fn is_withheld(name: &str) -> bool {
    let may_redirect = Client::ALL.iter().any(|client| client.reads(name)) || has_prefix(name, &OTHER_PREFIXES);
    (may_redirect && !has_prefix(name, &HARMLESS_PREFIXES)) || has_word(name, &CREDENTIAL_WORDS)
}

fn variable(own: &Variables, name: &str) -> Option<(OsString, OsString)> {
    let name = OsString::from(name);
    let value = own.get(&name)?.clone();
    Some((name, value))
}

fn has_prefix(name: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

fn has_word(name: &str, words: &[&str]) -> bool {
    name.split('_').any(|word| words.contains(&word))
}

/// Windows ignores the case of names.
fn upper_case(name: &OsStr) -> String {
    name.to_string_lossy().to_ascii_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables(text: &str) -> Variables {
        let pairs = text.split_whitespace().filter_map(|entry| entry.split_once('='));
        pairs.map(|(name, value)| (name.into(), value.into())).collect()
    }

    fn exceptions(keys: bool, folder: bool, configured: &str) -> Exceptions {
        Exceptions { keys, folder, configured: configured.split_whitespace().map(str::to_owned).collect() }
    }

    #[test]
    fn no_client_inherits_a_server_an_account_or_a_key() {
        let kept = "PATH=/bin HOME=/h HTTPS_PROXY=p NVM_DIR=/n KEYBOARD=us CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1";
        let withheld = "ANTHROPIC_BASE_URL=u ANTHROPIC_AUTH_TOKEN=t CLAUDE_CODE_USE_BEDROCK=1 AWS_PROFILE=p CLAUDECODE=1 \
                        OPENAI_BASE_URL=u CODEX_HOME=/c GOOGLE_GEMINI_BASE_URL=u GOOGLE_GENAI_USE_VERTEXAI=1 \
                        OPENROUTER_API_KEY=k FOLKLORE_TOKEN=t OTEL_EXPORTER_OTLP_ENDPOINT=u Anthropic_Api_Key=k";
        for client in Client::ALL {
            let given = exceptions(false, false, "").apply(client, &variables(&format!("{kept} {withheld}")));
            assert_eq!(given, variables(kept), "{client:?}");
        }
    }

    #[test]
    fn a_client_gets_what_the_user_has_configured() {
        let key = "ANTHROPIC_API_KEY=k";
        let server = "ANTHROPIC_API_KEY=k ANTHROPIC_BASE_URL=u";
        for (own, exceptions, expected) in [
            ("ANTHROPIC_API_KEY=k OPENAI_API_KEY=o", exceptions(true, false, ""), key),
            (server, exceptions(true, false, ""), ""),
            (server, exceptions(true, false, "ANTHROPIC_BASE_URL=mine"), "ANTHROPIC_BASE_URL=mine"),
            (server, exceptions(true, false, "ANTHROPIC_BASE_URL=u"), server),
            (server, exceptions(false, false, "ANTHROPIC_BASE_URL ANTHROPIC_API_KEY UNSET"), server),
            ("CLAUDE_CONFIG_DIR=/a CODEX_HOME=/c", exceptions(false, true, ""), "CLAUDE_CONFIG_DIR=/a"),
            ("CLAUDE_CONFIG_DIR=/a", exceptions(false, true, "CLAUDE_CONFIG_DIR=/b"), "CLAUDE_CONFIG_DIR=/b"),
        ] {
            assert_eq!(exceptions.apply(Client::ClaudeCode, &variables(own)), variables(expected), "{exceptions:?}");
        }
    }

    #[test]
    fn only_the_clients_own_choices_are_reported_as_withheld() {
        let own =
            variables("ANTHROPIC_BASE_URL=u CLAUDE_CONFIG_DIR=/a CLAUDECODE=1 OPENAI_API_KEY=o ANTHROPIC_API_KEY=");
        let named = withheld_choices(Client::ClaudeCode, &own, &Variables::new());
        assert_eq!(named, ["ANTHROPIC_BASE_URL", "CLAUDE_CONFIG_DIR"]);
    }
}
