//! Lessons for some paths, for one operating system, and for all of a team's repositories.

use folklore_tests::{
    Node,
    node::{join, same_root, text},
};
use serde_json::{Value, json};

use crate::hooks::{
    conversation::{Conversation, Reply},
    triggers::{in_shop, working},
};

const NO_DOT: &str = "make: dot: No such file or directory";
const BREW: &str = "Run `brew install graphviz` before `make docs`.";
const APT: &str = "Run `apt-get install -y graphviz` before `make docs`.";

fn teach(node: &Node, args: &[&str]) -> Value {
    in_shop(node).teach(&[&["--json"], args].concat()).ok().json()
}

fn opens(agent: &Conversation<'_>, file: &str) -> Reply {
    let call = json!({"tool_name": "Read", "tool_input": {"file_path": agent.folder.join(file)}, "tool_response": "…"});
    agent.send(&agent.event(["PostToolUse", "", ""], call))
}

#[test]
fn a_lesson_for_paths_comes_once_with_the_first_of_its_files() {
    let node = Node::started("a");
    in_shop(&node).set_up("mkdir -p legacy/cart && touch legacy/cart/sum.js");
    let taught = teach(&node, &["--path", "legacy/**/*.js", "Declare variables with var."]);
    assert_eq!(taught["scope"], "only for `legacy/**/*.js`");

    let agent = in_shop(&node);
    assert_eq!(agent.prompt("Rename a button").context(), "");
    assert_eq!(opens(&agent, "web/legacy/sum.js").context(), "");
    assert_eq!(agent.tool("ls legacy/cart", 0, "legacy/cart/sum.js").context(), "");
    opens(&agent, "legacy/cart/sum.js").gives("Only for `legacy/**/*.js`: Declare variables with var.");
    assert_eq!(opens(&agent, "legacy/cart/tax.js").context(), "");

    in_shop(&node).client("codex").tool("cd legacy && sed -n 1,80p cart/sum.js", 0, "").gives("with var");
    assert_eq!(opens(&Conversation::new(&node, "blog"), "legacy/cart/sum.js").context(), "");
}

#[test]
fn each_of_hundreds_of_folders_gets_its_own_lesson() {
    let node = Node::started("a");
    for number in 0..200 {
        let lesson = json!({
            "content": "Regenerate the client after a change.",
            "paths": format!("services/s{number}/**"),
            "project": "example.com/acme/shop",
        });
        assert_eq!(node.http().post("teach", &lesson).1["new"], true);
    }
    let agent = working(&node);
    for number in [0, 1, 199] {
        let reply = opens(&agent, &format!("services/s{number}/api.py"));
        assert_eq!(reply.gives(&format!("`services/s{number}/**`")).context().matches("Regenerate").count(), 1);
    }
}

#[test]
fn a_folders_rule_neither_retires_nor_conflicts_with_its_siblings() {
    let node = Node::started("a");
    let web = teach(&node, &["--path", "web/**", "Use pnpm, not yarn."]);
    let mobile = teach(&node, &["--path", "mobile/**", "--supersedes", &text(&web["id"]), "Use yarn, not pnpm."]);
    assert_eq!(mobile["superseded"]["effect"], "unchanged");
    let reply = Conversation::new(&node, "shop/web").prompt("Add a dependency");
    assert!(!reply.gives("Use pnpm").context().contains("Use yarn"));
    opens(&working(&node), "mobile/package.json").gives("Use yarn");
    assert!(!node.json(["review"]).to_string().contains("pnpm"));
}

#[test]
fn a_narrower_correction_accompanies_the_lesson_until_one_replaces_both() {
    let node = Node::started("a");
    let wide = text(&teach(&node, &["Indent with spaces."])["id"]);
    let narrow = teach(&node, &["--path", "*.go", "--supersedes", &wide, "Indent with tabs."]);
    assert!(text(&narrow["superseded"]["reason"]).contains("replaces it only for `*.go`"), "{narrow}");
    in_shop(&node).prompt("Rename a button").gives("with spaces").gives("where it applies").gives("with tabs");

    let wide = text(&teach(&node, &["--supersedes", &wide, "Indent with four spaces."])["id"]);
    in_shop(&node).prompt("Rename a button").gives("four spaces").gives("with tabs");

    let both = format!("{wide},{}", text(&narrow["id"]));
    assert_eq!(teach(&node, &["--supersedes", &both, "Run the formatter."])["scope"], Value::Null);
    let agent = in_shop(&node);
    assert!(!agent.prompt("Rename a button").gives("formatter").context().contains("Indent"));
    assert_eq!(opens(&agent, "main.go").context(), "");
}

