//! The remote listener, here bound to loopback.

use std::{fs, net::SocketAddr, process::Command};

use folklore_tests::{Node, command::finish, folklore, http_client::HttpClient};

use super::{client, exchange, login::session};

fn start(node: &mut Node, flags: &str) -> SocketAddr {
    node.up_args.extend(flags.split_whitespace().chain(["-v"]).map(Into::into));
    node.up();
    let log = node.logged();
    let line = log.lines().find(|line| line.contains("serving remote clients")).unwrap();
    line.rsplit_once("://").unwrap().1.parse().unwrap()
}

#[test]
fn it_does_not_start_without_tls_or_a_proxy() {
    let node = Node::new("fleet");
    for (flags, reason) in [
        ("", "--behind-proxy"),
        ("--behind-proxy --tls-cert missing.pem", "--tls-key"),
        ("--tls-cert missing.pem --tls-key missing.pem", "missing.pem"),
        ("--behind-proxy --allowed-host *", "allowed host"),
    ] {
        let ran = node.run(["up", "--serve", "127.0.0.1:0"].into_iter().chain(flags.split_whitespace())).code(2);
        assert!(ran.stderr.contains(reason), "{}", ran.stderr);
    }
}

#[test]
fn behind_a_proxy_it_checks_host_and_origin_and_refuses_the_per_start_token() {
    let mut node = Node::new("fleet");
    let address = start(&mut node, "--serve 127.0.0.1:0 --behind-proxy --allowed-host Memory.test");
    assert_eq!(HttpClient::new(address, node.http().token()).get("status").0, 401);
    let agent = HttpClient::new(address, client(&node, "agent").token());
    for (headers, expected) in [
        ("Host: memory.test", 200),
        ("Host: MEMORY.test:8443", 200),
        ("Host: memory.test\r\nOrigin: https://memory.test", 200),
        ("Host: memory.test\r\nOrigin: https://other.test", 403),
        ("Host: memory.test\r\nOrigin: null", 403),
        ("Host: memory.test.other.test", 403),
        ("Host: other.test\r\nX-Forwarded-Host: memory.test", 403),
    ] {
        let rest = format!("Authorization: Bearer {}\r\nConnection: close\r\n\r\n", agent.token());
        let status = |path| exchange(&agent, &format!("GET {path} HTTP/1.1\r\n{headers}\r\n{rest}")).0;
        assert_eq!((status("/v1/status"), status("/mcp") == 403), (expected, expected == 403), "{headers}");
    }
}

#[test]
fn it_accepts_the_dashboard_sessions_of_lasting_tokens_only() {
    let mut node = Node::new("fleet");
    let address = start(&mut node, "--serve 127.0.0.1:0 --behind-proxy");
    let status = |token: &HttpClient| HttpClient::new(address, session(token).token()).get("status").0;
    assert_eq!([status(node.http()), status(&client(&node, "agent"))], [401, 200]);
}

#[test]
fn it_serves_tls_from_the_settings_in_the_home() {
    let mut node = Node::new("fleet");
    let args = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
        -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    let made = Command::new("openssl").args(args.split(' ')).current_dir(node.data()).output().expect("openssl");
    assert!(made.status.success(), "{made:?}");
    let settings = "[serve]\naddress = '127.0.0.1:0'\ntls_cert = 'cert.pem'\ntls_key = 'key.pem'";
    fs::write(node.data().join("folklore.toml"), settings).unwrap();
    let address = start(&mut node, "");
    let agent = HttpClient::new(address, client(&node, "agent").token());
    assert!(agent.request("GET", "/v1/status", "").is_err(), "plain HTTP is not served");
    let mut status = folklore(["status", "--json", "--url", &format!("https://{address}"), "--ca-file"]);
    status.arg(node.data().join("cert.pem")).env("FOLKLORE_TOKEN", agent.token());
    assert_eq!(finish(status, None).ok().json()["node"], node.id());
}
