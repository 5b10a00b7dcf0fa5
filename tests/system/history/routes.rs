//! Every route that replaces a lesson, judged by who gets the lesson afterwards.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use folklore_tests::{PATIENCE, command::finish, folklore, model::Model, node::text, program::program, until};
use serde_json::{Value, json};

use super::member::{Member, PROJECT, meet, team};
use crate::{
    hooks::{
        conversation::Conversation,
        episodes::{episode, stale},
    },
    mcp,
    reflection::label_of,
    tidy::checkout::Checkout,
};

const BLOG: &str = "example.com/acme/blog";
const PHRASE: &str = "upstream handshake aborted";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Rule,
    RuleForAllProjects,
    /// Its confirmations keep it in a full briefing.
    ConfirmedFact,
    /// Its pin keeps it in a full briefing.
    PinnedFact,
    Decision,
    TeamFact,
    PathFact,
    PersonalRule,
    /// It has no project, and only search finds it.
    General,
    ImportedNote,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Route {
    Supersede,
    SupersedeInOtherCheckout,
    SupersedeOutsideProjects,
    SupersedeWithPhrase,
    /// The request of Python's `teach`.
    HttpTeach,
    /// The request of Python's `note`.
    HttpNote,
    Mcp,
    Edit,
    /// The dashboard's request.
    HttpEdit,
    Answer,
    /// A revision is a reflection too.
    Reflection,
    TidyReword,
    TidyMerge,
    ImportAgain,
}

const KINDS: [Kind; 10] = [
    Kind::Rule,
    Kind::RuleForAllProjects,
    Kind::ConfirmedFact,
    Kind::PinnedFact,
    Kind::Decision,
    Kind::TeamFact,
    Kind::PathFact,
    Kind::PersonalRule,
    Kind::General,
    Kind::ImportedNote,
];

impl Route {
    fn takes(self, kind: Kind) -> bool {
        let is_projects = !matches!(kind, Kind::RuleForAllProjects | Kind::General);
        match self {
            Self::Reflection => is_projects && !matches!(kind, Kind::PersonalRule | Kind::ImportedNote),
            Self::TidyReword | Self::TidyMerge => is_projects && kind != Kind::PersonalRule,
            // An answer's task is its own error, so it cannot keep the old lesson's.
            Self::Answer => kind != Kind::General,
            Self::ImportAgain => kind == Kind::ImportedNote,
            _ => true,
        }
    }
}

/// Ann teaches and corrects. The bank's owner is her teammate.
struct Sites {
    ann: Member,
    teammate: Member,
    depot: Checkout,
    model: Model,
}

fn advice(port: usize) -> String {
    format!(
        "The invoice fixture server listens on port {port}, so point the billing tests at that port before you run them."
    )
}

impl Sites {
    fn new() -> Self {
        let [teammate, mut ann] = team(["owner", "ann"]);
        let model = Model::new(false);
        let settings = format!("[induction]\nprovider = 'openai'\nmodel = 'm'\nurl = 'http://{}'\n", model.address);
        ann.node.stop();
        fs::write(ann.node.data().join("folklore.toml"), settings + "judge = false\nepisode_wait_s = 3600\n").unwrap();
        ann.node.up();
        let depot = Checkout::of(&ann.node);
        Conversation::new(&ann.node, "blog").remote(&format!("https://{BLOG}"));
        let names = "amber birch cedar dune elm fern grove heath iris jade kelp larch moss nettle oak pine".split(' ');
        for (name, port) in names.zip(6110..) {
            let content = format!(
                "Service {name} needs port {port}; start it with ./bin/{name}-up before running its {name}_suite checks."
            );
            let evidence = json!({"agent": "test"});
            for _ in 0..4 {
                ann.teach(&format!("{name}_missing"), &content, json!({"evidence": evidence}));
            }
        }
        let unconfirmed = ann.note("kiln is cold", &advice(7000), &[]);
        let briefing = ann.briefing();
        assert!(!briefing.contains("port 7000"), "the briefing must be full: {briefing}");
        ann.node.json(["withdraw", &unconfirmed]);
        Self { ann, teammate, depot, model }
    }

