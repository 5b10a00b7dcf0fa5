//! SWE-agent trajectories (`.traj`), in three versions of the format.
//!
//! Each document is one run: `{environment, trajectory[{action, observation, response, thought, state,
//! execution_time?}], history[{role, content, is_demo?}], info{exit_status, submission}, replay_config?}`. `state` is
//! ignored. The task is `replay_config.problem_statement` (an object or JSON string) if present, or else the issue in
//! the first non-demonstration prompt. `exit_status: "submitted"` does not imply success, so labels come from
//! `--outcomes`, keyed by instance id.

use super::prelude::*;

pub(super) const FORMAT: Format = Format {
    name: "swe-agent",
    shape: "{trajectory[{action, observation, thought, state}], history, info, environment}, one document a run; labels from --outcomes",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["trajectory"]) && item.any(&["history", "environment"])),
    read: Read::Metered(parse),
};

#[derive(Deserialize)]
struct Document {
    trajectory: Vec<Move>,
    history: Option<Vec<Message>>,
    info: Option<Info>,
    replay_config: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Move {
    action: Value,
    observation: Value,
    thought: Value,
    response: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Message {
    role: String,
    content: Value,
    is_demo: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Info {
    exit_status: Option<String>,
    submission: Option<String>,
    model_stats: Value,
}

fn parse(bytes: &[u8], file: &str, usage: &mut RunUsage) -> Parsed<Run> {
    let document: Document = decode(bytes)?;
    let info = document.info.unwrap_or_default();
    usage.add_total(&info.model_stats, info.model_stats["api_calls"].as_u64());
    let config = document.replay_config.map(|config| unwrapped(&config)).unwrap_or_default();
    let problem = config.get("problem_statement");
    let text = |name: &str| problem.and_then(|p| p.get(name)).and_then(Value::as_str).filter(|t| !t.trim().is_empty());
    let history = document.history.unwrap_or_default();
    let prompt = history
        .iter()
        .filter(|message| message.role == "user" && message.is_demo != Some(true))
        .map(|message| text_of(&message.content))
        .find(|words| !words.trim_start().starts_with("Here is a demonstration"));
    let task = match text("text") {
        Some(text) => text.to_owned(),
        None => issue(&prompt.unwrap_or_default()).to_owned(),
    };
    let mut steps: Vec<Step> = document.trajectory.into_iter().map(step).collect();
    steps.retain(|step| *step != Step::default());
    if steps.is_empty() {
        return Err("its trajectory has no steps".into());
    }
    if let (Some(last), Some(patch)) = (steps.last_mut(), info.submission.as_deref())
        && last.observation.trim().is_empty()
    {
        last.observation = patch.to_owned();
    }
    let task_key = text("id").or(instance_of(file)).map_or_else(|| Run::key_from_task(&task), str::to_owned);
    let domain = if task_key.contains("__") { "coding" } else { "" };
    let tags = repository(&task_key).map(str::to_owned).into_iter().collect();
    let model = config.pointer("/agent/model/name").and_then(Value::as_str);
    let stopped = info.exit_status.filter(|status| !status.trim().is_empty() && status != "submitted");
    Ok(Run {
        task_key,
        task,
        domain: domain.into(),
        agent: model.unwrap_or("SWE-agent").to_owned(),
        steps,
        outcome: unlabelled(stopped.map(|status| format!("the run ended with {status}"))),
        tags,
        ..Run::default()
    })
}

fn step(one: Move) -> Step {
    let action = text_of(&one.action);
    let thought = text_of(&one.thought);
    // A response that could not be parsed has neither.
    let think = if thought.trim().is_empty() && action.trim().is_empty() { text_of(&one.response) } else { thought };
    Step { think, action: call_action(action.trim()), observation: text_of(&one.observation) }
}

/// The issue inside the prompt's template, where the template is one of SWE-agent's own.
fn issue(prompt: &str) -> &str {
    for (open, close) in [
        ("ISSUE:\n", "\n\nINSTRUCTIONS:"),
        ("<pr_description>", "</pr_description>"),
        ("The CTF challenge is", "\n\nINSTRUCTIONS:"),
    ] {
        let Some(from) = prompt.find(open) else { continue };
        let rest = &prompt[if open.ends_with(['\n', '>']) { from + open.len() } else { from }..];
        return rest.split_once(close).map_or(rest, |(issue, _)| issue).trim();
    }
    prompt.trim()
}

/// `owner__repository-number` in a file's name, which is how SWE-agent names its files.
fn instance_of(file: &str) -> Option<&str> {
    let stem = file.strip_suffix(".traj").unwrap_or(file);
    let id = stem.rsplit("__install-1__").next().unwrap_or(stem);
    let (_, name) = id.split_once("__")?;
    let (_, number) = name.rsplit_once('-')?;
    (!number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())).then_some(id)
}

fn repository(key: &str) -> Option<&str> {
    let (_, name) = key.split_once("__")?;
    Some(name.trim_end_matches(|c: char| c.is_ascii_digit()).trim_end_matches('-')).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(document: &Value, file: &str) -> Parsed<Run> {
        parse(document.to_string().as_bytes(), file, &mut RunUsage::default())
    }

    #[test]
    fn the_three_ages_give_the_same_run() {
        let moves = |state: Value| {
            json!([{"action": "ls\n", "observation": "a.py", "response": "Look.\n```\nls\n```", "thought": "Look.", "state": state},
                {"action": "submit", "observation": null, "response": "x", "thought": null, "state": null, "execution_time": 0.1}])
        };
        let info = json!({"exit_status": "submitted", "submission": "diff --git", "model_stats": {}});
        let old = json!({"environment": "swe_main", "trajectory": moves(json!("{\"open_file\": \"n/a\"}")), "info": info,
            "history": [{"role": "system", "content": "rules"},
                {"role": "user", "content": "Here is a demonstration of it", "is_demo": true},
                {"role": "user", "content": "We're solving this.\nISSUE:\nFix the date\n\nINSTRUCTIONS:\nNow go"}]});
        let mut new = old.clone();
        new["trajectory"] = moves(json!({"open_file": "n/a"}));
        new["replay_config"] = json!({"problem_statement": {"text": "Fix the date", "id": "acme__tiny-7"}, "agent": {"model": {"name": "SWE-agent"}}});
        let mut text = new.clone();
        text["replay_config"] = json!(new["replay_config"].to_string());
        let want = read(&old, "acme__tiny-7.traj").unwrap();
        assert_eq!((want.task.as_str(), want.task_key.as_str()), ("Fix the date", "acme__tiny-7"));
        assert_eq!((want.steps[0].action.as_str(), want.steps[1].observation.as_str()), ("ls", "diff --git"));
        assert_eq!((want.outcome.clone(), want.tags.as_slice()), (RunOutcome::default(), &["tiny".to_owned()][..]));
        for other in [&new, &text] {
            assert_eq!(read(other, "renamed").unwrap(), want);
        }
    }

    #[test]
    fn an_early_end_is_a_reason_and_no_label() {
        let run = read(
            &json!({"trajectory": [{"response": "I give up"}], "history": [], "info": {"exit_status": "exit_cost"}}),
            "x.traj",
        )
        .unwrap();
        assert_eq!(run.outcome.reason.as_deref(), Some("the run ended with exit_cost"));
        assert_eq!((run.outcome.status, run.steps[0].think.as_str()), (Default::default(), "I give up"));
        assert!(read(&json!({"trajectory": [], "history": []}), "x").unwrap_err().to_string().contains("no steps"));
        assert!(read(&json!({"trajectory": 7, "history": []}), "x").is_err());
    }
}
