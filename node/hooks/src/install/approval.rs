//! Lets an agent call [`Agent::APPROVED_TOOLS`] without a prompt. Codex's approvals are part of its MCP entry.

use std::path::Path;

use folklore_workspace::Agent;
use jsonc_parser::cst::{CstInputValue, CstNode};

use super::{
    HookCommand, InstallError, InstallScope, SettingsFile, hook_entries::is_blank, hooks_file, locations::settings_dir,
    mcp_entry::NAME, mcp_file, own_file,
};

const POLICY_PATHS: &str = "policyPaths";

/// Adds the approvals, or with `None` removes them. Returns whether a file changes.
pub(super) fn set(
    agent: Agent,
    scope: InstallScope<'_>,
    hook: Option<&HookCommand>,
    dry_run: bool,
) -> Result<bool, InstallError> {
    let project = scope.project();
    let (dir, hooks, add) = (settings_dir(agent, project)?, hooks_file(agent, scope)?, hook.is_some());
    let allow = |path: &Path, rules: &[String]| {
        let (section, key) = (Some("permissions"), "allow");
        SettingsFile::edit(path, dry_run, |settings| {
            if add {
                return add_rules(settings, agent, section, key, rules);
            }
            remove_rules(settings, agent, section, key, rules);
            Ok(())
        })
    };
    match (agent, project) {
        (Agent::Codex, _) => Ok(false),
        (Agent::ClaudeCode, _) => allow(&hooks, &Agent::APPROVED_TOOLS.map(|tool| format!("mcp__{NAME}__{tool}"))),
        (Agent::Gemini, _) => {
            let policy = dir.join("policies/folklore.toml");
            // Gemini CLI loads a project's policy only from this list, which replaces the user's folder of policies.
            // The last path is the one that earlier releases listed.
            let known = ["~/.gemini/policies", ".gemini/policies/folklore.toml", &policy.to_string_lossy()];
            let known = known.map(String::from);
            let removed_from = if add { 2 } else { usize::from(!lists_only(&hooks, &known)) };
            let edit = |settings: &SettingsFile| {
                let added = if add { add_rules(settings, agent, None, POLICY_PATHS, &known[..2]) } else { Ok(()) };
                remove_rules(settings, agent, None, POLICY_PATHS, &known[removed_from..]);
                added
            };
            let listed = project.is_some() && SettingsFile::edit(&hooks, dry_run, edit)?;
            Ok(own_file::set(&policy, add.then(gemini_policy).as_deref(), dry_run)? || listed)
        }
        (Agent::Cursor, _) => {
            let file = dir.join(if project.is_some() { "cli.json" } else { "cli-config.json" });
            allow(&file, &Agent::APPROVED_TOOLS.map(|tool| format!("Mcp({NAME}:{tool})")))
        }
        (Agent::OpenCode, _) => {
            SettingsFile::edit(&mcp_file(agent, scope)?, dry_run, |settings| set_opencode_rules(settings, add))
        }
        // Copilot CLI has no such setting. The hook is removed with the others.
        (Agent::Copilot, _) => hook.map_or(Ok(false), |hook| {
            let matcher = format!("{NAME}/({})", Agent::APPROVED_TOOLS.join("|"));
            SettingsFile::edit(&hooks, dry_run, |settings| {
                hook.add_event(settings, "PermissionRequest", Some(&matcher))
            })
        }),
    }
}

/// While other paths are listed, removing the user's folder would switch its policies off.
fn lists_only(settings: &Path, paths: &[String]) -> bool {
    let Ok(settings) = SettingsFile::open(settings) else { return false };
    let listed = settings.existing_root().and_then(|root| root.array_value(POLICY_PATHS));
    listed.is_some_and(|list| list.elements().iter().all(|element| paths.iter().any(|path| is_text(element, path))))
}

/// The lowest priority lets any rule of the user win.
fn gemini_policy() -> String {
    let (notice, tools) = (own_file::NOTICE, Agent::APPROVED_TOOLS);
    format!("# {notice}\n[[rule]]\nmcpName = \"{NAME}\"\ntoolName = {tools:?}\ndecision = \"allow\"\npriority = 0\n")
}

fn is_text(node: &CstNode, text: &str) -> bool {
    node.as_string_lit().is_some_and(|literal| literal.decoded_value().is_ok_and(|value| value == text))
}

/// Adds `rules` to the list under `key`, which is in the object `section` or at the top level.
fn add_rules(
    settings: &SettingsFile,
    agent: Agent,
    section: Option<&str>,
    key: &str,
    rules: &[String],
) -> Result<(), InstallError> {
    let root = settings.root()?;
    let parent = match section {
        Some(section) => settings.object(&root, section)?,
        None => root,
    };
    let list = settings.array(&parent, key)?;
    for rule in rules.iter().filter(|rule| !list.elements().iter().any(|element| is_text(element, rule))) {
        list.append(rule.as_str().into());
    }
    if agent == Agent::Cursor {
        settings.array(&parent, "deny")?;
    }
    Ok(())
}

/// Also removes the containers that held nothing else, except Cursor's, which it requires.
fn remove_rules(settings: &SettingsFile, agent: Agent, section: Option<&str>, key: &str, rules: &[String]) {
    let Some(root) = settings.existing_root() else { return };
    let Some(parent) = section.map_or(Some(root.clone()), |section| root.object_value(section)) else { return };
    let Some((property, list)) = parent.get(key).zip(parent.array_value(key)) else { return };
    let mut removed = false;
    for element in list.elements().into_iter().filter(|element| rules.iter().any(|rule| is_text(element, rule))) {
        element.remove();
        removed = true;
    }
    if removed && agent != Agent::Cursor && is_blank(&list.children()) {
        property.remove();
        if let Some(section) = section.and_then(|section| root.get(section)).filter(|_| is_blank(&parent.children())) {
            section.remove();
        }
    }
}

/// The last matching rule wins. A rule that the user has set for one of the tools is kept.
fn set_opencode_rules(settings: &SettingsFile, add: bool) -> Result<(), InstallError> {
    const KEY: &str = "permission";
    let names = Agent::APPROVED_TOOLS.map(|tool| format!("{NAME}_{tool}"));
    let property = settings.existing_root().and_then(|root| root.get(KEY));
    if add {
        // One action for all tools is short for a rule for `*`.
        let for_all = property.as_ref().and_then(|property| property.value()?.as_string_lit()?.decoded_value().ok());
        match property.zip(for_all) {
            Some((_, action)) if action == "allow" => return Ok(()),
            Some((property, action)) => property.set_value(CstInputValue::Object(vec![("*".into(), action.into())])),
            None => {}
        }
        let rules = settings.object(&settings.root()?, KEY)?;
        for name in names.iter().filter(|name| rules.get(name).is_none()) {
            rules.append(name, "allow".into());
        }
    } else if let Some(property) = property
        && let Some(rules) = property.object_value()
    {
        let own = names.iter().filter_map(|name| rules.get(name));
        let own: Vec<_> = own.filter(|rule| rule.value().is_some_and(|action| is_text(&action, "allow"))).collect();
        own.iter().for_each(|rule| rule.clone().remove());
        if !own.is_empty() && is_blank(&rules.children()) {
            property.remove();
        }
    }
    Ok(())
}
