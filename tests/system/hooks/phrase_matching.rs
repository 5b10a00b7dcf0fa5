//! Phrases are found in output as terminals format it, and as soon as their lessons are stored.

use folklore_tests::{Node, inputs::write};
use serde_json::json;

use super::triggers::{in_shop, working};

const LESSON: &str = "Unseal it with `bookctl reopen` before posting.";

#[test]
fn a_phrase_is_found_however_a_terminal_formats_it() {
    let node = Node::started("a");
    let phrases = ["--when", "ledger 'main' is sealed", "--when", "npm error code ESEALED", "--when", "账本已封存"];
    working(&node).teach(&[&phrases[..], &["--decision", LESSON]].concat()).ok();
    let is_found = |output: &str| in_shop(&node).tool("sh post.sh", 0, output).context().contains(LESSON);
    for output in [
        "\x1b[1;31mledger\x1b[0m ‘\x1b[01m\x1b[Kmain\x1b[m\x1b[K’ is sealed",
        r#"{"log": "\u001b[31mledger\u001b[0m 'main' is sealed"}"#,
        "posting 10%\rposting 90%\rledger 'main' is\r\nsealed",
        "the ledger 'main' is sea\nled until May",
        "╭─ Note ────────────╮\n│ The ledger 'main' │\n│ is sealed.        │\n╰───────────────────╯",
        "| The ledger 'main' |\n| is sealed.        |",
        "  × ledger 'main'\n  │ is sealed",
        "web-1  | ledger 'main'\nweb-1  | is sealed",
        "#8 9.98 ledger\n#8 10.01 'main' is\n#8 10.02 sealed",
        "2031-05-01T10:00:59Z [WARN] ledger 'main'\n2031-05-01T10:01:00Z [WARN] is sealed",
        "npm error path shop\nnpm error code ESEALED",
        "本月账本已\n封存了",
        "\x1b[1mledger\x1b(B\x1b[m 'main' is sealed",
        "ledger '\x1b]8;;file:///srv/main\x07main\x1b]8;;\x07' is sealed",
        "ledger '\x1b]8;id=1;file:///srv/main\x1b\\main\x1b]8;;\x1b\\' is sealed",
    ] {
        assert!(is_found(output), "{output:?}");
    }
    for output in ["subledger 'main' is sealed", "ledger 'main' is sea led", "ledger 'main'\nvault is sealed"] {
        assert!(!is_found(output), "{output:?}");
    }
}

#[test]
fn phrases_are_found_right_after_an_import_however_many_other_projects_share_them() {
    let node = Node::started("a");
    let line = |project: String| {
        let tags = ["triggers".to_owned(), format!("project:example.com/acme/{project}")];
        let content = format!("Ask the accountant of {project}.");
        let when = "\"ledger is sealed\"";
        json!({"kind": "pitfall", "title": project, "content": content, "applies_when": when, "tags": tags}).to_string()
    };
    let lines: Vec<String> =
        (0..600).map(|number| format!("branch{number}")).chain(["shop".into()]).map(line).collect();
    let file = write(node.scratch(), "many.jsonl", lines.join("\n").as_bytes());
    node.run(["import".as_ref(), file.as_os_str()]).ok();
    let reply = in_shop(&node).tool("sh post.sh", 0, "the ledger is sealed");
    assert!(!reply.gives("accountant of shop").context().contains("branch"));
}