    /// Returns the lesson's id.
    fn teach(&self, kind: Kind, content: &str) -> String {
        let Self { ann, depot, .. } = self;
        let rule =
            |options: &[&str]| text(&depot.json(&[&["teach", content, "--bank", &ann.bank], options].concat())["id"]);
        let fact = |more: Value| text(&ann.teach(PHRASE, content, more)["id"]);
        match kind {
            Kind::Rule => rule(&[]),
            Kind::RuleForAllProjects => rule(&["--all-projects"]),
            Kind::PersonalRule => rule(&["--personal"]),
            Kind::ConfirmedFact => {
                for _ in 0..7 {
                    fact(json!({}));
                }
                fact(json!({}))
            }
            Kind::PinnedFact => {
                let id = fact(json!({}));
                depot.json(&["pin", &id]);
                id
            }
            Kind::Decision => fact(json!({"decision": true})),
            Kind::TeamFact => fact(json!({"team": true})),
            Kind::PathFact => fact(json!({"paths": ["web/**"]})),
            Kind::General => {
                let task = "Reconcile the quarterly ledger totals";
                let lesson =
                    json!({"kind": "strategy", "title": "Ports", "content": content, "task": task, "bank": ann.bank});
                text(&ann.call("teach", &lesson)["id"])
            }
            Kind::ImportedNote => {
                depot.write("AGENTS.md", &format!("- {content}\n"));
                depot.run(&["import", "AGENTS.md", "--bank", &ann.bank], "").ok();
                self.current_with(content).expect("the note is imported")
            }
        }
    }

    fn current_with(&self, content: &str) -> Option<String> {
        let has_content = |id: &String| self.ann.call("show", &json!({"id": id}))["lesson"]["content"] == content;
        self.ann.node.lesson_ids().into_iter().find(has_content)
    }

    /// Returns what the author is told.
    fn replace(&self, route: Route, kind: Kind, old: &str, port: usize) -> String {
        let Self { ann, depot, .. } = self;
        let content = &advice(port);
        let supersede = |folder: &Path, options: &[&str]| {
            let mut command = folklore(["teach", content, "--supersedes", old, "--data"]);
            command.arg(ann.node.data()).args(options).current_dir(folder);
            finish(command, None).ok().stdout
        };
        let post = |route: &str, request: Value| ann.call(route, &request).to_string();
        let agent = || Conversation::new(&ann.node, "depot").bank(&ann.bank);
        match route {
            Route::Supersede => supersede(&depot.root, &[]),
            Route::SupersedeInOtherCheckout => supersede(&ann.node.scratch().join("blog"), &[]),
            Route::SupersedeOutsideProjects => supersede(Path::new("/"), &[]),
            Route::SupersedeWithPhrase => supersede(&depot.root, &["--when", "billing socket closed"]),
            Route::HttpTeach => {
                post("teach", json!({"kind": "strategy", "title": "Ports", "content": content, "supersedes": old}))
            }
            Route::HttpNote => post("teach", json!({"content": content, "project": PROJECT, "supersedes": old})),
            Route::Mcp => {
                let mut server = mcp::server(program(), &ann.node);
                server.args(["--bank", &ann.bank]).current_dir(&depot.root);
                mcp::Client::start(server, json!({})).call("teach", json!({"content": content, "supersedes": old}))
            }
            Route::Edit => depot.run(&["edit", old, content], "").ok().stdout,
            Route::HttpEdit => post("lessons/edit", json!({"id": old, "content": content})),
            Route::Answer => {
                let agent = agent();
                let table = ["tariff", "stock", "route", "depot", "fleet", "crew", "dock", "lane", "crate", "pallet"]
                    [kind as usize];
                agent.prompt("Publish the offer");
                agent.tool("shopctl publish", 1, &stale(table));
                agent.tool(&format!("shopctl sync {table}"), 0, "done");
                let id = episode(&agent.tool("shopctl publish", 0, "published")).expect("a request");
                supersede(&depot.root, &["--episode", &id])
            }
            Route::Reflection => {
                let quote = format!("the invoice fixture server has moved to port {port}");
                let operation = json!({"quote": quote, "action": "replace", "kind": "strategy", "text": content});
                self.model.follow(move |prompt| {
                    let mut operation = operation.clone();
                    operation["id"] = json!(label_of(prompt, "invoice fixture server"));
                    json!({"operations": [operation]}).to_string()
                });
                let agent = agent();
                agent.prompt("Run the billing tests against the invoice fixture server");
                agent.tool("make billing", 1, &format!("Error: {PHRASE}"));
                agent.prompt(&format!("No, {quote}. Remember that."));
                agent.tool("make billing", 0, "passed");
                agent.stop();
                agent.end();
                until("the reflection", PATIENCE, || (ann.state(old) == "withdrawn").then_some(()));
                String::new()
            }
            Route::TidyReword => depot.change(json!({"ids": [old], "text": content})).to_string(),
            Route::TidyMerge => {
                let other = self.teach_beside(kind, &format!("Billing tests talk to a stub, number {port}."));
                depot.change(json!({"ids": [other, old], "text": content})).to_string()
            }
            Route::ImportAgain => self.teach(kind, content),
        }
    }

