use serde_json::json;

use super::*;

/// The action and the observation, if `text` is read as the result of `reply`.
fn step(system_prompt: &str, reply: &str, text: &str) -> Option<(String, String)> {
    let messages = [("system", system_prompt), ("user", "Fire batch 12"), ("assistant", reply), ("user", text)];
    let messages = messages.map(|(role, content)| json!({"role": role, "content": content}));
    match read(&messages, None).pop() {
        Some(Turn::Result(result, _)) => Some((result.action.clone(), result.observation())),
        _ => None,
    }
}

fn written_action(text: &str) -> String {
    Reply::of(&[json!({"role": "assistant", "content": text})]).written_action()
}

#[test]
fn the_action_that_ends_a_reply_is_read_in_any_notation() {
    let fire = r#"fire {"batch":"12"}"#;
    for (reply, action) in [
        ("Next.\n```bash\nmake all\n```", "make all"),
        ("```sh\nls\n```\nNo, rather:\n```\nmake\n```", "make"),
        ("```bash\ncat <<E\n```rust\nx\n```\nE\n```", "cat <<E\n```rust\nx\n```\nE"),
        ("Thought: go.\n<code>\nx = fire(12)\nprint(x)\n</code>", "x = fire(12)\nprint(x)"),
        ("Thought: go.\n<code>\nfire(batch=\"12\")\n</code>", fire),
        ("Thought: the stop sequence is left out.\n<code>\nfire(batch='12')\n", fire),
        ("THOUGHT: build. <run_this>make 2>&1 <input</run_this>", "make 2>&1 <input"),
        ("<think>Which?</think>\n<action>\nclick('a51')\n</action>", "click('a51')"),
        ("<action>make</action>\n<thinking>That should do.</thinking>", "make"),
        ("<fire>\n<batch>12</batch>\n</fire>", fire),
        ("Thought: go.\nAction: fire\nAction Input: {\"batch\": \"12\"}", fire),
        ("Action:\n{\"name\": \"fire\", \"arguments\": {\"batch\": \"12\"}}", fire),
        (
            "Calling:\n[{'id': 'c', 'type': 'function', 'function': {'name': 'fire', 'arguments': {'batch': '12'}}}]",
            fire,
        ),
        ("<code>\nx = 1\n</code>\nCalling:\n[{'function': {'name': 'interpreter', 'arguments': 'x = 1'}}]", "x = 1"),
    ] {
        assert_eq!(written_action(reply), action, "{reply}");
    }
}

#[test]
fn prose_reasoning_and_answers_have_no_action() {
    for reply in [
        "Run\n```bash\nmake\n```\nand tell me what it prints.",
        "Use <code>make</code> for that.",
        "The command is <code>make</code>",
        "<think>I could run make.</think>",
        "<thinking>\nI could run make.",
        "<title>Firing the kiln</title>",
        "<final_answer>42</final_answer>",
        "<p>Bonjour</p>",
        "Call to Action: buy now",
        "Action: write to the team.\n\nThat is all for this week.",
        "",
    ] {
        assert_eq!(written_action(reply), "", "{reply}");
        assert_eq!(step("", reply, "Thanks. And then?"), None, "{reply}");
    }
}

#[test]
fn a_result_is_read_whatever_its_label() {
    let failed = "<returncode>1</returncode>\nthe kiln is cold";
    for (text, observation) in [
        ("fired", "fired"),
        ("Observation:\nfired", "fired"),
        ("Tool result: fired", "fired"),
        ("<observation>fired</observation>", "fired"),
        ("<returncode>0</returncode>\n<output>\nError:\nfired\n</output>", "Error:\nfired"),
        ("Call id: call_7\nError:\nthe kiln is cold", failed),
        ("Observation:\nlogs\nCall id: call_7\nError:\nthe kiln is cold", failed),
        ("<tool_error>the kiln is cold</tool_error>", failed),
    ] {
        assert_eq!(step("", "<action>fire 12</action>", text), Some(("fire 12".into(), observation.into())), "{text}");
    }
}

#[test]
fn a_closing_fence_is_an_action_only_if_a_program_answers_it() {
    let reply = "This will do:\n```python\nprint(1)\n```";
    for text in ["Thanks! Now add types.", "Note: it must be fast.", "I get this:\nKeyError: 1", "Error: it crashes"] {
        assert_eq!(step("You are a helpful assistant.", reply, text), None, "{text}");
    }
    for text in ["Output: 1", "Stdout:\n1", "Exit code: 0\n1", "<stdout>1</stdout>", r#"{"value": 1}"#] {
        assert!(step("", reply, text).is_some(), "{text}");
    }
    assert!(step("Act like this:\n```python\ncode\n```", reply, "1").is_some());
    assert!(step("", &format!("Thought: count.\n{reply}"), "1").is_some());
}

#[test]
fn a_command_in_prose_is_an_action_if_its_output_follows() {
    let found = step("", "```bash\nmake\n```\nThat builds it.", "Observation: done");
    assert_eq!(found, Some(("make".into(), "done".into())));
}
