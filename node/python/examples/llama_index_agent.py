"""A LlamaIndex agent gets a lesson from its memory block, and a retriever finds the same lesson."""

import asyncio

from llama_index.core.agent import FunctionAgent
from llama_index.core.llms import ChatMessage
from llama_index.core.llms.mock import MockFunctionCallingLLM
from llama_index.core.memory import Memory as ChatMemory

from folklore_memory import Memory
from folklore_memory.llama_index import FolkloreMemoryBlock, FolkloreRetriever

TASK = "Refund an order that was paid with two cards"


async def main() -> None:
    memory = Memory()
    memory.teach("Split refunds", "Refund each card separately.", task=TASK)

    # Stands in for your model: it answers with its system message.
    llm = MockFunctionCallingLLM(response_generator=lambda seen, **_: ChatMessage(seen[0].content, role="assistant"))
    chat = ChatMemory.from_defaults(memory_blocks=[FolkloreMemoryBlock(memory=memory)])
    print(await FunctionAgent(llm=llm).run(TASK, memory=chat))

    for node in await FolkloreRetriever(memory).aretrieve(TASK):
        print(node.node_id, node.score)


asyncio.run(main())
