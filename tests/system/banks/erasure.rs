//! Withdrawn and erased lessons, checked in the files of each member's home.

use std::path::Path;

use folklore_tests::{Link, files};

use super::*;

const WORD: &str = "vermilion";
const CONTENT: &str = "Sign in to staging as vermilion.";

/// Whether a file below `path` has the lesson's rarest word, in its body or as an index term.
fn has_word(path: &Path) -> bool {
    files::contains(path, WORD)
}

/// Checks that `node` has no trace of the text once it has synced, and misses nothing.
#[track_caller]
fn assert_clean_after_sync(node: &Node) {
    sync(node);
    assert!(!has_word(node.data()), "{}", node.logged());
    assert_eq!(cli(node, "doctor --verify")["ok"], true);
}

/// An owner, its bank and ticket, and members that all have the lesson of the first member.
fn team<const N: usize>(names: [&str; N]) -> (Node, [Node; N], String, String) {
    let owner = Node::started("owner");
    let (bank, ticket) = (owner.default_bank(), invite(&owner, ""));
    let members = names.map(|name| member(name, &owner, &ticket));
    let id = teach(&members[0], &bank, "staging login", CONTENT);
    for node in members.iter().chain([&owner]) {
        wait_for_lesson(node, &id);
        assert!(has_word(node.data()), "the test looks for the right bytes");
    }
    (owner, members, bank, id)
}

fn settle<'a>(from: &Node, nodes: impl IntoIterator<Item = &'a Node>, bank: &str) {
    for node in nodes {
        until("equal roots", PATIENCE, || (node.held_root(bank) == from.held_root(bank)).then_some(()));
    }
}

#[test]
fn a_withdrawn_text_reaches_no_newcomer_until_it_is_taught_again() {
    let (owner, [author], bank, id) = team(["author"]);
    cli(&author, &format!("withdraw {id}"));
    settle(&author, [&owner], &bank);
    let mut newcomer = member("newcomer", &owner, &invite(&owner, ""));
    let hits = newcomer.recall(&json!({"task": "staging login", "scope": "network", "min_score": 0.0}));
    assert_eq!(hits["hits"], json!([]));
    assert_eq!(newcomer.show(&id[..16])["standing"]["state"], "withdrawn");
    assert_clean_after_sync(&newcomer);

    let file = owner.scratch().join("bundle");
    cli(&owner, &format!("bundle write {}", file.display()));
    assert!(has_word(owner.data()) && !has_word(&file));

    newcomer.stop();
    newcomer.up();
    assert_eq!(newcomer.held_root(&bank), owner.held_root(&bank), "nothing is fetched again");
    teach(&author, &bank, "staging login", CONTENT);
    wait_for_lesson(&newcomer, &id);
}

#[test]
fn a_bundle_with_a_withdrawn_lesson_gives_equal_roots_without_a_link() {
    let (mut owner, site) = (Node::started("owner"), Node::started("site"));
    let (bank, ticket, file) = (owner.default_bank(), invite(&owner, ""), site.scratch().join("bundle"));
    cli(&owner, &format!("withdraw {}", teach(&owner, &bank, "staging login", CONTENT)));
    cli(&owner, &format!("bundle write {}", file.display()));
    let root = owner.held_root(&bank);
    owner.stop();
    site.json(["bank", "join", &ticket]);
    cli(&site, &format!("bundle read {}", file.display()));
    assert_eq!(site.held_root(&bank), root);
    assert!(!has_word(site.data()));
}

#[test]
fn teaching_what_a_curator_withdrew_does_not_spread_the_text() {
    let (owner, [author], bank, id) = team(["author"]);
    cli(&owner, &format!("withdraw {id}"));
    let [late, later] = ["late", "later"].map(|name| member(name, &owner, &invite(&owner, "")));
    teach(&late, &bank, "staging login", CONTENT);
    settle(&late, [&owner, &author, &later], &bank);
    assert_clean_after_sync(&later);
}

