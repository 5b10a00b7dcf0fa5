//! Recall by error through the network, from each interface that agents use.

use folklore_tests::{Node, PATIENCE, folklore, node::text, until};
use serde_json::json;

use super::{join, recall, searches_seen, sync};
use crate::{
    hooks::conversation::{Conversation, lesson_for, link_error},
    remote_client::call_tool,
};

/// Repeats a failure until a holder answers within the hook's deadline, which a busy test machine can miss.
fn await_fix(conversation: &Conversation<'_>, library: &str) {
    until("the fix", PATIENCE, || conversation.fail(library).context().contains(&format!("-l{library}")).then_some(()));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_holders_fix_reaches_the_cli_http_mcp_and_hooks() {
    let [holder, laptop] = ["holder", "laptop"].map(Node::started);
    let bank = holder.default_bank();
    for library in ["png", "curl", "yaml", "zstd"] {
        Conversation::new(&holder, "app").bank(&bank).learn(library);
    }
    join(&laptop, &holder.ticket(), &[]);
    let output = |library| format!("make: Entering directory '/srv/app'\n{}\n", link_error(library));
    let by_cli = laptop.run_with(["recall", "-", "--timeout", "30"], &output("png")).ok().json();
    for (answer, fix) in [(by_cli, "-lpng"), (recall(&laptop, &output("curl")), "-lcurl")] {
        let hit = &answer["hits"][0];
        assert!(hit["error_match"] == true && text(&hit["lesson"]["content"]).contains(fix), "{answer}");
    }
    assert_eq!(recall(&laptop, &output("sqlite"))["hits"], json!([]));

    let mut mcp = folklore(["mcp", "--data"]);
    mcp.arg(laptop.data());
    let result = call_tool(mcp, &json!({"name": "recall", "arguments": {"query": output("yaml")}}));
    assert!(result.contains("-lyaml"), "{result}");

    let conversation = Conversation::new(&laptop, "app").bank(&bank);
    await_fix(&conversation, "zstd");
    conversation.fix("zstd");
    sync(&laptop);
    assert_eq!(recall(&holder, &output("zstd"))["hits"][0]["standing"]["helped"], 1);

    holder.signal("STOP");
    let reply = Conversation::new(&laptop, "app").bank(&bank).fail("png");
    assert!(reply.gives("-lpng").notices().contains("offline cache"), "{reply:?}");
}

#[test]
fn hooks_query_a_public_bank_only_after_an_opt_in() {
    let [holder, laptop] = ["holder", "laptop"].map(Node::started);
    holder.json(["bank", "create", "commons", "--public"]);
    let mut lesson = lesson_for("png", "Link with -lpng.");
    lesson["bank"] = json!("commons");
    holder.teach(&lesson);
    let ticket = text(&holder.json(["bank", "invite", "commons"])["ticket"]);
    join(&laptop, &ticket, &[]);
    sync(&laptop);
    let conversation = Conversation::new(&laptop, "app");
    conversation.prompt("Make the image converter link");
    assert_eq!((conversation.fail("png").context(), searches_seen(&holder)), ("", 0));

    join(&laptop, &ticket, &["--hook-queries"]);
    await_fix(&conversation, "png");
    assert!(searches_seen(&holder) > 0);
}
