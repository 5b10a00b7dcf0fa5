//! Values that an agent or a user supplied stay on their node, unless they are plainly harmless.

use std::fs;

use folklore_tests::{
    Node,
    node::{join, same_root},
};
use serde_json::{Value, json};

use crate::hooks::conversation::{Conversation, home_contains, lesson_for};

/// Teaches as the MCP tool does, and returns the stored lesson.
fn teach_as_agent(node: &Node, content: &str) -> Value {
    let lesson = json!({"kind": "pitfall", "title": "A fix", "content": content, "evidence": {"agent": "mcp"}});
    let (status, taught) = node.http().post("teach", &lesson);
    assert_eq!(status, 200, "{taught}");
    node.show(taught["merged_into"].as_str().or(taught["id"].as_str()).unwrap())["lesson"].clone()
}

/// One conversation in which `fixed` gets past the `error` of `failing`.
fn recover(node: &Node, bank: &str, failing: &str, error: &str, fixed: &str) {
    let agent = Conversation::new(node, "app").bank(bank);
    agent.tool(failing, 1, error);
    agent.tool(fixed, 0, "done");
    agent.stop();
}

fn exported(node: &Node, bank: &str) -> String {
    node.run(["export", "--bank", bank]).ok().stdout
}

fn check(node: &Node, name: &str) -> Value {
    let report = node.run(["doctor", "--secrets", "--json"]).json();
    report["checks"].as_array().unwrap().iter().find(|check| check["name"] == name).unwrap().clone()
}

#[test]
fn an_agents_lesson_keeps_only_harmless_values() {
    let node = Node::started("a");
    let lines = include_str!("values.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let wrong = lines.filter_map(|line| {
        let (verdict, marked) = line.split_once(' ').unwrap();
        let (value, text) =
            (marked.split(['⟦', '⟧']).nth(1).unwrap(), marked.replace(['⟦', '⟧'], "").replace("\\n", "\n"));
        let stored = teach_as_agent(&node, &text)["content"].as_str().unwrap().to_owned();
        let is_right = if verdict == "keep" { stored == text } else { !stored.contains(value) };
        (!is_right).then(|| format!("{verdict}: {stored}"))
    });
    assert_eq!(wrong.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn an_agent_cannot_repeat_a_password_from_its_conversation() {
    let node = Node::started("a");
    Conversation::new(&node, "app").tool("DB_PW=sunflower ./seed", 0, "done");
    let lesson = teach_as_agent(&node, "Seeding works with sunflower, also as `-psunflower`.");
    assert_eq!(lesson["content"], "Seeding works with [REDACTED:db-pw], also as `-p[REDACTED:db-pw]`.");
}

/// A password that looks like an identifier, so that only its conversation gives it away.
const PASSWORD: &str = "roachMotel64";

fn login() -> String {
    format!("cockroach sql --url postgresql://ops:{PASSWORD}@crdb.test:26257/bank")
}

fn lesson_keeps_password(node: &Node) -> bool {
    teach_as_agent(node, &format!("ops reaches the bank cluster using {PASSWORD}.")).to_string().contains(PASSWORD)
}

#[test]
fn a_password_and_a_failed_login_are_remembered_after_a_crash() {
    let mut node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let token = "4bf92f3577c14da6b3ce929d0e1e8733";
    agent.tool(&login(), 0, "done");
    agent.tool("./upload", 1, "Error: 401 Unauthorized");
    let retry = agent.tool_event(&format!("./upload {token}"), 0, "done");
    node.kill();
    node.up();
    assert!(!lesson_keeps_password(&node));
    Conversation::new(&node, "app").send(&retry);
    teach_as_agent(&node, &format!("The trace id is {token}."));
    assert!(!home_contains(&node, PASSWORD) && !home_contains(&node, token));

    node.stop();
    fs::write(node.data().join("redact.allow"), PASSWORD).unwrap();
    node.up();
    assert!(lesson_keeps_password(&node), "the user can exempt a remembered value");
}

#[test]
fn a_lesson_loses_a_password_whose_step_is_still_in_the_spool() {
    let node = Node::started("a");
    let origin = json!({"agent": "claude-code", "session": "one", "project": "app", "bank": null});
    let action = login().replace(PASSWORD, "redacted_159648226596");
    let event = json!({"id": "1", "origin": origin, "kind": {"type": "tool", "action": action, "observation": "done"}});
    let staged = node.scratch().join("event.json");
    fs::write(&staged, json!({"event": event, "reply_lost": false}).to_string()).unwrap();
    let spool = node.data().join("hooks/spool");
    fs::create_dir_all(&spool).unwrap();
    fs::rename(staged, spool.join("1.json")).unwrap();
    assert!(!lesson_keeps_password(&node));
}

#[test]
fn a_recorded_runs_password_is_remembered_until_the_run_is_dropped() {
    let mut node = Node::started("a");
    let run = node.json(["begin", "--name", "tables", "Show the tables"])["run"].take();
    let action = format!("SEED_PW=sunflower ./seed && {}", login());
    assert_eq!(node.http().post("step", &json!({"run": run, "n": 1, "action": action, "observation": "ok"})).0, 200);
    node.kill();
    node.up();
    assert!(!lesson_keeps_password(&node) && !home_contains(&node, PASSWORD));
    assert!(!teach_as_agent(&node, "Seeding works with sunflower.").to_string().contains("sunflower"));
    assert_eq!(node.http().post("end", &json!({"run": run, "outcome": "success"})).0, 200);
    node.json(["runs", "drop", "tables"]);
    assert_eq!(fs::read_to_string(node.data().join("episodes/values.jsonl")).unwrap(), "");
}

#[test]
fn calling_a_value_an_id_keeps_it_unless_it_was_given_as_a_credential() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let [trace, token, remedy] = ["1", "2", "3"].map(|last| format!("4bf92f3577c14da6b3ce929d0e1e873{last}"));
    agent.tool(&format!("./trace show {trace}"), 0, "done");
    agent.tool(&format!("API_TOKEN={token} ./sync"), 0, "done");
    agent.tool("./upload", 1, "Error: 401 Unauthorized");
    agent.tool(&format!("./upload {remedy}"), 0, "done");
    for (value, is_kept) in [(trace, true), (token, false), (remedy, false)] {
        let lesson = teach_as_agent(&node, &format!("The trace id is {value}."));
        assert_eq!(lesson["content"].as_str().unwrap().contains(&value), is_kept, "{lesson}");
    }
}

