//! Decides a run's kind, project and privacy. Every route and every author asks [`RunKind`] and [`RunPolicy`].

#[cfg(test)]
mod tests;

use folklore_fixes::tags::{PRIVATE_TAG, REASONING_TRACE, Tags};
use folklore_store::run::{Run, Step};

use super::sanitize::{Caller, GATEWAY_AGENT, Strictness, is_local_work, is_shell_command};

/// The domain of a coding agent's runs.
pub const CODING: &str = "coding";
/// The extractor takes no rule from the prompts of a run with this tag.
const SUBAGENT_TAG: &str = "subagent";
/// Marks an unattended conversation that did not come through the gateway.
const UNATTENDED_TAG: &str = "unattended";

/// What a bank's policy says about its runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BankUse {
    /// It is closed, as every fleet's bank is, or its owner has declared customers' data.
    Fleet,
    /// Any other bank. It may hold a team's own work, or a data set.
    General,
}

/// The kind of agent behind a run. It is derived from the run's agent, tags and domain, and is not stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunKind {
    /// An agent without a user, seen through the gateway or its telemetry.
    Gateway,
    /// Another agent whose client says that it has no user.
    Unattended,
    /// A coding agent that works for a member of the team.
    Coding,
    /// Any other agent. Only its bank and its steps tell whom it serves.
    Program,
}

impl RunKind {
    pub fn new(agent: &str, is_unattended: bool, domain: &str) -> Self {
        match agent {
            GATEWAY_AGENT => Self::Gateway,
            _ if is_unattended => Self::Unattended,
            _ if domain == CODING => Self::Coding,
            _ => Self::Program,
        }
    }

    fn of(run: &Run) -> Self {
        Self::new(&run.agent, run.tags.has(UNATTENDED_TAG), &run.domain)
    }

    /// For a record that keeps only the agent's name.
    pub fn of_agent(agent: &str) -> Self {
        Self::new(agent, false, "")
    }

    /// Whether the run is a fleet's. A coding agent's events do not pay for reading the bank's policy.
    pub fn is_fleet(self, bank: impl FnOnce() -> BankUse) -> bool {
        self != Self::Coding && bank() == BankUse::Fleet
    }
}

/// Where a run's lessons belong, and what they may say about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunPolicy {
    /// The project's tags, the main one first.
    pub projects: Vec<String>,
    /// It has worked in several projects, so its lessons stay on this node.
    pub is_private: bool,
    /// Its prompts are not known to come from a member of the team, so a model takes no rule from them.
    pub is_unattended: bool,
    /// It is not known to be a coding agent's. That is enough for a reflection's lessons to lose a caller's data.
    pub may_serve_callers: bool,
    /// Whose data the lessons of all other authors lose.
    pub caller: Caller,
    /// Its agent serves strangers and cannot be asked. The extractor then quotes no request and takes no rule from a
    /// prompt, and it offers an uncertain fix at once.
    pub is_fleet_agent: bool,
}

impl RunPolicy {
    pub fn of(run: &Run, bank: BankUse) -> Self {
        let kind = RunKind::of(run);
        let is_coding = kind == RunKind::Coding;
        let (serves_callers, is_fleet_agent) = match kind {
            RunKind::Gateway | RunKind::Unattended => (true, true),
            _ if is_coding || run.tags.has(REASONING_TRACE) => (false, false),
            _ if kind.is_fleet(|| bank) => (true, !mostly_calls(run, is_shell_command)),
            _ if is_own_work(run) || is_chat(run) => (!mostly_calls(run, is_local_work), false),
            _ => (false, false),
        };
        let mut caller = Self::caller(serves_callers, &run.agent, &run.steps);
        // A lesson about a plain question is of no use without the question's words.
        if caller == Caller::Program && !is_fleet_agent && !run.steps.iter().any(Step::is_call) {
            caller = Caller::Unknown;
        }
        Self {
            projects: run.tags.projects().cloned().collect(),
            is_private: run.tags.has(PRIVATE_TAG),
            is_unattended: !is_coding || run.tags.has(SUBAGENT_TAG),
            may_serve_callers: !is_coding,
            caller,
            is_fleet_agent,
        }
    }

    /// The policy of a conversation, whose client says whether it is unattended.
    pub fn of_conversation(projects: Vec<String>, is_private: bool, is_unattended: bool) -> Self {
        Self {
            projects,
            is_private,
            is_unattended,
            may_serve_callers: is_unattended,
            caller: if is_unattended { Caller::Customer } else { Caller::Team },
            is_fleet_agent: is_unattended,
        }
    }

    /// Whether the run is one of many of a program, which may be read together.
    pub fn is_comparable(&self) -> bool {
        self.is_unattended && self.may_serve_callers && !self.is_private
    }

    /// Makes the run of an unattended conversation keep that conversation's policy.
    pub fn mark_unattended(run: &mut Run) {
        run.tags.push(SUBAGENT_TAG.into());
        if RunKind::of_agent(&run.agent) != RunKind::Gateway {
            run.tags.push(UNATTENDED_TAG.into());
        }
    }

    /// The caller of some work, from the fields that a queued reflection stores.
    pub fn caller(serves_callers: bool, agent: &str, steps: &[Step]) -> Caller {
        let has_reply = steps.iter().any(is_reply);
        if RunKind::of_agent(agent) == RunKind::Gateway || (serves_callers && has_reply) {
            Caller::Customer
        } else if serves_callers {
            Caller::Program
        } else {
            Caller::Team
        }
    }
}

/// Which of a bank's imported runs its other members can list and fetch. It is decided at each request, so it covers the
/// runs that are stored already, and follows the bank's policy.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum SharedImports {
    #[default]
    None,
    /// Only coding runs and reasoning traces, which serve no callers.
    WithoutCallers,
    All,
}

impl SharedImports {
    pub fn of(strictness: Strictness, bank: BankUse) -> Self {
        match bank {
            _ if !strictness.removes_customer_data() => Self::All,
            BankUse::General => Self::WithoutCallers,
            BankUse::Fleet => Self::None,
        }
    }

    /// Whether a finished run may leave this node. For a recorded run, that was chosen when it began.
    pub fn allow(self, run: &Run) -> bool {
        if is_own_work(run) {
            return !run.is_private();
        }
        match self {
            Self::None => false,
            Self::WithoutCallers => RunKind::of(run) == RunKind::Coding || run.tags.has(REASONING_TRACE),
            Self::All => true,
        }
    }
}

/// The name under which a run was recorded or privately imported.
pub fn recorded_name(run: &Run) -> Option<&str> {
    [true, false].into_iter().find_map(|shared| run.source.strip_prefix(&Run::recorded("", shared)))
}

/// Whether a run was recorded or privately imported.
fn is_own_work(run: &Run) -> bool {
    run.is_private() || run.source.starts_with(&Run::recorded("", true))
}

/// Whether a run has calls or a caller's replies. Other imported runs are the questions and answers of a data set.
fn is_chat(run: &Run) -> bool {
    run.steps.iter().any(|step| step.is_call() || is_reply(step))
}

fn is_reply(step: &Step) -> bool {
    step.is_message() && !step.observation.is_empty()
}

/// Whether most calls are like those of a coding agent, which may name no domain.
fn mostly_calls(run: &Run, is_coding_call: fn(&str) -> bool) -> bool {
    let calls = run.steps.iter().filter(|step| step.is_call());
    let coding_calls = calls.clone().filter(|step| is_coding_call(&step.action));
    2 * coding_calls.count() > calls.count()
}
