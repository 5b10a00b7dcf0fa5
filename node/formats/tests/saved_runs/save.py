"""Runs one scripted agent in each framework, and saves the run as that framework does.

    python save.py FOLDER

Needs google-adk, openai-agents, pydantic-ai-slim and strands-agents. No model is called. The files beside this
script are from versions 2.17.1, 0.30.0, 2.85.0 and 1.72.0 of them.
"""

import asyncio
import json
import sys
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

SYSTEM = "You work in a shop."
TASK = "Ship order 12."
CALLS = ["ship_order", "print_label", "ship_order"]
ARGUMENTS = {"order": 12}
ANSWER = "It is on its way."
INPUT_TOKENS = 100
OUTPUT_TOKENS = 9


class Shop:
    """Tools of which one fails until the other has been called."""

    def __init__(self, error: type[Exception] = ValueError) -> None:
        self.error = error
        self.has_label = False

    def tools(self) -> list[Any]:
        def ship_order(order: int) -> str:
            """Ships an order."""
            if not self.has_label:
                raise self.error("the order has no label, call print_label first")
            return "shipped"

        def print_label(order: int) -> str:
            """Prints an order's label."""
            self.has_label = True
            return "printed"

        return [ship_order, print_label]


async def strands_files() -> dict[str, str]:
    from strands import Agent, tool
    from strands.models import Model
    from strands.session import FileSessionManager

    turns = iter(enumerate([*CALLS, None]))

    class Scripted(Model):
        def update_config(self, **config: Any) -> None:
            """It has no settings."""

        def get_config(self) -> dict[str, Any]:
            return {}

        def structured_output(self, *args: Any, **kwargs: Any) -> Any:
            raise NotImplementedError

        async def stream(self, *args: Any, **kwargs: Any) -> AsyncIterator[Any]:
            number, name = next(turns)
            yield {"messageStart": {"role": "assistant"}}
            if name:
                yield {"contentBlockStart": {"start": {"toolUse": {"toolUseId": f"call_{number}", "name": name}}}}
                yield {"contentBlockDelta": {"delta": {"toolUse": {"input": json.dumps(ARGUMENTS)}}}}
            else:
                yield {"contentBlockDelta": {"delta": {"text": ANSWER}}}
            yield {"contentBlockStop": {}}
            yield {"messageStop": {"stopReason": "tool_use" if name else "end_turn"}}
            total = INPUT_TOKENS + OUTPUT_TOKENS
            usage = {"inputTokens": INPUT_TOKENS, "outputTokens": OUTPUT_TOKENS, "totalTokens": total}
            yield {"metadata": {"usage": usage, "metrics": {"latencyMs": 1}}}

    tools = [tool(function) for function in Shop().tools()]
    with tempfile.TemporaryDirectory() as folder:
        session = FileSessionManager("s", folder)
        agent = Agent(Scripted(), tools=tools, system_prompt=SYSTEM, callback_handler=None, session_manager=session)
        await agent.invoke_async(TASK)
        message = next(Path(folder).rglob("message_1.json")).read_text(encoding="utf-8")
    return {"strands.json": json.dumps(agent.messages), "strands-session-message.json": message}


async def adk_session() -> Any:
    from google.adk.agents import LlmAgent
    from google.adk.models import BaseLlm, LlmResponse
    from google.adk.runners import InMemoryRunner
    from google.genai import types

    turns = iter([*CALLS, None])

    class Scripted(BaseLlm):
        async def generate_content_async(self, llm_request: Any, stream: bool = False) -> AsyncIterator[Any]:
            name = next(turns)
            part = types.Part.from_function_call(name=name, args=ARGUMENTS) if name else types.Part(text=ANSWER)
            usage = types.GenerateContentResponseUsageMetadata(
                prompt_token_count=INPUT_TOKENS, candidates_token_count=OUTPUT_TOKENS
            )
            content = types.Content(role="model", parts=[part])
            yield LlmResponse(content=content, usage_metadata=usage, model_version=self.model)

    def report_error(tool: Any, args: Any, tool_context: Any, error: Exception) -> dict[str, str]:
        return {"error": str(error)}

    agent = LlmAgent(
        name="shop",
        model=Scripted(model="scripted"),
        instruction=SYSTEM,
        tools=Shop().tools(),
        on_tool_error_callback=report_error,
    )
    runner = InMemoryRunner(agent, app_name="shop")
    await runner.session_service.create_session(app_name="shop", user_id="u", session_id="s")
    message = types.Content(role="user", parts=[types.Part(text=TASK)])
    async for _ in runner.run_async(user_id="u", session_id="s", new_message=message):
        pass
    return await runner.session_service.get_session(app_name="shop", user_id="u", session_id="s")


