//! Lessons follow a checkout's directories, renames and branches.

use folklore_tests::{
    Node,
    node::{join, same_root, text},
};
use serde_json::json;

use crate::{
    hooks::conversation::{Conversation, Reply},
    tidy::checkout::Checkout,
};

const CENTS: &str = "Prices are whole cents.";
const NO_TILES: &str = "tiles are missing";
const SEED: &str = "Run scripts/tiles.sh, and then `make map-data`, which calls `load_tiles`.";

fn agent(node: &Node) -> Conversation<'_> {
    Conversation::new(node, "depot")
}

/// What a new conversation gets when it reads a file.
fn reading(node: &Node, file: &str) -> Reply {
    let agent = agent(node);
    agent.prompt("Add a page");
    agent.tool(&format!("cat {file}"), 0, "")
}

fn git(checkout: &Checkout, command: &str) {
    checkout.git(&Vec::from_iter(command.split(' ')), "");
}

fn with_web_lesson(node: &Node) -> (Checkout, String) {
    let checkout = Checkout::of(node);
    checkout.write("web/src/cart.ts", "export const cart = 1;\n");
    checkout.write("api/models.py", "class Order: pass\n");
    checkout.commit();
    let id = text(&checkout.json(&["teach", "--path", "web/**", CENTS])["id"]);
    (checkout, id)
}

/// Commits what [`SEED`] names on a new branch, and teaches it there.
fn teach_on_branch(checkout: &Checkout, branch: &str, options: &[&str]) -> String {
    git(checkout, "branch -M main");
    git(checkout, &format!("checkout -qb {branch}"));
    checkout.write("scripts/tiles.sh", "load_tiles\n");
    checkout.write("Makefile", "map-data:\n");
    checkout.commit();
    let id = checkout.teach(NO_TILES, SEED, options);
    git(checkout, "checkout -q main");
    id
}

fn at_error(node: &Node) -> String {
    agent(node).tool("pytest", 1, NO_TILES).gives(SEED).context().to_owned()
}

#[test]
fn a_lesson_for_a_file_comes_after_a_command_in_another_folder() {
    let node = Node::started("a");
    with_web_lesson(&node);
    for before in ["make -C api", "(cd api && make)", "npm --prefix api test", "pushd api; popd"] {
        agent(&node).tool(&format!("{before} && sed -i s/a/b/ web/src/cart.ts"), 0, "").gives(CENTS);
    }
}

#[test]
fn a_folder_above_several_checkouts_gets_the_lessons_of_the_one_that_a_call_works_in() {
    const RULE: &str = "Never commit to the trunk.";
    let node = Node::started("a");
    let (depot, _) = with_web_lesson(&node);
    depot.json(&["teach", RULE]);
    let blog = Conversation::new(&node, "blog").remote("git@example.com:acme/blog.git");
    blog.set_up("mkdir -p web && touch web/post.ts");
    blog.teach(&["--path", "web/**", "Dates are in UTC."]).ok();

    let above = Conversation::new(&node, ".");
    assert_eq!(above.prompt("Add a page").context(), "");
    let in_blog = above.tool("cd blog && cat web/post.ts", 0, "");
    assert!(!in_blog.gives("UTC").context().contains(CENTS) && !in_blog.context().contains(RULE));
    assert!(!above.tool("git -C depot status", 0, "").gives(RULE).context().contains(CENTS));
    assert!(!above.tool("make -C blog; cat depot/web/src/cart.ts", 0, "").gives(CENTS).context().contains(RULE));
    assert_eq!(above.tool("cat depot/web/src/cart.ts blog/web/post.ts", 0, "").context(), "");

    Conversation::new(&node, ".").tool("cat depot/web/src/cart.ts blog/web/post.ts", 0, "").gives(CENTS).gives("UTC");
}

#[test]
fn a_lesson_follows_its_renamed_folder() {
    let node = Node::started("a");
    let (checkout, id) = with_web_lesson(&node);
    assert!(!reading(&node, "web/src/cart.ts").gives(CENTS).context().contains("lacks"));
    assert!(checkout.reasons().is_empty());

    git(&checkout, "mv web shop");
    checkout.commit();
    reading(&node, "shop/src/cart.ts").gives(CENTS).gives("path `web`, which has moved to `shop`.");
    checkout.write("apps/README", "");
    git(&checkout, "mv shop apps/store");
    checkout.commit();
    reading(&node, "apps/store/src/cart.ts").gives(CENTS).gives("moved to `apps/store`");
    assert_eq!(reading(&node, "apps/README api/models.py").context(), "");
    assert!(checkout.run(&["show", &id], "").ok().stdout.contains("moved to `apps/store`"));
    assert!(checkout.reasons()[0].contains("moved to `apps/store`"));

    checkout.change(json!({"ids": [id], "paths": ["apps/store/**"]}));
    assert!(!reading(&node, "apps/store/src/cart.ts").gives(CENTS).context().contains("lacks"));
    assert!(checkout.reasons().is_empty());
}

#[test]
fn a_lesson_follows_its_folder_past_a_stub_until_the_rename_is_undone() {
    let node = Node::started("a");
    let (checkout, _) = with_web_lesson(&node);
    git(&checkout, "branch before");
    git(&checkout, "mv web shop");
    checkout.commit();
    checkout.write("web/README.md", "See the shop.\n");
    checkout.commit();
    reading(&node, "shop/src/cart.ts").gives(CENTS);
    git(&checkout, "mv shop store");
    checkout.commit();
    reading(&node, "store/src/cart.ts").gives(CENTS);

    git(&checkout, "checkout -q before");
    checkout.write("shop/new.ts", "");
    assert_eq!(reading(&node, "shop/new.ts").context(), "");
}

