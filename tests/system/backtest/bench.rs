//! A table of invoices, a model that can learn how they are booked, and a directory to test them in.

use std::{fs, path::PathBuf, process::Command};

use folklore_tests::{
    PATIENCE, Ran,
    command::{SPEEDUP, finish},
    folklore,
    model::Model,
    until,
};
use serde_json::{Value, json};
use tempfile::TempDir;

pub const GOODS: [&str; 4] = ["paper", "diesel", "scaffolding", "sandwiches"];
/// In the order of `GOODS`. Without a rule, the model always chooses the first.
pub const ACCOUNTS: [&str; 4] = ["General expenses", "Vehicle running costs", "Building repairs", "Staff welfare"];
const ROWS: usize = 120;
pub const TEST_CASES: usize = ROWS / 5;
/// Only the test cases have it.
pub const TEST_WORD: &str = "urgent";
/// The start of a block of precedents.
pub const PRECEDENTS: &str = "BEGIN FOLKLORE (precedents";
pub const ARMS: usize = 4;
const TABLE: &str = "past cases.csv";

pub fn by_policy(row: usize) -> String {
    ACCOUNTS[row % GOODS.len()].to_owned()
}

/// A prompt without the blocks that stand before and after its task.
pub fn task_in(prompt: &str) -> &str {
    let mut rest = prompt;
    while rest.starts_with("BEGIN FOLKLORE")
        && let Some((_, after)) = rest.split_once("\nEND FOLKLORE")
    {
        rest = after.trim_start();
    }
    rest.split_once("BEGIN FOLKLORE").map_or(rest, |(task, _)| task)
}

pub fn is_task(prompt: &str) -> bool {
    task_in(prompt).starts_with("Invoice ")
}

/// The agent's answer. It follows a rule, or else the first precedent.
pub fn follows_rules(prompt: &str) -> String {
    let task = task_in(prompt);
    let has_rule =
        |(goods, account): &(&&str, &str)| task.contains(**goods) && prompt.contains(&format!("to {account}"));
    let by_rule = GOODS.iter().zip(ACCOUNTS).find(has_rule).map(|(_, account)| account);
    let precedents = prompt.split_once(PRECEDENTS).map_or("", |(_, block)| block);
    let named = ACCOUNTS.into_iter().filter_map(|account| Some((precedents.find(account)?, account)));
    by_rule.or(named.min().map(|(_, account)| account)).unwrap_or(ACCOUNTS[0]).to_owned()
}

/// The writer's answer, which is the policy whatever the cases say.
pub fn rule() -> String {
    let lines: Vec<String> = GOODS
        .iter()
        .zip(ACCOUNTS)
        .map(|(goods, account)| format!("Book an invoice for {goods} to {account}."))
        .collect();
    let operation = json!({
        "action": "add",
        "kind": "strategy",
        "title": "Accounts for invoices",
        "quote": ACCOUNTS[1],
        "text": lines.join("\n"),
        "when": GOODS,
    });
    json!({ "operations": [operation], "names": [], "terms": ACCOUNTS }).to_string()
}

/// One figure of each arm of a report.
pub fn of_arms(report: &Value, figure: &str) -> Value {
    report["arms"].as_array().unwrap().iter().map(|arm| arm[figure].clone()).collect()
}

pub struct Bench {
    pub model: Model,
    dir: TempDir,
}

impl Bench {
    /// `account` gives the right answer of each row, from the oldest on. The file has the newest row first.
    pub fn new(account: impl Fn(usize) -> String) -> Self {
        let bench = Self { model: Model::new(false), dir: tempfile::tempdir().unwrap() };
        bench.answer_all();
        let mut table = "date,input,expected\n".to_owned();
        for row in (0..ROWS).rev() {
            let date = format!("2026-{:02}-{:02}", 1 + row / 20, 1 + row % 20);
            let order = if row < ROWS - TEST_CASES { "monthly" } else { TEST_WORD };
            let goods = GOODS[row % GOODS.len()];
            table += &format!("{date},Invoice {row} for the {order} order of {goods},\"{}\"\n", account(row));
        }
        fs::write(bench.table(), table).unwrap();
        bench
    }

    /// Has the model play both of its parts.
    pub fn answer_all(&self) {
        self.model.follow(|prompt| if is_task(prompt) { follows_rules(prompt) } else { rule() });
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn table(&self) -> PathBuf {
        self.path(TABLE)
    }

    pub fn folder(&self) -> PathBuf {
        self.path("folder")
    }

    pub fn command(&self, args: &[&str]) -> Command {
        let url = format!("http://{}", self.model.address);
        let mut command = folklore(["backtest", TABLE, "--model", "scripted", "--upstream", &url, "--dir", "folder"]);
        command.args(args).current_dir(self.dir.path()).env(SPEEDUP, "20");
        command
    }

    pub fn run(&self, args: &[&str]) -> Ran {
        finish(self.command(args), None)
    }

    pub fn run_without_model(&self, args: &[&str]) -> Ran {
        let mut command = folklore(["backtest", TABLE, "--dir", "folder"]);
        command.args(args).current_dir(self.dir.path());
        finish(command, None)
    }

    /// The agent's prompts so far.
    pub fn tasks(&self) -> Vec<String> {
        self.model.prompts().into_iter().filter(|prompt| is_task(prompt)).collect()
    }

    /// The whole bodies of all other requests.
    pub fn writer_requests(&self) -> Vec<String> {
        let is_agents = |body: &str| {
            let request: Value = serde_json::from_str(body).unwrap();
            is_task(request["messages"][1]["content"].as_str().unwrap_or_default())
        };
        self.model.heard().lines().filter(|body| !is_agents(body)).map(str::to_owned).collect()
    }

    /// Waits until no process works in the directory. Only Linux shows that.
    #[track_caller]
    pub fn assert_no_process(&self) {
        let dir = self.dir.path().canonicalize().unwrap();
        until("the end of the backtest's processes", PATIENCE, || {
            let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
            let mut directories = processes.filter_map(|process| fs::read_link(process.path().join("cwd")).ok());
            directories.all(|directory| !directory.starts_with(&dir)).then_some(())
        });
    }
}
