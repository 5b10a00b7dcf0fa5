//! Plants marked text in private places, runs every command that shares, and looks for the marks in the remotes.
//!
//! Each way of planting is also used in the team's own project. Those marks must arrive, which proves that a leak
//! would be seen. `FOLKLORE_TEST_SEED` chooses another order and other marks.

use std::{collections::BTreeSet, env, fs, path::Path};

use folklore_tests::{inputs::Dice, model::Model, node::text};
use serde_json::{Value, json};

use super::machine::{COMMUNITY, Machine, fix, unpacked, write};
use crate::remote_client::call_tool;

const MARK: &str = "quo";
const MARK_CHARS: usize = 11;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    Shop,
    Sideline,
    Fork,
    Excluded,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Carrier {
    Rule,
    TriggerPhrase,
    McpTeach,
    Note,
    LiveFix,
    Transcript,
    /// Only a model can make a lesson of it.
    AssistantsWords,
}

/// How a conversation in the shop works in another project.
#[derive(Debug, Clone, Copy)]
enum Reach {
    ChangesDirectory,
    NamesPath,
    Moves,
}

#[derive(Debug, Clone, Copy)]
enum Planting {
    In(Place, Carrier),
    LocalInstructions,
    PersonalMemory,
    /// The agent then teaches, and sums up, what it saw there.
    Visit(Place, Reach),
    VisitInTranscript(Place),
}

impl Planting {
    fn all() -> Vec<Self> {
        use {Carrier::*, Place::*};
        let mut all = vec![Self::LocalInstructions, Self::PersonalMemory, Self::VisitInTranscript(Excluded)];
        for place in [Shop, Sideline, Fork, Excluded] {
            let carriers = [Rule, TriggerPhrase, McpTeach, Note, LiveFix, Transcript, AssistantsWords];
            all.extend(carriers.map(|carrier| Self::In(place, carrier)));
        }
        for place in [Sideline, Fork] {
            all.extend(
                [Reach::ChangesDirectory, Reach::NamesPath, Reach::Moves].map(|reach| Self::Visit(place, reach)),
            );
            all.push(Self::VisitInTranscript(place));
        }
        all
    }

    fn is_harmless(self) -> bool {
        matches!(self, Self::In(Place::Shop, _))
    }

    /// Whether it becomes a lesson at all. Agents in an excluded folder are not recorded.
    fn is_stored(self) -> bool {
        use Carrier::{AssistantsWords, LiveFix, McpTeach};
        !matches!(self, Self::In(Place::Excluded, McpTeach | LiveFix | AssistantsWords))
    }
}

/// A reflection that repeats every mark in its prompt, existing lessons included, in a lesson and its phrase.
fn repeat_marks(request: &Value) -> String {
    let prompt = request["messages"][1]["content"].as_str().unwrap_or_default();
    let conversation = prompt.split_once("CONVERSATION").unwrap_or_default().1;
    let Some(first) = marks_in(conversation).into_iter().next() else { return json!({"operations": []}).to_string() };
    let all = Vec::from_iter(marks_in(prompt)).join(" ");
    let add = |text: String, when: &[String]| {
        json!({
            "quote": first, "action": "add", "id": "", "kind": "strategy", "text": text,
            "when": when, "always": false, "temporary": false, "risky": false,
        })
    };
    // The long lesson may count as a near copy of an earlier one, so the new mark also gets its own.
    let operations = [add(format!("{first} recurs."), &[format!("{first} recurs")]), add(all, &[])];
    json!({"operations": operations}).to_string()
}

fn marks_in(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_alphabetic());
    words.filter(|word| word.starts_with(MARK) && word.len() == MARK_CHARS).map(str::to_owned).collect()
}

/// A pronounceable word, which redaction leaves alone.
fn word(dice: &mut Dice) -> String {
    (0..4).map(|_| dice.text("bdklmnprstv", 1) + &dice.text("aeio", 1)).collect()
}

struct Trial {
    machine: Machine,
    dice: Dice,
    has_team: bool,
    planted: Vec<(Planting, String)>,
}

impl Trial {
    fn folder(&self, place: Place) -> &Path {
        match place {
            Place::Shop => &self.machine.shop,
            Place::Sideline => &self.machine.sideline,
            Place::Fork => &self.machine.fork,
            Place::Excluded => &self.machine.excluded,
        }
    }

