//! Reflection, with a scripted model.

mod answers;
mod conversations;
mod corrections;
mod imports;
#[cfg(unix)]
mod install;
mod reports;
mod runs;
mod sampling;
mod source_task;
mod support;
mod trail;

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
};

use folklore_tests::{Node, PATIENCE, model::Model, until};
use serde_json::{Value, json};

use crate::hooks::conversation::Conversation;

const STALE: &str = "Error: the theme manifest is stale";
const REFRESH: &str = "When `make docs` calls the theme manifest stale, run `refresh-theme --all` first.";

/// A node that reflects, and its model.
struct Site {
    node: Node,
    model: Model,
}

impl Site {
    /// The model keeps nothing until it is told otherwise.
    fn new(name: &str) -> Self {
        Self::with(name, "")
    }

    /// `settings` continue the `induction` section.
    fn with(name: &str, settings: &str) -> Self {
        let mut site = Self { node: Node::new(name), model: Model::new(false) };
        site.answer(&[]);
        site.configure(settings);
        site.node.up();
        site
    }

    fn configure(&self, settings: &str) {
        let model = format!("provider = 'openai'\nmodel = 'm'\nurl = 'http://{}'", self.model.address);
        let file = format!("[induction]\n{model}\njudge = false\nepisode_wait_s = 3600\n{settings}\n");
        fs::write(self.node.data().join("folklore.toml"), file).unwrap();
    }

    fn answer(&self, operations: &[Value]) {
        let answer = json!({"operations": operations}).to_string();
        self.model.follow(move |_| answer.clone());
    }

    /// Answers with `first`, and after an objection with `text` in place of the last operation's.
    fn answer_and_reword(&self, first: &[Value], text: &str) {
        let mut second = first.to_vec();
        second.last_mut().unwrap()["text"] = json!(text);
        let answers = [first, &second].map(|operations| json!({"operations": operations}).to_string());
        let is_second = AtomicBool::new(false);
        self.model.follow(move |_| answers[usize::from(is_second.swap(true, Ordering::Relaxed))].clone());
    }

    /// Answers with an operation on the existing lesson that has `words`.
    fn answer_about(&self, words: &'static str, operation: Value) {
        self.model.follow(move |prompt| {
            let mut operation = operation.clone();
            operation["id"] = json!(label_of(prompt, words));
            json!({"operations": [operation]}).to_string()
        });
    }

    /// Waits until the model has answered `calls` prompts in all and no job waits. Returns the jobs.
    #[track_caller]
    fn settled(&self, calls: usize) -> Value {
        let jobs = until("the reflections", PATIENCE, || {
            let is_asked = self.model.asked() >= calls;
            Some(self.node.http().get("jobs").1).filter(|jobs| is_asked && jobs["waiting"] == 0)
        });
        assert_eq!(self.model.asked(), calls, "{jobs}\n{:#?}", self.model.prompts());
        jobs
    }

    /// Like [`Self::settled`], and no job has failed. Returns the last prompt.
    #[track_caller]
    fn reflected(&self, calls: usize) -> String {
        let jobs = self.settled(calls);
        assert_eq!(jobs["failed"], 0, "{jobs}\n{:#?}", self.model.prompts().last());
        self.model.prompts().pop().unwrap_or_default()
    }

    /// The lessons that are not withdrawn, as `show` gives them.
    fn lessons(&self) -> Vec<Value> {
        let listed = self.node.json(["list"]);
        let show = |row: &Value| self.node.json(["show", row["id"].as_str().unwrap()]);
        listed["lessons"].as_array().unwrap().iter().map(show).collect()
    }

    /// The conversations that this node has published for its only lesson.
    #[track_caller]
    fn published_count(&self) -> u64 {
        let [lesson] = &self.lessons()[..] else { panic!("{:#?}", self.lessons()) };
        lesson["claims"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(|claim| claim["evidence"]["attempts"].as_u64())
            .max()
            .unwrap()
    }
}

/// The label, such as `L2`, under which a prompt shows the lesson that has `words`.
pub fn label_of(prompt: &str, words: &str) -> Option<String> {
    let lines: Vec<&str> = prompt.split_once("CONVERSATION\n")?.0.lines().collect();
    let pair = lines.windows(2).find(|pair| pair[0].starts_with('L') && pair[1].contains(words))?;
    pair[0].split([' ', ':']).next().map(String::from)
}

fn add_refresh() -> Value {
    json!({"quote": STALE, "action": "add", "kind": "pitfall", "text": REFRESH, "when": ["theme manifest is stale"]})
}

/// A script hides the error's status, so no rule learns from this.
fn meet_stale_theme(agent: &Conversation<'_>) {
    agent.tool("make docs; git status", 0, STALE);
    agent.tool("refresh-theme --all", 0, "refreshed");
    agent.tool("ls site", 0, "index.html");
}

/// Ends the turn with the assistant's last words, and then the conversation.
fn conclude(agent: &Conversation<'_>, words: &str) {
    agent.send(&agent.event(["Stop", "AfterAgent", "stop"], json!({"last_assistant_message": words})));
    agent.end();
}
