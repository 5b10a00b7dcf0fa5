"""Python agents with real instrumentations and the real OTLP exporter. None knows of Folklore.

`agents.py NAME` solves the task in each line of stdin. The usual `OTEL_*` variables say where its telemetry goes.
Imports are slow, so each agent makes only its own.
"""

import json
import os
import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any

from opentelemetry import logs, trace
from opentelemetry.exporter.otlp.proto.http.log_exporter import OTLPLogExporter
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.logs import LoggerProvider
from opentelemetry.sdk.logs.export import BatchLogRecordProcessor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

MODEL = "gpt-4o-mini"
INSTRUCTIONS = "Use your tools to do what the user asks."
LINK_ERROR = (
    "Exit code 1\npack.c:(.text+0x2a): undefined reference to `deflate'\ncollect2: error: ld returned 1 exit status"
)

Tool = Callable[..., str]


def tools(error: Callable[[str], Exception]) -> list[Tool]:
    """Tools for one run. `error` is the exception by which the framework wants a tool to fail."""

    def bash(command: str) -> str:
        """Runs a shell command."""
        return "Exit code 0" if "-lz" in command else LINK_ERROR

    labelled: set[str] = set()

    def print_label(order: str) -> str:
        """Prints an order's label."""
        labelled.add(order)
        return "printed"

    def ship_order(order: str) -> str:
        """Ships an order."""
        if order not in labelled:
            raise error("the order has no label, call print_label first")
        return "shipped"

    return [bash, print_label, ship_order]


def openai_loop(task: str) -> None:
    from openai import OpenAI

    client = OpenAI()
    functions = {function.__name__: function for function in tools(RuntimeError)}
    declared: Any = [{"type": "function", "function": {"name": name}} for name in functions]
    messages: list[Any] = [{"role": "system", "content": INSTRUCTIONS}, {"role": "user", "content": task}]
    while True:
        reply: Any = client.chat.completions.create(model=MODEL, messages=messages, tools=declared).choices[0].message
        if not reply.tool_calls:
            return
        messages.append(reply.model_dump(exclude_none=True))
        for call in reply.tool_calls:
            try:
                result = functions[call.function.name](**json.loads(call.function.arguments))
            except RuntimeError as error:
                result = f"Error: {error}"
            messages.append({"role": "tool", "tool_call_id": call.id, "content": result})


def openai_loop_in_span(task: str) -> None:
    with trace.get_tracer(__name__).start_as_current_span("handle request"):
        openai_loop(task)


def langchain_agent(task: str) -> None:
    from langchain.agents import create_agent
    from langchain_core.tools import StructuredTool, ToolException

    declared = [StructuredTool.from_function(function, handle_tool_error=True) for function in tools(ToolException)]
    agent: Any = create_agent(f"openai:{MODEL}", declared, system_prompt=INSTRUCTIONS)
    agent.invoke({"messages": [{"role": "user", "content": task}]})


def pydantic_agent(task: str) -> None:
    from pydantic_ai import Agent, ModelRetry

    Agent.instrument_all()
    Agent(f"openai-chat:{MODEL}", instructions=INSTRUCTIONS, tools=tools(ModelRetry)).run_sync(task)


def agents_sdk_agent(task: str) -> None:
    import agents

    declared: Any = [agents.function_tool(function) for function in tools(RuntimeError)]
    agents.Runner.run_sync(agents.Agent("worker", instructions=INSTRUCTIONS, model=MODEL, tools=declared), task)


OTEL_OPENAI = "opentelemetry.instrumentation.genai.openai:OpenAIInstrumentor"
# Each agent, with the module and the class of its instrumentor.
AGENTS: dict[str, tuple[Callable[[str], None], str | None]] = {
    "otel-openai": (openai_loop_in_span, OTEL_OPENAI),
    "otel-openai-events": (openai_loop_in_span, OTEL_OPENAI),
    "otel-openai-no-parent": (openai_loop, OTEL_OPENAI),
    "otel-openai-v2": (openai_loop_in_span, "opentelemetry.instrumentation.openai_v2:OpenAIInstrumentor"),
    "otel-langchain": (langchain_agent, "opentelemetry.instrumentation.genai.langchain:LangChainInstrumentor"),
    "pydantic": (pydantic_agent, None),
    "openinference-openai": (openai_loop_in_span, "openinference.instrumentation.openai:OpenAIInstrumentor"),
    "openinference-langchain": (langchain_agent, "openinference.instrumentation.langchain:LangChainInstrumentor"),
    "openinference-agents": (agents_sdk_agent, "openinference.instrumentation.openai_agents:OpenAIAgentsInstrumentor"),
    "openllmetry-openai": (openai_loop_in_span, "opentelemetry.instrumentation.openai:OpenAIInstrumentor"),
    "openllmetry-langchain": (langchain_agent, "opentelemetry.instrumentation.langchain:LangchainInstrumentor"),
}
# These send their messages as log records.
CAPTURE_MODES = {"otel-openai-events": "EVENT_ONLY", "otel-openai-v2": "true"}


def main() -> None:
    name = sys.argv[1]
    agent, instrumentor = AGENTS[name]
    os.environ["OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT"] = CAPTURE_MODES.get(name, "SPAN_ONLY")
    tracer_provider = TracerProvider()
    tracer_provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
    trace.set_tracer_provider(tracer_provider)
    logger_provider = LoggerProvider()
    logger_provider.add_log_record_processor(BatchLogRecordProcessor(OTLPLogExporter()))
    logs.set_logger_provider(logger_provider)
    if instrumentor:
        module, class_name = instrumentor.split(":")
        getattr(import_module(module), class_name)().instrument()
    for task in sys.stdin:
        agent(task.strip())


if __name__ == "__main__":
    main()