    /// A lesson that `tidy` may merge with one of this kind, without its rank or pin.
    fn teach_beside(&self, kind: Kind, content: &str) -> String {
        match kind {
            Kind::ConfirmedFact | Kind::PinnedFact | Kind::ImportedNote => {
                self.ann.note("stub is silent", content, &[])
            }
            _ => self.teach(kind, content),
        }
    }

    fn receivers(&self, port: usize) -> BTreeSet<String> {
        receivers_among(&self.blocks(), port)
    }

    /// The text that an agent is given, by member, project and occasion.
    fn blocks(&self) -> BTreeMap<String, String> {
        meet(&[&self.ann, &self.teammate]);
        let occasions = [
            ("briefing", json!({"query": "Add a page"})),
            ("phrase", json!({"query": format!("Error: {PHRASE}"), "error": true})),
            ("task", json!({"query": "Reconcile the quarterly ledger totals"})),
            (
                "subject",
                json!({"query": "Which port does the invoice fixture server listen on for the billing tests?"}),
            ),
        ];
        let mut blocks = BTreeMap::new();
        for (name, member) in [("ann", &self.ann), ("teammate", &self.teammate)] {
            for project in [PROJECT, BLOG] {
                for (occasion, request) in &occasions {
                    let mut request = request.clone();
                    request["project"] = json!(project);
                    request["bank"] = json!(member.bank);
                    let given = text(&member.call("context", &request)["text"]);
                    blocks.insert(format!("{name} in {project}: {occasion}"), given);
                }
            }
        }
        blocks
    }
}

/// Each member, project and occasion for which an agent is given the port, and whether that is only for some paths.
fn receivers_among(blocks: &BTreeMap<String, String>, port: usize) -> BTreeSet<String> {
    let mut receivers = BTreeSet::new();
    for (receiver, given) in blocks {
        if given.contains(&format!("port {port}")) {
            let paths = if given.contains("web/**") { ", only for web/**" } else { "" };
            receivers.insert(format!("{receiver}{paths}"));
        }
    }
    receivers
}

/// The members and projects among `receivers`, whatever the occasion.
fn audience(receivers: &BTreeSet<String>) -> BTreeSet<&str> {
    receivers.iter().map(|it| it.split_once(": ").unwrap().0).collect()
}

