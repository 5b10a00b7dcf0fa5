"""A LangChain agent recovers from a tool error, and a retriever finds what it learned."""

from typing import Any

from langchain.agents import create_agent
from langchain_core.language_models import GenericFakeChatModel
from langchain_core.messages import AIMessage

from folklore_memory.langchain import FolkloreMiddleware, FolkloreRetriever

reviews: list[str] = []


def refund(order: str) -> str:
    """Refund an order."""
    return "refunded" if reviews else "Error: account is frozen"


def request_review(queue: str) -> str:
    """Ask for a review of the account."""
    reviews.append(queue)
    return "approved"


class ScriptedModel(GenericFakeChatModel):
    """Stands in for your chat model."""

    def bind_tools(self, tools: Any, **kwargs: Any) -> "ScriptedModel":
        return self


calls = [("refund", {"order": "7"}), ("request_review", {"queue": "refunds"}), ("refund", {"order": "7"})]
script = [
    AIMessage("", tool_calls=[{"id": str(n), "name": name, "args": args}]) for n, (name, args) in enumerate(calls)
]
model = ScriptedModel(messages=iter([*script, AIMessage("Refunded.")]))

agent = create_agent(model, [refund, request_review], middleware=[FolkloreMiddleware()])
agent.invoke({"messages": [{"role": "user", "content": "Refund order 7"}]})

for document in FolkloreRetriever().invoke("Error: account is frozen"):
    print(document.page_content)
