//! What the HTTP server answers to requests that never reach a service.

use folklore_tests::Node;
use serde_json::{Value, json};

/// Sends a GET request with exactly these headers. Returns the status and the body.
fn get(node: &Node, path: &str, headers: &[&str]) -> (u16, String) {
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    let request = format!("GET {path} HTTP/1.1\r\n{headers}Connection: close\r\n\r\n");
    let reply = String::from_utf8(node.http().raw(request.as_bytes()).unwrap()).unwrap();
    let (head, body) = reply.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

/// The `Host` and `Authorization` headers that the node accepts.
fn valid_headers(node: &Node) -> (String, String) {
    (format!("Host: {}", node.http().address), format!("Authorization: Bearer {}", node.http().token()))
}

#[track_caller]
fn assert_error((status, body): (u16, String), expected: (u16, &str), says: &str) {
    let error = serde_json::from_str::<Value>(&body).unwrap()["error"].take();
    assert_eq!((status, error["code"].as_str().unwrap()), expected, "{body}");
    assert!(error["message"].as_str().unwrap().contains(says), "{body}");
}

#[test]
fn only_public_routes_answer_without_a_valid_token() {
    let node = Node::started("a");
    let (host, bearer) = valid_headers(&node);
    assert_eq!(get(&node, "/healthz", &[&host]), (200, json!({"ok": true}).to_string()));
    for (path, headers, says) in [
        ("/v1/status", &[host.as_str()][..], "no token"),
        ("/v1/status", &[&host, "Authorization: Bearer wrong"], "invalid token"),
        ("/v1/status", &[&host, "Authorization: Bearer "], "no token"),
        ("/v1/status", &[&host, &bearer.replace("Bearer", "Basic")], "no token"),
        ("/v1/status", &[&host, &bearer, &bearer], "no token"),
        ("/v1/nothing", &[&host], "no token"),
        ("/v1/teach", &[&host], "no token"),
    ] {
        assert_error(get(&node, path, headers), (401, "refused"), says);
    }
    assert_eq!(get(&node, "/v1/status", &[&host, &bearer]).0, 200);
}

#[test]
fn a_foreign_host_or_origin_is_refused_even_with_the_token() {
    let node = Node::started("a");
    let (host, bearer) = valid_headers(&node);
    let port = node.http().address.port();
    let status = |headers: &[&str]| get(&node, "/v1/status", &[headers, &[&bearer]].concat());
    for other in [format!("Host: other.example:{port}"), "Host: 127.0.0.1:1".to_owned()] {
        assert_error(status(&[&other]), (403, "refused"), "Host header");
    }
    for origin in ["http://other.example:PORT", "null", "https://127.0.0.1:PORT", "http://localhost:PORT"] {
        let origin = format!("Origin: {}", origin.replace("PORT", &port.to_string()));
        assert_error(status(&[&host, &origin]), (403, "refused"), "cross-origin");
    }
    for hosts in [&[][..], &[host.as_str(), &host]] {
        assert!([400, 403].contains(&status(hosts).0), "{hosts:?}");
    }
    assert_eq!(status(&[&host, &format!("Origin: http://127.0.0.1:{port}")]).0, 200);
    assert_eq!(status(&[&format!("Host: localhost:{port}")]).0, 200);
}

#[test]
fn each_route_has_its_own_body_limit() {
    let node = Node::started("a");
    let (host, bearer) = valid_headers(&node);
    let description: Value = serde_json::from_str(&get(&node, "/openapi.json", &[&host]).1).unwrap();
    for path in ["/v1/teach", "/v1/recall", "/v1/import"] {
        let stated = description["paths"][path]["post"]["requestBody"]["description"].as_str().unwrap();
        let limit: usize = stated.split(' ').find_map(|word| word.parse().ok()).unwrap();
        let post = |size| node.http().request("POST", path, &"x".repeat(size)).unwrap();
        assert_error(post(limit), (400, "bad-request"), "JSON");
        assert_error(post(limit + 1), (413, "bad-request"), "the limit");
    }
    assert_eq!(get(&node, "/v1/status", &[&host, &bearer]).0, 200);
}

#[test]
fn malformed_requests_say_what_is_wrong_with_them() {
    let node = Node::started("a");
    let unknown_format = json!({"paths": [node.scratch()], "format": "unknown"}).to_string();
    for (path, body, says) in [
        ("/v1/teach", "{", "EOF"),
        ("/v1/teach", "", "missing field `kind`"),
        ("/v1/teach", r#"{"kind":"strategy","title":"t","contents":"c"}"#, "unknown field `contents`"),
        ("/v1/teach", r#"{"kind":"advice","title":"t","content":"c"}"#, "unknown variant `advice`"),
        ("/v1/teach", r#"{"kind":"strategy","title":"\uzz00","content":"c"}"#, "invalid escape"),
        ("/v1/recall", r#"["x"]"#, "not a JSON object"),
        ("/v1/rate", r#"{"id":"x","verdict":"good"}"#, "unknown variant `good`"),
        ("/v1/import", r#"{"paths":[]}"#, "no paths"),
        ("/v1/import", r#"{"paths":["a.json"]}"#, "absolute"),
        ("/v1/import", &unknown_format, "format"),
    ] {
        assert_error(node.http().request("POST", path, body).unwrap(), (400, "bad-request"), says);
    }
    assert_eq!(node.lessons().len(), 0);
}

#[test]
fn unknown_routes_and_wrong_methods_are_json_errors() {
    let node = Node::started("a");
    for (method, path, expected, says) in [
        ("GET", "/", (404, "not-found"), "no endpoint at /"),
        ("GET", "/v1/nothing", (404, "not-found"), "no endpoint at /v1/nothing"),
        ("GET", "/v1/teach", (405, "bad-request"), "does not take GET"),
        ("POST", "/v1/status", (405, "bad-request"), "does not take POST"),
    ] {
        assert_error(node.http().request(method, path, "").unwrap(), expected, says);
    }
}
