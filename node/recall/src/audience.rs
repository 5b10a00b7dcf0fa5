//! Describes the conversation that lessons are selected for.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::OtherBanks;
use folklore_precedents::Listing;
use folklore_protocol::BankId;
use folklore_scope::{
    Host, Os, ToolFingerprints,
    environment::{self, environment_of},
};
pub(crate) use folklore_store::nearest::NEAREST_LESSONS;

/// How a lesson came up earlier in a conversation.
#[derive(Clone, PartialEq)]
pub enum Seen {
    Injected,
    /// Injected so long ago that it is repeated for its error, but not for a phrase.
    LongAgo,
    Held,
}

/// The conversation that lessons are selected for.
#[derive(Clone)]
pub struct Audience<'a> {
    /// The bank whose members are trusted, unless it is public.
    pub bank: Option<BankId>,
    pub other_banks: OtherBanks,
    /// Whether the personal lessons that were kept out of `bank` apply, even if no other bank is read.
    pub gets_personal: bool,
    /// Whether the site's exceptions to the rules of `bank` apply, even if no other personal lesson does.
    pub gets_exceptions: bool,
    /// The project's tags, the main one first. Without any, lessons of every project apply.
    pub projects: Vec<String>,
    /// For a run outside production, the tags of its project there. It gets those lessons too, and teaches none.
    pub shared_projects: Vec<String>,
    /// The files and scripts that the project is known to lack.
    pub missing: &'a [String],
    /// The packages that the project is confirmed to use, as lessons name them. `None` for a reader who gets the lessons
    /// for all packages.
    pub packages: Option<&'a [String]>,
    /// Those of them that the current step or prompt shows no sign of.
    pub uninvolved: Vec<String>,
    /// The system on which the agent's commands run. If it is unknown, lessons for any system apply.
    pub os: Option<Os>,
    /// The files and folders that the agent works on just now, from the project's root.
    pub files: &'a [String],
    /// All tools of an agent that has no shell. Empty if any tool or program may be available.
    pub tools: &'a [String],
    /// The tools whose definitions are known.
    pub offered: Arc<ToolFingerprints>,
    /// The values that its system prompt and its schemas list.
    pub listing: Arc<Listing>,
    /// Outside production, the hosts that it is known to call. It gets no inherited routine that names another.
    pub called_hosts: BTreeSet<Host>,
    /// The tags of the notes that the client loads by itself.
    pub loaded: &'a [String],
    /// The lessons that came up earlier, by their [identity](folklore_store::sameness::identity).
    pub seen: BTreeMap<String, Seen>,
    /// How many of those are rules that came only because all fit.
    pub unrelated_rules: usize,
    /// The maximum number of matches for a query.
    pub matches: usize,
    /// The caller has asked for no more than `matches` lessons, so those that phrases bring count too.
    pub is_limited: bool,
    /// A hook has little time, and queries a public bank only if the user opted in.
    pub is_hook: bool,
    /// The agent asked for lessons, and so gets the weaker matches that are not injected unasked.
    pub is_explicit: bool,
    /// The agent belongs to a fleet, so a task gets its nearest lessons even if none stands out.
    pub is_fleet: bool,
    /// The maximum number of those.
    pub nearest: usize,
    /// Its briefing begins with its whole playbook. Otherwise a search may find single lessons of that.
    pub gets_playbook: bool,
    /// It gets the parts of a place when it is there, and from no search.
    pub gets_places: bool,
    /// A person reads a playbook, and is shown its routines without having their tools.
    pub sees_all_routines: bool,
    /// Its playbook and its rules form a [fixed part](crate::fixed_part), which no task changes.
    pub has_fixed_part: bool,
    /// No agent gets the lessons, so nothing is counted or remembered.
    pub is_preview: bool,
    /// The tags of the agent's [kind of work](crate::kind_of_work). Empty if that is unknown.
    pub work: Vec<String>,
    /// When the caller goes on without the lessons, if it has said so.
    pub deadline: Option<Instant>,
}

impl Audience<'_> {
    /// A new conversation without a project.
    pub fn new(bank: Option<BankId>, other_banks: OtherBanks) -> Self {
        Self {
            bank,
            other_banks,
            gets_personal: false,
            gets_exceptions: false,
            projects: Vec::new(),
            shared_projects: Vec::new(),
            missing: &[],
            packages: None,
            uninvolved: Vec::new(),
            os: None,
            files: &[],
            tools: &[],
            offered: Arc::default(),
            listing: Arc::default(),
            called_hosts: BTreeSet::new(),
            loaded: &[],
            seen: BTreeMap::new(),
            unrelated_rules: 0,
            matches: 1,
            is_limited: false,
            is_hook: false,
            is_explicit: false,
            is_fleet: false,
            nearest: NEAREST_LESSONS,
            gets_playbook: false,
            gets_places: false,
            sees_all_routines: false,
            has_fixed_part: false,
            is_preview: false,
            work: Vec::new(),
            deadline: None,
        }
    }

    /// Gets the lessons of every project, in production and in `environment`.
    pub fn of_any_project_in(self, environment: Option<&str>) -> Self {
        Self { projects: Vec::from_iter(environment.map(|name| environment::tag(None, name))), ..self }
    }

    /// The run's environment. `None` for the shared one.
    pub fn environment(&self) -> Option<&str> {
        environment_of(&self.projects)
    }

    /// The project's tags in each environment whose graded answers the run gets, its own first.
    pub fn projects_by_environment(&self) -> Vec<&[String]> {
        match self.environment() {
            Some(_) => vec![&self.projects, &self.shared_projects],
            None => vec![&self.projects],
        }
    }

    /// The names under which the templates of the run's agents are known.
    pub fn agents(&self) -> Vec<String> {
        super::kind_of_work::agent_tags(&self.work, &self.projects)
    }

    /// How much longer the caller waits.
    pub(crate) fn time_left(&self) -> Duration {
        self.deadline.map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(Instant::now()))
    }
}