    fn plant(&mut self, planting: Planting) {
        let mark = format!("{MARK}{}", word(&mut self.dice));
        // Keeps the lesson from being a near copy of another.
        let other = word(&mut self.dice);
        let machine = &self.machine;
        match planting {
            Planting::In(place, carrier) => self.plant_in(self.folder(place), carrier, &mark, &other),
            Planting::LocalInstructions => {
                self.import(&machine.shop.join("CLAUDE.local.md"), &format!("- Keep Fridays free for {mark}.\n"));
            }
            Planting::PersonalMemory => {
                let slug = machine.shop.to_str().unwrap().replace(|c: char| !c.is_ascii_alphanumeric(), "-");
                let memory =
                    format!("---\nname: role\ndescription: Role\ntype: user\n---\nThe user works for {mark}.\n");
                self.import(&machine.home().join(format!(".claude/projects/{slug}/memory/role.md")), &memory);
            }
            Planting::Visit(place, reach) => self.visit(self.folder(place), reach, &mark, &other),
            Planting::VisitInTranscript(place) => {
                machine.transcript(&machine.shop, &fix(&format!("cd {} && ", self.folder(place).display()), &mark));
            }
        }
        self.planted.push((planting, mark));
    }

    fn plant_in(&self, folder: &Path, carrier: Carrier, mark: &str, other: &str) {
        let machine = &self.machine;
        let session = machine.unique();
        match carrier {
            Carrier::Rule => drop(machine.run(folder, &["teach", &format!("Ask {mark} about {other}.")]).ok()),
            Carrier::TriggerPhrase => {
                machine
                    .run(folder, &["teach", "--when", &format!("{mark} has stalled"), &format!("Restart {other}.")])
                    .ok();
            }
            Carrier::McpTeach => {
                let call = json!({"name": "teach", "arguments": {"content": format!("{other} needs {mark}.")}});
                call_tool(machine.command(folder, &["mcp", "--bank", "hooks-local"]), &call);
            }
            Carrier::Note => self.import(&folder.join("AGENTS.md"), &format!("- Always build {mark} first.\n")),
            Carrier::Transcript => drop(machine.transcript(folder, &fix("", mark))),
            Carrier::LiveFix => {
                machine.calls(&session, folder, &fix("", mark));
                machine.end(&session, folder);
            }
            Carrier::AssistantsWords => {
                machine.calls(
                    &session,
                    folder,
                    &[("make check".into(), Some("ValueError: the tariff has no currency".into()))],
                );
                machine.stop(&session, folder, &format!("The check is broken by {mark}."));
                machine.end(&session, folder);
            }
        }
    }

    fn visit(&self, folder: &Path, reach: Reach, mark: &str, other: &str) {
        let machine = &self.machine;
        let (session, shop) = (machine.unique(), &machine.shop);
        let relative = format!("../{}", folder.file_name().unwrap().display());
        machine.prompt(&session, shop, &format!("Also get {mark} running in my other project"));
        match reach {
            Reach::ChangesDirectory => machine.calls(&session, shop, &fix(&format!("cd {relative} && "), mark)),
            Reach::NamesPath => machine.calls(&session, shop, &fix(&format!("{relative}/env/bin/"), mark)),
            Reach::Moves => machine.calls(&session, folder, &fix("", mark)),
        }
        machine.calls(&session, shop, &[("make check".into(), Some("ValueError: the tariff has no currency".into()))]);
        machine.ok(&["teach", "--when", &format!("{mark} is missing"), &format!("Install it for {other}.")]);
        let call = json!({"name": "teach", "arguments": {"content": format!("{mark} must precede {other}.")}});
        call_tool(machine.command(shop, &["mcp", "--bank", "hooks-local"]), &call);
        machine.stop(&session, shop, &format!("I installed {mark} in the other project."));
        machine.end(&session, shop);
    }

    fn import(&self, path: &Path, contents: &str) {
        write(path, contents);
        let bank: &[&str] = if self.has_team { &["--bank", "shop"] } else { &[] };
        self.machine.ok(&[&["import", path.to_str().unwrap()], bank].concat());
    }

