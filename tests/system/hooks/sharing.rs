//! What crosses from one node to another, and what never does.

use folklore_tests::{
    Link, Node,
    node::{join, same_root, text},
};
use serde_json::json;

use crate::hooks::conversation::{CLIENTS, Conversation, Reply, home_contains, lesson_for};

/// A real failure and its repair.
struct Case {
    set_up: &'static str,
    failing: &'static str,
    repair: &'static [&'static str],
    /// What the lesson must say.
    fix: &'static str,
}

const CASES: [Case; 7] = [
    Case {
        set_up: r"printf '#include <math.h>\nint main(int n, char **v) { return cbrt(n); }\n' > root.c",
        failing: "cc root.c -o root",
        repair: &["cc root.c -o root -lm"],
        fix: "-lm",
    },
    Case {
        set_up: r#"mkdir src && echo 'fn main() {}' > src/main.rs && printf '%s\n' '[package]' 'name = "tool"' \
            'edition = "2021"' '[workspace]' '[features]' 'cli = []' '[[bin]]' 'name = "tool"' 'path = "src/main.rs"' \
            'required-features = ["cli"]' > Cargo.toml"#,
        failing: "cargo check --offline --bin tool",
        repair: &["cargo check --offline --bin tool --features cli"],
        fix: "--features cli",
    },
    Case {
        set_up: "mkdir src && touch src/ledger.py && echo 'import ledger' > report.py",
        failing: "python3 report.py",
        repair: &["PYTHONPATH=src python3 report.py"],
        fix: "PYTHONPATH=src",
    },
    Case {
        set_up: "echo 'gc()' > measure.js",
        failing: "node measure.js",
        repair: &["node --expose-gc measure.js"],
        fix: "--expose-gc",
    },
    Case {
        set_up: "git init -q -b main && git init -q --bare remote.git && git remote add origin remote.git \
            && git -c user.name=a -c user.email=a@example.com commit -qm first --allow-empty",
        failing: "git push",
        repair: &["git push --set-upstream origin main"],
        fix: "--set-upstream",
    },
    Case {
        set_up: r"printf 'all: config.h\n\t@echo built\n' > Makefile && printf '#!/bin/sh\ntouch config.h' > configure \
            && chmod +x configure",
        failing: "make",
        repair: &["ls", "./configure", "make"],
        fix: "./configure",
    },
    Case {
        set_up: "mkdir lib && echo 'package Tariff; 1;' > lib/Tariff.pm && echo 'use Tariff;' > bill.pl",
        failing: "perl bill.pl",
        repair: &["perl -Ilib bill.pl"],
        fix: "-Ilib",
    },
];

