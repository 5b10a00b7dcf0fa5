//! What an agent is told before it meets any error.

use std::fs;

use folklore_tests::{Link, Node, command::finish, node::join};
use serde_json::json;

use crate::hooks::{
    conversation::Conversation,
    episodes::{answer, as_subagent, get_past, stale},
};

#[test]
fn the_costliest_errors_fill_about_400_tokens_at_every_site() {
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
        assert!((1_200..=1_600).contains(&block.len()), "{}", block.len());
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