async def agents_results(needs_approval: bool) -> list[Any]:
    """The run's result. If it pauses for an approval, also its result after a rejection."""
    from agents import Agent, Model, ModelResponse, RunConfig, Runner, Usage, function_tool
    from openai.types.responses import ResponseFunctionToolCall, ResponseOutputMessage, ResponseOutputText

    turns = iter(enumerate([*CALLS, None]))

    class Scripted(Model):
        async def get_response(self, *args: Any, **kwargs: Any) -> Any:
            number, name = next(turns)
            item: Any
            if name:
                item = ResponseFunctionToolCall(
                    type="function_call", call_id=f"call_{number}", name=name, arguments=json.dumps(ARGUMENTS)
                )
            else:
                text = ResponseOutputText(type="output_text", text=ANSWER, annotations=[])
                item = ResponseOutputMessage(
                    type="message", id="answer", role="assistant", status="completed", content=[text]
                )
            total = INPUT_TOKENS + OUTPUT_TOKENS
            usage = Usage(requests=1, input_tokens=INPUT_TOKENS, output_tokens=OUTPUT_TOKENS, total_tokens=total)
            return ModelResponse(output=[item], usage=usage, response_id=None)

        def stream_response(self, *args: Any, **kwargs: Any) -> Any:
            raise NotImplementedError

    tools: list[Any] = [function_tool(function) for function in Shop().tools()]
    tools[1].needs_approval = needs_approval
    agent = Agent(name="shop", model=Scripted(), instructions=SYSTEM, tools=tools)
    config = RunConfig(tracing_disabled=True)
    result = await Runner.run(agent, TASK, run_config=config)
    if not needs_approval:
        return [result]
    state = result.to_state()
    state.reject(result.interruptions[0])
    return [result, await Runner.run(agent, state, run_config=config)]


async def pydantic_messages() -> str:
    from pydantic_ai import Agent, ModelResponse, ModelRetry, RequestUsage, TextPart, ToolCallPart
    from pydantic_ai.models.function import FunctionModel

    turns = iter(enumerate([*CALLS, None]))

    def scripted(messages: Any, info: Any) -> Any:
        number, name = next(turns)
        part = ToolCallPart(name, ARGUMENTS, f"call_{number}") if name else TextPart(ANSWER)
        return ModelResponse([part], usage=RequestUsage(input_tokens=INPUT_TOKENS, output_tokens=OUTPUT_TOKENS))

    agent = Agent(FunctionModel(scripted, model_name="scripted"), instructions=SYSTEM, tools=Shop(ModelRetry).tools())
    result = await agent.run(TASK)
    return str(result.all_messages_json().decode())


async def main(folder: Path) -> None:
    session = await adk_session()
    [result] = await agents_results(needs_approval=False)
    paused, rejected = await agents_results(needs_approval=True)
    files = {
        **await strands_files(),
        "adk.json": session.model_dump_json(),
        # What `adk run --save_session` writes, and what the API server returns.
        "adk-camel-case.json": session.model_dump_json(exclude_none=True, by_alias=True),
        "agents-state.json": result.to_state().to_string(),
        "agents-paused.json": paused.to_state().to_string(),
        "agents-rejected.json": rejected.to_state().to_string(),
        "agents-items.json": json.dumps(result.to_input_list()),
        "pydantic-ai.json": await pydantic_messages(),
    }
    for name, text in files.items():
        (folder / name).write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