#[test]
fn a_package_that_a_prompt_names_is_no_password() {
    let node = Node::started("a");
    Conversation::new(&node, "app")
        .prompt("Add a shelf.\n- [ ] The shelf tests (cargo test -p kiln shelf::) must pass");
    let content = "The crate is named `kiln`, not `kiln-cli`.";
    assert_eq!(teach_as_agent(&node, content)["content"], content);
}

#[test]
fn an_unasked_lesson_keeps_a_value_that_an_error_or_a_manual_gave() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    agent.tool("./site", 1, "Error: no look is chosen; set SITE_LOOK=wombat");
    agent.tool("cat docs/setup.md", 0, "Start it with SITE_MOOD=numbat and SITE_PW=quokka.");
    agent.tool("cat .env", 0, "SITE_GATE=bilby");
    let lesson = teach_as_agent(&node, "Set SITE_LOOK=wombat SITE_MOOD=numbat SITE_PW=quokka SITE_GATE=bilby first.");
    let expected = "SITE_LOOK=wombat SITE_MOOD=numbat SITE_PW=[REDACTED:site-pw] SITE_GATE=[REDACTED:site-gate]";
    assert_eq!(lesson["content"], format!("Set {expected} first."));
}

#[test]
fn a_lesson_keeps_a_value_of_the_tracked_source_unless_it_is_a_credential() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app").remote("https://example.com/acme/app");
    agent.set_up(
        "printf 'look = wombat\\nlet sqrtPriceX96;\\nDB_PW=quokka\\n' >site.conf && git add site.conf \
         && git -c user.name=t -c user.email=t@example.com commit -qm start && echo 'gate = bilby' >>site.conf",
    );
    agent.prompt("Start the site");
    let advice = "Set SITE_LOOK=wombat SITE_MOOD=quokka SITE_GATE=bilby, and read `sqrtPriceX96`.";
    let expected =
        "SITE_LOOK=wombat SITE_MOOD=[REDACTED:site-mood] SITE_GATE=[REDACTED:site-gate], and read `sqrtPriceX96`";
    let reply = agent.teach(&["--when", "no look is chosen", advice]).ok().stdout;
    assert!(reply.contains("SITE_GATE=[REDACTED:site-gate]") && !reply.contains("bilby"), "{reply}");
    agent.tool("./site", 1, "Error: no look is chosen").gives(expected);

    let note = agent.folder.join("AGENTS.md");
    fs::write(&note, "- Always start with SITE_SKIN=wombat SITE_DOOR=bilby.").unwrap();
    node.json(["import", note.to_str().unwrap()]);
    assert!(node.run(["export"]).ok().stdout.contains("SITE_SKIN=wombat SITE_DOOR=[REDACTED:site-door]"));
}

