"""Finds the calls that a person has rejected through LangChain's `HumanInTheLoopMiddleware`."""

import logging
from collections.abc import Awaitable, Callable
from itertools import takewhile
from typing import Any

from langchain.agents.middleware import AgentMiddleware, ModelRequest, ModelResponse
from langchain_core.messages import AIMessage, BaseMessage, ToolMessage

from ._rejections import rejection_headers

# The models that take `extra_headers`. Another would refuse the request.
_MODELS_WITH_HEADERS = ("openai-chat", "azure-openai-chat", "anthropic-chat")

logger = logging.getLogger("folklore_memory")


def is_rejection(message: BaseMessage) -> bool:
    """It reads the middleware's own mark, because any tool can return its words."""
    marks = message.additional_kwargs
    return marks.get("lc_source") == "hitl_interrupt_decision" and marks.get("lc_data", {}).get("decision") == "reject"


class RejectionHeaders(AgentMiddleware[Any, Any, Any]):
    """Reports the latest rejections to a gateway, with the request that has their results."""

    def __init__(self, *, staff_approves: bool) -> None:
        super().__init__()
        self._staff_approves = staff_approves

    def wrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], ModelResponse[Any]]
    ) -> ModelResponse[Any]:
        return handler(self._with_headers(request))

    async def awrap_model_call(
        self, request: ModelRequest[Any], handler: Callable[[ModelRequest[Any]], Awaitable[ModelResponse[Any]]]
    ) -> ModelResponse[Any]:
        return await handler(self._with_headers(request))

    def _with_headers(self, request: ModelRequest[Any]) -> ModelRequest[Any]:
        latest = takewhile(lambda message: not isinstance(message, AIMessage), reversed(request.messages))
        ids = [it.tool_call_id for it in latest if isinstance(it, ToolMessage) and is_rejection(it)]
        headers = rejection_headers(ids, staff_approves=self._staff_approves)
        if not headers:
            return request
        if request.model._llm_type not in _MODELS_WITH_HEADERS:
            if self._staff_approves:
                logger.warning("This model takes no headers, so a gateway counts a rejection only as a complaint.")
            return request
        settings = request.model_settings
        own = settings.get("extra_headers") or getattr(request.model, "model_kwargs", {}).get("extra_headers") or {}
        return request.override(model_settings={**settings, "extra_headers": {**own, **headers}})
