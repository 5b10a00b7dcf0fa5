//! Describes a request of an SDK, MCP or the command line to the advisor as a situation, which may get examples.

use folklore_api::{ApiResult, ContextRequest, ContextResponse, UpcomingRun};
use folklore_fixes::step::message_words;
use folklore_privacy::PromptAndTools;
use folklore_recall::ExampleRequest;
use folklore_run_lifecycle::Advisor;
use folklore_run_log::LiveRun;
use folklore_store::{example::Situation, run::Step, storage::runs::log::RunInfo};

use super::Contexts;
use crate::runs::to_run;

/// The event of all requests for a run that has not begun.
const UPCOMING: &str = "upcoming";

impl Contexts {
    /// Adds the examples to a response that has its lessons. A run has `named_work` once it has named its prompt.
    pub(super) fn add_examples(
        &self,
        advisor: &mut Advisor<'_>,
        request: &ContextRequest,
        run: Option<&RunInfo>,
        named_work: Option<Vec<String>>,
        mut live: Option<&mut LiveRun<'_>>,
        response: &mut ContextResponse,
    ) -> ApiResult<()> {
        if request.candidates.is_some() || request.error || !advisor.gives_examples() {
            return Ok(());
        }
        if let (None, Some(upcoming), Some(live)) = (run, &request.upcoming_run, &mut live)
            && advisor.audience.bank.is_some_and(|bank| !self.ingest.library().has_examples(&bank))
        {
            // An agent that names its system prompt again has lost the precedents that it had.
            if upcoming.system_prompt.is_some() {
                live.take_back_examples(UPCOMING);
            }
            // Without the prompt, the counts would be those of all agents, and would lack the labels that it lists.
            let Some(work) = named_work else {
                response.wants_prompt = true;
                return Ok(());
            };
            advisor.audience.work = work;
        }
        if let Some(message) = request.action.as_deref().and_then(message_words) {
            self.ingest.library().note_message(&advisor.audience, message);
        }
        let mut latest = live.as_ref().map(|live| live.situation()).unwrap_or_default();
        let situation = self.situation(request, run, &mut latest)?;
        if let Some(live) = &mut live {
            live.set_situation(latest);
        }
        let Some(situation) = situation else { return Ok(()) };
        let mut event = UPCOMING.to_owned();
        if let (Some(run), Some(live)) = (run, &mut live) {
            event = format!("{} {} {}", run.lease, run.steps, situation.key().tag());
            // A repeated request gets its examples again.
            live.take_back_examples(&event);
        }
        let used = response.text.chars().count() + 1;
        let budget = request.budget.map_or(usize::MAX, |budget| budget.saturating_sub(used));
        let earlier = live.as_ref().map_or(&[][..], |live| &live.session().context(None).examples);
        let advice = advisor.examples(ExampleRequest { event, situation, earlier, budget, may_repeat_task: false });
        response.note = response.note.take().or(advice.note);
        if let Some((text, given)) = advice.block {
            response.text = if response.text.is_empty() { text } else { format!("{}\n{text}", response.text) };
            response.examples = given.ids.iter().map(ToString::to_string).collect();
            if let Some(live) = live {
                live.give_examples(given);
            }
        }
        Ok(())
    }

    /// The work tags of a run that is not recorded yet.
    pub(super) fn work_of(&self, upcoming: &UpcomingRun) -> Vec<String> {
        let run = upcoming.begin.name.as_ref().unwrap_or(&upcoming.begin.task);
        self.ingest.library().agents.identify(&operator_of(upcoming), run, self.ingest.now_ms())
    }

    /// `None` after a failed call, which leaves the situation as it was, and after the agent's final answer.
    fn situation(
        &self,
        request: &ContextRequest,
        run: Option<&RunInfo>,
        latest: &mut Situation,
    ) -> ApiResult<Option<Situation>> {
        let Some(action) = &request.action else {
            *latest = Situation::new(&request.query);
            return Ok(Some(latest.clone()));
        };
        let step = Step { action: action.clone(), observation: request.query.clone(), ..Step::default() };
        let has_acted = latest.advance(&step);
        let acts_next = if step.is_message() { !step.observation.trim().is_empty() } else { has_acted };
        if !acts_next {
            return Ok(None);
        }
        let Some(run) = run else { return Ok(Some(latest.clone())) };
        // The log also has the steps for which the agent did not ask.
        let recorded = to_run(self.banks.store.checkpoint(&run.name)?);
        Ok(Some(Situation::at_end(&recorded.task, &recorded.steps)))
    }
}

pub(super) fn operator_of(upcoming: &UpcomingRun) -> PromptAndTools {
    let tools = Vec::from_iter(upcoming.tools.iter().map(|tool| serde_json::json!(tool).to_string()));
    let text = upcoming.system_prompt.as_ref().and_then(|it| PromptAndTools::new(it, tools.iter().map(String::as_str)));
    PromptAndTools::with_agent_name(text, upcoming.begin.agent_name.as_deref()).unwrap_or_default()
}