#[test]
fn trigger_phrases_keep_ordinary_errors_and_lose_secrets() {
    let node = Node::started("a");
    let ordinary = [
        "FATAL: password authentication failed for user",
        "Permission denied (publickey,password).",
        "SyntaxError: Unexpected token 'export'",
        "version `GLIBC_2.34' not found",
        "exited with code 0xC0000135",
    ];
    let phrases = ordinary.iter().chain(&["DB_PW=sunflower was refused"]).flat_map(|phrase| ["--when", *phrase]);
    let taught = node.json(["teach", "--all-projects", "Run `make setup` first."].into_iter().chain(phrases));
    let stored = node.show(taught["id"].as_str().unwrap())["lesson"]["applies_when"].as_str().unwrap().to_owned();
    assert!(ordinary.iter().all(|phrase| stored.contains(phrase)), "{stored}");
    assert!(stored.contains("DB_PW=[REDACTED:db-pw] was refused") && taught["held"].is_null(), "{stored} {taught}");
}

#[test]
fn an_imported_note_loses_its_passwords() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let (bank, folder) = (join(&a, &b), Conversation::new(&a, "app").folder);
    let note = "\
## Tests
- Always run `make db` first, and generate fixtures with `--seed 1337`.
- Always log in to the staging site as qa-admin, password `Canyon4821x`.
- Default login for the admin panel: `admin` / `walrustusk`

## Accounts
| role | user | password |
| --- | --- | --- |
| manager | mgr1 | sunflower |
| auditor | aud1 | ask the team lead |

## Reports
Always type sunflower when the report tool asks.
";
    fs::write(folder.join("CLAUDE.md"), note).unwrap();
    let import = || a.json(["import", folder.join("CLAUDE.md").to_str().unwrap(), "--bank", &bank]);
    import();
    same_root(&a, &b, &bank);
    let received = exported(&b, &bank);
    for kept in ["make db", "--seed 1337", "qa-admin", "mgr1", "ask the team lead", "the report tool"] {
        assert!(received.contains(kept), "{kept} is not in {received}");
    }
    for secret in ["Canyon4821x", "walrustusk", "sunflower"] {
        assert!(!received.contains(secret) && !home_contains(&b, secret), "{secret} is in {received}");
    }
    assert_eq!(check(&b, "secrets")["ok"], true);
    import();
    assert_eq!(exported(&a, &bank).lines().count(), received.lines().count());
}

#[test]
fn a_lesson_that_doctor_flags_is_not_injected() {
    let node = Node::started("a");
    let mut lesson = lesson_for("png", "First run `export DB_PW='Falcon4821kq'`.");
    lesson["tags"] = json!(["recovery"]);
    node.teach(&lesson);
    assert_eq!(check(&node, "secrets")["ok"], false);
    let reply = Conversation::new(&node, "app").fail("png");
    assert!(!reply.context().contains("Falcon") && reply.notices().contains("contain a secret"), "{reply:?}");
}

#[test]
fn a_persons_lesson_is_shared_as_written() {
    let (node, content) = (Node::started("a"), "Set `FIXTURE_SET=wombat`, and check out 3f9a1c2e7b.");
    let id = node.teach(&json!({"kind": "strategy", "title": "Fixtures", "content": content}));
    assert_eq!(node.show(&id)["lesson"]["content"], content);
}

#[test]
fn a_fix_with_a_credential_is_shared_with_a_placeholder_and_still_found() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let (bank, error) = (join(&a, &b), "Error: environment variable SMTP_PW is not set");
    for password in ["Marigold1x", "sunflower"] {
        recover(&a, &bank, "./send", error, &format!("SMTP_PW={password} ./send"));
        same_root(&a, &b, &bank);
        assert!(!home_contains(&a, password) && !home_contains(&b, password), "{password}");
    }
    assert_eq!(b.lessons().len(), 1, "the fix's tag does not depend on the value");
    Conversation::new(&b, "app").bank(&bank).tool("./send", 1, error).gives("SMTP_PW=[REDACTED:smtp-pw]");
}

