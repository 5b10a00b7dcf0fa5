//! The table of a home's files, and the backup that follows it.

use std::{collections::BTreeSet, fs, path::Path};

use folklore_tests::{Node, files::files, inputs::hotel_file, model::Model, node::text, program::workspace};
use serde_json::{Value, json};

use super::machine::{Machine, fix, write};

/// A home that has seen hooks, a team, imports, an approval, a pin, a token, and a model that leaves its jobs waiting.
fn well_used(model: &Model) -> Machine {
    let induction = format!("[induction]\nprovider = 'openai'\nurl = 'http://{}/v1'\nmodel = 'away'\n", model.address);
    let mut machine = Machine::new(&format!("{induction}[hooks]\ncontrol_share = 0.000001\n"));
    let shop = machine.shop.clone();
    machine.start_team(&[]);
    let teach = |args: &[&str]| text(&machine.ok(&[&["teach", "--json"], args].concat()).json()["id"]);
    machine.ok(&["pin", &teach(&["Deploy with make ship."])]);
    machine.ok(&["approve", &teach(&["--risky", "--when", "the cache is corrupt", "Delete the cache."])]);
    machine.ok(&["token", "create", "ci"]);
    for session in ["first", "second"] {
        machine.prompt(session, &shop, "Run the report, as the cache is corrupt. Run the tests when you are done.");
        machine.calls(session, &shop, &fix("", "tabulate"));
        machine.calls(session, &shop, &fix("cd ../sideline && ", "northwind"));
        machine.stop(session, &shop, "Done.");
    }
    machine.end("first", &shop);
    machine.transcript(&shop, &fix("", "pendulum"));
    machine.ok(&["scan", "--learn", "openai"]);
    machine.ok(&["import", hotel_file(&machine.home(), "runs.json", 0..3).to_str().unwrap()]);
    machine.node.stop();
    machine.ok(&["up", "--detach"]);
    machine.ok(&["down"]);
    machine
}

fn paths(home: &Path) -> BTreeSet<String> {
    files(home).unwrap().iter().map(|path| path.strip_prefix(home).unwrap().display().to_string()).collect()
}

#[test]
fn every_file_of_a_well_used_home_is_listed_and_a_backup_restores_them() {
    let model = Model::new(true);
    let machine = well_used(&model);
    let home = machine.node.data();
    let unlisted = || machine.node.json(["backup", "--list"])["unlisted"].take();
    assert_eq!(unlisted(), json!([]), "add a row to node/src/config/home/files.rs");

    let strangers = ["episodes/new-counts.json", "new-folder/file", "new-setting.json"];
    strangers.iter().for_each(|name| write(&home.join(name), "{}"));
    let expected = strangers.iter().zip(["copied", "left-out", "copied"]);
    assert_eq!(unlisted(), Value::from_iter(expected.map(|(path, backup)| json!({"path": path, "backup": backup}))));

    let (mut restored, backup) = (Node::unmade("restored"), machine.home().join("backup"));
    machine.node.json(["backup", backup.to_str().unwrap()]);
    restored.json(["restore", backup.to_str().unwrap()]);
    let rebuilt = ["store/", "mailboxes/", "lesson-cache/", "daemon.", "door.", "new-folder/"];
    let mut kept = paths(home);
    kept.retain(|path| !rebuilt.iter().any(|start| path.starts_with(start)) && !path.ends_with("lock"));
    for start in ["episodes/records/", "episodes/errors.json", "imports/", "hooks/runs/", "hooks/pins.json"] {
        assert!(kept.iter().any(|path| path.starts_with(start)), "the home has no {start}: {kept:?}");
    }
    for path in kept {
        assert_eq!(fs::read(restored.data().join(&path)).ok(), fs::read(home.join(&path)).ok(), "{path}");
    }
    restored.env.clone_from(&machine.node.env);
    restored.up();
    assert_eq!(restored.json(["import", "--undo"])["runs"], 3);
}

#[test]
fn the_manual_has_the_table() {
    let manual = fs::read_to_string(workspace().join("docs/reference/configuration.md")).unwrap();
    let row = |file: &Value| {
        let paths: Vec<_> = file["paths"].as_array().unwrap().iter().map(|path| format!("`{}`", text(path))).collect();
        let backup = if file["backup"] == "left-out" { "no" } else { "yes" };
        let [contents, erased, expires] = ["contents", "erased_by", "expires"].map(|field| text(&file[field]));
        format!("| {} | {contents} | {backup} | {erased} | {expires} |\n", paths.join(", "))
    };
    let table: String =
        Node::new("a").json(["backup", "--list"])["files"].as_array().unwrap().iter().map(row).collect();
    assert!(manual.contains(&table), "docs/reference/configuration.md needs these rows:\n{table}");
}
