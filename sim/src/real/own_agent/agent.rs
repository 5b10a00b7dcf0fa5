//! Starts the agent for one task, and reads its grade.

use std::{
    fs::{self, File},
    path::Path,
    process::Command,
    sync::atomic::AtomicBool,
    thread,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{
    child::{Supervised, last_line},
    error::{AgentError, Result},
    plan::AgentStudy,
};
use crate::scenario::units::duration_text;

const POLL: Duration = Duration::from_millis(2);
/// The fields of the agent's report that the memory gets.
const GRADE_FIELDS: [&str; 7] = ["outcome", "score", "pass_mark", "correction", "expected", "reason", "judged_by"];

/// How the agent's process ended for one task.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "status", rename_all = "snake_case")]
pub(super) enum AgentExit {
    /// `report` is all that the agent printed on its last line.
    Graded {
        passed: bool,
        report: Map<String, Value>,
    },
    Crashed {
        error: String,
    },
    Hung {
        error: String,
    },
}

impl AgentExit {
    fn of_report(line: &str) -> std::result::Result<Self, &'static str> {
        let report: Map<String, Value> = serde_json::from_str(line).map_err(|_| "its last line is no JSON object")?;
        let field = |name: &str| report.get(name).unwrap_or(&Value::Null);
        let stated = match field("outcome") {
            Value::Null => None,
            Value::Bool(passed) => Some(*passed),
            word if word == "success" || word == "failure" => Some(word == "success"),
            _ => return Err("its outcome must be true, false, \"success\" or \"failure\""),
        };
        let scored = field("score").as_f64().zip(field("pass_mark").as_f64()).map(|(score, mark)| score >= mark);
        if stated.zip(scored).is_some_and(|(stated, scored)| stated != scored) {
            return Err("its outcome and its score disagree");
        }
        let passed = stated.or(scored).ok_or("its last line needs an outcome, or a score and a pass_mark")?;
        Ok(Self::Graded { passed, report })
    }

    /// The body of a gateway's `/folklore/end`.
    pub fn grade(&self) -> Option<Value> {
        let Self::Graded { report, .. } = self else { return None };
        Some(GRADE_FIELDS.iter().filter_map(|name| Some((*name, report.get(*name)?.clone()))).collect())
    }

    pub fn error(&self) -> Option<&str> {
        match self {
            Self::Graded { .. } => None,
            Self::Crashed { error } | Self::Hung { error } => Some(error),
        }
    }
}

/// The agent's input and output are kept in `files`, with several extensions.
pub(super) fn run(
    study: &AgentStudy,
    task: &str,
    variables: &[(&str, &str)],
    files: &Path,
    stop: &AtomicBool,
) -> Result<AgentExit> {
    let input = files.with_extension("json");
    let stdin = fs::write(&input, format!("{task}\n")).and_then(|()| File::open(&input));
    let program = Path::new(&study.command[0]);
    let has_folder = program.components().count() > 1;
    let mut command = Command::new(if has_folder { study.folder.join(program) } else { program.to_owned() });
    command.args(&study.command[1..]).current_dir(&study.folder).envs(variables.iter().copied());
    let mut agent = Supervised::start(command.stdin(stdin.map_err(AgentError::at(&input))?), files)?;

    let began = Instant::now();
    let status = loop {
        if let Some(status) = agent.exit_status() {
            break status;
        }
        AgentError::check(stop)?;
        if began.elapsed() > study.timeout {
            let limit = duration_text(study.timeout.as_millis() as u64);
            return Ok(AgentExit::Hung { error: format!("the agent did not finish within {limit}") });
        }
        thread::sleep(POLL);
    };
    if !status.success() {
        let said = last_line(&files.with_extension("err"));
        return Ok(AgentExit::Crashed {
            error: format!("the agent ended with {status}, after {:?}", format!("{said:.200}")),
        });
    }
    let ending = AgentExit::of_report(&last_line(&files.with_extension("out")));
    Ok(ending.unwrap_or_else(|reason| AgentExit::Crashed { error: format!("the agent printed no grade: {reason}") }))
}