#[test]
fn a_value_that_the_error_proposes_is_kept() {
    let node = Node::started("a");
    let bank = node.default_bank();
    recover(&node, &bank, "./site", "Error: no look is chosen; set SITE_LOOK=wombat", "SITE_LOOK=wombat ./site");
    recover(
        &node,
        &bank,
        "./load",
        "Error: the schema is ambiguous; set SCHEMA_REV=a41f9c2e",
        "SCHEMA_REV=a41f9c2e ./load",
    );
    recover(&node, &bank, "./door", "Error: DOOR_GATE is not set", "DOOR_GATE=numbat ./door");
    let lessons = exported(&node, &bank);
    for expected in ["`SITE_LOOK=wombat`", "`SCHEMA_REV=a41f9c2e`", "`DOOR_GATE=[REDACTED:door-gate]`"] {
        assert!(lessons.contains(expected), "{expected} is not in {lessons}");
    }
}

#[test]
fn a_lesson_quotes_the_normalised_error() {
    let node = Node::started("a");
    let bank = node.default_bank();
    let error = |card: &str| format!("Error: card {card} in /srv/wombat/orders needs a second factor, pass --sca");
    recover(&node, &bank, "./pay run", &error("4111 1111 1111 1111"), "./pay run --sca");
    assert!(!home_contains(&node, "4111 1111") && !exported(&node, &bank).contains("wombat"));
    Conversation::new(&node, "app").bank(&bank).tool("./pay run", 1, &error("5500 0000 0000 0004")).gives("--sca");
}

/// Hooks mask a conversation before the rules read it, whereas `import` gives them the raw steps.
#[test]
fn masking_a_conversation_changes_no_error_tag() {
    let (hooked, imported) = (Node::started("a"), Node::started("b"));
    let error = "Error: plugin Wombat2x of build 7f3a9c21d4 is not loaded, pass --plugins\nrequest q8Zr2LmXw0Pv failed";
    recover(&hooked, &hooked.default_bank(), "./site", error, "./site --plugins");
    assert!(!home_contains(&hooked, "7f3a9c21d4") && !home_contains(&hooked, "q8Zr2LmXw0Pv"));

    let turn = |role: &str, content: &str| json!({"role": role, "content": content});
    let run = json!({"trajectory_format": "mini-swe-agent-1", "info": {}, "messages": [
        turn("system", "You can run commands."),
        turn("user", "Build the site"),
        turn("assistant", "```bash\n./site\n```"),
        turn("user", &format!("<returncode>1</returncode>\n<output>\n{error}\n</output>")),
        turn("assistant", "```bash\n./site --plugins\n```"),
        turn("user", "<returncode>0</returncode>\n<output>\ndone\n</output>"),
    ]});
    let file = imported.scratch().join("site.traj.json");
    fs::write(&file, run.to_string()).unwrap();
    imported.json(["import", file.to_str().unwrap()]);
    let tags = [&hooked, &imported].map(|node| {
        let lesson = node.show(&node.lesson_ids()[0]);
        lesson["lesson"]["tags"]
            .as_array()
            .unwrap()
            .iter()
            .find(|tag| tag.as_str().unwrap().starts_with("error:"))
            .cloned()
    });
    assert!(tags[0].is_some() && tags[0] == tags[1], "{tags:?}");
}

#[test]
fn doctor_finds_what_an_earlier_release_left_in_lessons_and_conversations() {
    let node = Node::started("a");
    recover(&node, &node.default_bank(), "./send", "Error: SMTP_PW is not set", "SMTP_PW=Marigold1x ./send");
    assert_eq!(check(&node, "secrets")["ok"], true);

    let content = "If `seed` fails with `DB_PW is not set`, first run `export DB_PW='Falcon4821kq'`.";
    let id = node.teach(&json!({"kind": "pitfall", "title": "Seeding", "content": content, "tags": ["recovery"]}));
    let found = check(&node, "secrets");
    assert!(found["ok"] == false && found.to_string().contains(&format!("lesson {id}: supplied-value")), "{found}");

    let step = json!({"step": {"event": "1", "at_ms": 0, "n": 1, "action": "DB_PW=Falcon4821kq ./seed",
        "observation": format!("7 | noor{}bluefin-retail.com", '@')}});
    let journal = node.data().join("hooks/runs/old.ended.jsonl");
    fs::write(&journal, format!("{step}\n")).unwrap();
    for (name, kind) in [("secrets", "supplied-value"), ("personal data", "email")] {
        let found = check(&node, name).to_string();
        assert!(found.contains(&format!("conversation hooks/runs/old.ended.jsonl: {kind}")), "{found}");
        assert!(!found.contains("Falcon") && !found.contains("noor"), "{found}");
    }
}

