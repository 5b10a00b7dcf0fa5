//! Lasting tokens, the remote listener and uploads.

mod isolation;
mod listener;
mod login;
mod probes;
mod requests;

use folklore_tests::{Node, http_client::HttpClient, node::text};
use serde_json::{Value, json};

/// Creates a token from the arguments of `token create`, and returns a client that uses it.
pub(crate) fn client(node: &Node, args: &str) -> HttpClient {
    let created = node.json(["token", "create"].into_iter().chain(args.split(' ')));
    HttpClient::new(node.http().address, &text(&created["token"]))
}

#[track_caller]
fn ok(client: &HttpClient, operation: &str, request: Value) -> Value {
    let (status, response) = client.post(operation, &request);
    assert_eq!(status, 200, "{operation} {request}: {response}");
    response
}

fn with(mut object: Value, field: &str, value: &str) -> Value {
    object[field] = json!(value);
    object
}

/// The body of an upload of one file.
fn upload(mut manifest: Value, name: &str, content: &str) -> String {
    manifest["files"] = json!([{"name": name, "size": content.len()}]);
    format!("{manifest}\n{content}")
}

/// The head of a `POST`. Each of `headers` ends with a line break.
fn head(client: &HttpClient, path: &str, headers: &str) -> String {
    let (host, token) = (client.address, client.token());
    format!(
        "POST {path} HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n{headers}\r\n"
    )
}

fn exchange(client: &HttpClient, request: &str) -> (u16, String) {
    let response = String::from_utf8(client.raw(request.as_bytes()).unwrap()).unwrap();
    (response[9..12].parse().unwrap(), response.split_once("\r\n\r\n").unwrap().1.into())
}

fn post_with(client: &HttpClient, path: &str, headers: &str, body: &str) -> (u16, String) {
    exchange(client, &(head(client, path, &format!("{headers}Content-Length: {}\r\n", body.len())) + body))
}
