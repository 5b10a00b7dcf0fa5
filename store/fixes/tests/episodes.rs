//! Invented runs in the wording of real tools, with the episodes and causes that each must or must not give.

use folklore_fixes::{CauseKind, Ending, ErrorSignature, Step, causes, causes_in, contradicts, dependencies, episodes};
use proptest::prelude::*;

const EDIT: (&str, &str) = (r#"Edit {"file_path":"src/kiln.go","old_string":"a","new_string":"b"}"#, "updated");

/// An output that starts with `!` is that of a failure.
fn endings(steps: &[(&str, &str)]) -> Vec<(Ending, String)> {
    let status =
        |output: &str| output.replacen('!', "<returncode>1</returncode>\n", usize::from(output.starts_with('!')));
    let outputs: Vec<String> = steps.iter().map(|(_, output)| status(output)).collect();
    let steps: Vec<_> = steps.iter().zip(&outputs).map(|((action, _), output)| Step::new("", action, output)).collect();
    episodes(&steps).into_iter().map(|episode| (episode.ending, episode.cause.text)).collect()
}

#[test]
fn a_changed_call_ends_an_episode_in_any_language_and_behind_a_pipe() {
    for (failed, output, fixed) in [
        ("pytest", "!bash: pytest: Kommando nicht gefunden.", "uv run pytest"),
        ("pytest", "!bash: pytest：未找到命令", "uv run pytest"),
        ("pytest | tail -3", "bash: pytest : commande introuvable", "uv run pytest | tail -3"),
        ("ls db | grep -oP '^[0-9]'", "grep: Ungültige Option -- P", "ls db | grep -oE '^[0-9]'"),
        (
            "ofen brennen 2>&1 | tail",
            "Lade\nPrüfe\nHeize\nFehler: Die Glasur fehlt",
            "ofen brennen --glasur 2>&1 | tail",
        ),
        ("kama yaku", "!読み込み中\n確認中\n加熱中\n冷却中\n釉薬が選択されていません", "kama yaku --yuyaku"),
        ("brief deno task test", "!error: unrecognized subcommand 'deno'", "deno task test"),
        (
            r#"mcp__desk__open {"title":"Slow"}"#,
            "!A board must be chosen",
            r#"mcp__desk__open {"title":"Slow","board":"A"}"#,
        ),
    ] {
        let found = endings(&[(failed, output), ("cat README.md", "# Kiln"), (fixed, "done")]);
        assert!(matches!(found[..], [(Ending::QuickFix, _)]), "{failed}: {found:?}");
    }
}

#[test]
fn failures_of_parallel_calls_stay_open_together() {
    let found = endings(&[
        ("kilnctl fire", "!The kiln door is not latched"),
        ("glazectl mix", "!No recipe was selected here"),
        ("glazectl mix --recipe ash", "mixed"),
        ("kilnctl fire --latch", "fired"),
    ]);
    assert_eq!(
        Vec::from_iter(found.iter().map(|it| &it.1)),
        ["No recipe was selected here", "The kiln door is not latched"]
    );
}

#[test]
fn own_bugs_slips_and_bare_retries_are_no_episodes() {
    let type_error = "!TypeError: timer is not a function\n1 failed, 3 passed";
    for steps in [
        &[("pytest", "!AssertionError: 3 != 4\n1 failed"), EDIT, ("pytest", "4 passed")][..],
        &[("pytest", "!AssertionError: 3 != 4\n1 failed"), ("pytest -x", "4 passed")],
        &[("npm test", type_error), EDIT, ("npm test -- --silent", "4 passed")],
        &[("go test ./...", "!--- FAIL: TestKiln\n kiln_test.go:9: wrong heat"), ("go test -v ./...", "ok")],
        &[("cargo build", "!error[E0308]: mismatched types"), EDIT, ("cargo build", "Finished")],
        &[
            (r#"Read {"file_path":"a.log"}"#, "!File content is too long"),
            (r#"Read {"file_path":"a.log","limit":9}"#, "x"),
        ],
        &[("cat notes/a.md", "!cat: notes/a.md: No such file or directory"), ("cat docs/notes/a.md", "x")],
        &[("pyhton setup.py", "!bash: pyhton: command not found"), ("python setup.py", "ok")],
        &[("git push", "!fatal: the remote end hung up"), ("git push", "done")],
        &[("make", "!The kiln door is not latched"), ("make docs", "done")],
        &[("cat build.log | tail", "error: the kiln door is not latched"), ("cat build.log | tail -1", "done")],
    ] {
        assert_eq!(endings(steps), [], "{steps:?}");
    }
}

#[test]
fn a_wrappers_summary_is_not_the_cause() {
    let output = "!The client under web/sdk is out of date.\npre-commit hook failed (code 1)";
    let found =
        endings(&[("git commit -m 'Add a field'", output), ("yarn sdk:build", ""), ("git commit -m 'Add it'", "")]);
    assert_eq!(found, [(Ending::QuickFix, "The client under … is out of date.".into())]);
}

#[test]
fn an_error_that_survives_a_stash_was_already_there() {
    let output = "FAIL test/map.test.js\n  Error: Cannot find module 'tile-fixtures'";
    let found = endings(&[("npm test | tail", output), ("git stash && npm test | tail; git stash pop", output)]);
    assert!(matches!(found[..], [(Ending::AlreadyBroken, _)]), "{found:?}");
    assert_eq!(endings(&[("npm test | tail", output), EDIT, ("npm test | tail", output)]), []);
}

#[test]
fn a_lint_finding_is_identified_by_its_rule() {
    for (finding, rule) in [
        ("[lint] cmd/a.go:13:4: Error return value of `os.Remove` is not checked (errcheck)", "errcheck"),
        ("app/a.py:1:8: F401 [*] `os` imported but unused", "F401"),
        ("E501 Line too long (130 > 120)\n --> app/a.py:3:121", "E501"),
        ("app/a.py:4:0: C0116: Missing function docstring (missing-function-docstring)", "C0116"),
        ("app/a.py:9: error: Function is missing a type annotation  [no-untyped-def]", "no-untyped-def"),
        (
            "src/a.ts\n  12:3  error  Unexpected any  @typescript-eslint/no-explicit-any",
            "@typescript-eslint/no-explicit-any",
        ),
        ("ui/a.tsx:18:3 lint/correctness/noUnusedVariables ━━━━", "noUnusedVariables"),
        ("lib/a.rb:2:1: C: [Correctable] Style/GuardClause: Use a guard clause", "Style/GuardClause"),
        ("docs/a.md:37 error MD040/fenced-code-language Fenced code blocks need a language", "MD040"),
        ("= help: visit https://rust-lang.github.io/rust-clippy/master/index.html#needless_return", "needless_return"),
        ("echo $name\n     ^---^ SC2086 (info): Double quote to prevent globbing.", "SC2086"),
    ] {
        let found = causes("make lint 2>&1 | tail -20", finding);
        assert_eq!(Vec::from_iter(found.iter().map(|it| it.text.clone())), [format!("lint rule {rule}")]);
        assert!(causes("cat lint.log | tail", finding).is_empty(), "{finding}");
    }
    let compiler = causes("make lint | tail", "a.go:3:2: undefined: kiln (typecheck)");
    assert!(compiler.iter().all(|cause| cause.kind != CauseKind::LintRule));
}

/// Lessons store these tags.
#[test]
fn the_tags_of_causes_never_change() {
    let tags = |output| causes_in(output)[0].tags().map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(tags("ui/badge.tsx format ━━━━"), ["error:62fad43c75aca37d"]);
    let error = "error: migration add_users has no down section";
    assert_eq!(tags(error), [ErrorSignature::of(error).unwrap().tag(), "error:9d1aee2e393484a2".into()]);
}

#[test]
fn a_symbol_is_no_part_of_the_cause_but_a_missing_package_or_variable_is() {
    let id = |output: String| causes_in(&output)[0].id().to_owned();
    let both = |template: &str, [a, b]: [&str; 2]| id(template.replace('%', a)) == id(template.replace('%', b));
    assert!(both("error: migration '%' has no down section", ["users", "orders"]));
    assert!(!both("ModuleNotFoundError: No module named '%'", ["yaml", "cv2"]));
    assert!(!both("error: the environment variable % is not set", ["DATABASE_URL", "REDIS_URL"]));
}

#[test]
fn a_rule_contradicts_only_its_opposite() {
    for (new, old, expected) in [
        ("From now on, use pnpm instead of yarn.", "We always use yarn here.", true),
        ("We always use pnpm here.", "We always use yarn here.", true),
        ("Always use yarn.", "From now on, use pnpm instead of yarn.", true),
        ("Never squash commits.", "Always squash commits before merging.", true),
        ("From now on, use black rather than autopep8.", "Always use autopep8.", true),
        ("From now on, use pnpm instead of yarn.", "From now on, run the linter first.", false),
        ("Always use yarn for the docs site.", "We always use pnpm here.", false),
        ("Never push to main.", "Always rebase on main.", false),
        ("We always use pnpm here.", "From now on, use pnpm instead of yarn.", false),
    ] {
        assert_eq!(contradicts(new, old), expected, "{new} / {old}");
    }
}

#[test]
fn a_fix_depends_on_the_scripts_that_it_runs_and_not_on_what_it_creates() {
    for (script, expected) in [
        ("./tools/gen.sh && python scripts/seed.py", &["tools/gen.sh", "scripts/seed.py"][..]),
        ("npm run db:seed; pip install -r dev.txt", &["script:db:seed", "dev.txt"]),
        ("cp .env.example .env && source .env", &[".env.example"]),
        ("python -m venv .venv && .venv/bin/pytest", &[]),
        ("curl -o get.sh localhost && sh get.sh; /usr/bin/make; rm -f old.lock", &[]),
    ] {
        assert_eq!(dependencies(script), expected, "{script}");
    }
}

proptest! {
    #[test]
    fn no_text_causes_a_panic(steps in prop::collection::vec(("\\PC{0,40}", "!?(\\PC{0,30}\n){0,6}"), 0..6)) {
        let steps: Vec<_> = steps.iter().map(|(action, output)| (action.as_str(), output.as_str())).collect();
        prop_assert!(endings(&steps).len() <= 8 * steps.len());
    }
}
