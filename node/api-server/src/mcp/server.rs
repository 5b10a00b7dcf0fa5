//! Answers MCP requests: the tools, one prompt and one resource template.

use std::sync::Arc;

use folklore_api::ContextRequest;
use folklore_banks::local_bank;
use parking_lot::Mutex;
use rmcp::{
    ErrorData, RoleServer, ServerHandler,
    model::{self, PaginatedRequestParams, Role},
    service::RequestContext,
};
use serde_json::json;

use super::{
    McpBackend, feedback, lessons, runs,
    tool::{ErasedTool, Target, Tool},
    workspace::{Location, Workspace},
};

const INSTRUCTIONS: &str = "Folklore is shared agent memory. Use recall before a task and on \
    unexpected errors, feedback before you finish, and teach when you learn what the next \
    agent needs, when the user says to remember, and when a hook asks with an episode id. Runs are optional.";
const OPTED_OUT: &str = "the user has turned Folklore off for this project";
const LESSON_URI: &str = "folklore://lessons/";
const PROMPT_NAME: &str = "remember";
const PROMPT_TEXT: &str = "Review this conversation for at most three things that would save a future agent time: \
    verified fixes, non-obvious procedures and my corrections. Look each up with Folklore's recall tool, then save it \
    with teach unless it is known, superseding any lesson that it contradicts. Rate the lessons that you followed.";

type Context = RequestContext<RoleServer>;
type Page = Option<PaginatedRequestParams>;
type Reply<T> = Result<T, ErrorData>;

/// The MCP server, for any transport.
pub struct McpServer<B> {
    backend: Arc<B>,
    bank: Option<String>,
    /// `None` over HTTP, where the client may be on another machine.
    workspace: Option<Workspace>,
    briefed: Arc<Mutex<String>>,
}

impl<B: McpBackend> McpServer<B> {
    pub fn new(backend: B, bank: Option<String>) -> Self {
        let bank = bank.map(|name| local_bank::disambiguate(&name).to_owned());
        Self { backend: Arc::new(backend), bank, workspace: None, briefed: Arc::default() }
    }

    pub fn in_workspace(self, workspace: Workspace) -> Self {
        Self { workspace: Some(workspace), ..self }
    }

    /// `None` if the client's project has opted out. For the error, see [`Workspace::locate`].
    async fn target(
        &self,
        context: &Context,
        responses: Option<&model::InputResponses>,
    ) -> Result<Option<Target<B>>, Box<model::InputRequiredResult>> {
        let Location { project, opted_out } = match &self.workspace {
            Some(workspace) => workspace.locate(context, responses).await?,
            None => Location::default(),
        };
        let team =
            self.workspace.as_ref().zip(project.as_ref()).and_then(|(workspace, project)| workspace.team_bank(project));
        Ok((!opted_out).then(|| Target {
            backend: self.backend.clone(),
            bank: team.or_else(|| self.bank.clone()),
            project,
            briefed: self.briefed.clone(),
        }))
    }

    fn tools() -> [ErasedTool<B>; 8] {
        [
            ErasedTool::of::<lessons::Recall>(),
            ErasedTool::of::<lessons::Teach>(),
            ErasedTool::of::<feedback::Feedback>(),
            ErasedTool::of::<runs::BeginRun>(),
            ErasedTool::of::<runs::RecordStep>(),
            ErasedTool::of::<runs::ResumeRun>(),
            ErasedTool::of::<runs::EndRun>(),
            ErasedTool::of::<runs::SubmitLessons>(),
        ]
    }
}

impl<B: McpBackend> ServerHandler for McpServer<B> {
    fn get_info(&self) -> model::ServerConfig {
        let capabilities = model::ServerCapabilities::builder().enable_prompts().enable_resources().enable_tools();
        model::ServerConfig::new(capabilities.build())
            .with_server_info(model::Implementation::new("folklore", env!("CARGO_PKG_VERSION")))
            .with_instructions(INSTRUCTIONS)
    }

