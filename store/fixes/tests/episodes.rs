//! Invented runs in the wording of real tools, with the episodes and causes that each must or must not give.

use folklore_fixes::{
    Analysis, CauseKind, EpisodeEnd, EpisodeTracker, ErrorSignature, causes, causes_in, contradicts, dependencies,
    episodes, failure, lookup_tags, step::Step,
};
use proptest::prelude::*;

const EDIT: (&str, &str) = (r#"Edit {"file_path":"src/kiln.go","old_string":"a","new_string":"b"}"#, "updated");

/// An output that starts with `!` is that of a failure.
fn endings(steps: &[(&str, &str)]) -> Vec<(EpisodeEnd, String)> {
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
        assert!(matches!(found[..], [(EpisodeEnd::QuickFix, _)]), "{failed}: {found:?}");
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

const UNLATCHED: &str = "error: the kiln door is not latched";

#[test]
fn a_hidden_status_ends_no_episode_and_passes_no_command() {
    for retry in [
        "kiln fire --latch | grep glaze",
        "kiln fire --latch 2>&1 | tail -1",
        "kiln fire --latch >/dev/null 2>&1; echo done",
        "kiln fire --latch > fire.log\nwc -l fire.log",
        "kiln fire --latch || true",
        "kiln fire --latch && echo hot || echo cold",
        "true || kiln fire --latch",
        "kiln fire --latch &",
        "(cd shed && kiln fire --latch) 2>&1 | wc -l",
        "if kiln fire --latch; then echo hot; fi",
        "! kiln fire --latch",
        "sh -c 'kiln fire --latch | head -1'",
    ] {
        assert_eq!(endings(&[("kiln fire", &format!("!{UNLATCHED}")), (retry, "")]), [], "{retry}");
        assert_eq!(endings(&[("kiln fire 2>&1 | tail -20", UNLATCHED), (retry, "")]), [], "{retry}");
        let step = Analysis::of(retry, "");
        assert!(!step.passed() && !step.got_past("kiln fire"), "{retry}");
        assert!(EpisodeTracker::default().push(&step).passed.is_empty(), "{retry}");
    }
}

#[test]
fn a_status_or_the_filter_that_showed_the_error_ends_an_episode() {
    let failed = ("kiln fire 2>&1 | tail -20", UNLATCHED);
    for retry in [
        "kiln fire --latch 2>&1 | tail -20",
        "kiln fire --latch >/dev/null 2>&1\n",
        "ls | wc -l; kiln fire --latch",
        "kiln fire --latch &&\n ls | wc -l",
        "set -o pipefail; kiln fire --latch | tail -1",
        "set -eu\nkiln fire --latch\necho done",
    ] {
        assert!(matches!(endings(&[failed, (retry, "hot")])[..], [(EpisodeEnd::QuickFix, _)]), "{retry}");
    }
    // Errors are not read in the output of a script that shows a file, which does not make them go away.
    assert_eq!(endings(&[failed, ("cat kiln.toml; kiln fire --latch 2>&1 | tail -20", UNLATCHED)]), []);
}

#[test]
fn other_values_in_a_call_are_no_quick_fix() {
    let failed = ("kiln query 'heat > hot'", "!error: the query has no upper bound");
    assert!(matches!(endings(&[failed, ("kiln query --bound 9 'heat > hot'", "3")])[..], [(EpisodeEnd::QuickFix, _)]));
    assert!(matches!(endings(&[failed, ("kiln query 'heat < 900'", "3")])[..], [(EpisodeEnd::Fix, _)]));
}

#[test]
fn an_error_that_passing_tests_log_is_no_failure() {
    let output = |summary| format!("error: Thermostat is unplugged\n    at oven.test.ts:41:38\n\n{summary}");
    for summary in [
        " 212 pass\n 0 fail\nRan 212 tests across 9 files.",
        "# tests 12\n# pass 12\n# fail 0",
        "12 examples, 0 failures",
        "Tests run: 12, Failures: 0, Errors: 0",
        "Passed!  - Failed:     0, Passed:    12",
        "All tests passed!",
        "ok  \texample.com/kiln\t0.31s",
    ] {
        let step = Analysis::of("make test 2>&1 | tail -30", &output(summary));
        assert!(step.causes.is_empty() && step.error.is_none(), "{summary}");
    }
    for summary in [" 211 pass\n 1 fail", " 9 pass\n 0 fail\n 1 error", "Tests run: 12, Failures: 0, Errors: 2", ""] {
        assert!(!causes("make test 2>&1 | tail -30", &output(summary)).is_empty(), "{summary}");
    }
}

#[test]
fn a_wrappers_summary_is_not_the_cause() {
    let output = "!The client under web/sdk is out of date.\npre-commit hook failed (code 1)";
    let found =
        endings(&[("git commit -m 'Add a field'", output), ("yarn sdk:build", ""), ("git commit -m 'Add it'", "")]);
    assert_eq!(found, [(EpisodeEnd::QuickFix, "The client under … is out of date.".into())]);
}

#[test]
fn an_error_that_survives_a_stash_was_already_there() {
    let output = "FAIL test/map.test.js\n  Error: Cannot find module 'tile-fixtures'";
    let found = endings(&[("npm test | tail", output), ("git stash && npm test | tail; git stash pop", output)]);
    assert!(matches!(found[..], [(EpisodeEnd::AlreadyBroken, _)]), "{found:?}");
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

/// An error record of Windows PowerShell 5.1.
fn record(message: &str, category: &str, id: &str) -> String {
    let position = "At line:1 char:1\n+ kiln fire\n+ ~~~~";
    let text = format!(
        "{message}\n{position}\n    + CategoryInfo          : {category}\n    + FullyQualifiedErrorId : {id}\n \n"
    );
    text.replace('\n', "\r\n")
}

fn execution_policy(folder: &str) -> String {
    let message = format!(
        "npm : File {folder}\\npm.ps1 cannot be loaded because running scripts is disabled on this \nsystem. For more \
         information, see about_Execution_Policies at https:/go.microsoft.com/fwlink/?LinkID=135170."
    );
    record(&message, "SecurityError: (:) [], PSSecurityException", "UnauthorizedAccess")
}

const NO_HEAD: &str = "\x1b[31;1mhead: \x1b[31;1mThe term 'head' is not recognized as a name of a cmdlet, function, \
    script file, or executable program.\x1b[0m\r\n\x1b[31;1mCheck the spelling of the name, or if a path was included, \
    verify that the path is correct and try again.\x1b[0m\r\n";
const NO_AND: &str = "At line:1 char:8\r\n+ cd web && npm test\r\n+        ~~\r\nThe token '&&' is not a valid statement \
    separator in this version.\r\n    + CategoryInfo          : ParserError: (:) [], ParentContainsErrorRecordException\r\n    \
    + FullyQualifiedErrorId : InvalidEndOfLine\r\n";

#[test]
fn an_error_has_one_cause_on_every_windows_machine() {
    let not_found = |message| {
        let category = "ObjectNotFound: (head:String) [], CommandNotFoundException";
        record(message, category, "CommandNotFoundException")
    };
    let native = |message| {
        record(message, "NotSpecified: (Error: Cann...:String) [], Rem \n   oteException", "NativeCommandError")
    };
    let denied = |path: &str| format!("PermissionError: [WinError 5] Access is denied: '{path}'\r\n");
    let locked = |path: &str| {
        format!("{path}\\Common.targets(5395,5): error MSB3027: Could not copy the file. [{path}\\a.csproj]")
    };
    let groups = [
        vec![
            NO_HEAD.to_owned(),
            not_found("head : The term 'head' is not recognized as the name of a cmdlet, function, \nscript file, or operable program."),
            not_found("head : Die Benennung \"head\" wurde nicht als Name eines Cmdlet erkannt.").replace("At line:1 char", "In Zeile:1 Zeichen"),
            "head: \nLine |\n   2 |  head a\n     |  ~~~~\n     | The term 'head' is not recognized as a name of a cmdlet, function,\n     | script file, or executable program.".into(),
        ],
        vec![NO_HEAD.replace("head", "tail")],
        vec![
            execution_policy(r"C:\Program Files (x86)\nodejs"),
            execution_policy(r"D:\Users\[REDACTED:home-directory]\OneDrive - Kiln Works\npm"),
            execution_policy(r"\\?\e:\tools"),
        ],
        vec![NO_AND.to_owned(), NO_AND.replace("At line:1 char:8", "所在位置 行:3 字符: 19")],
        vec![
            "ParserError: \nLine |\n   1 |  python - <<EOF\n     |            ~\n     | Missing file specification after redirection operator.".into(),
            NO_AND.replace("The token '&&' is not a valid statement separator in this version", "Missing file specification after redirection operator"),
        ],
        vec![
            record("The kiln is cold", "OperationStopped: (The kiln is cold:String) [], RuntimeException", "The kiln is cold"),
            "Exception: C:\\a b\\fire.ps1:1\nLine |\n   1 |  throw $why\n     |  ~~~~~~~~~~\n     | The kiln is cold".into(),
        ],
        vec![native("node.exe : Error: Cannot find module \n'glaze'"), "Error: Cannot find module 'glaze'".into()],
        vec![denied(r"C:\\Program Files\\kiln\\a.db"), denied("D:/work/kiln/b.db"), denied("/srv/kiln/c.db")],
        vec![locked(r"C:\Program Files\dotnet\sdk"), locked(r"D:\sdk")],
        vec![
            "main.obj : error LNK2019: unresolved external symbol fire referenced in function main".into(),
            "1>kiln.obj : error LNK2019: unresolved external symbol fire referenced in function main".into(),
        ],
        vec![
            "dyld[74]: Library not loaded: @rpath/libglaze.dylib\n  Referenced from: /opt/a".into(),
            "dyld[9144]: Library not loaded: @rpath/libglaze.dylib\n  Referenced from: /usr/local/b".into(),
        ],
    ];
    let mut seen = Vec::new();
    for group in groups {
        let cause = |output: &String| causes(r".\fire.ps1", &format!("<returncode>1</returncode>\n{output}")).remove(0);
        let first = cause(&group[0]);
        for other in group.iter().map(cause) {
            assert_eq!(other.exact_tag, first.exact_tag, "{other:?} {first:?}");
        }
        assert!(first.kind != CauseKind::LintRule && !seen.contains(&first.id().to_owned()), "{first:?}");
        seen.push(first.id().to_owned());
    }
}

#[test]
fn messages_of_windows_and_macos_are_failures_even_without_a_status() {
    for message in [
        "Access is denied.",
        "The system cannot find the path specified.",
        "The process cannot access the file because it is being used by another process.",
        "<< was unexpected at this time.",
        "Python was not found; run without arguments to install from the Microsoft Store.",
        "Get-ChildItem: A parameter cannot be found that matches parameter name 'la'.",
        "ld: library 'ssl' not found",
        "zsh: bad CPU type in executable: ./kiln",
    ] {
        let output = format!("Preparing\r\nthe\r\nkiln\r\nnow\r\n{message}\r\n");
        assert_eq!(failure("kiln.exe fire", &output).as_ref().map(ErrorSignature::line), Some(message));
        assert_eq!(failure("Get-Content kiln.log", &output), None);
    }
    let progress =
        record("docker :  Container db  Running", "NotSpecified: (x:String) [], RemoteException", "NativeCommandError");
    assert_eq!(failure("docker compose up -d 2>&1", &progress), None);
    assert_eq!(failure("curl.exe -i localhost", "Content-Type: text plain\r\nSet-Cookie: a=b\r\n"), None);
}

#[test]
fn a_rewritten_error_still_finds_lessons_under_its_earlier_tag() {
    let key =
        "head the term head is not recognized as the name of a cmdlet function script file or operable program check";
    let output = NO_HEAD.replace("a name", "the name").replace("executable program.", "operable program. Check");
    assert!(lookup_tags(&output).contains(&format!("error:{}", &blake3::hash(key.as_bytes()).to_hex()[..16])));
}

#[test]
fn windows_commands_end_episodes() {
    let (policy, unset) = (execution_policy(r"C:\nodejs"), "error: the variable KILN_MODE is not set");
    let no_program = |name| {
        format!("'{name}' is not recognized as an internal or external command,\r\noperable program or batch file.")
    };
    for (failed, output, fixed) in [
        ("npm test", &*policy, "npm.cmd test"),
        ("npm test", &policy, r#"cmd /c "npm test""#),
        (r".\build.ps1", &policy, r"powershell -ExecutionPolicy Bypass -File .\build.ps1"),
        ("cd web && npm test", NO_AND, "cd web; npm test"),
        ("kiln fire | head -5", NO_HEAD, "kiln fire | Select-Object -First 5"),
        ("kiln fire | grep hot", &no_program("grep"), "kiln fire | findstr hot"),
        (
            "python3 seed.py",
            "Python was not found; run without arguments to install from the Microsoft Store.",
            "py seed.py",
        ),
        ("pytest", &no_program("pytest"), r#"& "C:\Program Files\Python\python.exe" -m pytest"#),
        ("kiln.exe fire", unset, "$env:KILN_MODE = 'test'; kiln.exe fire 2>$null"),
        ("kiln fire", unset, "set KILN_MODE=test && kiln fire"),
    ] {
        let found = endings(&[(failed, &format!("!{output}")), ("dir 2>nul", "kiln"), (fixed, "done")]);
        assert!(matches!(found[..], [(EpisodeEnd::QuickFix, _)]), "{fixed}: {found:?}");
    }
    for (failed, output, fixed) in [
        (
            r"Get-Content a\x.md",
            r"!Get-Content: Cannot find path 'C:\a\x.md' because it does not exist.",
            r"Get-Content b\a\x.md",
        ),
        (r"cd a\kiln", "!The system cannot find the path specified.", r"cd b\a\kiln"),
    ] {
        assert_eq!(endings(&[(failed, output), (fixed, "done")]), [], "{failed}");
    }
}

proptest! {
    #[test]
    fn no_text_causes_a_panic(steps in prop::collection::vec(("\\PC{0,40}", "!?(\\PC{0,30}\n){0,6}"), 0..6)) {
        let steps: Vec<_> = steps.iter().map(|(action, output)| (action.as_str(), output.as_str())).collect();
        prop_assert!(endings(&steps).len() <= 8 * steps.len());
    }
}

#[test]
fn a_tool_that_reads_like_a_lookup_can_end_an_episode_unless_the_error_is_transient() {
    let call = r#"move_barge {"barge":2}"#;
    let cured = |error, between| endings(&[(call, error), (between, "ok"), (call, "moved")]).len();
    assert_eq!(cured("Error: the lock gate is shut", "open_gate {}"), 1);
    assert_eq!(cured("Error: the lock gate is shut", r#"Read {"file_path":"gate.md"}"#), 0);
    assert_eq!(cured("Error: the gate service timed out", "open_gate {}"), 0);
}

#[test]
fn a_failure_without_a_message_is_identified_by_its_tool() {
    let silent = "<returncode>1</returncode>\n";
    let tag = |action| failure(action, silent).map(|error| error.tag());
    assert!(Analysis::of("bake_tray {}", silent).has_failed());
    assert_eq!(tag("bake_tray {}"), tag("mcp__kitchen__bakeTray {}"));
    assert_ne!(tag("bake_tray {}"), tag("cool_tray {}"));
    assert_eq!(tag("grep -q rolls menu.txt"), None);

    let error = Analysis::of("bake_tray {}", silent).tool_error.unwrap();
    let condition = |tool| format!("When `{tool}` fails with: the oven is cold");
    assert!(error.may_be_answered_by(&condition("bake_tray"), &[]));
    assert!(!error.may_be_answered_by(&condition("cool_tray"), &[]));
    assert!(!error.is_answered_by(&condition("bake_tray"), &[]));
}
