"""Real LlamaIndex agents with scripted models."""

import pytest
from llama_index.core.agent import FunctionAgent
from llama_index.core.base.llms.types import ToolCallBlock
from llama_index.core.llms import ChatMessage
from llama_index.core.llms.mock import MockFunctionCallingLLM
from llama_index.core.memory import Memory as ChatMemory

from folklore_memory import Memory
from folklore_memory.llama_index import FolkloreMemoryBlock, FolkloreRetriever
from scenarios import ERROR, FIX, TASK, learn_fix, teach_refunds, warnings


async def first_message_seen(memory: Memory, task: str) -> str:
    llm = MockFunctionCallingLLM(response_generator=lambda seen, **_: ChatMessage(seen[0].content, role="assistant"))
    chat = ChatMemory.from_defaults(memory_blocks=[FolkloreMemoryBlock(memory=memory).model_copy(deep=True)])
    return str(await FunctionAgent(llm=llm).run(task, memory=chat))


async def test_the_retriever_returns_k_quoted_lessons(memory: Memory) -> None:
    lessons = teach_refunds(memory)
    assert {node.node_id for node in await FolkloreRetriever(memory).aretrieve(TASK)} == set(lessons)
    (node,) = FolkloreRetriever(memory, k=1).retrieve(TASK)
    assert f"| {memory.show(node.node_id).content}\n(Written by a person.)\nEND FOLKLORE" in node.text


async def test_an_agent_sees_only_relevant_lessons(memory: Memory) -> None:
    memory.teach("Refunds", "Refund {{ 6 * 7 }} cards.", task=TASK)
    assert "| Refund {{ 6 * 7 }} cards." in await first_message_seen(memory, TASK)
    assert await first_message_seen(memory, "Which wine goes with fish?") == "Which wine goes with fish?"


async def test_a_failed_tool_result_in_the_history_gets_its_fix(memory: Memory) -> None:
    learn_fix(memory)
    chat = ChatMemory.from_defaults(memory_blocks=[FolkloreMemoryBlock(memory=memory)])
    await chat.aput_messages([ChatMessage(TASK), ChatMessage(f"Exit code 126\n{ERROR}", role="tool")])
    assert FIX in (await chat.aget())[0].content


@pytest.mark.parametrize("raises", [True, False])
async def test_a_tool_that_raises_gets_its_fix(memory: Memory, raises: bool) -> None:
    module = "tabulate" if raises else "openpyxl"
    message = f"No module named '{module}'"
    with memory.run("Print the report") as run:
        run.step("python report.py", f"ModuleNotFoundError: {message}", returncode=1)
        run.step(f"pip install {module}")
        run.step("python report.py", "done")

    def report() -> str:
        """Print the report."""
        if raises:
            raise ModuleNotFoundError(message)
        return message

    call = ChatMessage(role="assistant", blocks=[ToolCallBlock(tool_call_id="1", tool_name="report", tool_kwargs={})])
    script = iter([call, ChatMessage("Done.", role="assistant")])
    chat = ChatMemory.from_defaults(memory_blocks=[FolkloreMemoryBlock(memory=memory)])
    llm = MockFunctionCallingLLM(response_generator=lambda *_, **__: next(script))
    await FunctionAgent(llm=llm, tools=[report]).run(TASK, memory=chat)
    assert (f"pip install {module}" in (await chat.aget())[0].content) == raises


async def test_without_a_daemon_the_agent_goes_on(absent: Memory, caplog: pytest.LogCaptureFixture) -> None:
    assert await first_message_seen(absent, TASK) == TASK
    assert FolkloreRetriever(absent).retrieve(TASK) == []
    assert len(warnings(caplog)) == 1