#[test]
fn a_rename_is_noticed_from_two_folders_above() {
    let node = Node::started("a");
    let (checkout, _) = with_web_lesson(&node);
    git(&checkout, "mv web shop");
    checkout.commit();
    std::fs::create_dir(node.scratch().join("acme")).unwrap();
    std::fs::rename(&checkout.root, node.scratch().join("acme/depot")).unwrap();
    Conversation::new(&node, "acme/depot").teach(&["--path", "api/**", "Dates are in UTC."]).ok();

    let above = Conversation::new(&node, ".");
    above.prompt("Add a page");
    above.tool("cat acme/depot/shop/src/cart.ts", 0, "").gives(CENTS);
}

#[test]
fn a_lesson_does_not_spread_to_a_folder_that_its_files_were_merged_into() {
    let node = Node::started("a");
    let (checkout, _) = with_web_lesson(&node);
    checkout.json(&["teach", "--path", "dist/**", "Nothing here is edited by hand."]);
    git(&checkout, "mv web/src/cart.ts api");
    checkout.commit();
    assert_eq!(reading(&node, "api/models.py").context(), "");
    assert_eq!(checkout.reasons(), ["doubtful: the checkout no longer has the lesson's path `web`"]);
}

#[test]
fn a_checkout_that_is_only_behind_does_not_doubt_a_new_lesson() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    teach_on_branch(&checkout, "merged", &[]);
    git(&checkout, "update-ref refs/remotes/origin/main merged");
    git(&checkout, "branch -qD merged");

    let given = at_error(&node);
    let behind =
        "behind the branch `origin/main`, which adds `scripts/tiles.sh`, the make target `map-data`, `load_tiles`.";
    assert!(given.contains(behind) && !given.contains("outdated"), "{given}");
    let work = checkout.json(&["tidy", "--all"]);
    assert_eq!(work["groups"], json!([]));
    assert!(text(&work["warnings"][0]).contains(behind), "{work}");

    git(&checkout, "merge -q origin/main");
    assert!(!at_error(&node).contains("This checkout"));
}

#[test]
fn a_checkout_that_has_not_fetched_does_not_doubt_a_teammates_new_lesson() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let id = teach_on_branch(&Checkout::of(&a), "unpushed", &["--bank", &bank]);
    same_root(&a, &b, &bank);
    let checkout = Checkout::of(&b);
    let shown = checkout.run(&["show", &id], "").ok().stdout;
    assert!(shown.contains("may be for another branch, or the checkout may be behind"), "{shown}");
    let work = checkout.json(&["tidy", "--bank", &bank]);
    assert_eq!(work["groups"], json!([]));
    assert!(work["warnings"].to_string().contains("may be behind"), "{work}");
}

#[test]
fn a_lesson_that_is_written_after_its_branch_was_left_warns_of_that_branchs_file() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let early = teach_on_branch(&checkout, "maps", &[]);
    checkout.json(&["remove", &early]);
    let advice = "Draw the atlas with scripts/tiles.sh, e.g. before a release.";
    checkout.teach("atlas is empty", advice, &[]);

    let warning = "lacks `scripts/tiles.sh`, which only another branch has: `maps`.";
    let given = agent(&node).tool("pytest", 1, "atlas is empty").gives(advice).context().to_owned();
    assert!(given.contains(warning), "{given}");
    for format in ["prompt", "compact"] {
        let block = checkout.run(&["recall", "--format", format, advice], "").ok().stdout;
        assert!(block.contains(warning), "{block}");
    }
}

#[test]
fn a_lesson_names_the_other_branch_until_the_checkout_has_removed_its_file_itself() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let id = teach_on_branch(&checkout, "maps", &[]);
    let elsewhere = "`load_tiles`, which only another branch has: `maps`.";
    let given = at_error(&node);
    assert!(given.contains(elsewhere) && !given.contains("outdated"), "{given}");
    assert!(checkout.run(&["show", &id], "").ok().stdout.contains(elsewhere));

    // The branch stays unmerged for git, and keeps its files.
    git(&checkout, "merge -q --squash maps");
    checkout.commit();
    git(&checkout, "rm -q scripts/tiles.sh Makefile");
    checkout.commit();
    let given = at_error(&node);
    assert!(given.contains("`load_tiles`. If the note is outdated") && !given.contains("branch"), "{given}");
    assert!(checkout.reasons()[0].contains("no longer has `scripts/tiles.sh`"));
}

#[test]
fn an_imported_skill_comes_at_its_triggers() {
    let node = Node::started("a");
    let checkout = Checkout::of(&node);
    let steps =
        String::from_iter((0..60).map(|n| format!("## Step {n}\n\nCheck the dial {n} before the next one.\n\n")));
    let description = format!("{} Use when the user says \"go live\".", "Ships the depot. ".repeat(58));
    checkout
        .write("skills/ship/SKILL.md", &format!("---\nname: ship\ndescription: {description}\n---\nTag it first.\n"));
    let front = "name: dials\ndescription: Dials.\ntriggers:\n  - kubectl\n  - error";
    checkout.write("skills/dials/SKILL.md", &format!("---\n{front}\n---\nDrain the pool first.\n\n{steps}"));
    let report = checkout.run(&["import", "skills"], "").ok().stdout;
    assert!(report.contains("left out 1 trigger (SKILL.md: error)"), "{report}");

    let agent = agent(&node);
    assert_eq!(agent.prompt("Rename a button").context(), "");
    agent.prompt("Fine, now rename the label, fix the footer's colour and go live").gives("Tag it first.");
    agent.tool("kubectl get pods", 0, "").gives("Drain the pool first.");
}
