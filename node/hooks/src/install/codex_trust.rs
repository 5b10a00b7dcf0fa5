//! Whether Codex will run a hook. It silently skips every handler whose hash the user has not trusted in `/hooks`.

use std::path::Path;

use folklore_workspace::{Agent, user_dir};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use toml::de::DeTable;

use super::{InstalledHook, settings_file};

/// The events whose Folklore handler has no trust, or has changed since it was trusted.
pub fn untrusted_events(hook: &InstalledHook) -> Vec<String> {
    let read = |path: &Path| settings_file::read(path).unwrap_or_default();
    let config = user_dir(Agent::Codex).map(|dir| read(&dir.join("config.toml"))).unwrap_or_default();
    let config = DeTable::parse(&config).ok();
    let trusted_hash = |key: &str| {
        let entry = config.as_ref()?.get_ref().get("hooks")?.get_ref().get("state")?.get_ref().get(key)?;
        entry.get_ref().get("trusted_hash")?.get_ref().as_str()
    };
    let settings: Value = serde_json::from_str(&read(&hook.settings)).unwrap_or_default();
    let files = [hook.settings.clone(), hook.settings.canonicalize().unwrap_or_default()];
    let is_trusted = |event: &str| {
        let name = snake_case(event);
        let mut handlers = numbered(&settings["hooks"][event])
            .flat_map(|(g, group)| numbered(&group["hooks"]).map(move |(h, handler)| (g, h, group, handler)));
        handlers.any(|(g, h, group, handler)| {
            let is_own = handler["command"].as_str().and_then(shlex::split).is_some_and(|words| words == hook.words);
            let mut trusted =
                files.iter().filter_map(|file| trusted_hash(&format!("{}:{name}:{g}:{h}", file.display())));
            is_own && trusted.any(|trusted| hash(&name, group, handler).is_none_or(|hash| hash == trusted))
        })
    };
    hook.events.iter().filter(|event| !is_trusted(event)).cloned().collect()
}

fn numbered(list: &Value) -> impl Iterator<Item = (usize, &Value)> {
    list.as_array().into_iter().flatten().enumerate()
}

/// `None` for a handler with other fields than `install` writes, whose normal form is unknown.
fn hash(event: &str, group: &Value, handler: &Value) -> Option<String> {
    let timeout = handler["timeout"].as_u64().filter(|_| group.get("matcher").is_none())?;
    let normal = json!({"async": false, "command": handler["command"], "timeout": timeout, "type": "command"});
    let digest = Sha256::digest(json!({"event_name": event, "hooks": [normal]}).to_string());
    (handler.as_object()?.len() == 3).then(|| format!("sha256:{}", data_encoding::HEXLOWER.encode(&digest)))
}

fn snake_case(name: &str) -> String {
    let spaced = name.chars().flat_map(|c| c.is_uppercase().then_some('_').into_iter().chain(c.to_lowercase()));
    spaced.skip(1).collect()
}