#[test]
fn a_personal_correction_replaces_an_exception() {
    let node = Node::started("a");
    let wide = text(&teach(&node, &["Indent with spaces."])["id"]);
    let narrow = text(&teach(&node, &["--path", "*.go", "--supersedes", &wide, "Indent with tabs."])["id"]);
    teach(&node, &["--personal", "--supersedes", &narrow, "Let gofmt decide."]);
    let reply = in_shop(&node).prompt("Rename a button");
    assert!(!reply.gives("with spaces").gives("Only for `*.go`").gives("gofmt").context().contains("with tabs"));
}

#[test]
fn a_correction_keeps_the_scope_that_it_does_not_restate() {
    let node = Node::started("a");
    let mut id = text(&teach(&node, &["--path", "web/**", "--os", "mac", "Use port 3000."])["id"]);
    for (args, scope) in [
        (vec![], json!("only for `web/**` on macOS")),
        (vec!["--path", "site/**"], json!("only for `site/**` on macOS")),
        (vec!["--os", "any"], json!("only for `site/**`")),
        (vec!["--path", "**"], Value::Null),
    ] {
        let taught = teach(&node, &[&args[..], &["--supersedes", &id, "Use port 4000."]].concat());
        assert_eq!(taught["scope"], scope);
        assert_eq!(taught["superseded"]["effect"], "withdrawn", "{taught}");
        id = text(&taught["id"]);
    }
    for (args, message) in [(["--os", "beos"], "give linux, macos"), (["--path", "!web"], "no glob pattern")] {
        assert!(in_shop(&node).teach(&[args[0], args[1], "Use port 5000."]).stderr.contains(message));
    }
}

#[test]
fn a_fix_for_one_system_leaves_the_others_theirs_on_every_member() {
    for first_scope in ["macos", "any"] {
        let mac = Node::started("mac");
        let linux = Node::started("linux");

        let bank = join(&mac, &linux);
        let brew = teach(&mac, &["--bank", &bank, "--os", first_scope, "--when", "dot: No such file", BREW]);
        same_root(&mac, &linux, &bank);
        teach(&linux, &["--os", "linux", "--when", "dot: No such file", "--supersedes", &text(&brew["id"]), APT]);
        same_root(&mac, &linux, &bank);
        for node in [&mac, &linux] {
            for (os, own, other) in [("linux", APT, BREW), ("macos", BREW, APT)] {
                let reply = in_shop(node).bank(&bank).os(os).tool("make docs", 2, NO_DOT);
                assert!(!reply.gives(own).context().contains(other), "{reply:?}");
            }
        }
        assert_eq!(mac.http().post("hook/why", &json!({})).1["conversation"]["out_of_scope"][0]["scope"], "Linux");
        in_shop(&mac).bank(&bank).os("any").tool("make docs", 2, NO_DOT).gives(BREW).gives("Only on Linux");
    }
}

#[test]
fn a_teams_lesson_reaches_its_other_repositories_and_no_others() {
    let node = Node::started("a");
    for bank in ["acme", "hobby"] {
        node.json(["bank", "create", bank]);
    }
    teach(&node, &["--bank", "acme", "--team", "Give each commit a Ticket trailer."]);
    teach(&node, &["--bank", "acme", "--team", "--decision", "--when", "Acme registry", "Run `acme-login` first."]);
    teach(&node, &["--bank", "acme", "Keep money in cents."]);

    let unbound = json!({"kind": "strategy", "title": "Sign", "content": "Sign each tag.", "tags": ["correction"], "team": true, "bank": "acme"});
    assert_eq!(node.http().post("teach", &unbound).0, 200);

    let sister = Conversation::new(&node, "api").bank("acme");
    assert!(!sister.prompt("Add a route").gives("Ticket trailer").context().contains("cents"));
    sister.tool("npm ci", 1, "npm error cannot reach the Acme registry").gives("acme-login");

    let stranger = Conversation::new(&node, "game").bank("hobby");
    assert_eq!(stranger.prompt("Add a route").context(), "");
    assert_eq!(stranger.tool("npm ci", 1, "npm error cannot reach the Acme registry").context(), "");
}
