//! Which runs a row of a label table applies to.

use folklore_formats::outcomes::Outcomes;
use folklore_store::run::{Run, RunStatus};

fn status(rows: &str, agent: &str) -> RunStatus {
    let table = Outcomes::parse(format!("id,model,resolved\n{rows}").as_bytes(), "labels.csv").unwrap();
    let mut run = Run { task_key: "a".into(), agent: agent.into(), ..Run::default() };
    table.label(&mut run);
    run.outcome.status
}

#[test]
fn a_row_labels_its_model_under_any_spelling_and_no_other_model() {
    for (row, agent, applies) in [
        ("small", "large", false),
        ("gpt-4o", "gpt-4o-mini", false),
        ("gpt-4", "gpt-4o", false),
        ("gpt-4o-2024-05-13", "gpt-4o-2024-08-06", false),
        ("GPT-4o", "openai/gpt-4o-2024-08-06", true),
        ("20240620_sweagent_claude3.5sonnet", "claude-3-5-sonnet-20241022", true),
        ("claude-sonnet-4", "us.anthropic.claude-sonnet-4-20250514-v1:0", true),
        ("", "large", true),
        ("small", "", true),
        ("small", "SWE-agent", true),
        ("OpenHands", "large", true),
    ] {
        assert_eq!(status(&format!("a,{row},true"), agent) == RunStatus::Success, applies, "{row} {agent}");
    }
}

#[test]
fn the_row_of_a_model_outranks_a_row_that_names_none() {
    let rows = "a,vendor/small,true\na,,false\na,x/twin,true\na,y/twin,true";
    assert_eq!(
        ["small", "large", "twin"].map(|agent| status(rows, agent)),
        [RunStatus::Success, RunStatus::Failure, RunStatus::Failure]
    );
    assert_eq!(status("a,small,true\na,large,false", "SWE-agent"), RunStatus::Unknown);
}
