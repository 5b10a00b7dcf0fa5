//! A git checkout in which a node's user runs commands.

use std::{fs, path::PathBuf, process::Command};

use folklore_tests::{
    Node,
    command::{Ran, finish, folklore},
    node::text,
};
use serde_json::{Value, json};

use crate::history::member::PROJECT;

pub struct Checkout {
    pub root: PathBuf,
    data: PathBuf,
}

impl Checkout {
    pub fn of(node: &Node) -> Self {
        let checkout = Self { root: node.scratch().join("depot"), data: node.data().to_owned() };
        checkout.write("scripts/seed.sh", "echo seeding\n");
        checkout.git(&["init", "-q"], "");
        checkout.git(&["remote", "add", "origin", &format!("https://{PROJECT}")], "");
        checkout.commit();
        checkout
    }

    pub fn write(&self, name: &str, contents: &str) {
        let path = self.root.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, contents).unwrap();
    }

    #[track_caller]
    pub fn git(&self, args: &[&str], stdin: &str) {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=t", "-c", "user.email=t@example.com", "-c", "core.autocrlf=false"]).args(args);
        git.current_dir(&self.root).env("HOME", &self.data);
        finish(git, Some(stdin)).ok();
    }

    pub fn commit(&self) {
        self.git(&["add", "-A"], "");
        self.git(&["commit", "-qm", "Work", "--allow-empty"], "");
    }

    pub fn run(&self, args: &[&str], stdin: &str) -> Ran {
        let mut command = folklore(args);
        command.arg("--data").arg(&self.data).current_dir(&self.root).env("TMPDIR", self.root.parent().unwrap());
        finish(command, Some(stdin))
    }

    #[track_caller]
    pub fn json(&self, args: &[&str]) -> Value {
        self.run(&[args, &["--json"]].concat(), "").ok().json()
    }

    /// Returns the lesson's id.
    #[track_caller]
    pub fn teach(&self, phrase: &str, content: &str, options: &[&str]) -> String {
        text(&self.json(&[&["teach", content, "--when", phrase], options].concat())["id"])
    }

    pub fn try_apply(&self, plan: &Value) -> Ran {
        self.run(&["tidy", "--apply", "-", "--yes", "--json"], &plan.to_string())
    }

    #[track_caller]
    pub fn apply(&self, plan: &Value) -> Value {
        self.try_apply(plan).ok().json()
    }

    /// Applies one change, and returns its description.
    #[track_caller]
    pub fn change(&self, change: Value) -> Value {
        self.apply(&json!({"changes": [change]}))["changes"][0].take()
    }

    /// The lessons of the next batch.
    pub fn batch(&self) -> Vec<Value> {
        let groups: Vec<Vec<Value>> = serde_json::from_value(self.json(&["tidy"])["groups"].take()).unwrap();
        groups.concat()
    }

    /// All reasons in the next batch.
    pub fn reasons(&self) -> Vec<String> {
        self.batch().iter().flat_map(|lesson| lesson["reasons"].as_array().unwrap()).map(text).collect()
    }
}
