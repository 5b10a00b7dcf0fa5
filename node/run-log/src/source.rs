//! Where a case comes from, and why the writer is asked about it. All of it is stored with the case.

use std::collections::BTreeMap;

use folklore_fixes::tags::Tags;
use folklore_ingest::SourceId;
use folklore_mistakes::{MistakeAgent, MistakenRun};
use folklore_precedents::CaseAgent;
use folklore_privacy::RunPolicy;
use folklore_protocol::{BankId, LessonId, RunDigest};
use folklore_recall::{FailedRoutine, kind_of_work::precedents_tag};
use folklore_scope::{
    Host, ToolFingerprints,
    environment::{self, environment_of, names_project},
};
use folklore_store::example::agent::may_be_same;
use serde::{Deserialize, Serialize};

/// Where a case comes from.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CaseSource {
    /// The name under which the conversation is erased.
    pub conversation: String,
    /// The client's id of the conversation, which hooks and transcripts share. A lesson counts once for it.
    pub session: String,
    pub agent: String,
    pub bank: BankId,
    /// The project's tags, the main one first.
    pub projects: Vec<String>,
    /// The prompts come from programs or customers, so they state no rule.
    pub is_unattended: bool,
    /// The agent works with its callers' data, which must stay out of lessons.
    pub serves_callers: bool,
    pub is_control: bool,
    /// It has worked in several projects, so its lessons stay on this node.
    #[serde(default)]
    pub is_private: bool,
    /// Its user has no local bank on this node, so nothing personal can be kept.
    #[serde(default)]
    pub drops_personal: bool,
    /// What this node has taught since then may come from the conversation itself.
    pub began_ms: u64,
    pub ended_ms: u64,
    /// When an imported case took place, if its file says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dated_ms: Option<u64>,
    /// For a table's row, a hash of the name of its file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<u32>,
    /// The project's instruction files, or the fixed text of the agent's system prompt.
    pub instructions: String,
    /// The timestamp of the import that it belongs to.
    pub import_stamp_ms: Option<u64>,
    /// The lessons that the conversation was given, unless its agent has reported on them itself.
    #[serde(default)]
    pub unreported: Vec<LessonId>,
    /// All lessons that it was given, if it is on a track.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given: Vec<LessonId>,
    #[serde(default)]
    pub inquiry: Option<Inquiry>,
    /// The storage key of a recorded or imported run. `None` for a conversation of hooks or the gateway.
    #[serde(default)]
    pub run: Option<RunDigest>,
    /// The tags of its agents' kinds of work, in a fleet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub work: Vec<String>,
    /// The model that its request named, unless that is the configured one. No other model may read the run.
    #[serde(default)]
    pub model: Option<String>,
    /// No induction reads the run, so this reflection must also learn from its grade.
    #[serde(default, rename = "is_only_reading")]
    pub replaces_induction: bool,
    /// Present for a routine run that is read as one of a sample: its kinds of work, which the sample counts.
    #[serde(default)]
    pub sampled_kinds: Option<Vec<String>>,
    /// The track of the writer's mode that has claimed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub track: Option<String>,
    /// The definitions of its agent's tools by their names, if its mode shows them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tools: BTreeMap<String, String>,
    /// The fingerprints of all its agent's tools, if its mode gives lessons a place.
    #[serde(default, skip_serializing_if = "ToolFingerprints::says_nothing")]
    pub tool_fingerprints: ToolFingerprints,
    /// The internal hosts that it has visited, which its steps have lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden_hosts: Vec<Host>,
    /// What its mode has noted about it, to decide without reading its file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signals: Vec<String>,
    /// Known only while the run is taken in. Its signals keep what is needed of them.
    #[serde(skip)]
    pub failed_routines: Vec<FailedRoutine>,
    /// Whether a script has ended without returning. It too is known only while the run is taken in.
    #[serde(skip)]
    pub has_stopped_script: bool,
    /// Whether it has feedback although it was given the fix of a known mistake. Known as briefly.
    #[serde(skip)]
    pub may_have_failed_fix: bool,
}

