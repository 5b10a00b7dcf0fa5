//! `import .` in a project's checkout.

use std::process::Command;

use folklore_tests::{command::finish, files::symlink, inputs::hotel_file, node::text, program::program};
use serde_json::json;

use super::machine::{Machine, write};

#[test]
fn a_checkout_gives_its_own_notes_and_runs_and_no_error() {
    let machine = Machine::new("");
    let shop = &machine.shop;
    write(&shop.join("tsconfig.json"), "{\n  // Strict.\n  \"compilerOptions\": {\"strict\": true},\n}\n");
    write(&shop.join("web/locales/en.json"), r#"{"title": "Shop"}"#);
    write(&shop.join("empty.json"), "");
    symlink(shop.join("build/schema.json"), shop.join("schema.json")).unwrap();
    assert_eq!(machine.ok(&["import", ".", "--json"]).json()["skipped"], json!([]), "a project need not have notes");

    write(&shop.join("CLAUDE.md"), "- Always run `make db` first.\n");
    write(&shop.join("tests/AGENTS.md"), "- Never mock the clock.\n");
    write(&shop.join(".claude/skills/fixtures/SKILL.md"), "Regenerate the samples with `make samples`.\n");
    write(&shop.join("libs/module/.git"), "gitdir: ../../.git/modules/module\n");
    write(&shop.join("target/CACHEDIR.TAG"), "");
    for folder in ["test/fixtures/repo", "cmd/testdata", "third_party/zlib", "libs/module", "target/package"] {
        write(&shop.join(folder).join("AGENTS.md"), "- Always migrate with `npm run migrate`.\n");
    }
    hotel_file(&shop.join("test/fixtures"), "runs.json", 0..2);
    hotel_file(shop, "runs.json", 2..3);
    let ran = machine.ok(&["import", "."]);
    assert_eq!(ran.stderr, "");
    assert!(ran.stdout.contains("4 files: 1 run") && ran.stdout.contains("passed over 5 folders"), "{}", ran.stdout);
    let stored = machine.stored();
    assert!(["make db", "mock the clock", "make samples"].iter().all(|it| stored.contains(it)), "{stored}");
    assert!(!stored.contains("npm run migrate"), "{stored}");

    // What the user names is read, or refused with its reason.
    for named in ["tsconfig.json", "web/locales"] {
        assert!(machine.run(shop, &["import", named]).code(6).stderr.contains("folklore formats"));
    }
    machine.ok(&["import", "test/fixtures/repo"]);
    assert!(machine.stored().contains("npm run migrate"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_team_gets_its_checkouts_notes_only_if_a_person_agrees() {
    let machine = Machine::new("");
    machine.start_team(&[]);
    write(&machine.shop.join("CLAUDE.md"), "- Always start the zeppelin first.\n");
    write(&machine.shop.join("CLAUDE.local.md"), "- My sandbox is called marmalade.\n");
    write(&machine.sideline.join("CLAUDE.md"), "- Always feed the axolotl.\n");
    let at_terminal = |path: &str, reply: &str| {
        let folklore = machine.command(&machine.shop, &[]);
        let line = format!("'{}' --data '{}' import {path}", program().display(), machine.node.data().display());
        let mut terminal = Command::new("/usr/bin/script");
        terminal.args(["-qec", &line, "/dev/null"]).current_dir(&machine.shop).env_clear().env("TERM", "xterm");
        terminal.envs(folklore.get_envs().filter_map(|(name, value)| Some((name, value?))));
        finish(terminal, Some(reply)).ok().stdout
    };

    let scripted = machine.ok(&["import", "."]).stdout;
    assert!(scripted.contains("importing into bank home") && scripted.contains("add --bank shop"), "{scripted}");
    assert_eq!(text(&machine.ok(&["import", ".", "--yes", "--json"]).json()["bank_name"]), "home");
    assert!(!at_terminal("../sideline", "y\n").contains("[y/N]"));
    let declined = at_terminal(".", "\n");
    assert!(declined.contains("[y/N]") && declined.contains("importing into bank home"), "{declined}");
    assert!(!machine.pushed_to("acme/shop").contains("zeppelin"));

    let agreed = at_terminal(".", "y\n");
    let (preview, _) = agreed.split_once("[y/N]").unwrap();
    assert!(preview.contains("CLAUDE.md") && preview.contains("1 personal lesson (CLAUDE.local.md)"), "{agreed}");
    let pushed = machine.pushed_to("acme/shop");
    assert_eq!(["zeppelin", "marmalade", "axolotl"].map(|word| pushed.contains(word)), [true, false, false]);
}
