//! What each path that shares says, and what it still lets through.

use std::fs;

use serde_json::json;

use super::machine::{Machine, fix, write};

#[test]
fn bulk_commands_list_what_goes_where() {
    let machine = Machine::new("");
    machine.ok(&["teach", "Deploy with make ship."]);
    machine.run(&machine.fork, &["teach", "Keep the takeover behind its flag."]).ok();
    let said = machine.start_team(&["--share-existing"]).stderr;
    let (going, staying) = said.split_once("These stay private").expect(&said);
    assert!(going.contains("Deploy with make ship") && going.contains("acme/shop"), "{said}");
    assert!(staying.contains("a fork") && staying.contains("takeover"), "{said}");

    machine.transcript(&machine.shop, &fix("", "tabulate"));
    let foreign = machine.transcript(&machine.sideline, &fix("", "northwind"));
    let said = machine.ok(&["scan", "--learn", "rules", "--bank", "shop"]).stderr;
    let row = |project| said.lines().find(|line| line.contains(project)).expect(&said);
    assert!(row("acme/shop").ends_with("to bank shop") && row("sideline").ends_with("stay on this machine"));

    let import = ["import", foreign.to_str().unwrap(), "--bank", "shop"];
    let said = machine.ok(&import).stdout;
    assert!(said.contains("kept back 1 item") && said.contains("another project"), "{said}");
    assert_eq!(machine.ok(&[&import[..], &["--json"]].concat()).json()["notes"][0]["kind"], "withheld");
    let request = json!({"paths": [foreign], "bank": "shop"}).to_string();
    let sent = machine.node.http().request("POST", "/v1/import", &request).unwrap().1;
    assert!(sent.contains(r#""kind":"withheld""#), "{sent}");
    assert!(!machine.pushed_to("acme/shop").contains("northwind"));
    machine.ok(&[&import[..], &["--personal"]].concat());
    assert!(machine.pushed_to("acme/shop").contains("northwind"));
}

#[test]
fn work_in_a_worktree_a_scratch_folder_or_a_tools_checkout_is_the_projects_own() {
    let machine = Machine::new("");
    machine.start_team(&[]);
    let (home, shop) = (machine.home(), &machine.shop);
    machine.git(shop, &["-c", "user.email=ann@example.com", "commit", "-q", "--allow-empty", "-m", "Start"]);
    machine.git(shop, &["worktree", "add", "-q", "../shop-review"]);
    machine.git(&home, &["init", "-q", ".versions"]);
    fs::create_dir_all(home.join("environments/bin")).unwrap();
    let scratch = format!("cd {} && ", machine.node.scratch().join("remotes").display());
    let cases = [
        ("cd ../shop-review && ", "tabulate"),
        (&scratch, "pendulum"),
        ("source ~/.versions/use.sh && ", "loguru"),
        ("source ../environments/bin/activate && ", "orjson"),
    ];
    for (prefix, module) in cases {
        machine.calls(module, shop, &fix(prefix, module));
        machine.stop(module, shop, "Done.");
    }
    machine.settle();
    let pushed = machine.pushed_to("acme/shop");
    cases.iter().for_each(|(_, module)| assert!(pushed.contains(module), "{module}: {}", machine.stored()));
}

#[test]
fn a_conversation_that_visits_another_project_still_shares_its_own_lessons() {
    let machine = Machine::new("");
    machine.start_team(&[]);
    let shop = &machine.shop;
    fs::create_dir(machine.home().join("bids")).unwrap();
    machine.calls("s", shop, &fix("", "tabulate"));
    machine.calls("s", shop, &fix("cd ~/bids; ", "northwind"));
    let at_once = machine.ok(&["teach", "The client wants the offer by Monday."]).stdout;
    assert!(at_once.contains("stays on this machine") && at_once.contains("bids"), "{at_once}");
    machine.stop("s", shop, "Done.");
    machine.ok(&["teach", "Deploy with make ship."]);
    machine.ok(&["teach", "Bill Northwind monthly."]);
    machine.settle();

    let pushed = machine.pushed_to("acme/shop");
    assert!(pushed.contains("tabulate") && pushed.contains("make ship"), "{}", machine.stored());
    assert!(!pushed.contains("northwind") && !pushed.contains("monday"));
    assert!(machine.stored().contains("pip install northwind"), "the visit's fix is learned on this machine");
    machine.ok(&["teach", "--bank", "shop", "Bill Northwind yearly."]);
    assert!(machine.pushed_to("acme/shop").contains("northwind yearly"));
}

#[test]
fn the_lessons_of_a_forks_team_stay_out_of_the_originals() {
    let machine = Machine::new("");
    let own_remote = ["team", "init", "--yes", "--no-install", "--remote", "https://git.invalid/zantrel/shop.git"];
    machine.run(&machine.fork, &own_remote).ok();
    machine.run(&machine.fork, &["teach", "Keep the takeover behind its flag."]).ok();
    let joined = machine.start_team(&["--share-existing", "--json"]).json();
    assert_eq!((&joined["shared"], &joined["withheld"][0]["source"]), (&json!(0), &json!("another project or a fork")));
    assert!(machine.pushed_to("zantrel/shop").contains("takeover"));
    assert!(!machine.pushed_to("acme/shop").contains("takeover"));
}

#[test]
fn a_file_for_agents_has_no_personal_note() {
    let machine = Machine::new("");
    write(&machine.shop.join("CLAUDE.local.md"), "- Keep Fridays free for interviews.\n");
    machine.ok(&["import", "CLAUDE.local.md"]);
    machine.ok(&["teach", "Deploy with make ship."]);
    let exported = machine.ok(&["export", "--format", "markdown"]).stdout;
    assert!(exported.contains("make ship") && !exported.contains("interviews"), "{exported}");
    assert!(machine.ok(&["export", "--format", "markdown", "--bank", "hooks-local"]).stdout.contains("interviews"));
}

#[test]
fn a_curators_public_note_keeps_its_words_but_no_project_tag_and_is_replaced_by_its_next_version() {
    let machine = Machine::new("");
    machine.ok(&["bank", "create", "world", "--public"]);
    for tool in ["npm", "pnpm"] {
        write(&machine.sideline.join("AGENTS.md"), &format!("- Install vexmoor/sideline with {tool}.\n"));
        machine.run(&machine.sideline, &["import", "AGENTS.md", "--bank", "world"]).ok();
    }
    let stored = machine.stored();
    assert!(stored.lines().count() == 1 && stored.contains("vexmoor/sideline with pnpm"), "{stored}");
    assert!(!stored.contains("project:"), "{stored}");
}