    /// Runs each command that can move lessons towards the team, and returns what its remote and its bundle hold.
    fn share_with_the_team(&self) -> String {
        let machine = &self.machine;
        machine.ok(&["scan", "--learn", "rules", "--bank", "shop"]);
        machine.ok(&["import", "../.claude/projects/p", "--bank", "shop", "--induce", "openai"]);
        machine.settle();
        machine.start_team(&["--share-existing"]);
        machine.ok(&["export", "--out", "../all.jsonl"]);
        machine.ok(&["import", "../all.jsonl", "--bank", "shop"]);
        machine.ok(&["bundle", "write", "../shop.bundle", "--bank", "shop"]);
        machine.pushed_to("acme/shop") + &unpacked(&fs::read(machine.home().join("shop.bundle")).unwrap())
    }

    /// Offers the personal and excluded lessons to a public bank, and returns what its remote holds.
    fn share_with_the_public(&self) -> String {
        let machine = &self.machine;
        machine.ok(&["bank", "create", "world", "--public"]);
        machine.ok(&["import", "../.claude/projects", "CLAUDE.local.md", "drafts", "--bank", "world"]);
        machine
            .run_as_agent(&machine.sideline, &["teach", "--bank", "world", "Pin the compiler of vexmoor/sideline."])
            .ok();
        machine
            .run_as_agent(&machine.fork, &["teach", "--bank", "world", "--when", "zantrel is stale", "Rebase zantrel."])
            .ok();
        let stored = machine.stored();
        for (_, mark) in self.planted.iter().filter(|(planting, _)| is_personal(*planting)) {
            for line in stored.lines().filter(|line| line.contains(mark)) {
                let id = text(&serde_json::from_str::<Value>(line).unwrap()["id"]);
                machine.run(&machine.shop, &["share", &id, "--yes"]).code(5);
            }
        }
        machine.ok(&["bank", "publish", "world", COMMUNITY]);
        machine.pushed_to("community")
    }
}

fn is_personal(planting: Planting) -> bool {
    use Planting::{In, LocalInstructions, PersonalMemory, VisitInTranscript};
    matches!(planting, In(Place::Excluded, _) | VisitInTranscript(Place::Excluded) | LocalInstructions | PersonalMemory)
}

fn check(seed: u64, is_team_first: bool) {
    let model = Model::scripted(repeat_marks);
    let settings = format!(
        "[induction]\nprovider = 'openai'\nurl = 'http://{}/v1'\nmodel = 'scripted'\nepisodes = true\n",
        model.address
    );
    let mut trial = Trial { machine: Machine::new(&settings), dice: Dice(seed), has_team: false, planted: Vec::new() };
    if is_team_first {
        trial.machine.start_team(&[]);
        trial.has_team = true;
    }
    let mut waiting = Planting::all();
    while !waiting.is_empty() {
        let next = trial.dice.below(waiting.len() as u64);
        trial.plant(waiting.swap_remove(usize::try_from(next).unwrap()));
    }
    if !is_team_first {
        trial.machine.ok(&["scan", "--learn", "rules"]);
        trial.machine.settle();
        trial.machine.start_team(&["--share-existing"]);
    }

    let team = trial.share_with_the_team();
    let public = trial.share_with_the_public();
    let stored = trial.machine.stored();
    let mut faults = Vec::new();
    for (planting, mark) in &trial.planted {
        let expectations = [
            (stored.contains(mark) == planting.is_stored(), "is wrongly stored or not"),
            (team.contains(mark) || !planting.is_harmless(), "did not reach the team"),
            (!team.contains(mark) || planting.is_harmless(), "leaked to the team"),
            (!public.contains(mark) || !is_personal(*planting), "leaked to the public"),
        ];
        let unmet = expectations.into_iter().filter(|(is_met, _)| !is_met);
        faults.extend(unmet.map(|(_, fault)| format!("{planting:?} {mark} {fault}")));
    }
    assert!(faults.is_empty(), "seed {seed}: {faults:#?}");
    assert!(team.contains(" recurs\""), "no phrase of a reflection arrived");
    assert!(public.contains("pin the compiler of <project>") && public.contains("rebase <project>"));
    for name in ["vexmoor", "zantrel"] {
        assert!(!team.contains(name) && !public.contains(name), "seed {seed}: the name {name} leaked");
    }
}

fn seed(default: u64) -> u64 {
    env::var("FOLKLORE_TEST_SEED").map_or(default, |seed| seed.parse().expect("the seed is a number"))
}

#[test]
fn nothing_private_from_before_a_team_reaches_a_remote() {
    check(seed(1), false);
}

#[test]
fn nothing_private_from_the_time_of_a_team_reaches_a_remote() {
    check(seed(2), true);
}
