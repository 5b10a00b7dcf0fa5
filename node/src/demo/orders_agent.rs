//! An agent that answers questions from the shop's API. It knows only its model's base URL.

use folklore_api::{SCRIPT_TOOL, ScriptResponse};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    DemoError, Step,
    chat::{ChatClient, only_argument, parsed_call, tool},
    shop::{self, FETCH, SEARCH_DOCS, Topic},
};

const SYSTEM_PROMPT: &str = "You answer questions about a shop's tickets from its API.";
const SCRIPT_DESCRIPTION: &str = "Run the body of a JavaScript generator function, to do several turns' work in one. \
    `const results = yield [[TOOL, ARGUMENTS], ...]` calls your other tools in order, and gives their results as \
    strings. You see only the string that it returns, any failed calls, or its error and last results. Dates, URLs and \
    base64 work, but there is no current time, randomness, Intl, console, await or I/O.";
const MAX_TURNS: usize = 12;

/// What a run took.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Effort {
    pub turns: usize,
    /// A script counts as the calls that it has made.
    pub tool_calls: usize,
}

/// One finished run.
pub(super) struct Run {
    task: String,
    /// What the model did in each turn.
    turns: Vec<String>,
    tool_calls: usize,
}

impl Run {
    pub(super) fn effort(&self) -> Effort {
        Effort { turns: self.turns.len(), tool_calls: self.tool_calls }
    }

    /// The task and each turn, for the narration.
    pub(super) fn transcript(&self) -> String {
        let mut lines = vec![format!("   task: {}", self.task)];
        lines.extend(self.turns.iter().zip(1..).map(|(turn, number)| format!("   turn {number}: {turn}")));
        lines.join("\n")
    }
}

pub(super) struct OrdersAgent {
    client: ChatClient,
    has_script_tool: bool,
}

impl OrdersAgent {
    /// `base_url` is that of a model server, without `/v1`.
    pub(super) fn plain(base_url: &str) -> Step<Self> {
        Ok(Self { client: ChatClient::new(base_url)?, has_script_tool: false })
    }

    /// The gateway also runs the agent's scripts.
    pub(super) fn with_script_tool(gateway_url: &str) -> Step<Self> {
        Ok(Self { has_script_tool: true, ..Self::plain(gateway_url)? })
    }

    /// Fails unless the agent ends with the right answer.
    pub(super) async fn answer(&self, topic: &Topic, ticket: usize) -> Step<Run> {
        let task = format!("{} {ticket}?", topic.question);
        let mut messages =
            vec![json!({"role": "system", "content": SYSTEM_PROMPT}), json!({"role": "user", "content": task})];
        let mut run = Run { task, turns: Vec::new(), tool_calls: 0 };
        while run.turns.len() < MAX_TURNS {
            let reply = self.client.ask(&messages, &self.tools(), None).await?;
            let Some(call) = reply["tool_calls"].get(0) else {
                if reply["content"] != topic.answer {
                    return Err(DemoError::new(format!("the agent answered {}", reply["content"])));
                }
                run.turns.push(format!("answers {}", topic.answer));
                return Ok(run);
            };
            let result = self.make_call(call, &mut run).await?;
            let result = json!({"role": "tool", "tool_call_id": call["id"], "content": result});
            messages.extend([reply, result]);
        }
        Err(DemoError::new(format!("the agent had no answer after {MAX_TURNS} turns")))
    }

    /// Returns the call's result, and adds its turn to `run`.
    async fn make_call(&self, call: &Value, run: &mut Run) -> Step<String> {
        let (name, arguments) = parsed_call(call);
        let argument = only_argument(&arguments);
        if name != SCRIPT_TOOL {
            run.tool_calls += 1;
            run.turns.push(format!("{name}({argument})"));
            return Ok(shop::call_tool(name, argument));
        }
        let (text, calls) = self.run_script(argument).await?;
        run.tool_calls += calls;
        let code = match argument.lines().count() {
            1 => argument.to_owned(),
            lines => format!("{lines} lines of its own"),
        };
        run.turns.push(format!("{name}({code}): {calls} calls"));
        Ok(text)
    }

    /// The loop of every client: Folklore runs the code, and the agent makes its calls. Returns the text and their count.
    async fn run_script(&self, code: &str) -> Step<(String, usize)> {
        let mut request = json!({"code": code, "tools": [SEARCH_DOCS, FETCH]});
        let mut made = 0;
        loop {
            let response = self.client.post("folklore/script", &request, None).await?;
            let response: ScriptResponse =
                serde_json::from_str(&response.to_string()).map_err(|error| DemoError::new(error.to_string()))?;
            if let Some(text) = response.text {
                return Ok((text, made));
            }
            let mut results = Vec::new();
            for call in response.calls {
                let arguments: Value = serde_json::from_str(&call.arguments_json).unwrap_or_default();
                results.push(json!({"text": shop::call_tool(&call.tool, only_argument(&arguments))}));
            }
            made += results.len();
            request = json!({"script": response.script, "round": response.round, "results": results});
        }
    }

    fn tools(&self) -> Vec<Value> {
        let mut tools = vec![
            tool(SEARCH_DOCS, "Finds the API's paths and their fields.", "query"),
            tool(FETCH, "Reads one record.", "path"),
        ];
        if self.has_script_tool {
            tools.push(tool(SCRIPT_TOOL, SCRIPT_DESCRIPTION, "code"));
        }
        tools
    }
}