    async fn list_tools(&self, _: Page, _: Context) -> Reply<model::ListToolsResult> {
        let mut tools = Self::tools().map(|tool| (tool.definition)());
        // Claude Code hides tools behind a search, and an agent does not search for what it has forgotten.
        for tool in tools.iter_mut().filter(|tool| [lessons::Recall::NAME, lessons::Teach::NAME].contains(&&*tool.name))
        {
            tool.meta.get_or_insert_default().0.insert("anthropic/alwaysLoad".into(), true.into());
        }
        Ok(model::ListToolsResult::with_all_items(tools.into()))
    }

    async fn call_tool(
        &self,
        request: model::CallToolRequestParams,
        context: Context,
    ) -> Reply<model::CallToolResponse> {
        let Some(tool) = Self::tools().into_iter().find(|tool| tool.name == request.name) else {
            let names = Self::tools().map(|tool| tool.name).join(", ");
            return Ok(failure(format!("unknown tool: use one of {names}")));
        };
        Ok(match self.target(&context, request.input_responses.as_ref()).await {
            Ok(Some(target)) => (tool.call)(&target, request.arguments.unwrap_or_default()).await.into(),
            Ok(None) => failure(format!("{OPTED_OUT}\nDo not repeat this call.")),
            Err(question) => (*question).into(),
        })
    }

    /// The lists never change, so a subscription is acknowledged with an empty filter and ends at once.
    fn accepted_subscription_filter(&self, _: &model::SubscriptionFilter) -> Option<model::SubscriptionFilter> {
        Some(model::SubscriptionFilter::default())
    }

    async fn listen(&self, _: rmcp::service::SubscriptionContext) -> Reply<()> {
        Ok(())
    }

    async fn list_prompts(&self, _: Page, _: Context) -> Reply<model::ListPromptsResult> {
        let prompt = model::Prompt::new(PROMPT_NAME, Some("Save what this conversation taught"), None);
        Ok(model::ListPromptsResult::with_all_items(vec![prompt]))
    }

    async fn get_prompt(&self, request: model::GetPromptRequestParams, _: Context) -> Reply<model::GetPromptResponse> {
        if request.name != PROMPT_NAME {
            return Err(ErrorData::invalid_params(format!("unknown prompt: use {PROMPT_NAME}"), None));
        }
        Ok(model::GetPromptResult::new(vec![model::PromptMessage::new_text(Role::User, PROMPT_TEXT)]).into())
    }

    async fn list_resource_templates(&self, _: Page, _: Context) -> Reply<model::ListResourceTemplatesResult> {
        let template = model::ResourceTemplate::new(format!("{LESSON_URI}{{id}}"), "lesson");
        Ok(model::ListResourceTemplatesResult::with_all_items(vec![template.with_description("A lesson, by its id")]))
    }

    async fn read_resource(
        &self,
        request: model::ReadResourceRequestParams,
        context: Context,
    ) -> Reply<model::ReadResourceResponse> {
        let target = match self.target(&context, request.input_responses.as_ref()).await {
            Ok(target) => target.ok_or_else(|| ErrorData::internal_error(OPTED_OUT, None))?,
            Err(question) => return Ok((*question).into()),
        };
        let uri = request.uri;
        let not_found =
            || ErrorData::resource_not_found("no recallable lesson has this URI", Some(json!({"uri": uri})));
        let candidates = Some(vec![uri.strip_prefix(LESSON_URI).ok_or_else(not_found)?.to_owned()]);
        let found = lessons::select(&target, ContextRequest { candidates, ..ContextRequest::default() }).await;
        let text = found.map_err(|error| ErrorData::internal_error(error.message, None))?.text;
        if text.is_empty() {
            return Err(not_found());
        }
        Ok(model::ReadResourceResult::new(vec![model::ResourceContents::text(text, uri)]).into())
    }
}

/// Clients show a failed result to the model, which can correct itself; a protocol error they may not.
fn failure(message: String) -> model::CallToolResponse {
    model::CallToolResult::error(vec![model::ContentBlock::text(message)]).into()
}