impl CaseSource {
    /// A conversation that took place at `at_ms`.
    pub fn new(conversation: String, agent: String, bank: BankId, policy: RunPolicy, at_ms: u64) -> Self {
        Self {
            session: conversation.clone(),
            conversation,
            agent,
            bank,
            projects: policy.projects,
            is_unattended: policy.is_unattended,
            serves_callers: policy.may_serve_callers,
            is_control: false,
            is_private: policy.is_private,
            drops_personal: false,
            began_ms: at_ms,
            ended_ms: at_ms,
            dated_ms: None,
            table: None,
            instructions: String::new(),
            import_stamp_ms: None,
            unreported: Vec::new(),
            given: Vec::new(),
            inquiry: None,
            run: None,
            work: Vec::new(),
            model: None,
            replaces_induction: false,
            sampled_kinds: None,
            track: None,
            tools: BTreeMap::new(),
            tool_fingerprints: ToolFingerprints::default(),
            hidden_hosts: Vec::new(),
            signals: Vec::new(),
            failed_routines: Vec::new(),
            has_stopped_script: false,
            may_have_failed_fix: false,
        }
    }

    pub fn id(&self) -> SourceId {
        self.run.map_or_else(|| SourceId::conversation(&self.conversation), SourceId::Run)
    }

    /// The agent whose mistakes this run's are.
    pub fn mistakes_agent(&self) -> MistakeAgent {
        MistakeAgent::new(&self.projects, &self.work)
    }

    /// The run as the ledger of mistakes knows it.
    pub fn mistaken_run(&self) -> MistakenRun {
        MistakenRun {
            id: self.id().into(),
            label: self.run.map_or_else(|| self.conversation.clone(), |_| self.id().to_string()),
            agent: self.mistakes_agent(),
            at_ms: self.dated_ms.unwrap_or(self.ended_ms),
        }
    }

    pub fn precedents_agent(&self) -> CaseAgent {
        CaseAgent { bank: self.bank, project: self.projects.first().cloned(), work: precedents_tag(&self.work) }
    }

    /// Whether it is one of many runs of a program, which may be read together.
    pub fn is_comparable(&self) -> bool {
        self.is_unattended && self.serves_callers && !self.is_private
    }

    /// Whether a rule with these tags is for its project and its agent.
    pub fn gets_rule(&self, tags: &[String]) -> bool {
        self.projects.first().map_or(!tags.has_project(), |project| tags.has(project)) && may_be_same(&self.work, tags)
    }

    /// Whether a lesson with these tags is of one of its projects, or has none as it has none.
    pub fn shares_project(&self, tags: &[String]) -> bool {
        tags.projects().any(|project| self.projects.contains(project))
            || (!tags.has_project() && self.projects.is_empty())
    }

    /// Whether both it and a lesson with these tags have projects, and share none in any environment.
    pub fn is_of_other_project(&self, tags: &[String]) -> bool {
        let plain =
            |tags: &[String]| Vec::from_iter(tags.project_names().map(|it| environment::split(it).0.to_owned()));
        let own = plain(&self.projects);
        names_project(tags) && names_project(&self.projects) && !plain(tags).iter().any(|name| own.contains(name))
    }

    /// `None` for production.
    pub fn environment(&self) -> Option<&str> {
        environment_of(&self.projects)
    }

    /// Whether a lesson with these tags is of its own environment. Its writer may change or confirm no other.
    pub fn shares_environment(&self, tags: &[String]) -> bool {
        environment::is_same(&self.projects, tags)
    }

    /// Whether its writer may see a lesson with these tags: one of its own environment, or production's.
    pub fn sees_environment(&self, tags: &[String]) -> bool {
        environment_of(tags).is_none() || self.shares_environment(tags)
    }

