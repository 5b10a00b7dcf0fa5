//! What the program generates from its own definitions: the OpenAPI description, completions and man pages.

use std::{env, fs, process::Command};

use folklore_tests::{Node, command::finish, folklore, http_client::HttpClient, program::workspace};
use serde_json::Value;

#[test]
fn the_committed_openapi_description_is_the_served_one() {
    let node = Node::started("a");
    let (status, body) = HttpClient::new(node.http().address, "none").request("GET", "/openapi.json", "").unwrap();
    assert_eq!(status, 200, "{body}");
    assert!(!body.contains("[`") && !body.contains("::"), "the description has a rustdoc link or a Rust path");
    let mut document: Value = serde_json::from_str(&body).unwrap();
    document.sort_all_objects();
    let (served, path) = (format!("{document:#}\n"), workspace().join("docs/openapi.json"));
    if env::var_os("UPDATE_OPENAPI").is_some() {
        fs::write(&path, &served).unwrap();
    }
    let committed = fs::read_to_string(path).unwrap();
    let difference = (1..).zip(committed.lines().zip(served.lines())).find(|(_, (old, new))| old != new);
    assert!(committed == served, "docs/openapi.json differs at {difference:?}: rerun with UPDATE_OPENAPI=1");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn bash_completes_subcommands_and_flags() {
    let script = finish(folklore(["completions", "bash"]), None).ok().stdout;
    for (subcommand, typed, expected) in [("bank", "inv", "invite"), ("recall", "--ca", "--ca-file")] {
        let words = format!("COMP_WORDS=(folklore {subcommand} {typed}) COMP_CWORD=2");
        let input = format!("{script}\n{words}\n_folklore folklore {typed} {subcommand}\necho \"${{COMPREPLY[*]}}\"\n");
        assert_eq!(finish(Command::new("bash"), Some(&input)).ok().stdout.trim(), expected);
    }
}

#[test]
fn other_shells_get_a_completion_script() {
    for shell in ["zsh", "fish", "elvish", "powershell"] {
        assert!(finish(folklore(["completions", shell]), None).ok().stdout.contains("min-score"), "{shell}");
    }
    finish(folklore(["completions", "csh"]), None).code(2);
}

#[test]
fn every_page_that_the_man_page_names_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("man1");
    finish(folklore(["man", "--out", out.to_str().unwrap()]), None).ok();
    let page = finish(folklore(["man"]), None).ok().stdout.replace('\\', "");
    let named: Vec<_> = page.lines().filter_map(|line| line.strip_suffix("(1)")).collect();
    assert!(named.contains(&"folklore-recall"), "{page}");
    for name in named.into_iter().chain(["folklore", "folklore-bank-join"]) {
        assert!(fs::read_to_string(out.join(format!("{name}.1"))).unwrap().contains(".SH OPTIONS"), "{name}");
    }
}