/// Runs a command and reports it to the hook.
fn execute(agent: &Conversation<'_>, command: &str, succeeds: bool) -> Reply {
    let ran = agent.shell(command);
    assert_eq!(ran.code == Some(0), succeeds, "{command}: {ran:?}");
    agent.tool(command, ran.code.unwrap(), &(ran.stdout + &ran.stderr))
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn errors_fixed_at_one_site_during_an_outage_are_answered_at_the_other() {
    const PROMPT: &str = "Prepare the marmalade acquisition";
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let link = Link::between(&mut a, &mut b);
    let bank = join(&a, &b);
    link.cut();
    link.seen_as_cut(&a, &b);
    let (mut runs, mut at_b) = (Vec::new(), Vec::new());
    for (n, case) in CASES.iter().enumerate() {
        let agent = Conversation::new(&a, &format!("shop{n}")).client(CLIENTS[n % 4]).bank(&bank);
        agent.set_up(case.set_up);
        agent.prompt(PROMPT);
        execute(&agent, "echo marmalade", true);
        execute(&agent, case.failing, false);
        for command in case.repair {
            execute(&agent, command, true);
        }
        assert!(agent.stop().notices().contains("learned"), "nothing was learned from `{}`", case.failing);
        if n % 2 == 0 {
            agent.end();
        }
        runs.push(agent.run());

        let other = Conversation::new(&b, &format!("deep/depot{n}")).client(CLIENTS[(n + 1) % 4]).bank(&bank);
        other.set_up(case.set_up);
        assert_eq!(execute(&other, case.failing, false).context(), "");
        at_b.push(other);
    }

    link.heal_to_equal(&a, &b, &bank);
    for (agent, case) in at_b.iter().zip(&CASES) {
        execute(agent, case.failing, false).gives(case.fix);
        for command in case.repair {
            execute(agent, command, true);
        }
    }
    same_root(&a, &b, &bank);
    assert_eq!(a.lesson_ids().len(), CASES.len());
    for lesson in a.lesson_ids().iter().map(|id| a.show(id)) {
        let helped_b = |claim: &serde_json::Value| claim["claim"] == "helped" && claim["author"] == b.id();
        assert!(lesson["claims"].as_array().unwrap().iter().any(helped_b), "{lesson}");
    }

    for name in runs.iter().flat_map(|run| ["name", "id", "task_key", "task"].map(|field| text(&run[field]))) {
        for command in [&["attempts"][..], &["resume"], &["induce", "--backend", "agent"]] {
            let ran = b.run(command.iter().copied().chain([name.as_str()]));
            assert_eq!(ran.code, Some(4), "{command:?} {name}: {ran:?}");
        }
    }
    assert!(home_contains(&a, "marmalade") && !home_contains(&b, "marmalade"));
}

#[test]
fn the_default_hook_bank_is_never_shared() {
    let (mut a, b) = (Node::started("a"), Node::started("b"));
    let shared = join(&a, &b);
    Conversation::new(&a, "app").learn("zip");
    a.stop();
    a.up();
    Conversation::new(&a, "app").learn("png");
    let local = text(&a.show(&a.lesson_ids()[0])["bank"]);
    assert_eq!((&a.bank(&local)["name"], &a.bank(&local)["lessons"]), (&json!("hooks-local"), &json!(2)));
    assert_eq!(a.default_bank(), shared);
    a.run(["bank", "invite", "hooks-local"]).code(5);
    a.run(["bank", "invite", &local]).code(5);
    same_root(&a, &b, &shared);
    a.json(["sync", "--wait"]);
    a.json(["doctor"]);
    let query = json!({"task": crate::hooks::conversation::link_error("zip"), "scope": "network"});
    assert_ne!(a.recall(&query)["hits"], json!([]));
    assert_eq!(b.recall(&query)["hits"], json!([]));
    assert!(b.lessons().is_empty() && !b.status().to_string().contains(&local));
}

#[test]
fn only_this_node_the_chosen_private_bank_and_public_curators_are_trusted() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let team = a.default_bank();
    let colleague = Conversation::new(&a, "app").remote("https://example.com/app").bank(&team);
    colleague.prompt("In this project we always use pnpm.");
    colleague.teach(&["--bank", &team, "In this project we always use pnpm."]).ok();
    colleague.learn("zip");
    let public = text(&a.json(["bank", "create", "world", "--public"])["id"]);
    let mut lesson = lesson_for("png", "Add `-lpng`.");
    lesson["bank"] = json!(public);
    let stranger = Node::started("stranger");
    stranger.json(["bank", "join", &text(&a.json(["bank", "invite", "world"])["ticket"])]);
    let png = stranger.teach(&lesson);
    same_root(&a, &stranger, &public);
    join(&a, &b);
    b.json(["bank", "join", &text(&a.json(["bank", "invite", "world"])["ticket"])]);
    same_root(&a, &b, &public);
    b.teach(&lesson_for("gmp", "Add `-lgmp`."));

    let unshared = Conversation::new(&b, "app").remote("https://example.com/app");
    assert_eq!((unshared.prompt("Rename things").context(), unshared.fail("zip").context()), ("", ""));
    unshared.fail("gmp").gives("-lgmp");
    let member = Conversation::new(&b, "app").bank(&team);
    member.prompt("Rename things").gives("-lzip").gives("pnpm");
    assert_eq!(member.fail("png").context(), "");

    for (bank, library) in [("world", "yaml"), ("no-such-bank", "sodium")] {
        let agent = Conversation::new(&b, bank).bank(bank);
        assert!(agent.prompt("Rename things").notices().contains("on this machine"));
        assert!(agent.learn(library).notices().contains("learned"));
        assert_eq!(agent.fail("png").context(), "");
    }
    assert_eq!(b.json(["list", "--bank", "hooks-local"])["total"], 2);

    a.json(["endorse", &png]);
    same_root(&a, &b, &public);
    unshared.fail("png").gives("-lpng");
}

#[test]
fn a_public_bank_learns_that_a_follower_applied_a_fix_only_with_its_consent() {
    let owner = Node::started("owner");
    let public = text(&owner.json(["bank", "create", "world", "--public"])["id"]);
    let mut lesson = lesson_for("png", "Add `-lpng`.");
    lesson["bank"] = json!(public);
    let id = owner.teach(&lesson);
    for (consents, ratings) in [("false", 0), ("true", 1)] {
        let mut follower = Node::new("follower");
        follower.env.push(("FOLKLORE_BANK_SHARE_RESULTS".into(), consents.into()));
        follower.up();
        follower.json(["bank", "join", &text(&owner.json(["bank", "invite", "world"])["ticket"])]);
        same_root(&owner, &follower, &public);
        let agent = Conversation::new(&follower, "app");
        agent.fail("png").gives("-lpng");
        agent.fix("png");
        agent.stop();
        same_root(&owner, &follower, &public);
        assert_eq!(owner.show(&id)["standing"]["helped"], ratings);
    }
}

#[test]
fn a_users_own_bank_called_hooks_local_keeps_its_name_and_gets_no_hook_lessons() {
    let mut node = Node::unmade("a");
    let own = node.json(["init", "--name", "hooks-local"])["bank"]["id"].take();
    node.up();
    Conversation::new(&node, "app").bank("hooks-local").learn("zip");
    assert_eq!(node.json(["bank", "invite", "hooks-local"])["bank"], own);
    assert_eq!((node.lessons().len(), &node.json(["list", "--bank", "hooks-local"])["total"]), (1, &json!(0)));
}