    /// Whether it is outside production, and a rule with these tags is for its project and its agent there.
    pub fn inherits_rule(&self, tags: &[String]) -> bool {
        let Some(environment) = self.environment() else { return false };
        let is_own = |project: &String| self.projects.contains(&environment::tag(Some(project), environment));
        let has_project = tags.projects().any(is_own) || (!tags.has_project() && !names_project(&self.projects));
        environment_of(tags).is_none() && has_project && may_be_same(&self.work, tags)
    }

    pub fn is_history(&self) -> bool {
        matches!(self.inquiry, Some(Inquiry::History { .. }))
    }

    /// The cases that its import keeps from the writer.
    pub fn held_out(&self) -> Option<&HeldOut> {
        match &self.inquiry {
            Some(Inquiry::History { held_out, .. }) => held_out.as_ref(),
            _ => None,
        }
    }

    /// Like [`Self::held_out`], once the job has no other cases left.
    pub fn cases_to_test(&self) -> Option<&HeldOut> {
        self.held_out().filter(|_| matches!(&self.inquiry, Some(Inquiry::History { runs, .. }) if runs.is_empty()))
    }

    /// Whether the job has no run of its own, and gets a further call for the new runs that do not fit.
    pub fn is_read_in_parts(&self) -> bool {
        self.is_history() || self.relearning().is_some()
    }

    pub fn relearning(&self) -> Option<&Relearning> {
        if let Some(Inquiry::Relearning(relearning)) = &self.inquiry { Some(relearning) } else { None }
    }

    pub fn is_merge(&self) -> bool {
        matches!(self.inquiry, Some(Inquiry::Merge { .. }))
    }
}

/// The cases of one agent that an import keeps from the writer. Each of its jobs about that agent has a copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldOut {
    pub cases: Vec<SourceId>,
    /// Other cases, one for each of the commonest answers. They show the form of an answer.
    pub examples: Vec<SourceId>,
}

impl HeldOut {
    /// Tells it from those of the import's other agents.
    pub fn name(&self) -> String {
        self.cases.first().map(SourceId::to_string).unwrap_or_default()
    }
}

/// The progress of a relearning, which is stored after each call. It has only ids.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Relearning {
    /// The runs that the writer has yet to read.
    pub runs: Vec<SourceId>,
    /// The runs that it has read. Later calls show some for comparison.
    pub read: Vec<SourceId>,
    /// The latest version of each lost rule.
    pub rules: Vec<LessonId>,
    /// The most of `runs` that a call reads, once answers have kept reaching the limit on operations.
    pub max_runs: Option<usize>,
    /// The rules in the full answers whose call was repeated.
    pub written: usize,
}

/// What the model is asked, beyond what a grade says.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Inquiry {
    /// Why a run has failed. It had the lessons `given`.
    Guess { given: Vec<LessonId> },
    /// What is wrong with a lesson whose results are bad.
    Revision { lesson: LessonId },
    /// Which of these rules, whose writers have not seen each other's, are about one subject.
    Merge { lessons: Vec<LessonId> },
    /// Whether this site's runs bear out these rules, into which another site has merged this one's.
    Verification { lessons: Vec<LessonId> },
    /// What these runs show, now that their rules were erased together with another run.
    Relearning(Relearning),
    /// What these imported cases show. They are some of `total`. Once none is left, the rules are tested on `held_out`.
    History {
        runs: Vec<SourceId>,
        total: usize,
        is_dated: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        held_out: Option<HeldOut>,
    },
}

impl Inquiry {
    /// The lessons that it is about.
    pub fn lessons(&self) -> &[LessonId] {
        match self {
            Self::Guess { given: lessons } | Self::Merge { lessons } | Self::Verification { lessons } => lessons,
            Self::Relearning(_) | Self::History { .. } => &[],
            Self::Revision { lesson } => std::slice::from_ref(lesson),
        }
    }
}