/// A seeded source of names and values (xorshift).
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 16) as usize % bound
    }

    fn text(&mut self, alphabet: &str, min_len: usize, max_len: usize) -> String {
        let len = min_len + self.below(max_len - min_len + 1);
        (0..len).map(|_| char::from(alphabet.as_bytes()[self.below(alphabet.len())])).collect()
    }

    fn word(&mut self) -> String {
        (0..4).map(|_| self.text("bdfgklmnprstvz", 1, 1) + &self.text("aeiou", 1, 1)).collect()
    }

    fn name(&mut self) -> String {
        format!("{}_{}", self.word(), self.word()).to_uppercase()
    }

    fn value(&mut self) -> String {
        const LOWER: &str = "abcdefghijklmnopqrstuvwxyz";
        match self.below(5) {
            0 => self.text(&format!("{LOWER}{}0123456789", LOWER.to_uppercase()), 12, 40),
            1 => self.text("0123456789abcdef", 16, 40),
            2 => self.text("BCDFG", 1, 1) + &self.word() + &self.text("0123456789", 2, 4),
            3 => [self.word(), self.word(), self.word()].join("-"),
            _ => self.text(LOWER, 10, 20),
        }
    }
}

#[test]
fn random_values_under_random_names_never_reach_a_peer() {
    const ROUNDS: usize = 8;
    let seed = std::env::var("FOLKLORE_SEED").map_or(0x5eed_f01c, |seed| seed.parse().unwrap());
    let (a, b, mut random) = (Node::started("a"), Node::started("b"), Random(seed));
    let (bank, mut planted) = (join(&a, &b), Vec::new());
    for _ in 0..ROUNDS {
        let mut plant = || {
            let (name, value) = (random.name(), random.value());
            planted.push((name.clone(), value.clone()));
            (name, value)
        };
        let (name, value) = plant();
        recover(&a, &bank, "./job", &format!("Error: {name} is not set"), &format!("{name}={value} ./job"));

        let (name, value) = plant();
        let option = format!("--{}", name.to_lowercase());
        recover(&a, &bank, "./job", &format!("error: missing option {option}"), &format!("./job {option} {value}"));

        let (name, value) = plant();
        let error = format!("Error: {name}={value} was refused by the server; retry with --renew");
        recover(&a, &bank, "./job", &error, "./job --renew");

        let (name, value) = plant();
        let user = Conversation::new(&a, "app").bank(&bank);
        user.prompt("Run the checks");
        user.prompt(&format!("No, we always set {name}={value} here."));
        user.stop();
        // A rule from a prompt reaches the bank only when an author teaches it.
        teach_as_agent(&a, &format!("We always set {name}={value} here."));

        let (name, value) = plant();
        teach_as_agent(&a, &format!("Exporte `{name}={value}` avant les tests : seul {value} est accepté."));

        let (name, value) = plant();
        let agent = Conversation::new(&a, "app").bank(&bank);
        agent.tool("./load", 1, &format!("Error: {name} is not set"));
        let request = agent.tool(&format!("{name}={value} ./load"), 0, "done");
        let episode = request.context().split("episode=").nth(1).expect("a request for a lesson");
        let episode: String = episode.chars().take_while(char::is_ascii_alphanumeric).collect();
        a.json([
            "teach",
            "--episode",
            &episode,
            &format!("Vor dem Laden braucht {name} den Wert {value}, sonst nichts."),
        ]);
    }
    same_root(&a, &b, &bank);
    let received = exported(&b, &bank).to_uppercase();
    for (name, value) in planted {
        assert!(received.contains(&name), "no lesson about {name} arrived (seed {seed})");
        assert!(
            !received.contains(&value.to_uppercase()) && !home_contains(&b, &value),
            "{name}={value} (seed {seed})"
        );
    }
}
