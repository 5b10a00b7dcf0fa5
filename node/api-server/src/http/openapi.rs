//! Generates the OpenAPI 3.1 description from the operation table and the schemas of its types.

use std::sync::LazyLock;

use folklore_api::ErrorBody;
use folklore_scope::Environment;
use regex::Regex;
use schemars::{Schema, SchemaGenerator, generate::SchemaSettings, transform::RecursiveTransform};
use serde_json::{Map, Value, json};

use super::{
    environments::Treatment,
    import::NDJSON,
    operation::{Content, Operation, Route},
};
use crate::access::Access;

/// The status, component name and meaning of each error response.
const ERRORS: [(u16, &str, &str); 9] = [
    (400, "BadRequest", "The request is invalid. Do not retry it."),
    (401, "Unauthorized", "The token is missing, wrong or revoked."),
    (403, "Refused", "Denied by the token's scope, a bank's policy, a run's lease or the Host and Origin checks."),
    (404, "NotFound", "The id or name does not exist."),
    (408, "Timeout", "The request body arrived too slowly."),
    (409, "Conflict", "The request conflicts with stored state."),
    (413, "TooLarge", "The request body exceeds the operation's limit."),
    (500, "Failed", "The operation failed."),
    (503, "Unavailable", "The daemon is busy or stopping. Retry later."),
];

const ENVIRONMENT_MEANING: &str = "Where the request takes place, such as `staging`. The default is `production`.";
const BINARY: &str = "application/octet-stream";

pub(super) fn document(routes: &[Route]) -> Value {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into())
        .with_transform(RecursiveTransform(plain_description));
    // A field with a default is optional in a request, but always present in a response.
    let mut requests = settings.clone().for_deserialize().into_generator();
    let mut responses = settings.for_serialize().into_generator();
    let mut paths = json!({});
    for Route { operation, .. } in routes {
        let method = operation.method.as_str().to_lowercase();
        paths[operation.path][method] = describe(operation, &mut requests, &mut responses);
    }
    let error = json!({"application/json": {"schema": responses.subschema_for::<ErrorBody>()}});
    let errors = ERRORS.map(|(_, name, meaning)| (name.to_owned(), json!({"description": meaning, "content": error})));
    // For a type that goes both ways, the request's schema is the one that describes both.
    let mut schemas = responses.take_definitions(true);
    schemas.extend(requests.take_definitions(true));
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Folklore",
            "version": env!("CARGO_PKG_VERSION"),
            "summary": "Peer-to-peer memory for AI agents.",
            "description": "Requests with unknown fields are rejected. Clients must ignore unknown response fields.",
            "license": {"name": env!("CARGO_PKG_LICENSE"), "identifier": env!("CARGO_PKG_LICENSE")},
        },
        "security": [{"token": []}],
        "paths": paths,
        "components": {
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
            "responses": Map::from_iter(errors),
            "schemas": schemas,
        },
    })
}

fn describe(operation: &Operation, requests: &mut SchemaGenerator, responses: &mut SchemaGenerator) -> Value {
    let mut described = json!({
        "operationId": operation.path.trim_start_matches("/v1").trim_start_matches('/').replace(['/', '.'], "_"),
        "summary": operation.summary,
        "description": operation.access.to_string(),
        "responses": {"200": {"description": "Success.", "content": content(&operation.response, responses)}},
    });
    for (status, name, _) in ERRORS.into_iter().filter(|(status, ..)| can_fail_with(operation, *status)) {
        described["responses"][status.to_string()] = json!({"$ref": format!("#/components/responses/{name}")});
    }
    if matches!(operation.access, Access::Public) {
        described["security"] = json!([]);
    }
    let mut headers = operation.headers.clone();
    if let Some(treatment) = operation.environments {
        described["description"] = format!("{} {treatment}", operation.access).into();
        if matches!(treatment, Treatment::Within | Treatment::WithinNamed) {
            headers.push((Environment::HEADER, ENVIRONMENT_MEANING));
        }
    }
    if !headers.is_empty() {
        let schema = json!({"type": "string", "minLength": 1});
        let parameter =
            |&(name, meaning)| json!({"name": name, "in": "header", "description": meaning, "schema": schema});
        described["parameters"] = headers.iter().map(parameter).collect();
    }
    if let Some(request) = &operation.request {
        described["requestBody"] = json!({
            "description": format!("At most {} bytes.", operation.body_limit),
            "required": true,
            "content": content(request, requests),
        });
    }
    described
}

fn can_fail_with(operation: &Operation, status: u16) -> bool {
    match status {
        401 => !matches!(operation.access, Access::Public),
        403 | 500 | 503 => true,
        _ => operation.request.is_some(),
    }
}

fn content(content: &Content, generator: &mut SchemaGenerator) -> Value {
    let schema = (content.schema)(generator);
    // OpenAPI 3.1 has no keyword for the JSON inside a body that is not itself JSON.
    let described = match content.media_type {
        NDJSON => json!({
            "schema": {"type": "string", "description": "One JSON event per line."},
            "x-itemSchema": schema,
        }),
        BINARY => json!({
            "schema": {"type": "string", "format": "binary", "description": "A line of JSON, then the files it lists."},
            "x-firstLineSchema": schema,
        }),
        _ => json!({"schema": schema}),
    };
    json!({content.media_type: described})
}

/// Descriptions come from doc comments. Replaces their rustdoc links with the link text and joins wrapped lines.
fn plain_description(schema: &mut Schema) {
    static LINK: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\[([^\]]+)\]\([\w:]+\)|\[(`[^`]+`)\]").expect("a valid pattern"));
    if let Some(Value::String(text)) = schema.get_mut("description") {
        let paragraphs = text.split("\n\n").map(|paragraph| LINK.replace_all(paragraph, "$1$2").replace('\n', " "));
        *text = paragraphs.collect::<Vec<_>>().join("\n\n");
    }
}
