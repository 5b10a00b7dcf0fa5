//! tau2-bench results: `{info, tasks[], simulations[{task_id, trial, reward_info, messages}]}`, a run per simulation.
//!
//! The simulated user has tools too. Those calls are left out, because the agent neither makes nor sees them.

use super::{arguments::call_text, json::repair_surrogates, prelude::*, tau_bench};
use serde_json::value::RawValue;
use std::collections::BTreeMap;

pub(super) const FORMAT: Format = Format {
    name: "tau2",
    shape: "{info, tasks, simulations[{task_id, trial, reward_info, messages}]}, a run a simulation",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| item.all(&["simulations", "tasks"])),
    read: Read::Several(parse),
};

/// Termination reasons that say nothing about the agent.
const HARNESS_ERRORS: [&str; 3] = ["infrastructure_error", "unexpected_error", "user_error"];

#[derive(Deserialize)]
struct Results<'a> {
    #[serde(default)]
    info: Value,
    tasks: Vec<Value>,
    #[serde(borrow)]
    simulations: Vec<&'a RawValue>,
}

#[derive(Deserialize)]
struct Simulation {
    task_id: Value,
    trial: Option<u32>,
    termination_reason: Option<String>,
    #[serde(default)]
    reward_info: Value,
    messages: Option<Vec<Value>>,
}

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let results: Results<'_> = decode(bytes)?;
    if results.simulations.is_empty() {
        return Err("it holds no simulations".into());
    }
    let tasks = results.tasks.iter().filter_map(|task| Some((id(&task["id"])?, task))).collect();
    for (simulation, number) in results.simulations.iter().zip(1..) {
        let simulation = decode(&repair_surrogates(simulation.get().as_bytes()));
        parts.add_metered(format!("simulation {number}"), |usage| read(simulation?, &results.info, &tasks, usage));
    }
    Ok(())
}

fn read(
    mut simulation: Simulation,
    info: &Value,
    tasks: &BTreeMap<String, &Value>,
    usage: &mut RunUsage,
) -> Parsed<Run> {
    let task_id = id(&simulation.task_id).ok_or("its task_id is neither a number nor a text")?;
    let task = tasks.get(&task_id).copied().unwrap_or(&Value::Null);
    let mut messages = simulation.messages.take().ok_or("it has no messages")?;
    messages.retain(|message| message["requestor"] != "user");
    // Every conversation opens with the same scripted greeting.
    if messages.first().is_some_and(|first| first["role"] == "assistant" && list(&first["tool_calls"]).is_empty()) {
        messages.remove(0);
    }
    let instructions = &task["user_scenario"]["instructions"];
    let request = instructions.as_str().or(instructions["reason_for_call"].as_str());
    let domain = string(&info["environment_info"], &["domain_name"]);
    let steps = tau_bench::metered_steps(&messages, usage)?;
    let mut run = Run {
        task_key: format!("tau2/{domain}/{task_id}"),
        task: request.map_or_else(|| tau_bench::first_text(&messages, "user"), str::to_owned),
        domain: domain.to_owned(),
        agent: string(&info["agent_info"], &["llm", "implementation"]).to_owned(),
        attempt: simulation.trial,
        outcome: outcome(&simulation, task, &steps),
        steps,
        ..Run::default()
    };
    run.tidy();
    folklore_store::learn::explain_verdict(&mut run);
    Ok(run)
}

fn outcome(simulation: &Simulation, task: &Value, steps: &[Step]) -> RunOutcome {
    if let Some(error) = simulation.termination_reason.as_deref().filter(|reason| HARNESS_ERRORS.contains(reason)) {
        return unlabelled(Some(format!("the harness stopped with {error}")));
    }
    let reward = &simulation.reward_info;
    let Some(outcome) = rewarded(reward["reward"].as_f64(), "tau2") else { return RunOutcome::default() };
    let expected = task["evaluation_criteria"]["actions"].as_array().map(|actions| {
        // In solo mode the agent has the user's tools too.
        let is_used = |tool: &str| steps.iter().any(|step| step.action.split(' ').next() == Some(tool));
        let own = actions.iter().filter(|action| action["requestor"] != "user" || is_used(string(action, &["name"])));
        own.map(|action| call_text(string(action, &["name"]), &action["arguments"])).collect()
    });
    let checks = list(&reward["communicate_checks"]).iter();
    let unmet = checks.filter(|check| outcome.status != RunStatus::Success && check["met"] == false);
    let missing_answers = unmet.map(|check| text_of(&check["info"])).collect();
    RunOutcome { expected, missing_answers, ..outcome }
}