#[test]
fn the_author_erases_a_lesson_everywhere_and_no_other_member_can() {
    let (owner, [author, other], bank, id) = team(["author", "other"]);
    let old_bundle = owner.scratch().join("bundle");
    cli(&owner, &format!("bundle write {}", old_bundle.display()));
    assert!(other.run(["forget", &id, "--everywhere"]).code(5).one_line().contains("author"));
    author.run(["withdraw", &id, "--reason", "[erase everywhere]"]).code(2);
    assert!(other.lesson_ids().contains(&id));

    let answer = cli(&author, &format!("forget {id} --everywhere"));
    let report = &answer["banks"][0];
    assert_eq!(json!([answer["erased"], report["in_force"], report["cannot_erase"]]), json!([true, true, []]));
    let root = author.held_root(&bank);
    cli(&author, &format!("forget {} --everywhere", &id[..16]));
    assert_eq!(author.held_root(&bank), root, "a repeat signs nothing");
    settle(&author, [&owner, &other], &bank);
    [&owner, &author, &other].into_iter().for_each(assert_clean_after_sync);
    assert!(other.run(["show", &id]).code(4).one_line().contains("erased"));

    let newcomer = member("newcomer", &owner, &invite(&owner, ""));
    for node in [&other, &newcomer] {
        cli(node, &format!("bundle read {}", old_bundle.display()));
        assert_clean_after_sync(node);
    }

    // A member's own `forget` outlasts the erasure.
    cli(&other, &format!("forget {id}"));
    teach(&author, &bank, "staging login", CONTENT);
    [&owner, &newcomer].into_iter().for_each(|node| wait_for_lesson(node, &id));
    settle(&author, [&other], &bank);
    assert_clean_after_sync(&other);
}

#[test]
fn a_member_erases_after_a_partition_and_a_crash() {
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let link = Link::between(&mut a, &mut b);
    let bank = join(&b, &a, &invite(&a, ""));
    let id = teach(&b, &bank, "staging login", CONTENT);
    let kept = teach(&b, &bank, "hinges", "Oil them.");
    [&id, &kept].into_iter().for_each(|id| wait_for_lesson(&a, id));
    // Saves the catalogue file, with the lesson's words.
    cli(&b, &format!("forget {}", teach(&b, &bank, "scratch", "Never mind.")));
    link.cut();
    link.seen_as_cut(&a, &b);
    cli(&a, &format!("forget {id} --everywhere"));
    b.kill();
    b.up();
    assert!(has_word(b.data()));
    link.follow(&a, &b);
    let root = link.heal_to_equal(&a, &b, &bank);
    b.kill();
    link.cut();
    b.up();
    until("the erasure", PATIENCE, || (!has_word(b.data())).then_some(()));
    assert_eq!((b.held_root(&bank), b.lesson_ids()), (root, vec![kept]));
    b.stop();
    assert!(!has_word(b.data()));
}

#[test]
fn a_lesson_of_several_authors_is_erased_when_none_teaches_it() {
    let (owner, [first, second], bank, id) = team(["first", "second"]);
    teach(&second, &bank, "staging login", CONTENT);
    settle(&second, [&first], &bank);
    let report = &cli(&first, &format!("forget {id} --everywhere"))["banks"][0];
    assert_eq!(json!([report["in_force"], report["taught_by"]]), json!([false, [second.id()]]));
    settle(&first, [&owner, &second], &bank);
    sync(&owner);
    assert_eq!(owner.lesson_ids(), std::slice::from_ref(&id));

    cli(&second, &format!("withdraw {id}"));
    settle(&second, [&owner, &first], &bank);
    [&owner, &first, &second].into_iter().for_each(assert_clean_after_sync);
}

#[test]
fn a_curators_erasure_ends_with_its_role_and_spares_other_banks() {
    let (owner, [author, curator, other], bank, id) = team(["author", "curator", "other"]);
    teach(&author, "hooks-local", "staging login", CONTENT);
    cli(&owner, &format!("bank policy --curators {}", curator.id()));
    settle(&owner, [&curator], &bank);
    cli(&curator, &format!("forget {id} --everywhere"));
    settle(&curator, [&owner, &author, &other], &bank);
    sync(&author);
    assert_eq!(author.lesson_ids(), std::slice::from_ref(&id), "its local bank still has the lesson");
    [&owner, &curator, &other].into_iter().for_each(assert_clean_after_sync);

    let warnings = cli(&owner, "bank policy --curators none")["warnings"].to_string();
    assert!(warnings.contains(&id), "{warnings}");
    for node in [&owner, &other] {
        until("the lesson to return", PATIENCE, || {
            sync(node);
            node.lesson_ids().contains(&id).then_some(())
        });
    }
    assert_clean_after_sync(&curator);
}

#[test]
fn a_query_only_member_erases_its_cached_copy() {
    let (owner, [author], bank, id) = team(["author"]);
    let laptop = Node::started("laptop");
    laptop.json(["bank", "join", &invite(&owner, ""), "--query-only"]);
    until("a cached hit", PATIENCE, || {
        laptop.run(["recall", "staging login"]);
        has_word(laptop.data()).then_some(())
    });
    cli(&author, &format!("forget {id} --everywhere"));
    settle(&author, [&owner], &bank);
    assert_clean_after_sync(&laptop);
}
