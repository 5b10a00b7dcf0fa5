//! Invented results that look like errors and are none: a person's refusal, and what passing tests print.

use folklore_fixes::{
    Analysis, causes, episodes, failure, is_mistaken_error, is_refused_call, is_rejected_call, recoveries, step::Step,
};

const CALL: &str = r#"fire_kiln {"id":12}"#;
const REAL: &str = "error: the glaze table is missing";

fn failed(output: &str) -> String {
    format!("<returncode>1</returncode>\n{output}")
}

#[test]
fn a_refusal_is_neither_an_error_nor_a_success_in_any_wrapper() {
    for sentence in [
        "This tool call is rejected.",
        "This tool call requires confirmation, please approve or reject.",
        "Tool execution was not approved.",
        "Tool execution for call_7 was manually rejected by user.",
        "User rejected the tool call for `fire_kiln` with reason: our policy has blocked that",
        "The tool call was denied.",
        "Tool execution denied.",
        "Tool call execution denied.",
        "tool cancelled by user",
        "Tool call invocation was rejected by user.",
        "Tool call was not approved by the user",
        "Function call was rejected by the user",
        "The user doesn't want to proceed with this tool use.",
        "Permission for this tool use was denied.",
        "exec command rejected by user",
        "user cancelled MCP tool call",
        "[Operation Cancelled] Reason: User did not allow tool call",
        "The user has declined to run this tool.",
        "The user chose to skip the tool call, they want to proceed without running it",
        "The user denied this operation.",
        "CONFIRMATION_FAILED: Approve fire_kiln?",
    ] {
        for wrapper in [
            "@",
            "Error: @",
            "<returncode>1</returncode>\n@",
            "<tool_use_error>@</tool_use_error>",
            r#"{"error": "@"}"#,
            "{\n  \"error\": \"@\"\n}",
            "{'result': '@'}",
            r#"[{"type":"text","text":"@"}]"#,
        ] {
            let result = wrapper.replace('@', sentence);
            let step = Analysis::of(CALL, &result);
            assert!(is_refused_call(&result) && !step.has_failed() && !step.succeeded, "{result}");
            assert_eq!(is_rejected_call(&result), !sentence.contains("please approve"), "{result}");
            let steps = [Step::new("", CALL, &result), Step::new("", "load_kiln {}", "ok"), Step::new("", CALL, "ok")];
            assert!(recoveries("Fire it", &steps).is_empty() && episodes(&steps).is_empty(), "{result}");
        }
    }
    assert!(is_refused_call(r#"{"reason":"Error: not before Monday","type":"execution-denied"}"#));
}

#[test]
fn a_tools_own_rejection_is_still_an_error() {
    for error in [
        "Error: the payment was declined.",
        "Error: the expense was not approved by the reviewer",
        "Error: tool call rejected: `id` must be a string",
        "Error: the user declined the invitation",
        "Error: permission denied",
        r#"{"error": "The order is not approved."}"#,
    ] {
        assert!(failure(CALL, error).is_some() && !is_mistaken_error(error), "{error}");
    }
}

const PREFIXES: [&str; 9] = [
    "",
    "@kiln/errors:test: ",
    "packages/core test: ",
    "[core] ",
    "[test:unit]: ",
    "core-1  | ",
    "#12 3.456 ",
    "2031-03-04T10:11:12.1234567Z ",
    "unit\tRun the tests\t2031-03-04T10:11:12.1234567Z core:test: ",
];

fn with_prefix(prefix: &str, output: &str) -> String {
    output.lines().map(|line| format!("{prefix}{line}\n")).collect()
}

fn errors(output: &str) -> Vec<String> {
    let output = failed(output);
    let main = failure("./check", &output).map(|error| error.line().to_owned());
    main.into_iter().chain(causes("./check", &output).into_iter().map(|cause| cause.line)).collect()
}

#[test]
fn the_line_of_a_passed_test_is_never_the_error() {
    for line in [
        "(pass) flags > @ [0.5ms]",
        "    ✓ @ (3 ms)",
        "  ✔ @",
        "  \x1b[32m√\x1b[0m @",
        "ok 3 - @",
        "# Subtest: @\nok 3 - @",
        "test flags::@ ... ok",
        "@ ... ok",
        "@ ... ok (2ms)",
        "tests/test_flags.py::test_parse[@] PASSED [ 50%]",
        "[gw0] [ 50%] PASSED tests/test_flags.py::test_parse[@]",
        "    --- PASS: TestFlags/@ (0.00s)",
        "        PASS [   0.004s] kiln @",
        " PASS  src/@.test.ts",
        "FlagsTest > @ PASSED",
        "[       OK ] Flags.@ (0 ms)",
        "1/3 Test #1: @ ........   Passed    0.01 sec",
        "  Passed @ [3 ms]",
        "Test Case '@' passed (0.001 seconds).",
        "FlagsTest#@ = 0.00 s = .",
    ] {
        for name in ["throws for an unknown flag", "error: cannot open it", "reports 2 failed rows", "Fehler: leer"] {
            for prefix in PREFIXES {
                let passed = with_prefix(prefix, &line.replace('@', name));
                for output in [passed.clone(), passed.repeat(5) + "Tasks: 3 successful, 4 total"] {
                    assert!(errors(&output).iter().all(|error| !error.contains(name)), "{output}");
                }
                assert_eq!(errors(&format!("{passed}{REAL}")), [REAL, REAL], "{passed}");
            }
        }
    }
    assert!(is_mistaken_error("core:test: (pass) flags > throws for an unknown flag [0.5ms]"));
}

#[test]
fn a_passed_tests_name_does_not_make_a_run_fail() {
    assert!(failure("npm test | tail", "Error: the oven is cold\n  ✓ reports 2 errors\n  1 passing").is_none());
}

#[test]
fn an_error_that_quotes_a_pass_is_still_the_error() {
    for error in
        ["AssertionError: ✓ is not in the output", "error: (pass) is no valid mark", "Error: ok 1 came too early"]
    {
        assert_eq!(errors(error), [error, error]);
    }
}

/// In each output, `LOG` is logged by a test that passed, and `REAL` is why the command failed.
#[test]
fn what_a_passed_test_logged_is_never_the_error() {
    for output in [
        "a.test.ts:\nLOG\n(pass) heats\nREAL\n(fail) cools\n 1 pass\n 1 fail",
        "a.test.ts:\nLOG\n\nb.test.ts:\n# Unhandled error between tests\nREAL\n 2 pass\n 1 fail",
        "a.test.ts:\nREAL\n(fail) cools\n\nb.test.ts:\nLOG\n 2 pass\n 1 fail",
        "a.test.ts:\nLOG\n 2 pass\n 0 fail\nREAL",
        "=== RUN   TestHeat\nLOG\n=== CONT  TestCool\nREAL\n--- PASS: TestHeat (0.00s)\n--- FAIL: TestCool (0.00s)",
        "[ RUN      ] Oven.Heat\nLOG\n[       OK ] Oven.Heat\n[ RUN      ] Oven.Cool\nREAL\n[  FAILED  ] Oven.Cool",
        "test_heat (oven.Tests) ... LOG\nLOG\nok\ntest_cool (oven.Tests) ... \nREAL\nERROR",
        "test oven::heat ... \nLOG\nok\ntest oven::cool ... \nREAL\nFAILED",
        "t.py::test_heat \nLOG\nPASSED\nt.py::test_cool \nREAL\nFAILED",
        "==== FAILURES ====\nREAL\n==== PASSES ====\nLOG\n==== 1 failed, 1 passed ====",
        "PASS a.test.js\n  ● Console\n\n    console.error\n      LOG\n\nFAIL b.test.js\n  ● cools\n\n    REAL",
        "  console.error\n    LOG\n\nPASS a.test.js\nFAIL b.test.js\n  ● cools\n\n    REAL",
        "stderr | a.test.ts > heats\nLOG\n\nstderr | a.test.ts > cools\nREAL\n\n FAIL  a.test.ts > cools\n Tests  1 failed | 1 passed",
        "  oven\nLOG\n    ✔ heats\n    1) cools\nLOG\n    ✔ rests\n  2 passing\n  1 failing\n  1) cools:\n     REAL",
    ] {
        for prefix in PREFIXES {
            let output = output.replace("LOG", "TypeError: the thermostat is unplugged").replace("REAL", REAL);
            let output = with_prefix(prefix, &output);
            let found = errors(&output);
            assert!(found.iter().all(|error| !error.contains("thermostat")), "{output}");
            assert!(!prefix.is_empty() || found[0] == REAL, "{output}");
        }
    }
}

#[test]
fn an_error_beside_passed_tests_is_kept() {
    for output in [
        "✓ compiled\nREAL\n✓ cleaned up",
        "a.test.ts:\n(pass) heats\nREAL",
        "a.test.ts:\nREAL\nb.test.ts:\n 1 pass\n 1 fail",
        "core:test: a.test.ts:\nweb: REAL\ncore:test: (pass) heats",
        "  1 passing\n  1 failing\n  1) cools\nREAL\n  shelf\n    ✔ holds\n  1 passing",
        "PASS a.test.js\nREAL\nTest Suites: 1 passed",
        "=== RUN   TestHeat\nREAL\n--- FAIL: TestHeat (0.00s)\n    --- PASS: TestHeat/low (0.00s)",
    ] {
        let output = output.replace("REAL", REAL);
        assert!(errors(&output)[0].ends_with(REAL), "{output}");
    }
}
