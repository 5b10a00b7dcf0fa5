//! What an agent is told before it meets any error.

use std::fs;

use folklore_tests::{
    Link, Node,
    command::finish,
    node::{join, text},
};
use serde_json::{Value, json};

use crate::hooks::{
    conversation::Conversation,
    episodes::{answer, as_subagent, get_past, stale},
};

#[test]
fn the_costliest_errors_fill_the_briefing_at_every_site() {
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let link = Link::between(&mut a, &mut b);
    let bank = join(&a, &b);
    let [at_a, at_b] = [&a, &b].map(|node| Conversation::new(node, "shop").remote("git@example.com:acme/shop").folder);
    let agent = |node, folder: &std::path::Path| Conversation::new(node, folder.to_str().unwrap()).bank(&bank);
    link.cut();
    link.seen_as_cut(&a, &b);
    let tables = ["tariff", "stock", "coupon", "depot", "courier", "refund", "invoice", "basket", "review", "season"];
    for table in tables {
        let lesson = format!("Sync the {table} table first. {}", "It is generated from a spreadsheet. ".repeat(5));
        answer(&a, get_past(&agent(&a, &at_a), table, "shopctl sync"), &lesson);
    }
    answer(&b, get_past(&agent(&b, &at_b), "coupon", "shopctl sync"), "Refresh the coupon table first.");
    for table in ["coupon", "stock", "coupon", "stock", "coupon", "stock"] {
        agent(&a, &at_a).tool("shopctl publish", 1, &stale(table));
    }
    link.heal_to_equal(&a, &b, &bank);
    for reply in [agent(&a, &at_a).prompt("Rename a button"), agent(&b, &at_b).prompt("Rename a button")] {
        let block = reply.gives("stock table").context();
        assert_eq!(block.matches("coupon table").count(), 1, "two sites' lessons take one place: {block}");
        let lessons = block.split_inclusive('\n').filter(|line| line.starts_with(['[', '|']));
        assert!((1_100..=1_450).contains(&lessons.map(str::len).sum::<usize>()), "{block}");
        assert!(block.len() <= 1_900, "{block}");
    }
}

#[test]
fn subagents_and_compacted_conversations_are_briefed_too() {
    let node = Node::started("a");
    let first = Conversation::new(&node, "app");
    first.prompt("In this project we always use pnpm.");
    first.learn("zip");
    Conversation::new(&node, "other").learn("png");

    let agent = Conversation::new(&node, "app");
    agent.prompt("Add a flag").gives("pnpm").gives("-lzip");
    agent.fail("png").gives("-lpng");
    let start = agent.event(["SubagentStart", "", ""], json!({}));
    agent.send(&as_subagent("one", start)).gives("pnpm").gives("-lzip");
    assert_eq!(agent.send(&as_subagent("one", agent.tool_event("ls", 0, ""))).context(), "");
    agent.send(&as_subagent("unannounced", agent.tool_event("ls", 0, ""))).gives("pnpm");
    agent.send(&agent.event(["SessionStart", "", ""], json!({"source": "compact"}))).gives("pnpm").gives("-lzip");
    agent.fail("png").gives("-lpng");
    assert_eq!(agent.prompt("Go on").context(), "");
}

#[test]
fn all_spellings_of_a_remote_are_one_project() {
    let node = Node::started("a");
    let user = node.scratch().join("user");
    fs::create_dir_all(user.join(".ssh")).unwrap();
    fs::write(user.join(".ssh/config"), "Host other\n  HostName example.org\nHost work\n  HostName example.com\n")
        .unwrap();
    fs::write(user.join(".gitconfig"), "[url \"https://example.com/\"]\n  insteadOf = ex:\n").unwrap();
    let first = Conversation::new(&node, "shop").remote("git@example.com:acme/shop.git");
    first.prompt("In this project we always use pnpm.");
    first.stop();
    for (n, (origin, upstream, is_same)) in [
        ("ssh://git@ssh.example.com:443/Acme/shop.git", "", true),
        ("git@work:acme/shop.git", "", true),
        ("ex:acme/shop", "", true),
        ("../shop", "", true),
        ("git@example.com:fork/shop.git", "https://example.com/acme/shop", true),
        ("git@example.com:acme/blog.git", "https://example.com/acme/shop", false),
        ("git@other:acme/shop.git", "", false),
        ("git@example.com:globex/shop.git", "", false),
    ]
    .into_iter()
    .enumerate()
    {
        let agent = Conversation::new(&node, &format!("clone{n}")).remote(origin);
        if !upstream.is_empty() {
            agent.set_up(&format!("git remote add upstream {upstream}"));
        }
        let reply = folklore_tests::until("a reply in time", folklore_tests::PATIENCE, || {
            let mut hook = agent.command();
            hook.env("HOME", &user);
            let event = agent.event(["UserPromptSubmit", "", ""], json!({"prompt": "Add a flag"}));
            Some(finish(hook, Some(&event.to_string()))).filter(|ran| ran.stderr.is_empty())
        });
        assert_eq!(reply.stdout.contains("pnpm"), is_same, "{origin}");
    }
}

const SHOP: &str = "example.com/acme/shop";

fn in_shop(node: &Node) -> Conversation<'_> {
    let agent = Conversation::new(node, "shop");
    if agent.folder.join(".git").exists() { agent } else { agent.remote("git@example.com:acme/shop") }
}

