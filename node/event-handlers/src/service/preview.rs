//! Asks for what a conversation would begin with, by the code that answers its first prompt. Nothing is recorded.

use folklore_api::ApiResult;
use folklore_events::{Event, EventKind, Origin, PromptParts};
use folklore_privacy::{GATEWAY_AGENT, PromptAndTools, RunKind, resolve_references};
use folklore_protocol::LessonId;
use folklore_recall::{AgentSetup, Audience, kind_of_work::added_tags};
use folklore_run_lifecycle::Advisor;
use folklore_run_log::Session;
use folklore_scope::ToolFingerprints;

use super::Conversations;

/// A conversation that has not begun.
#[derive(Clone, Default)]
pub struct NextConversation {
    pub origin: Origin,
    /// The id of an earlier conversation, whose missing files, packages and loaded notes it has too.
    pub previous: Option<String>,
    pub work: Vec<String>,
    /// The names of its tools. Empty if it may have others.
    pub tools: Vec<String>,
    /// `None` if its agent has not run at this site.
    pub offered: Option<ToolFingerprints>,
    pub operator: Option<PromptAndTools>,
}

/// The reply to a first prompt, without the invitation to teach.
pub struct Preview {
    pub text: String,
    /// The start of `text` that a gateway puts before the task.
    pub before_task: String,
    /// The lessons in `text`, in its order.
    pub given: Vec<LessonId>,
    pub held: Vec<LessonId>,
    pub note: Option<String>,
}

impl NextConversation {
    /// One that comes through a gateway.
    pub fn of_agent(project: &str, AgentSetup { bank, confined, work, tools }: AgentSetup) -> Self {
        let origin = Origin {
            agent: GATEWAY_AGENT.into(),
            project: project.to_owned(),
            bank,
            confined,
            unattended: true,
            ..Origin::default()
        };
        Self { origin, work, tools, ..Self::default() }
    }
}

impl Conversations {
    /// What a conversation gets for this task, unless it is in the control group or a trial withholds a lesson.
    pub fn preview(&self, next: &NextConversation, task: &str) -> ApiResult<Preview> {
        let (session, event) = self.first_prompt(next, task)?;
        let mut preview = self.injector.preview(&session, &event, self.preview_audience(next, &session, &event));
        if event.origin.kind() == RunKind::Gateway {
            let prompt = || next.operator.as_ref().map(|it| it.prompt().to_owned()).unwrap_or_default();
            for text in [&mut preview.text, &mut preview.before_task] {
                *text = resolve_references(text, prompt).into_owned();
            }
        }
        Ok(preview)
    }

    /// Runs `work` with the advisor of a conversation's first prompt.
    pub fn with_advisor<T>(
        &self,
        next: &NextConversation,
        work: impl FnOnce(Advisor<'_>) -> ApiResult<T>,
    ) -> ApiResult<T> {
        let (session, event) = self.first_prompt(next, "")?;
        work(self.injector.advisor(&session, &event, self.preview_audience(next, &session, &event)))
    }

    /// The session as it is once its first prompt is recorded, and that prompt's event.
    fn first_prompt(&self, next: &NextConversation, task: &str) -> ApiResult<(Session, Event)> {
        let mut origin = next.origin.clone();
        origin.session = "preview".into();
        self.routing.route_to_team(&mut origin);
        let text = if origin.kind() == RunKind::Gateway { PromptParts::of(task).task() } else { task.to_owned() };
        let mut event = Event::relayed("preview".into(), origin, EventKind::Prompt { text });
        event.tools.clone_from(&next.tools);
        event.has_tools = match &next.operator {
            Some(operator) => operator.has_tools(),
            None => !next.tools.is_empty() || next.offered.as_ref().is_some_and(|it| !it.is_empty()),
        };
        if let Some(id) = &next.previous {
            self.run_log.read(id, |earlier| {
                event.missing.clone_from(&earlier.missing);
                event.uses.clone_from(&earlier.uses);
                event.loaded.clone_from(&earlier.loaded);
            })?;
        }
        event.redact();
        let mut session = Session::new(event.origin.clone(), self.ingest.now_ms(), None);
        session.work = added_tags(&[], &next.work);
        if let EventKind::Prompt { text } = &event.kind {
            session.task.clone_from(text);
        }
        Ok((session, event))
    }

    fn preview_audience<'a>(&self, next: &NextConversation, session: &'a Session, event: &'a Event) -> Audience<'a> {
        let setup = self.live_runs.previewed_setup(&next.offered.clone().unwrap_or_default(), next.operator.as_ref());
        Audience { is_preview: true, ..self.injector.audience(session, setup, event) }
    }

    /// Remembers the setup of a gateway's conversation for previews. Only an event that is awaited lists its tools.
    pub(super) fn note_setup(&self, event: &Event, operator: PromptAndTools) {
        if event.origin.kind() != RunKind::Gateway || !event.urgent {
            return;
        }
        let setup = AgentSetup {
            bank: self.routing.chosen_bank(&event.origin).ok().flatten().map(|bank| bank.id.to_string()),
            confined: event.origin.confined,
            work: event.work.clone(),
            tools: event.tools.clone(),
        };
        self.ingest.library().setups.note(&event.origin.project, setup, operator, self.ingest.now_ms());
    }
}
