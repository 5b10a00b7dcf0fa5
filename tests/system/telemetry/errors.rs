//! What an exporter and the log are told about a request that fails.

use std::{io::Write, net::TcpStream};

use super::*;

fn body_of(response: &str) -> &str {
    response.split_once("\r\n\r\n").expect("a whole response").1
}

#[test]
fn errors_are_a_status_in_the_encoding_of_the_request() {
    let node = node();
    let stranger = HttpClient::new(node.http().address, "wrong");
    let long_project = format!("Folklore-Project: {}\r\n", "p".repeat(201));
    for signal in ["traces", "logs"] {
        for (client, http_status, rpc_code, api_code) in
            [(node.http(), 400, 3_u8, "bad-request"), (&stranger, 401, 16, "refused")]
        {
            let (status, response) = send(client, signal, &format!("{JSON}{long_project}"), b"");
            let body: Value = serde_json::from_str(body_of(&response)).unwrap();
            let message = text(&body["message"]);
            let error = json!({"code": api_code, "message": message});
            assert_eq!(status, http_status);
            assert_eq!(body, json!({"code": rpc_code, "message": message, "error": error}));

            let (status, response) = send(client, signal, &format!("{PROTOBUF}{long_project}"), b"");
            assert_eq!(status, http_status);
            assert!(response.contains("content-type: application/x-protobuf\r\n"), "{response}");
            // Field 1 is the code, and field 2 the message, whose length fits one byte.
            let mut expected = vec![0x08, rpc_code, 0x12, u8::try_from(message.len()).unwrap()];
            expected.extend(message.bytes());
            assert_eq!(body_of(&response).as_bytes(), expected);
        }
    }
    let (_, other_route) = send(&stranger, "recall", PROTOBUF, b"");
    assert!(body_of(&other_route).starts_with(r#"{"error":"#), "{other_route}");

    until("the warning", PATIENCE, || node.logged().contains("OTLP batch with 401").then_some(()));
    assert_eq!(node.logged().matches("refused an OTLP batch").count(), 2, "{}", node.logged());
}

#[test]
fn a_request_above_the_configured_limit_is_logged_with_the_remedies() {
    let mut node = Node::new("fleet");
    fs::write(node.data().join("folklore.toml"), "[hooks]\notlp_request_bytes = 1000\n").unwrap();
    node.up();
    for (length, expected) in [(1000, 200), (1001, 413)] {
        let plain = format!("{{{}}}", " ".repeat(length - 2));
        assert_eq!(send(node.http(), "traces", JSON, plain.as_bytes()).0, expected);
        let compressed = zstd::encode_all(plain.as_bytes(), 1).unwrap();
        assert_eq!(send(node.http(), "traces", &format!("{JSON}Content-Encoding: zstd\r\n"), &compressed).0, expected);
    }
    for remedy in ["OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "raise hooks.otlp_request_bytes"] {
        until("the warning", PATIENCE, || node.logged().contains(remedy).then_some(()));
    }
}

#[test]
fn grpc_connections_are_logged_at_growing_intervals() {
    let node = node();
    for _ in 0..10 {
        let mut stream = TcpStream::connect(node.http().address).unwrap();
        stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").unwrap();
    }
    for count in ["(1 so far)", "(10 so far)"] {
        until("the warning", PATIENCE, || node.logged().contains(count).then_some(()));
    }
    assert_eq!(node.logged().matches("OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf").count(), 2, "{}", node.logged());
}