fn whoever_got_the_old_lesson_gets_the_new_one(routes: &[Route]) {
    let sites = Sites::new();
    let mut faults = Vec::new();
    let cases =
        routes.iter().flat_map(|route| KINDS.map(|kind| (*route, kind))).filter(|(route, kind)| route.takes(*kind));
    for (at, (route, kind)) in cases.enumerate() {
        let old_port = 8000 + at;
        let new_port = 9000 + at;
        let old = sites.teach(kind, &advice(old_port));
        let mut before = sites.receivers(old_port);
        if route == Route::Answer && kind != Kind::TeamFact {
            // Search lends a project's lesson to another project's error, unless the lesson has an error of its own.
            before.retain(|it| !it.contains(&format!("{BLOG}: phrase")));
        }
        assert!(!before.is_empty(), "nobody gets {kind:?}");
        if matches!(kind, Kind::ConfirmedFact | Kind::PinnedFact) {
            assert!(before.contains(&format!("ann in {PROJECT}: briefing")), "{kind:?}: {before:?}");
        }

        let reply = sites.replace(route, kind, &old, new_port);
        let blocks = sites.blocks();
        let after = receivers_among(&blocks, new_port);
        let has_spread = after.difference(&before).any(|it| it.contains(BLOG) && it.contains("briefing"));
        if !after.is_superset(&before) || audience(&after) != audience(&before) || has_spread {
            faults.push(format!(
                "{route:?} of {kind:?}: lost {:?}, gained {:?}\n{reply}",
                &before - &after,
                &after - &before
            ));
        }
        if !receivers_among(&blocks, old_port).is_empty() {
            faults.push(format!("{route:?} of {kind:?}: the old lesson is still given\n{reply}"));
        }
        let is_for_any = matches!(kind, Kind::RuleForAllProjects | Kind::General);
        let untrue = if is_for_any { "project example.com" } else { "any project" };
        if [untrue, BLOG, "is unchanged"].iter().any(|words| reply.contains(words)) {
            faults.push(format!("{route:?} of {kind:?}: the reply is untrue\n{reply}"));
        }
        let new = sites.current_with(&advice(new_port)).unwrap_or_else(|| panic!("{route:?} of {kind:?}: {reply}"));
        sites.ann.call("withdraw", &json!({"id": new}));
    }
    assert!(faults.is_empty(), "{}", faults.join("\n\n"));
}

#[test]
fn the_command_line_keeps_every_receiver_in_whichever_folder() {
    whoever_got_the_old_lesson_gets_the_new_one(&[
        Route::Supersede,
        Route::SupersedeInOtherCheckout,
        Route::SupersedeOutsideProjects,
        Route::SupersedeWithPhrase,
    ]);
}

#[test]
fn programs_and_agents_keep_every_receiver() {
    whoever_got_the_old_lesson_gets_the_new_one(&[Route::HttpTeach, Route::HttpNote, Route::Mcp, Route::Answer]);
}

#[test]
fn rewordings_keep_every_receiver() {
    whoever_got_the_old_lesson_gets_the_new_one(&[
        Route::Edit,
        Route::HttpEdit,
        Route::TidyReword,
        Route::TidyMerge,
        Route::ImportAgain,
    ]);
}

#[test]
fn reflections_keep_every_receiver() {
    whoever_got_the_old_lesson_gets_the_new_one(&[Route::Reflection]);
}

#[test]
fn a_named_project_is_added_and_with_the_same_words_moves_the_lesson() {
    let sites = Sites::new();
    let blog = sites.ann.node.scratch().join("blog");
    let to_blog = |old: &str, port: usize| {
        let args = ["teach", &advice(port), "--supersedes", old, "--project", blog.to_str().unwrap()];
        let reply = sites.depot.json(&args);
        (text(&reply["id"]), reply["projects"].clone())
    };
    let (both, projects) = to_blog(&sites.teach(Kind::Rule, &advice(8000)), 9000);
    assert_eq!(projects, json!([BLOG, PROJECT]));
    assert_eq!(audience(&sites.receivers(9000)).len(), 4);
    assert_eq!(to_blog(&both, 9000).1, json!([BLOG]));
    assert!(sites.receivers(9000).iter().all(|receiver| receiver.contains(BLOG)));
}
