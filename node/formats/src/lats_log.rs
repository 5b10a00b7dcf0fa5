//! Language Agent Tree Search logs for WebShop: Python logging lines of the form `TIME - LEVEL - MESSAGE`.
//!
//! `PROMPT: …` contains an example, the task and the actions leading to the current state. Each following `NEW NODE: …`
//! is an action tried from that state. A terminal action is preceded by `reward:N`, and yields a run with that label:
//! the prompt's path plus the action. A search with no terminal action yields its last branch as an unlabelled run. The
//! model's value estimates (`VALUES`) are not labels.

use super::{prelude::*, value::BoundedText};

pub(super) const FORMAT: Format = Format {
    name: "lats-log",
    shape: "the log of a search in the web shop: 'TIME - INFO - PROMPT: Webshop', 'NEW NODE: Node(…)', 'reward:N'",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Lines(detect),
    read: Read::Text(|| Box::new(Log::default())),
};

/// Runs that may end at one state. A search tries ten moves there at most; each run has the whole path in it.
const MAX_ENDS: usize = 64;

fn detect(head: &str) -> bool {
    head.lines().take(64).any(|line| message(line).is_some_and(|words| words.trim_end() == "PROMPT: Webshop"))
}

/// What a line of the log says; `None` when it goes on with what the one before said.
fn message(line: &str) -> Option<&str> {
    const TIME_BYTES: usize = "2023-10-10 01:48:25,478".len();
    let (time, rest) = line.split_once(" - ")?;
    let (_, words) = rest.split_once(" - ")?;
    let is_time = time.len() == TIME_BYTES && time.bytes().all(|b| b.is_ascii_digit() || b"-: ,".contains(&b));
    is_time.then_some(words)
}

#[derive(Default)]
struct Log {
    /// What is being said.
    entry: BoundedText,
    /// The search under way, from 1.
    search: usize,
    /// Runs that it ended.
    runs: usize,
    task: String,
    /// The moves up to the state from which others are tried.
    path: Vec<Step>,
    /// The last of these.
    tried: Option<Step>,
    /// Those that ended a run. One and the same is tried several times.
    ends: Vec<Step>,
    /// What the next move is worth, when it ends the run.
    reward: Option<f64>,
}

impl Assembler for Log {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let line = std::str::from_utf8(bytes)?.trim_end_matches('\r');
        let words = message(line);
        if words.is_some() {
            self.flush(parts);
        }
        self.entry.line(words.unwrap_or(line));
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        self.flush(parts);
        self.close(parts);
    }
}

impl Log {
    /// Takes in what was said.
    fn flush(&mut self, parts: &mut Parts) {
        let entry = std::mem::take(&mut self.entry).finish();
        if let Some(prompt) = entry.strip_prefix("PROMPT: ") {
            // One that was cut shows no state; then the search is still at the last.
            if let Some((task, path)) = state(prompt) {
                (self.task, self.path, self.tried) = (task, path, None);
                self.ends.clear();
            }
        } else if let Some(reward) = entry.strip_prefix("reward:") {
            self.reward = reward.trim().parse().ok().filter(|reward: &f64| reward.is_finite());
        } else if let Some(step) = entry.strip_prefix("NEW NODE: ").and_then(node) {
            match self.reward.take() {
                Some(reward) => self.ended(step, reward, parts),
                None => self.tried = Some(step),
            }
        } else if entry.trim_end().trim_end_matches('.') == "Iteration 1" {
            self.close(parts);
            self.search += 1;
        }
    }

    fn ended(&mut self, step: Step, reward: f64, parts: &mut Parts) {
        if self.ends.contains(&step) || self.ends.len() >= MAX_ENDS {
            return;
        }
        self.ends.push(step.clone());
        self.runs += 1;
        let status = match reward {
            1.0.. => RunStatus::Success,
            reward if reward > 0.0 => RunStatus::Partial,
            _ => RunStatus::Failure,
        };
        let outcome = RunOutcome {
            status,
            reward_milli: Some((reward * 1000.0).round() as i32),
            judged_by: Some("webshop reward".into()),
            ..RunOutcome::default()
        };
        parts.run(format!("search {} run {}", self.search, self.runs), self.run(Some(step), outcome));
    }

    /// The search is over.
    fn close(&mut self, parts: &mut Parts) {
        let tried = self.tried.take();
        let moved = tried.is_some() || !self.path.is_empty();
        let name = format!("search {}", self.search);
        if self.runs == 0 && moved {
            parts.run(name, self.run(tried, RunOutcome::default()));
        } else if self.runs == 0 && self.search > 0 {
            parts.skip(name, "the search ended before its first move");
        }
        *self = Self { search: self.search, ..Self::default() };
    }

    fn run(&self, last: Option<Step>, outcome: RunOutcome) -> Run {
        let steps = self.path.iter().cloned().chain(last).collect();
        Run { domain: "webshop".into(), agent: "LATS".into(), outcome, ..new_run(self.task.clone(), steps) }
    }
}

