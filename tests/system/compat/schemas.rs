//! The JSON schemas of every route and MCP tool, which also cover the fields that no recorded call uses.

use std::{collections::BTreeSet, process::Command};

use folklore_tests::{Node, command::finish, node::text};
use serde_json::{Value, json};

use super::{RELEASES_WITH_HOOKS, fixtures, recorded};

/// Ends the expansion of a schema that contains itself.
const MAX_DEPTH: usize = 24;
/// A released client fails on a value that it does not know. These were added nevertheless, so the daemon replaces
/// them for such a client. Put a new value into a new field instead of extending this list.
const REPLACED_VALUES: [&str; 3] =
    [r#".notes[].kind="personal""#, r#".notes[].kind="outdated""#, r#".notes[].kind="withheld""#];

/// What a schema allows and requires, by path.
#[derive(Default)]
struct Fields {
    /// `path`, `path:type` and `path=value`.
    allowed: BTreeSet<String>,
    /// The required fields, except those that only one alternative of a union requires.
    required: BTreeSet<String>,
}

impl Fields {
    /// `document` is where references are resolved.
    fn of(schema: &Value, document: &Value) -> Self {
        let mut fields = Self::default();
        fields.add(schema, document, "", false, 0);
        fields
    }

    fn add(&mut self, schema: &Value, document: &Value, path: &str, is_alternative: bool, depth: usize) {
        if depth == MAX_DEPTH || schema.is_null() {
            return;
        }
        let list = |key: &str| match &schema[key] {
            Value::Array(items) => items.iter().collect(),
            Value::Null => Vec::new(),
            item => vec![item],
        };
        self.allowed.insert(path.to_owned());
        self.allowed.extend(list("type").iter().map(|kind| format!("{path}:{}", text(kind))));
        self.allowed.extend([list("enum"), list("const")].concat().iter().map(|value| format!("{path}={value}")));
        self.required
            .extend(list("required").iter().filter(|_| !is_alternative).map(|n| format!("{path}.{}", text(n))));
        let mut descend = |child: &Value, suffix: &str, is_alternative: bool| {
            self.add(child, document, &format!("{path}{suffix}"), is_alternative, depth + 1);
        };
        if let Some(reference) = schema["$ref"].as_str() {
            descend(document.pointer(&reference[1..]).expect(reference), "", is_alternative);
        }
        list("allOf").iter().for_each(|part| descend(part, "", is_alternative));
        [list("oneOf"), list("anyOf")].concat().iter().for_each(|part| descend(part, "", true));
        descend(&schema["items"], "[]", false);
        if schema["additionalProperties"].is_object() {
            descend(&schema["additionalProperties"], ".*", false);
        }
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            descend(property, &format!(".{name}"), false);
        }
    }

    fn removed_since(&self, old: &Self) -> Vec<String> {
        old.allowed.difference(&self.allowed).map(|entry| format!("lacks {entry}")).collect()
    }

    /// The values that were added to a field for which `old` lists its values.
    fn values_added_since(&self, old: &Self) -> Vec<String> {
        let closed: BTreeSet<&str> = old.allowed.iter().filter_map(|entry| Some(entry.split_once('=')?.0)).collect();
        let is_closed = |entry: &&String| entry.split_once('=').is_some_and(|(path, _)| closed.contains(path));
        self.allowed.difference(&old.allowed).filter(is_closed).map(|entry| format!("adds {entry}")).collect()
    }

    /// Why a request that was valid under `old` may no longer be.
    fn request_breaks(&self, old: &Self) -> Vec<String> {
        let has_old_parent =
            |field: &&String| field.rsplit_once('.').is_some_and(|(parent, _)| old.allowed.contains(parent));
        let demands = self.required.difference(&old.required).filter(has_old_parent);
        demands.map(|field| format!("now requires {field}")).chain(self.removed_since(old)).collect()
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

/// The first release had no OpenAPI document.
fn released_document(release: &str) -> Value {
    let mut unpack = Command::new("gzip");
    unpack.arg("-dc").arg(fixtures().join(release).join("openapi.json.gz"));
    finish(unpack, None).ok().json()
}

fn served_document() -> Value {
    let node = Node::started("node");
    serde_json::from_str(&node.http().request("GET", "/openapi.json", "").unwrap().1).unwrap()
}

/// What a generated client names its types and methods after.
fn names(document: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (kind, components) in entries(&document["components"]) {
        names.extend(entries(components).map(|(name, _)| format!("{kind}/{name}")));
    }
    for (path, methods) in entries(&document["paths"]) {
        for (method, operation) in entries(methods) {
            names.insert(format!("{} for {method} {path}", text(&operation["operationId"])));
        }
    }
    names
}

#[test]
fn schemas_and_operations_keep_their_names() {
    let new = served_document();
    let current_names = names(&new);
    for release in RELEASES_WITH_HOOKS {
        let old = released_document(release);
        let released_names = names(&old);
        assert!(released_names.len() > 100, "{release}: {released_names:?}");
        let missing: Vec<_> = released_names.difference(&current_names).collect();
        assert!(missing.is_empty(), "names of {release} are gone: {missing:?}");
        // A name that now stands for another type is as much of a break.
        for (name, schema) in entries(&old["components"]["schemas"]) {
            let current = Fields::of(&new["components"]["schemas"][name], &new);
            let removed = current.removed_since(&Fields::of(schema, &old));
            assert!(removed.is_empty(), "{name} of {release}: {removed:?}");
        }
    }
}

#[test]
fn routes_keep_their_request_and_response_fields() {
    let new = served_document();
    for release in RELEASES_WITH_HOOKS {
        let old = released_document(release);
        let (mut breaks, mut compared) = (Vec::new(), 0);
        for (path, methods) in entries(&old["paths"]) {
            for (method, before) in entries(methods) {
                let after = &new["paths"][path][method];
                assert!(after.is_object(), "{method} {path} is gone");
                let mut found = Vec::new();
                for (media, body) in entries(&before["requestBody"]["content"]) {
                    let current = Fields::of(&after["requestBody"]["content"][media]["schema"], &new);
                    found.extend(current.request_breaks(&Fields::of(&body["schema"], &old)));
                }
                for (media, body) in entries(&before["responses"]["200"]["content"]) {
                    let released = Fields::of(&body["schema"], &old);
                    compared += released.allowed.len();
                    let current = Fields::of(&after["responses"]["200"]["content"][media]["schema"], &new);
                    found.extend(current.removed_since(&released));
                    let added = current.values_added_since(&released).into_iter();
                    found.extend(added.filter(|added| !REPLACED_VALUES.iter().any(|value| added.ends_with(value))));
                }
                breaks.extend(found.iter().map(|problem| format!("{method} {path} {problem}")));
            }
        }
        assert!(compared > 1000 && breaks.is_empty(), "of {compared} entries:\n{}", breaks.join("\n"));
    }
}

#[test]
fn mcp_tools_keep_their_arguments() {
    for release in RELEASES_WITH_HOOKS {
        let node = Node::started("node");
        let hello =
            json!({"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "t", "version": "1"}});
        let messages = [
            json!({"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": hello}),
            json!({"jsonrpc": "2.0", "method": "notifications/initialized"}),
            json!({"jsonrpc": "2.0", "id": 2, "method": "tools/list"}),
        ];
        let output = node.run_with(["mcp"], &messages.map(|message| format!("{message}\n")).concat()).ok().stdout;
        let answer: Value = serde_json::from_str(output.lines().next_back().unwrap()).unwrap();
        let arguments = |tool: &Value| Fields::of(&tool["inputSchema"], &tool["inputSchema"]);
        for old in recorded(release, "mcp.jsonl") {
            let new = answer["result"]["tools"].as_array().unwrap().iter().find(|tool| tool["name"] == old["name"]);
            let new = new.unwrap_or_else(|| panic!("the tool {} is gone", old["name"]));
            let breaks = arguments(new).request_breaks(&arguments(&old));
            assert!(breaks.is_empty(), "{}: {breaks:?}", old["name"]);
        }
    }
}

#[test]
fn the_comparison_allows_optional_additions_only() {
    let schema = |properties: Value, required: &[&str]| {
        Fields::of(&json!({"type": "object", "properties": properties, "required": required}), &Value::Null)
    };
    let (id, kind) = (json!({"type": "string"}), json!({"enum": ["a", "b"]}));
    let old = schema(json!({"id": id, "kind": kind}), &["id"]);
    let added = json!({"id": id, "kind": {"enum": ["a", "b", "c"]}, "new": {"required": ["part"]}});
    assert!(schema(added.clone(), &[]).request_breaks(&old).is_empty());
    assert_eq!(schema(added, &[]).values_added_since(&old), [r#"adds .kind="c""#]);
    for broken in [
        schema(json!({"id": id}), &["id"]),
        schema(json!({"id": {"type": "integer"}, "kind": kind}), &["id"]),
        schema(json!({"id": id, "kind": {"enum": ["a"]}}), &["id"]),
        schema(json!({"id": id, "kind": kind}), &["id", "kind"]),
    ] {
        assert!(!broken.request_breaks(&old).is_empty());
    }
}