fn pin(node: &Node, args: &[&str]) -> Value {
    node.json([&["pin", "--project", SHOP], args].concat())
}

fn note(content: &str) -> Value {
    json!({"kind": "strategy", "title": "Releases", "content": content})
}

#[test]
fn the_preview_is_what_a_hook_injects_and_counts_nothing() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    in_shop(&a).bank(&bank).learn("zip");
    folklore_tests::node::same_root(&a, &b, &bank);
    let preview = || {
        let before = b.json(["stats"])["totals"].take();
        let shown = text(&pin(&b, &[])["text"]);
        assert_eq!(b.json(["stats"])["totals"], before);
        shown
    };
    // Hooks without a bank give only this node's own lessons.
    in_shop(&b).learn("png");
    assert_eq!(preview(), in_shop(&b).prompt("Rename a button").gives("-lpng").context());
    assert!(!preview().contains("-lzip"));
    let given = in_shop(&b).bank(&bank).prompt("Rename a button");
    assert_eq!(preview(), given.gives("-lzip").gives("-lpng").context());
}

#[test]
fn a_pin_leads_its_project_through_corrections_and_a_restore() {
    let node = Node::started("a");
    in_shop(&node).prompt("In this project we always use pnpm.");
    in_shop(&node).learn("zip");
    let id = node.teach(&note("Ship on Tuesdays only."));
    let leads = |node: &Node, text: &str| {
        let reply = in_shop(node).prompt("Rename a button");
        let block = reply.gives("-lzip").context();
        block.find(text).is_some_and(|at| block[..at].matches("\n[").count() == 1)
    };
    assert!(!leads(&node, "Tuesdays"));
    assert_eq!(pin(&node, &[&id[..20]]), pin(&node, &[&id]), "pinning is idempotent");
    assert!(leads(&node, "Tuesdays"));
    assert!(!Conversation::new(&node, "blog").prompt("Rename a button").context().contains("Tuesdays"));

    let mut correction = note("Ship on Thursdays, after the review.");
    correction["supersedes"] = json!(id);
    let new = text(&node.http().post("teach", &correction).1["id"]);
    let (backup, mut restored) = (text(&json!(node.scratch().join("backup"))), Node::unmade("b"));
    node.json(["backup", &backup]);
    drop(restored.json(["restore", &backup]));
    restored.up();
    assert!(leads(&restored, "Thursdays"));
    pin(&restored, &[&new, "--remove"]);
    assert!(!leads(&restored, "Thursdays"));
}

#[test]
fn a_pin_follows_the_owners_edit_of_a_members_lesson() {
    let (owner, member) = (Node::started("a"), Node::started("b"));
    let bank = join(&owner, &member);
    let id = member.teach(&note("Ship on Tuesdays only."));
    folklore_tests::node::same_root(&owner, &member, &bank);
    pin(&owner, &[&id]);
    owner.json(["edit", &id, "Ship on Thursdays, after the review."]);
    assert!(text(&pin(&owner, &[])["text"]).contains("Thursdays"));
}

#[test]
fn a_pin_overrides_no_hold_removal_or_size_limit() {
    let node = Node::started("a");
    let risky = node.teach(&note("Run `git push --force` to replace the release branch."));
    let refusal = |id: &str| node.run(["pin", "--project", SHOP, id]).code(5).stdout;
    assert!(refusal(&risky).contains("pending review until you approve"));
    node.json(["approve", &risky]);
    assert!(text(&pin(&node, &[&risky])["text"]).contains("--force"));
    node.json(["approve", &risky, "--revoke"]);
    assert_eq!(in_shop(&node).prompt("Rename a button").context(), "");
    assert_eq!(pin(&node, &[])["lessons"][0]["held"], true);
    node.json(["forget", &risky]);
    assert_eq!(pin(&node, &[])["lessons"][0]["left_out"], "it was removed");
    assert_eq!(pin(&node, &[&risky, "--remove"])["lessons"], json!([]));
    assert!(refusal(&node.teach(&note(&"Tag the release. ".repeat(130)))).contains("the limit is 2000"));

    in_shop(&node).learn("zip");
    fs::write(node.data().join("hooks/pins.json"), "{").unwrap();
    in_shop(&node).prompt("Rename a button").gives("-lzip");
    assert!(node.run(["pin", "--project", SHOP]).code(1).stdout.contains("delete the file"));
}

#[test]
fn each_briefing_follows_the_latest_change_of_its_lessons() {
    let node = Node::started("a");
    let agent = || Conversation::new(&node, "shop");
    agent().remote("git@example.com:acme/shop");
    let briefing = || agent().prompt("Rename a button").context().to_owned();
    let teach = |fact| text(&agent().teach(&["--json", "--when", "ledger is sealed", fact]).ok().json()["id"]);

    let first = teach("Unseal the ledger with `bookctl reopen` before posting.");
    assert!(briefing().contains("bookctl reopen"));
    assert!(briefing().contains("bookctl reopen"));
    let second = teach("Invoices need the fonts from `make assets`.");
    let both = briefing();
    assert!(both.contains("bookctl reopen") && both.contains("make assets"), "{both}");

    node.json(["withdraw", &first]);
    let rest = briefing();
    assert!(!rest.contains("bookctl reopen") && rest.contains("make assets"), "{rest}");
    node.json(["forget", &second]);
    assert_eq!(briefing(), "");
}
