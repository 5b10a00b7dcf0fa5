//! Lessons that name something which the reader's checkout has lost.

use folklore_tests::{
    Node,
    command::finish,
    folklore,
    node::{join, same_root, text},
};

use crate::hooks::{
    conversation::Conversation,
    episodes::{answer, get_past},
};

const PHRASE: &str = "no such table: yarns";
const SEED: &str = "Run `./scripts/seed.sh` before the tests.";
const WARNING: &str = "This checkout lacks `scripts/seed.sh`.";
const ADD_SEED: &str = "mkdir -p scripts && touch scripts/seed.sh && git add .";

fn empty_clone<'a>(node: &'a Node, folder: &str) -> Conversation<'a> {
    Conversation::new(node, folder).remote("git@example.com:acme/loom.git")
}

fn seeded_clone(node: &Node) -> Conversation<'_> {
    let agent = empty_clone(node, "loom");
    agent.set_up(ADD_SEED);
    agent
}

fn teach(agent: &Conversation<'_>, args: &[&str]) -> String {
    text(&agent.teach(&[&["--json", "--when", PHRASE], args].concat()).ok().json()["id"])
}

/// What a new conversation in `folder` gets at the error.
fn given(node: &Node, folder: &str) -> String {
    Conversation::new(node, folder).tool("pytest", 1, PHRASE).gives("BEGIN FOLKLORE").context().to_owned()
}

fn run_in(node: &Node, folder: &str, args: &[&str]) -> String {
    let mut command = folklore(["--data"]);
    command.arg(node.data()).args(args).current_dir(node.scratch().join(folder));
    finish(command, None).ok().stdout
}

#[test]
fn a_lesson_that_outlives_its_script_has_a_warning_until_it_is_corrected() {
    const BY_AGENT: &str = "(Written by an agent.)";
    let node = Node::started("a");
    let agent = seeded_clone(&node);
    let id = &teach(&agent, &[SEED])[..16];
    let before = given(&node, "loom");
    assert!(
        before.contains(&format!("own docs outrank them)\n[{id}]\n| {SEED}\n{BY_AGENT}\nEND FOLKLORE")),
        "{before}"
    );

    agent.set_up("git rm -qf scripts/seed.sh");
    let warning = format!("{WARNING} If the note is outdated, correct it: `folklore teach --supersedes {id} NOTE`.");
    assert_eq!(given(&node, "loom"), before.replace(BY_AGENT, &format!("{warning}\n{BY_AGENT}")));
    assert!(run_in(&node, "loom", &["show", id]).contains(WARNING));
    assert!(run_in(&node, "loom", &["why"]).contains(WARNING));

    agent.teach(&["--supersedes", id, "Fixtures have replaced `scripts/seed.sh`."]).ok();
    let corrected = given(&node, "loom");
    assert!(corrected.contains("Fixtures") && !corrected.contains("lacks"), "{corrected}");
}

#[test]
fn a_teammate_is_warned_only_of_names_that_the_author_had() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    let author = empty_clone(&a, "loom");
    author.set_up("echo 'db-seed:' >Makefile; echo 'load_yarns()' >app.py; echo '*.db' >.gitignore; touch yarns.db");
    teach(&author, &["--bank", &bank, "Run `make db-seed`: `load_yarns` reads yarns.db and not old/yarns.csv."]);
    same_root(&a, &b, &bank);
    let reply = empty_clone(&b, "clone").bank(&bank).prompt("Rename a button");
    reply.gives("This checkout lacks the make target `db-seed`, `load_yarns`. If");
}

#[test]
fn the_authors_own_worktree_is_recorded() {
    let node = Node::started("a");
    let main = empty_clone(&node, "loom");
    main.set_up("git -c user.name=t -c user.email=t@example.com commit -qm Start --allow-empty");
    main.set_up("git worktree add -q ../branch");
    main.prompt("Rename a button");
    let author = Conversation::new(&node, "branch");
    author.set_up(ADD_SEED);
    teach(&author, &[SEED]);
    assert!(!given(&node, "branch").contains(WARNING));
    assert!(given(&node, "loom").contains(WARNING));
}

#[test]
fn answers_and_edits_are_checked_but_only_in_their_own_project() {
    let node = Node::started("a");
    let agent = seeded_clone(&node);
    agent.prompt("Publish the offer");
    let episode = get_past(&agent, "tariff", "shopctl sync");
    let answered = answer(&node, episode, "Run `shopctl sync`, as scripts/seed.sh does.");
    run_in(&node, "loom", &["edit", &teach(&agent, &["Create the tables first."]), SEED]);
    agent.set_up("rm scripts/seed.sh");
    assert!(given(&node, "loom").contains(WARNING));
    assert!(run_in(&node, "loom", &["show", &answered]).contains(WARNING));

    let other = Conversation::new(&node, "blog").remote("git@example.com:acme/blog.git");
    let reply = other.tool("shopctl publish", 1, &crate::hooks::episodes::stale("tariff"));
    assert!(!reply.gives("scripts/seed.sh").context().contains(WARNING));
    assert!(!run_in(&node, "blog", &["show", &answered]).contains(WARNING));
}

#[test]
fn importing_a_note_again_keeps_its_lesson_and_its_warning() {
    let node = Node::started("a");
    let agent = seeded_clone(&node);
    std::fs::write(agent.folder.join("AGENTS.md"), format!("- {SEED}\n")).unwrap();
    let import = || {
        run_in(&node, ".", &["import", "loom/AGENTS.md"]);
        let listed = node.json(["list"]);
        assert_eq!(listed["total"], 1, "{listed}");
        text(&listed["lessons"][0]["id"])
    };
    let id = import();
    agent.set_up("rm scripts/seed.sh");
    assert_eq!(import(), id);
    assert!(run_in(&node, "loom", &["show", &id]).contains(WARNING));
}