/// A move: what the agent thinks is written like one.
fn step(action: &str, observation: &str) -> Step {
    let action = action.trim();
    let observation = observation.trim();
    match action.strip_prefix("think[").and_then(|rest| rest.strip_suffix(']')) {
        Some(thought) => Step { think: thought.to_owned(), ..Step::default() },
        None => Step { action: action.to_owned(), observation: observation.to_owned(), ..Step::default() },
    }
}

/// `Node(depth=…, action=…, observation=…)`.
fn node(text: &str) -> Option<Step> {
    let (_, rest) = text.trim_end().strip_suffix(')')?.split_once(", action=")?;
    let (action, observation) = rest.split_once(", observation=")?;
    Some(step(action, observation))
}

/// The task and the moves at the end of a prompt. In front of them stand an example and perhaps earlier runs, which begin alike.
fn state(prompt: &str) -> Option<(String, Vec<Step>)> {
    let lines: Vec<&str> = prompt.lines().map(str::trim_end).collect();
    // The first page of the shop may also be what a move came back with.
    let begins =
        |at: usize| lines.get(at) == Some(&"WebShop") && (at == 0 || !lines[at - 1].starts_with("Observation:"));
    let start = (0..lines.len()).rev().find(|at| begins(*at))?;
    let mut own = lines.into_iter().skip(start + 1).skip_while(|line| *line != "Instruction:").skip(1);
    let mut task = String::new();
    own.by_ref().take_while(|line| *line != "[Search]").for_each(|line| join(&mut task, line.trim()));
    let mut moves: Vec<(&str, String)> = Vec::new();
    for line in own {
        if let Some(action) = line.strip_prefix("Action:") {
            moves.push((action, String::new()));
        } else if let Some((_, observation)) = moves.last_mut() {
            join(observation, line.strip_prefix("Observation:").unwrap_or(line));
        }
    }
    // The last is the one that was asked for.
    moves.retain(|(action, _)| !action.trim().is_empty());
    (!task.is_empty()).then(|| (task, moves.iter().map(|(action, seen)| step(action, seen)).collect()))
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};

    const START: &str = "2024-01-01 10:00:00,000 - INFO - Iteration 1...\n";
    const FIRST: &str = "2024-01-01 10:00:00,000 - INFO - PROMPT: Webshop \nInstruction:  \nbuy an example \n[Search]  \n\nAction: search[example]\nObservation: \n[Back to Search] \n\nAction: click[Buy Now]\n\n\nWebShop \nInstruction:  \ni need a blue cup \n[Search] \nAction: \n\n";

    fn read(text: &str) -> Vec<(String, Part)> {
        let (mut log, mut parts) = (Log::default(), Parts::default());
        text.lines().for_each(|line| log.take(line.as_bytes(), &mut parts).unwrap());
        log.end(&mut parts);
        parts.0
    }

    fn run(part: &(String, Part)) -> (&str, &Run) {
        let (name, Part::Run(run)) = part else { panic!("{} is no run", part.0) };
        (name, run)
    }

    #[test]
    fn each_purchase_of_a_search_is_a_run_with_its_reward() {
        let second = FIRST.replace(
            "[Search] \nAction: \n",
            "[Search] \n\nAction: search[blue cup]\nObservation: \nWebShop \nInstruction:  \n[B1] \n\nAction: think[B1 it is.]\nObservation: OK.\nAction: \n",
        );
        let node = |reward: &str, action: &str| {
            let told = "2024-01-01 10:00:00,000 - INFO - ";
            let reward = if reward.is_empty() { String::new() } else { format!("{told}reward:{reward}\n") };
            format!(
                "{reward}{told}NEW NODE: Node(depth=1, value=0.00, visits=0, action={action}, observation=\nseen \n)\n"
            )
        };
        let tried = node("", "search[blue cup]");
        let (good, half) = (node("1.0", "click[Buy Now]"), node("0.5", "click[Buy Used]"));
        let parts = read(&format!("{START}{FIRST}{tried}{second}{good}{good}{half}{START}{FIRST}{tried}"));
        assert_eq!(parts.len(), 3);
        let (name, bought) = run(&parts[0]);
        assert_eq!((name, bought.task.as_str()), ("search 1 run 1", "i need a blue cup"));
        let steps: Vec<_> = bought.steps.iter().map(|s| (s.think.as_str(), s.action.as_str())).collect();
        assert_eq!(steps, [("", "search[blue cup]"), ("B1 it is.", ""), ("", "click[Buy Now]")]);
        assert_eq!(bought.steps[0].observation, "WebShop\nInstruction:\n[B1]");
        assert_eq!((bought.outcome.status, bought.outcome.reward_milli), (RunStatus::Success, Some(1000)));
        assert_eq!(run(&parts[1]).1.outcome.status, RunStatus::Partial);
        // The log ends before anything was bought: the branch it was at, which nobody judged.
        let (name, open) = run(&parts[2]);
        assert_eq!((name, open.steps.len(), open.outcome.status), ("search 2", 1, RunStatus::Unknown));
    }

    #[test]
    fn a_search_without_a_move_is_named() {
        let parts = read(&format!("{START}{FIRST}{START}"));
        assert!(
            matches!(&parts[0], (name, Part::Skipped(why)) if name == "search 1" && why.to_string().contains("first move"))
        );
    }
}
